/*
 * cmd_database.c - commands about whole databases. They use the working set directly, which locks slots as it goes. Inside
 * EXEC or a script they work in its transaction, which holds all slots (server/run/inside.h).
 */
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#include "base/check.h"
#include "base/glob.h"
#include "base/log.h"
#include "engine/set/set.h"
#include "engine/set/slot/scan.h"
#include "engine/set/slot/journal.h"
#include "server/acl/acl.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/common/args.h"
#include "server/migration/move.h"
#include "server/node/node.h"
#include "server/pubsub/tracking.h"
#include "server/run/busy.h"
#include "server/run/command.h"
#include "server/run/execute.h"
#include "server/run/session.h"

enum { KEYS_PAGE = 32768 }; /* each page of a slot reads its whole table, and holds its lock */

static enum err dbsize(struct call *c) /* DBSIZE */
{
    uint64_t keys = 0;

    if (txn_is_open(c->executor->txn))
        keys = txn_keys_shown(c->executor->txn);
    else
        TRY(set_keys_committed(node_set(c->node), session_db(c->session), c->executor->may_wait, &keys));
    return reply_int(c, (int64_t)keys);
}

/* ---- KEYS ---- */

struct listing {
    struct call *call;
    struct slice pattern;
    bool all;
    size_t count;
};

static void list_key(void *context, const struct obj *o)
{
    struct listing *l = context;

    if (l->all || glob_match(l->pattern, obj_key(o), false)) {
        (void)reply_bulk(l->call, obj_key(o));
        l->count++;
    }
}

static enum err keys(struct call *c) /* KEYS pattern */
{
    struct listing l = {c, c->argv[1], slice_equal(c->argv[1], SLICE_LITERAL("*")), 0};
    size_t mark = reply_mark(c), at = reply_defer(c);
    const struct scan_request request = {.db = session_db(c->session), .pattern = l.pattern, .count = KEYS_PAGE,
                                         .now_ms = execute_now(c->executor), .context = &l, .each = list_key};
    uint64_t cursor = 0;

    do {
        enum err e = scan_matching(node_set(c->node), &request, cursor, &cursor);

        if (e != OK)
            return reply_take_back(c, mark, e);
    } while (cursor != 0);
    reply_defer_array(c, at, l.count);
    return OK;
}

/* Leaves the key in c->scratch. ERR_NOT_FOUND: there is none. */
static enum err draw_live_key(struct call *c)
{
    enum { DRAWS_MAX = 100 }; /* many keys may have expired without being removed yet */
    unsigned db = session_db(c->session);
    struct rng rng;
    uint64_t seed;

    check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    rng_seed(&rng, seed);
    for (int i = 0; i < DRAWS_MAX; i++) {
        enum err e;

        TRY(set_random_key(node_set(c->node), db, rng_next(&rng), c->scratch));
        if ((e = execute_expire(c->executor, db, buf_slice(c->scratch))) != ERR_NOT_FOUND)
            return e;
    }
    return set_random_live_key(node_set(c->node), db, rng_next(&rng), execute_now(c->executor), c->scratch);
}

static enum err randomkey(struct call *c) /* RANDOMKEY */
{
    enum err e = draw_live_key(c);

    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    return reply_bulk(c, buf_slice(c->scratch));
}

/* ---- Emptying, swapping ---- */

/* [ASYNC|SYNC]: a flush is quick here and done when the reply comes. */
static enum err flush_options(struct call *c)
{
    bool fine = c->argc == 1 || (c->argc == 2 && (keyword_is(c->argv[1], "ASYNC") || keyword_is(c->argv[1], "SYNC")));

    return fine ? OK : reply_syntax(c);
}

/* Leaves a line that says who has emptied the databases. The replay of the log and a replica's stream have no client, and leave none. */
static void flush_log(struct call *c, const char *command, const char *db, uint64_t keys)
{
    enum { NAME_BYTES_MAX = 128 };
    struct client *client = c->session->client;
    struct slice user = acl_name(c->session);
    struct buf name = {0};

    if (client == NULL)
        return;
    client_get_text(client, CLIENT_NAME, &name);
    buf_append_byte(&name, '\0');
    log_event(LOG_NOTICE, "flush command=%s db=%s keys=%" PRIu64 " client=%" PRIu64 " address=%s user=%.*s name=%.*s", command, db, keys,
              client_id(client), client_address(client), (int)(user.size < NAME_BYTES_MAX ? user.size : NAME_BYTES_MAX), user.data,
              NAME_BYTES_MAX, name.data);
    buf_free(&name);
}

static bool is_overtaken(void *call)
{
    return call_is_overtaken(call);
}

struct flush {
    struct call *call;
    unsigned first, count;
    uint64_t keys;
    bool meets_hand_over;
    uint64_t generation;
};

/* With all slots locked. A flush would miss the keys that the target of a hand-over has already. EXEC has waited for that at its start. */
static bool flush_must_wait(void *flush)
{
    struct flush *f = flush;
    struct call *c = f->call;
    bool may_be_held = !c->session->is_primary && (c->session->in_script || !c->session->in_exec);

    f->meets_hand_over = may_be_held && busy_meets_slots(node_busy(c->node), &f->generation);
    if (f->meets_hand_over || (!txn_is_open(c->executor->txn) && call_is_overtaken(c)))
        return true;
    for (unsigned db = f->first; db < f->first + f->count; db++)
        f->keys += set_keys(node_set(c->node), db);
    if (f->keys > 0 && node_cluster(c->node) != NULL)
        moves_note_flush(node_moves(c->node));
    return false;
}

static enum err flush_inside(struct flush *f)
{
    struct txn *t = f->call->executor->txn;

    txn_show_counts(t);
    if (flush_must_wait(f))
        return reply_error(f->call, "TRYAGAIN A slot is being handed over between this node and another");
    for (unsigned db = f->first; db < f->first + f->count; db++)
        txn_flush_db(t, db, f->call->raw);
    return OK;
}

static enum err flush_alone(struct flush *f)
{
    struct executor *x = f->call->executor;
    lsn_t end = 0;
    enum err e = set_flush_dbs(node_set(x->node), f->first, f->count, &(struct set_veto){flush_must_wait, f}, &end);

    if (f->meets_hand_over)
        x->held = execute_hold(x, f->generation) == EXECUTE_HELD;
    return e;
}

static enum err flush(struct call *c, unsigned first, unsigned count, uint64_t *out_keys)
{
    const struct journal *journal = node_journal(c->node);
    struct flush f = {.call = c, .first = first, .count = count};

    TRY(txn_is_open(c->executor->txn) ? flush_inside(&f) : flush_alone(&f));
    *out_keys = f.keys;
    call_wait_for(c, journal->tail(journal->context)); /* if nothing was left to flush, WAIT covers the earlier deletions */
    execute_serve_all(c->executor, c->session); /* XREADGROUP hears that its group is gone */
    return OK;
}

static enum err flushdb(struct call *c) /* FLUSHDB [ASYNC|SYNC] */
{
    char db[16];
    uint64_t keys;

    TRY(flush_options(c));
    TRY(flush(c, session_db(c->session), 1, &keys));
    snprintf(db, sizeof db, "%u", session_db(c->session));
    flush_log(c, "FLUSHDB", db, keys);
    tracking_flushed_by(node_pubsub(c->node), c->executor->txn);
    return reply_ok(c);
}

static enum err flushall(struct call *c) /* FLUSHALL [ASYNC|SYNC] */
{
    uint64_t keys;

    TRY(flush_options(c));
    TRY(flush(c, 0, node_databases(c->node), &keys));
    flush_log(c, "FLUSHALL", "all", keys);
    tracking_flushed_by(node_pubsub(c->node), c->executor->txn);
    return reply_ok(c);
}

static enum err database_parse(struct call *c, size_t i, const char *which, int64_t *out)
{
    if (!num_parse_i64(c->argv[i], out) || *out < INT32_MIN || *out > INT32_MAX)
        return reply_error(c, "ERR invalid %s DB index", which);
    return OK;
}

static enum err swapdb(struct call *c) /* SWAPDB index1 index2 */
{
    int64_t a, b, count = node_databases(c->node);
    lsn_t end = 0;

    if (node_is_cluster(c->node))
        return reply_error(c, "ERR SWAPDB is not allowed in cluster mode");
    TRY(database_parse(c, 1, "first", &a));
    TRY(database_parse(c, 2, "second", &b));
    if (a < 0 || a >= count || b < 0 || b >= count)
        return reply_error(c, "ERR DB index is out of range");
    if (txn_is_open(c->executor->txn))
        txn_swap_db(c->executor->txn, (unsigned)a, (unsigned)b, c->raw);
    else
        TRY(set_swap_db(node_set(c->node), (unsigned)a, (unsigned)b, &(struct set_veto){is_overtaken, c}, &end));
    call_wait_for(c, end);
    if (a != b)
        tracking_flushed_by(node_pubsub(c->node), c->executor->txn);
    execute_serve_all(c->executor, c->session);
    return reply_ok(c);
}

static const struct command_binding rows[] = {
    {"dbsize", dbsize, COMMAND_NO_TXN | COMMAND_ALONE},
    {"keys", keys, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_WALKS | COMMAND_WALKS_ALL},
    {"randomkey", randomkey, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_WALKS | COMMAND_WALKS_ALL},
    {"flushdb", flushdb, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_FLUSHES},
    {"flushall", flushall, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_FLUSHES},
    {"swapdb", swapdb, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_FLUSHES},
};
const struct command_table cmd_database_table = COMMAND_TABLE(rows);
