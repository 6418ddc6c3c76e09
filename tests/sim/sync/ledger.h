/*
 * ledger.h - the records that the nodes have on disk, read from their nodes.conf, and what follows from them.
 *
 * No node has this overview. The oracle uses it to tell who could win a term, and the faults use it to tell what a shard can survive.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_LEDGER_H
#define CAIRN_TESTS_SIM_SYNC_LEDGER_H

#include "wire.h"

enum { LEDGER_RECORDS_MAX = 24 }; /* of one node */

struct scene;
struct server;

struct record_ledger {
    struct ledger_node {
        struct buf text; /* the part of nodes.conf that the records were read from */
        struct sync_record records[LEDGER_RECORDS_MAX];
        unsigned count;
    } nodes[SCENE_NODES_MAX];
    const struct sync_record *distinct[SCENE_NODES_MAX * LEDGER_RECORDS_MAX]; /* each version once */
    unsigned distinct_count;
    struct sync_record unsaved[LEDGER_RECORDS_MAX]; /* were only in a folder that is lost, but may still be on their way to other nodes */
    unsigned unsaved_count;
};

enum loss {
    LOSS_OF_DATA,   /* the node is no member afterwards */
    LOSS_OF_FOLDER, /* nor a witness */
};

void ledger_fini(struct record_ledger *l);

/* The node has made this nodes.conf durable. */
void ledger_persisted(struct scene *scene, unsigned node, struct slice nodes_conf);

/* The node has lost its folder. */
void ledger_wiped(struct scene *scene, unsigned node);

/* The server that has this copy of the data; NULL if the copy is gone. */
const struct server *ledger_holder(const struct scene *scene, const struct sync_member *member);

/*
 * Whether a majority of the record's witnesses has it or a newer one. Within a term, all its members will do too. Nodes that no longer
 * exist, that were rolled back, or that have adopted a promotion which the leader has not heard of, are taken to have had it.
 */
bool ledger_is_stored(const struct scene *scene, unsigned leader, const struct sync_record *record);

/* Whether a member could win a term with this record: that member and a majority of the witnesses exist and have no newer one. */
bool ledger_could_win(const struct scene *scene, const struct sync_record *record);

/*
 * Whether every record that could win a term now would still have a member and a majority of its witnesses after that loss. If the only
 * copy of such a record is in the lost folder, the same must hold for the newest record that is left. The lost record still counts in
 * later losses, because a message may yet deliver it.
 */
bool ledger_survives_loss(const struct scene *scene, unsigned node, enum loss loss);

#endif
