/*
 * acl_file.c - users as lines: "user NAME RULE ...", in aclfile and in the settings.
 *
 * In the file, words are what stands between blanks; quotes mean nothing. A line that begins with # is a comment.
 * The settings are split like every line there.
 */
#include <ctype.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/log.h"
#include "server/acl/acl_priv.h"
#include "server/conf/config.h"
#include "server/conf/shape.h"
#include "server/conf/text.h"
#include "server/conf/user_file.h"
#include "server/node/node.h"

enum { WHY_BYTES_MAX = 700 }; /* an error reply has to hold it */

/* ---- One user ---- */

/* ERR_EXISTS; ERR_INVALID and ERR_NOT_FOUND with a reason, and *wrong as rules_change_all gives it. */
static enum err user_read(struct users *t, struct slice name, const struct slice *words, size_t count, bool all_channels,
                          struct buf *wrong)
{
    struct rules *r;
    enum err e;

    if (users_find(t, name) != NULL)
        return ERR_EXISTS;
    r = rules_new(all_channels);
    if ((e = rules_change_all(r, words, count, all_channels, wrong)) != OK) {
        rules_unref(r);
        return e;
    }
    if (!rules_is_on(r))
        log_event(LOG_NOTICE, "acl: a user is disabled because its rules do not include 'on': name=\"%.*s\"",
                  (int)name.size, (const char *)name.data);
    return users_add(t, acl_user_new(name, r));
}

/* ---- The file ---- */

size_t acl_line_split(struct slice line, struct slice **words)
{
    size_t count = 0, capacity = 16;

    *words = xmalloc(capacity * sizeof **words);
    for (size_t at = 0; at < line.size;) {
        size_t begin;

        while (at < line.size && isspace(line.data[at]))
            at++;
        for (begin = at; at < line.size && !isspace(line.data[at]);)
            at++;
        if (at == begin)
            break;
        if (count == capacity) {
            capacity *= 2;
            *words = xrealloc(*words, capacity * sizeof **words);
        }
        (*words)[count++] = slice_of(line.data + begin, at - begin);
    }
    return count;
}

struct place { /* a line, for messages */
    const char *file;
    size_t number;
    struct slice line;
    struct slice *words;
    size_t count;
};

/* The rule is named by its place: a word that is none may be a password. */
static void complain_of_rule(struct buf *why, const struct place *p, enum err e, struct slice wrong)
{
    buf_append_format(why, "%s:%zu: ", p->file, p->number);
    if (e == ERR_NOT_FOUND)
        buf_append_format(why, "Error in applying operation '%.*s': ", (int)(wrong.size < 128 ? wrong.size : 128),
                          (const char *)wrong.data);
    for (size_t i = 2; i < p->count && e == ERR_INVALID; i++) {
        size_t size = p->words[i].size;

        if (wrong.size < size || memcmp(wrong.data, p->words[i].data, size) != 0 || (wrong.size > size && wrong.data[size] != ' '))
            continue; /* a selector has several words, of which the first one counts */
        buf_append_format(why, "rule %zu: ", i - 1);
        break;
    }
    buf_append_str(why, err_text());
}

/* True: the line has no mistake. */
static bool line_read(struct users *t, const struct place *p, bool all_channels, struct buf *why)
{
    struct buf wrong = {0};
    enum err e;

    if (p->count == 0 || p->words[0].data[0] == '#')
        return true;
    if (p->count < 2 || !slice_equal(p->words[0], SLICE_LITERAL("user"))) {
        buf_append_format(why, "%s:%zu should start with user keyword followed by the username", p->file, p->number);
        return false;
    }
    if (acl_name_check(p->words[1]) != OK) {
        buf_append_format(why, "%s:%zu: %s", p->file, p->number, err_text());
        return false;
    }
    e = user_read(t, p->words[1], p->words + 2, p->count - 2, all_channels, &wrong);
    if (e == ERR_EXISTS)
        buf_append_format(why, "WARNING: Duplicate user '%.*s' found on line %zu",
                          (int)(p->words[1].size < 128 ? p->words[1].size : 128), (const char *)p->words[1].data, p->number);
    else if (e != OK)
        complain_of_rule(why, p, e, buf_slice(&wrong));
    buf_free(&wrong);
    return e == OK;
}

static void lines_read(const char *name, struct slice text, bool all_channels, struct users *out, struct buf *why)
{
    struct place p = {.file = name};

    for (size_t at = 0; at < text.size && why->size < WHY_BYTES_MAX; at += p.line.size + 1) {
        const uint8_t *end = memchr(text.data + at, '\n', text.size - at);
        const char *lookalike;

        p.line = slice_of(text.data + at, end != NULL ? (size_t)(end - text.data) - at : text.size - at);
        p.number++;
        if (text_utf8_end(p.line) != p.line.size)
            log_event(LOG_WARNING, "%s, line %zu: the line is not valid UTF-8 and is used unchanged. Check the file's encoding", name,
                      p.number);
        p.count = acl_line_split(p.line, &p.words);
        if (!line_read(out, &p, all_channels, why)) {
            if ((lookalike = text_lookalike(p.line, NULL)) != NULL)
                buf_append_format(why, " (the line has %s)", lookalike);
            buf_append_str(why, ". ");
        }
        free(p.words);
    }
}

enum err acl_file_parse(const char *name, struct slice bytes, bool all_channels, struct users *out, struct buf *why)
{
    struct buf text = {0};

    if (text_decode(bytes, &text) == OK)
        lines_read(name, buf_slice(&text), all_channels, out, why);
    else
        buf_append_format(why, "%s: %s. ", name, err_text());
    buf_free(&text);
    if (why->size == 0)
        return OK;
    users_free(out);
    buf_append_str(why, "WARNING: ACL errors detected, no change to the previously active ACL rules was performed");
    return ERR_INVALID;
}

enum err acl_file_read(const char *file, bool all_channels, struct users *out, struct buf *why)
{
    struct buf bytes = {0};
    enum err e = user_file_read(file, ACL_FILE_BYTES_MAX, &bytes);

    if (e == OK) {
        e = acl_file_parse(file, buf_slice(&bytes), all_channels, out, why);
    } else {
        buf_append_format(why, "Error loading ACLs, opening file '%s': %s", file,
                          e == ERR_NOT_FOUND ? "No such file or directory" : e == ERR_TOO_BIG ? "it has more than 64 MB" : err_text());
        e = ERR_INVALID;
    }
    if (bytes.size > 0)
        explicit_bzero(bytes.data, bytes.size);
    buf_free(&bytes);
    return e;
}

void acl_line_write(void *context, struct slice name, const struct rules *r)
{
    struct buf *out = context;

    buf_append_str(out, "user ");
    buf_append_slice(out, name);
    buf_append_byte(out, ' ');
    rules_text(r, out);
    buf_append_byte(out, '\n');
}

enum err acl_save(struct acl *a)
{
    struct buf text = {0};
    enum err e;

    pthread_mutex_lock(&a->saving);
    acl_each(a, acl_line_write, &text);
    if ((e = user_file_replace(a->file, buf_slice(&text))) != OK)
        log_event(LOG_WARNING, "acl: cannot save the users: file=%s error=\"%s\"", a->file, err_text());
    pthread_mutex_unlock(&a->saving);
    buf_free(&text);
    return e;
}

/* ---- The settings ---- */

/* words: the name and its rules. */
static enum err setting_read(struct users *t, char *const *words, size_t count, bool all_channels)
{
    struct slice *rules = xcalloc(count, sizeof *rules);
    struct buf wrong = {0};
    enum err e;

    for (size_t i = 1; i < count; i++)
        rules[i - 1] = slice_str(words[i]);
    if ((e = acl_name_check(slice_str(words[0]))) == OK)
        e = user_read(t, slice_str(words[0]), rules, count - 1, all_channels, &wrong);
    if (e == ERR_EXISTS)
        e = err_set(ERR_INVALID, "Duplicate user found. A user can only be defined once in config files");
    else if (e == ERR_NOT_FOUND)
        e = err_context(ERR_INVALID, "%.*s", (int)(wrong.size < 128 ? wrong.size : 128), (const char *)wrong.data);
    buf_free(&wrong);
    free(rules);
    return e == OK ? OK : err_context(ERR_INVALID, "user %.128s", words[0]);
}

static enum err settings_parse(struct slice lines, bool all_channels, struct users *out)
{
    struct buf text = {0};
    char *rest = NULL;
    enum err e = OK;

    buf_append_slice(&text, lines);
    buf_append_byte(&text, 0);
    for (char *line = strtok_r((char *)text.data, "\n", &rest); line != NULL && e == OK; line = strtok_r(NULL, "\n", &rest)) {
        char **words = NULL;
        size_t count = 0;

        e = config_split(slice_str(line), &words, &count);
        if (e == OK && count > 0)
            e = setting_read(out, words, count, all_channels);
        config_words_free(words, count);
    }
    buf_free(&text);
    return e;
}

enum err acl_settings_read(struct config *c, bool all_channels, struct users *out)
{
    struct buf text = {0};
    enum err e = settings_parse(slice_str(config_string(c, "user", &text)), all_channels, out);

    buf_free(&text);
    return e;
}

struct settings {
    struct users included;
    struct buf *out;
    struct slice standard;
};

static void setting_write(void *context, struct slice name, const struct rules *r)
{
    const struct settings *s = context;
    struct buf text = {0};

    if (users_find(&s->included, name) != NULL)
        return;
    rules_text(r, &text);
    if (!slice_equal(name, ACL_DEFAULT_USER) || !slice_equal(buf_slice(&text), s->standard)) {
        buf_append_str(s->out, "user");
        shape_bytes(s->out, name);
        for (size_t at = 0, end; at < text.size; at = end + 1) {
            const uint8_t *blank = memchr(text.data + at, ' ', text.size - at);

            end = blank != NULL ? (size_t)(blank - text.data) : text.size;
            shape_bytes(s->out, slice_of(text.data + at, end - at));
        }
        buf_append_byte(s->out, '\n');
    }
    buf_free(&text);
}

static enum err check_unchanged(struct acl *a, const struct acl_user *included)
{
    struct slice name = acl_user_name(included);
    struct rules *r = acl_find(a, name);
    struct buf then = {0}, now = {0};
    bool is_same;

    rules_text(atomic_load(&included->rules), &then);
    if (r != NULL) {
        rules_text(r, &now);
        rules_unref(r);
    }
    is_same = slice_equal(buf_slice(&then), buf_slice(&now));
    buf_free(&then);
    buf_free(&now);
    return is_same ? OK : err_set(ERR_INVALID, "the user %.*s differs from its line in an included file: edit that file yourself",
                                  (int)(name.size < 128 ? name.size : 128), (const char *)name.data);
}

enum err acl_settings_write(struct acl *a, const struct rules *standard, struct slice included, struct buf *out)
{
    struct buf text = {0};
    struct settings s = {.out = out};
    enum err e = settings_parse(included, acl_channels_default(a), &s.included);

    rules_text(standard, &text);
    s.standard = buf_slice(&text);
    acl_each(a, setting_write, &s);
    for (size_t i = 0; i < s.included.count && e == OK; i++)
        e = check_unchanged(a, s.included.all[i]);
    users_free(&s.included);
    buf_free(&text);
    return e;
}
