/*
 * execute.c - from a request to a reply.
 *
 *   resolve -> arity -> NOAUTH -> no-multi -> NOPERM -> (MULTI: route, queue)
 *           -> keys, slots -> lock -> route -> state of the server -> pub/sub context -> run -> commit -> unlock
 *
 * Its parts: execute_keys.c, execute_check.c, execute_inside.c. The common case, one command with one key, allocates nothing.
 */
#include "engine/set/txn/commit.h"
#include "server/run/busy.h"
#include "server/run/execute_priv.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/array.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/set/cache/maxdata.h"
#include "engine/set/set.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/txn.h"
#include "server/client/clients.h"
#include "server/client/monitor.h"
#include "server/node/node_priv.h"
#include "server/run/read_ahead.h"
#include "server/run/stats.h"
#include "server/run/waiting.h"

void executor_init(struct executor *x, struct node *node, uint64_t seed, bool may_wait)
{
    *x = (struct executor){.node = node, .may_wait = may_wait, .now_ms = node_now(node), .scratch = {.numerous = true}};
    x->txn = txn_new(node->set, seed);
    check(x->txn != NULL);
    x->stats = stats_shard_new(node->stats);
}

void executor_fini(struct executor *x)
{
    if (x->interpreter != NULL)
        x->interpreter->free(x->interpreter);
    txn_free(x->txn);
    if (x->stats != NULL)
        stats_shard_release(x->stats);
    buf_free(&x->scratch);
    key_places_free(&x->places);
    array_free(x->keys);
    free(x->slots);
    array_free(x->words);
    buf_free(&x->ready);
    *x = (struct executor){0};
}

bool call_was_blocked(const struct call *c)
{
    return c->session->waiter != NULL;
}

bool execute_keeps_expired(const struct executor *x)
{
    const struct node *n = x->node;

    return node_is_replica(n) || (n->clients != NULL && clients_paused(n->clients) != CLIENT_PAUSE_NONE);
}

/* Inlined into run_locked, which adds to the options: copying a struct that was just filled makes the processor wait. */
inline struct txn_options execute_options(const struct executor *x, const struct session *s)
{
    return (struct txn_options){.now_ms = x->now_ms, .reads_clock = !s->is_loader, .db = s->db, .may_wait = x->may_wait,
                                .replay = s->is_primary && !s->is_loader, .keep_expired = execute_keeps_expired(x),
                                .client = s->client, .no_touch = s->no_touch};
}

/* Only the request of a connection can be deferred. Keys from another node come one after the other anyway. */
inline struct permit_options execute_admission(const struct executor *x, const struct session *s, bool writes)
{
    return (struct permit_options){.applies = s->client != NULL && s->waiter == NULL && !s->is_primary && s->arrival == NULL,
                                   .writes = writes, .reserved = x->reserved};
}

static_assert((int)SCRIPT_OCCUPIES == (int)TXN_OCCUPIES, "clients are held back, and not refused, while a transaction awaits a permit");

/* ---- Running ---- */

/* A pool thread looks for a moment whether the key is free again: then the request need not go back to its worker. */
enum { BUSY_WAIT_MS = 5, ARRIVING_LARGE = 4 << 10 };

bool execute_meets_busy(struct executor *x, const struct session *s, const struct command *command, bool writes, uint64_t *generation)
{
    struct busy *b = x->node->busy;
    unsigned db = (command->how & COMMAND_ANY_DB) != 0 ? BUSY_ANY_DB : s->db;

    if (s->is_primary)
        return false;
    if (s->in_script && slot_right_covers(&x->right, x->slots, x->slot_count, writes))
        return writes && busy_meets_keys(b, db, x->keys, x->key_count, generation);
    return writes ? busy_meets(b, db, x->keys, x->key_count, generation) : busy_meets_closed(b, x->keys, x->key_count, generation);
}

enum executed execute_hold(struct executor *x, uint64_t generation)
{
    return x->may_wait && busy_wait(x->node->busy, generation, BUSY_WAIT_MS) ? EXECUTE_AWAY : EXECUTE_HELD;
}

static void prepare(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                    struct buf *out)
{
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};
    struct call c = {.command = command, .argc = argc, .argv = argv, .reply = &reply, .session = s, .node = x->node,
                     .scratch = &x->scratch, .executor = x};
    size_t mark = out->size;

    (void)!command->run(&c);
    check(out->size == mark);
}

static void drop_prepared(struct executor *x)
{
    if (x->prepared != NULL)
        x->prepared->free(x->prepared);
    x->prepared = NULL;
}

/* Whether it may bring more data, and so waits until keys have been evicted for it. */
static bool waits_for_room(const struct executor *x, const struct session *s, const struct command *command)
{
    struct set *set = node_set(x->node);
    bool script = (command->flags & (FACT_WRITE | FACT_MAY_REPLICATE)) == FACT_MAY_REPLICATE;

    return ((command->flags & FACT_DENYOOM) != 0 || script) && set_overfull(set) && !s->is_primary && s->arrival == NULL &&
           set_can_evict(set);
}

static enum executed run_locked(struct executor *x, struct session *s, const struct plan *plan,
                                const struct slice *argv, size_t argc, struct slice raw, struct buf *out, bool roams)
{
    const struct command *command = plan->command;
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};
    struct txn_options options = execute_options(x, s);
    enum executed result = EXECUTE_DONE;
    uint64_t generation;
    enum err e;

    options.near = x->near;
    options.timeless = s->arrival != NULL;
    options.no_touch = s->no_touch && (command->how & COMMAND_TOUCHES) == 0;
    options.may_roam = (command->how & COMMAND_ROAMS) != 0;
    options.roams = roams;
    options.stops_writer = roams && x->stops_writer;
    options.yields = s->client != NULL && s->waiter == NULL;
    if ((command->how & COMMAND_SLOW) == 0) /* only what may begin on a worker can begin again */
        options.permits = execute_admission(x, s, command_may_write(command));
    options.hash = plan->hash;
    if (plan->single)
        options.key = argv[command->single_key];
    if (command_may_write(command) && !x->may_wait && set_pressed(node_set(x->node)))
        return EXECUTE_AWAY;
    if (__builtin_expect(waits_for_room(x, s, command), 0)) {
        if (!x->may_wait)
            return EXECUTE_AWAY;
        set_await_eviction(node_set(x->node));
    }
    if (__builtin_expect(plan->single, 1)) {
        x->keys[0] = argv[command->single_key];
        x->slots[0] = plan->slot;
        x->key_count = x->slot_count = 1;
    } else {
        execute_keys_begin(x);
        execute_keys_add(x, command, argv, argc);
        if (keys_everywhere(command, argv, argc, node_is_cluster(x->node)))
            execute_slots_all(x);
        else
            execute_keys_end(x);
    }
    if (__builtin_expect(x->may_wait, 0) && (x->key_count > 1 || access_names(command, argc).count > 1))
        read_ahead(x, s, &(struct invocation){command, argv, argc}, 1);
    e = txn_begin(x->txn, x->slots, x->slot_count, &options);
    if (__builtin_expect(e != OK, 0)) {
        if (e != ERR_AGAIN)
            return EXECUTE_AWAY;
        if (!execute_refuse_busy(x, &reply))
            return EXECUTE_HELD;
        execute_rejected(x, s, command, &reply);
        return EXECUTE_DONE;
    }
    e = execute_gates(x, s, command, argv, argc, x->txn, &reply);
    if (__builtin_expect(e != OK, 0)) {
        execute_abandon(x);
        if (e != ERR_REPLIED)
            return EXECUTE_AWAY;
        execute_rejected(x, s, command, &reply);
        return EXECUTE_DONE;
    }
    if (busy_any(x->node->busy) && execute_meets_busy(x, s, command, command_may_write(command), &generation)) {
        execute_abandon(x);
        return execute_hold(x, generation);
    }
    if (__builtin_expect(s->arrival != NULL, 0))
        txn_set_cause(x->txn, CAUSE_IMPORT);
    e = options.permits.writes ? txn_permit(x->txn, raw.size) : OK;
    if (__builtin_expect(e == OK, 1))
        e = execute_inside(x, s, command, argv, argc, raw, out);
    if (__builtin_expect(e == ERR_COLD || e == ERR_BUSY, 0)) {
        execute_discard(x, s);
        return EXECUTE_AWAY;
    }
    if (__builtin_expect(e == ERR_AGAIN, 0)) {
        /* Registered while the slots are locked: whoever writes the keys later finds the waiter. */
        waiting_add(x->node->waiting, s, x->wait.argv != NULL ? x->wait.argv : argv, argc, &x->wait, x->keys, x->key_count);
        result = EXECUTE_BLOCKED;
        s = NULL; /* no longer ours */
    }
    execute_commit(x, s);
    if (__builtin_expect(waiting_any(x->node->waiting), 0) && result == EXECUTE_DONE && (command->flags & FACT_READONLY) == 0)
        waiting_serve(x->node->waiting, x, x->keys, x->key_count);
    return result;
}

/*
 * A script learns only while it runs what it needs. On a thread that may wait it begins anew with the right to roam when a slot that it
 * came upon was held, and once more if it has to stop the writer. MONITOR would show each attempt, so then the first is left out.
 */
static enum executed run_script(struct executor *x, struct session *s, const struct plan *plan,
                                const struct slice *argv, size_t argc, struct slice raw, struct buf *out)
{
    enum executed result = EXECUTE_AWAY;
    bool stopped_writer = false;

    x->stops_writer = false;
    if (x->node->clients == NULL || !monitor_active(x->node->clients))
        result = run_locked(x, s, plan, argv, argc, raw, out, false);
    if (result == EXECUTE_AWAY && (s->permit_wanted > x->reserved || s->recalled))
        return result;
    if (result == EXECUTE_AWAY) {
        stopped_writer = x->stops_writer;
        result = run_locked(x, s, plan, argv, argc, raw, out, true);
    }
    if (result == EXECUTE_AWAY && x->stops_writer && !stopped_writer)
        result = run_locked(x, s, plan, argv, argc, raw, out, true);
    return result;
}

/* A command prepares before its transaction, where it cannot hold a permit. So a large one always needs a reservation. */
static bool may_prepare(const struct executor *x, struct session *s, struct slice raw)
{
    enum permit needed = set_permit_for(node_set(x->node), raw.size);

    if (needed <= x->reserved || !execute_admission(x, s, true).applies)
        return true;
    s->permit_wanted = (uint8_t)needed;
    return false;
}

static enum executed run_with_txn(struct executor *x, struct session *s, const struct plan *plan,
                                  const struct slice *argv, size_t argc, struct slice raw, struct buf *out)
{
    enum executed result;

    if (__builtin_expect((plan->command->how & COMMAND_ROAMS) != 0, 0) && x->may_wait)
        return run_script(x, s, plan, argv, argc, raw, out);
    if (__builtin_expect((plan->command->how & COMMAND_PREPARES) != 0, 0) && x->may_wait) {
        if (!may_prepare(x, s, raw))
            return EXECUTE_AWAY;
        prepare(x, s, plan->command, argv, argc, out);
    }
    result = run_locked(x, s, plan, argv, argc, raw, out, false);
    drop_prepared(x);
    return result;
}

static enum executed run_without_txn(struct executor *x, struct session *s, const struct command *command,
                                     const struct slice *argv, size_t argc, struct slice raw, struct buf *out)
{
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};
    enum err e;

    if ((command->how & COMMAND_SLOW) != 0 && !x->may_wait)
        return EXECUTE_AWAY;
    execute_keys_begin(x);
    if (command->facts->spec_count > 0) {
        execute_keys_add(x, command, argv, argc);
        execute_keys_end(x);
    }
    e = execute_gates(x, s, command, argv, argc, NULL, &reply);
    if (e != OK) {
        if (e != ERR_REPLIED)
            return EXECUTE_AWAY;
        execute_rejected(x, s, command, &reply);
        return EXECUTE_DONE;
    }
    x->held = false;
    e = execute_inside(x, s, command, argv, argc, raw, out);
    if (__builtin_expect(e == ERR_AGAIN, 0))
        return EXECUTE_BLOCKED;
    if (e == ERR_COLD || e == ERR_BUSY)
        return x->held ? EXECUTE_HELD : EXECUTE_AWAY;
    return EXECUTE_DONE;
}

static enum executed run_walk(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                              struct slice raw, struct buf *out)
{
    enum executed result;

    if (!set_walk_begin(node_set(x->node)))
        return EXECUTE_HELD;
    result = run_without_txn(x, s, command, argv, argc, raw, out);
    set_walk_end(node_set(x->node));
    return result;
}

/* The gates for a command that MULTI queues. Only where its slot moves they need a look at its keys. */
static enum err queue_gates(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                            size_t argc, struct reply *reply)
{
    const struct txn_options options = execute_options(x, s);
    enum err e = execute_gates(x, s, command, argv, argc, NULL, reply);

    if (__builtin_expect(e == OK || e == ERR_REPLIED, 1))
        return e;
    TRY(txn_begin(x->txn, x->slots, x->slot_count, &options));
    e = execute_gates(x, s, command, argv, argc, x->txn, reply);
    execute_abandon(x);
    return e;
}

static bool may_write(struct executor *x, const struct command *command, const struct slice *argv, size_t argc)
{
    const struct node_functions *scripts = x->node->functions;

    return (command->how & COMMAND_ROAMS) != 0 && scripts != NULL ? scripts->may_write(x->node, command, argv, argc)
                                                                 : command_may_write(command);
}

/* A function may have been replaced since its FCALL was queued. The flags of a script belong to its text, and so cannot change. */
static void refresh_function_flags(struct executor *x, struct multi *m)
{
    for (size_t i = 0; i < m->count; i++) {
        struct multi_command *queued = &m->commands[i];

        if ((queued->command->how & COMMAND_ROAMS) != 0 && strcmp(queued->command->name, "fcall") == 0)
            queued->may_write = may_write(x, queued->command, (const struct slice[]){multi_word(m, i, 0), multi_word(m, i, 1)}, 2);
    }
}

/* Between MULTI and EXEC: the command is queued or refused, or needs a thread that may wait. */
static enum executed queue(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                           size_t argc, struct slice raw, struct buf *out)
{
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};
    struct call c = {.reply = &reply};
    enum err e;

    execute_keys_begin(x);
    execute_keys_add(x, command, argv, argc);
    execute_keys_end(x);
    if ((e = queue_gates(x, s, command, argv, argc, &reply)) != OK) {
        if (e != ERR_REPLIED)
            return EXECUTE_AWAY;
        execute_rejected(x, s, command, &reply);
        return EXECUTE_DONE;
    }
    s->era = 0; /* QUEUED shows no data */
    multi_queue(&s->multi, command, argv, argc, raw, may_write(x, command, argv, argc));
    (void)reply_status(&c, "QUEUED");
    return EXECUTE_DONE;
}

/* CLIENT PAUSE holds back what may write, or everything; replicas and our own work go on. */
static bool held(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv, size_t argc)
{
    if (s->client == NULL || s->is_replica || s->is_primary || s->waiter != NULL)
        return false;
    switch (clients_paused(x->node->clients)) {
    case CLIENT_PAUSE_NONE:
        return false;
    case CLIENT_PAUSE_ALL:
        return strcmp(command->name, "client|unpause") != 0;
    case CLIENT_PAUSE_WRITE:
        if (command->access == ACCESS_QUEUE)
            return multi_may_write(&s->multi);
        return may_write(x, command, argv, argc) && !s->multi.open;
    }
    return false;
}

bool call_is_overtaken(const struct call *c)
{
    const struct session *s = c->session;

    if (s->client == NULL || s->is_primary || s->in_exec)
        return false;
    return ((c->command->flags & FACT_WRITE) != 0 && node_is_replica(c->node)) || held(c->executor, s, c->command, c->argv, c->argc);
}

enum err call_admit_write(struct call *c)
{
    struct executor *x = c->executor;
    struct session *s = c->session;
    struct command as_write = *c->command;

    as_write.flags |= FACT_WRITE;
    if (node_loading(c->node, NULL))
        return reply_error(c, "LOADING Redis is loading the dataset in memory");
    if (clients_paused(c->node->clients) != CLIENT_PAUSE_NONE && s->in_exec && !multi_may_write(&s->multi))
        return reply_error(c, "TRYAGAIN Writes are paused"); /* the transaction was not held back, and cannot wait now */
    if (!s->in_exec && held(x, s, &as_write, c->argv, c->argc)) {
        x->held = true;
        return ERR_BUSY;
    }
    if (s->era == 0) /* else its transaction has a ticket. A change of the role after the checks below makes the ticket void */
        TRY(execute_take_ticket(s, c->reply));
    TRY(execute_admit(x, s, &as_write, c->argv, c->argc, c->reply));
    return node_is_replica(c->node) ? reply_error(c, "READONLY You can't write against a read only replica.") : OK;
}

void execute_settle(struct session *s, struct buf *out, size_t mark)
{
    if (s->asking > 0 && !s->multi.open) /* ASKING in front of MULTI holds up to EXEC */
        s->asking--;
    if (__builtin_expect(s->pushed, 0)) {
        s->pushed = false;
        mark = out->size;
    }
    switch (s->reply) {
    case SESSION_REPLY_ON:
        return;
    case SESSION_REPLY_OFF:
        out->size = mark;
        return;
    case SESSION_REPLY_SKIP_NEXT:
        out->size = mark;
        s->reply = SESSION_REPLY_SKIP;
        return;
    case SESSION_REPLY_SKIP:
        out->size = mark;
        s->reply = SESSION_REPLY_ON;
        return;
    }
}

/* Of the keys that another node sends only what went wrong is told. */
static void settle(struct session *s, const struct command *command, struct buf *out, size_t mark)
{
    if (__builtin_expect(s->arrival != NULL, 0) && out->size > mark) {
        const bool is_step = command != NULL && strcmp(command->name, "cluster|syncslots") == 0;
        const bool is_put_off = is_step && out->size - mark > 9 && memcmp(out->data + mark, "-TRYAGAIN", 9) == 0;

        if (out->data[mark] == '-')
            s->arrival->incomplete |= !is_put_off;
        else if (!is_step)
            out->size = mark;
    }
    if (__builtin_expect(s->caching, 0) && !s->multi.open && command != NULL && strncmp(command->name, "client|", 7) != 0)
        s->caching = false;
    execute_settle(s, out, mark);
}

/* A piece of a large value that another node sends: its whole stream of them is not for a thread that serves clients. */
static bool is_piece(const struct session *s, struct slice raw)
{
    return __builtin_expect(s->arrival != NULL, 0) && raw.size >= ARRIVING_LARGE;
}

/* Clients repeat themselves: a short name that was used lately is not looked up again. */
const struct command *execute_resolve(struct executor *x, const struct slice *argv, size_t argc)
{
    struct recent_command name, *recent;
    const struct command *command;

    if (!registry_short_name(argv[0], &name))
        return registry_resolve(x->node->registry, argv, argc, NULL);
    recent = &x->recent[(name.bytes * UINT64_C(0x9E3779B97F4A7C15)) >> 60];
    if (__builtin_expect(recent->bytes == name.bytes && recent->size == name.size, 1))
        return recent->command;
    command = registry_resolve(x->node->registry, argv, argc, NULL);
    if (command != NULL && command->parent == NULL && command->subcommand_count == 0) {
        *recent = name;
        recent->command = command;
    }
    return command;
}

void execute_plan(struct executor *x, const struct slice *argv, size_t argc, struct plan *out)
{
    const struct command *command = execute_resolve(x, argv, argc);

    out->command = command;
    out->single = command != NULL && command->single_key > 0 && (size_t)command->single_key < argc;
    if (out->single) {
        out->slot = hash_slot(argv[command->single_key]);
        out->hash = hash_name(argv[command->single_key]);
    }
    out->ahead = out->single;
    if (command != NULL && (command->how & COMMAND_ROAMS) != 0 && argc > 3 && !slice_is(argv[2], "0")) { /* EVAL script 1 key */
        out->slot = hash_slot(argv[3]);
        out->hash = hash_name(argv[3]);
        out->ahead = true;
    }
}

void execute_prefetch(struct executor *x, unsigned db, const struct plan *plans, size_t count, bool held)
{
    for (const struct plan *p = plans; p < plans + count;) {
        struct set_wanted keys[SET_PREFETCH_MAX];
        size_t n = 0;

        for (; p < plans + count && n < SET_PREFETCH_MAX; p++)
            if (p->ahead)
                keys[n++] = (struct set_wanted){p->hash, p->slot, command_may_write(p->command)};
        if (n > 0)
            set_prefetch(x->node->set, db, keys, n, held);
    }
}

/* After a request with very many words. */
static void release_lists(struct executor *x)
{
    execute_keys_begin(x);
    array_free(x->words);
    x->words = NULL;
    x->word_capacity = 0;
}

enum executed execute(struct executor *x, struct session *s, const struct slice *argv, size_t argc, struct slice raw,
                      const struct plan *plan, struct buf *out)
{
    size_t mark = out->size;
    const struct command *command;
    enum executed result = EXECUTE_DONE;
    struct plan own;

    if (plan == NULL) {
        execute_plan(x, argv, argc, &own);
        plan = &own;
    }
    command = plan->command;
    s->era = 0;
    s->pin = SESSION_PIN_NONE;
    if (__builtin_expect(!execute_check(x, s, command, argv, argc, out), 0)) {
        settle(s, command, out, mark);
        return EXECUTE_DONE;
    }
    if (__builtin_expect(x->key_capacity == 0, 0)) {
        x->key_capacity = x->slot_capacity = KEY_PLACES_INLINE;
        x->keys = array_grow(NULL, x->key_capacity, sizeof *x->keys);
        x->slots = xmalloc(x->slot_capacity * sizeof *x->slots);
    }
    if (__builtin_expect(s->multi.open, 0) && command->access == ACCESS_QUEUE)
        refresh_function_flags(x, &s->multi);
    if (__builtin_expect(s->client != NULL, 1)) {
        client_note_command(s->client, command);
        if (__builtin_expect(s->recalled, 0))
            s->recalled = recall_is_on(node_set(x->node));
        if (__builtin_expect(s->recalled || held(x, s, command, argv, argc), 0))
            return EXECUTE_HELD;
    }
    if (__builtin_expect(s->multi.open, 0) && (command->how & COMMAND_NOT_QUEUED) == 0) {
        if ((result = queue(x, s, command, argv, argc, raw, out)) == EXECUTE_DONE)
            settle(s, command, out, mark);
        return result;
    }
    if (__builtin_expect(s->subscriptions + s->shard_subscriptions > 0, 0) && s->protocol == 2 &&
        !execute_allowed_when_subscribed(command)) {
        struct reply reply = {.out = out, .protocol = 2, .error_at = SIZE_MAX};
        struct call c = {.reply = &reply};

        (void)reply_error(&c, "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                              "allowed in this context", command->name);
        execute_rejected(x, s, command, &reply);
        settle(s, command, out, mark);
        return EXECUTE_DONE;
    }
    if ((command->how & COMMAND_WALKS_ALL) != 0 && x->may_wait && s->client != NULL)
        result = run_walk(x, s, command, argv, argc, raw, out);
    else if ((command->how & COMMAND_NO_TXN) != 0)
        result = run_without_txn(x, s, command, argv, argc, raw, out);
    else if (!x->may_wait && ((command->how & COMMAND_SLOW) != 0 || is_piece(s, raw)))
        result = EXECUTE_AWAY;
    else
        result = run_with_txn(x, s, plan, argv, argc, raw, out);
    if (result == EXECUTE_DONE)
        settle(s, command, out, mark);
    if (__builtin_expect(x->key_capacity + x->word_capacity > ARRAY_KEPT_ITEMS_MAX, 0))
        release_lists(x);
    return result;
}
