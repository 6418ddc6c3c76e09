/*
 * async_mover.c - see async_mover.h.
 */
#include "async_mover.h"

#include "../sync/scene.h"
#include "cluster/model/node.h"
#include "cluster/ownership/handover.h"

enum { STEP_ONE_IN = 4, REPEAT_MS = 500 };

/* False if the node has crashed. */
static bool tell(struct server *s, enum cluster_event_type type, slot_t slot, uint64_t epoch_above)
{
    const struct cluster_event event = {.type = type, .slots = &slot, .slot_count = 1, .epoch_above = epoch_above};

    return world_event(s->scene->world, s->index, &event);
}

static bool may_write(const struct server *s)
{
    return world_is_running(s->scene->world, s->index) && s->p.master == NOBODY && s->p.pause_end == 0;
}

/* ---- What replicas learn from the stream ---- */

static void log_open_slots(struct server *s)
{
    struct cargo_entry entry = {.kind = ENTRY_OPEN};
    const struct cargo *cargo = &s->scene->cargo;

    for (unsigned i = 0; i < cargo->count; i++)
        if (cluster_slot_arriving(server_core(s), cargo->slots[i].number) || cluster_slot_dropping(server_core(s), cargo->slots[i].number))
            entry.arriving |= 1U << i;
    cluster_print_open(server_core(s), &entry.bytes);
    cargo_append(s, &entry);
}

static void log_gains(struct server *s, struct cluster_claim claim)
{
    unsigned *logged = &s->p.cargo.claimed_slots;

    for (unsigned i = 0; i < s->scene->cargo.count; i++) {
        const slot_t slot = s->scene->cargo.slots[i].number;

        if (claim.slots == NULL || !bit_get(claim.slots, slot)) {
            *logged &= ~(1U << i);
        } else if ((*logged >> i & 1) == 0 && !claim.is_open && may_write(s)) {
            if (claim.has_replicas && s->log.size > 0)
                cargo_append(s, &(struct cargo_entry){.kind = ENTRY_CLAIM, .slot = slot, .epoch = claim.epoch});
            *logged |= 1U << i;
        }
    }
}

void async_mover_log_claim(struct server *s)
{
    const struct cluster_claim claim = cluster_own_claim(server_core(s));
    const uint8_t *own = claim.slots;
    unsigned *logged = &s->p.cargo.logged_slots;

    for (unsigned i = 0; i < s->scene->cargo.count && own != NULL; i++) {
        const slot_t slot = s->scene->cargo.slots[i].number;

        if (bit_get(own, slot)) {
            *logged |= 1U << i;
        } else if ((*logged >> i & 1) != 0 && may_write(s)) {
            cargo_append(s, &(struct cargo_entry){.kind = ENTRY_DROP, .slot = slot});
            *logged &= ~(1U << i);
        }
    }
    if (own == NULL)
        *logged = 0;
    log_gains(s, claim);
}

bool async_mover_receive(struct server *s, const struct cargo_entry *entry)
{
    if (entry->kind == ENTRY_CLAIM)
        return tell(s, CLUSTER_EVENT_MASTER_CLAIMS, entry->slot, entry->epoch) && s->p.uplink.state == UPLINK_STREAMING;
    if (entry->kind == ENTRY_DROP)
        return tell(s, CLUSTER_EVENT_MASTER_DROPS, entry->slot, 0) && s->p.uplink.state == UPLINK_STREAMING;
    world_event(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_INHERIT, .bytes = buf_slice(&entry->bytes)});
    for (unsigned i = 0; i < s->scene->cargo.count && s->p.uplink.state == UPLINK_STREAMING; i++) {
        const slot_t slot = s->scene->cargo.slots[i].number;
        const bool arrives = (entry->arriving >> i & 1) != 0;

        if (arrives != cluster_slot_arriving(server_core(s), slot))
            tell(s, arrives ? CLUSTER_EVENT_ARRIVING : CLUSTER_EVENT_ABANDONED, slot, 0);
    }
    return s->p.uplink.state == UPLINK_STREAMING;
}

void async_mover_receive_copy(struct server *s)
{
    const struct cargo_entry entry = cargo_last(&s->scene->cargo, &s->log, s->log.size, ENTRY_OPEN);

    if (entry.kind == ENTRY_OPEN)
        async_mover_receive(s, &entry);
}

/* ---- A job ---- */

static struct handover handover_of(struct scene *scene, const struct async_move *m, const slot_t *slot)
{
    return (struct handover){world_node(scene->world, m->source.node)->id, world_node(scene->world, m->target.node)->id, slot, 1, false};
}

static bool can_talk(struct scene *scene, const struct async_move *m)
{
    const struct network *network = world_network(scene->world);

    return world_is_running(scene->world, m->source.node) && world_is_running(scene->world, m->target.node) &&
           !network_cut(network, m->source.node, m->target.node) && !network_cut(network, m->target.node, m->source.node);
}

static void begin(struct scene *scene, struct async_move *m, slot_t slot)
{
    struct server *source = &scene->servers[scene_below(scene, scene->layout.nodes)], *target;
    const struct node *chosen;
    struct handover job;
    slot_t problem;

    if (!may_write(source) || !server_core(source)->ok || server_core(source)->owner[slot] != server_core(source)->myself)
        return;
    chosen = server_core(source)->nodes[scene_below(scene, server_core(source)->node_count)];
    if (!mover_is_target(source, chosen) || cluster_slot_claimed(server_core(source), slot))
        return;
    target = &scene->servers[scene_node_named(scene, chosen->id)];
    *m = (struct async_move){.source = {false, source->index, world_node(scene->world, source->index)->life},
                             .target = {false, target->index, world_node(scene->world, target->index)->life},
                             .until = world_now(scene->world) + 2 * scene->node_timeout_ms};
    job = handover_of(scene, m, &slot);
    if (!can_talk(scene, m) || !may_write(target) || handover_may_arrive(server_core(target), &job, &problem) != HANDOVER_FINE ||
        !tell(target, CLUSTER_EVENT_ARRIVING, slot, 0))
        return;
    scene_log(scene, source->index, "begins to move slot %u to node %u", slot, target->index);
    m->source.is_running = m->target.is_running = true;
    log_open_slots(target);
    cargo_set_partial(target, slot);
}

static void source_turn(struct scene *scene, struct async_move *m, slot_t slot)
{
    struct server *s = &scene->servers[m->source.node], *target = &scene->servers[m->target.node];
    const struct handover job = handover_of(scene, m, &slot);
    const struct handover_owners owners = handover_owners(server_core(s), &job);
    const struct cluster_event offer = {.type = CLUSTER_EVENT_DEPARTING, .bytes = slice_str(job.target), .slots = &slot, .slot_count = 1};

    if (owners.mine == 0 || (m->stage == MOVE_COPYING && !m->target.is_running)) {
        m->source.is_running = false;
    } else if (!can_talk(scene, m)) {
        return;
    } else if (!m->target.is_running && !handover_claimed(server_core(target), &job)) {
        m->source.is_running = false;
        tell(s, CLUSTER_EVENT_STAYING, slot, 0);
    } else if (m->stage == MOVE_COPYING && may_write(s) && may_write(target) && handover_may_finish(server_core(s), &job) &&
               world_event(scene->world, s->index, &offer)) {
        cargo_set(target, slot, cargo_get(s, slot));
        m->stage = MOVE_FINISHING;
        m->source_epoch = owners.epoch;
        m->position = target->log.size;
    }
}

/* A replica that misses the keys and then takes over loses the slot even without regions. So a claim waits for all local replicas. */
static bool shard_has_keys(const struct server *master, size_t position)
{
    const struct cluster *core = server_core(master);

    for (size_t i = 0; i < core->node_count; i++) {
        const struct journal *log;

        if (node_is_standby(core->nodes[i]) || !node_same_shard(core->nodes[i], core->myself))
            continue;
        log = &master->scene->servers[scene_node_named(master->scene, core->nodes[i]->id)].log;
        if (log->synced < position || journal_hash(log, position) != journal_hash(&master->log, position))
            return false;
    }
    return true;
}

static void target_turn(struct scene *scene, struct async_move *m, slot_t slot)
{
    struct server *s = &scene->servers[m->target.node];
    const struct handover job = handover_of(scene, m, &slot);

    if (!m->source.is_running || world_now(scene->world) > m->until) {
        m->target.is_running = false;
        tell(s, CLUSTER_EVENT_ABANDONED, slot, 0);
    } else if (m->stage != MOVE_FINISHING || !may_write(s) || !shard_has_keys(s, m->position) || handover_is_early(server_core(s))) {
        return;
    } else if (!handover_reserved(server_core(s), m->source_epoch)) {
        tell(s, CLUSTER_EVENT_RESERVE, slot, m->source_epoch);
    } else if (handover_may_claim(server_core(s), &job, m->source_epoch)) {
        scene_log(scene, s->index, "claims slot %u", slot);
        scene->counts.moves++;
        m->target.is_running = false;
        if (tell(s, CLUSTER_EVENT_CLAIM, slot, m->source_epoch))
            log_open_slots(s);
    }
}

static void review(struct scene *scene, struct move_half *half)
{
    half->is_running &= world_node(scene->world, half->node)->life == half->life && scene->servers[half->node].p.master == NOBODY;
}

static bool takes_step(struct scene *scene, const struct move_half *half)
{
    return half->is_running && world_is_running(scene->world, half->node) && scene_one_in(scene, STEP_ONE_IN);
}

void async_mover_turn(struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes && world_now(scene->world) % REPEAT_MS == 0; i++)
        if (may_write(&scene->servers[i]) && scene->servers[i].log.size > 0)
            log_open_slots(&scene->servers[i]);
    for (unsigned i = 0; i < scene->cargo.movable; i++) {
        struct async_move *m = &scene->regions.moves[i];
        const slot_t slot = scene->cargo.slots[i].number;

        review(scene, &m->source);
        review(scene, &m->target);
        if (takes_step(scene, &m->source))
            source_turn(scene, m, slot);
        else if (takes_step(scene, &m->target))
            target_turn(scene, m, slot);
        else if (!m->source.is_running && !m->target.is_running && scene->faults.active && !scene->mover.rests)
            begin(scene, m, slot);
    }
}

bool async_mover_holds(const struct server *s, slot_t slot)
{
    const struct async_move *m = &s->scene->regions.moves[cargo_index(s->scene, slot)];

    return m->source.is_running && m->source.node == s->index && m->stage == MOVE_FINISHING;
}
