/*
 * snapshots.c - who has a snapshot; its end.
 *
 * A session owns its snapshot (session->snapshot) and is used by one thread at a time, so only what several share is locked: the folders
 * that a thread of ours is to remove. The last link to a large file takes milliseconds to go, which is nothing for a worker.
 */
#include "server/snapshot/snapshots.h"

#include "base/alloc.h"
#include "base/background.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/num.h"
#include "cluster/cluster.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/node/commit_gate.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/run/call.h"
#include "server/run/session.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshot_files.h"
#include "server/snapshot/standby_watch.h"
#include "server/stat/watch.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FOLDER_PREFIX "cairn-temporary-"

enum { COMMIT_WAIT_MS = 5000 };

struct snapshot {
    struct snapshot *next; /* of those that are over */
    struct snapshot_files files;
    msec_t taken_ms;
    era_t era;           /* of the commit gate, before the files were taken */
    uint32_t generation; /* of the log, at the same time */
};

struct snapshots {
    struct node *node;
    struct slot_record *slot_record;
    struct standby_watch *standby_watch;
    char dir[VFS_PATH_MAX];
    atomic_uint count;
    atomic_uint number; /* of the next folder */
    struct background remover; /* started under lock */
    pthread_mutex_t lock;
    struct snapshot *over; /* under lock */
};

/* ---- The end ---- */

static void remover_run(void *context)
{
    struct snapshots *all = context;

    for (bool goes_on = true; goes_on;) {
        goes_on = background_wait(&all->remover, BACKGROUND_FOREVER);
        pthread_mutex_lock(&all->lock);
        for (struct snapshot *s; (s = all->over) != NULL;) {
            all->over = s->next;
            pthread_mutex_unlock(&all->lock);
            folder_remove(s->files.dir);
            free(s);
            pthread_mutex_lock(&all->lock);
        }
        pthread_mutex_unlock(&all->lock);
    }
}

static void let_go(struct snapshots *all, struct session *session)
{
    struct snapshot *s = session->snapshot;

    if (s == NULL)
        return;
    session->snapshot = NULL;
    snapshot_files_fini(all->node, &s->files);
    atomic_fetch_sub(&all->count, 1);
    pthread_mutex_lock(&all->lock);
    s->next = all->over;
    all->over = s;
    (void)!background_start(&all->remover, "snapshots", remover_run, all); /* if it fails, the next snapshot tries again */
    background_wake(&all->remover);
    pthread_mutex_unlock(&all->lock);
}

static void on_session_end(void *context, struct session *session)
{
    let_go(context, session);
}

/* ---- Whether a snapshot is fit for a backup ---- */

static uint32_t log_generation(struct node *n)
{
    struct history h;

    wal_history(node_wal(n), &h);
    return h.generation;
}

static enum err check_is_data_node(struct node *n)
{
    struct group_view view;

    group_view_get(n, &view);
    if (node_is_witness(n))
        return err_set(ERR_INVALID, "this node is a witness, which holds no data");
    if (view.id[0] == '\0' || (!node_is_replica(n) && view.master != view.myself))
        return err_set(ERR_INVALID, "this node is neither the master nor a replica of its group: see INFO group");
    return OK;
}

/* A backup names the slots of the node's shard, so the data must be that shard's. */
static enum err check_has_shard_data(struct node *n)
{
    struct cluster_replication state;

    if (!node_has_bus(n))
        return OK;
    if (node_is_group(n))
        TRY(check_is_data_node(n));
    if (repl_identity(node_replication(n)) == IDENTITY_STATUS_COPY)
        return err_set(ERR_INVALID, "this node's directory is a copy of another node's: back up that node");
    if (repl_data_lost(node_replication(n)))
        return err_set(ERR_INVALID, "this master has lost data: back up when a replica has taken over");
    repl_report(node_replication(n), &state);
    if (node_is_replica(n) && !state.link_up && !state.whole && !state.unconfirmed)
        return err_set(ERR_INVALID, "this replica has not received its master's data yet: wait for master_link_status:up");
    return OK;
}

/* This needs no lease, so the last copy of a shard can be backed up. The tool asks the other masters whether it has been replaced. */
static enum err await_commit(struct node *n, const struct snapshot *s)
{
    const struct commit_ticket ticket = {s->era, s->files.cut};
    enum err e = commit_gate_await_copy(node_commit_gate(n), ticket, clock_steady_ms() + COMMIT_WAIT_MS);

    if (e == OK)
        return OK;
    return err_context(e, "its data is not known to be committed (see sync_state in INFO replication; cairn-snapshot backup "
                          "--allow-uncommitted copies it anyway)");
}

static bool is_committed(struct node *n, const struct snapshot *s)
{
    return commit_gate_await_copy(node_commit_gate(n), (struct commit_ticket){s->era, s->files.cut}, clock_steady_ms()) == OK;
}

/* Call this after the log has been copied. */
static enum err confirm(struct node *n, const struct snapshot *s, bool allow_uncommitted)
{
    if (log_generation(n) != s->generation)
        return err_set(ERR_IO, "the node's data was replaced by a full sync or a rewind during the snapshot");
    TRY(check_has_shard_data(n));
    return allow_uncommitted ? OK : await_commit(n, s);
}

/* ---- Subcommands ---- */

static enum err none(struct call *c)
{
    return reply_error(c, "ERR this connection has no snapshot: SNAPSHOT BEGIN first");
}

static enum err refuse(struct snapshots *all, struct call *c, const char *what)
{
    char text[512];

    snprintf(text, sizeof text, "%s", err_text());
    log_event(LOG_WARNING, "snapshot_failed what=%s error=\"%s\"", what, text);
    let_go(all, c->session);
    return reply_error(c, "ERR the snapshot failed: %s", text);
}

enum err snapshot_begin(struct snapshots *all, struct call *c)
{
    struct snapshot *s;
    enum err e;

    let_go(all, c->session);
    if (c->session->client == NULL || c->session->in_exec || c->session->in_script)
        return reply_error(c, "ERR SNAPSHOT needs a connection of its own, outside of MULTI and scripts");
    if (wal_space_low(node_wal(all->node)))
        return reply_error(c, "ERR the disk has less than disk-free-min left: a snapshot would keep files on it");
    if (atomic_fetch_add(&all->count, 1) >= SNAPSHOTS_MAX) {
        atomic_fetch_sub(&all->count, 1);
        return reply_error(c, "ERR %d snapshots are being read already", SNAPSHOTS_MAX);
    }
    s = xcalloc(1, sizeof *s);
    s->files.hold = -1;
    s->taken_ms = clock_steady_ms();
    s->era = commit_gate_era(node_commit_gate(all->node));
    s->generation = log_generation(all->node);
    c->session->snapshot = s;
    (void)mkdir(all->dir, 0700);
    if (snprintf(s->files.dir, sizeof s->files.dir, "%s/" FOLDER_PREFIX "%u", all->dir, atomic_fetch_add(&all->number, 1)) >=
        (int)sizeof s->files.dir)
        e = err_set(ERR_IO, "the path of the data directory is too long");
    else
        e = snapshot_files_take(all->node, &s->files);
    if (e != OK)
        return refuse(all, c, "begin");
    log_event(LOG_NOTICE, "snapshot_begins address=%s ms=%lld", client_address(c->session->client),
              (long long)(clock_steady_ms() - s->taken_ms));
    return reply_ok(c);
}

enum err snapshot_cut(struct snapshots *all, struct call *c)
{
    struct snapshot *s = c->session->snapshot;

    if (s == NULL)
        return none(c);
    if (s->files.files != NULL)
        return reply_error(c, "ERR the snapshot's files are listed: it cannot be cut again");
    s->files.cut = wal_tail(node_wal(all->node));
    return reply_int(c, (int64_t)s->files.cut);
}

static void reply_files(struct call *c, const struct snapshot_files *f)
{
    (void)reply_array(c, f->count);
    for (size_t i = 0; i < f->count; i++) {
        (void)reply_array(c, 3);
        (void)reply_bulk_str(c, f->files[i].path);
        (void)reply_int(c, (int64_t)f->files[i].bytes);
        (void)reply_bulk_str(c, f->files[i].id);
    }
}

enum err snapshot_files(struct snapshots *all, struct call *c)
{
    struct snapshot *s = c->session->snapshot;
    bool allow_uncommitted = c->argc == 3 && slice_is(c->argv[2], "UNCOMMITTED");

    if (c->argc > 2 && !allow_uncommitted)
        return reply_syntax(c);
    if (s == NULL)
        return none(c);
    if (s->files.cut == 0)
        s->files.cut = wal_tail(node_wal(all->node));
    s->files.is_uncommitted = allow_uncommitted && !is_committed(all->node, s);
    if (snapshot_files_list(all->node, &s->files) != OK || confirm(all->node, s, allow_uncommitted) != OK)
        return refuse(all, c, "files");
    (void)reply_map(c, 3);
    (void)reply_bulk_str(c, "position");
    (void)reply_int(c, (int64_t)s->files.cut);
    (void)reply_bulk_str(c, "databases");
    (void)reply_int(c, node_databases(all->node));
    (void)reply_bulk_str(c, "files");
    reply_files(c, &s->files);
    return OK;
}

enum err snapshot_read(struct snapshots *all, struct call *c)
{
    const struct snapshot *s = c->session->snapshot;
    int64_t offset, bytes;
    char sum[17];
    enum err e;

    if (s == NULL)
        return none(c);
    if (!num_parse_i64(c->argv[3], &offset) || !num_parse_i64(c->argv[4], &bytes))
        return ERR_NOT_INTEGER;
    if (offset < 0 || bytes < 1 || bytes > SNAPSHOT_READ_MAX)
        return reply_error(c, "ERR offset must be 0 or more, bytes 1 to %d", SNAPSHOT_READ_MAX);
    if (wal_space_low(node_wal(all->node))) {
        (void)err_set(ERR_NO_SPACE, "the disk has less than disk-free-min left, and the snapshot keeps files on it");
        return refuse(all, c, "read");
    }
    e = snapshot_files_read(&s->files, c->argv[2], (uint64_t)offset, (size_t)bytes, c->scratch);
    if (e == ERR_NOT_FOUND)
        return reply_error(c, "ERR the snapshot has no such file, or SNAPSHOT FILES was not asked");
    if (e != OK)
        return refuse(all, c, "read");
    (void)reply_array(c, 2);
    (void)reply_bulk(c, buf_slice(c->scratch));
    snprintf(sum, sizeof sum, "%016" PRIx64, hash_sum(buf_slice(c->scratch)));
    return reply_bulk_str(c, sum);
}

enum err snapshot_end(struct snapshots *all, struct call *c)
{
    if (c->session->snapshot == NULL)
        return none(c);
    let_go(all, c->session);
    return reply_ok(c);
}

/* ---- What is known of backups ---- */

enum err snapshot_report(struct snapshots *all, struct call *c)
{
    bool verified = slice_is(c->argv[2], "VERIFIED");
    int64_t ms;

    if (!verified && !slice_is(c->argv[2], "SAVED"))
        return reply_syntax(c);
    if (!num_parse_i64(c->argv[3], &ms) || ms < 0)
        return ERR_NOT_INTEGER;
    if (repl_backup_times_set(node_replication(all->node), verified ? BACKUP_VERIFIED : BACKUP_SAVED, ms) != OK)
        return reply_error(c, "ERR cannot save the time of the backup: %s", err_text());
    log_event(LOG_NOTICE, "%s taken_ms=%" PRId64, verified ? "backup_verified" : "backup_saved", ms);
    return reply_ok(c);
}

static void section(void *context, struct buf *out)
{
    struct snapshots *all = context;
    const struct repl *r = node_replication(all->node);

    buf_append_format(out, "backups_running:%u\r\nbackup_saved_time:%lld\r\nbackup_verified_time:%lld\r\n", atomic_load(&all->count),
                      (long long)repl_backup_times_get(r, BACKUP_SAVED) / 1000,
                      (long long)repl_backup_times_get(r, BACKUP_VERIFIED) / 1000);
}

/* ---- Life ---- */

static enum err accept_part(void *context, const char *path, const char *name)
{
    (void)context;
    (void)path;
    return strcmp(name, "log") == 0 || strcmp(name, "store") == 0 ? OK : ERR_INVALID;
}

/* Versions up to 0.6.7 named a snapshot by its number alone. People also name their own folders so, by a date. */
static bool is_snapshot(const char *path, const char *name)
{
    if (strncmp(name, FOLDER_PREFIX, strlen(FOLDER_PREFIX)) == 0)
        return true;
    return name[strspn(name, "0123456789")] == '\0' && strlen(name) < strlen("YYMMDD") && folder_list(path, NULL, accept_part) == OK;
}

struct snapshots *snapshots_new(struct node *n)
{
    struct snapshots *all = xcalloc(1, sizeof *all);

    all->node = n;
    all->slot_record = slot_record_new();
    all->standby_watch = standby_watch_new();
    vfs_path(all->dir, node_dir(n), "snapshots");
    folder_remove_own(all->dir, is_snapshot);
    pthread_mutex_init(&all->lock, NULL);
    node_add_session_end(n, on_session_end, all);
    watch_section_add(node_watch(n), "backup", section, all);
    return all;
}

struct standby_watch *snapshots_standby_watch(struct snapshots *all)
{
    return all->standby_watch;
}

struct slot_record *snapshots_slot_record(struct snapshots *all)
{
    return all->slot_record;
}

void snapshots_free(struct snapshots *all)
{
    if (all == NULL)
        return;
    background_stop(&all->remover);
    folder_remove_own(all->dir, is_snapshot);
    slot_record_free(all->slot_record);
    standby_watch_free(all->standby_watch);
    pthread_mutex_destroy(&all->lock);
    free(all);
}
