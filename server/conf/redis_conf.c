/*
 * redis_conf.c - the syntax of redis.conf: words in quotes, includes, comments (behind a value too).
 */
#include "server/conf/config_priv.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/num.h"
#include "base/version.h"
#include "server/conf/modules.h"
#include "server/conf/secret.h"
#include "server/conf/shape.h"
#include "server/conf/text.h"

enum { FILE_BYTES_MAX = 16 << 20, FILE_CHUNK_BYTES = 16 << 10, INCLUDE_DEPTH_MAX = 16 };

/* ---- Words ---- */

static void word_add(char ***words, size_t *count, struct buf *word)
{
    *words = xrealloc(*words, (*count + 1) * sizeof **words);
    buf_append_byte(word, 0);
    (*words)[*count] = strdup((const char *)word->data);
    check((*words)[(*count)++] != NULL);
    buf_clear(word);
}

/* One quoted part; *at stands behind the opening quote and moves behind the closing one. */
static bool quoted(struct slice line, size_t *at, char quote, struct buf *word)
{
    const char *s = (const char *)line.data;
    size_t i = *at;

    for (; i < line.size && s[i] != quote; i++) {
        if (s[i] != '\\' || i + 1 == line.size) {
            buf_append_byte(word, (uint8_t)s[i]);
        } else if (quote == '\'') {
            if (s[i + 1] == '\'')
                i++;
            buf_append_byte(word, (uint8_t)s[i]);
        } else if (s[i + 1] == 'x' && i + 3 < line.size && num_hex_digit(s[i + 2]) >= 0 && num_hex_digit(s[i + 3]) >= 0) {
            buf_append_byte(word, (uint8_t)(num_hex_digit(s[i + 2]) << 4 | num_hex_digit(s[i + 3])));
            i += 3;
        } else {
            static const char names[] = "nrtba", bytes[] = "\n\r\t\b\a";
            const char *known = s[++i] != '\0' ? strchr(names, s[i]) : NULL;

            buf_append_byte(word, (uint8_t)(known != NULL ? bytes[known - names] : s[i]));
        }
    }
    if (i == line.size)
        return false;
    *at = ++i;
    return i == line.size || isspace((unsigned char)s[i]); /* a closing quote ends the word */
}

/* False: there is none, or *fine is false. */
static bool word_next(struct slice line, size_t *at, struct buf *word, bool *fine)
{
    *fine = true;
    while (*at < line.size && isspace(line.data[*at]))
        ++*at;
    if (*at == line.size)
        return false;
    while (*fine && *at < line.size && !isspace(line.data[*at])) {
        char c = (char)line.data[(*at)++];

        if (c == '"' || c == '\'')
            *fine = quoted(line, at, c, word);
        else
            buf_append_byte(word, (uint8_t)c);
    }
    return *fine;
}

void config_second_word(struct slice line, struct buf *out)
{
    size_t at = 0;
    bool fine;

    (void)word_next(line, &at, out, &fine);
    buf_clear(out);
    (void)word_next(line, &at, out, &fine);
}

enum err config_split(struct slice line, char ***words, size_t *count)
{
    struct buf word = {0};
    size_t at = 0;
    bool fine;

    *words = NULL;
    *count = 0;
    while (word_next(line, &at, &word, &fine))
        word_add(words, count, &word);
    buf_free(&word);
    if (fine)
        return OK;
    config_words_free(*words, *count);
    *words = NULL;
    *count = 0;
    return err_set(ERR_INVALID, "Unbalanced quotes in configuration line");
}

/* ---- One directive ---- */

/* What a line adds to: the lines before it. */
static bool adds(struct config *c, size_t option)
{
    const struct option *o = &option_table[option];

    if (o->shape == shape_output_limits)
        return true;
    return ((o->flags & OPTION_MANY) != 0 || o->shape == shape_save) && atomic_load(&c->values[option].set);
}

static void part_add(char ***parts, size_t *count, const char *text, size_t size)
{
    *parts = xrealloc(*parts, (*count + 1) * sizeof **parts);
    check(((*parts)[*count] = strndup(text, size)) != NULL);
    ++*count;
}

/*
 * Words of a list may come as one: save "900 1". A directive that may repeat has words with blanks in them; there only a line that
 * came as one word as a whole is taken apart.
 */
static enum err words_part(const struct option *o, char **words, size_t count, char ***parts, size_t *part_count)
{
    static const char blank[] = " \t\r\n\v\f";

    *parts = NULL;
    *part_count = 0;
    if ((o->flags & OPTION_MANY) != 0 && count == 1 && strpbrk(words[0], blank) != NULL)
        return config_split(slice_str(words[0]), parts, part_count);
    for (size_t i = 0; i < count; i++) {
        const char *word = words[i];

        if (o->type != OPTION_LIST || (o->flags & (OPTION_MANY | OPTION_PHRASES)) != 0 || strpbrk(word, blank) == NULL) {
            part_add(parts, part_count, word, strlen(word));
            continue;
        }
        for (word += strspn(word, blank); *word != '\0'; word += strspn(word, blank)) {
            size_t size = strcspn(word, blank);

            part_add(parts, part_count, word, size);
            word += size;
        }
    }
    return OK;
}

enum err config_apply(struct config *c, struct slice name, char **words, size_t count)
{
    size_t option = option_find(name), part_count;
    struct buf old = {0}, text = {0};
    int64_t number = 0;
    char **parts;
    enum err e;

    if (option == SIZE_MAX)
        return modules_ignore_setting(c, name) ? OK : err_set(ERR_INVALID, "Bad directive or wrong number of arguments");
    if (count == 1 && option_table[option].type == OPTION_LIST && words[0][0] == '\0')
        count = 0; /* bind "" */
    TRY(words_part(&option_table[option], words, count, &parts, &part_count));
    if (adds(c, option))
        config_text(c, option, &old);
    if (slice_is(name, "loadmodule"))
        e = modules_load(c, parts, part_count);
    else
        e = value_take(&option_table[option], buf_slice(&old), parts, part_count, &text, &number);
    if (e == OK) {
        pthread_mutex_lock(&c->lock);
        value_store(c, option, buf_slice(&text), number);
        pthread_mutex_unlock(&c->lock);
        atomic_store(&c->values[option].set, true);
        if (c->depth > 0 && (option_table[option].flags & OPTION_MANY) != 0 && text.size > 0)
            buf_append(&c->values[option].included, text.data + old.size, text.size - old.size);
    }
    config_words_free(parts, part_count);
    buf_free(&old);
    buf_free(&text);
    return e;
}

enum err config_fatal(const char *where, struct slice line)
{
    const char *lookalike = text_lookalike(line, NULL);
    size_t visible = secret_visible_bytes(line);
    char why[320];

    snprintf(why, sizeof why, "%s", err_text());
    return err_set(ERR_INVALID, "*** FATAL CONFIG FILE ERROR (Cairn %s) ***\nReading %s\n>>> '%.*s%s'\n%s%s%s", CAIRN_VERSION,
                   where, (int)(visible > 120 ? 120 : visible), (const char *)line.data, visible < line.size ? " (redacted)" : "", why,
                   lookalike != NULL ? "\nThe line holds " : "", lookalike != NULL ? lookalike : "");
}

/* ---- Files ---- */

static enum err file_read(const char *path, struct buf *out)
{
    FILE *f = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    enum err e = OK;
    size_t size;

    if (f == NULL)
        return err_set(ERR_IO, "Fatal error, can't open config file '%s': %s", path, strerror(errno));
    do {
        size = fread(buf_reserve(out, FILE_CHUNK_BYTES), 1, FILE_CHUNK_BYTES, f);
        out->size += size;
    } while (size > 0 && out->size <= FILE_BYTES_MAX);
    if (ferror(f))
        e = err_set(ERR_IO, "Fatal error, can't read config file '%s': %s", path, strerror(errno));
    else if (out->size > FILE_BYTES_MAX)
        e = err_set(ERR_IO, "Fatal error, config file '%s' is larger than %d bytes", path, (int)FILE_BYTES_MAX);
    if (f != stdin)
        fclose(f);
    return e;
}

static int stops_at(const char *folder, int error)
{
    (void)err_set(ERR_IO, "cannot list %s: %s", folder, strerror(error));
    return error != ENOENT && error != ENOTDIR && strstr(folder, "lost+found") == NULL;
}

/* Redis changes its working directory when it reads `dir`, so its files may name later includes from there. */
static int glob_below_dir(struct config *c, const char *pattern, glob_t *found)
{
    struct buf dir = {0}, whole = {0};
    int result;

    for (const char *at = config_string(c, "dir", &dir); *at != '\0'; at++) {
        if (strchr("*?[\\", *at) != NULL)
            buf_append_byte(&whole, '\\');
        buf_append_byte(&whole, (uint8_t)*at);
    }
    buf_append_format(&whole, "%s/%s", whole.size > 0 ? "" : ".", pattern);
    buf_append_byte(&whole, 0);
    result = glob((const char *)whole.data, 0, stops_at, found);
    buf_free(&dir);
    buf_free(&whole);
    return result;
}

/* A pattern that matches nothing includes nothing, as in Redis. A folder that cannot be read may hold the password, so it is an error. */
enum err config_include(struct config *c, const char *pattern, int depth)
{
    glob_t found;
    int result;
    enum err e = OK;

    if (depth >= INCLUDE_DEPTH_MAX)
        return err_set(ERR_INVALID, "includes are nested too deeply");
    result = glob(pattern, 0, stops_at, &found);
    if (result == GLOB_NOMATCH && pattern[0] != '/')
        result = glob_below_dir(c, pattern, &found);
    if (result == GLOB_ABORTED)
        return ERR_IO;
    if (result != 0 && strpbrk(pattern, "*?[") == NULL)
        return config_read_path(c, pattern, depth + 1);
    if (result != 0) {
        config_note(c, "include %s matches no file", pattern);
        return OK;
    }
    for (size_t i = 0; i < found.gl_pathc && e == OK; i++)
        e = config_read_path(c, found.gl_pathv[i], depth + 1);
    globfree(&found);
    return e;
}

static struct slice trim(struct slice line)
{
    while (line.size > 0 && isspace(line.data[0]))
        line = slice_of(line.data + 1, line.size - 1);
    while (line.size > 0 && isspace(line.data[line.size - 1]))
        line.size--;
    return line;
}

/*
 * The line without a comment behind its value: # at the beginning of the third word or a later one. A user's rules may begin
 * with # (the sum of a password); there a comment is a # that stands alone.
 */
struct slice config_line(struct slice line)
{
    bool is_user = line.size > 5 && strncasecmp((const char *)line.data, "user", 4) == 0 && isspace(line.data[4]);
    char quote = 0;
    size_t words = 0;

    for (size_t i = 0; i < line.size; i++) {
        char c = (char)line.data[i];
        bool begins = quote == 0 && !isspace(c) && (i == 0 || isspace(line.data[i - 1]));

        words += begins;
        if (begins && c == '#' && words > 2 && (!is_user || i + 1 == line.size || isspace(line.data[i + 1])))
            return trim(slice_of(line.data, i));
        if (c == '\\' && quote != 0)
            i++;
        else if (quote != 0 ? c == quote : c == '"' || c == '\'')
            quote = quote != 0 ? 0 : c;
    }
    return line;
}

/* Quotes of a word processor around a value would become part of it, and nobody sees why a password is wrong. */
static enum err quotes_check(struct slice line)
{
    size_t at = 0;
    const char *what = text_lookalike(line, &at);

    if (what == NULL || strstr(what, "quote") == NULL || !isspace(at > 0 ? line.data[at - 1] : 'x') ||
        memchr(line.data, '"', line.size) != NULL || memchr(line.data, '\'', line.size) != NULL)
        return OK;
    return err_set(ERR_INVALID, "the value is not enclosed in plain ASCII quotes");
}

/* A password with zero bytes, as CONFIG REWRITE writes it: "a\x00b". */
static void bytes_take(struct config *c, struct slice name, struct slice line)
{
    size_t option = option_find(name);
    struct buf value = {0};

    if (option == SIZE_MAX || (option_table[option].flags & OPTION_BYTES) == 0)
        return;
    config_second_word(line, &value);
    pthread_mutex_lock(&c->lock);
    value_store(c, option, buf_slice(&value), 0);
    pthread_mutex_unlock(&c->lock);
    buf_free(&value);
}

static enum err read_line(struct config *c, struct slice line, int depth)
{
    char **words = NULL;
    size_t count = 0;
    enum err e = quotes_check(line);

    if (e == OK)
        e = config_split(config_line(line), &words, &count);
    if (e != OK)
        return e;
    if (count == 2 && strcasecmp(words[0], "include") == 0)
        e = depth < 0 ? err_set(ERR_INVALID, "include is not allowed here") : config_include(c, words[1], depth);
    else if (count > 0)
        e = config_apply(c, slice_str(words[0]), words + 1, count - 1);
    if (e == OK && count == 2)
        bytes_take(c, slice_str(words[0]), config_line(line));
    config_words_free(words, count);
    return e;
}

/* depth of includes; negative: none may be followed. */
static enum err read_text(struct config *c, const char *name, struct slice text, int depth)
{
    size_t number = 0;

    for (size_t at = 0; at < text.size;) {
        const uint8_t *end = memchr(text.data + at, '\n', text.size - at);
        size_t size = end != NULL ? (size_t)(end - text.data) - at : text.size - at;
        struct slice line = trim(slice_of(text.data + at, size));
        enum err e;

        at += size + 1;
        number++;
        if (line.size == 0 || line.data[0] == '#')
            continue;
        e = read_line(c, line, depth);
        if (e == ERR_INVALID && strncmp(err_text(), "***", 3) != 0) { /* an included file's error stands as it is */
            char where[PATH_MAX];

            snprintf(where, sizeof where, "the configuration file %s, at line %zu", name, number);
            return config_fatal(where, line);
        }
        TRY(e);
    }
    return OK;
}

enum err config_text_of(struct config *c, const char *name, struct slice bytes, struct buf *out)
{
    struct slice text;

    if (text_decode(bytes, out) != OK) {
        char where[PATH_MAX];

        snprintf(where, sizeof where, "the configuration file %s", name);
        return config_fatal(where, slice_str(""));
    }
    text = buf_slice(out);
    for (size_t i = 0, number = 1; i < text.size; number++) {
        const uint8_t *end = memchr(text.data + i, '\n', text.size - i);
        struct slice line = slice_of(text.data + i, end != NULL ? (size_t)(end - text.data) - i : text.size - i);

        i += line.size + 1;
        if (text_utf8_end(line) == line.size || trim(line).data[0] == '#')
            continue;
        config_note(c, "%s, line %zu: the line is not valid UTF-8 and is used unchanged. Check the file's encoding", name, number);
        break;
    }
    return OK;
}

enum err config_read_redis(struct config *c, const char *name, struct slice bytes)
{
    struct buf text = {0};
    enum err e = config_text_of(c, name, bytes, &text);

    if (e == OK)
        e = read_text(c, name, buf_slice(&text), -1);
    buf_free(&text);
    return e;
}

static bool ends_in(const char *text, const char *end)
{
    size_t a = strlen(text), b = strlen(end);

    return a >= b && strcasecmp(text + a - b, end) == 0;
}

enum err config_read_path(struct config *c, const char *path, int depth)
{
    struct buf bytes = {0}, text = {0};
    enum err e = file_read(path, &bytes);
    int outer_depth = c->depth;

    c->depth = depth;
    if (e == OK && ends_in(path, ".toml"))
        e = config_read_toml(c, path, buf_slice(&bytes));
    else if (e == OK && (e = config_text_of(c, path, buf_slice(&bytes), &text)) == OK)
        e = read_text(c, path, buf_slice(&text), depth);
    c->depth = outer_depth;
    buf_free(&bytes);
    buf_free(&text);
    return e;
}
