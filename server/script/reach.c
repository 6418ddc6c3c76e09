/*
 * reach.c - what a script may need beyond the slots of its declared keys, judged by its text.
 *
 * Some locks can be waited for only before the first write (txn_roam, txn_stop_writer). A script that may need one takes it in time. The
 * judgement errs on the safe side, and costs only concurrency then. It misses a command whose name is computed; such a script still gets
 * the lock unless its owner is waiting for the script, and otherwise that one command is refused (run_command.c).
 */
#include "server/script/script_priv.h"

#include <ctype.h>
#include <string.h>

#include "server/node/node.h"

enum { NAME_BYTES_MAX = 32, FIRST_ARGUMENT = 3 };

static unsigned reach_of_words(struct node *n, const struct slice *words, size_t count)
{
    unsigned flags = registry_wide_flags(node_registry(n), words, count);

    return (flags != 0 ? REACH_ALL_SLOTS : 0) | ((flags & COMMAND_FLUSHES) != 0 ? REACH_FLUSH : 0);
}

unsigned reach_of_arguments(struct node *n, const struct slice *argv, size_t argc)
{
    return argc > FIRST_ARGUMENT ? reach_of_words(n, argv + FIRST_ARGUMENT, argc - FIRST_ARGUMENT) : 0;
}

/* ---- Reading the text ---- */

/* Skips white space and then `word`, if that follows. */
static bool skip(struct slice *rest, const char *word)
{
    size_t size = strlen(word);

    while (rest->size > 0 && isspace(rest->data[0]))
        *rest = slice_of(rest->data + 1, rest->size - 1);
    if (rest->size < size || memcmp(rest->data, word, size) != 0)
        return false;
    *rest = slice_of(rest->data + size, rest->size - size);
    return true;
}

/* Skips a short string in quotes, which may be the name of a command. */
static bool skip_name(struct slice *rest, struct slice *name)
{
    const uint8_t *end;

    if (!skip(rest, "'") && !skip(rest, "\""))
        return false;
    end = memchr(rest->data, rest->data[-1], rest->size < NAME_BYTES_MAX ? rest->size : NAME_BYTES_MAX);
    if (end == NULL)
        return false;
    *name = slice_of(rest->data, (size_t)(end - rest->data));
    *rest = slice_of(end + 1, rest->size - name->size - 1);
    return true;
}

static bool skip_declared_key(struct slice *rest)
{
    if (!skip(rest, "KEYS["))
        return false;
    while (rest->size > 0 && (isalnum(rest->data[0]) || rest->data[0] == '_'))
        *rest = slice_of(rest->data + 1, rest->size - 1);
    return skip(rest, "]");
}

/* Whether what follows the word "call" is plainly a command without keys, or one whose only key is an element of KEYS. */
static bool is_confined_call(const struct registry *registry, struct slice rest)
{
    const struct command *command;
    struct slice name;

    if (!skip(&rest, "(") || !skip_name(&rest, &name) || (command = registry_resolve(registry, &name, 1, NULL)) == NULL)
        return false;
    if (command->facts->spec_count == 0)
        return skip(&rest, ",") || skip(&rest, ")");
    if (!skip(&rest, ",") || !skip_declared_key(&rest))
        return false;
    return skip(&rest, ")") || (command->single_key == 1 && skip(&rest, ","));
}

unsigned reach_of_names(struct node *n, struct slice text)
{
    struct slice rest, name;
    unsigned reach = 0;

    for (size_t i = 0; i < text.size; i++) {
        rest = slice_of(text.data + i, text.size - i);
        if ((text.data[i] == '\'' || text.data[i] == '"') && skip_name(&rest, &name))
            reach |= reach_of_words(n, &name, 1);
    }
    return reach;
}

unsigned reach_of_text(struct node *n, struct slice text)
{
    const uint8_t *end = text.data + text.size;
    unsigned reach = reach_of_names(n, text);

    for (const uint8_t *at = text.data; at != NULL && (at = memmem(at, (size_t)(end - at), "call", 4)) != NULL;) {
        at += 4;
        if (!is_confined_call(node_registry(n), slice_of(at, (size_t)(end - at))))
            return reach | REACH_OTHER_KEYS;
    }
    return reach;
}
