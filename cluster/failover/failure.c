/*
 * failure.c - failure detection by quorum.
 *
 *            failure_check                 quorum of masters, or a FAIL message
 *   healthy ---------------> PFAIL -------------------------------------------> FAIL
 *      ^                       | failure_on_pong                                  |
 *      +-----------------------+------ failure_on_pong: a replica, a master ------+
 *                                      without slots, or nobody took them for 2 x node timeout
 */
#include "cluster/failover/failure.h"

#include "base/alloc.h"
#include "cluster/bus/message.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/sync/quorum.h"

#include <stdlib.h>
#include <string.h>

enum {
    REPORT_LIFE_FACTOR = 2,    /* x node timeout: how long a failure report counts */
    FAIL_UNDO_FACTOR = 2,      /* x node timeout: a failed master with slots that nobody took comes back */
};
enum { FIRST_SPEAKERS = 2, LATE_SPEAKER_PART = 10 /* of the node timeout */ };

static void set_fail(struct cluster *c, struct node *n)
{
    node_set_flags(c, n, NODE_FAIL, NODE_PFAIL);
    n->fail_time = c->now;
    n->turn_end = 0;
    if (n == c->myself->master)
        c->tell_siblings = true; /* who knows that all know need not wait (election.c) */
}

/*
 * In a large cluster most nodes reach the quorum at the same moment, and a broadcast from each would delay the election. The failed
 * node's replicas, and the first few voters after it in the order of ids, speak for all.
 */
static bool speaks_first(const struct cluster *c, const struct node *failed)
{
    bool wrapped = memcmp(c->myself->id, failed->id, CLUSTER_ID_SIZE) < 0;
    unsigned ahead = 0;

    if (!cluster_is_large(c) || c->myself->master == failed)
        return true;
    for (size_t i = 0; i < c->node_count && node_is_voter(c->myself); i++) {
        const struct node *n = c->nodes[i];
        bool after_failed = memcmp(n->id, failed->id, CLUSTER_ID_SIZE) > 0, before_me = memcmp(n->id, c->myself->id, CLUSTER_ID_SIZE) < 0;

        if (node_is_voter(n) && !node_is(n, NODE_PFAIL | NODE_FAIL) && (wrapped ? after_failed || before_me : after_failed && before_me))
            ahead++;
    }
    return node_is_voter(c->myself) && ahead < FIRST_SPEAKERS;
}

bool failure_report_counts(const struct cluster *c, const struct node *n, const struct node *reporter)
{
    const struct sync_record *record = quorum_record(c, n);

    if (node_is_standby(reporter))
        return false;
    return record != NULL ? sync_record_has_witness(record, reporter->id) : node_is_master(reporter);
}

/*
 * A master without slots, such as one that was replaced, must not help a minority to a quorum: when their partition ends, they would
 * have healthy masters failed over. It counts only where the other voters are too few to elect anybody, so that FAIL is still shown.
 */
static bool adds_to_quorum(const struct cluster *c, const struct node *n, const struct node *reporter)
{
    return failure_report_counts(c, n, reporter) && (node_is_voter(reporter) || node_voters(c) - node_is_voter(n) < node_quorum(c));
}

static bool has_quorum_of_masters(struct cluster *c, struct node *n)
{
    size_t votes = adds_to_quorum(c, n, c->myself);

    if (n->report_count + 1 < node_quorum(c))
        return false;
    for (size_t i = failure_report_count(c, n); i-- > 0;)
        votes += adds_to_quorum(c, n, n->reports[i].reporter);
    return votes >= node_quorum(c);
}

/* Whether a majority of the masters with slots holds n as failing, or a majority of the witnesses that take their place. */
static bool has_quorum(struct cluster *c, struct node *n)
{
    const struct sync_record *record = quorum_record(c, n);
    size_t votes = failure_report_counts(c, n, c->myself);

    if (record == NULL)
        return has_quorum_of_masters(c, n);
    for (size_t i = failure_report_count(c, n); i-- > 0;)
        votes += sync_record_has_witness(record, n->reports[i].reporter->id);
    return 2 * votes > record->witness_count;
}

static void fail_by_quorum(struct cluster *c, struct node *n)
{
    if (!node_is(n, NODE_PFAIL) || node_is(n, NODE_FAIL) || !has_quorum(c, n))
        return;
    action_log(c, LOG_NOTICE, "Marking node %.40s as failing (quorum reached)", n->id);
    set_fail(c, n);
    if (speaks_first(c, n))
        message_broadcast_fail(c, n);
    else
        n->tell_fail_at = c->now + c->config.node_timeout_ms / LATE_SPEAKER_PART;
}

void failure_report_add(struct cluster *c, struct node *n, struct node *reporter)
{
    size_t i = 0;

    while (i < n->report_count && n->reports[i].reporter != reporter)
        i++;
    if (i == n->report_count) {
        ALLOC_GROW(n->reports, n->report_count, n->report_capacity, 4);
        n->reports[n->report_count++].reporter = reporter;
        action_log(c, LOG_VERBOSE, "Node %.40s reported node %.40s as not reachable", reporter->id, n->id);
    }
    n->reports[i].at = c->now;
    fail_by_quorum(c, n);
}

void failure_report_remove(struct cluster *c, struct node *n, const struct node *reporter)
{
    for (size_t i = 0; i < n->report_count; i++) {
        if (n->reports[i].reporter != reporter)
            continue;
        n->reports[i] = n->reports[--n->report_count];
        action_log(c, LOG_VERBOSE, "Node %.40s reported node %.40s is back online", reporter->id, n->id);
        return;
    }
}

size_t failure_report_count(struct cluster *c, struct node *n)
{
    msec_t life = c->config.node_timeout_ms * REPORT_LIFE_FACTOR;

    for (size_t i = n->report_count; i-- > 0;)
        if (c->now - n->reports[i].at > life)
            n->reports[i] = n->reports[--n->report_count];
    return n->report_count;
}

void failure_check(struct cluster *c, struct node *n)
{
    msec_t ping_age, data_age = c->now - n->data_received;

    if (n->ping_sent == 0 && node_is(n, NODE_NOADDR)) /* after a restart; it cannot be pinged */
        n->ping_sent = c->now;
    ping_age = c->now - n->ping_sent;
    if (n->tell_fail_at != 0 && c->now >= n->tell_fail_at) {
        n->tell_fail_at = 0;
        if (node_is(n, NODE_FAIL))
            message_broadcast_fail(c, n);
    }
    if (n->ping_sent == 0 || node_is(n, NODE_PFAIL | NODE_FAIL))
        return;
    if ((ping_age < data_age ? ping_age : data_age) <= c->config.node_timeout_ms)
        return;
    action_log(c, LOG_VERBOSE, "*** NODE %.40s possibly failing", n->id);
    node_set_flags(c, n, NODE_PFAIL, 0);
    if ((c->planted_bugs & CLUSTER_REDIS_SCHEDULE) != 0)
        return;
    /* In a large cluster only a failure that leaves slots unserved is worth a message from every voter to every other. */
    c->tell_masters |= node_is_voter(n) || !cluster_is_large(c);
    c->pong_all |= quorum_record(c, n) != NULL && failure_report_counts(c, n, c->myself);
    fail_by_quorum(c, n);
}

/* A failure in nodes.conf may be long over. A replica that trusted it would stand against a healthy master. */
static bool is_old_failure_of_my_master(const struct cluster *c, const struct node *n)
{
    return n == c->myself->master && n->fail_time <= c->myself->created;
}

void failure_on_pong(struct cluster *c, struct node *n)
{
    if (node_is(n, NODE_PFAIL))
        node_set_flags(c, n, 0, NODE_PFAIL);
    if (!node_is(n, NODE_FAIL))
        return;
    if (node_is_voter(n) && c->now - n->fail_time <= c->config.node_timeout_ms * FAIL_UNDO_FACTOR && !is_old_failure_of_my_master(c, n))
        return;
    action_log(c, LOG_NOTICE, "Clear FAIL state for node %.40s: %s", n->id,
               node_is_voter(n) ? "is reachable again and nobody is serving its slots after some time"
                                : "replica or master without slots is reachable again");
    node_set_flags(c, n, 0, NODE_FAIL);
}

void failure_on_fail(struct cluster *c, struct node *n, const struct node *sender)
{
    n->tell_fail_at = 0;
    if (n == c->myself || node_is(n, NODE_FAIL))
        return;
    action_log(c, LOG_NOTICE, "FAIL message received from %.40s about %.40s", sender->id, n->id);
    set_fail(c, n);
}
