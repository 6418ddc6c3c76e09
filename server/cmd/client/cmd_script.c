/*
 * cmd_script.c - EVAL, EVALSHA, their reading forms, SCRIPT. What runs the scripts is server/script.
 */
#include "server/cmd/common/help.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/command.h"
#include "server/script/pin.h"
#include "server/script/script.h"

static enum err eval(struct call *c) /* EVAL script numkeys [key ...] [arg ...] */
{
    return script_eval(c, false, false);
}

static enum err evalsha(struct call *c)
{
    return script_eval(c, true, false);
}

static enum err eval_ro(struct call *c)
{
    return script_eval(c, false, true);
}

static enum err evalsha_ro(struct call *c)
{
    return script_eval(c, true, true);
}

static enum err load(struct call *c) /* SCRIPT LOAD script */
{
    return script_load(c, c->argv[2]);
}

static enum err exists(struct call *c) /* SCRIPT EXISTS sha1 [sha1 ...] */
{
    (void)reply_array(c, c->argc - 2);
    for (size_t i = 2; i < c->argc; i++)
        (void)reply_int(c, script_exists(node_scripts(c->node), c->argv[i]));
    return OK;
}

static enum err show(struct call *c) /* SCRIPT SHOW sha1 */
{
    return script_show(c, c->argv[2]);
}

static enum err flush(struct call *c) /* SCRIPT FLUSH [ASYNC|SYNC] */
{
    if (c->argc > 3 || (c->argc == 3 && !slice_is(c->argv[2], "ASYNC") && !slice_is(c->argv[2], "SYNC")))
        return reply_error(c, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    script_flush(node_scripts(c->node));
    pin_note_flush(c->executor);
    return reply_ok(c);
}

static enum err kill_script(struct call *c) /* SCRIPT KILL */
{
    return script_kill(c, false);
}

static enum err debug(struct call *c) /* SCRIPT DEBUG YES|SYNC|NO */
{
    if (slice_is(c->argv[2], "NO"))
        return reply_ok(c);
    if (slice_is(c->argv[2], "YES") || slice_is(c->argv[2], "SYNC"))
        return reply_error(c, "ERR This server has no debugger for scripts; redis.log writes to its log");
    return reply_error(c, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
}

static enum err help(struct call *c) /* SCRIPT HELP */
{
    static const char *const lines[] = {
        "DEBUG (YES|SYNC|NO)",
        "    NO does nothing; the others are refused: there is no debugger.",
        "EXISTS <sha1> [<sha1> ...]",
        "    Which of the scripts are cached.",
        "FLUSH [ASYNC|SYNC]",
        "    Forgets all scripts.",
        "KILL",
        "    Ends a script that has run for too long and has written nothing.",
        "LOAD <script>",
        "    Caches a script without running it; answers its SHA1.",
        "SHOW <sha1>",
        "    Returns the text of a cached script.",
        NULL,
    };

    return reply_help(c, lines);
}

enum { QUICK = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"eval", eval, ACCESS_ANY | COMMAND_ROAMS},
    {"evalsha", evalsha, ACCESS_ANY | COMMAND_ROAMS},
    {"eval_ro", eval_ro, ACCESS_ANY | COMMAND_ROAMS},
    {"evalsha_ro", evalsha_ro, ACCESS_ANY | COMMAND_ROAMS},
    {"script|load", load, QUICK},
    {"script|exists", exists, QUICK},
    {"script|show", show, QUICK},
    {"script|flush", flush, QUICK},
    {"script|kill", kill_script, QUICK},
    {"script|debug", debug, QUICK},
    {"script|help", help, QUICK},
};
const struct command_table cmd_script_table = COMMAND_TABLE(rows);
