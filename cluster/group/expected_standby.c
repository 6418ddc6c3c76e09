/*
 * expected_standby.c - a master may tell its repository that no promotion counts only if the standby has been removed on request.
 *
 * A table without standby nodes does not prove that. The node may have been emptied, may have missed the addition of the standby, or may
 * have an old configuration file. So each node saves that it expects a standby, and learns that from the other nodes of its region.
 *
 * (1) The expectation begins when this node lists or knows a standby, or a node of its region reports one.
 * (2) It ends when CONFIG SET has given this node a list without a standby, a majority answers, and none of those nodes reports one.
 * (3) A node with such a request reports none. Otherwise two nodes would keep each other's expectation alive.
 * (4) The request is then spent, so it does not remove a standby of which this node hears later.
 * (5) The removal enters the shared list of removals. Until a standby is added, it overrules the nodes that have missed it.
 */
#include "cluster/group/expected_standby.h"

#include <stdio.h>

#include "cluster/group/contact.h"
#include "cluster/region/removal.h"
#include "cluster/region/standby.h"

/* What the list and the other nodes of this region say. */
struct evidence {
    const char *listed, *unlisted, *reported; /* the name of the standby, which may be ""; NULL: there is none */
    bool has_unknown_node;                    /* a listed standby node has never answered this one */
    unsigned answering;                       /* witnesses of the record, with this node */
};

/* The list decides, because nodes also look like a standby for a moment while their region is being renamed. */
static bool is_listed_as_standby(const struct cluster *c, const struct contact *k)
{
    return k->listed && !group_address_is_in(&k->address, region_active(c)) && !group_address_is_in(&k->address, c->myself->region);
}

static struct evidence gather(const struct cluster *c)
{
    struct evidence e = {.answering = sync_record_has_witness(group_record(c), c->myself->id)};

    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++) {
        const struct node *n = contact_node(c, k);

        if (is_listed_as_standby(c, k)) {
            e.listed = k->address.region;
            e.has_unknown_node |= n == NULL;
        } else if (!k->listed && n != NULL && node_is_standby(n)) {
            e.unlisted = n->region;
        } else if (k->listed && n != NULL && n != c->myself && contact_leads_to(c, k, n)) {
            e.answering += sync_record_has_witness(group_record(c), n->id);
            if ((k->hello.flags & HELLO_EXPECTS_STANDBY) != 0 && strcmp(k->hello.standby, region_active(c)) != 0)
                e.reported = k->hello.standby;
        }
    }
    return e;
}

static bool has_request(const struct cluster *c)
{
    return c->config.group.live_sets != c->region->expected.spent_sets;
}

/* The name of the standby that this node must expect now, or NULL. */
static const char *decide(const struct cluster *c, const struct evidence *e)
{
    const struct expected_standby *before = &c->region->expected;
    const bool is_removed = has_request(c) && e->reported == NULL && 2 * e->answering > group_record(c)->witness_count;

    if (c->generation == 0 || node_is_standby(c->myself))
        return NULL;
    if (e->listed != NULL)
        return e->listed;
    if (is_removed || (removal_is_confirmed(c) && e->unlisted == NULL))
        return NULL;
    if (e->unlisted != NULL && !before->exists && c->config.group.live_sets == 0) /* nodes.conf is from an older version */
        return e->unlisted;
    return before->exists && (before->name[0] != '\0' || e->reported == NULL) ? before->name : e->reported;
}

void expected_standby_review(struct cluster *c)
{
    const struct evidence e = gather(c);
    const char *name = decide(c, &e);
    struct expected_standby *before = &c->region->expected, now = {.exists = name != NULL};

    if (now.exists) {
        snprintf(now.name, sizeof now.name, "%s", name);
        now.is_listed = e.listed != NULL;
        now.has_unknown_node = e.has_unknown_node;
    }
    now.spent_sets = now.exists && !now.is_listed ? before->spent_sets : c->config.group.live_sets;
    if (before->exists && !now.exists && c->generation > 0 && !node_is_standby(c->myself) && !removal_is_confirmed(c)) {
        removal_note_any_standby(c);
        removal_set_confirmed(c, true);
    }
    if (now.is_listed && !before->is_listed && has_request(c))
        removal_set_confirmed(c, false);
    if (now.exists != before->exists || strcmp(now.name, before->name) != 0)
        cluster_changed_durable(c);
    *before = now;
    if (now.exists && c->myself->region[0] == '\0') { /* without any node that has a region, the group would lose its generation */
        standby_set_region(c, c->myself, region_active(c));
        cluster_changed_durable(c);
    }
}

void expected_standby_describe(const struct cluster *c, struct hello *h)
{
    const struct expected_standby *expected = &c->region->expected;

    if (!expected->exists || has_request(c))
        return;
    h->flags |= HELLO_EXPECTS_STANDBY;
    snprintf(h->standby, sizeof h->standby, "%s", expected->name);
}
