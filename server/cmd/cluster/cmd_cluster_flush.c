/*
 * cmd_cluster_flush.c - CLUSTER FLUSHSLOT deletes all keys of a slot. Each key is a DEL in the log, which every replica can apply.
 *
 * (1) The last BATCH_KEYS keys go in one transaction, and the slot is empty when that commits. A larger slot first loses its other
 *     keys in batches, so that memory stays bounded and other clients are served meanwhile.
 * (2) Inside EXEC or a script all keys go in the transaction that is open.
 */
#include "engine/set/maintain/repair.h"
#include "engine/set/set.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/overwrite.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/cluster/cmd_cluster_priv.h"
#include "server/cmd/common/args.h"
#include "server/migration/move.h"
#include "server/run/command.h"
#include "server/run/execute.h"
#include "server/run/session.h"

enum { BATCH_KEYS = 1024 };

static void add_name(void *names, const struct obj *o)
{
    struct slice key = obj_key(o);

    buf_append(names, &key.size, sizeof key.size);
    buf_append_slice(names, key);
}

/* Puts the names of some keys of the slot into c->scratch. The caller holds either all slots or none. */
static enum err list_batch(struct call *c, slot_t slot)
{
    buf_clear(c->scratch);
    return set_slot_some(node_set(c->node), 0, slot, BATCH_KEYS, add_name, c->scratch);
}

static enum err delete_listed(struct call *c)
{
    struct txn *t = c->executor->txn;

    for (size_t at = 0, size; at < c->scratch->size; at += sizeof size + size) {
        struct obj *o = NULL;
        struct slice key;
        enum err e;

        memcpy(&size, c->scratch->data + at, sizeof size);
        key = slice_of(c->scratch->data + at + sizeof size, size);
        txn_reports(t, c->command->event);
        e = txn_overwrite(t, key, 0, &o);
        if (e == ERR_CORRUPT)
            o = txn_stand_in(t, key);
        if (o != NULL)
            txn_delete(t, o);
        txn_command_end(t, (struct slice){0}, NULL, 0);
        if (o == NULL && e != ERR_NOT_FOUND)
            return e;
        txn_release_loaded(t);
    }
    return OK;
}

/* With all slots locked. */
static enum err delete_all(struct call *c, slot_t slot)
{
    for (uint64_t before = UINT64_MAX, keys; (keys = set_slot_keys(node_set(c->node), 0, slot)) > 0; before = keys) {
        if (keys >= before)
            return err_set(ERR_CORRUPT, "slot %u counts %llu keys that cannot be found", slot, (unsigned long long)keys);
        TRY(list_batch(c, slot));
        TRY(delete_listed(c));
    }
    return OK;
}

/* Asked with the slot locked, for each batch: a failover or a migration may have begun since the one before. */
static enum err check_writable(struct call *c, slot_t slot)
{
    if (c->session->is_loader)
        return OK;
    if (moves_has_slot(node_moves(c->node), slot))
        return reply_error(c, "TRYAGAIN the slot is being moved as a whole (CLUSTER GETSLOTMIGRATIONS)");
    if (c->session->in_exec || c->session->in_script)
        return OK;
    if (cluster_service_writes_held(service(c)))
        return reply_error(c, "TRYAGAIN A failover is in progress, and the slot is not empty yet");
    return execute_admit(c->executor, c->session, c->command, c->argv, c->argc, c->reply);
}

static enum err run_batch(struct call *c, slot_t slot, bool last)
{
    struct executor *x = c->executor;
    struct txn_options options = execute_options(x, c->session);
    enum err e;

    options.all_slots = last;
    if (!last)
        TRY(list_batch(c, slot));
    TRY(txn_begin(x->txn, &slot, 1, &options));
    e = check_writable(c, slot);
    if (e == OK)
        e = last ? delete_all(c, slot) : delete_listed(c);
    execute_commit(x, c->session);
    return e;
}

static enum err flush(struct call *c, slot_t slot)
{
    struct set *set = node_set(c->node);

    if (txn_is_open(c->executor->txn)) {
        TRY(check_writable(c, slot));
        return delete_all(c, slot);
    }
    /* The number of batches is fixed, so that clients which keep writing to the slot cannot keep the command from ending. */
    for (uint64_t left = 2 * (set_slot_keys(set, 0, slot) / BATCH_KEYS); left > 0 && set_slot_keys(set, 0, slot) > BATCH_KEYS; left--)
        TRY(run_batch(c, slot, false));
    return run_batch(c, slot, true);
}

static enum err flushslot(struct call *c) /* CLUSTER FLUSHSLOT slot [ASYNC|SYNC] */
{
    int64_t slot;
    enum err e;

    if (!c->session->is_loader) /* an append-only file is imported before the cluster starts */
        NEEDS_CLUSTER(c);
    if (c->session->is_primary && !c->session->is_loader)
        return reply_error(c, "ERR CLUSTER FLUSHSLOT of a master is applied by the replication link");
    if (c->argc > 4)
        return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try CLUSTER HELP.", (int)c->argv[1].size,
                           (const char *)c->argv[1].data);
    TRY(arg_slot(c, 2, &slot));
    if (c->argc == 4 && !slice_is(c->argv[3], "ASYNC") && !slice_is(c->argv[3], "SYNC"))
        return reply_syntax(c);
    e = flush(c, (slot_t)slot);
    execute_serve_all(c->executor, c->session); /* XREADGROUP learns that its group is gone */
    return e == OK ? reply_ok(c) : e;
}

static const struct command_binding rows[] = {
    {"cluster|flushslot", flushslot, WAITS | COMMAND_WALKS},
};

const struct command_table cmd_cluster_flush_table = COMMAND_TABLE(rows);
