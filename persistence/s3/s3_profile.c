/*
 * s3_profile.c - the format of the shared AWS files. It resembles INI, but an indented line after "name =" is a nested setting:
 *
 *     [profile backups]
 *     region = eu-central-1
 *     s3 =
 *       addressing_style = virtual
 *
 * A line that begins with "#" or ";" is a comment, and so is the rest of a line from such a character after white space.
 */
#include "persistence/s3/s3_profile.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct reader {
    const char *kind, *name;
    struct s3_section *out;
    bool in_section, wanted;
    struct slice last; /* the name of the last setting that was not nested; empty at the start of a section */
    size_t last_indent;
    bool last_has_value;
};

/* ---- The format ---- */

/* Also removes no-break spaces, which come along when a value is copied from a web page. */
static struct slice trimmed(struct slice s)
{
    for (;;)
        if (s.size > 0 && isspace(s.data[0]))
            s = slice_of(s.data + 1, s.size - 1);
        else if (s.size > 1 && memcmp(s.data, "\xC2\xA0", 2) == 0)
            s = slice_of(s.data + 2, s.size - 2);
        else if (s.size > 0 && isspace(s.data[s.size - 1]))
            s.size--;
        else if (s.size > 1 && memcmp(s.data + s.size - 2, "\xC2\xA0", 2) == 0)
            s.size -= 2;
        else
            return s;
}

static struct slice unquoted(struct slice s)
{
    bool quoted = s.size >= 2 && (s.data[0] == '"' || s.data[0] == '\'') && s.data[s.size - 1] == s.data[0];

    return quoted ? slice_of(s.data + 1, s.size - 2) : s;
}

static struct slice without_comment(struct slice s)
{
    for (size_t i = 1; i < s.size; i++)
        if ((s.data[i] == '#' || s.data[i] == ';') && isspace(s.data[i - 1]))
            return slice_of(s.data, i);
    return s;
}

static bool section_read(struct reader *r, struct slice line)
{
    const uint8_t *end = memchr(line.data, ']', line.size);
    size_t kind_size = strlen(r->kind);
    struct slice name;

    if (end == NULL)
        return false;
    name = trimmed(slice_of(line.data + 1, (size_t)(end - line.data) - 1));
    r->in_section = true;
    r->last.size = 0;
    r->wanted = kind_size == 0 || (name.size > kind_size && memcmp(name.data, r->kind, kind_size) == 0 && isspace(name.data[kind_size]));
    if (!r->wanted)
        return true;
    name = unquoted(trimmed(slice_of(name.data + kind_size, name.size - kind_size)));
    r->wanted = slice_equal(name, slice_str(r->name));
    r->out->found = r->out->found || r->wanted;
    return true;
}

static bool setting_read(struct reader *r, struct slice line, size_t indent)
{
    bool nested = r->last.size > 0 && indent > r->last_indent;
    struct buf *pairs = &r->out->pairs;
    struct slice name, value;
    size_t at = 0;

    while (at < line.size && line.data[at] != '=' && line.data[at] != ':')
        at++;
    if (at == 0 || at == line.size || !r->in_section)
        return nested; /* the continuation of a long value, which none of Cairn's settings has */
    name = trimmed(slice_of(line.data, at));
    value = slice_of(line.data + at + 1, line.size - at - 1);
    /* The shell has its own rules for quotes and comments. */
    value = slice_is(name, "credential_process") ? trimmed(value) : unquoted(trimmed(without_comment(value)));
    nested = nested && !r->last_has_value;
    if (!nested) {
        r->last = name;
        r->last_indent = indent;
        r->last_has_value = value.size > 0;
    }
    if (!r->wanted)
        return true;
    if (nested) {
        buf_append_slice(pairs, r->last);
        buf_append_byte(pairs, '.');
    }
    buf_append_slice(pairs, name);
    buf_append_byte(pairs, '\0');
    buf_append_slice(pairs, value);
    buf_append_byte(pairs, '\0');
    return true;
}

enum err s3_section_parse(struct slice text, const char *kind, const char *name, struct s3_section *out)
{
    struct reader r = {.kind = kind, .name = name, .out = out};
    size_t at = text.size >= 3 && memcmp(text.data, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;

    if (text.size > 0 && memchr(text.data, '\0', text.size) != NULL)
        return err_set(ERR_INVALID, "the file is not UTF-8 text (if it is UTF-16, save it as UTF-8)");
    for (size_t number = 1; at < text.size; number++) {
        size_t begin = at;
        struct slice line;

        while (at < text.size && text.data[at] != '\n' && text.data[at] != '\r')
            at++;
        line = trimmed(slice_of(text.data + begin, at - begin));
        at += at + 1 < text.size && text.data[at] == '\r' && text.data[at + 1] == '\n' ? 2 : 1;
        if (line.size == 0 || line.data[0] == '#' || line.data[0] == ';')
            continue;
        if (!(line.data[0] == '[' ? section_read(&r, line) : setting_read(&r, line, (size_t)(line.data - text.data) - begin)))
            return err_set(ERR_INVALID, "line %zu is neither [SECTION] nor NAME = VALUE inside a section", number);
    }
    return OK;
}

const char *s3_section_get(const struct s3_section *s, const char *name)
{
    const char *found = NULL;

    for (size_t at = 0; at < s->pairs.size;) {
        const char *key = (const char *)s->pairs.data + at, *value = key + strlen(key) + 1;

        if (strcasecmp(key, name) == 0)
            found = value;
        at += strlen(key) + strlen(value) + 2;
    }
    return found != NULL && found[0] != '\0' ? found : NULL;
}

/* ---- The files ---- */

const char *s3_environment(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* Expands a leading "~/". Returns false if there is no home directory. */
static bool path_expand(const char *path, char out[PATH_MAX])
{
    const char *home = s3_environment("HOME");
    struct passwd user, *found = NULL;
    char strings[4096];

    if (strncmp(path, "~/", 2) != 0)
        return snprintf(out, PATH_MAX, "%s", path) < PATH_MAX;
    if (home == NULL && getpwuid_r(geteuid(), &user, strings, sizeof strings, &found) == 0 && found != NULL)
        home = found->pw_dir;
    return home != NULL && snprintf(out, PATH_MAX, "%s%s", home, path + 1) < PATH_MAX;
}

/* A service often may not look into a home directory, so only a file that the variable names must be accessible. */
static enum err file_read(const char *variable, const char *standard, char path[PATH_MAX], struct buf *out)
{
    const char *named = s3_environment(variable);
    enum err e = OK;
    FILE *file;

    buf_clear(out);
    if (!path_expand(named != NULL ? named : standard, path))
        return OK;
    file = fopen(path, "re");
    if (file == NULL)
        return errno == ENOENT || errno == ENOTDIR || (errno == EACCES && named == NULL) ? OK : err_set(ERR_IO, "%s", strerror(errno));
    while (!feof(file) && !ferror(file) && out->size <= S3_PROFILE_FILE_BYTES_MAX)
        out->size += fread(buf_reserve(out, BUFSIZ), 1, BUFSIZ, file);
    if (ferror(file))
        e = err_set(ERR_IO, "%s", strerror(errno));
    else if (out->size > S3_PROFILE_FILE_BYTES_MAX)
        e = err_set(ERR_INVALID, "the file is larger than %d MB", S3_PROFILE_FILE_BYTES_MAX >> 20);
    (void)fclose(file);
    return e;
}

static enum err files_read(struct s3_profile *p, char path[PATH_MAX], struct buf *text)
{
    const char *services;

    TRY(file_read("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials", path, text));
    TRY(s3_section_parse(buf_slice(text), "", p->name, &p->credentials));
    TRY(file_read("AWS_CONFIG_FILE", "~/.aws/config", path, text));
    if (strcmp(p->name, "default") == 0)
        TRY(s3_section_parse(buf_slice(text), "", p->name, &p->config));
    TRY(s3_section_parse(buf_slice(text), "profile", p->name, &p->config));
    services = s3_section_get(&p->config, "services");
    if (services == NULL)
        return OK;
    TRY(s3_section_parse(buf_slice(text), "services", services, &p->services));
    return p->services.found ? OK : err_set(ERR_INVALID, "the section [services %s] is missing", services);
}

enum err s3_profile_load(struct s3_profile *out)
{
    const char *name = s3_environment("AWS_PROFILE");
    struct s3_profile p = {.name = name != NULL ? name : "default"};
    struct buf text = {0};
    char path[PATH_MAX] = "";
    enum err e = files_read(&p, path, &text);

    buf_free(&text);
    if (e != OK) {
        s3_profile_free(&p);
        return err_context(e, "%s", path);
    }
    *out = p;
    return OK;
}

void s3_profile_free(struct s3_profile *p)
{
    buf_free(&p->credentials.pairs);
    buf_free(&p->config.pairs);
    buf_free(&p->services.pairs);
}

const char *s3_profile_get(const struct s3_profile *p, const char *name)
{
    const char *value = s3_section_get(&p->credentials, name);

    return value != NULL ? value : s3_section_get(&p->config, name);
}
