/*
 * contact.h - dialling addresses to learn who is there (rules 1 to 3).
 */
#ifndef CAIRN_CLUSTER_GROUP_CONTACT_H
#define CAIRN_CLUSTER_GROUP_CONTACT_H

#include "cluster/group/group_state.h"

/* Makes the contacts match the list and the addresses in the table of nodes. Pointers to contacts are invalid afterwards. */
void contact_arrange(struct cluster *c);

void contact_tick(struct cluster *c);

/* Handles an event on the link of a contact. Returns false if the event is of another kind, or belongs to another link. */
bool contact_on_event(struct cluster *c, const struct cluster_event *event);

/* A peer has sent this hello unasked. If it is news, the peer's address is asked. */
void contact_on_news(struct cluster *c, const struct hello *h);

/* Sends the PINGs that are due, or one to each contact. */
void contact_send(struct cluster *c, bool to_all);

/* Each of these returns NULL if there is none. */
const struct contact *contact_at(const struct cluster *c, const char *host, uint16_t bus_port);
const struct contact *contact_of(const struct cluster *c, const struct node *n);
struct node *contact_node(const struct cluster *c, const struct contact *k);
const struct hello *contact_hello_of(const struct cluster *c, const struct node *n); /* its last one, even if it is silent now */

/* Whether n answers at this address now. k may be NULL. */
bool contact_leads_to(const struct cluster *c, const struct contact *k, const struct node *n);

/* Whether n is in this node's list, and whether it is in that of the hello's sender. */
bool contact_is_listed(const struct cluster *c, const struct node *n);

/* Whether the list, or the node at this address, puts it outside the active region. */
bool contact_is_standby(const struct cluster *c, const struct contact *k);
bool contact_lists_standby(const struct cluster *c);

/* Whether a node of this region serves in an earlier generation without a standby, so that only removed nodes can have begun this one. */
bool contact_refutes_generation(const struct cluster *c, uint64_t generation);

/* Whether the node that answers is in another region than the list says. A list without regions is for a single region. */
bool contact_has_wrong_region(const struct cluster *c, const struct contact *k);
bool contact_is_listed_by(const struct hello *h, const struct node *n);
bool contact_hello_lists(const struct hello *h, const char *id);

/* Whether most nodes that answer list a node that this one does not. */
bool contact_list_is_outdated(const struct cluster *c);

/* Call this when tls-cluster changes, because the contacts keep their ports in the order of the bus header. */
void contact_swap_ports(struct cluster *c);

/* Fills in `listed` and `address` of this node's hello. */
void contact_describe(const struct cluster *c, struct hello *h);

#endif
