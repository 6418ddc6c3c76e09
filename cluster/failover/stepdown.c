/*
 * stepdown.c - choosing the replica that takes over, and asking it.
 *
 * (1) A master that has all its data asks for a planned failover, which loses no write. One that has lost data asks for a forced one,
 *     and only a replica whose offset is beyond its own.
 * (2) A master that has lost data serves again only if no replica has more: it has none, or all of them answer and say so. A replica that
 *     is down may hold the only copy, so the master waits for it, or for the operator.
 * (3) In a synchronous shard only members are asked, and the record alone settles a loss (sync_role.c).
 * (4) A standby node is never asked. It counts for rule 2 unless an active replica has kept its data, because it then has the only copy.
 */
#include "cluster/failover/stepdown.h"

#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/failover/election.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/resign.h"
#include "cluster/failover/standing.h"
#include "cluster/identity/self_check.h"
#include "cluster/identity/successor.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/region/standby.h"
#include "cluster/sync/quorum.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"

enum {
    ASK_AGAIN_MS = 1000,
    AFTER_FAILURE_MS = 30000, /* a planned failover that fails holds writes for seconds */
    /* A replica that has just started reports offset 0 until it has tried to reach its master, which it does once a second. */
    REPORT_WAIT_MIN_MS = 5000,
};

static bool is_my_replica(const struct cluster *c, const struct node *n)
{
    return node_is_active_replica(n, c->myself);
}

/* A replica that is incomplete or damaged reports offset 0. So does a member of a new group until its next PING. */
static bool has_copy(const struct cluster *c, const struct node *n)
{
    bool is_complete = n->repl_offset > 0 || c->group != NULL || (sync_is_active(c) && c->repl_offset == 0);

    return is_my_replica(c, n) && link_peer_answers(n) && !node_is(n, NODE_NOFAILOVER) && is_complete && sync_is_electable(c, n);
}

bool stepdown_is_successor(const struct cluster *c, const struct node *n)
{
    return has_copy(c, n) && diagnosis_of(c, n) == 0;
}

typedef bool candidate_test(const struct cluster *c, const struct node *n);

/* The candidate with the newest data; NULL if there is none. */
static struct node *best_candidate(const struct cluster *c, candidate_test *is_candidate)
{
    struct node *best = NULL;

    for (size_t i = 1; i < c->node_count; i++)
        if (is_candidate(c, c->nodes[i]) && (best == NULL || c->nodes[i]->repl_offset > best->repl_offset))
            best = c->nodes[i];
    return best;
}

static unsigned count_candidates(const struct cluster *c, candidate_test *is_candidate)
{
    unsigned count = 0;

    for (size_t i = 1; i < c->node_count; i++)
        count += is_candidate(c, c->nodes[i]);
    return count;
}

/* The best one first, then all in turn: a Redis or an older version does not react. Only a master that stops asks sick ones. */
static struct node *next_candidate(const struct cluster *c)
{
    bool takes_any = c->failover->stepdown.leaving && count_candidates(c, stepdown_is_successor) == 0;
    candidate_test *is_candidate = takes_any ? has_copy : stepdown_is_successor;
    unsigned count = count_candidates(c, is_candidate), turn;

    if (c->failover->stepdown.asked == 0 || count == 0)
        return best_candidate(c, is_candidate);
    turn = c->failover->stepdown.asked % count;
    for (size_t i = 1; i < c->node_count; i++)
        if (is_candidate(c, c->nodes[i]) && turn-- == 0)
            return c->nodes[i];
    return NULL;
}

static bool reaches_quorum(const struct cluster *c)
{
    unsigned voters = quorum_counts(c, c->myself);

    for (size_t i = 1; i < c->node_count; i++)
        voters += quorum_counts(c, c->nodes[i]) && link_peer_answers(c->nodes[i]);
    return voters >= quorum_size(c);
}

static void ask(struct cluster *c, struct node *replica, unsigned mflags, const char *reason)
{
    struct stepdown *s = &c->failover->stepdown;

    if (replica == NULL || c->now < s->ask_at || !reaches_quorum(c) || !message_send_plain(c, replica, CODEC_MFSTART, mflags))
        return;
    s->ask_at = c->now + ASK_AGAIN_MS;
    if ((s->asked & (s->asked + 1)) == 0) /* ever more rarely */
        action_log(c, LOG_WARNING, "Asking replica %.40s to take over, because this master %s", replica->id, reason);
    s->asked++;
}

const char *stepdown_hand_over(struct cluster *c, struct node *replica, const char *reason)
{
    if (replica == NULL)
        replica = best_candidate(c, stepdown_is_successor);
    if (!node_is_voter(c->myself) || c->failover->stepdown.lost)
        return "this node is not a serving master";
    if (c->failover->manual.end != 0 || resign_is_fenced(c))
        return "a failover is already in progress";
    if (replica == NULL || !stepdown_is_successor(c, replica))
        return "no healthy replica with a complete copy can be reached";
    if (!reaches_quorum(c) || !message_send_plain(c, replica, CODEC_MFSTART, 0))
        return "no majority can be reached";
    action_log(c, LOG_WARNING, "Asking replica %.40s to take over, because this master %s", replica->id, reason);
    return NULL;
}

bool cluster_can_step_down(const struct cluster *c)
{
    if (!node_is_voter(c->myself) || !reaches_quorum(c))
        return false;
    for (size_t i = 1; i < c->node_count; i++) { /* not only candidates: the offset of one that has just started may be on its way */
        const struct node *n = c->nodes[i];

        if (is_my_replica(c, n) && n->out != NULL && n->out->connected && !node_is(n, NODE_NOFAILOVER) && sync_is_electable(c, n))
            return true;
    }
    return false;
}

bool cluster_has_successor(const struct cluster *c)
{
    if (c->myself->replica_count == 0)
        return false;
    if (node_voters(c) == 1 && quorum_record(c, c->myself) == NULL) /* nobody else could elect one */
        return false;
    for (size_t i = 1; i < c->node_count && node_is_voter(c->myself); i++)
        if (is_my_replica(c, c->nodes[i]) && !node_is(c->nodes[i], NODE_NOFAILOVER) && sync_is_electable(c, c->nodes[i]))
            return true;
    return false;
}

/* ---- Lost data ---- */

static void adopt_copy(struct cluster *c)
{
    c->failover->stepdown.lost = false;
    c->failover->stepdown.copy_id = c->failover->stepdown.found_copy_id;
    c->state_due = true;
    cluster_changed_durable(c);
    cluster_map_changed(c);
}

void stepdown_open(struct cluster *c, const struct cluster_options *options)
{
    struct stepdown *s = &c->failover->stepdown;

    s->found_copy_id = options->copy_id;
    if (options->copy_id == 0 || options->copy_id == s->copy_id)
        return;
    /* The nodes.conf of an older version or of a restored backup has no id. Then only an empty log is suspect. */
    if (s->copy_id != 0)
        s->found_other_copy = node_is_master(c->myself) || options->no_history;
    else
        s->found_other_copy = node_is_voter(c->myself) && options->no_history;
    s->lost = s->found_other_copy && node_is_voter(c->myself) &&
              (c->myself->replica_count + standby_copies(c) > 0 || c->identity->is_rolled_back);
    if (!s->lost)
        adopt_copy(c);
}

void stepdown_note_loss(struct cluster *c)
{
    struct stepdown *s = &c->failover->stepdown;

    s->lost = true;
    s->copy_id = s->found_copy_id == 1 ? 2 : 1; /* any other id makes a restart find the loss again */
}

bool cluster_found_other_copy(const struct cluster *c)
{
    return c->failover->stepdown.found_other_copy;
}

bool cluster_data_lost(const struct cluster *c)
{
    return identity_is_copy(c) || ((c->failover->stepdown.lost || c->identity->has_successor) && node_is_voter(c->myself));
}

bool stepdown_accept_loss(struct cluster *c)
{
    if (!cluster_data_lost(c))
        return false;
    action_log(c, LOG_WARNING, "Serving my slots with the data that is left (user request). Replicas will copy it.");
    action_add(c, CLUSTER_LOSS_ACCEPTED);
    self_check_overrule(c);
    adopt_copy(c);
    return true;
}

struct survey {
    unsigned down, unreported, ahead; /* replicas */
};

/* The keys that have expired since a snapshot make the log longer, but the data no newer. */
static uint64_t own_offset(const struct cluster *c)
{
    return c->identity->is_rolled_back || c->identity->keeps_found ? c->identity->found.log_position : c->repl_offset;
}

/* A standby node that has restarted reports offset 0 until its master accepts it, but its identity note has the end of its log. */
static uint64_t offset_of(const struct node *n)
{
    return node_is_standby(n) && n->repl_offset == 0 ? n->identity.note.log_end : n->repl_offset;
}

/* The nodes.conf of a master that was rolled back may be older than a replica's attachment, and gossip does not name a replica's master. */
static bool may_be_forgotten_replica(const struct cluster *c, const struct node *n)
{
    return c->identity->is_rolled_back && !link_peer_answers(n) && n->master == NULL && n->slot_count == 0 &&
           !node_is(n, NODE_HANDSHAKE | NODE_NOADDR | NODE_STANDBY);
}

static struct survey survey_replicas(const struct cluster *c, bool of_standby, uint64_t offset)
{
    struct survey all = {0};

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (of_standby ? !standby_is_copy(c, n) : !is_my_replica(c, n) && !may_be_forgotten_replica(c, n))
            continue;
        all.down += !link_peer_answers(n);
        all.unreported += link_peer_answers(n) && offset_of(n) == 0;
        all.ahead += link_peer_answers(n) && offset_of(n) > offset;
    }
    return all;
}

/* Whether a replica may still turn out to have newer data than those that have reported. */
static bool awaits_report(const struct cluster *c, msec_t since)
{
    msec_t wait_ms = c->config.node_timeout_ms > REPORT_WAIT_MIN_MS ? c->config.node_timeout_ms : REPORT_WAIT_MIN_MS;

    return c->now - since < wait_ms;
}

/* A replica that has been rolled back stays unconfirmed until it has caught up. */
static bool has_kept_data(const struct cluster *c, const struct node *n)
{
    const struct identity_note *note = &n->identity.note;

    return is_my_replica(c, n) && link_peer_answers(n) && n->repl_offset > 0 && (note->run == 0 || (note->flags & IDENTITY_CONFIRMED) != 0);
}

/* Rule 4. */
static bool awaits_standby(struct cluster *c, const struct node *best)
{
    struct stepdown *s = &c->failover->stepdown;
    const uint64_t offset = best != NULL && best->repl_offset > own_offset(c) ? best->repl_offset : own_offset(c);
    const struct survey standby = survey_replicas(c, true, offset);
    const bool is_early = awaits_report(c, c->myself->created);

    if (count_candidates(c, has_kept_data) > 0)
        return false;
    if (standby.down + standby.ahead > 0 && !is_early && !s->has_named_standby) {
        s->has_named_standby = true;
        action_log(c, LOG_WARNING,
                   "The standby may have the only complete copy of this shard. To use it, stop the nodes of this region and run "
                   "cairn-cluster promote. To give that data up, send this master CLUSTER FAILOVER TAKEOVER");
    }
    return standby.down + standby.ahead > 0 || (standby.unreported > 0 && is_early);
}

static void settle_loss(struct cluster *c)
{
    struct stepdown *s = &c->failover->stepdown;
    struct survey replicas = survey_replicas(c, false, own_offset(c));
    struct node *best = best_candidate(c, has_copy);

    if (replicas.down > 0)
        s->all_up_at = 0;
    else if (s->all_up_at == 0)
        s->all_up_at = c->now;
    if (awaits_standby(c, best))
        return;
    if (replicas.ahead > 0) {
        bool all_reported = replicas.down + replicas.unreported == 0;

        if (best != NULL && best->repl_offset > own_offset(c) && (all_reported || !awaits_report(c, c->myself->created)))
            ask(c, best, CODEC_MFLAG_FORCE_ACK, "has lost data");
    } else if (replicas.down == 0 && (replicas.unreported == 0 || !awaits_report(c, s->all_up_at)) && self_check_may_accept_loss(c)) {
        action_log(c, LOG_WARNING, "No replica has more data than this master. Serving my slots with the data that is left.");
        c->identity->has_accepted_rollback = c->identity->is_rolled_back;
        adopt_copy(c);
    }
}

/* ---- Events ---- */

void stepdown_on_replication(struct cluster *c, const struct cluster_replication *r)
{
    struct stepdown *s = &c->failover->stepdown;

    if ((r->leaving && !s->leaving) || !node_is_voter(c->myself))
        s->ask_at = s->asked = 0;
    s->leaving = r->leaving;
    if (s->lost && !node_is_voter(c->myself)) {
        adopt_copy(c);
    } else if (s->lost) {
        if (!sync_is_active(c))
            settle_loss(c);
    } else if (!identity_may_act(c)) {
        ask(c, successor_to_ask(c), CODEC_MFLAG_FORCE_ACK, "has lost the end of its log, which that replica has");
    } else if (node_is_voter(c->myself) && (s->leaving || (cluster_is_damaged(c) && (node_sickness(c->myself) & HEALTH_STALLED) == 0))) {
        if (c->failover->manual.end != 0)
            s->ask_at = c->now + (s->leaving ? 0 : AFTER_FAILURE_MS);
        else
            ask(c, next_candidate(c), 0, s->leaving ? "is stopping" : "has damaged files");
    }
}

void stepdown_on_request(struct cluster *c, const struct codec_header *h)
{
    bool able = sync_is_active(c) ? sync_role_may_take_over(c) : c->repl_whole && !cluster_is_damaged(c) && !c->config.replica_no_failover;

    if (!able || election_is_barred(c) || c->failover->manual.end != 0)
        return;
    action_log(c, LOG_NOTICE, "The master has asked this replica to take over.");
    if ((h->mflags & CODEC_MFLAG_FORCE_ACK) == 0)
        manual_begin(c, MANUAL_PLANNED);
    else /* A member needs only the term. Two masters that both ask to be replaced would void each other's votes for ever (ballot.h). */
        manual_begin(c, sync_is_active(c) ? MANUAL_TAKEOVER : MANUAL_FORCE);
}
