/*
 * option.c - options may stand anywhere among the arguments, as "--name value" or "--name=value".
 */
#include "tools/cli/option.h"

#include "base/alloc.h"
#include "base/num.h"
#include "base/types.h"
#include "tools/cli/link_url.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>

enum { HELP_COLUMN = 28, SECONDS_MAX = 1000000000 };

static void row_print(const struct option_row *r)
{
    int n = printf("  %s%s%s%s%s", r->alias != NULL ? r->alias : "", r->alias != NULL ? ", " : "", r->name, r->word != NULL ? " " : "",
                   r->word != NULL ? r->word : "");

    printf("%*s%s\n", n < HELP_COLUMN ? HELP_COLUMN - n : 2, "", r->help);
}

void option_print_help(const struct option_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        row_print(&table->rows[i]);
}

/* ---- Values ---- */

void option_list_add(struct option_list *list, const char *item)
{
    ALLOC_GROW_BY_COUNT(list->items, list->count);
    list->items[list->count++] = item;
}

bool option_parse_bytes(const char *text, uint64_t *out)
{
    static const struct {
        const char *name;
        uint64_t bytes;
    } units[] = {{"", 1}, {"b", 1}, {"k", 1000}, {"kb", 1 << 10}, {"m", 1000000}, {"mb", 1 << 20}, {"g", 1000000000}, {"gb", 1 << 30}};
    size_t digits = strspn(text, "0123456789");
    uint64_t number;

    if (!num_parse_u64(slice_of(text, digits), &number))
        return false;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (slice_is(slice_str(text + digits), units[i].name))
            return !__builtin_mul_overflow(number, units[i].bytes, out);
    return false;
}

static bool parse_number(const char *text, long *out)
{
    char *end;

    errno = 0;
    *out = strtol(text, &end, 10);
    return errno == 0 && end != text && *end == '\0' && *out >= 0;
}

static bool parse_seconds(const char *text, msec_t *out)
{
    double seconds;

    if (!num_parse_double(slice_str(text), &seconds))
        return false;
    *out = seconds < 0 ? 0 : (msec_t)(1000 * (seconds < SECONDS_MAX ? seconds : SECONDS_MAX));
    return true;
}

static enum err store(const struct option_row *r, const char *text)
{
    static char url_strings[LINK_URL_BYTES_MAX];

    switch (r->kind) {
    case OPTION_FLAG:
        return err_set(ERR_SYNTAX, "%s takes no value", r->name);
    case OPTION_TEXT:
        *(const char **)r->value = text;
        return OK;
    case OPTION_LIST:
        option_list_add(r->value, text);
        return OK;
    case OPTION_NUMBER:
        return parse_number(text, r->value) ? OK : err_set(ERR_SYNTAX, "%s %s: not a number of 0 or more", r->name, text);
    case OPTION_SECONDS:
        return parse_seconds(text, r->value) ? OK : err_set(ERR_SYNTAX, "%s %s: not a number of seconds", r->name, text);
    case OPTION_BYTES:
        return option_parse_bytes(text, r->value) ? OK : err_set(ERR_SYNTAX, "%s %s: not a size such as 500kb or 20mb", r->name, text);
    case OPTION_URL:
        return link_url_parse(text, url_strings, r->value);
    }
    return ERR_SYNTAX;
}

/* ---- Names ---- */

/* Returns how many rows the name can stand for. A full name stands for one row, even if it is a prefix of others. */
static size_t find(const struct option_parser *p, struct slice name, struct option_item *out)
{
    size_t found = 0;

    for (const struct option_table *t = p->tables; t < p->tables + p->table_count; t++) {
        for (size_t i = 0; i < t->count; i++) {
            const struct option_row *r = &t->rows[i];
            const bool is_full = slice_equal(name, slice_str(r->name)) || (r->alias != NULL && slice_equal(name, slice_str(r->alias)));

            if (!is_full && !(t->may_abbreviate && strncmp(r->name, (const char *)name.data, name.size) == 0))
                continue;
            *out = (struct option_item){.row = r, .table = t};
            if (is_full)
                return 1;
            found++;
        }
    }
    return found;
}

static bool is_argument(const struct option_parser *p, const char *word)
{
    if (p->options_ended || word[0] != '-' || word[1] == '\0')
        return true;
    return p->takes_dashes && word[1] != '-' && find(p, slice_str(word), &(struct option_item){0}) == 0;
}

static bool looks_like_option(const char *word)
{
    return word[0] == '-' && word[1] != '\0' && word[1] != '.' && !isdigit((unsigned char)word[1]) && strchr(word, ' ') == NULL;
}

static enum err take_option(struct option_parser *p, const char *word, struct option_item *out)
{
    const bool is_long = word[1] == '-';
    const int size = is_long ? (int)strcspn(word, "=") : 2;
    const size_t found = find(p, slice_of(word, (size_t)size), out);
    const char *attached = word + size;

    if (found != 1)
        return err_set(ERR_SYNTAX, "%s option %.*s", found == 0 ? "unknown" : "ambiguous", size, word);
    if (*attached != '\0' && !is_long && !out->table->may_abbreviate)
        return err_set(ERR_SYNTAX, "unknown option: put a space after %.*s", size, word);
    if (*attached != '\0')
        return store(out->row, attached + (*attached == '='));
    if (out->row->kind == OPTION_FLAG) {
        *(bool *)out->row->value = true;
        return OK;
    }
    if (*p->rest == NULL || (p->guards_values && looks_like_option(*p->rest)))
        return err_set(ERR_SYNTAX, "%s needs a value", word);
    return store(out->row, *p->rest++);
}

enum err option_next(struct option_parser *p, struct option_item *out)
{
    const char *word;

    *out = (struct option_item){0};
    if (*p->rest != NULL && !p->options_ended && strcmp(*p->rest, "--") == 0) {
        p->options_ended = true;
        p->rest++;
    }
    if (*p->rest == NULL)
        return OK;
    word = *p->rest++;
    if (!is_argument(p, word))
        return take_option(p, word, out);
    out->argument = word;
    return OK;
}
