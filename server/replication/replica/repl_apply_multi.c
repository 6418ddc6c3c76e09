/*
 * repl_apply_multi.c - a transaction of the master's stream, or a command about whole slots, applied as one frame.
 *
 * (1) Readers, and a restart after a crash, see all changes of keys in the frame or none. After a crash that holds for libraries too.
 *     They change first, with the slots locked, and once more if the master repeats the transaction.
 * (2) A frame can empty only one database for each command of the stream. So FLUSHALL deletes the keys of all databases but the largest one
 *     by one, as TRIMSLOTS deletes those of its slots.
 * (3) A frame has to fit into memory. If it would delete more than DELETIONS_MAX keys in that way, nothing is applied and the replica asks
 *     for a full sync. So it does if the frame might exceed its limit: for a Redis or Valkey master it holds the stream's bytes and this
 *     node's own effects. A Cairn master's transaction was one frame already.
 * (4) The size of a result, and of the values that a transaction changes, shows only while it runs. Beyond the limits for clients the
 *     transaction ends there. The replica then takes a full sync. Until it has one, it refuses reads and cannot be elected.
 */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "engine/set/set.h"
#include "engine/set/slot/cause.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/txn.h"
#include "server/replication/replica/repl_apply_priv.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/slot_keys.h"
#include "server/run/oversize.h"
#include "server/run/resp.h"

enum { DELETIONS_MAX = 100000 };

/* One request of the transaction. */
struct step {
    const struct slice *argv;
    size_t argc;
    struct slice raw;
    bool is_slot_command;
    const struct command *command; /* NULL: a slot command, or one that this node does not know */
};

static struct step step_at(struct applier *a, const struct stream_transaction *t, size_t index)
{
    const struct resp_request *q = &t->requests[index];
    struct step s = {.argv = t->words + q->first, .argc = q->argc, .raw = q->raw};

    s.is_slot_command = slot_command_is(s.argv, s.argc);
    if (!s.is_slot_command)
        s.command = registry_resolve(node_registry(a->repl->node), s.argv, s.argc, NULL);
    if (s.command != NULL && (s.command->run == NULL || !command_arity_fits(s.command, s.argc)))
        s.command = NULL;
    return s;
}

static bool is_named(const struct step *s, const char *name)
{
    return s->command != NULL && strcmp(s->command->name, name) == 0;
}

static bool is_function(const struct step *s)
{
    return s->command != NULL && slice_is(s->argv[0], "function");
}

/* ---- Deleting keys one by one ---- */

static unsigned largest_database(struct node *n)
{
    unsigned largest = 0;

    for (unsigned db = 1; db < node_databases(n); db++)
        if (set_keys(node_set(n), db) > set_keys(node_set(n), largest))
            largest = db;
    return largest;
}

static uint64_t keys_outside_largest_database(struct node *n)
{
    uint64_t keys = 0;

    for (unsigned db = 0; db < node_databases(n); db++)
        keys += set_keys(node_set(n), db);
    return keys - set_keys(node_set(n), largest_database(n));
}

static uint64_t keys_in_slots(struct node *n, const uint8_t slots[SLOTS / 8])
{
    uint64_t keys = 0;

    for (unsigned db = 0; db < node_databases(n); db++)
        for (unsigned slot = 0; slot < SLOTS && set_keys(node_set(n), db) > 0; slot++)
            keys += slot_bit(slots, slot) ? set_slot_keys(node_set(n), db, (slot_t)slot) : 0;
    return keys;
}

static enum err delete_key(void *context, struct slice key)
{
    struct applier *a = context;
    const struct slice argv[] = {SLICE_LITERAL("DEL"), key};

    (void)applier_run_raw(a, registry_resolve(node_registry(a->repl->node), argv, 2, NULL), argv, 2, (struct slice){0}, true);
    txn_command_end(a->x.txn, (struct slice){0}, argv, 2);
    return OK;
}

/* Deletes the keys of the slots in all databases but `spared`. */
static void delete_keys(struct applier *a, const uint8_t slots[SLOTS / 8], unsigned spared)
{
    struct set *set = node_set(a->repl->node);

    for (unsigned db = 0; db < node_databases(a->repl->node); db++) {
        enum err e;

        txn_show_counts(a->x.txn);
        if (db == spared || set_keys(set, db) == 0)
            continue;
        a->session.db = db;
        txn_select(a->x.txn, db);
        e = slot_keys_each(set, db, slots, delete_key, a);
        if (e != OK && !repl_damage_skips(a->repl, e)) {
            log_event(LOG_WARNING, "stream_apply_failed command=del error=\"%s\"", err_text());
            abort(); /* the log goes on from the last frame */
        }
    }
    a->session.db = applier_has_database(a) ? a->db : 0;
    txn_select(a->x.txn, a->session.db);
}

static void empty_all_but_largest_database(struct applier *a)
{
    uint8_t all[SLOTS / 8];

    memset(all, 0xff, sizeof all);
    txn_show_counts(a->x.txn);
    delete_keys(a, all, largest_database(a->repl->node));
}

/* ---- Before anything is locked ---- */

struct needs {
    bool all_slots, exclusive;
    bool has_slot_command;
    uint64_t deletions;
};

static struct needs survey(struct applier *a, const struct stream_transaction *t)
{
    struct needs needs = {0};
    struct slot_command c;
    bool flushes_all = false;

    execute_keys_begin(&a->x);
    for (size_t i = 0; i < t->count; i++) {
        const struct step s = step_at(a, t, i);

        if (s.command != NULL) {
            applier_add_keys(a, s.command, s.argv, s.argc, &needs.all_slots);
            needs.exclusive |= (s.command->how & COMMAND_FLUSHES) != 0;
            flushes_all |= is_named(&s, "flushall");
        } else if (s.is_slot_command) {
            needs.has_slot_command = true;
            slot_command_parse(s.argv, s.argc, &c);
            needs.exclusive |= c.action == SLOT_DELETE_KEYS;
            needs.deletions += c.action == SLOT_DELETE_KEYS ? keys_in_slots(a->repl->node, c.slots) : 0;
        }
    }
    if (flushes_all)
        needs.deletions += keys_outside_largest_database(a->repl->node);
    return needs;
}

/* ---- With the slots locked ---- */

static void apply_slot_command(struct applier *a, const struct step *s)
{
    struct slot_command c;

    slot_command_parse(s->argv, s->argc, &c);
    if (c.action == SLOT_NO_ACTION)
        return;
    if (c.action == SLOT_DELETE_KEYS)
        delete_keys(a, c.slots, SET_DATABASES_MAX);
    else if (slot_imports_apply(&a->repl->replica->imports, &c) != OK)
        applier_refuse(a, s->argv[0], slice_str(err_text()));
    else
        repl_imports_changed(a->repl);
}

static void apply_command(struct applier *a, const struct step *s)
{
    bool has_keys = (s->command->how & COMMAND_NO_TXN) == 0;

    if (is_named(s, "select")) {
        applier_select(a, s->argv, s->argc);
        a->session.db = applier_has_database(a) ? a->db : 0;
        txn_select(a->x.txn, a->session.db);
        return;
    }
    if (!applier_has_database(a) && (has_keys || is_named(s, "flushdb"))) {
        if (has_keys)
            applier_refuse_database(a);
        return;
    }
    if (is_named(s, "flushall"))
        empty_all_but_largest_database(a);
    (void)applier_run_raw(a, s->command, s->argv, s->argc, s->raw, has_keys);
    txn_command_end(a->x.txn, s->raw, s->argv, s->argc);
    txn_release_loaded(a->x.txn);
}

/* FUNCTION has run already. Marks are repeated, because effects that differ from the master's would be logged in addition to them. */
static void apply_step(struct applier *a, const struct step *s)
{
    enum cause cause;

    if (s->is_slot_command)
        apply_slot_command(a, s);
    else if (s->command == NULL)
        applier_refuse(a, s->argv[0], SLICE_LITERAL("unknown command"));
    else if (is_named(s, "replconf"))
        a->ack_now = true;
    else if (is_function(s) || cause_parse(s->raw, &cause))
        txn_mark(a->x.txn, s->argv, s->argc);
    else if (!is_named(s, "ping"))
        apply_command(a, s);
}

bool applier_fits_frame(struct applier *a, struct slice raw)
{
    if (a->repl->replica->master_is_cairn || raw.size <= txn_frame_room(a->x.txn) / 2)
        return true;
    log_event(LOG_NOTICE, "stream_transaction_too_large bytes=%zu position=%llu: asking the master for a full sync", raw.size,
              (unsigned long long)wal_tail(a->repl->wal));
    a->repl->unapplied.needs_full_sync = true;
    return false;
}

void applier_together(struct applier *a, const struct stream_transaction *t, struct slice raw)
{
    const struct needs needs = survey(a, t);

    if (needs.deletions > DELETIONS_MAX) {
        log_event(LOG_NOTICE, "stream_deletes_too_many keys=%llu position=%llu: asking the master for a full sync",
                  (unsigned long long)needs.deletions, (unsigned long long)wal_tail(a->repl->wal));
        a->repl->unapplied.needs_full_sync = true;
        return;
    }
    if (!applier_fits_frame(a, raw))
        return;
    if (needs.all_slots)
        execute_slots_all(&a->x);
    else
        execute_keys_end(&a->x);
    applier_begin(a, needs.exclusive);
    a->session.db = txn_db(a->x.txn);
    for (size_t i = 0; i < t->count; i++) {
        const struct step s = slice_is(t->words[t->requests[i].first], "function") ? step_at(a, t, i) : (struct step){0};

        if (is_function(&s))
            (void)applier_run_raw(a, s.command, s.argv, s.argc, s.raw, false);
    }
    for (size_t i = 0; i < t->count && !repl_lacks_change(a->repl); i++) {
        const struct step s = step_at(a, t, i);

        if (!a->repl->replica->master_is_cairn && oversize_exceeds(a->repl->node, txn_held_bytes(a->x.txn)))
            applier_give_up(a, "the values that the transaction changes do not fit into memory");
        else
            apply_step(a, &s);
        atomic_fetch_add_explicit(&a->repl->replica->transaction_commands, 1, memory_order_relaxed);
    }
    applier_commit(a, raw);
    execute_keys_begin(&a->x); /* frees a long list of keys */
    if (needs.has_slot_command)
        repl_imports_tidy(a->repl);
}

void applier_transaction(struct applier *a, const struct stream_transaction *t, struct slice raw)
{
    applier_together(a, &(struct stream_transaction){t->words, t->requests + 1, t->count - 2}, raw);
}
