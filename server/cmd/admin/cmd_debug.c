/*
 * cmd_debug.c - DEBUG, for tests: pauses, reading everything back from the disk, and replies of every kind.
 *
 * The subcommands that look at keys are in debug_keys.c.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/glob.h"
#include "base/log.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/store/store.h"
#include "engine/type/stream/stream.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/admin/debug_keys.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/help.h"
#include "server/conf/config.h"
#include "server/migration/move.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/execute.h"
#include "server/run/oversize.h"
#include "server/run/session.h"
#include "server/script/library.h"
#include "server/script/script.h"
#include "server/stat/save.h"
#include "server/stat/watch.h"

/* ---- Time, log, errors ---- */

/* All clients wait, as if the server stood still; the bus and background work go on. */
static enum err debug_sleep(struct call *c) /* DEBUG SLEEP seconds */
{
    double seconds = 0;

    if (!num_parse_double(c->argv[2], &seconds) || seconds < 0 || seconds > 1e6)
        seconds = 0;
    if (seconds > 0) {
        msec_t until = clock_steady_ms() + (msec_t)(seconds * 1000);

        clients_pause(node_clients(c->node), CLIENT_PAUSE_ALL, until);
        clock_nap_ms(until - clock_steady_ms());
    }
    return reply_ok(c);
}

static enum err debug_log(struct call *c) /* DEBUG LOG message */
{
    log_event(LOG_WARNING, "DEBUG LOG: %.*s", (int)c->argv[2].size, (const char *)c->argv[2].data);
    return reply_ok(c);
}

static enum err debug_error(struct call *c) /* DEBUG ERROR text */
{
    return reply_error(c, "%.*s", (int)c->argv[2].size, (const char *)c->argv[2].data);
}

static enum err debug_crash(struct call *c) /* DEBUG SEGFAULT, DEBUG PANIC */
{
    log_event(LOG_WARNING, "crashing as requested by DEBUG");
    raise(slice_is(c->argv[1], "SEGFAULT") ? SIGSEGV : SIGABRT);
    return reply_ok(c);
}

static enum err debug_expire(struct call *c) /* DEBUG SET-ACTIVE-EXPIRE 0|1 */
{
    set_expire_enable(node_set(c->node), !slice_equal(c->argv[2], SLICE_LITERAL("0")));
    return reply_ok(c);
}

static enum err debug_pause_cron(struct call *c) /* DEBUG PAUSE-CRON 0|1 */
{
    node_pause_ticks(c->node, !slice_equal(c->argv[2], SLICE_LITERAL("0")));
    return reply_ok(c);
}

static enum err debug_scripts(struct call *c) /* DEBUG SET-DISABLE-DENY-SCRIPTS 0|1 */
{
    scripts_allow_all(c->node, !slice_equal(c->argv[2], SLICE_LITERAL("0")));
    return reply_ok(c);
}

static enum err debug_frame_limit(struct call *c) /* DEBUG FRAME-LIMIT bytes */
{
    int64_t bytes;

    TRY(arg_i64(c, 2, &bytes));
    set_frame_limit(node_set(c->node), (uint64_t)bytes);
    return reply_ok(c);
}

static enum err debug_load_timeout(struct call *c) /* DEBUG FUNCTION-LOAD-TIMEOUT ms */
{
    int64_t ms;

    TRY(arg_i64(c, 2, &ms));
    scripts_set_load_timeout(c->node, ms);
    return reply_ok(c);
}

static enum err debug_trim_range(struct call *c) /* DEBUG STREAM-TRIM-RANGE entries */
{
    int64_t entries;

    TRY(arg_i64(c, 2, &entries));
    stream_trim_set_range_least((uint64_t)entries);
    return reply_ok(c);
}

static enum err debug_machine_memory(struct call *c) /* DEBUG MACHINE-MEMORY bytes */
{
    int64_t bytes;

    TRY(arg_i64(c, 2, &bytes));
    oversize_assume_machine(c->node, (uint64_t)bytes);
    return reply_ok(c);
}

/* How long each step of a slot migration takes at least: for tests that kill nodes in it. */
static enum err debug_migration_delay(struct call *c) /* DEBUG SLOT-MIGRATION-DELAY ms [step] */
{
    int64_t ms;

    TRY(arg_i64(c, 2, &ms));
    if (node_cluster(c->node) == NULL)
        return reply_error(c, "ERR This instance has cluster support disabled");
    return moves_set_delay(node_moves(c->node), ms, c->argc > 3 ? c->argv[3] : SLICE_LITERAL("")) ? reply_ok(c) : reply_syntax(c);
}

/* The encodings that it is about are not kept here: only what OBJECT ENCODING reports would differ. */
static enum err debug_accepted(struct call *c) /* DEBUG QUICKLIST-PACKED-THRESHOLD size */
{
    return reply_ok(c);
}

static enum err debug_match(struct call *c) /* DEBUG STRINGMATCH-LEN length pattern */
{
    struct buf text = {0};
    int64_t size;

    if (!num_parse_i64(c->argv[2], &size) || size < 0 || size > 1 << 24)
        return reply_error(c, "ERR value is not an integer or out of range");
    memset(buf_reserve(&text, (size_t)size + 1), 'a', (size_t)size);
    text.size = (size_t)size;
    (void)reply_int(c, glob_match(c->argv[3], buf_slice(&text), false));
    buf_free(&text);
    return OK;
}

/* ---- To the disk and back ---- */

static enum err debug_drain(struct call *c) /* DEBUG DRAIN: everything is in the store's files */
{
    TRY(set_drain(node_set(c->node)));
    return reply_ok(c);
}

static enum err debug_evict_blocks(struct call *c) /* DEBUG EVICT-BLOCKS: RocksDB's block cache is emptied */
{
    store_cache_clear(node_store(c->node));
    return reply_ok(c);
}

static enum err debug_evict(struct call *c) /* DEBUG EVICT: clean objects leave memory */
{
    set_evict_all(node_set(c->node));
    return reply_ok(c);
}

static enum err debug_flush_store(struct call *c) /* DEBUG FLUSH-STORE [db]: memtables become files */
{
    int64_t db;

    if (c->argc == 2) {
        TRY(set_flush_memtables(node_set(c->node)));
    } else if (num_parse_i64(c->argv[2], &db) && db >= 0 && db < node_databases(c->node)) {
        TRY(set_flush_memtable(node_set(c->node), (unsigned)db));
    } else {
        return reply_error(c, "ERR DB index is out of range");
    }
    return reply_ok(c);
}

static enum err debug_hold_moves(struct call *c) /* DEBUG HOLD-MOVES NOTHING|RELEASE|COPY */
{
    static const char *const names[] = {[MOVE_HOLD_NOTHING] = "nothing", [MOVE_HOLD_RELEASE] = "release", [MOVE_HOLD_COPY] = "copy"};

    for (unsigned hold = 0; hold < sizeof names / sizeof *names; hold++) {
        if (slice_is(c->argv[2], names[hold])) {
            set_moves_hold(node_set(c->node), hold);
            return reply_ok(c);
        }
    }
    return reply_error(c, "ERR syntax error");
}

/* What Redis does by a dump and a load: afterwards every value comes from the disk. */
static enum err debug_loadaof(struct call *c) /* DEBUG LOADAOF */
{
    TRY(set_drain(node_set(c->node)));
    set_evict_all(node_set(c->node));
    return reply_ok(c);
}

static bool has_data(struct node *n)
{
    size_t libraries, functions;

    function_counts(n, &libraries, &functions);
    for (unsigned db = 0; db < node_databases(n); db++)
        if (set_keys(node_set(n), db) > 0)
            return true;
    return libraries > 0;
}

/* The same, and the RDB file is written as by SAVE. It is not what is loaded: the data are there already. */
static enum err debug_reload(struct call *c) /* DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE] */
{
    bool save = true, merge = false, flush = true;

    for (size_t i = 2; i < c->argc; i++) {
        if (slice_is(c->argv[i], "NOSAVE"))
            save = false;
        else if (slice_is(c->argv[i], "MERGE"))
            merge = true;
        else if (slice_is(c->argv[i], "NOFLUSH"))
            flush = false;
        else
            return reply_error(c, "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.");
    }
    if (save && save_now(watch_save(node_watch(c->node))) != OK)
        return reply_error(c, "ERR Error trying to save the DB, check server logs");
    if (!flush && !merge && has_data(c->node)) /* every name is there already */
        return reply_error(c, "ERR Error trying to load the RDB dump, check server logs");
    return debug_loadaof(c);
}

/* ---- PROTOCOL: a reply of each kind ---- */

static enum err debug_protocol(struct call *c) /* DEBUG PROTOCOL type */
{
    static const char *const types[] = {"string", "integer", "double", "bignum",   "null", "array", "set",
                                        "map",    "attrib",  "push",   "verbatim", "true", "false"};
    struct buf *out = c->reply->out;
    bool three = reply_protocol(c) >= 3;
    size_t which = 0;

    while (which < 13 && !slice_is(c->argv[2], types[which]))
        which++;
    switch (which) {
    case 0: return reply_bulk_str(c, "Hello World");
    case 1: return reply_int(c, 12345);
    case 2: return reply_double(c, 3.141);
    case 3:
        if (!three)
            return reply_bulk_str(c, "1234567999999999999999999999999999999");
        buf_append_str(out, "(1234567999999999999999999999999999999\r\n");
        return OK;
    case 4: return reply_null(c);
    case 5:
    case 6:
        (void)(which == 5 ? reply_array(c, 3) : reply_set(c, 3));
        for (int i = 0; i < 3; i++)
            (void)reply_int(c, i);
        return OK;
    case 7:
        (void)reply_map(c, 3);
        for (int i = 0; i < 3; i++) {
            (void)reply_int(c, i);
            (void)reply_bool(c, i == 1);
        }
        return OK;
    case 8:
        if (three)
            buf_append_str(out, "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n");
        return reply_bulk_str(c, "Some real reply following the attribute");
    case 9:
        if (!three)
            return reply_error(c, "ERR RESP2 is not supported by this command");
        (void)reply_push(c, 2);
        (void)reply_bulk_str(c, "server-cpu-usage");
        (void)reply_int(c, 42);
        return reply_bulk_str(c, "Some real reply following the push reply"); /* a push is nobody's reply */
    case 10: return reply_verbatim(c, SLICE_LITERAL("This is a verbatim\nstring"));
    case 11: return reply_bool(c, true);
    case 12: return reply_bool(c, false);
    default:
        return reply_error(
            c, "ERR Wrong protocol type name. Please use one of the following: string|integer|double|bignum|"
               "null|array|set|map|attrib|push|verbatim|true|false");
    }
}

/* ---- The command ---- */

static enum err help(struct call *c) /* DEBUG HELP */
{
    static const char *const lines[] = {
        "DIGEST",
        "    Output a hex signature representing the current DB content.",
        "DIGEST-VALUE <key> [<key> ...]",
        "    Output a hex signature of the values of all the specified keys.",
        "DRAIN",
        "    Write everything that changed into the store's files.",
        "ERROR <string>",
        "    Return a Redis protocol error with <string> as message. Useful for clients",
        "    unit tests to simulate Redis errors.",
        "EVICT",
        "    Drop unchanged objects from memory: they are read from the store again.",
        "EVICT-BLOCKS",
        "    Empty RocksDB's block cache.",
        "FLUSH-STORE [<db>]",
        "    Write the store's memtables into files, or only that of one database.",
        "HOLD-MOVES <NOTHING|RELEASE|COPY>",
        "    Stop the background work of MOVE before that step.",
        "MACHINE-MEMORY <bytes>",
        "    Limit transactions and elements as on a machine with <bytes> of memory. 0 restores the real limits.",
        "FRAME-LIMIT <bytes>",
        "    Lower the most that one transaction may write to the log. 0 restores it.",
        "FUNCTION-LOAD-TIMEOUT <milliseconds>",
        "    Change how long FUNCTION LOAD may take. 0 restores it.",
        "STREAM-TRIM-RANGE <entries>",
        "    Lower the size from which a trim deletes its entries as one range. 0 restores it.",
        "LOG <message>",
        "    Write <message> to the server log.",
        "OBJECT <key>",
        "    Show low level info about `key` and associated value.",
        "PANIC",
        "    Crash the server simulating a panic.",
        "PAUSE-CRON <0|1>",
        "    Setting it to 1 stops the periodic work of the main thread.",
        "POPULATE <count> [<prefix>] [<size>]",
        "    Create <count> string keys named key:<num>. If <prefix> is specified then",
        "    it is used instead of the 'key' prefix.",
        "PROTOCOL <type>",
        "    Reply with a test value of the specified type. <type> can be: string,",
        "    integer, double, bignum, null, array, set, map, attrib, push, verbatim,",
        "    true, false.",
        "QUICKLIST-PACKED-THRESHOLD <size>",
        "    Accepted, without effect.",
        "RELOAD",
        "    DRAIN and EVICT: everything is read back from disk.",
        "SEGFAULT",
        "    Crash the server with sigsegv.",
        "SET-ACTIVE-EXPIRE <0|1>",
        "    Setting it to 0 disables expiring keys in background when they are not",
        "    accessed (otherwise the Redis behavior). Setting it to 1 reenables back the",
        "    default.",
        "SET-DISABLE-DENY-SCRIPTS <0|1>",
        "    Setting it to 1 lets scripts call commands that are not for scripts.",
        "SLEEP <seconds>",
        "    Let all clients wait for <seconds>. Decimals allowed.",
        "SLOT-MIGRATION-DELAY <milliseconds> [<step>]",
        "    How long each step of an atomic slot migration takes at least.",
        "STRINGMATCH-LEN <length> <pattern>",
        "    Match <pattern> against <length> times the letter a.",
        NULL,
    };

    return reply_help(c, lines);
}

static const struct {
    const char *name;
    size_t least, most; /* words in all */
    enum err (*run)(struct call *c);
    enum inside needs;
} subcommands[] = {
    {"SLEEP", 3, 3, debug_sleep, INSIDE_KEYS},
    {"LOG", 3, 3, debug_log, INSIDE_KEYS},
    {"ERROR", 3, 3, debug_error, INSIDE_KEYS},
    {"SEGFAULT", 2, 2, debug_crash, INSIDE_KEYS},
    {"PANIC", 2, 2, debug_crash, INSIDE_KEYS},
    {"PAUSE-CRON", 3, 3, debug_pause_cron, INSIDE_KEYS},
    {"SET-ACTIVE-EXPIRE", 3, 3, debug_expire, INSIDE_KEYS},
    {"SET-DISABLE-DENY-SCRIPTS", 3, 3, debug_scripts, INSIDE_KEYS},
    {"SLOT-MIGRATION-DELAY", 3, 4, debug_migration_delay, INSIDE_KEYS},
    {"QUICKLIST-PACKED-THRESHOLD", 3, 3, debug_accepted, INSIDE_KEYS},
    {"STRINGMATCH-LEN", 4, 4, debug_match, INSIDE_KEYS},
    {"DRAIN", 2, 2, debug_drain, INSIDE_APART},
    {"EVICT", 2, 2, debug_evict, INSIDE_APART},
    {"EVICT-BLOCKS", 2, 2, debug_evict_blocks, INSIDE_KEYS},
    {"FLUSH-STORE", 2, 3, debug_flush_store, INSIDE_APART},
    {"HOLD-MOVES", 3, 3, debug_hold_moves, INSIDE_KEYS},
    {"FRAME-LIMIT", 3, 3, debug_frame_limit, INSIDE_KEYS},
    {"FUNCTION-LOAD-TIMEOUT", 3, 3, debug_load_timeout, INSIDE_KEYS},
    {"STREAM-TRIM-RANGE", 3, 3, debug_trim_range, INSIDE_KEYS},
    {"MACHINE-MEMORY", 3, 3, debug_machine_memory, INSIDE_KEYS},
    {"RELOAD", 2, SIZE_MAX, debug_reload, INSIDE_APART},
    {"LOADAOF", 2, 2, debug_loadaof, INSIDE_APART},
    {"OBJECT", 3, 4, debug_object, INSIDE_ALL_SLOTS},
    {"DIGEST", 2, 2, debug_digest, INSIDE_ALL_SLOTS},
    {"DIGEST-VALUE", 2, SIZE_MAX, debug_digest_value, INSIDE_ALL_SLOTS},
    {"POPULATE", 3, 5, debug_populate, INSIDE_ALL_SLOTS},
    {"PROTOCOL", 3, 3, debug_protocol, INSIDE_KEYS},
    {"HELP", 2, 2, help, INSIDE_KEYS},
};

/* enable-debug-command: no, yes, local. */
static bool is_enabled(const struct call *c)
{
    const struct client *client = c->session->client;
    int64_t how = node_config(c->node) != NULL ? config_int(node_config(c->node), "enable-debug-command") : 1;

    return how == 1 || (how == 2 && client != NULL && client_is_local(client));
}

static enum err debug(struct call *c) /* DEBUG subcommand [...] */
{
    if (!is_enabled(c))
        return reply_error(
            c, "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can "
               "run it from a local connection, otherwise you need to set this option in the configuration "
               "file, and then restart the server.");
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++)
        if (slice_is(c->argv[1], subcommands[i].name) && c->argc >= subcommands[i].least &&
            c->argc <= subcommands[i].most)
            return subcommands[i].run(c);
    return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try DEBUG HELP.",
                       (int)(c->argv[1].size < 128 ? c->argv[1].size : 128), (const char *)c->argv[1].data);
}

static enum inside debug_needs(const struct slice *argv, size_t argc)
{
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0] && argc > 1; i++)
        if (slice_is(argv[1], subcommands[i].name))
            return subcommands[i].needs;
    return INSIDE_KEYS;
}

static const struct command_binding rows[] = {
    {"debug", debug, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_ALONE | COMMAND_NEEDS_VARY},
};
const struct command_table cmd_debug_table = COMMAND_TABLE_WITH_NEEDS(rows, debug_needs);
