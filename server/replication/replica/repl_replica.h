/*
 * repl_replica.h - the side of replication that follows a master.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPL_REPLICA_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPL_REPLICA_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

struct cluster_replication;
struct repl;
struct store;
struct wal;

/* ---- For the rest of the server ---- */

/* Before the working set is opened: completes the step of a whole copy that a crash has cut in two. */
enum err repl_load_resume(struct wal *wal, struct store *store) WARN_UNUSED;

/* Whose data this is, how far, and whether it is whole. Takes one short lock. */
void repl_report(struct repl *r, struct cluster_replication *out);

/* Why a replica with complete data is not ready to take over, in a few words. NULL if it is, and on a master. It needs no disk. */
const char *repl_why_not_ready(struct repl *r);

/* The master has answered the probe of that report. */
void repl_probe_answered(struct repl *r, uint64_t probe);

/* The master has paused its writes at this offset, so that this node can take over. */
void repl_link_expect_handover(struct repl *r, lsn_t offset);

/* The cluster bus has found that the master is running again, or that the shard has another master. */
void repl_link_note_running_master(struct repl *r);

/* Ends the link, and opens none to any master until repl_link_thaw. The data does not change in between. */
void repl_link_freeze(struct repl *r);
void repl_link_thaw(struct repl *r);

/* ---- For replication ---- */

void repl_replica_open(struct repl *r);
void repl_replica_add_gauges(struct repl *r);
void repl_replica_close(struct repl *r);
void repl_replica_info(struct repl *r, msec_t now, struct buf *out); /* only on a replica */
void repl_lost_info(struct repl *r, struct buf *out);
/* In a synchronous shard: keeps the uncommitted end of the log, which a rewind would have to read. */
void repl_lost_tick(struct repl *r);
/* Ends the link if this node's generation has changed since the handshake, or whether it is a standby node. */
void repl_generation_tick(struct repl *r);
/* Ends the link of a damaged replica now and then, so that the next handshake can ask for a full sync. */
void repl_damage_tick(struct repl *r, msec_t now_ms);

void repl_link_start(struct repl *r);
void repl_link_stop(struct repl *r); /* r->stopping is set */
/* Forgets the address, ends the link and waits until its thread applies nothing any more. */
void repl_link_halt(struct repl *r);
/* Halts the link, and then connects to this master unless the host is empty. failover: the next PSYNC makes that server the master. */
void repl_link_aim(struct repl *r, const char *host, int port, bool failover);
/*
 * At a promotion, after the link has halted: until when this node has all that its master has acknowledged, as last_writes_until returns
 * it. The answer is then reset.
 */
msec_t repl_link_complete_until(struct repl *r);
/* This node has become a master, so the link thread can delete an unfinished full sync. */
void repl_link_wake(struct repl *r);

#endif
