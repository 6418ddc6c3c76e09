/*
 * repl_copy_state.h - the state of this node's copy of the data, and what copy_rules.h allows the node to do with it.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_COPY_STATE_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_COPY_STATE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"
#include "cluster/identity/identity.h"
#include "server/replication/state/copy_rules.h"

struct history;
struct repl;

/* ---- For the rest of the server ---- */

/* After recovery and import, before the first write: notes whether this node begins as an empty master. */
void repl_source_start(struct repl *r);

/* What replication must know of the cluster. It is set with every new map, before a change of the master. */
struct repl_cluster_view {
    char node_id[41];
    bool data_lost;         /* this master has lost data (cluster/failover/stepdown.h), and refuses its replicas, which keep theirs */
    bool has_keys_of_shard; /* this replica has keys in its master's slots, and has not brought them from another shard */
    bool master_has_failed;
    enum identity_status identity;
    bool has_accepted_rollback;
    bool is_unconfirmed; /* this master has peers, but too few of them have answered to rule out a rollback */
};

void repl_set_cluster_view(struct repl *r, const struct repl_cluster_view *view);

/* This replica keeps data that its master has lost, and that master serves without it. */
bool repl_refuses_data_of_master(struct repl *r);
/* Cheap; NULL is fine. */
bool repl_data_lost(const struct repl *r);
/* The reason, as a sentence for an error. */
const char *repl_data_lost_text(const struct repl *r);
/* Whether this process may speak for its node ID. Outside a cluster or group it always may. Cheap; NULL is fine. */
enum identity_status repl_identity(const struct repl *r);
bool repl_is_unconfirmed(struct repl *r); /* false outside a cluster or group */
/* This replica refuses reads, because it lacks a change (repl_unapplied.h) or has skipped one for damage. Any thread. */
bool repl_is_incomplete(struct repl *r);

/* ---- For replication ---- */

void repl_copy_open(struct repl *r);
void repl_copy_close(struct repl *r);
/* The fields of INFO that a replica reads before it follows this node, for this history and this end of the log. */
void repl_copy_info(struct repl *r, const struct history *h, lsn_t tail, struct buf *out);

struct copy_verdict repl_verdict(struct repl *r);
struct copy_verdict repl_verdict_locked(struct repl *r); /* under link.lock */
/* The link thread: this server answers at the master's address. Later verdicts take it into account too. */
struct copy_verdict repl_verdict_on_peer(struct repl *r, const struct copy_peer *peer);
/* ERR_INVALID, with a text for operators: this replica must not become a master. */
enum err repl_check_promotion(struct repl *r) WARN_UNUSED;
uint64_t repl_key_count(struct repl *r); /* in all databases */
/* At the start, when the configured master is known. */
enum err repl_copy_load(struct repl *r) WARN_UNUSED;
/* Durably: the log follows another node, or is this node's own again. */
enum err repl_copy_follow(struct repl *r) WARN_UNUSED;
enum err repl_copy_lead(struct repl *r) WARN_UNUSED;
/* True when the stream begins. False when the node becomes a replica, and when a full sync begins. */
void repl_copy_set_confirmed(struct repl *r, bool is_confirmed);
/*
 * Another node has this node's history now, so a later start no longer counts as that of a master that came back empty.
 * ERR_COLD: recording that needs the disk, and the caller may not wait.
 */
enum err repl_copy_shared(struct repl *r, bool may_wait) WARN_UNUSED;
/* Under role.lock: the operator has named a master, whose data may replace this node's. */
enum err repl_source_forget(struct repl *r) WARN_UNUSED;
/* Whether the data came from the present master, and the operator has not named that master anew since. */
bool repl_source_is_master(struct repl *r);
/* Whether the data may have come from the present master, or from an earlier one of its shard. */
bool repl_source_may_be_master(struct repl *r);
/* The link thread, when the stream begins: the data is a copy of the present master's, which has this data directory. */
enum err repl_source_note(struct repl *r, uint64_t directory_id) WARN_UNUSED;
/* Any thread. ERR_INVALID, with the reason: the data may not be what the log says. */
enum err repl_rewind_check_data(struct repl *r) WARN_UNUSED;

#endif
