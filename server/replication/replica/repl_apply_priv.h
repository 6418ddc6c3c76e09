/*
 * repl_apply_priv.h - what repl_apply.c shares with repl_apply_multi.c.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPL_APPLY_PRIV_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPL_APPLY_PRIV_H

#include "server/replication/replica/repl_apply.h"

/* As applier_run, in the session's database. raw: the command's bytes in the stream, which FLUSHDB and SWAPDB need in a transaction. */
enum err applier_run_raw(struct applier *a, const struct command *command, const struct slice *argv, size_t argc, struct slice raw,
                         bool with_txn);

/* Records a write that this node cannot apply (repl_unapplied.h). */
void applier_refuse(struct applier *a, struct slice name, struct slice reason);
/* The change turns out too large while it is applied. Its rest is left out, and a full sync follows. */
void applier_give_up(struct applier *a, const char *reason);
/* The same for a write to the selected database, if this node does not have it. */
void applier_refuse_database(struct applier *a);

/* SELECT. The database may be one that this node does not have. */
void applier_select(struct applier *a, const struct slice *argv, size_t argc);

/* Adds the command's slots to the executor's list; sets *all if it needs all slots. */
void applier_add_keys(struct applier *a, const struct command *command, const struct slice *argv, size_t argc, bool *all);
/* A transaction over the executor's slots. exclusive: over all slots, and it may flush or swap databases. */
void applier_begin(struct applier *a, bool exclusive);
/* Commits it as a frame with these bytes of the stream. */
void applier_commit(struct applier *a, struct slice raw);

/* Whether a command or transaction of the stream surely fits into one frame. If it does not, the replica asks for a full sync. */
bool applier_fits_frame(struct applier *a, struct slice raw);

/* Applies the requests as one frame. raw: their bytes, with MULTI and EXEC if they have them. */
void applier_together(struct applier *a, const struct stream_transaction *t, struct slice raw);

#endif
