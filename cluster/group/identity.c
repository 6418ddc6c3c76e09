/*
 * identity.c - a copy of a node takes a new node id.
 *
 * Two processes with one id could promise a term twice, and the copy would count as a member although its data is old. Under a new id it is
 * an ordinary new node whose data shortens its first sync. A copy whose original is down cannot be told from a node that has moved.
 */
#include "cluster/group/identity.h"

#include "cluster/bus/link.h"
#include "cluster/group/contact.h"
#include "cluster/model/action.h"
#include "cluster/sync/term.h"

enum { CHECK_MS = 3000 }; /* either process may be waiting for its disk */

void identity_begin_check(struct cluster *c)
{
    c->group->check_until = c->sync->term.retry_at = c->now + CHECK_MS;
    c->sync->term.may_be_copy = true;
}

static void take_new_id(struct cluster *c, const struct contact *original)
{
    char id[CLUSTER_ID_SIZE + 1] = "", text[GROUP_ADDRESS_TEXT_SIZE];

    rng_hex(&c->rng, id, CLUSTER_ID_SIZE);
    action_log(c, LOG_WARNING, "This node's directory is a copy of that of %s, which is running. Continuing as the new node %s",
               group_address_text(&original->address, text), id);
    term_end(c, "this node is a copy");
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->out != NULL)
            link_close(c, c->nodes[i]->out);
    node_rename(c, c->myself, id);
    buf_clear(&c->group->hello_bytes); /* so that the next hello has a new version */
    c->sync->view_due = c->replicate_due = true;
    cluster_changed_durable(c);
}

void identity_review(struct cluster *c)
{
    const struct contact *k = contact_of(c, c->myself);

    if (c->group->check_until == 0 || (k != NULL && k->state == CONTACT_SILENT && c->now < c->group->check_until))
        return;
    c->group->check_until = c->sync->term.retry_at = 0;
    c->sync->term.may_be_copy = false;
    if (k != NULL && strcmp(k->id, c->myself->id) == 0 && k->hello.run != c->group->hello.run)
        take_new_id(c, k);
}
