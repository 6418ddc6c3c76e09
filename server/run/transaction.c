/*
 * transaction.c - EXEC: all queued commands under the locks of all their slots, as one atomic frame of the log.
 *
 * The queue is read first to learn which locks it needs (inside.h). Commands that must run apart are put off until after the commit,
 * and their replies are inserted in their places. Whatever does not fit a plain transaction runs on a thread that may wait, so that
 * nothing has to be run twice.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "engine/set/cache/maxdata.h"
#include "engine/set/set.h"
#include "engine/set/slot/long_hold.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/txn.h"
#include "server/client/monitor.h"
#include "server/conf/config.h"
#include "server/node/node_priv.h"
#include "server/run/access.h"
#include "server/run/busy.h"
#include "server/run/errors.h"
#include "server/run/execute_priv.h"
#include "server/run/inside.h"
#include "server/run/oversize.h"
#include "server/run/read_ahead.h"
#include "server/run/stats.h"
#include "server/run/waiting.h"

/* What the queue needs, and where it stands. */
struct exec {
    bool plain;      /* a restart would repeat nothing that anybody has seen */
    bool needs_pool; /* it is not plain, or it may lock all slots */
    bool configures; /* it has CONFIG SET or CONFIG REWRITE */
    struct txn_options options;
    size_t inside;      /* the commands before this one run in the transaction, unless they are put off */
    struct buf put_off; /* struct put_off */
};

struct put_off { /* a command that runs apart, after commands that follow it in the queue */
    size_t index, reply_at;
    unsigned db;
    int protocol;
};

static bool is_plain(const struct command *c)
{
    return (c->how & (COMMAND_NO_TXN | COMMAND_SLOW)) == 0 || (c->how & COMMAND_REPEATABLE) != 0;
}

/* The transaction ends at the first command that must run apart and is followed by none that uses data. */
static struct exec exec_plan(struct executor *x, const struct session *s)
{
    const struct multi *m = &s->multi;
    const struct node_functions *scripts = x->node->functions;
    struct exec plan = {.plain = x->node->clients == NULL || !monitor_active(x->node->clients), .options = execute_options(x, s),
                        .inside = m->count};

    plan.options.yields = true;
    plan.options.near = x->near;
    for (size_t i = 0; i < m->count; i++) {
        const struct command *c = m->commands[i].command;
        enum inside needs = INSIDE_KEYS;

        if ((c->how & (COMMAND_NO_TXN | COMMAND_ROAMS)) != 0) {
            const struct slice *argv = execute_words(x, m, i);

            needs = inside_needs(c, argv, m->commands[i].argc);
            plan.options.stops_writer |= (c->how & COMMAND_ROAMS) != 0 && scripts != NULL &&
                                         scripts->may_flush(x->node, c, argv, m->commands[i].argc);
            plan.configures |= (c->how & COMMAND_CONFIGURES) != 0;
        }
        plan.plain &= is_plain(c);
        plan.needs_pool |= (c->how & COMMAND_ALL_SLOTS) != 0;
        plan.options.roams |= (c->how & COMMAND_ROAMS) != 0;
        plan.options.all_slots |= needs == INSIDE_ALL_SLOTS || needs == INSIDE_NO_WRITER;
        plan.options.stops_writer |= needs == INSIDE_NO_WRITER;
        if (inside_uses_data(c, needs))
            plan.inside = m->count;
        else if (needs == INSIDE_APART && plan.inside == m->count)
            plan.inside = i;
    }
    plan.plain &= !plan.options.stops_writer;
    plan.needs_pool |= !plan.plain;
    if (plan.plain)
        plan.options.permits = execute_admission(x, s, multi_may_write(m));
    plan.configures &= x->node->config != NULL;
    return plan;
}

/* The keys and slots of everything: queued commands and watched keys. */
static void collect(struct executor *x, const struct multi *m)
{
    bool all = false;

    execute_keys_begin(x);
    for (size_t i = 0; i < m->count; i++) {
        const struct multi_command *queued = &m->commands[i];
        const struct slice *words = execute_words(x, m, i);

        all = all || keys_everywhere(queued->command, words, queued->argc, node_is_cluster(x->node));
        execute_keys_add(x, queued->command, words, queued->argc);
    }
    for (size_t i = 0; i < m->watch_count; i++)
        execute_slot_add(x, hash_slot(slice_of(m->watches[i].key, m->watches[i].key_size)));
    if (all)
        execute_slots_all(x);
    else
        execute_keys_end(x);
}

enum err transaction_abort(struct call *c, size_t mark)
{
    struct buf *out = c->reply->out;
    const char *error = (const char *)out->data + mark + 1;
    int size = (int)(out->size - mark - 3);
    char text[512];

    if (size > 4 && memcmp(error, "ERR ", 4) == 0) {
        error += 4;
        size -= 4;
    }
    snprintf(text, sizeof text, "%.*s", size, error);
    out->size = mark;
    return reply_error(c, "EXECABORT Transaction discarded because of: %s", text);
}

/* EXEC takes one ticket for all of its commands, so it is never refused halfway. */
static enum err take_ticket(struct call *c, const struct multi *m)
{
    size_t mark = c->reply->out->size;
    bool touches_data = m->watch_count > 0;

    for (size_t i = 0; i < m->count && !touches_data; i++)
        touches_data = m->commands[i].command->touches_data;
    return !touches_data || execute_take_ticket(c->session, c->reply) == OK ? OK : transaction_abort(c, mark);
}

/* Slots may have moved, the role may have changed: all keys are routed again, as those of EXEC, and each command is
 * admitted again. */
static enum err gates(struct executor *x, struct call *c, struct multi *m)
{
    struct session *s = c->session;
    size_t mark = c->reply->out->size;
    enum err e = execute_route(x, s, c->command, c->argv, c->argc, x->txn, c->reply);

    if (e != OK)
        return e == ERR_REPLIED ? execute_misrouted(s, c->reply, mark) : e;
    execute_note_admitted(x, s, c->command, c->reply);
    for (size_t i = 0; i < m->count && s->admitted != ADMITTED_GROWTH; i++) {
        e = execute_admit(x, s, m->commands[i].command, execute_words(x, m, i), m->commands[i].argc, c->reply);
        if (e == ERR_REPLIED && slice_equal(errors_code(slice_of(c->reply->out->data + mark, c->reply->out->size - mark)),
                                            SLICE_LITERAL("REDIRECT")))
            return e; /* like MOVED, it is the reply of EXEC itself */
        if (e != OK)
            return e == ERR_REPLIED ? transaction_abort(c, mark) : e;
    }
    return OK;
}

static bool is_permitted(struct call *c, const struct multi_command *queued, const struct slice *argv)
{
    if (execute_permit(c->executor, c->session, queued->command, argv, queued->argc, c->reply) == OK)
        return true;
    c->reply->error_at = SIZE_MAX; /* the command's error, not EXEC's */
    return false;
}

/* Many short reads add up. Such a transaction leaves its worker unless most of it is done. On a pool thread it can be recalled. */
static enum err check_long_read(struct executor *x, struct session *s, uint64_t began_ns, bool is_mostly_done)
{
    if (!x->may_wait && !is_mostly_done && x->clock_ns > began_ns + LONG_HOLD_MS * UINT64_C(1000000) && txn_can_restart(x->txn)) {
        s->ran_long = true;
        return ERR_COLD;
    }
    return recall_check(x->txn);
}

/* Before the first write on a worker: charges what the commands after it, from `first` to `end`, are expected to read. */
static enum err charge_later(struct executor *x, const struct multi *m, size_t first, size_t end)
{
    for (size_t i = first; i < end; i++) {
        const struct invocation later = {m->commands[i].command, execute_words(x, m, i), m->commands[i].argc};
        struct forecast f = access_forecast(&later);

        if (later.command->single_key > 0) {
            TRY(forecast_charge(x->txn, &f, later.argv[later.command->single_key]));
        } else if (later.command->access == ACCESS_SELECT) {
            TRY(work_charge_unbounded(x->txn));
        } else if ((later.command->how & COMMAND_NO_TXN) == 0) {
            (void)keys_find(later.command, later.argv, later.argc, &x->places);
            for (size_t k = 0; k < x->places.count; k++)
                TRY(forecast_charge(x->txn, &f, later.argv[key_places_at(&x->places, k)->index]));
        }
    }
    return OK;
}

static enum err run_inside(struct executor *x, struct call *c, struct exec *plan)
{
    struct session *s = c->session;
    struct multi *m = &s->multi;
    uint64_t began_ns = stats_clock_ns();
    unsigned db = s->db;
    bool is_checked = false;

    if (plan->options.permits.writes)
        TRY(txn_permit(x->txn, m->bytes.size));
    (void)reply_array(c, m->count);
    for (size_t i = 0; i < plan->inside; i++) {
        const struct multi_command *queued = &m->commands[i];
        const struct slice *argv;
        struct buf *out = c->reply->out;
        enum err e;

        txn_select(x->txn, s->db);
        if (!is_checked && queued->may_write && !txn_may_wait(x->txn)) {
            is_checked = true;
            if (charge_later(x, m, i + 1, plan->inside) != OK) {
                s->db = db;
                return ERR_COLD;
            }
        }
        argv = execute_words(x, m, i);
        if (plan->configures) /* it holds the settings' lock, so any change is its own */
            txn_refresh_string_max(x->txn);
        if (!is_permitted(c, queued, argv))
            continue;
        if (inside_needs(queued->command, argv, queued->argc) == INSIDE_APART) {
            buf_append(&plan->put_off, &(struct put_off){i, out->size, s->db, s->protocol}, sizeof(struct put_off));
            continue;
        }
        e = i > 0 && plan->plain ? check_long_read(x, s, began_ns, i > plan->inside / 2) : OK;
        if (e == OK)
            e = execute_inside(x, s, queued->command, argv, queued->argc, multi_raw(m, i), out);
        if (e == ERR_COLD || e == ERR_BUSY) { /* nothing has been changed yet */
            s->db = db;
            return e;
        }
    }
    return OK;
}

static void run_put_off(struct executor *x, struct call *c, const struct exec *plan)
{
    const struct put_off *list = (const struct put_off *)plan->put_off.data;
    struct session *s = c->session;
    struct buf *out = c->reply->out, rest = {0};
    size_t count = plan->put_off.size / sizeof *list, first = list[0].reply_at;
    unsigned db = s->db;
    int protocol = s->protocol;

    buf_append(&rest, out->data + first, out->size - first);
    out->size = first;
    for (size_t i = 0; i < count; i++) {
        const struct multi_command *queued = &s->multi.commands[list[i].index];
        size_t from = list[i].reply_at - first, to = i + 1 < count ? list[i + 1].reply_at - first : rest.size;

        s->db = list[i].db;
        s->protocol = list[i].protocol;
        inside_run_apart(x, s, queued->command, execute_words(x, &s->multi, list[i].index), queued->argc, out);
        if (to > from)
            buf_append(out, rest.data + from, to - from);
    }
    s->db = db;
    s->protocol = protocol;
    buf_free(&rest);
}

static bool changes_cluster(const struct multi *m)
{
    for (size_t i = 0; i < m->count; i++)
        if (strncmp(m->commands[i].command->name, "cluster|", 8) == 0)
            return true;
    return false;
}

/* redis-cli --cluster fix takes a slot by DELSLOTS, ADDSLOTS, BUMPEPOCH: a claim of another node that came between them would undo it. */
static void run_after_commit(struct executor *x, struct call *c, const struct exec *plan)
{
    struct node *n = c->node;
    struct multi *m = &c->session->multi;
    bool guarded = node_cluster(n) != NULL && n->exec_guard != NULL && changes_cluster(m);

    if (guarded && plan->configures) /* the settings' lock comes before the cluster's */
        config_hold(n->config);
    if (guarded)
        n->exec_guard(n->exec_guard_context, true);
    if (plan->put_off.size > 0)
        run_put_off(x, c, plan);
    for (size_t i = plan->inside; i < m->count; i++) {
        const struct slice *argv = execute_words(x, m, i);

        if (is_permitted(c, &m->commands[i], argv))
            inside_run_apart(x, c->session, m->commands[i].command, argv, m->commands[i].argc, c->reply->out);
    }
    if (guarded)
        n->exec_guard(n->exec_guard_context, false);
    if (guarded && plan->configures)
        config_release(n->config);
}

/* Locks the slots and makes the checks. OK with the transaction open; otherwise EXEC's result. *touched: a watched key has changed. */
static enum err begin(struct executor *x, struct call *c, const struct exec *plan, bool *touched)
{
    struct session *s = c->session;
    struct multi *m = &s->multi;
    uint64_t generation;
    enum err e = txn_begin(x->txn, x->slots, x->slot_count, &plan->options);

    if (e == ERR_AGAIN) {
        size_t mark = c->reply->out->size;

        x->held = !execute_refuse_busy(x, c->reply);
        return x->held ? ERR_BUSY : transaction_abort(c, mark);
    }
    TRY(e);
    if (x->key_count == 0 && call_is_overtaken(c)) { /* with keys, the cluster's gate asks that */
        execute_abandon(x);
        return ERR_BUSY;
    }
    (void)txn_now(x->txn); /* time stands still from here on */
    if ((e = multi_touched(m, x->txn, touched)) == OK && !*touched)
        e = gates(x, c, m);
    if (e == OK)
        e = take_ticket(c, m);
    if (e == OK && !*touched && busy_any(x->node->busy) &&
        (execute_meets_busy(x, s, c->command, multi_may_write(m), &generation) ||
         (plan->options.stops_writer && busy_meets_slots(x->node->busy, &generation)))) {
        execute_abandon(x);
        x->held = execute_hold(x, generation) == EXECUTE_HELD;
        return ERR_BUSY;
    }
    if (e != OK)
        execute_abandon(x);
    return e;
}

/* OK: it is committed, or a watched key has changed. */
static enum err run_transaction(struct executor *x, struct call *c, struct exec *plan, bool *touched)
{
    const struct node_functions *scripts = plan->options.roams ? x->node->functions : NULL; /* it roams if it has scripts */
    uint64_t random_scripts = c->session->random_scripts;
    enum err e;

    TRY(begin(x, c, plan, touched));
    if (*touched) {
        execute_abandon(x);
        return reply_null_array(c);
    }
    if (scripts != NULL && (e = scripts->pin(x, &c->session->multi)) != OK) {
        execute_abandon(x);
        return e;
    }
    c->session->in_exec = true;
    e = run_inside(x, c, plan);
    if (scripts != NULL)
        scripts->unpin(x);
    if (e == OK)
        execute_commit(x, c->session);
    else
        execute_discard(x, c->session);
    if (e == ERR_COLD || e == ERR_BUSY) /* its scripts will draw the same numbers again */
        c->session->random_scripts = random_scripts;
    return e;
}

enum err transaction_exec(struct call *c)
{
    struct executor *x = c->executor;
    struct session *s = c->session;
    struct multi *m = &s->multi;
    struct exec plan;
    bool touched = false;
    enum err e;

    if (!m->open)
        return reply_error(c, "ERR EXEC without MULTI");
    if (m->failed) {
        multi_clear(m, true);
        return reply_error(c, "EXECABORT Transaction discarded because of previous errors.");
    }
    if (oversize_check_queue(c) != OK) {
        multi_clear(m, true);
        return ERR_REPLIED;
    }
    plan = exec_plan(x, s);
    if (!x->may_wait && (plan.needs_pool || (multi_may_write(m) && set_pressed(node_set(x->node)))))
        return ERR_COLD;
    if (__builtin_expect(set_overfull(node_set(x->node)), 0) && multi_may_write(m) && !s->is_primary) {
        if (!x->may_wait)
            return ERR_COLD;
        set_await_eviction(node_set(x->node));
    }
    collect(x, m);
    if (x->may_wait)
        read_ahead(x, s, &(struct invocation){c->command, c->argv, c->argc}, 1);
    if (plan.configures) /* another CONFIG SET may hold that lock while it waits, indirectly, for a slot */
        config_hold(x->node->config);
    e = run_transaction(x, c, &plan, &touched);
    if (plan.configures)
        config_release(x->node->config);
    if (e == OK && !touched && (plan.inside < m->count || plan.put_off.size > 0))
        run_after_commit(x, c, &plan);
    s->in_exec = false;
    buf_free(&plan.put_off);
    if (e == OK && !touched && waiting_any(x->node->waiting))
        waiting_serve(x->node->waiting, x, x->keys, x->key_count);
    if (e == OK || e == ERR_REPLIED)
        multi_clear(m, true);
    return e;
}
