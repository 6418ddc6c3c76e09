/*
 * execute_inside.c - one command inside an open transaction, and the end of the transaction.
 *
 * A command that must be run again (ERR_COLD, ERR_BUSY) has left no byte in the output and nothing in the statistics.
 */
#include "server/run/execute.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "base/log.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/txn.h"
#include "engine/set/writer/durable.h"
#include "server/client/clients.h"
#include "server/client/monitor.h"
#include "server/node/node_priv.h"
#include "server/run/errors.h"
#include "server/run/hot_keys.h"
#include "server/run/interrupted.h"
#include "server/run/oversize.h"
#include "server/run/redact.h"
#include "server/run/slot_usage.h"
#include "server/run/stats.h"
#include "server/run/waiting.h"

/* ---- Told to others ---- */

enum { MONITOR_WORDS_REDACTED = 256 };

static void feed_monitor(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                         size_t argc)
{
    struct slice few[MONITOR_WORDS_REDACTED];
    const struct slice *shown;

    if ((command->flags & (FACT_SKIP_MONITOR | FACT_ADMIN)) != 0)
        return;
    shown = redact(command, argv, argc, few, MONITOR_WORDS_REDACTED);
    if (shown != argv && argc > MONITOR_WORDS_REDACTED)
        argc = MONITOR_WORDS_REDACTED; /* what follows was not looked at */
    monitor_feed(x->node->clients, s->in_script ? NULL : s->client, s->db, shown, argc);
}

/* What a command costs its slot. A script costs what it takes as a whole, EXEC what its commands take. */
static void account_slot(const struct executor *x, const struct session *s, const struct command *command, uint64_t spent_ns,
                         const struct node_cost *cost)
{
    if (x->slot_count == 1 && (command->how & COMMAND_NO_TXN) == 0 && !s->in_script && !s->is_primary)
        slot_usage_add(x->node->slot_usage, x->slots[0], &(struct slot_cost){spent_ns, cost->request_bytes, cost->reply_bytes});
}

/* The same for its keys. The executor's list will not do: in EXEC it has the keys of all commands. */
static void account_keys(struct executor *x, const struct call *c, uint64_t spent_ns, const struct node_cost *cost)
{
    const uint64_t by_metric[HOT_METRICS] = {[HOT_CPU_NS] = spent_ns, [HOT_NET_BYTES] = cost->request_bytes + cost->reply_bytes};

    if (c->txn == NULL || c->session->in_script || c->session->is_primary)
        return;
    (void)keys_find(c->command, c->argv, c->argc, &x->places);
    buf_clear(&x->scratch);
    for (size_t i = 0; i < x->places.count; i++)
        buf_append(&x->scratch, &c->argv[key_places_at(&x->places, i)->index], sizeof *c->argv);
    if (x->places.count > 0)
        hot_keys_add(x->node->hot_keys, (const struct slice *)x->scratch.data, x->places.count, by_metric);
}

static void count_tentative(struct executor *x)
{
    for (const struct tentative_call *c = x->tentative; c < x->tentative + x->tentative_count; c++)
        for (uint32_t i = 0; i < c->calls; i++)
            stats_record(x->stats, c->command, c->spent_ns / c->calls, c->failed ? STATS_FAILED : STATS_DONE);
    x->tentative_count = 0;
}

/*
 * Returns false if there is no room. In the second half of a worker's list, the calls of one command share an entry. A pool thread does
 * not do that, because a script may run there for minutes, and the statistics should show its calls meanwhile.
 */
static bool keep_tentative(struct executor *x, struct tentative_call call)
{
    for (size_t i = TENTATIVE_CALLS_MAX / 2; i < x->tentative_count && !x->may_wait; i++) {
        struct tentative_call *same = &x->tentative[i];

        if (same->command == call.command && same->failed == call.failed) {
            same->spent_ns += call.spent_ns;
            same->calls++;
            return true;
        }
    }
    if (x->tentative_count == TENTATIVE_CALLS_MAX)
        return false;
    x->tentative[x->tentative_count++] = call;
    return true;
}

static void count_call(struct executor *x, const struct session *s, struct tentative_call call)
{
    bool may_restart = __builtin_expect(s->in_exec || s->in_script, 0) && txn_is_open(x->txn) && txn_can_restart(x->txn);

    if (!may_restart || !keep_tentative(x, call))
        stats_record(x->stats, call.command, call.spent_ns, call.failed ? STATS_FAILED : STATS_DONE);
}

enum { WORK_SAMPLE_NS = 1 << 21 }; /* the period of set_sample_work; a power of two */

/* Statistics, logs of commands, MONITOR of a command that was run to its end. */
static void account(struct executor *x, const struct call *call, uint64_t began_ns, size_t mark)
{
    struct node *n = x->node;
    struct session *s = call->session;
    const struct command *command = call->command;
    const struct reply *reply = call->reply;
    uint64_t now = stats_clock_ns(), spent = now - began_ns;
    int64_t from = atomic_load_explicit(&n->observe_from_us, memory_order_relaxed);
    int64_t from_bytes = atomic_load_explicit(&n->observe_from_bytes, memory_order_relaxed);
    const struct node_cost cost = {spent / 1000, call->raw.size, reply->out->size - mark};
    uint64_t bytes = cost.request_bytes > cost.reply_bytes ? cost.request_bytes : cost.reply_bytes;

    x->clock_ns = now;
    if (__builtin_expect((now ^ began_ns) >= WORK_SAMPLE_NS, 0) && call->txn != NULL)
        set_sample_work(n->set, (now / WORK_SAMPLE_NS - began_ns / WORK_SAMPLE_NS) * WORK_SAMPLE_NS, (command->flags & FACT_WRITE) != 0);
    count_call(x, s, (struct tentative_call){command->index, spent, reply->error_at != SIZE_MAX, 1});
    if (__builtin_expect(reply->error_at != SIZE_MAX && !reply->counted, 0))
        stats_error(n->stats, errors_code(slice_of(reply->out->data + reply->error_at,
                                                   reply->out->size - reply->error_at)));
    if (__builtin_expect((from >= 0 && cost.duration_us >= (uint64_t)from) || (from_bytes >= 0 && bytes >= (uint64_t)from_bytes), 0) &&
        n->observe != NULL && (command->flags & FACT_SKIP_SLOWLOG) == 0)
        n->observe(n->observe_context, s, command, call->argv, call->argc, &cost);
    if (__builtin_expect(slot_usage_on(n->slot_usage), 0))
        account_slot(x, s, command, spent, &cost);
    if (__builtin_expect(hot_keys_active(n->hot_keys), 0))
        account_keys(x, call, spent, &cost);
    if (__builtin_expect(n->clients != NULL && monitor_active(n->clients), 0) && s->waiter == NULL)
        feed_monitor(x, s, command, call->argv, call->argc);
}

/* The client keeps what it reads: it is to hear of changes. Of a script's keys only those that its commands read count. */
static void report_read(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc)
{
    if ((command->flags & FACT_READONLY) == 0 || (command->flags & FACT_NO_MANDATORY_KEYS) != 0)
        return;
    (void)keys_find(command, argv, argc, &x->places);
    for (size_t i = 0; i < x->places.count; i++)
        x->node->read(x->node->read_context, s, argv[key_places_at(&x->places, i)->index]);
}

/* ---- Running ---- */

/* The caller frees them. */
static struct slice *words_with_own_name(const struct call *c)
{
    struct slice *words = xmalloc(c->argc * sizeof *words);

    memcpy(words, c->argv, c->argc * sizeof *words);
    if (c->command->how & COMMAND_RENAMED)
        words[0] = slice_str(c->command->parent != NULL ? c->command->parent->name : c->command->name);
    return words;
}

void call_log_first_words(struct call *c, struct obj *o, size_t count)
{
    struct slice *words = words_with_own_name(c);

    txn_effect(c->txn, o, words, count);
    free(words);
}

/* The command's request is what the log gets if it stated no effects. It has its own name there: clients' names may change. */
static void log_command(struct executor *x, const struct call *c)
{
    const struct command *command = c->command;
    struct slice *words;

    if (__builtin_expect((command->how & COMMAND_RENAMED) == 0, 1)) {
        txn_command_end(x->txn, c->raw, c->argv, c->argc);
        return;
    }
    words = words_with_own_name(c);
    txn_command_end(x->txn, (struct slice){0}, words, c->argc);
    free(words);
}

/* The reply fitted neither the memory nor the disk, so parts of it were left out (reply_bulk). What the command changed stays changed. */
static enum err replace_starved_reply(struct call *c, size_t mark, enum err e)
{
    c->reply->out->starved = false;
    if (e != OK)
        return e;
    c->reply->out->size = mark;
    return reply_error(c, "ERR the reply is too large for the memory, and it cannot be spooled to disk; the command was executed");
}

enum err execute_inside(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                        size_t argc, struct slice raw, struct buf *out)
{
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};
    struct call c = {.command = command, .argc = argc, .argv = argv, .raw = raw, .txn = x->txn, .reply = &reply,
                     .session = s, .node = x->node, .scratch = &x->scratch, .executor = x};
    uint64_t began = x->clock_ns != 0 ? x->clock_ns : stats_clock_ns();
    bool is_inner = s->in_exec || s->in_script;
    size_t mark = out->size, first_change = is_inner ? txn_change_count(x->txn) : 0;
    enum err e;

    if ((command->how & COMMAND_NO_TXN) != 0)
        c.txn = NULL;
    else
        txn_reports(x->txn, command->event);
    if (__builtin_expect((command->how & COMMAND_SLOW) != 0, 0)) { /* INFO and its like report on the transaction around them too */
        txn_show_counts(x->txn);
        count_tentative(x);
    }
    buf_clear(&x->scratch);
    out->starved = false;
    e = __builtin_expect(is_inner || x->key_count > 1 || raw.size > OVERSIZE_REQUEST_BYTES, 0) ? oversize_check_command(&c) : OK;
    if (e == OK)
        e = command->run(&c);
    if (__builtin_expect(out->starved, 0))
        e = replace_starved_reply(&c, mark, e);
    if (__builtin_expect(e != OK, 0)) {
        if (e == ERR_COLD || e == ERR_BUSY) {
            out->size = mark;
            buf_reset_small(&x->scratch);
            return e;
        }
        if (e == ERR_AGAIN) { /* a blocking command where nothing may block */
            out->size = mark;
            if (!s->in_exec && !s->in_script && s->client != NULL) {
                x->block_ms = c.block_ms;
                x->wait = c.wait;
                if (x->node->clients != NULL && monitor_active(x->node->clients) && s->waiter == NULL)
                    feed_monitor(x, s, command, argv, argc); /* now, and not when it is served */
                if (c.txn != NULL)
                    log_command(x, &c);
                return e;
            }
            (void)(c.null_bulk ? reply_null(&c) : reply_null_array(&c));
        } else if (e != ERR_REPLIED) {
            interrupted_check(&c, e);
            out->size = mark;
            errors_reply(&c, e);
        }
    }
    if (c.txn != NULL)
        log_command(x, &c);
    if ((is_inner || x->key_count > 1) && txn_is_open(x->txn))
        txn_release_loaded(x->txn);
    if (is_inner && c.txn != NULL)
        txn_note_growth(x->txn, first_change);
    if (__builtin_expect(s->tracking != NULL, 0) && c.txn != NULL)
        report_read(x, s, command, argv, argc);
    if (c.wait_for > x->end)
        x->end = c.wait_for;
    if (c.wait_for > s->last_write)
        s->last_write = c.wait_for;
    account(x, &c, began, mark);
    buf_reset_small(&x->scratch);
    return e == OK ? OK : ERR_REPLIED;
}

void execute_commit(struct executor *x, struct session *s)
{
    lsn_t end = 0;
    enum err e = txn_commit(x->txn, &end);

    if (__builtin_expect(e != OK, 0)) {
        if (s != NULL && s->in_exec)
            log_event(LOG_WARNING, "exec failed: error=\"%s\"", err_text());
        log_event(LOG_WARNING, "commit failed: error=%s text=\"%s\"", err_name(e), err_text());
        abort();
    }
    txn_end(x->txn);
    x->right = (struct slot_right){0};
    if (__builtin_expect(x->tentative_count > 0, 0))
        count_tentative(x);
    if (end > x->end)
        x->end = end;
    if (s != NULL && end > s->last_write)
        s->last_write = end;
}

void execute_discard(struct executor *x, struct session *s)
{
    if (txn_permit_wanted(x->txn) != PERMIT_NONE)
        s->permit_wanted = (uint8_t)txn_permit_wanted(x->txn);
    s->recalled = recall_has_stopped(x->txn);
    txn_end(x->txn);
    x->right = (struct slot_right){0};
    x->tentative_count = 0;
}

void execute_abandon(struct executor *x)
{
    txn_command_end(x->txn, (struct slice){0}, NULL, 0);
    execute_commit(x, NULL);
}

msec_t execute_now(const struct executor *x)
{
    return txn_is_open(x->txn) ? txn_now(x->txn) : node_now(x->node);
}

void execute_serve_all(struct executor *x, const struct session *s)
{
    if (waiting_any(x->node->waiting))
        waiting_serve_all(x->node->waiting, x, s->in_exec || s->in_script || txn_is_open(x->txn));
}

enum err execute_expire(struct executor *x, unsigned db, struct slice key)
{
    const struct txn_options options = {.now_ms = x->now_ms, .reads_clock = true, .db = db, .may_wait = true,
                                        .keep_expired = execute_keeps_expired(x)};
    slot_t slot = hash_slot(key);
    struct obj *o;
    enum err e;

    if (txn_is_open(x->txn)) { /* inside EXEC or a script, which hold all slots */
        txn_select(x->txn, db);
        e = txn_peek(x->txn, key, &o);
        txn_command_end(x->txn, (struct slice){0}, NULL, 0);
        return e;
    }
    TRY(txn_begin(x->txn, &slot, 1, &options));
    e = txn_peek(x->txn, key, &o);
    execute_abandon(x);
    return e;
}
