/*
 * roster.c - the changes of the record.
 *
 * (1) One change at a time: the next record is proposed only when the last one is stored.
 * (2) The master waits for everybody who is in the stored record, is in the proposed one, or may be put into the next one.
 * (3) A member is dropped only after a majority of the witnesses has answered a request that is newer than the reason for the drop. A
 *     master that can send but not receive would otherwise disqualify its successor.
 * (4) No other change is proposed unless a majority of the new record's witnesses is reachable, because a change that cannot be stored
 *     blocks all later ones.
 * (5) A node acts on a record that is marked off as soon as it sees one, stored or not. So a set that is on is first marked stopping.
 *     Once that is stored, no later term can be on.
 * (6) The exception to (4) is a list of witnesses that has lost its majority. The members then repair it: a change also counts as stored
 *     when every member of the old and the new record has it, because no node is left that could stand with the old one.
 */
#include "cluster/sync/roster.h"

#include "cluster/failover/diagnosis.h"
#include "cluster/group/membership.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"
#include "cluster/sync/witness_choice.h"

enum { STEER_LARGE_MS = 1000 };

/* ---- Lists of members ---- */

static bool list_has(const struct sync_member *list, unsigned count, const struct sync_member *m)
{
    for (unsigned i = 0; i < count; i++)
        if (sync_member_equal(&list[i], m))
            return true;
    return false;
}

static void list_remove(struct sync_member *list, unsigned *count, const struct sync_member *m)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < *count; i++)
        if (!sync_member_equal(&list[i], m))
            list[kept++] = list[i];
    *count = kept;
}

static void wait_for(struct sync_view *view, const struct sync_member *list, unsigned count)
{
    for (unsigned i = 0; i < count && view->wait_count < SYNC_WAITS_MAX; i++)
        if (!sync_member_equal(&list[i], &view->self) && !list_has(view->waits, view->wait_count, &list[i]))
            view->waits[view->wait_count++] = list[i];
}

void roster_waits(const struct cluster *c, struct sync_view *view)
{
    const struct roster *r = &c->sync->roster;
    const struct sync_record *proposed = &c->sync->own->record;

    if (!sync_has_bug(c, SYNC_BUG_DROP_EARLY))
        wait_for(view, r->stored.members, r->stored.member_count);
    if (sync_has_bug(c, SYNC_BUG_JOIN_LATE))
        return;
    wait_for(view, proposed->members, proposed->member_count);
    wait_for(view, r->joining, r->joining_count);
}

/* ---- Requests ---- */

/* Why the node may not be a member; NULL if it may. */
static const char *objection(const struct cluster *c, const struct sync_member *m)
{
    const struct node *n = node_find(c, m->node);

    if (n == NULL || n == c->myself || node_is(n, NODE_HANDSHAKE))
        return "it is not a known node";
    if (node_is_standby(n))
        return "it is in the standby region";
    if (node_is(n, NODE_FAIL))
        return "it has failed";
    if (diagnosis_is_stalled_alone(c, n))
        return "its log has stalled";
    if (node_is(n, NODE_NOFAILOVER))
        return "it has cluster-replica-no-failover set";
    if (cluster_is_group(c) && membership_has_ended(c, n))
        return "it is no longer in the group";
    return NULL;
}

const char *roster_join(struct cluster *c, const struct sync_member *m)
{
    struct roster *r = &c->sync->roster;
    const struct sync_record *record = &c->sync->own->record;
    bool replaces = sync_record_find(record, m->node) != NULL;
    const char *why = objection(c, m);

    list_remove(r->lagging, &r->lagging_count, m);
    if (sync_record_has(record, m) || list_has(r->joining, r->joining_count, m))
        return NULL;
    if (why != NULL)
        return why;
    if (sync_record_has(&r->stored, m)) /* it has not shown that it has caught up, only that it is no longer late */
        return "it is being dropped";
    if (r->joining_count + (replaces ? 0 : record->member_count) >= SYNC_MEMBERS_MAX)
        return "the in-sync set is full";
    r->joining[r->joining_count++] = *m;
    return NULL;
}

void roster_drop(struct cluster *c, const struct sync_member *m)
{
    struct roster *r = &c->sync->roster;

    list_remove(r->joining, &r->joining_count, m);
    if (sync_record_has(&c->sync->own->record, m) && !list_has(r->lagging, r->lagging_count, m))
        r->lagging[r->lagging_count++] = *m;
}

/* ---- Proposing ---- */

static void propose(struct cluster *c, const struct sync_record *record)
{
    struct roster *r = &c->sync->roster;

    c->sync->own->record = c->sync->term.basis = *record;
    cluster_changed_durable(c);
    for (unsigned i = r->lagging_count; i-- > 0;)
        if (!sync_record_has(record, &r->lagging[i]))
            r->lagging[i] = r->lagging[--r->lagging_count];
    r->confirming |= r->contested;
    r->contested = false;
    r->steer_at = 0;
    round_store(c);
}

void roster_begin(struct cluster *c, const struct sync_record *first)
{
    propose(c, first);
    if (sync_has_bug(c, SYNC_BUG_NO_FIRST_RECORD))
        c->sync->roster.stored = *first;
}

void roster_dissolve(struct cluster *c)
{
    struct sync_record next = c->sync->own->record;

    next.serial++;
    next.mark = SYNC_OFF;
    propose(c, &next);
    round_send(c);
}

/* The member that should leave the set now; NULL if there is none. */
static const struct sync_member *due_to_drop(const struct cluster *c, const char **why)
{
    const struct roster *r = &c->sync->roster;
    const struct sync_record *record = &c->sync->own->record;

    if ((int)record->member_count <= c->config.sync_min_copies && !sync_has_bug(c, SYNC_BUG_BELOW_MINIMUM))
        return NULL;
    for (unsigned i = 1; i < record->member_count; i++) {
        *why = objection(c, &record->members[i]);
        if (*why == NULL && list_has(r->lagging, r->lagging_count, &record->members[i]))
            *why = "it does not keep up with the master";
        if (*why != NULL)
            return &record->members[i];
    }
    return NULL;
}

/* Notes since when a drop is due, and forgets replicas that may no longer join. */
static void review_members(struct cluster *c)
{
    struct roster *r = &c->sync->roster;
    const char *why;

    for (unsigned i = r->joining_count; i-- > 0;)
        if (objection(c, &r->joining[i]) != NULL)
            r->joining[i] = r->joining[--r->joining_count];
    if (due_to_drop(c, &why) == NULL) {
        r->drop_since = 0;
        round_end(c, ROUND_PROBE);
    } else if (r->drop_since == 0) {
        r->drop_since = c->now;
    }
}

static bool drop_member(struct cluster *c, struct sync_record *next)
{
    struct roster *r = &c->sync->roster;
    const char *why = "";
    const struct sync_member *m = due_to_drop(c, &why);
    bool allowed = diagnosis_allows_drop(c, node_find(c, m->node), r->drop_since);

    if (!round_heard_since(c, next, r->drop_since)) {
        if (c->sync->rounds[ROUND_PROBE].id == 0)
            round_probe(c, false);
        return false;
    }
    if (!allowed)
        return false;
    action_log(c, LOG_WARNING, "Dropping %s from the in-sync set, because %s", m->node, why);
    sync_record_remove(next, m->node);
    r->drop_since = 0;
    round_end(c, ROUND_PROBE);
    return true;
}

static bool add_member(struct cluster *c, struct sync_record *next)
{
    struct roster *r = &c->sync->roster;
    struct sync_member m = r->joining[0];

    list_remove(r->joining, &r->joining_count, &m);
    if (!sync_record_add(next, &m))
        return false;
    action_log(c, LOG_NOTICE, "Adding %s to the in-sync set", m.node);
    return true;
}

/*
 * Rule 17: every node of the shard has the record. That includes a master that was replaced before there was a record: until it has heard
 * of that, it may answer clients. It also means that at most one set of a shard is ever marked on.
 *
 * Only a node itself can say which shard it is in, so every known node must have answered since the set was created. The answer also
 * shows whether it can be a witness. A standby node need not answer, because only an activation can make it a master (rule 22).
 */
static bool may_turn_on(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is_standby(n))
            continue;
        if (round_awaits_adoption(c, n))
            return false;
        if (n->sync.pinged_at < c->sync->own_since && !node_is(n, NODE_HANDSHAKE))
            return false;
    }
    return true;
}

static bool steer(struct cluster *c, struct sync_record *next)
{
    if (c->now < c->sync->roster.steer_at || c->disk_stalled)
        return false;
    c->sync->roster.steer_at = c->now + (cluster_is_large(c) ? STEER_LARGE_MS : next->mark == SYNC_ON ? CLUSTER_TICK_MS : 0);
    if (cluster_is_group(c))
        return membership_steer(c, next);
    switch (witness_choice_step(c, next)) {
    case WITNESSES_CHANGED:
        return true;
    case WITNESSES_UNREACHABLE:
        return false;
    case WITNESSES_IN_PLACE:
        break;
    }
    if (next->mark == SYNC_ON || !may_turn_on(c))
        return false;
    next->mark = SYNC_ON;
    return true;
}

static bool all_members(const struct cluster *c, const struct sync_record *record,
                        bool (*holds)(const struct cluster *c, const struct node *n))
{
    for (unsigned i = 0; i < record->member_count; i++)
        if (!holds(c, node_find(c, record->members[i].node)))
            return false;
    return true;
}

/* Rule 6 above. The witnesses of a group are the nodes that its operator has listed, so there is nobody to replace them with. */
static bool needs_repair(const struct cluster *c, const struct sync_record *record)
{
    return !cluster_is_group(c) && round_is_hopeless(c, record);
}

static bool repair_witnesses(struct cluster *c, struct sync_record *next)
{
    if (c->now < c->sync->roster.steer_at || c->disk_stalled || !needs_repair(c, next) || !all_members(c, next, round_reaches))
        return false;
    c->sync->roster.steer_at = c->now + (cluster_is_large(c) ? STEER_LARGE_MS : CLUSTER_TICK_MS);
    if (!witness_choice_repair(c, next))
        return false;
    action_log(c, LOG_WARNING, "Half of this shard's witnesses or more are gone. Replacing them with the consent of all members");
    return true;
}

static bool is_stored(const struct cluster *c)
{
    const struct sync_record *old = &c->sync->roster.stored, *record = &c->sync->own->record;

    if (round_has_majority(c, record))
        return true;
    return roster_is_leading(c) && old->mark == record->mark && needs_repair(c, record) && all_members(c, old, round_is_granted_by) &&
           all_members(c, record, round_is_granted_by);
}

/* Makes the most urgent change to `next`. False if there is none to make now. */
static bool change(struct cluster *c, struct sync_record *next)
{
    struct roster *r = &c->sync->roster;

    if (r->turn_off || next->mark == SYNC_STOPPING) {
        r->turn_off = false;
        next->mark = next->mark == SYNC_ON && !sync_has_bug(c, SYNC_BUG_OFF_AT_ONCE) ? SYNC_STOPPING : SYNC_OFF;
        return true;
    }
    if (repair_witnesses(c, next))
        return true;
    if (r->drop_since != 0)
        return drop_member(c, next);
    if (2 * round_reachable(c, next) <= next->witness_count)
        return false;
    if (r->joining_count > 0)
        return add_member(c, next);
    return r->contested || steer(c, next); /* storing the same sets again proves that the term is still this node's */
}

static void note_stored(struct cluster *c)
{
    struct roster *r = &c->sync->roster;
    const struct sync_record *record = &c->sync->own->record;

    for (unsigned i = 0; i < r->stored.member_count; i++)
        c->sync->members_dropped += !sync_record_has(record, &r->stored.members[i]);
    if (r->stored.term != 0 && r->stored.mark != record->mark)
        action_log(c, LOG_NOTICE, "Synchronous replication is %s", sync_state_name(record->mark));
    r->stored = *record;
    if (r->confirming)
        sync_role_assert(c);
    r->confirming = false;
    if (record->mark == SYNC_OFF) {
        c->sync->term.turned_off = true;
        term_end(c, NULL);
        round_store(c); /* replicas that are away must hear of it too */
    }
}

void roster_run(struct cluster *c)
{
    /* A master that is its own only witness stores a change at once, and can go on to the next. */
    while (c->sync->term.phase == TERM_HELD) {
        struct sync_record next;

        review_members(c);
        if (roster_is_changing(c) && is_stored(c)) {
            note_stored(c);
            continue;
        }
        if (!sync_is_active(c) || (roster_is_changing(c) && !(sync_has_bug(c, SYNC_BUG_CHANGES_OVERLAP) && roster_is_leading(c))))
            return;
        next = c->sync->own->record;
        if (!change(c, &next))
            return;
        next.serial++;
        propose(c, &next);
    }
}
