/*
 * archive_audit.h - asks whether the latest writes of this master's server, group or cluster can be restored from its repository.
 *
 * A master's own rounds can all succeed although a restore fails, as when a predecessor has archived nothing. So the audit reads the
 * repository's catalog and asks for the same verdict as a restore does (persistence/timeline/verdict.h). It has a thread of its own, which
 * never delays a round.
 *
 * Threads: the archiver's thread reports to it. Any thread may ask for INFO.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_ARCHIVE_AUDIT_H
#define CAIRN_SERVER_SNAPSHOT_ARCHIVE_AUDIT_H

#include "base/buf.h"

struct archive_audit;
struct node;

struct archive_audit *archive_audit_new(struct node *n);
void archive_audit_free(struct archive_audit *a);

/* A round has succeeded. has_news: it has begun a run or changed its notes. */
void archive_audit_round(struct archive_audit *a, bool has_news);

/* The node does not archive now, so it has no result. */
void archive_audit_rest(struct archive_audit *a);

/* Counts a gap that the archiver has had to leave. The audit does not count that one again. */
void archive_audit_count_gap(struct archive_audit *a);

/* lacks_repository: the node is a master without one, although its data has been archived. */
void archive_audit_info(struct archive_audit *a, bool lacks_repository, struct buf *out);

#endif
