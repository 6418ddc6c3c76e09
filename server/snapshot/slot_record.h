/*
 * slot_record.h - records when this master gained, opened and lost slots, until the archiver has saved that in the run's notes
 * (persistence/archive_notes.h). With them a restore takes each slot from the node that owned it at the wanted moment.
 *
 * Threads: the cluster service reports maps; the archiver does everything else.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_SLOT_RECORD_H
#define CAIRN_SERVER_SNAPSHOT_SLOT_RECORD_H

#include "persistence/archive_notes.h"

struct cluster_map;
struct slot_record;

struct slot_record *slot_record_new(void);
void slot_record_free(struct slot_record *r); /* accepts NULL */

/* The map has changed. epoch: the configuration epoch of this node. */
void slot_record_map(struct slot_record *r, const struct cluster_map *map, uint64_t epoch);

/* Call this before slot_record_map. A master that has lost data has its slots only from when it goes on without that data. */
void slot_record_set_data_lost(struct slot_record *r, bool has_lost_data);

/* Call this before slot_record_map, and in a group too. number: 0 on a standby node, and without regions. */
void slot_record_set_generation(struct slot_record *r, uint64_t number);
struct archive_generation slot_record_generation(struct slot_record *r);

/* Reports the standby region at each tick, after slot_record_contact. silence_ms: report_standby_silence_ms. */
void slot_record_standby(struct slot_record *r, bool has_standby, msec_t silence_ms);
/* This node knows no standby node, but cannot rule out that there is one. */
void slot_record_standby_unknown(struct slot_record *r);

/* Appends a struct routing_node for each standby node of a cluster. */
void slot_record_standby_nodes(struct slot_record *r, struct buf *out);

/* How often the whole standby has come into reach. It may have been promoted and rolled back in between. */
uint64_t slot_record_standby_returns(struct slot_record *r);

/* The repository shows a promotion. If every standby node answers in this generation from now on, that promotion was discarded. */
void slot_record_dispute(struct slot_record *r);

/* When the last standby node was removed, or a dispute was settled, in this generation; 0: this process has seen neither. */
msec_t slot_record_confirmed_ms(struct slot_record *r);

/* When the set of working masters with slots last changed, by the steady clock; 0 outside a cluster. */
msec_t slot_record_masters_changed_ms(struct slot_record *r);

/* Finds the working master that has a slot now. False: there is none, or the former one still serves some slots. */
bool slot_record_successor(struct slot_record *r, const char *former, slot_t slot, char out[ARCHIVE_NODE_ID_BYTES + 1]);

/* For how long at least a node has been a working master with slots, in a cluster that is up; 0: it is none. */
msec_t slot_record_serving_ms(struct slot_record *r, const char *node);

/* Whether that is the ID of this node of a cluster. */
bool slot_record_is_myself(struct slot_record *r, const char *node);

/* Whether this node is the master of the lowest assigned slot, or is not in a cluster. */
bool slot_record_is_first_master(struct slot_record *r);

/*
 * Asks for a round of the archiver now. A master that gives away its last slot becomes a replica and throws its log away, so whatever it
 * has not archived by then is lost to point-in-time recovery. Any thread, without locks of the log.
 */
void slot_record_hurry(struct slot_record *r);
void slot_record_on_hurry(struct slot_record *r, void (*wake)(void *context), void *context); /* before the cluster starts */

/* Reports cluster_is_unheard at each tick, and before each map of a master. A pause of stall_ms is long enough for a failover. */
void slot_record_contact(struct slot_record *r, bool unheard, msec_t stall_ms);

/*
 * Whether a replica may have taken over without this master knowing it, as after a restart, a stall or a network partition. Its log then
 * describes its slots only until *sure_ms, which is 0 if it has been in doubt since its start.
 */
bool slot_record_in_doubt(struct slot_record *r, msec_t *sure_ms);

/* Reports report_shard_silence_ms, at least at each tick. */
void slot_record_shard(struct slot_record *r, msec_t silence_ms);

/*
 * False if this node is not known to have others in its shard. Otherwise they have all had the same master as this one at *agreed_ms or
 * later, which is 0 if one of them is out of reach or has another master.
 */
bool slot_record_shard_agreed(struct slot_record *r, msec_t *agreed_ms);

/* Whether a slot is open, or something has changed since the last call of slot_record_add_to or slot_record_forget. */
bool slot_record_has_news(struct slot_record *r);

/* It changes when the record forgets the slots that the node had before a failover, at the latest when the node is promoted again. */
uint64_t slot_record_term(struct slot_record *r);

/*
 * Brings the notes up to date; false if they already were. They are known to be complete until known_ms. If saving them fails, the caller
 * reads them again, and the next call adds the same changes; after a successful save it calls slot_record_saved. The notes of an
 * earlier term stay as they are.
 */
bool slot_record_add_to(struct slot_record *r, uint64_t term, struct archive_notes *notes, msec_t known_ms);
void slot_record_saved(struct slot_record *r);

/* Nothing is being archived: keeps only the present state. */
void slot_record_forget(struct slot_record *r);

#endif
