/*
 * identity.h - whether this process may speak for its node ID (docs/internals/identity.md). These are the driver's questions.
 */
#ifndef CAIRN_CLUSTER_IDENTITY_IDENTITY_H
#define CAIRN_CLUSTER_IDENTITY_IDENTITY_H

#include "base/buf.h"

struct cluster;

/* Faults that the simulator must find. Never set elsewhere. */
enum {
    IDENTITY_BUG_RIVAL_ADMITTED = 1 << 0,      /* peers listen to any process that has a node's ID */
    IDENTITY_BUG_WATERMARK_IGNORED = 1 << 1,   /* a node does not compare its directory with what its peers remember */
    IDENTITY_BUG_REPLICA_IGNORED = 1 << 2,     /* a master resumes although a replica has more of its log */
    IDENTITY_BUG_GAP_IGNORED = 1 << 3,         /* a synchronous master does so after the handover has failed */
    IDENTITY_BUG_OWN_STARTS_IGNORED = 1 << 4,  /* a moved process may remember a start that this node never made */
    IDENTITY_BUG_PEER_STARTS_IGNORED = 1 << 5, /* it may have skipped the state that this node remembers of it */
    IDENTITY_BUG_UNVERIFIED_TRUSTED = 1 << 6,  /* it is admitted if this node remembers too little to tell */
    IDENTITY_BUG_STRANGER_TRUSTED = 1 << 7,    /* a MEET with an unknown node of a cloned cluster succeeds */
    IDENTITY_BUG_CLUSTERS_MERGE = 1 << 8,      /* a node listens to nodes of another cluster */
    IDENTITY_BUG_ONLY_ID_TRUSTED = 1 << 9,     /* a master that returns with nothing but its ID is admitted */
    IDENTITY_BUG_ANSWER_FORGOTTEN = 1 << 10,   /* in a group, the process at the listed address is exempt only while its link lasts */
};

enum identity_status {
    IDENTITY_STATUS_OK,
    IDENTITY_STATUS_CHECKING,    /* it has just started, and is asking its peers */
    IDENTITY_STATUS_ROLLED_BACK, /* its directory is an old copy, and it has not caught up yet */
    IDENTITY_STATUS_COPY,        /* another process has its node ID, so it stays out of the cluster until an operator decides */
};

enum identity_status identity_status(const struct cluster *c);

/* Another node knows of a later state of this one, or has more of its log. */
bool identity_is_behind(const struct cluster *c);

/* Where the log ended when the check began. For a master that has not served since, that may have been at an earlier start. */
uint64_t identity_found_end(const struct cluster *c);

/* Whether the peers have admitted this process. The only master of a cluster serves even before that. */
bool identity_is_confirmed(const struct cluster *c);

/* Since its start, this master has gone on with rolled-back data because no other copy had more, without an operator. */
bool identity_has_accepted_rollback(const struct cluster *c);

/* As INFO shows it. */
const char *identity_status_name(enum identity_status status);

/*
 * What this node remembers of its peers, as text. nodes.conf has it too, but is not saved for its sake. So the driver saves it now and
 * then, and passes it to the next process before the first step. Any text is safe to pass.
 */
void identity_print_watermarks(const struct cluster *c, struct buf *out);
void identity_print_running_time(const struct cluster *c, struct buf *out); /* belongs to that text, but is no reason to save it */
void identity_merge_watermarks(struct cluster *c, struct slice text);

#define IDENTITY_COPY_ADVICE                                                                                                               \
    "This node's directory is a copy of another node's. Send CLUSTER RESET HARD to delete its data and make it a new node. If the "        \
    "other node is gone for good, send CLUSTER FAILOVER TAKEOVER to take its place"

#endif
