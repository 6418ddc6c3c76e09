/*
 * port_check.c - both sides of a check: the node that asks, and the observers that connect.
 *
 * (1) A node asks one observer at a time, in turns. After a failure it asks all of them.
 * (2) One success clears the port. It counts as blocked only if two observers fail, so one peer's broken network deposes nobody.
 * (3) A failure counts only if that observer has reason to expect an open port. A firewall may always have kept it out.
 */
#include "cluster/failover/port_check.h"

#include "cluster/bus/bus_state.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/model/action.h"
#include "cluster/sync/round.h"

enum {
    OBSERVERS_MAX = 4,
    OWN_SHARD_MAX = 2, /* observers that are chosen because they belong to this node's shard */
    FAILURES_MIN = 2,
    INTERVAL_PART = 2,    /* of the patience: the time between two requests, and the time that a connection may take */
    RESULT_PATIENCES = 2, /* how long a failure counts */
};

static msec_t interval_ms(const struct cluster *c)
{
    return cluster_patience(c) / INTERVAL_PART;
}

/* ---- The observer ---- */

void port_check_forget(struct cluster *c, struct node *n)
{
    if (n->health.dial_link == CLUSTER_LINK_NONE)
        return;
    action_add(c, CLUSTER_CLOSE)->link = n->health.dial_link;
    n->health.dial_link = CLUSTER_LINK_NONE;
    c->failover->port_check.dials--;
}

/* Replication needs the ports inside a shard. After a restart, an outsider may have had time to reach only another node of that shard. */
static bool should_reach(const struct cluster *c, const struct node *n)
{
    if (node_same_shard(n, c->myself) && node_base_port(c, n) == node_replication_port(c, n))
        return true;
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->health.port_open && node_same_shard(c->nodes[i], n))
            return true;
    return false;
}

static void report(struct cluster *c, struct node *n, bool open)
{
    n->health.checked = n->health.dial_for;
    n->health.port_open = open;
    n->health.port_expected |= open || should_reach(c, n);
    diagnosis_notify(c, n);
}

static void dial_if_asked(struct cluster *c, struct node *n)
{
    struct health_contact *h = &n->health;

    if (h->note.check == 0 || h->note.check == h->dial_for || h->dial_link != CLUSTER_LINK_NONE || node_host(c, n)[0] == '\0')
        return;
    h->dial_for = h->note.check;
    h->dial_began = c->now;
    h->dial_link = ++c->bus->next_link;
    c->failover->port_check.dials++;
    action_connect(c, h->dial_link, node_host(c, n), node_base_port(c, n))->ok = true;
}

void port_check_on_link(struct cluster *c, link_t link, bool up)
{
    for (size_t i = 1; i < c->node_count && c->failover->port_check.dials > 0 && link != CLUSTER_LINK_NONE; i++) {
        struct node *n = c->nodes[i];

        if (n->health.dial_link != link)
            continue;
        if (up)
            action_add(c, CLUSTER_CLOSE)->link = link;
        n->health.dial_link = CLUSTER_LINK_NONE;
        c->failover->port_check.dials--;
        report(c, n, up);
        dial_if_asked(c, n);
    }
}

static void expire_dials(struct cluster *c)
{
    for (size_t i = 1; i < c->node_count && c->failover->port_check.dials > 0; i++) {
        struct node *n = c->nodes[i];

        if (n->health.dial_link == CLUSTER_LINK_NONE || c->now - n->health.dial_began < interval_ms(c))
            continue;
        port_check_forget(c, n);
        report(c, n, false);
        dial_if_asked(c, n);
    }
}

void port_check_fill_note(const struct node *to, struct health_note *note)
{
    note->check = to->health.check_asked;
    note->checked = to->health.checked;
    if (to->health.port_expected)
        note->flags |= to->health.port_open ? HEALTH_FLAG_PORT_OPEN : HEALTH_FLAG_PORT_BLOCKED;
}

/* ---- The node that asks ---- */

/* The search starts at a place that depends on this node's id, so that the work is spread over the cluster. */
static unsigned choose_observers(const struct cluster *c, struct node *out[OBSERVERS_MAX])
{
    unsigned count = 0, own = 0;
    size_t start = 0;

    for (size_t i = 0; i < sizeof(uint32_t); i++)
        start = start * 31 + (uint8_t)c->myself->id[i];
    for (size_t i = 0; i < c->node_count; i++) {
        struct node *n = c->nodes[(start + i) % c->node_count];
        bool is_own;

        if (n->health.note.sent == 0 || !round_reaches(c, n) || node_is_standby(n) != node_is_standby(c->myself))
            continue;
        is_own = own < OWN_SHARD_MAX && node_same_shard(n, c->myself);
        own += is_own;
        if (is_own || count - own < OBSERVERS_MAX - OWN_SHARD_MAX)
            out[count++] = n;
    }
    return count;
}

static void ask(struct cluster *c, bool all)
{
    struct port_check *p = &c->failover->port_check;
    struct node *observers[OBSERVERS_MAX];
    unsigned count = choose_observers(c, observers);

    p->asked = c->now;
    p->turn++;
    if (all)
        p->asked_all = c->now;
    for (unsigned i = 0; i < count; i++) {
        if (!all && i != p->turn % count && observers[i]->health.check_asked != 0)
            continue;
        observers[i]->health.check_asked = c->now;
        diagnosis_notify(c, observers[i]);
    }
}

/* Whether n's note answers a request of this process that is newer than the last success. */
static bool has_result(const struct cluster *c, const struct node *n, enum health_flag result)
{
    const struct health_note *note = &n->health.note;

    return (note->flags & result) != 0 && note->checked > c->failover->port_check.open_at && note->checked <= n->health.check_asked &&
           note->checked >= c->failover->diagnosis.started && c->now - note->checked <= RESULT_PATIENCES * cluster_patience(c);
}

static unsigned count_failures(const struct cluster *c)
{
    unsigned count = 0;

    for (size_t i = 1; i < c->node_count; i++)
        count += has_result(c, c->nodes[i], HEALTH_FLAG_PORT_BLOCKED);
    return count;
}

void port_check_on_start(struct cluster *c, struct node *n)
{
    n->health.check_asked = 0;
    c->failover->port_check.met = c->now;
}

void port_check_on_note(struct cluster *c, struct node *n)
{
    struct port_check *p = &c->failover->port_check;

    dial_if_asked(c, n);
    if (has_result(c, n, HEALTH_FLAG_PORT_OPEN) && (p->failing_since == 0 || (c->planted_bugs & CLUSTER_BUG_ONE_OBSERVER) == 0)) {
        p->open_at = n->health.note.checked;
        p->failing_since = 0;
    } else if (has_result(c, n, HEALTH_FLAG_PORT_BLOCKED) && p->failing_since == 0) {
        p->failing_since = n->health.note.checked;
        ask(c, true);
    }
}

void port_check_tick(struct cluster *c)
{
    struct port_check *p = &c->failover->port_check;
    bool has_other_copy = c->myself->master != NULL || c->myself->replica_count > 0;

    if (!c->stood_still)
        expire_dials(c);
    if (p->failing_since != 0 && (c->stood_still || count_failures(c) == 0))
        p->failing_since = 0;
    if (cluster_patience(c) != 0 && has_other_copy && (c->now - p->asked >= interval_ms(c) || p->asked <= p->met))
        ask(c, p->failing_since != 0);
}

bool port_check_is_blocked(const struct cluster *c)
{
    const struct port_check *p = &c->failover->port_check;
    unsigned needed = (c->planted_bugs & CLUSTER_BUG_ONE_OBSERVER) != 0 ? 1 : FAILURES_MIN;

    return p->failing_since != 0 && c->now - p->failing_since >= cluster_patience(c) && count_failures(c) >= needed;
}

bool port_check_confirm(struct cluster *c, msec_t since)
{
    struct port_check *p = &c->failover->port_check;
    unsigned possible = 0; /* observers whose failure would count */

    if (p->open_at >= since)
        return true;
    if (p->asked_all < since)
        ask(c, true);
    for (size_t i = 1; i < c->node_count; i++) {
        const struct health_contact *h = &c->nodes[i]->health;

        possible += h->check_asked >= since && (h->note.flags & (HEALTH_FLAG_PORT_OPEN | HEALTH_FLAG_PORT_BLOCKED)) != 0;
    }
    return possible < FAILURES_MIN || (c->now - since >= cluster_patience(c) && count_failures(c) < FAILURES_MIN);
}
