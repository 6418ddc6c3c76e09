/*
 * snapshots.h - SNAPSHOT: a connection takes a snapshot of this node, reads its files, and lets it go.
 *
 * A connection has one at a time; it ends with the connection. Its files are hard links: they cost nothing until the store has replaced
 * its own, so a snapshot that is held for long costs disk. A disk that fills up ends it.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_SNAPSHOTS_H
#define CAIRN_SERVER_SNAPSHOT_SNAPSHOTS_H

#include "base/err.h"

struct node;
struct call;
struct slot_record;
struct standby_watch;
struct snapshots;

enum { SNAPSHOTS_MAX = 16 };

struct snapshots *snapshots_new(struct node *n); /* removes what an earlier life left */
void snapshots_free(struct snapshots *all);      /* all sessions have ended; accepts NULL */
struct slot_record *snapshots_slot_record(struct snapshots *all);
struct standby_watch *snapshots_standby_watch(struct snapshots *all);

/* The subcommands; each writes its reply. */
enum err snapshot_begin(struct snapshots *all, struct call *c) WARN_UNUSED; /* may take as long as writing all that has changed */
enum err snapshot_cut(struct snapshots *all, struct call *c) WARN_UNUSED;   /* at once */
enum err snapshot_files(struct snapshots *all, struct call *c) WARN_UNUSED;
enum err snapshot_read(struct snapshots *all, struct call *c) WARN_UNUSED;  /* SNAPSHOT READ path offset bytes */
/* SNAPSHOT REPORT SAVED|VERIFIED unix-ms: whoever takes backups, or has read one again, says so; INFO shows it. */
enum err snapshot_report(struct snapshots *all, struct call *c) WARN_UNUSED;
enum err snapshot_end(struct snapshots *all, struct call *c) WARN_UNUSED;

#endif
