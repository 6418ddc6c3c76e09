/*
 * eval.c - EVAL, EVALSHA and SCRIPT LOAD: the words of the request, the script from the cache, its KEYS and ARGV.
 */
#include "server/script/library_priv.h"

#include "engine/set/cache/maxdata.h"
#include "engine/set/txn/work_budget.h"
#include "server/client/monitor.h"
#include "server/node/node.h"
#include "server/run/facts.h"
#include "server/run/registry.h"

enum err script_count_keys(struct call *c, size_t *out)
{
    int64_t count;

    if (!num_parse_i64(c->argv[2], &count))
        return ERR_NOT_INTEGER;
    if (count > (int64_t)c->argc - 3)
        return reply_error(c, "ERR Number of keys can't be greater than number of args");
    if (count < 0)
        return reply_error(c, "ERR Number of keys can't be negative");
    *out = (size_t)count;
    return OK;
}

/* It is admitted as a command that does what its header says. */
static enum err check_state(struct call *c, unsigned flags)
{
    struct command as = *c->command;

    as.flags &= ~(unsigned)(FACT_WRITE | FACT_STALE);
    if ((flags & SCRIPT_ALLOW_STALE) != 0)
        as.flags |= FACT_STALE;
    if ((flags & (SCRIPT_NO_WRITES | SCRIPT_PLAIN)) == 0)
        as.flags |= FACT_WRITE;
    return execute_admit(c->executor, c->session, &as, c->argv, c->argc, c->reply);
}

enum err script_check_flags(struct call *c, unsigned flags, bool read_only)
{
    if ((flags & SCRIPT_PLAIN) != 0)
        return node_is_replica(c->node) ? check_state(c, flags) : OK;
    if ((flags & SCRIPT_NO_CLUSTER) != 0 && node_is_cluster(c->node))
        return reply_error(c, "ERR Can not run script on cluster, 'no-cluster' flag is set.");
    if (read_only && (flags & SCRIPT_NO_WRITES) == 0)
        return reply_error(c, "ERR Can not execute a script with write flag using *_ro command.");
    TRY(check_state(c, flags));
    if ((flags & (SCRIPT_ALLOW_OOM | SCRIPT_NO_WRITES)) != 0 || c->session->is_primary || execute_was_admitted(c->session, ADMITTED_GROWTH))
        return OK;
    if (node_memory_short(c->node))
        return reply_error(c, "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'");
    if (set_overfull(node_set(c->node)) && !set_can_evict(node_set(c->node)))
        return reply_error(c, "OOM allow-oom flag is not set on the script, can not run it when used data > 'maxdata'");
    return OK;
}

static unsigned flags_of(struct node *n, bool by_sha, struct slice word)
{
    struct script *script = by_sha ? cache_find(node_scripts(n)->cache, word) : NULL;
    struct slice body = script != NULL ? slice_of(script->body, script->size) : word;
    struct header header;
    unsigned flags = header_parse(body, false, &header) == OK ? header.flags : SCRIPT_PLAIN;

    script_unref(script);
    return flags;
}

bool script_may_write(struct node *n, const struct command *command, const struct slice *argv, size_t argc)
{
    if (argc < 2 || (command->flags & FACT_READONLY) != 0)
        return false;
    if (command->name[0] == 'f')
        return (function_flags(n, argv[1]) & SCRIPT_NO_WRITES) == 0;
    return (flags_of(n, strcmp(command->name, "evalsha") == 0, argv[1]) & SCRIPT_NO_WRITES) == 0;
}

bool script_may_flush(struct node *n, const struct command *command, const struct slice *argv, size_t argc)
{
    struct script *script;
    bool flushes;

    if ((command->flags & FACT_READONLY) != 0)
        return false;
    if ((reach_of_arguments(n, argv, argc) & REACH_FLUSH) != 0)
        return true;
    if (command->name[0] == 'f')
        return (function_reach(n, argv[1]) & REACH_FLUSH) != 0;
    if (strcmp(command->name, "eval") == 0)
        return (reach_of_names(n, argv[1]) & REACH_FLUSH) != 0;
    script = cache_find(node_scripts(n)->cache, argv[1]);
    flushes = script != NULL && script->flushes;
    script_unref(script);
    return flushes;
}

enum err script_monitor(struct call *c)
{
    if (node_clients(c->node) != NULL && monitor_active(node_clients(c->node))) {
        TRY(work_charge_unbounded(c->txn)); /* what is shown should not happen twice */
        monitor_feed(node_clients(c->node), c->session->client, c->session->db, c->argv, c->argc);
    }
    return OK;
}

/* The script, compiled in this interpreter. */
static enum err find(struct call *c, struct interpreter *it, bool by_sha, const struct compiled **out)
{
    struct slice word = c->argv[1];
    struct script *script;
    enum err e;

    *out = by_sha ? compiled_by_sha(it, word) : compiled_by_body(it, word);
    if (*out != NULL)
        return OK;
    if (!by_sha)
        script = cache_add(it->scripts->cache, word, false);
    else if ((script = cache_find(it->scripts->cache, word)) == NULL)
        return reply_error(c, "NOSCRIPT No matching script. Please use EVAL.");
    e = compiled_add(it, script, out);
    return e == OK ? OK : reply_error(c, "%s", err_text());
}

enum err script_eval(struct call *c, bool by_sha, bool read_only)
{
    struct interpreter *it = interpreter_of(c->executor);
    const struct compiled *compiled = NULL;
    struct run run = {.call = c, .protocol = 2};
    char name[SCRIPT_SHA + 1];
    size_t keys = 0;

    TRY(script_count_keys(c, &keys));
    TRY(script_monitor(c));
    TRY(find(c, it, by_sha, &compiled));
    cache_note_use(it->scripts->cache, compiled->script, by_sha ? it->generation : UINT64_MAX); /* EVAL also adds it after a flush */
    TRY(script_check_flags(c, compiled->flags, read_only));
    TRY(habits_check_start(&run, &compiled->script->habits, compiled->loops));
    run.reach = compiled->reach;
    run.flags = compiled->flags;
    TRY(run_prepare(&run, keys));
    memcpy(name, compiled->script->sha, sizeof name);
    run.name = name;
    run.read_only = read_only || (compiled->flags & SCRIPT_NO_WRITES) != 0;
    sandbox_set_arguments(it, c->argv + 3, c->argc - 3, keys);
    lua_rawgeti(it->lua, LUA_REGISTRYINDEX, compiled->function);
    return run_function(it, &run, 0);
}

enum err script_load(struct call *c, struct slice body)
{
    struct interpreter *it = interpreter_of(c->executor);
    const struct compiled *compiled = compiled_by_body(it, body);
    struct script *script = cache_add(it->scripts->cache, body, true);
    enum err e;

    if (compiled != NULL) {
        script_unref(script);
        return reply_bulk_str(c, compiled->script->sha);
    }
    e = compiled_add(it, script, &compiled);
    return e == OK ? reply_bulk_str(c, compiled->script->sha) : reply_error(c, "%s", err_text());
}
