/*
 * repl_apply.c - one command of the master's stream, applied by the link thread as one frame. Transactions: repl_apply_multi.c.
 *
 * A command is run without a client, a reply, a gate or a clock.
 */
#include "server/replication/replica/repl_apply_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/num.h"
#include "engine/set/set.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/txn.h"
#include "server/client/clients.h"
#include "server/pubsub/tracking.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/run/redo.h"
#include "server/run/resp.h"
#include "server/run/waiting.h"

void applier_init(struct applier *a, struct repl *repl, uint64_t seed)
{
    *a = (struct applier){.repl = repl, .databases = node_is_cluster(repl->node) ? 1 : node_databases(repl->node)};
    executor_init(&a->x, repl->node, seed, true);
    session_init(&a->session, repl->node, NULL);
    a->session.is_primary = a->session.authenticated = true;
    a->session.dialect = &repl->dialect.master.dialect;
}

void applier_fini(struct applier *a)
{
    session_fini(&a->session);
    executor_fini(&a->x);
    buf_free(&a->out);
}

/* What this node cannot do makes it unlike its primary (repl_unapplied.h). It is logged each time that the number has doubled. */
void applier_refuse(struct applier *a, struct slice name, struct slice reason)
{
    uint64_t count = atomic_fetch_add(&a->repl->unapplied.commands, 1) + 1;

    repl_unapplied_note(a->repl, name, reason);
    if ((count & (count - 1)) == 0)
        log_event(LOG_WARNING, "stream_command_not_applied name=\"%.*s\" position=%llu count=%llu reply=\"%.*s\"",
                  (int)(name.size < 64 ? name.size : 64), (const char *)name.data,
                  (unsigned long long)wal_tail(a->repl->wal), (unsigned long long)count, (int)reason.size,
                  (const char *)reason.data);
}

void applier_give_up(struct applier *a, const char *reason)
{
    log_event(LOG_WARNING, "stream_change_too_large position=%llu reason=\"%s\": asking the master for a full sync",
              (unsigned long long)wal_tail(a->repl->wal), reason);
    repl_unapplied_require_full_sync(a->repl);
}

static void give_up_unclear(struct applier *a, const struct command *command)
{
    log_event(LOG_WARNING, "stream_change_unclear command=%s position=%llu reason=\"%s\": asking the master for a full sync", command->name,
              (unsigned long long)wal_tail(a->repl->wal), err_text());
    repl_unapplied_require_full_sync(a->repl);
}

static bool every_slot(void *context, slot_t slot)
{
    (void)context;
    (void)slot;
    return true;
}

/* Clients may be blocked in XREAD here too. They run again on a pool thread, which waits for the slot until the frame is committed. */
static void wake_readers(struct applier *a, const struct command *command, const struct slice *argv, size_t argc)
{
    struct waiting *w = node_waiting(a->repl->node);

    if (__builtin_expect(!waiting_any(w), 1))
        return;
    if ((command->how & COMMAND_FLUSHES) != 0)
        waiting_reroute(w, every_slot, NULL);
    (void)keys_find(command, argv, argc, &a->x.places);
    for (size_t i = 0; i < a->x.places.count; i++)
        waiting_wake(w, argv[key_places_at(&a->x.places, i)->index]);
}

enum err applier_run_raw(struct applier *a, const struct command *command, const struct slice *argv, size_t argc, struct slice raw,
                         bool with_txn)
{
    struct reply reply = {.out = &a->out, .protocol = 2, .error_at = SIZE_MAX};
    struct call c = {.command = command, .argc = argc, .argv = argv, .raw = raw, .txn = with_txn ? a->x.txn : NULL, .reply = &reply,
                     .session = &a->session, .node = a->repl->node, .scratch = &a->x.scratch, .executor = &a->x};
    enum err e;

    buf_clear(&a->out);
    buf_clear(&a->x.scratch);
    if (with_txn)
        txn_reports(a->x.txn, command->event);
    a->session.dialect_notes = 0;
    e = redo_command(&c);
    if ((a->session.dialect_notes & a->repl->dialect.unstable) != 0)
        atomic_store(&a->repl->dialect.needs_check, true);
    if (e != OK && repl_damage_skips(a->repl, e))
        return e;
    if (e == ERR_IO || e == ERR_CORRUPT || e == ERR_NO_MEMORY || e == ERR_NO_SPACE) {
        log_event(LOG_WARNING, "stream_apply_failed command=%s error=\"%s\"", command->name, err_text());
        abort(); /* the log goes on from the last frame */
    }
    if (e != OK && txn_take_frame_refusal(a->x.txn) && !a->repl->replica->master_is_cairn)
        applier_give_up(a, err_text());
    else if ((a->session.dialect_notes & DIALECT_UNCLEAR) != 0)
        give_up_unclear(a, command);
    else if (e != OK && !(with_txn && repl_damage_has_skipped(a->repl)))
        applier_refuse(a, slice_str(command->name), a->out.size > 2 ? slice_of(a->out.data, a->out.size - 2) : slice_str(err_name(e)));
    buf_reset(&a->out);
    buf_reset(&a->x.scratch);
    wake_readers(a, command, argv, argc);
    return e;
}

enum err applier_run(struct applier *a, const struct command *command, const struct slice *argv, size_t argc, unsigned db,
                     bool with_txn)
{
    a->session.db = db;
    return applier_run_raw(a, command, argv, argc, (struct slice){0}, with_txn);
}

/* ---- What is no plain transaction ---- */

static void mark(struct applier *a, struct slice stream)
{
    const struct journal *journal = node_journal(a->repl->node);
    struct journal_effect effect = {
        .bytes = (uint32_t)stream.size, .slot = SLOT_NODE, .kind = JOURNAL_MARK, .db = (uint16_t)a->db};

    (void)journal->append(journal->context, &effect, 1, stream, NULL);
}

void applier_select(struct applier *a, const struct slice *argv, size_t argc)
{
    int64_t db;

    if (argc == 2 && num_parse_i64(argv[1], &db) && db >= 0 && db < SET_DATABASES_MAX) {
        a->db = (unsigned)db;
        return;
    }
    log_event(LOG_WARNING, "stream_select_refused position=%llu", (unsigned long long)wal_tail(a->repl->wal));
    applier_refuse(a, SLICE_LITERAL("SELECT"), SLICE_LITERAL("this node has no such database"));
    a->db = SET_DATABASES_MAX - 1; /* what follows must not go to the database that was selected before */
}

void applier_refuse_database(struct applier *a)
{
    char reason[80];

    snprintf(reason, sizeof reason, "a write to database %u; %s", a->db,
             node_is_cluster(a->repl->node) ? "a cluster has only database 0" : "raise \"databases\"");
    applier_refuse(a, SLICE_LITERAL("SELECT"), slice_str(reason));
}

/* FLUSHALL, FLUSHDB, SWAPDB. */
static bool whole_database(struct applier *a, const char *name, const struct slice *argv, size_t argc, struct slice raw)
{
    struct set *set = node_set(a->repl->node);
    int64_t first, second, count = node_databases(a->repl->node);
    enum err e;
    lsn_t end;

    if (strcmp(name, "flushdb") == 0 && !applier_has_database(a)) { /* it has no keys here */
        mark(a, raw);
        return true;
    }
    if (strcmp(name, "flushall") == 0)
        e = set_follow_flush(set, 0, (unsigned)count, raw, a->db, &end);
    else if (strcmp(name, "flushdb") == 0)
        e = set_follow_flush(set, a->db, 1, raw, a->db, &end);
    else if (strcmp(name, "swapdb") == 0 && argc == 3 && num_parse_i64(argv[1], &first) &&
             num_parse_i64(argv[2], &second) && first >= 0 && second >= 0 && first < a->databases &&
             second < a->databases && first != second)
        e = set_follow_swap(set, (unsigned)first, (unsigned)second, raw, a->db, &end);
    else
        return false;
    if (e != OK) {
        log_event(LOG_WARNING, "stream_apply_failed command=%s error=\"%s\"", name, err_text());
        abort();
    }
    tracking_flushed(node_pubsub(a->repl->node));
    return true;
}

/* True: it was handled here. */
static bool special(struct applier *a, const struct command *command, const struct slice *argv, size_t argc,
                    struct slice raw)
{
    if (command == NULL || command->run == NULL || !command_arity_fits(command, argc)) {
        applier_refuse(a, argv[0], SLICE_LITERAL("unknown command"));
        mark(a, raw);
        return true;
    }
    if ((command->how & COMMAND_NO_TXN) == 0) {
        if (applier_has_database(a))
            return false;
        applier_refuse_database(a);
        mark(a, raw);
        return true;
    }
    if (whole_database(a, command->name, argv, argc, raw)) {
        wake_readers(a, command, argv, argc);
        return true;
    }
    if (strcmp(command->name, "select") == 0)
        applier_select(a, argv, argc);
    else if (strcmp(command->name, "replconf") == 0)
        a->ack_now = true;
    else if (strcmp(command->name, "ping") == 0 && argc == 2)
        repl_note_ping(a->repl, argv[1]);
    else if (strcmp(command->name, "ping") == 0)
        repl_imports_tidy(a->repl);
    else if (strcmp(command->name, "multi") != 0 && strcmp(command->name, "exec") != 0)
        (void)applier_run(a, command, argv, argc, applier_has_database(a) ? a->db : 0, false); /* PUBLISH ... */
    mark(a, raw);
    return true;
}

/* ---- Transactions ---- */

void applier_commit(struct applier *a, struct slice raw)
{
    txn_follow(a->x.txn, raw, a->db);
    execute_commit(&a->x, NULL);
    buf_clear(&a->x.ready); /* what FLUSHDB noted: wake_readers has seen to it */
}

void applier_begin(struct applier *a, bool exclusive)
{
    const struct txn_options options = {.now_ms = node_now(a->repl->node), .db = applier_has_database(a) ? a->db : 0,
                                        .may_wait = true, .follow = true, .all_slots = exclusive, .stops_writer = exclusive};

    a->x.now_ms = options.now_ms;
    if (txn_begin(a->x.txn, a->x.slots, a->x.slot_count, &options) != OK) {
        log_event(LOG_WARNING, "stream_begin_failed error=\"%s\"", err_text());
        abort(); /* it may wait: this is lack of memory */
    }
}

void applier_add_keys(struct applier *a, const struct command *command, const struct slice *argv, size_t argc, bool *all)
{
    *all = *all || keys_everywhere(command, argv, argc, node_is_cluster(a->repl->node));
    execute_keys_add(&a->x, command, argv, argc);
}

void applier_one(struct applier *a, const struct slice *argv, size_t argc, struct slice raw, const struct plan *plan)
{
    const struct command *command = plan->command;
    bool all = false;

    if (command != NULL)
        client_note_command(a->listed, command);
    if (!plan->single && (slot_command_is(argv, argc) || slice_is(argv[0], "function"))) {
        applier_together(a, &(struct stream_transaction){argv, &(struct resp_request){.argc = argc, .raw = raw}, 1}, raw);
        return;
    }
    if (!applier_fits_frame(a, raw) || special(a, command, argv, argc, raw))
        return;
    execute_keys_begin(&a->x);
    if (plan->single)
        execute_slot_add(&a->x, plan->slot);
    else
        applier_add_keys(a, command, argv, argc, &all);
    if (all)
        execute_slots_all(&a->x);
    else if (!plan->single)
        execute_keys_end(&a->x);
    applier_begin(a, false);
    (void)applier_run(a, command, argv, argc, a->db, true);
    txn_command_end(a->x.txn, raw, argv, argc);
    applier_commit(a, raw);
}
