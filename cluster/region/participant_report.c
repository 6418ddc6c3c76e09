/*
 * participant_report.c - what a node tells the coordinator of a promotion or switchover about itself. Nothing here changes any state.
 */
#include "base/hash.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/standing.h"
#include "cluster/group/contact.h"
#include "cluster/identity/identity_state.h"
#include "cluster/ownership/ownership_state.h"
#include "cluster/region/holder.h"
#include "cluster/region/promotion_priv.h"
#include "cluster/sync/ledger_rules.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"

enum { DEFERRAL_MS = 10000 };

msec_t participant_silence_of(const struct cluster *c, const struct node *n)
{
    if (n == NULL)
        return INT64_MAX;
    if (n == c->myself || (n->ping_sent == 0 && !node_is(n, NODE_NOADDR)))
        return 0;
    return c->now - (n->ping_sent > n->data_received ? n->ping_sent : n->data_received);
}

/* ---- Obstacles ---- */

static const struct attempt_id *other_undecided(const struct participant *p, const struct attempt_id *id)
{
    for (size_t i = p->undecided_count; i-- > 0;)
        if (!attempt_id_equal(&p->undecided[i], id))
            return &p->undecided[i];
    return NULL;
}

/* A coordinator that can be reached will soon tell the outcome. An activation that was put off may be serving (rule A7). */
static bool is_busy(const struct cluster *c, const struct attempt_id *id)
{
    const struct participant *p = participant_of(c);
    const struct attempt_id *other = other_undecided(p, id);

    if (other == NULL)
        return false;
    return !node_is_standby(c->myself) || participant_silence_of(c, node_find(c, other->coordinator)) < GONE_AFTER_MS ||
           (p->deferred_at != 0 && c->now - p->deferred_at < DEFERRAL_MS) ||
           (p->undecided_count == UNDECIDED_MAX && !participant_is_bound(c, id));
}

/* A vote that was given before the switchover could still elect a node that takes no part in it. */
static bool sees_failover(const struct cluster *c)
{
    for (size_t i = 0; i < c->node_count && node_is_voter(c->myself); i++)
        if (node_is_voter(c->nodes[i]) && ballot_is_pending(c, c->nodes[i]))
            return true;
    return c->failover->manual.end != 0;
}

/* A slot stays departing if its move ends with a restart of the source. So the marks tell whether a move is still offering one. */
static bool moves_slots(const struct cluster *c)
{
    const struct holdings *marked = holder_own(c);
    const struct ledger *ledger = ledger_of(c);

    if (c->migrating_count + c->importing_count + c->ownership->arriving_count + c->myself->open_count > 0)
        return true;
    if (!node_is_voter(c->myself))
        return false;
    return c->dropping_count > 0 || (ledger != NULL && ledger->move_count > 0) || marked->leaving_count > 0 ||
           memcmp(marked->parts[0].slots, c->myself->slots, SLOT_BYTES) != 0;
}

enum obstacle participant_obstacle(const struct cluster *c, const struct attempt_id *id)
{
    const struct attempt *own = attempt_of(c);

    if (c->disk_stalled)
        return OBSTACLE_STALLED;
    if (promotion_phase_is_running(own->phase) && !own->is_plan && strcmp(id->coordinator, c->myself->id) != 0)
        return own->phase == PROMOTION_SURVEYING ? OBSTACLE_SURVEYING : OBSTACLE_BUSY;
    if (is_busy(c, id))
        return OBSTACLE_BUSY;
    if (node_is_standby(c->myself) || c->yielded)
        return OBSTACLE_NONE;
    if (sees_failover(c))
        return OBSTACLE_FAILOVER;
    if (node_is_voter(c->myself) && (!c->ok || (sync_is_active(c) && !roster_is_leading(c))))
        return OBSTACLE_NOT_SERVING;
    return node_is_master(c->myself) && moves_slots(c) ? OBSTACLE_MOVING : OBSTACLE_NONE;
}

/* ---- The report ---- */

static bool is_heard(const struct cluster *c, const struct node *n)
{
    return participant_silence_of(c, n) < GONE_AFTER_MS ||
           (n == c->myself->master && c->repl_link_up && c->now - c->repl_heard < GONE_AFTER_MS);
}

static uint64_t own_flags(const struct cluster *c)
{
    return (node_is_voter(c->myself) ? ATTEMPT_OWNS_SLOTS : 0) | (c->repl_link_up ? ATTEMPT_STREAMS : 0) |
           (c->yielded ? ATTEMPT_YIELDED : 0) | (cluster_is_damaged(c) ? ATTEMPT_DAMAGED : 0) | (c->ok ? ATTEMPT_CLUSTER_OK : 0) |
           (holder_verdict(c)->wait == RELEASE_PREPARED ? ATTEMPT_SWITCHES_COPY : 0) |
           (cluster_is_group(c) && !contact_is_listed(c, c->myself) ? ATTEMPT_UNLISTED : 0) |
           (cluster_is_group(c) && contact_list_is_outdated(c) ? ATTEMPT_OUTDATED_LIST : 0) |
           (region_is_disowned(c) ? ATTEMPT_DISOWNED : 0) |
           (identity_has_unseen_address(c) || identity_may_have_moved(c) ? ATTEMPT_UNSEEN_ADDRESS : 0);
}

void participant_report(const struct cluster *c, const struct attempt_id *id, struct attempt_report *out)
{
    const struct attempt_id *other = other_undecided(participant_of(c), id);
    const struct node *me = c->myself;

    *out = (struct attempt_report){
        .flags = own_flags(c),
        .promised = participant_of(c)->last.generation,
        .epoch = c->current_epoch,
        .offset = c->repl_offset,
        .origin = sync_region_origin(c),
        .copy = sync_region_copy(c),
        .min_copies = (uint64_t)c->config.sync_min_copies,
        .holdings = *holder_own(c),
    };
    memcpy(out->shard, me->shard_id, sizeof out->shard);
    if (me->master != NULL)
        memcpy(out->master, me->master->id, sizeof out->master);
    if (other != NULL)
        memcpy(out->undecided, other->coordinator, sizeof out->undecided);
    if (node_is_voter(me) && sync_is_active(c))
        out->record = c->sync->own->record;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is(n, NODE_HANDSHAKE))
            continue;
        out->region_size += node_same_region(n, me);
        if (node_is_voter(n))
            out->map_digest ^= hash_sum_two(slice_str(n->id), slice_of(n->slots, SLOT_BYTES));
        if (node_is_standby(me) && !node_is_standby(n) && is_heard(c, n))
            memcpy(out->hears, n->id, sizeof out->hears);
    }
}
