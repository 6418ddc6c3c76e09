/*
 * switchover.c - FAILOVER, the handover of a master that is no longer listed, and the checks of SYNCSET RESET.
 *
 * This file only decides when the master asks a replica to take over. The failover itself is a cluster's (failover/manual.c).
 */
#include "cluster/group/switchover.h"

#include <strings.h>

#include "cluster/failover/failover_state.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/stepdown.h"
#include "cluster/group/contact.h"
#include "cluster/group/membership.h"
#include "cluster/group/stranger.h"
#include "cluster/model/action.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"

enum {
    ATTEMPT_MS = 5000,
    ASK_AGAIN_MS = 500,
    LEAVE_AGAIN_MS = 15000, /* an attempt that fails holds writes for seconds */
    LIST_SETTLED_MS = 1000, /* after this and a node timeout, a node has found itself in a new list if it is there */
};

bool switchover_is_running(const struct cluster *c)
{
    return node_is_voter(c->myself) && (c->group->switchover.until != 0 || c->failover->manual.end != 0);
}

/* ---- FAILOVER ---- */

static struct node *find_target(const struct cluster *c, const struct group_failover *command)
{
    for (size_t i = 1; i < c->node_count && command->port != 0; i++) {
        struct node *n = c->nodes[i];

        if (!node_is(n, NODE_NOADDR) && strcasecmp(node_host(c, n), command->host) == 0 &&
            (n->port == command->port || n->tls_port == command->port))
            return n;
    }
    return NULL;
}

static const char *ask(struct cluster *c, struct node *target)
{
    c->group->switchover.ask_at = c->now + ASK_AGAIN_MS;
    return stepdown_hand_over(c, target, "has received FAILOVER");
}

static void withdraw(struct cluster *c, const char *reason)
{
    action_log(c, LOG_WARNING, "FAILOVER %s", reason);
    c->group->switchover.until = 0;
    c->group->switchover.withdrawn = true;
    manual_reset(c);
}

static const char *abort_failover(struct cluster *c)
{
    if (!switchover_is_running(c))
        return "ERR No failover in progress.";
    if (!roster_is_leading(c))
        return "ERR The failover cannot be aborted, because this master has given up its term.";
    withdraw(c, "was aborted");
    return NULL;
}

const char *switchover_command(struct cluster *c, const struct group_failover *command)
{
    struct switchover *s = &c->group->switchover;
    struct node *target = command->host != NULL ? find_target(c, command) : NULL;
    msec_t timeout_ms = command->timeout_ms > 0 ? command->timeout_ms : ATTEMPT_MS;
    const char *why;

    if (command->abort)
        return abort_failover(c);
    if (!node_is_master(c->myself))
        return "ERR FAILOVER is not valid when server is a replica.";
    if (switchover_is_running(c))
        return "ERR FAILOVER already in progress.";
    if (!roster_is_leading(c))
        return "ERR FAILOVER must be sent to the master of the group, while it holds its term.";
    if (command->host != NULL && (target == NULL || target->master != c->myself))
        return "ERR FAILOVER target HOST and PORT is not a replica.";
    if (target != NULL && node_is_standby(target))
        return "ERR FAILOVER target is in the standby region. To exchange the regions, run cairn-cluster switchover.";
    why = ask(c, target);
    if (why != NULL)
        return action_text(c, "ERR FAILOVER is not possible: %s.", why);
    *s = (struct switchover){.until = timeout_ms < INT64_MAX - c->now ? c->now + timeout_ms : INT64_MAX, .ask_at = s->ask_at};
    if (target != NULL)
        memcpy(s->target, target->id, sizeof s->target);
    return NULL;
}

bool switchover_accepts_start(struct cluster *c, const struct node *sender)
{
    /* A replica that was slow may answer any number of withdrawn requests. */
    if (sender != c->myself->master)
        return !c->group->switchover.withdrawn || c->failover->stepdown.leaving || node_sickness(c->myself) != 0;
    /* A master asks only while it holds no writes, so this replica would wait in vain for the pause of an earlier request. */
    if (!c->failover->manual.may_start)
        manual_reset(c);
    return true;
}

/* ---- A master that is no longer listed ---- */

/* The successor must have the same list, or two nodes that each lack themselves would pass the role back and forth. */
static void leave(struct cluster *c)
{
    if (contact_is_listed(c, c->myself) || c->now - c->group->list_since < LIST_SETTLED_MS + c->config.node_timeout_ms)
        return;
    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];
        const struct hello *h = contact_hello_of(c, n);

        if (h == NULL || h->list != c->group->list || !contact_is_listed(c, n) || contact_is_listed_by(h, c->myself))
            continue;
        if (stepdown_hand_over(c, n, "is no longer in group-nodes") == NULL) {
            c->group->switchover = (struct switchover){.ask_at = c->now + LEAVE_AGAIN_MS};
            return;
        }
    }
}

void switchover_tick(struct cluster *c)
{
    struct switchover *s = &c->group->switchover;
    struct node *target = node_find(c, s->target);

    if (!roster_is_leading(c))
        return;
    if (s->until != 0 && c->now >= s->until)
        withdraw(c, "has timed out");
    if (c->now < s->ask_at || c->failover->manual.end != 0)
        return;
    if (s->until == 0)
        leave(c);
    else if (target != NULL || s->target[0] == '\0')
        (void)ask(c, target); /* the replica may have been busy with an earlier request */
}

/* ---- SYNCSET RESET ---- */

const char *switchover_refuses_reset(struct cluster *c)
{
    const struct contact *remover = stranger_remover(c);
    char text[GROUP_ADDRESS_TEXT_SIZE];

    if (c->group->kind == GROUP_KIND_NEW)
        return "ERR this node has not joined a group. Send SYNCSET RESET to a node that has the group's data";
    if (sync_region_is_ahead(c, &c->sync->own->record)) /* its term would outrank those of the active region */
        return "ERR the active region has changed, and this node has not received the activation yet";
    if (region_awaits_list(c))
        return "ERR the standby has been promoted. See group_waiting_for in INFO group";
    if (c->group->kind == GROUP_KIND_WITNESS)
        return "ERR this node is a witness and holds no data. Send SYNCSET RESET to a data node";
    if (remover != NULL)
        return action_text(c, "ERR this node has been removed from its group, as %s reports. Stop it, or name it in cairn-cluster add",
                           group_address_text(&remover->address, text));
    for (size_t i = 1; i < c->node_count && !sync_is_member(c); i++) {
        const struct contact *k = contact_of(c, c->nodes[i]);

        if (contact_leads_to(c, k, c->nodes[i]) && c->nodes[i] == membership_master(c) && (k->hello.flags & HELLO_SERVES) != 0 &&
            !contact_is_listed_by(&k->hello, c->myself))
            return "ERR this node's group is serving, and does not list this node. To make a separate group of a clone, see docs/clones.md";
        if (contact_leads_to(c, k, c->nodes[i]) && membership_is_in_sync(c, c->nodes[i]))
            return action_text(c,
                               "ERR this node is not in the in-sync set, so a reset here could lose data. Send SYNCSET RESET to %s. FORCE "
                               "does not override this. To give up the writes of that node, stop it first",
                               group_address_text(&k->address, text));
    }
    return NULL;
}
