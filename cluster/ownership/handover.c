/*
 * handover.c - the decisions of an atomic migration.
 *
 * (1) One of the two owns the slots at any time, by an epoch: the source's until the claim, which has a greater one.
 * (2) Neither side takes slots while no majority hears it. A target in a minority would claim what the source's replica is being elected
 *     for, a source in a minority would take back, by a greater epoch, what the target has served since.
 */
#include "cluster/ownership/handover.h"

#include "cluster/failover/ballot.h"
#include "cluster/failover/state.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/epoch.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/ledger_rules.h"

enum {
    UNHEARD_TIMEOUTS = 3, /* x node timeout: a target that does not answer is given up */
    EPOCH_AHEAD = 8,      /* above what a claim that was not heard of may have */
};

static bool is(const struct node *n, const char *id)
{
    return n != NULL && memcmp(n->id, id, CLUSTER_ID_SIZE) == 0;
}

struct handover_owners handover_owners(const struct cluster *core, const struct handover *h)
{
    struct handover_owners o = {.current = epoch_max(core)};

    for (size_t i = 0; i < h->slot_count; i++) {
        const struct node *owner = core->owner[h->slots[i]];

        if (owner == core->myself) {
            o.mine++;
            o.epoch = owner->config_epoch;
        } else if (is(owner, h->target)) {
            o.targets++;
        } else {
            o.others++;
        }
    }
    return o;
}

bool handover_has_arrived(const struct cluster *core, const struct handover *h)
{
    const struct node *target = node_find(core, h->target);

    for (size_t i = 0; i < h->slot_count; i++)
        if (target == NULL || core->owner[h->slots[i]] == NULL || !node_same_shard(core->owner[h->slots[i]], target))
            return false;
    return true;
}

static enum handover_problem slot_problem(const struct cluster *core, const struct handover *h, slot_t slot)
{
    const enum ledger_slot state = ledger_slot_state(core, slot);

    if (!is(core->owner[slot], h->source) || state == LEDGER_LEAVING || state == LEDGER_TAKEN)
        return HANDOVER_NOT_SOURCES;
    /* Where SETSLOT MIGRATING starts an atomic move, redis-cli has sent SETSLOT IMPORTING to the target before. */
    if (core->migrating[slot] != NULL || (core->importing[slot] != NULL && !h->synchronous && core->standby_count == 0))
        return HANDOVER_OPEN;
    if (bit_get(core->dropping, slot) || bit_get(core->ownership->arriving, slot))
        return HANDOVER_DROPPING;
    return cluster_slot_keys(core, slot) > 0 ? HANDOVER_HAS_KEYS : HANDOVER_FINE;
}

enum handover_problem handover_may_arrive(const struct cluster *core, const struct handover *h, slot_t *slot)
{
    enum handover_problem problem = HANDOVER_FINE;

    *slot = 0;
    if (!is(core->myself, h->target))
        return HANDOVER_NOT_ME;
    if (!node_is_master(core->myself) || node_is_standby(core->myself))
        return HANDOVER_NO_MASTER;
    /* With slots it would be an ordinary master again, and the keys of an abandoned generation would count as the cluster's. */
    for (unsigned s = 0; s < SLOTS && core->region->displaced; s++) {
        *slot = (slot_t)s;
        if (cluster_slot_keys(core, *slot) > 0)
            return HANDOVER_HAS_KEYS;
    }
    for (size_t i = 0; i < h->slot_count && problem == HANDOVER_FINE; i++) {
        *slot = h->slots[i];
        problem = slot_problem(core, h, *slot);
    }
    return problem;
}

/* Whether this node has voted for a replica of the master, which may now lead that shard by the vote's epoch. */
static bool is_being_replaced(const struct cluster *core, const struct node *master)
{
    return ballot_epoch_of(core, master) != master->config_epoch;
}

bool handover_is_early(const struct cluster *core)
{
    return !handover_is_settled(core) || epoch_is_held(core) || state_is_starting(core);
}

bool handover_is_offering(const struct cluster *core)
{
    return epoch_is_held(core);
}

bool handover_may_take_epoch(const struct cluster *core)
{
    if (!node_is_master(core->myself) || (!state_is_heard(core) && (core->planted_bugs & CLUSTER_BUG_CLAIM_CUT_OFF) == 0))
        return false;
    return !handover_is_early(core) && !is_being_replaced(core, core->myself);
}

bool handover_may_claim(const struct cluster *core, const struct handover *h, uint64_t source_epoch)
{
    const struct node *source = node_find(core, h->source);

    if (source != NULL && (epoch_is_of_later_block(source->config_epoch, source_epoch) || is_being_replaced(core, source)))
        return false;
    if (!handover_may_take_epoch(core))
        return false;
    for (size_t i = 0; i < h->slot_count; i++)
        if ((!is(core->owner[h->slots[i]], h->source) && (core->planted_bugs & CLUSTER_BUG_CLAIM_OF_OTHERS) == 0) ||
            !bit_get(core->ownership->arriving, h->slots[i]))
            return false;
    return true;
}

bool handover_is_settled(const struct cluster *core)
{
    return core->myself->open_count == 0;
}

bool handover_reserved(const struct cluster *core, uint64_t above)
{
    return epoch_is_reserved(core, above) || (core->planted_bugs & CLUSTER_BUG_CLAIM_NOT_HEARD) != 0;
}

bool handover_may_finish(const struct cluster *core, const struct handover *h)
{
    return handover_owners(core, h).mine == h->slot_count && !is_being_replaced(core, core->myself);
}

size_t handover_successors(const struct cluster *core)
{
    size_t count = 0;

    for (size_t i = 1; i < core->node_count; i++) {
        const struct node *n = core->nodes[i];

        count += node_is_active_replica(n, core->myself) && !node_is(n, NODE_PFAIL | NODE_FAIL | NODE_NOFAILOVER) && n->repl_offset > 0 &&
                 n->out != NULL && n->out->connected;
    }
    return count;
}

bool handover_claimed(const struct cluster *core, const struct handover *h)
{
    return handover_owners(core, h).mine > 0;
}

static bool is_overdue(const struct cluster *core, msec_t since)
{
    return core->now - since > UNHEARD_TIMEOUTS * core->config.node_timeout_ms;
}

enum handover_verdict handover_judge(const struct cluster *core, const struct handover *h, msec_t *since)
{
    struct handover_owners o = handover_owners(core, h);

    if (o.targets > 0)
        return HANDOVER_CLAIMED;
    if (o.mine == 0) /* they are somebody else's, who was elected. If the target's successor has only some, its claim may yet come */
        return handover_has_arrived(core, h) ? HANDOVER_CLAIMED : HANDOVER_NOT_CLAIMED;
    if (*since == 0 || (!state_is_heard(core) && (core->planted_bugs & CLUSTER_BUG_TAKE_BACK_CUT_OFF) == 0))
        *since = core->now;
    return is_overdue(core, *since) ? HANDOVER_TAKE_BACK : HANDOVER_UNKNOWN;
}

bool handover_target_is_silent(const struct cluster *core, const struct handover *h)
{
    const struct node *target = node_find(core, h->target);

    return target == NULL || (node_is(target, NODE_PFAIL | NODE_FAIL) && node_is_silent(core, target));
}

/* A source that has become a replica retains nothing, so it goes by what its map says of the claim. */
enum handover_end handover_end_of(const struct cluster *core, const struct handover *h, const char *shard)
{
    enum handover_end end = HANDOVER_SETTLED;

    for (size_t i = 0; i < h->slot_count; i++) {
        const slot_t slot = h->slots[i];
        const struct node *owner = core->owner[slot];

        if (owner == core->myself || (owner != NULL && strcmp(owner->shard_id, shard) == 0))
            return HANDOVER_RETURNED;
        if (owner == NULL || slots_retained(core, slot) || (!node_is_master(core->myself) && bit_get(core->claimed, slot)))
            end = HANDOVER_PENDING;
    }
    return end == HANDOVER_SETTLED && !handover_has_arrived(core, h) ? HANDOVER_ELSEWHERE : end;
}

bool handover_may_take_back(const struct cluster *core, const struct handover *h)
{
    const struct handover_owners o = handover_owners(core, h);

    if (core->offered_count > o.mine && !is_overdue(core, core->ownership->offered_at))
        return false;
    return o.mine > 0 && o.targets == 0 && (state_is_heard(core) || (core->planted_bugs & CLUSTER_BUG_TAKE_BACK_CUT_OFF) != 0);
}

uint64_t handover_above(const struct handover_owners *o)
{
    return ((o->current + EPOCH_AHEAD) / EPOCH_BLOCK + 1) * EPOCH_BLOCK;
}
