/*
 * membership.c - who is in the group, where, and in which role.
 *
 * (1) The table holds the nodes that the record names, and the listed nodes that have joined. Gossip adds none.
 * (2) At most one node has any address. A node at whose address another one answers is marked NOADDR, and soon fails.
 * (3) The record's master owns all slots, and every other data node follows it. Claims and epochs decide nothing.
 * (4) Lists only steer. A majority is always that of a record's witnesses, which change one at a time.
 */
#include "cluster/group/membership.h"

#include "cluster/bus/handshake.h"
#include "cluster/bus/link.h"
#include "cluster/failover/role.h"
#include "cluster/group/contact.h"
#include "cluster/group/expected_standby.h"
#include "cluster/group/unlisted_standby.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/slots.h"
#include "cluster/region/removal.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_region.h"

struct node *membership_master(const struct cluster *c)
{
    return group_record(c) != NULL ? node_find(c, group_record(c)->members[0].node) : NULL;
}

bool membership_is_in_sync(const struct cluster *c, const struct node *n)
{
    const struct sync_member *m = group_record(c) != NULL ? sync_record_find(group_record(c), n->id) : NULL;
    const struct hello *h = contact_hello_of(c, n);

    return m != NULL && (h == NULL || h->copy == m->copy);
}

/* ---- Addresses ---- */

static void displace(struct cluster *c, struct node *n)
{
    if (n->out != NULL)
        link_close(c, n->out);
    n->identity.dialled = 0;
    node_set_flags(c, n, NODE_NOADDR, 0);
}

/* Peers use the listed port, which address translation may map to another one. A node's own entry keeps its configured ports. */
static void place(struct cluster *c, struct node *n, const struct group_address *address, uint16_t port, uint16_t second_port)
{
    bool is_short = strlen(address->host) < CLUSTER_IP_SIZE;

    if (strcmp(node_host(c, n), address->host) != 0 || n->bus_port != address->bus_port) {
        displace(c, n);
        c->group->review_due = true;
        c->replicate_due |= n == c->myself->master;
    }
    if (n == c->myself) {
        port = node_base_port(c, n);
        second_port = node_second_port(c, n);
    } else if (address->port != second_port) {
        port = address->port;
    }
    node_set_names(c, n, is_short ? "" : address->host, "");
    if (node_set_address(c, n, is_short ? address->host : "", port, second_port, address->bus_port))
        c->replicate_due |= n == c->myself->master;
    node_set_flags(c, n, 0, NODE_NOADDR);
}

static struct node *know(struct cluster *c, const char *id)
{
    struct node *n = node_find(c, id);

    if (n == NULL) {
        n = node_add(c, id, NODE_MASTER | NODE_NOADDR);
        node_set_shard_id(c, n, c->myself->shard_id);
    }
    return n;
}

/* The node of this group, or this node itself, that answers at the contact. */
static struct node *respondent(struct cluster *c, const struct contact *k)
{
    struct node *n = node_find(c, k->id);

    if (k->state != CONTACT_ANSWERS || (n != c->myself && !group_includes(c, &k->hello)))
        return NULL;
    if (n == NULL && k->listed)
        n = know(c, k->id);
    return n != NULL && contact_leads_to(c, k, n) ? n : NULL;
}

static void review_contact(struct cluster *c, const struct contact *k)
{
    struct node *n = respondent(c, k), *former = contact_node(c, k);
    const struct contact *present = n != NULL ? contact_of(c, n) : NULL;
    char text[GROUP_ADDRESS_TEXT_SIZE];

    if (n == c->myself && c->identity->probe.link != CLUSTER_LINK_NONE) /* a restart must probe the same address again */
        return;
    if (k->state != CONTACT_SILENT && former != NULL && former != n) {
        action_log(c, LOG_NOTICE, "Node %s is no longer at %s, where another node answers", former->id,
                   group_address_text(&k->address, text));
        displace(c, former);
    }
    /* A node that answers at two addresses stays where it is, unless only the other address is listed. */
    if (n != NULL && (present == NULL || present == k || (k->listed && !(present->listed && contact_leads_to(c, present, n)))))
        place(c, n, &k->address, k->port, k->second_port);
}

void membership_on_hello(struct cluster *c, const struct codec_header *header, const struct hello *h)
{
    struct node *n = node_find(c, header->sender);

    if (n == NULL || n == c->myself || h->address.host[0] == '\0' || group_has_bug(c, GROUP_BUG_LISTED_ONLY))
        return;
    if (!contact_is_listed(c, n) && !contact_leads_to(c, contact_of(c, n), n) &&
        contact_at(c, h->address.host, h->address.bus_port) == NULL)
        place(c, n, &h->address, header->port, header->second_port);
}

/* ---- The table and the roles ---- */

static void follow_record(struct cluster *c, const struct sync_record *record)
{
    struct node *master = know(c, record->members[0].node);

    if (record->term != c->group->term) { /* neither a failure nor a FAILOVER of an earlier term is a reason to replace the master now */
        node_set_flags(c, master, 0, NODE_FAIL);
        c->group->switchover = (struct switchover){0};
    }
    c->group->term = record->term;
    c->group->serial = record->serial;
    if (master == c->myself)
        role_promote(c);
    node_make_master(c, master);
    for (unsigned slot = 0; slot < SLOTS && master->slot_count < SLOTS; slot++)
        slots_assign(c, (slot_t)slot, master);
    if (master == c->myself || master == c->myself->master || c->group->kind != GROUP_KIND_DATA)
        return;
    action_log(c, LOG_NOTICE, "Following %s, the master of term %llu", master->id, (unsigned long long)record->term);
    role_follow(c, master);
}

/* A list that lacked a node while its region was active is out of date. It is no decision to remove that node from the standby. */
static bool is_removed(const struct cluster *c, const struct node *n)
{
    return !n->is_unlisted_witness || strcmp(n->region, region_active(c)) == 0;
}

static void note_unlisted_witnesses(struct cluster *c, const struct sync_record *record)
{
    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        n->is_unlisted_witness = !contact_is_listed(c, n) && (n->is_unlisted_witness || sync_record_has_witness(record, n->id));
    }
}

static void forget_former_nodes(struct cluster *c, const struct sync_record *record)
{
    for (size_t i = c->node_count; i-- > 1;) {
        struct node *n = c->nodes[i];

        if (!membership_has_ended(c, n) || sync_record_find(record, n->id) != NULL)
            continue;
        if (node_is_standby(n) && c->region->standby_is_unlisted)
            continue;
        action_log(c, LOG_NOTICE, "Forgot node %s, which is no longer in the group", n->id);
        if (is_removed(c, n) && node_is_standby(n) && !node_is_standby(c->myself) && !contact_lists_standby(c)) {
            action_log(c, LOG_WARNING, "group-nodes no longer lists the standby node %s. A promotion of its region will not stop this one",
                       n->id);
            removal_add_standby(c);
        }
        if (is_removed(c, n))
            removal_add(c, n);
        handshake_remove_node(c, n);
        c->group->review_due = true;
    }
}

void membership_review(struct cluster *c)
{
    const struct sync_record *record = group_record(c);

    for (unsigned i = 0; record != NULL && i < record->witness_count; i++)
        know(c, record->witnesses[i]);
    for (unsigned i = 0; record != NULL && i < record->member_count; i++)
        know(c, record->members[i].node);
    for (unsigned i = 0; i < c->group->contact_count; i++)
        review_contact(c, &c->group->contacts[i]);
    if (record == NULL)
        return;
    follow_record(c, record);
    note_unlisted_witnesses(c, record);
    unlisted_standby_review(c);
    expected_standby_review(c);
    forget_former_nodes(c, record);
}

/* ---- The master's changes ---- */

bool membership_has_ended(const struct cluster *c, const struct node *n)
{
    return !contact_is_listed(c, n) && !sync_record_has_witness(group_record(c), n->id);
}

/* The list counts too, because a new node is known before its region is. */
static bool should_witness(const struct cluster *c, const struct node *n)
{
    return contact_is_listed(c, n) && !node_is_standby(n) && group_address_is_in(&contact_of(c, n)->address, c->myself->region);
}

/* Such a node answers PINGs, but accepts no record of this generation. */
static bool has_joined_other_region(const struct cluster *c, const struct node *n)
{
    const struct hello *h = contact_hello_of(c, n);

    return h != NULL && sync_region_is_ahead(c, &h->record);
}

static bool add_witness(struct cluster *c, struct sync_record *record)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (sync_record_has_witness(record, n->id) || !should_witness(c, n) || !round_reaches(c, n) || has_joined_other_region(c, n))
            continue;
        if (!sync_record_add_witness(record, n->id))
            return false;
        action_log(c, LOG_NOTICE, "Adding node %s to the group's witnesses", n->id);
        return true;
    }
    return false;
}

/* A master may have missed the addition of a node. Its list overrules the others only if it was set during this term. */
static bool is_kept_by_others(const struct cluster *c, const struct sync_record *record, const struct node *n)
{
    unsigned answering = 0, listing = 0;

    if (c->group->list_term == record->term || contact_is_listed(c, n))
        return false;
    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++) {
        if (k->state != CONTACT_ANSWERS || !sync_record_has_witness(record, k->id))
            continue;
        answering++;
        listing += contact_is_listed_by(&k->hello, n);
    }
    return 2 * listing > answering;
}

/* A witness goes only when its replacement is in, or the list is shorter. So a list with wrong addresses removes nobody. */
static bool remove_witness(struct cluster *c, struct sync_record *record, bool reachable)
{
    const unsigned listed = group_config_size(&c->config.group, c->myself->region).nodes;

    for (size_t i = 1; i < c->node_count && record->witness_count > listed; i++) {
        const struct node *n = c->nodes[i];
        struct sync_record next;

        if (!sync_record_has_witness(record, n->id) || should_witness(c, n) || round_reaches(c, n) != reachable ||
            is_kept_by_others(c, record, n))
            continue;
        next = *record;
        sync_record_remove_witness(&next, n->id);
        if (2 * round_reachable(c, &next) <= next.witness_count || (node_is(n, NODE_NOADDR) && group_has_bug(c, GROUP_BUG_WIPED_STAYS)))
            continue;
        action_log(c, LOG_NOTICE, "Removing node %s from the group's witnesses", n->id);
        *record = next;
        return true;
    }
    return false;
}

bool membership_steer(struct cluster *c, struct sync_record *record)
{
    return add_witness(c, record) || remove_witness(c, record, false) || remove_witness(c, record, true);
}
