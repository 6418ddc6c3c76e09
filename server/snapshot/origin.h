/*
 * origin.h - gives a restored or copied data folder a history of its own, so that a repository can tell it from the original.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_ORIGIN_H
#define CAIRN_SERVER_SNAPSHOT_ORIGIN_H

#include "base/err.h"
#include "base/types.h"

struct node;

/* At the start, when the node's role is known and before anything is appended to the log. It also records where the log folder is. */
enum err origin_check(struct node *n) WARN_UNUSED;

/* Whether the present history of the log has begun with a restore, or is about to. */
bool origin_is_restored(struct node *n);

/* After CLUSTER RESET: what the node writes from now on no longer belongs to the cluster that it has left. */
enum err origin_reset(struct node *n) WARN_UNUSED;

/* At the start of a cluster node whose data is not the copy that nodes.conf names, and when an operator accepts that. */
enum err origin_note_loss(struct node *n) WARN_UNUSED;
enum err origin_accept_loss(struct node *n) WARN_UNUSED;

/* What this master has logged since that position, where it started, may collide with what a later state of it had logged there. */
enum err origin_branch_at(struct node *n, lsn_t common) WARN_UNUSED;

/* Records where the log folder is, which takes back origin_disown. */
enum err origin_record(struct node *n) WARN_UNUSED;

/* Makes the next start treat the folder as a copy, which has only the log up to `common` in common with the original. */
enum err origin_disown(struct node *n, lsn_t common) WARN_UNUSED;

#endif
