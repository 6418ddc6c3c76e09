/*
 * audit.c - see audit.h, whose numbers the comments use.
 */
#include "audit.h"

#include <inttypes.h>

#include "../sync/scene.h"
#include "base/hash.h"
#include "cluster/model/node.h"
#include "cluster/region/region_state.h"
#include "cluster/report.h"

enum { HOLDINGS_MS = 50, DISCOVERY_MS = 1000, TYPE_OFFSET = 12 };

void audit_init(struct audit *a)
{
    a->newest = &a->generations[a->generation_count++];
    a->newest->number = 1;
    for (unsigned i = 0; i < SCENE_NODES_MAX; i++)
        a->saved[i] = a->newest;
}

static struct generation *generation_of(const struct server *s)
{
    return s->scene->regions.audit.saved[s->index];
}

static bool is_standby_in(const struct scene *scene, const struct generation *g, int node)
{
    return node != NOBODY && regions_of(scene, (unsigned)node) != g->region;
}

static bool is_standby(const struct server *s)
{
    return is_standby_in(s->scene, generation_of(s), (int)s->index);
}

static struct stamp stamp_in(const struct server *s, const struct journal *log, size_t end, slot_t slot)
{
    return holdings_stamp_of(&standby_mark_at(s->scene, log, end)->holdings, slot);
}

/* Whether `value` has come from `earlier` by increments. */
static bool descends(const struct scene *scene, struct counter value, struct counter earlier)
{
    for (; earlier.count != 0 && value.count > earlier.count; value.count--)
        value.write = cargo_entry_of(&scene->cargo, value.write).previous;
    return earlier.count == 0 || value.write == earlier.write;
}

static void require_keys(const struct server *s, slot_t slot, struct counter value, const char *deed)
{
    if (value.write == 0)
        checker_fail(&s->scene->checker, "node %u %s slot %u, but has %s of its keys", s->index, deed, slot,
                     value.count == 0 ? "none" : "only some");
}

/* ---- Activations ---- */

/* The count that clients had seen when the mark with this stamp was logged. */
static uint32_t shown_at(const struct server *s, struct stamp stamp, unsigned index)
{
    for (size_t end = s->log.size; end > 0; end--) {
        const struct standby_mark *mark = standby_mark_at(s->scene, &s->log, end);

        if (stamp_compare(holdings_newest(&mark->holdings), stamp) < 0)
            break;
        if (stamp_compare(holdings_newest(&standby_mark_at(s->scene, &s->log, end - 1)->holdings), stamp) < 0)
            return mark->shown[index];
    }
    return 0;
}

/* (4) */
static void check_new_owner(const struct server *s, const struct generation *g, unsigned index)
{
    struct scene *scene = s->scene;
    const slot_t slot = scene->cargo.slots[index].number;
    const struct stamp stamp = stamp_in(s, &s->log, s->log.synced, slot);
    bool all_prepared = true;

    require_keys(s, slot, cargo_get(s, slot), "is given");
    if (scene->regions.is_synchronous && cargo_get(s, slot).count < shown_at(s, stamp, index))
        checker_fail(&scene->checker, "node %u is given slot %u, but lacks writes from before the time that it shows", s->index, slot);
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        all_prepared &= regions_of(scene, i) != g->region || (scene->servers[i].p.standby.is_frozen && !scene->faults.active);
    if (all_prepared && stamp_compare(stamp, g->parent->held[index]) < 0)
        checker_fail(&scene->checker, "node %u is given slot %u, but another node has a newer copy", s->index, slot);
}

static void check_activation(struct scene *scene, struct generation *g, const struct activation *a, bool is_lossless)
{
    unsigned slots = 0;

    for (const struct activation_shard *shard = a->shards; shard < a->shards + a->shard_count; shard++) {
        const struct server *s = &scene->servers[scene_node_named(scene, shard->master)];

        slots += slot_mask_count(shard->slots);
        for (unsigned i = 0; i < scene->cargo.count && generation_of(s)->number < g->number; i++) {
            const slot_t slot = scene->cargo.slots[i].number;

            if (!bit_get(shard->slots, slot))
                continue;
            check_new_owner(s, g, i);
            g->shown[i] = cargo_get(s, slot);
            if (is_lossless && !descends(scene, g->shown[i], g->parent->shown[i])) /* (6) */
                checker_fail(&scene->checker, "the switchover loses writes of slot %u: node %u has the count %u; clients have seen %u",
                             slot, s->index, g->shown[i].count, g->parent->shown[i].count);
        }
    }
    if (slots != SLOTS)
        checker_fail(&scene->checker, "generation %" PRIu64 " assigns %u slots", g->number, slots);
}

static struct generation *commit(const struct server *s, const struct activation *activation, uint64_t digest)
{
    struct audit *a = &s->scene->regions.audit;
    struct generation *g = &a->generations[a->generation_count];
    const bool is_switchover = !is_standby(s);

    check(++a->generation_count <= AUDIT_GENERATIONS_MAX);
    *g = (struct generation){
        .number = activation->generation, .digest = digest, .region = 1 - generation_of(s)->region, .parent = generation_of(s)};
    check_activation(s->scene, g, activation, is_switchover || (g->parent->has_switched_over && !a->was_forced));
    g->parent->has_switched_over |= is_switchover;
    s->scene->counts.switchovers += is_switchover;
    s->scene->counts.region_promotions += !is_switchover;
    if (g->number > a->newest->number)
        a->newest = g;
    return g;
}

/* (5) */
static void on_persist(const struct server *s, struct slice nodes_conf)
{
    const struct activation *activation = &server_core(s)->region->activation;
    struct audit *a = &s->scene->regions.audit;
    struct generation *g = a->generations;
    struct buf text = {0};
    uint64_t digest;

    if (region_generations_match(activation->generation, generation_of(s)->number))
        return;
    activation_print(activation, &text);
    digest = hash_sum(buf_slice(&text));
    if (memmem(nodes_conf.data, nodes_conf.size, text.data, text.size) != NULL) { /* otherwise this is from earlier in the step */
        while (g < a->generations + a->generation_count && g->number != activation->generation)
            g++;
        if (g == a->generations + a->generation_count) {
            scene_log(s->scene, s->index, "commits %.*s", (int)text.size, (const char *)text.data);
            g = commit(s, activation, digest);
        }
        if (g->digest != digest || g->number < generation_of(s)->number)
            checker_fail(&s->scene->checker, "node %u saves a second or an outdated generation %" PRIu64, s->index, g->number);
        a->saved[s->index] = g;
    }
    buf_free(&text);
}

/* ---- Roles ---- */

/* (1) and (5). */
static void check_role(const struct server *s)
{
    const struct cluster *core = server_core(s);

    if (is_standby(s) && core->myself->slot_count > 0)
        checker_fail(&s->scene->checker, "standby node %u owns slots", s->index);
    if (core->generation != 0 && node_is_standby(core->myself) != is_standby(s))
        checker_fail(&s->scene->checker, "node %u takes the wrong region for active in generation %" PRIu64, s->index, core->generation);
}

void audit_action(struct server *s, const struct cluster_action *a)
{
    if (a->type == CLUSTER_PERSIST && a->sync) {
        on_persist(s, a->bytes);
    } else if (a->type == CLUSTER_SEND && is_standby(s)) {
        const int type = a->bytes.data[TYPE_OFFSET] << 8 | a->bytes.data[TYPE_OFFSET + 1];

        if (type == CODEC_AUTH_REQUEST || type == CODEC_AUTH_ACK || type == CODEC_MFSTART) /* (1) */
            checker_fail(&s->scene->checker, "standby node %u takes part in a failover", s->index);
    } else if (!s->scene->regions.is_synchronous && !is_standby(s) &&
               (a->type == CLUSTER_PROMOTE || (a->type == CLUSTER_REPLICATE && s->p.master == NOBODY) || a->type == CLUSTER_SLOT_LOST)) {
        memset(generation_of(s)->shown, 0, sizeof generation_of(s)->shown); /* an asynchronous master has restarted, or lost its place */
    }
}

/* (1) */
void audit_record(struct scene *scene, unsigned node, const struct sync_record *record)
{
    const int master = scene_node_named(scene, record->members[0].node);

    for (unsigned i = 0; i < scene->layout.nodes && master != NOBODY; i++) {
        const char *id = world_node(scene->world, i)->id;

        if (regions_of(scene, i) != regions_of(scene, (unsigned)master) &&
            (sync_record_find(record, id) != NULL || sync_record_has_witness(record, id)))
            checker_fail(&scene->checker, "node %u saves a record of node %d that names node %u of the other region", node, master, i);
    }
}

/* ---- Clients ---- */

struct counter audit_shown(const struct server *s, unsigned index)
{
    return generation_of(s)->shown[index];
}

/* (5) and (6). */
static void check_writer(const struct server *s, struct generation *g)
{
    const struct audit *a = &s->scene->regions.audit;

    if (g->has_switched_over)
        checker_fail(&s->scene->checker, "node %u acknowledges a write after the switchover", s->index);
    for (const struct generation *other = a->generations; other < a->generations + a->generation_count; other++)
        if (other != g && other->parent == g->parent && other->has_served && !a->was_forced)
            checker_fail(&s->scene->checker, "the rival generations %" PRIu64 " and %" PRIu64 " have both served", other->number,
                         g->number);
    g->has_served = true;
}

void audit_reply(const struct server *s, const struct cargo_reply *reply)
{
    struct scene *scene = s->scene;
    struct generation *g = generation_of(s);
    const unsigned index = cargo_index(scene, reply->slot);
    const struct counter value = reply->value, shown = g->shown[index];

    scene->counts.replies++;
    require_keys(s, reply->slot, value, "serves");
    if (is_standby(s))
        checker_fail(&scene->checker, "standby node %u answers as a master", s->index);
    if (scene->regions.is_synchronous && /* (7) */
        (value.count < reply->at_least || !(descends(scene, value, shown) || descends(scene, shown, value))))
        checker_fail(&scene->checker, "lost write or stale read in slot %u: node %u answers with the count %u; clients have seen %u",
                     reply->slot, s->index, value.count, shown.count);
    if (scene->regions.is_synchronous ? value.count > shown.count : reply->write_began != 0)
        g->shown[index] = value;
    if (reply->write_began != 0) {
        g->served[index] = reply->write_began;
        check_writer(s, g);
    }
}

void audit_standby_read(const struct server *s, unsigned index)
{
    const slot_t slot = s->scene->cargo.slots[index].number;

    require_keys(s, slot, cargo_get(s, slot), "answers a read of");
    s->scene->regions.audit.read[index] = world_now(s->scene->world);
}

void audit_referral(const struct server *s, const char *id)
{
    const int node = scene_node_named(s->scene, id);

    if (is_standby_in(s->scene, generation_of(s), node))
        checker_fail(&s->scene->checker, "node %u sends a client to standby node %d", s->index, node);
}

static void check_discovery(const struct server *s)
{
    struct report_slots slots;
    struct report_shards shards;

    report_slots(server_core(s), &slots);
    for (size_t i = 0; i < slots.node_count; i++)
        audit_referral(s, slots.nodes[i].id);
    report_slots_free(&slots);
    report_shards(server_core(s), &shards);
    for (size_t i = 0; i < shards.node_count; i++)
        audit_referral(s, shards.nodes[i].id);
    report_shards_free(&shards);
}

/* ---- Holdings ---- */

static struct stamp greater(struct stamp a, struct stamp b)
{
    return stamp_compare(a, b) > 0 ? a : b;
}

/* (2) and (3). A prepared copy can stand in for a slot, but it may also be discarded. */
static void check_holdings(struct scene *scene, unsigned index)
{
    const struct audit *a = &scene->regions.audit;
    const slot_t slot = scene->cargo.slots[index].number;
    struct stamp held = {0}, prepared = {0};

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        if (generation_of(s) != a->newest || !is_standby(s))
            continue;
        if (stamp_in(s, &s->log, s->log.size, slot).generation != 0)
            require_keys(s, slot, cargo_get(s, slot), "holds");
        if (s->standby.prepared != NULL)
            prepared = greater(prepared, stamp_in(s, s->standby.prepared, s->standby.prepared->size, slot));
        if (stamp_in(s, &s->log, s->log.size, slot).generation != 0)
            held = greater(held, stamp_in(s, &s->log, s->log.synced, slot));
    }
    if (!a->has_lost_disk && stamp_compare(greater(held, prepared), a->newest->held[index]) < 0)
        checker_fail(&scene->checker, "the standby region has given up its newest copy of slot %u", slot);
    a->newest->held[index] = a->has_lost_disk ? (struct stamp){0} : greater(held, a->newest->held[index]);
}

void audit_turn(struct scene *scene)
{
    const msec_t now = world_now(scene->world);
    const struct server *visited = &scene->servers[now / DISCOVERY_MS % scene->layout.nodes];

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++)
        if (server_is_up(s))
            check_role(s);
    for (unsigned i = 0; i < scene->cargo.count && now % HOLDINGS_MS == 0; i++)
        check_holdings(scene, i);
    if (now % DISCOVERY_MS == 0 && server_is_up(visited) && !is_standby(visited) && !scene->grouping.on)
        check_discovery(visited);
}
