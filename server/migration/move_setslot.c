/*
 * move_setslot.c - CLUSTER SETSLOT MIGRATING between two synchronous shards or with a standby region: a job for the whole slot, whose end
 * the reply waits for.
 *
 * Moving single keys is unsafe there: a crash between RESTORE and DEL leaves a copy, which comes back after a client has deleted the key.
 * And standby shards that lag by different amounts have no consistent state of a slot that is split between them.
 * redis-cli needs no change. After the reply it finds no keys to migrate, and its SETSLOT NODE confirms what the nodes know already.
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/num.h"
#include "server/cluster/cluster_service.h"
#include "server/migration/move_priv.h"
#include "server/node/node.h"
#include "server/replication/state/repl_region.h"
#include "server/run/call.h"
#include "server/run/session.h"

enum { LOOK_MS = 1, DOUBT_FACTOR = 2 /* x moves_commit_ms: time enough for a failover of the target */ };

/* Otherwise the core refuses the command, or goes on with a move that began key by key. */
static bool may_begin(struct moves *m, slot_t slot, struct slice target)
{
    const struct cluster_map *map = cluster_service_map(m->service);
    bool may = false;

    if (map->owner[slot] == map->myself && map->migrating[slot] == ROUTING_NOBODY && map->importing[slot] == ROUTING_NOBODY)
        for (size_t i = 0; i < map->node_count; i++)
            may |= i != map->myself && !map->nodes[i].replica && slice_equal(slice_str(map->nodes[i].id), target);
    cluster_service_map_done(m->service);
    return may;
}

/* Waits for the job's end, and lets the job go. An error has a text. */
static enum err await_job(struct moves *m, struct move *v)
{
    enum err e = ERR_AGAIN;

    while (e == ERR_AGAIN) {
        const msec_t doubt_ms = atomic_load(&v->doubt_ms);
        const bool overdue = doubt_ms != 0 && clock_steady_ms() - doubt_ms > DOUBT_FACTOR * moves_commit_ms(m);

        clock_nap_ms(LOOK_MS);
        pthread_mutex_lock(&m->lock);
        if (move_ended(v->state))
            e = v->state == MOVE_SUCCESS ? OK : err_set(ERR_INVALID, "%s", v->message);
        else if (overdue || moves_stopping(m))
            e = err_set(ERR_CLOSED, "its outcome is not known yet (CLUSTER GETSLOTMIGRATIONS)");
        v->attached = e == ERR_AGAIN;
        pthread_mutex_unlock(&m->lock);
    }
    return e;
}

struct copies {
    slot_t slot;
    bool left;
};

static void read_copies(void *context, struct cluster *core)
{
    struct copies *k = context;

    k->left = cluster_slot_dropping(core, k->slot);
}

/* redis-cli would try to migrate the keys that GETKEYSINSLOT still shows. */
static enum err await_drop(struct moves *m, slot_t slot, era_t era)
{
    struct copies k = {.slot = slot};

    if (moves_synchronous(m))
        TRY(moves_commit(m, era, moves_commit_ms(m)));
    for (;;) {
        cluster_service_read(m->service, read_copies, &k);
        if (!k.left)
            return OK;
        if (moves_stopping(m) || moves_era(m) != era || node_is_replica(m->node))
            return err_set(ERR_CLOSED, "this node has stopped leading its shard");
        clock_nap_ms(LOOK_MS);
    }
}

static enum err move_slot(struct moves *m, struct call *c, struct move *take_job)
{
    const slot_t slot = take_job->slots[0];
    const era_t era = moves_era(m);

    take_job->attached = true;
    TRY(move_begin_all(m, c, &take_job, 1));
    if (await_job(m, take_job) != OK)
        return reply_error(c, "ERR The migration of slot %u has not succeeded: %s", slot, err_text());
    if (await_drop(m, slot, era) != OK)
        return reply_error(c, "ERR Slot %u has moved, but its keys have not been deleted here yet: %s", slot, err_text());
    return reply_ok(c);
}

enum err moves_setslot(struct moves *m, struct call *c)
{
    const bool has_standby = repl_region(node_replication(m->node)).standby_nodes > 0;
    uint8_t bits[SLOTS / 8] = {0};
    struct move *v;
    int64_t slot;
    enum err e;

    if (!moves_synchronous(m) && !has_standby)
        return ERR_NOT_FOUND;
    if (c->argc != 5 || !slice_is(c->argv[3], "migrating") || !num_parse_i64(c->argv[2], &slot) || slot < 0 || slot >= SLOTS ||
        moves_has_slot(m, (slot_t)slot) || !may_begin(m, (slot_t)slot, c->argv[4]))
        return ERR_NOT_FOUND;
    if (c->session->in_exec) /* EXEC holds the cluster service's lock, which the job needs */
        return reply_error(c, "ERR SETSLOT MIGRATING is not allowed inside a transaction %s",
                           has_standby ? "while there is a standby region" : "on a synchronous shard");
    bits[slot / 8] = (uint8_t)(1u << slot % 8);
    v = move_of_slots(m, bits, false);
    e = move_aim(m, c, c->argv[4], v);
    if (e == OK && depart_probe(v) != OK)
        e = reply_error(c, "ERR %s", err_text());
    if (e == OK && (v->synchronous || has_standby))
        return move_slot(m, c, v);
    move_free(v);
    return e == OK ? ERR_NOT_FOUND : e;
}
