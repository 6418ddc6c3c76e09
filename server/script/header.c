/*
 * header.c - the first line of a script or library: #!lua name=... flags=a,b
 */
#include "server/script/script_priv.h"

#include <stdlib.h>
#include <strings.h>

#include "base/alloc.h"
#include "server/conf/config.h"

enum { HEADER_MAX = 64 << 10 }; /* bytes */

static const struct {
    const char *name;
    unsigned flag;
} flags[] = {
    {"no-writes", SCRIPT_NO_WRITES},
    {"allow-oom", SCRIPT_ALLOW_OOM},
    {"allow-stale", SCRIPT_ALLOW_STALE},
    {"no-cluster", SCRIPT_NO_CLUSTER},
    {"allow-cross-slot-keys", SCRIPT_CROSS_SLOTS},
};

unsigned header_flag(struct slice name)
{
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (slice_equal(name, slice_str(flags[i].name)))
            return flags[i].flag;
    return 0;
}

const char *header_flag_name(unsigned flag)
{
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (flags[i].flag == flag)
            return flags[i].name;
    return NULL;
}

/* "a,b" behind "flags=". */
static enum err parse_flags(const char *list, struct header *out)
{
    for (;;) {
        size_t size = strcspn(list, ",");
        unsigned flag = header_flag(slice_of(list, size));

        if (flag == 0 && (size > 0 || list[size] != '\0'))
            return err_set(ERR_INVALID, "ERR Unexpected flag in script shebang: %.*s", (int)size, list);
        out->flags |= flag;
        if (list[size] == '\0')
            return OK;
        list += size + 1;
    }
}

static enum err parse_words(char **words, size_t count, bool library, struct header *out)
{
    const char *engine = count > 0 ? words[0] : "";

    if (!library && strcmp(engine, "#!lua") != 0)
        return err_set(ERR_INVALID, "ERR Unexpected engine in script shebang: %s", engine);
    for (size_t i = 1; i < count; i++) {
        if (!library && strncmp(words[i], "flags=", 6) == 0)
            TRY(parse_flags(words[i] + 6, out));
        else if (!library || strncasecmp(words[i], "name=", 5) != 0)
            return err_set(ERR_INVALID, library ? "ERR Invalid metadata value given: %s" : "ERR Unknown lua shebang option: %s", words[i]);
        else if (out->name != NULL)
            return err_set(ERR_INVALID, "ERR Invalid metadata value, name argument was given multiple times");
        else
            out->name = words[i] + 5;
    }
    if (library && out->name == NULL)
        return err_set(ERR_INVALID, "ERR Library name was not given");
    if (library && strcasecmp(engine, "#!lua") != 0)
        return err_set(ERR_INVALID, "ERR Engine '%s' not found", strlen(engine) > 2 ? engine + 2 : "");
    return OK;
}

enum err header_parse(struct slice body, bool library, struct header *out)
{
    struct header h = {.flags = library ? 0 : SCRIPT_PLAIN};
    const uint8_t *end;
    char **words;
    size_t count;
    enum err e;

    if (body.size < 2 || memcmp(body.data, "#!", 2) != 0) {
        if (library)
            return err_set(ERR_INVALID, "ERR Missing library metadata");
        *out = h;
        return OK;
    }
    end = memchr(body.data, '\n', body.size);
    h.flags = 0;
    h.size = end != NULL ? (size_t)(end - body.data) : body.size;
    if (end == NULL || h.size > HEADER_MAX || memchr(body.data, '\0', h.size) != NULL ||
        config_split(slice_of(body.data, h.size), &words, &count) != OK)
        return err_set(ERR_INVALID, library ? "ERR Invalid library metadata" : "ERR Invalid script shebang");
    e = parse_words(words, count, library, &h);
    if (e == OK && h.name != NULL)
        h.name = xstrdup(h.name);
    for (size_t i = 0; i < count; i++)
        free(words[i]);
    free(words);
    if (e == OK)
        *out = h;
    return e;
}
