/*
 * cluster_obey.c - carries out the actions of one step of the core, in order and under the service's lock.
 *
 * (1) A PERSIST with sync is durable before the next action. If it cannot be made durable the process ends, because peers must never hear
 *     of what this node may forget.
 * (2) A PERSIST without sync is noted (it survives this process, see state_file.h) and saved at the next tick. Only the last one counts.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/log.h"
#include "base/progress.h"
#include "cluster/region/promotion.h"
#include "cluster/report.h"
#include "engine/set/set.h"
#include "persistence/state_file.h"
#include "persistence/wal.h"
#include "server/client/fence.h"
#include "server/cluster/bus.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/isolation.h"
#include "server/cluster/map_board.h"
#include "server/cluster/slot_drop.h"
#include "server/cluster/write_hold.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/pubsub/pubsub.h"
#include "server/pubsub/tracking.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_region.h"
#include "server/replication/state/replica_list.h"
#include "server/replication/sync/repl_sync.h"
#include "server/snapshot/origin.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"
#include "server/snapshot/standby_watch.h"

void cluster_obey_save(struct cluster_service *s, struct slice text)
{
    progress_begin(PROGRESS_NODES_CONF, text.size);
    if (state_file_save(s->file, text) != OK) {
        log_event(LOG_WARNING, "cluster: cannot save %s: %s. Stopping, because other nodes must not learn of a state that is not on disk.",
                  s->config_file, err_text());
        abort();
    }
    progress_end();
    buf_clear(&s->unsaved);
}

static void note(struct cluster_service *s, struct slice text)
{
    enum err e;

    progress_begin(PROGRESS_NODES_CONF, text.size);
    e = s->saves_next ? OK : state_file_note(s->file, text);
    progress_end();
    if (e != OK) {
        log_event(LOG_WARNING, "cluster: cannot write %s: %s", s->config_file, err_text());
        cluster_obey_save(s, text);
    } else {
        buf_clear(&s->unsaved);
        buf_append_slice(&s->unsaved, text);
    }
}

/* Keys that arrive or are being dropped are the other side's in DBSIZE, KEYS, SCAN and RANDOMKEY. */
static void hide(struct cluster_service *s)
{
    uint8_t bits[SLOTS / 8];
    bool any = cluster_slots_in_between(s->core, bits);

    if (!any && !s->hides)
        return;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if ((bits[slot / 8] ^ s->hidden[slot / 8]) >> slot % 8 & 1)
            set_hide(node_set(s->node), (slot_t)slot, bits[slot / 8] >> slot % 8 & 1);
    memcpy(s->hidden, bits, sizeof bits);
    s->hides = any;
}

bool cluster_obey_is_elsewhere(void *map_of_now, slot_t slot)
{
    const struct cluster_map *map = map_of_now;
    uint16_t owner = map->owner[slot];

    return owner != map->myself && map->importing[slot] == ROUTING_NOBODY && !(map->replica && owner == map->my_master);
}

/* Subscribers of shard channels, and those who keep keys, that are served elsewhere now. */
void cluster_obey_subscribers(struct cluster_service *s)
{
    struct pubsub *p = node_pubsub(s->node);

    struct cluster_map *map;

    if (p == NULL || !node_is_cluster(s->node) || (!pubsub_has_listeners(p, CHANNEL_SHARD) && !tracking_has_keys(p)))
        return;
    map = (struct cluster_map *)map_enter(s->board);
    pubsub_slots_gone(p, cluster_obey_is_elsewhere, map);
    tracking_slots_gone(p, cluster_obey_is_elsewhere, map);
    map_leave(s->board);
}

void cluster_obey_contact(struct cluster_service *s)
{
    const struct region_status region = region_status(s->core);
    struct slot_record *record;

    if (node_snapshots(s->node) == NULL)
        return;
    record = snapshots_slot_record(node_snapshots(s->node));
    slot_record_contact(record, cluster_is_unheard(s->core), config_int(node_config(s->node), "cluster-node-timeout"));
    if (region_standby_is_unknown(region))
        slot_record_standby_unknown(record);
    slot_record_standby(record, region_may_have_standby(region), report_standby_silence_ms(s->core));
    standby_watch_look(snapshots_standby_watch(node_snapshots(s->node)), s->core);
}

void cluster_obey_shard(struct cluster_service *s)
{
    if (node_snapshots(s->node) != NULL)
        slot_record_shard(snapshots_slot_record(node_snapshots(s->node)), report_shard_silence_ms(s->core));
}

/* A restore needs to know which slots this node had at any moment. */
static void record_slots(struct cluster_service *s, const struct cluster_map *map)
{
    uint64_t epoch = 0;
    unsigned slot = 0;

    if (node_snapshots(s->node) == NULL)
        return;
    slot_record_set_generation(snapshots_slot_record(node_snapshots(s->node)), map->standby ? 0 : map->generation);
    if (!node_is_cluster(s->node)) /* the archive of a group has no slots */
        return;
    while (slot < SLOTS && map->owner[slot] != map->myself)
        slot++;
    if (slot < SLOTS)
        (void)cluster_slot_owner(s->core, (slot_t)slot, &epoch);
    if (!map->replica)
        cluster_obey_contact(s);
    slot_record_set_data_lost(snapshots_slot_record(node_snapshots(s->node)), cluster_data_lost(s->core));
    slot_record_map(snapshots_slot_record(node_snapshots(s->node)), map, epoch);
}

static void update_replication(struct cluster_service *s, const struct cluster_map *map)
{
    struct repl_cluster_view view = {.data_lost = cluster_data_lost(s->core), .identity = identity_status(s->core)};
    struct set_slot_figures figures = {0};

    view.has_accepted_rollback = identity_has_accepted_rollback(s->core);
    view.is_unconfirmed = s->is_unconfirmed && map->node_count > 1;
    memcpy(view.node_id, cluster_my_id(s->core), sizeof view.node_id);
    for (unsigned slot = 0; slot < SLOTS && map->replica && !map->changed_shard && figures.keys == 0; slot++)
        if (routing_in_my_shard(map, (slot_t)slot))
            set_slot_figures(node_set(s->node), 0, (slot_t)slot, &figures);
    view.has_keys_of_shard = node_is_group(s->node) ? map->replica && repl_key_count(s->repl) > 0 : figures.keys > 0;
    view.master_has_failed = map->my_master != ROUTING_NOBODY && map->nodes[map->my_master].failed;
    repl_set_cluster_view(s->repl, &view);
}

/*
 * A master logs expiries even before it serves, and the only master serves before it is confirmed. If it has been rolled back, its replicas
 * have other bytes at those positions under the same replication ID, and a partial resynchronization would splice the two logs.
 */
static void separate_history(struct cluster_service *s, const struct cluster_map *map)
{
    const bool is_behind = identity_is_behind(s->core) && (s->is_unproven || s->is_unconfirmed);
    const bool was_replaced = s->is_unproven && map->replica && wal_tail(node_wal(s->node)) > s->found_end;

    s->is_unproven &= !is_behind && !map->replica && !(map->ok && cluster_service_sync_state(s) == SYNC_OFF);
    s->is_unconfirmed &= !is_behind && !map->replica && !identity_is_confirmed(s->core);
    if (node_is_replica(s->node) || !(is_behind || was_replaced))
        return;
    if (origin_branch_at(s->node, s->found_end) != OK) {
        log_event(LOG_WARNING, "cluster: cannot create a new replication ID for data that may be outdated: %s. Stopping.", err_text());
        abort();
    }
}

void cluster_obey_publish(struct cluster_service *s)
{
    struct cluster_map *map = xmalloc(sizeof *map);

    cluster_map(s->core, map);
    separate_history(s, map);
    if (s->repl != NULL)
        update_replication(s, map);
    record_slots(s, map);
    hide(s);
    map_publish(s->board, map);
    cluster_obey_subscribers(s);
    atomic_store(&s->look_again, true);
}

static void flush_data(struct cluster_service *s)
{
    lsn_t end;

    if (set_flush_db(node_set(s->node), 0, &end) != OK)
        log_event(LOG_WARNING, "cluster: cannot delete the data: %s", err_text());
    tracking_flushed(node_pubsub(s->node));
}

/* The old history must not go on in another cluster: a backup repository would take the two clusters for one. */
static void history_end(struct cluster_service *s)
{
    if (s->repl == NULL)
        return;
    if (origin_reset(s->node) != OK) {
        log_event(LOG_WARNING, "cluster: cannot create a new replication ID after CLUSTER RESET: %s. Stopping.", err_text());
        abort();
    }
    repl_drop_replicas(s->repl);
}

static void accept_loss(struct cluster_service *s)
{
    if (origin_accept_loss(s->node) == OK)
        return;
    log_event(LOG_WARNING, "cluster: cannot create a new replication ID after a loss of data: %s. Stopping.", err_text());
    abort();
}

/* Promoting a replica that has refused its master's data is a choice between the two copies, which the former master must accept. */
static void promote(struct cluster_service *s)
{
    const bool is_chosen = repl_refuses_data_of_master(s->repl);

    repl_promote(s->repl);
    if (is_chosen)
        accept_loss(s);
}

/* A message of this replica's master waits for the data that was written before it, as long as the stream flows. */
static void deliver(struct cluster_service *s, const struct cluster_action *a)
{
    struct cluster_replication r = {0};

    if (a->offset != 0 && s->repl != NULL)
        repl_report(s->repl, &r);
    if (node_pubsub(s->node) != NULL)
        pubsub_receive(node_pubsub(s->node), a->sharded ? CHANNEL_SHARD : CHANNEL_PLAIN, a->channel, a->bytes, r.link_up ? a->offset : 0);
}

struct region_status cluster_service_region(struct cluster_service *s)
{
    struct region_status status = {0};

    if (s == NULL)
        return status;
    pthread_mutex_lock(&s->region_lock);
    status = s->region;
    pthread_mutex_unlock(&s->region_lock);
    return status;
}

static void set_region_status(struct cluster_service *s, const struct region_status *status)
{
    pthread_mutex_lock(&s->region_lock);
    s->region = *status;
    pthread_mutex_unlock(&s->region_lock);
    if (s->repl != NULL)
        repl_region_set(s->repl, status);
}

/* The next report confirms a freeze, or ends it. By then the node has the role that the step gave it. */
static void freeze(struct cluster_service *s, bool frozen)
{
    s->frozen = frozen;
    s->frozen_changed = true;
    if (frozen)
        repl_link_freeze(s->repl);
}

static void obey_region(struct cluster_service *s, const struct region_action *a)
{
    if (a->status != NULL)
        set_region_status(s, a->status);
    if (a->promotion != NULL)
        freeze(s, a->promotion->freeze);
}

static void obey(struct cluster_service *s, const struct cluster_action *a)
{
    switch (a->type) {
    case CLUSTER_CONNECT:
    case CLUSTER_CLOSE:
    case CLUSTER_SEND:
        isolation_send(s, a);
        break;
    case CLUSTER_PERSIST:
        if (a->sync)
            cluster_obey_save(s, a->bytes);
        else
            note(s, a->bytes);
        hide(s);
        break;
    case CLUSTER_STATE:
    case CLUSTER_MAP:
        cluster_obey_publish(s);
        break;
    case CLUSTER_SLOT_LOST:
        slot_drop_add(s->drop, a->slot);
        break;
    case CLUSTER_FLUSH_DATA:
        cluster_holdings_forget(s);
        flush_data(s);
        break;
    case CLUSTER_LEFT:
        cluster_holdings_forget(s);
        history_end(s);
        break;
    case CLUSTER_LOSS_ACCEPTED:
        accept_loss(s);
        break;
    case CLUSTER_SET_RESET:
        repl_note_reset(s->repl);
        break;
    case CLUSTER_TERM_REGAINED:
        repl_note_regained_term(s->repl);
        break;
    case CLUSTER_MASTER_BACK:
        if (s->repl != NULL)
            repl_link_note_running_master(s->repl);
        break;
    case CLUSTER_PAUSE:
        s->held = false;
        if (a->until_ms != 0)
            write_hold_begin(s->hold, a->until_ms);
        else
            write_hold_end(s->hold);
        break;
    case CLUSTER_FENCE:
        clients_fence(node_clients(s->node), FENCE_CLUSTER, !a->ok);
        break;
    case CLUSTER_REGION:
        obey_region(s, a->region);
        break;
    case CLUSTER_LOG:
        log_event((enum log_level)a->level, "cluster: %s", a->text);
        break;
    case CLUSTER_DELIVER:
        deliver(s, a);
        break;
    case CLUSTER_REPLICATE:
        repl_follow(s->repl, a->node, a->text, a->port);
        break;
    case CLUSTER_PROMOTE:
        promote(s);
        cluster_holdings_mark(s);
        break;
    case CLUSTER_OFFSET_WANTED: /* the report before the next event has it; an in-sync replica is there before it is told */
        repl_link_expect_handover(s->repl, a->offset);
        break;
    case CLUSTER_SYNC:
        s->promise_rose = s->promise_rose || a->view->promise > s->promise;
        s->promise = a->view->promise;
        s->is_unproven &= !a->view->leading;
        repl_sync_apply(s->repl, a->view);
        break;
    }
}

/*
 * What must be known before any action. Once a message has left or a slot is being dropped, keys of the old owner may disappear. And once
 * a master that is behind has answered a PING or changed its replication ID, nothing else keeps a full sync from erasing a replica's data.
 * That a node is a copy is reported only after it has been saved.
 */
static void prepare_step(struct cluster_service *s, const struct cluster_actions *todo)
{
    struct cluster_map *map;
    size_t i = 0;

    while (i < todo->count && todo->list[i].type != CLUSTER_MAP)
        i++;
    if (i == todo->count)
        return;
    map = xmalloc(sizeof *map);
    cluster_map(s->core, map);
    if (s->repl != NULL && identity_is_behind(s->core) && identity_status(s->core) != IDENTITY_STATUS_COPY)
        update_replication(s, map);
    record_slots(s, map);
    cluster_map_free(map);
    free(map);
}

void cluster_obey(struct cluster_service *s, const struct cluster_actions *todo)
{
    prepare_step(s, todo);
    for (size_t i = 0; i < todo->count; i++)
        obey(s, &todo->list[i]);
}
