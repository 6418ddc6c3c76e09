/*
 * grouping.h - histories of a replica group (docs/internals/groups.md): its lists, its operator, and what must hold beyond oracle.h.
 *
 * The nodes start without a nodes.conf, and sometimes one has data. Up to two more nodes stand by. During the faults, the operator adds,
 * removes and replaces nodes in the list, and each node gets the new list at its own time.
 *
 * (1) All records on disk belong to one group, and the founder's data counts as acknowledged.
 * (2) After the faults the group serves again, although the lists still differ. It gets SYNCSET RESET only if most witnesses were wiped.
 * (3) Once all nodes have the same list, the record and the tables have exactly the listed nodes, and no listed node waits for anything.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_GROUPING_H
#define CAIRN_TESTS_SIM_SYNC_GROUPING_H

#include "ledger.h"

/* A list has one bit for each node. */
struct grouping {
    bool on;
    unsigned lists[SCENE_NODES_MAX], wanted, witnesses;
    unsigned change_one_in; /* turns of the operator; 0: never */
    bool hasty;             /* a change may begin before all nodes have the last one */
    int converted;          /* the node that begins with data, or NOBODY */
};

/* Replaces the drawn shape of the cluster. A plain group has only data nodes, and its list never changes. */
void grouping_draw(struct scene *scene, bool plain);

/* After the servers have been drawn: one of them may begin with data. */
void grouping_draw_data(struct scene *scene);

void grouping_configure(const struct server *s, struct cluster_options *options);

/* A node has saved a record. */
void grouping_on_record(struct scene *scene, unsigned node, const struct sync_record *record);

/* False if the loss would leave a list without any node of the group. Those nodes would rightly found a new one. */
bool grouping_may_lose(const struct scene *scene, unsigned node, enum loss loss);

/* Whether the node is the last member of the newest record. A reset needs it, even if that record can no longer win a term. */
bool grouping_depends_on(const struct scene *scene, unsigned node);

/* Sends FAILOVER to the node's master. */
void grouping_fail_over(struct scene *scene, unsigned node);

/* Every ADMIN_TURN_MS. */
void grouping_turn(struct scene *scene);

/* After the faults. Sends SYNCSET RESET if that is needed. Returns false if no member of the in-sync set is left. */
bool grouping_rescue(struct scene *scene);

/* Gives the wanted list to one node, or to all. A node that is down gets it in its file. */
void grouping_give_list(struct scene *scene, unsigned node);
void grouping_unify_lists(struct scene *scene);

/* The conditions of (2) and (3). They return NULL, or what is missing. */
const char *grouping_serves(const struct scene *scene, msec_t since);
const char *grouping_is_complete(const struct scene *scene, msec_t since);

#endif
