/*
 * selector.c - one set of permissions: commands, keys, channels. A user has one of his own, and any number in parentheses.
 */
#include "server/acl/rules_priv.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "server/run/registry.h"

static char *text_new(struct slice s)
{
    char *text;

    check(s.size < SIZE_MAX && (text = malloc(s.size + 1)) != NULL);
    if (s.size > 0)
        memcpy(text, s.data, s.size);
    text[s.size] = '\0';
    return text;
}

/* ---- Patterns ---- */

static void patterns_clear(struct patterns *p)
{
    for (size_t i = 0; i < p->count; i++)
        free(p->all[i].text);
    free(p->all);
    *p = (struct patterns){0};
}

static enum err patterns_add(struct patterns *p, struct slice text, unsigned rights)
{
    for (size_t i = 0; i < p->count; i++)
        if (slice_equal(slice_of(p->all[i].text, p->all[i].size), text)) {
            p->all[i].rights |= rights;
            return OK;
        }
    if (p->count == RULES_PATTERNS_MAX)
        return err_set(ERR_INVALID, "More than %d patterns", RULES_PATTERNS_MAX);
    ALLOC_GROW_BY_COUNT(p->all, p->count);
    p->all[p->count++] = (struct pattern){.rights = rights, .size = text.size, .text = text_new(text)};
    return OK;
}

static void patterns_copy(struct patterns *to, const struct patterns *from)
{
    for (size_t i = 0; i < from->count; i++) {
        ALLOC_GROW_BY_COUNT(to->all, to->count);
        to->all[to->count] = from->all[i];
        to->all[to->count++].text = text_new(slice_of(from->all[i].text, from->all[i].size));
    }
}

/* Rules are separated by spaces wherever they are written down. */
static bool has_space(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (isspace(s.data[i]) || s.data[i] == '\0')
            return true;
    return false;
}

static enum err syntax(void)
{
    return err_set(ERR_INVALID, "Syntax error");
}

/* ~pattern, %R~pattern, %W~pattern, %RW~pattern */
static enum err key_add(struct selector *s, struct slice word)
{
    unsigned rights = word.data[0] == '~' ? RIGHT_READ | RIGHT_WRITE : 0;
    size_t at = 1;

    if (s->all_keys)
        return err_set(ERR_INVALID, "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any "
                                    "effect. Try 'resetkeys' to start with an empty list of patterns");
    while (word.data[0] == '%' && at < word.size) {
        int letter = toupper(word.data[at++]);
        unsigned right = letter == 'R' ? RIGHT_READ : letter == 'W' ? RIGHT_WRITE : 0;

        if (letter == '~')
            break;
        if (right == 0 || (rights & right) != 0)
            return syntax();
        rights |= right;
    }
    if (rights == 0 || word.data[at - 1] != '~' || has_space(slice_of(word.data + at, word.size - at)))
        return syntax();
    return patterns_add(&s->keys, slice_of(word.data + at, word.size - at), rights);
}

static enum err channel_add(struct selector *s, struct slice word)
{
    if (s->all_channels)
        return err_set(ERR_INVALID, "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any "
                                    "effect. Try 'resetchannels' to start with an empty list of channels");
    if (has_space(word))
        return syntax();
    return patterns_add(&s->channels, slice_of(word.data + 1, word.size - 1), 0);
}

/* ---- Commands ---- */

/* A later rule about a command undoes the earlier ones about it and its subcommands. */
static void said_forget(struct selector *s, struct slice name)
{
    size_t kept = 0;

    for (size_t i = 0; i < s->said_count; i++) {
        const char *old = s->said[i] + 1;

        if (strncmp(old, (const char *)name.data, name.size) == 0 && (old[name.size] == '\0' || old[name.size] == '|'))
            free(s->said[i]);
        else
            s->said[kept++] = s->said[i];
    }
    s->said_count = kept;
}

static void said_add(struct selector *s, bool allow, struct slice name)
{
    char *text = xmalloc(name.size + 2);

    text[0] = allow ? '+' : '-';
    for (size_t i = 0; i < name.size; i++)
        text[i + 1] = (char)tolower(name.data[i]);
    text[name.size + 1] = '\0';
    said_forget(s, slice_of(text + 1, name.size));
    ALLOC_GROW_BY_COUNT(s->said, s->said_count);
    s->said[s->said_count++] = text;
}

static void said_clear(struct selector *s)
{
    for (size_t i = 0; i < s->said_count; i++)
        free(s->said[i]);
    free(s->said);
    s->said = NULL;
    s->said_count = 0;
}

/* command SIZE_MAX: of all. */
static void first_words_clear(struct selector *s, size_t command)
{
    size_t kept = 0;

    for (size_t i = 0; i < s->first_word_count; i++)
        if (command == SIZE_MAX || s->first_words[i].command == command)
            free(s->first_words[i].word);
        else
            s->first_words[kept++] = s->first_words[i];
    s->first_word_count = kept;
    if (kept == 0) {
        free(s->first_words);
        s->first_words = NULL;
    }
}

static enum err first_word_add(struct selector *s, size_t command, struct slice word)
{
    for (size_t i = 0; i < s->first_word_count; i++)
        if (s->first_words[i].command == command && slice_is(word, s->first_words[i].word))
            return OK;
    if (s->first_word_count == RULES_FIRST_WORDS_MAX)
        return err_set(ERR_INVALID, "More than %d first arguments", RULES_FIRST_WORDS_MAX);
    ALLOC_GROW_BY_COUNT(s->first_words, s->first_word_count);
    s->first_words[s->first_word_count++] = (struct first_word){command, text_new(word)};
    return OK;
}

static void all_set(struct selector *s, bool allow)
{
    memset(s->commands, allow ? 0xff : 0, sizeof s->commands);
    s->all_commands = s->later_commands = allow;
    said_clear(s);
    first_words_clear(s, SIZE_MAX);
}

static void bit_set(struct selector *s, size_t command, bool allow)
{
    uint64_t bit = UINT64_C(1) << (command % 64);

    if (allow) {
        s->commands[command / 64] |= bit;
    } else {
        s->commands[command / 64] &= ~bit;
        s->all_commands = false;
    }
}

/* The next subcommand of a container behind `at`, or NULL: names are sorted. */
static const struct command_facts *part_next(const struct command_facts *of, const struct command_facts *at)
{
    size_t size = strlen(of->name);

    while (++at < command_facts + command_facts_count && strncmp(at->name, of->name, size) == 0)
        if (at->name[size] == '|')
            return at;
    return NULL;
}

/* The command with its subcommands. */
static void command_set(struct selector *s, const struct command_facts *facts, bool allow)
{
    first_words_clear(s, (size_t)(facts - command_facts));
    for (const struct command_facts *each = facts; each != NULL; each = part_next(facts, each))
        bit_set(s, (size_t)(each - command_facts), allow);
}

static enum err unknown(void)
{
    return err_set(ERR_NOT_FOUND, "Unknown command or category name in ACL");
}

static enum err category_set(struct selector *s, struct slice name, bool allow)
{
    uint32_t bit = 0;

    for (size_t i = 0; i < FACT_CATEGORIES; i++)
        if (slice_is(slice_of(name.data + 1, name.size - 1), fact_category_names[i]))
            bit = UINT32_C(1) << i;
    if (bit == 0)
        return unknown();
    for (size_t i = 0; i < command_facts_count; i++)
        if ((command_facts[i].categories & bit) != 0)
            command_set(s, &command_facts[i], allow);
    said_add(s, allow, name);
    return OK;
}

/* +command|word: a subcommand, or a first argument of a command that has none. */
static enum err allow_part(struct selector *s, struct slice name, size_t bar)
{
    const struct command_facts *facts = registry_facts(slice_of(name.data, bar));
    struct slice word = slice_of(name.data + bar + 1, name.size - bar - 1);

    if (facts == NULL)
        return unknown();
    if (strchr(facts->name, '|') != NULL)
        return err_set(ERR_INVALID, "Allowing first-arg of a subcommand is not supported");
    if (word.size == 0)
        return syntax();
    if (part_next(facts, facts) != NULL) {
        if ((facts = registry_facts(name)) == NULL)
            return unknown();
        command_set(s, facts, true);
    } else if (has_space(word)) {
        return syntax();
    } else {
        TRY(first_word_add(s, (size_t)(facts - command_facts), word));
    }
    said_add(s, true, name);
    return OK;
}

static enum err command_change(struct selector *s, struct slice name, bool allow)
{
    const struct command_facts *facts;

    if (name.size > 0 && name.data[0] == '@')
        return category_set(s, name, allow);
    for (size_t i = name.size; allow && i > 0; i--)
        if (name.data[i - 1] == '|')
            return allow_part(s, name, i - 1);
    if ((facts = registry_facts(name)) == NULL)
        return unknown();
    command_set(s, facts, allow);
    said_add(s, allow, slice_str(facts->name));
    return OK;
}

/* ---- The whole ---- */

void selector_init(struct selector *s, bool all_channels)
{
    check(command_facts_count <= RULES_COMMANDS_MAX);
    *s = (struct selector){.all_channels = all_channels};
}

void selector_fini(struct selector *s)
{
    patterns_clear(&s->keys);
    patterns_clear(&s->channels);
    said_clear(s);
    first_words_clear(s, SIZE_MAX);
}

void selector_copy(struct selector *to, const struct selector *from)
{
    *to = *from;
    to->first_words = NULL;
    to->first_word_count = 0;
    to->keys = to->channels = (struct patterns){0};
    to->said = NULL;
    to->said_count = 0;
    patterns_copy(&to->keys, &from->keys);
    patterns_copy(&to->channels, &from->channels);
    for (size_t i = 0; i < from->first_word_count; i++)
        check(first_word_add(to, from->first_words[i].command, slice_str(from->first_words[i].word)) == OK);
    for (; to->said_count < from->said_count; to->said_count++) {
        ALLOC_GROW_BY_COUNT(to->said, to->said_count);
        to->said[to->said_count] = text_new(slice_str(from->said[to->said_count]));
    }
}

enum err selector_change(struct selector *s, struct slice word)
{
    bool is_all = slice_is(word, "allkeys") || slice_is(word, "~*");

    if (is_all || slice_is(word, "resetkeys")) {
        s->all_keys = is_all;
        patterns_clear(&s->keys);
        return OK;
    }
    is_all = slice_is(word, "allchannels") || slice_is(word, "&*");
    if (is_all || slice_is(word, "resetchannels")) {
        s->all_channels = is_all;
        patterns_clear(&s->channels);
        return OK;
    }
    is_all = slice_is(word, "allcommands") || slice_is(word, "+@all");
    if (is_all || slice_is(word, "nocommands") || slice_is(word, "-@all")) {
        all_set(s, is_all);
        return OK;
    }
    if (slice_is(word, "alldbs")) /* Valkey 9.1 writes it into every user; here every user has all databases */
        return OK;
    if (slice_is(word, "resetdbs") || (word.size >= 3 && slice_is(slice_of(word.data, 3), "db=")))
        return err_set(ERR_INVALID, "Users cannot be restricted to some databases; only 'alldbs' is supported");
    if (word.size == 0)
        return syntax();
    switch (word.data[0]) {
    case '~':
    case '%': return key_add(s, word);
    case '&': return channel_add(s, word);
    case '+':
    case '-': return command_change(s, slice_of(word.data + 1, word.size - 1), word.data[0] == '+');
    default: return syntax();
    }
}
