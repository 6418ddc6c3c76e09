/*
 * attempt_check.c - decides from the reports whether a promotion or switchover may go on, and tells the operator why not.
 *
 * The same checks run after every round. Those after the survey only spare the cluster a useless pause. Safety rests on those after the
 * last round, when the members can no longer change what they have reported.
 */
#include <stdarg.h>
#include <stdio.h>

#include "cluster/group/contact.h"
#include "cluster/group/stranger.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/region/promotion_priv.h"

#define USE_FORCE "use FORCE (in cairn-cluster, add --force)"

enum { LAG_MAX_MS = 2000 }; /* writes are not paused for a copy that is further behind */

typedef enum attempt_verdict attempt_rule(struct cluster *c, struct attempt *a);

__attribute__((format(printf, 3, 4))) static enum attempt_verdict object(struct attempt *a, enum attempt_verdict verdict,
                                                                         const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(a->error, sizeof a->error, format, args);
    va_end(args);
    return verdict;
}

const char *attempt_name_node(struct cluster *c, const char *id)
{
    const struct node *n = node_find(c, id);

    if (n == NULL || node_host(c, n)[0] == '\0')
        return action_text(c, "%s", id);
    return action_text(c, "%s:%u", node_host(c, n), node_base_port(c, n));
}

const char *attempt_describe_obstacle(struct cluster *c, const struct attempt_peer *p)
{
    static const char *const texts[OBSTACLES] = {
        [OBSTACLE_NONE] = "is ready",
        [OBSTACLE_SURVEYING] = "is beginning another promotion or switchover",
        [OBSTACLE_BUSY] = "takes part in another promotion or switchover. CLUSTER REGION STATUS on that node names its coordinator",
        [OBSTACLE_LEFT] = "has left this attempt after a restart or a timeout, or has joined a later one",
        [OBSTACLE_STALLED] = "has a stalled disk",
        [OBSTACLE_FAILOVER] = "reports a failover in progress",
        [OBSTACLE_MOVING] = "is moving slots. Wait for the move to finish, or cancel it",
        [OBSTACLE_NOT_SERVING] = "is a master that does not serve at present",
        [OBSTACLE_WRITTEN] = "has changed its data during the pause",
    };

    return action_text(c, "TRYAGAIN Node %s %s", attempt_name_node(c, p->id), texts[p->report.obstacle]);
}

static bool has_flag(const struct attempt_peer *p, enum attempt_flag flag)
{
    return p != NULL && (p->report.flags & flag) != 0;
}

static bool is_member(const struct attempt *a, const char *id)
{
    const struct attempt_peer *p = attempt_find_peer(a, id);

    return p != NULL && p->is_member;
}

/* ---- Both kinds ---- */

struct attendance {
    uint64_t members, size;
};

/* While a node is joining, the members know different numbers of nodes. The greatest one counts. */
static struct attendance attendance_of(const struct attempt *a, bool of_standby)
{
    struct attendance at = {0};
    uint64_t reported = 0;

    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++) {
        if (p->is_standby != of_standby)
            continue;
        at.size++;
        at.members += p->is_member;
        if (p->is_member && p->report.region_size > reported)
            reported = p->report.region_size;
    }
    at.size = reported > at.size ? reported : at.size;
    return at;
}

bool attempt_has_majority(const struct attempt *a, bool of_standby)
{
    const struct attendance at = attendance_of(a, of_standby);

    return at.members > at.size / 2;
}

static enum attempt_verdict nobody_is_disowned(struct cluster *c, struct attempt *a)
{
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        if (has_flag(p, ATTEMPT_DISOWNED))
            return object(a, ATTEMPT_REFUSE,
                          "ERR Node %s has the data of a promoted region that its own region has removed. Stop it, and empty its directory",
                          attempt_name_node(c, p->id));
    return ATTEMPT_GO;
}

/* Of two nodes that survey at the same time, the one with the smaller id goes on. */
static enum attempt_verdict nobody_objects(struct cluster *c, struct attempt *a)
{
    enum attempt_verdict verdict = ATTEMPT_GO;

    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count && verdict != ATTEMPT_REFUSE; p++) {
        const bool gives_way = p->report.obstacle == OBSTACLE_SURVEYING && strcmp(p->id, c->myself->id) < 0;

        if ((p->is_member || p == a->peers) && p->report.obstacle != OBSTACLE_NONE)
            verdict = object(a, gives_way ? ATTEMPT_REFUSE : ATTEMPT_RETRY, "%s", attempt_describe_obstacle(c, p));
    }
    return verdict;
}

/* A running standby node of a group takes no part in the attempt of a node that it does not list. */
static const struct contact *unaware_standby_node(const struct cluster *c)
{
    for (unsigned i = 0; cluster_is_group(c) && i < c->group->contact_count; i++) {
        const struct contact *k = &c->group->contacts[i];

        if (k->listed && k->state == CONTACT_ANSWERS && contact_is_standby(c, k) && group_includes(c, &k->hello) &&
            k->hello.list != c->group->list && !contact_is_listed_by(&k->hello, c->myself))
            return k;
    }
    return NULL;
}

static enum attempt_verdict standby_has_majority(struct cluster *c, struct attempt *a)
{
    const struct attendance at = attendance_of(a, true);
    const char *remedy = !a->is_switchover     ? USE_FORCE " if you are sure that they are down"
                         : cluster_is_group(c) ? "remove them from group-nodes"
                                               : "remove them from the cluster";
    const struct contact *unaware = unaware_standby_node(c);
    char text[GROUP_ADDRESS_TEXT_SIZE];

    if (a->force || attempt_has_majority(a, true))
        return ATTEMPT_GO;
    if (unaware != NULL)
        return object(a, ATTEMPT_REFUSE,
                      "ERR No majority of region %s takes part. The node %s is running, but its group-nodes lacks this node. Give it this "
                      "node's list with CONFIG SET group-nodes",
                      a->region, group_address_text(&unaware->address, text));
    return object(a, ATTEMPT_REFUSE,
                  "ERR Only %llu of the %llu nodes of region %s answer, which is no majority. Bring the others back, or %s",
                  (unsigned long long)at.members, (unsigned long long)at.size, a->region, remedy);
}

/* Rule A7. */
static enum attempt_verdict earlier_attempts_are_harmless(struct cluster *c, struct attempt *a)
{
    const struct attendance at = attendance_of(a, true);

    if (!a->is_switchover && (a->force || at.members == at.size))
        return ATTEMPT_GO;
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        if (p->is_member && p->report.undecided[0] != '\0')
            return object(a, ATTEMPT_REFUSE, "ERR The outcome of an earlier attempt by node %s is unknown. %s",
                          attempt_name_node(c, p->report.undecided),
                          a->is_switchover ? "Start that node, or send CLUSTER REGION ABORT FORCE to a standby node if it is gone for good"
                                           : "Standby nodes that do not answer may be serving already. Bring them back, or " USE_FORCE
                                             " if you are sure that they are down");
    return ATTEMPT_GO;
}

/* ---- Promotion ---- */

/* Rule A2. A node that has yielded does not serve, so it is no reason to refuse. */
static enum attempt_verdict active_region_is_gone(struct cluster *c, struct attempt *a)
{
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        if (!p->is_standby && p->has_report && !has_flag(p, ATTEMPT_YIELDED))
            return object(a, ATTEMPT_REFUSE,
                          "ERR The active region %s is reachable: node %s answers%s stop all its remaining nodes, then promote",
                          region_active(c), attempt_name_node(c, p->id),
                          has_flag(p, ATTEMPT_CLUSTER_OK) ? ". Use a switchover. If too little of that region is left for one,"
                                                          : ", but does not serve. Either repair that region, or");
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++) {
        const char *heard = p->is_member ? p->report.hears : "";

        if (!p->is_standby && participant_silence_of(c, node_find(c, p->id)) < GONE_AFTER_MS)
            heard = p->id;
        if (heard[0] != '\0' && !has_flag(attempt_find_peer(a, heard), ATTEMPT_YIELDED))
            return object(a, ATTEMPT_RETRY,
                          "ERR The active region %s is reachable: node %s still hears node %s. Use a switchover, or stop all its "
                          "remaining nodes, then promote",
                          region_active(c), attempt_name_node(c, p->is_standby ? p->id : c->myself->id), attempt_name_node(c, heard));
    }
    return ATTEMPT_GO;
}

/* Rule A9. The attempt asks only the nodes that its coordinator knows, so the lists of the other members do not matter. */
static enum attempt_verdict coordinator_knows_its_group(struct cluster *c, struct attempt *a)
{
    enum attempt_verdict verdict = ATTEMPT_GO;
    struct buf text = {0};

    if (cluster_is_group(c) && stranger_describe(c, &text))
        verdict =
            object(a, ATTEMPT_REFUSE, "ERR %.*s FORCE does not override this. %s. Stop those that are no longer in the group",
                   (int)text.size, (const char *)text.data,
                   stranger_can_promote(c) ? "Promote a standby node among them instead, or give this node their group-nodes"
                                           : "If they serve, name this node in cairn-cluster add. Otherwise give it their group-nodes");
    buf_free(&text);
    return verdict;
}

/* Rule A9. While the active region answers, a promotion of removed nodes is a way to make a separate group. */
static enum attempt_verdict coordinator_is_not_removed(struct cluster *c, struct attempt *a)
{
    const bool has_majority = attempt_has_majority(a, true);
    const struct contact *remover = NULL;
    char text[GROUP_ADDRESS_TEXT_SIZE];

    if (!cluster_is_group(c) || (a->force && has_majority))
        return ATTEMPT_GO;
    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++) {
        if (k->state != CONTACT_ANSWERS || !stranger_is_removed_by(c, k))
            continue;
        if (!contact_is_standby(c, k) || (k->hello.flags & HELLO_SERVES) != 0)
            return ATTEMPT_GO;
        remover = k;
    }
    if (remover == NULL)
        return ATTEMPT_GO;
    return object(a, ATTEMPT_REFUSE,
                  "ERR This node has been removed from its group, as the standby node %s reports. Promote that node instead. If its "
                  "group-nodes is outdated, %s",
                  group_address_text(&remover->address, text), has_majority ? USE_FORCE : "correct that list, or stop that node");
}

/* Rule A8. One member at a known address is enough, because the others have been checked against it. */
bool attempt_may_promote_clones(const struct attempt *a)
{
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        if (p->is_standby && p->is_member && !has_flag(p, ATTEMPT_UNSEEN_ADDRESS))
            return false;
    return !a->is_switchover && !a->is_rehearsal;
}

static enum attempt_verdict members_are_no_clones(struct cluster *c, struct attempt *a)
{
    if (a->force || !attempt_may_promote_clones(a) || region_has_bug(c, REGION_BUG_CLONES_PROMOTED))
        return ATTEMPT_GO;
    return object(a, identity_may_have_moved(c) ? ATTEMPT_RETRY : ATTEMPT_REFUSE,
                  "ERR The active region has never seen these nodes at their present addresses, so they may be clones of the standby. A "
                  "promotion of clones stops production when they reach it. For a test, use a rehearsal. If the standby has really "
                  "moved, " USE_FORCE);
}

static enum attempt_verdict every_slot_has_a_copy(struct cluster *c, struct attempt *a)
{
    if (a->missing_count == 0)
        return ATTEMPT_GO;
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        if (p->is_member && has_flag(p, ATTEMPT_SWITCHES_COPY))
            return object(a, ATTEMPT_RETRY, "TRYAGAIN Node %s is about to switch to a new copy of its data", attempt_name_node(c, p->id));
    return object(
        a, ATTEMPT_REFUSE, "ERR No standby node that answers has a complete copy of %s. Start the nodes that have one, or restore a backup",
        cluster_is_group(c) ? "the data" : action_text(c, "%u slots, beginning with slot %u", a->missing_count, a->first_missing));
}

/* ---- Switchover ---- */

static enum attempt_verdict every_node_has_a_region(struct cluster *c, struct attempt *a)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->region[0] == '\0' && !node_is(c->nodes[i], NODE_HANDSHAKE | NODE_STANDBY))
            return object(a, ATTEMPT_REFUSE, "ERR Node %s has no region. Set the directive region there, or remove the node",
                          attempt_name_node(c, c->nodes[i]->id));
    return ATTEMPT_GO;
}

/* Rule A5: no node outside the attempt is a master, or can become one. */
static enum attempt_verdict all_writers_take_part(struct cluster *c, struct attempt *a)
{
    if (!attempt_has_majority(a, false))
        return object(a, ATTEMPT_REFUSE,
                      "ERR No majority of the active region %s answers. Either repair that region, or stop all its remaining nodes and "
                      "promote the standby",
                      region_active(c));
    for (size_t i = 0; i < c->node_count; i++)
        if (node_is_voter(c->nodes[i]) && !is_member(a, c->nodes[i]->id))
            return object(a, ATTEMPT_RETRY,
                          "TRYAGAIN Master %s does not answer. Wait for its failover, or stop the whole region and promote the standby",
                          attempt_name_node(c, c->nodes[i]->id));
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++) {
        if (p->is_standby || !p->is_member)
            continue;
        if (p->report.map_digest != a->peers[0].report.map_digest)
            return object(a, ATTEMPT_RETRY, "TRYAGAIN Node %s has another slot map, because of a failover or a slot move",
                          attempt_name_node(c, p->id));
        for (unsigned i = 0; i < p->report.record.member_count; i++)
            if (!is_member(a, p->report.record.members[i].node))
                return object(a, ATTEMPT_RETRY, "TRYAGAIN Node %s is in an in-sync set and does not answer",
                              attempt_name_node(c, p->report.record.members[i].node));
    }
    return ATTEMPT_GO;
}

static enum attempt_verdict standby_has_caught_up(struct cluster *c, struct attempt *a)
{
    const struct node *owner = c->owner[a->first_missing];

    if (a->missing_count == 0)
        return ATTEMPT_GO;
    if (owner == NULL)
        return object(a, ATTEMPT_RETRY, "TRYAGAIN Slot %u has no owner", a->first_missing);
    return object(a, ATTEMPT_RETRY, "TRYAGAIN Master %s has no standby copy that is complete, connected and less than %d seconds behind",
                  attempt_name_node(c, owner->id), LAG_MAX_MS / 1000);
}

/* New masters that do not know each other would each see only their own slots. */
static enum attempt_verdict standby_knows_itself(struct cluster *c, struct attempt *a)
{
    const uint64_t members = attendance_of(a, true).members;

    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count && !cluster_is_group(c); p++)
        if (p->is_standby && p->is_member && p->report.region_size < members)
            return object(a, ATTEMPT_RETRY, "TRYAGAIN Node %s does not know all nodes of region %s yet", attempt_name_node(c, p->id),
                          a->region);
    return ATTEMPT_GO;
}

static enum attempt_verdict standby_could_serve(struct cluster *c, struct attempt *a)
{
    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        if (p->is_standby && p->is_member && has_flag(p, ATTEMPT_UNLISTED))
            return object(a, ATTEMPT_REFUSE, "ERR Node %s could not serve: it is not in its own group-nodes. Give it the list of the group",
                          attempt_name_node(c, p->id));
    for (size_t i = 0; i < a->activation.shard_count; i++) {
        const struct activation_shard *shard = &a->activation.shards[i];
        const struct attempt_peer *master = attempt_find_peer(a, shard->master);
        const unsigned needed = (unsigned)master->report.min_copies, copies = attempt_plan_copies(a, shard);

        if (has_flag(master, ATTEMPT_OUTDATED_LIST))
            return object(a, ATTEMPT_RETRY,
                          "TRYAGAIN Node %s would leave out a member that its group-nodes lacks. Name that node in cairn-cluster add",
                          attempt_name_node(c, master->id));
        if (shard->origin != 0 && copies < needed && slot_mask_count(shard->slots) > 0)
            return object(a, ATTEMPT_REFUSE,
                          "ERR Node %s could not serve: it has sync-min-copies %u, and region %s has only %u for its shard. Add standby "
                          "nodes, or lower that directive there",
                          attempt_name_node(c, shard->master), needed, a->region, copies);
    }
    return ATTEMPT_GO;
}

/* Lag is judged without comparing clocks: a copy must reach the offset that its master reported a short time ago. */
static void renew_goals(const struct cluster *c, struct attempt *a)
{
    if (a->phase != PROMOTION_SURVEYING || (a->goals_at != 0 && c->now - a->goals_at < LAG_MAX_MS))
        return;
    a->goals_at = c->now;
    for (size_t i = 0; i < a->peer_count; i++)
        a->peers[i].goal = a->peers[i].report.offset;
}

static bool can_succeed_master(const struct cluster *c, const struct attempt *a, const struct attempt_peer *p)
{
    const struct attempt_peer *master = attempt_find_peer(a, p->report.master);
    const struct holdings *held = &p->report.holdings;

    if (!has_flag(master, ATTEMPT_OWNS_SLOTS) || !master->is_member || has_flag(p, ATTEMPT_DAMAGED) ||
        p->report.origin != master->report.origin || !holdings_same_slots(held, &master->report.holdings))
        return false;
    if (a->phase < PROMOTION_PREPARING)
        return has_flag(p, ATTEMPT_STREAMS) && p->report.offset >= master->goal;
    if (region_has_bug(c, REGION_BUG_NO_CATCH_UP))
        return true;
    /* The stamp tells this log from an abandoned branch of the same length. */
    return p->is_candidate && p->report.offset == master->report.offset &&
           stamp_compare(holdings_newest(held), holdings_newest(&master->report.holdings)) >= 0;
}

enum attempt_verdict attempt_check(struct cluster *c, struct attempt *a)
{
    static attempt_rule *const promotion[] = {
        nobody_is_disowned,    active_region_is_gone, coordinator_knows_its_group,   coordinator_is_not_removed, nobody_objects,
        members_are_no_clones, standby_has_majority,  earlier_attempts_are_harmless, every_slot_has_a_copy,      NULL,
    };
    static attempt_rule *const switchover[] = {
        every_node_has_a_region, all_writers_take_part,         nobody_objects,
        standby_has_majority,    earlier_attempts_are_harmless, standby_knows_itself,
        standby_has_caught_up,   standby_could_serve,           NULL,
    };
    enum attempt_verdict verdict = ATTEMPT_GO;

    renew_goals(c, a);
    for (struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        p->is_candidate = p->is_standby && p->is_member && (!a->is_switchover || can_succeed_master(c, a, p));
    attempt_plan(c, a);
    a->error[0] = '\0';
    for (attempt_rule *const *rule = a->is_switchover ? switchover : promotion; *rule != NULL && verdict == ATTEMPT_GO; rule++)
        verdict = (*rule)(c, a);
    return verdict;
}
