/*
 * cmd_function.c - FCALL, FCALL_RO, FUNCTION. What they do is server/script/library.h.
 */
#include "server/cmd/common/args.h"
#include "server/cmd/common/help.h"
#include "server/run/command.h"
#include "server/script/library.h"
#include "server/script/script.h"

static enum err fcall(struct call *c) /* FCALL function numkeys [key ...] [arg ...] */
{
    return function_call(c, false);
}

static enum err fcall_ro(struct call *c)
{
    return function_call(c, true);
}

static enum err unknown_argument(struct call *c, size_t i)
{
    return reply_error(c, "ERR Unknown argument %.*s", (int)c->argv[i].size, (const char *)c->argv[i].data);
}

static enum err wrong_arguments(struct call *c)
{
    return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.",
                       (int)(c->argv[1].size < 128 ? c->argv[1].size : 128), (const char *)c->argv[1].data);
}

static enum err load(struct call *c) /* FUNCTION LOAD [REPLACE] function-code */
{
    bool replace = false;

    for (size_t i = 2; i + 1 < c->argc; i++) {
        if (!keyword_is(c->argv[i], "REPLACE"))
            return reply_error(c, "ERR Unknown option given: %.*s", (int)c->argv[i].size, (const char *)c->argv[i].data);
        replace = true;
    }
    return function_load(c, c->argv[c->argc - 1], replace);
}

static enum err list(struct call *c) /* FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE] */
{
    struct slice pattern = {0};
    bool with_code = false;

    for (size_t i = 2; i < c->argc; i++) {
        if (!with_code && keyword_is(c->argv[i], "WITHCODE")) {
            with_code = true;
        } else if (pattern.data == NULL && keyword_is(c->argv[i], "LIBRARYNAME")) {
            if (++i == c->argc)
                return reply_error(c, "ERR library name argument was not given");
            pattern = c->argv[i];
        } else {
            return unknown_argument(c, i);
        }
    }
    return function_list(c, pattern, with_code);
}

static enum err restore(struct call *c) /* FUNCTION RESTORE payload [FLUSH|APPEND|REPLACE] */
{
    enum restore_policy policy = RESTORE_APPEND;

    if (c->argc > 4)
        return wrong_arguments(c);
    if (c->argc == 4 && keyword_is(c->argv[3], "FLUSH"))
        policy = RESTORE_FLUSH;
    else if (c->argc == 4 && keyword_is(c->argv[3], "REPLACE"))
        policy = RESTORE_REPLACE;
    else if (c->argc == 4 && !keyword_is(c->argv[3], "APPEND"))
        return reply_error(c, "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
    return function_restore(c, c->argv[2], policy);
}

static enum err delete(struct call *c) /* FUNCTION DELETE library-name */
{
    return function_delete(c, c->argv[2]);
}

static enum err flush(struct call *c) /* FUNCTION FLUSH [ASYNC|SYNC] */
{
    if (c->argc > 3)
        return wrong_arguments(c);
    if (c->argc == 3 && !keyword_is(c->argv[2], "ASYNC") && !keyword_is(c->argv[2], "SYNC"))
        return reply_error(c, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    return function_flush(c);
}

static enum err kill_function(struct call *c) /* FUNCTION KILL */
{
    return script_kill(c, true);
}

static enum err stats(struct call *c) /* FUNCTION STATS */
{
    size_t libraries, functions;

    function_counts(c->node, &libraries, &functions);
    (void)reply_map(c, 2);
    (void)reply_bulk_str(c, "running_script");
    script_running(c);
    (void)reply_bulk_str(c, "engines");
    (void)reply_map(c, 1);
    (void)reply_bulk_str(c, "LUA");
    (void)reply_map(c, 2);
    (void)reply_bulk_str(c, "libraries_count");
    (void)reply_int(c, (int64_t)libraries);
    (void)reply_bulk_str(c, "functions_count");
    return reply_int(c, (int64_t)functions);
}

static enum err help(struct call *c) /* FUNCTION HELP */
{
    static const char *const lines[] = {
        "LOAD [REPLACE] <FUNCTION CODE>",
        "    Adds a library; answers its name.",
        "DELETE <LIBRARY NAME>",
        "    Removes a library.",
        "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
        "    The libraries and their functions; with their text, if WITHCODE is given.",
        "STATS",
        "    The function or script that has run for too long, if any, and how many libraries and functions there are.",
        "KILL",
        "    Ends a function that has run for too long and has written nothing.",
        "FLUSH [ASYNC|SYNC]",
        "    Removes all libraries.",
        "DUMP",
        "    All libraries as one payload.",
        "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
        "    Brings the libraries of a payload back. A name that is there already is an error (APPEND, the default) or",
        "    replaced; FLUSH removes all others.",
        NULL,
    };

    return reply_help(c, lines);
}

/* Changes wait for the store. */
enum { QUICK = COMMAND_NO_TXN | COMMAND_ALONE, CHANGES = COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_WALKS };

static const struct command_binding rows[] = {
    {"fcall", fcall, ACCESS_ANY | COMMAND_ROAMS},
    {"fcall_ro", fcall_ro, ACCESS_ANY | COMMAND_ROAMS},
    {"function|load", load, CHANGES},
    {"function|delete", delete, CHANGES},
    {"function|flush", flush, CHANGES},
    {"function|restore", restore, CHANGES},
    {"function|list", list, QUICK},
    {"function|dump", function_dump, QUICK},
    {"function|stats", stats, QUICK},
    {"function|kill", kill_function, QUICK},
    {"function|help", help, QUICK},
};
const struct command_table cmd_function_table = COMMAND_TABLE(rows);
