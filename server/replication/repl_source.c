/*
 * repl_source.c - whose copy a replica's data is, and keeping that data when the master comes back without it or a part of it.
 *
 * The file `replica` in the data directory exists while the log follows another node. Its second line names the source of the data:
 *
 *   this log follows another node
 *   source <node id, or host:port outside a cluster, or nothing>
 *
 * Older versions wrote only the first line and read none. Outside a cluster the configured master then counts as the source. The same
 * holds if the file was deleted, which the marker `log/follows-master` shows.
 *
 * The file `refused-master` has the replication ID of a master that came back empty, for as long as this replica refuses to follow it.
 *
 * The marker `log/started-empty` exists from a master's start without data until it has a replica or becomes one. Its former replicas
 * may connect only after it has taken writes and has been restarted.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "engine/set/set.h"
#include "persistence/atomic_file.h"
#include "persistence/marker.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/replication/repl_priv.h"
#include "server/replication/repl_unapplied.h"

#define ROLE_FILE "replica"
#define FOLLOWS_FILE "follows-master"
#define REFUSED_FILE "refused-master"
#define EMPTY_FILE "started-empty"
#define REMEDY "REPLICAOF NO ONE makes it the master; REPLICAOF host port discards the data"
#define HEAD "this log follows another node\nsource "

/* ---- The file ---- */

/* Under link_lock, or before the threads start. */
static void name_master(const struct repl *r, char out[REPL_SOURCE_MAX])
{
    if (node_is_cluster(r->node))
        snprintf(out, REPL_SOURCE_MAX, "%s", r->primary_id);
    else
        snprintf(out, REPL_SOURCE_MAX, "%s:%u", r->host, (unsigned)(uint16_t)r->port);
}

bool repl_source_load(struct repl *r)
{
    const size_t head = strlen(HEAD);
    struct buf text = {0};
    enum err e = atomic_file_read(vfs_posix(), node_dir(r->node), ROLE_FILE, head + REPL_SOURCE_MAX, &text);

    if (e == ERR_NOT_FOUND && marker_find(vfs_posix(), node_log_dir(r->node), FOLLOWS_FILE) == OK)
        e = OK;
    if (e == OK && text.size > head && memcmp(text.data, HEAD, head) == 0)
        snprintf(r->source, sizeof r->source, "%.*s", (int)(text.size - head - 1), (const char *)text.data + head);
    else if (e != ERR_NOT_FOUND)
        name_master(r, r->source);
    buf_free(&text);
    return e != ERR_NOT_FOUND;
}

enum err repl_source_save(struct repl *r)
{
    char text[sizeof HEAD + REPL_SOURCE_MAX];
    enum err e;

    pthread_mutex_lock(&r->source_lock);
    pthread_mutex_lock(&r->link_lock);
    snprintf(text, sizeof text, HEAD "%s\n", r->source);
    pthread_mutex_unlock(&r->link_lock);
    e = atomic_file_write(vfs_posix(), node_dir(r->node), ROLE_FILE, slice_str(text));
    if (e == OK)
        e = marker_set(vfs_posix(), node_log_dir(r->node), FOLLOWS_FILE, "This log follows the log of a master.\n");
    pthread_mutex_unlock(&r->source_lock);
    return e;
}

static void clear(struct repl *r)
{
    pthread_mutex_lock(&r->link_lock);
    r->source[0] = '\0';
    pthread_mutex_unlock(&r->link_lock);
}

static void refusal_end(struct repl *r)
{
    char path[VFS_PATH_MAX];

    atomic_store(&r->keeps_data, false);
    vfs_path(path, node_dir(r->node), REFUSED_FILE);
    (void)unlink(path);
}

void repl_source_remove(struct repl *r)
{
    char path[VFS_PATH_MAX];

    clear(r);
    refusal_end(r);
    vfs_path(path, node_log_dir(r->node), FOLLOWS_FILE);
    (void)unlink(path);
    vfs_path(path, node_dir(r->node), ROLE_FILE);
    (void)unlink(path); /* absent is fine; left over only means one more history than needed */
    if (slot_imports_save(&(struct slot_imports){0}, node_dir(r->node)) != OK) /* the imports of the former master have ended */
        log_event(LOG_WARNING, "slot_imports_left_behind error=\"%s\"", err_text());
}

enum err repl_source_forget(struct repl *r)
{
    clear(r);
    return repl_source_save(r);
}

enum err repl_source_note(struct repl *r)
{
    char master[REPL_SOURCE_MAX];
    bool changed;

    refusal_end(r);
    repl_source_shared(r);
    pthread_mutex_lock(&r->link_lock);
    name_master(r, master);
    changed = r->host[0] != '\0' && strcmp(master, r->source) != 0; /* no host: the link is being halted */
    if (changed)
        memcpy(r->source, master, sizeof master);
    pthread_mutex_unlock(&r->link_lock);
    return changed ? repl_source_save(r) : OK;
}

/* ---- A master without its data ---- */

bool repl_source_is_master(struct repl *r)
{
    char master[REPL_SOURCE_MAX];
    bool same;

    pthread_mutex_lock(&r->link_lock);
    name_master(r, master);
    same = r->source[0] != '\0' && strcmp(master, r->source) == 0;
    pthread_mutex_unlock(&r->link_lock);
    return same;
}

/* The master cannot confirm this copy, as it does after a start of the replica. It is the best that the shard has. */
void repl_source_lost_data(struct repl *r)
{
    if (repl_source_is_master(r) && wal_tail(r->wal) > 0) {
        atomic_store(&r->whole, true);
        atomic_store(&r->keeps_data, true);
    }
}

static bool has_keys(struct repl *r)
{
    for (unsigned db = 0; db < node_databases(r->node); db++)
        if (set_keys(node_set(r->node), db) > 0)
            return true;
    return false;
}

void repl_source_start(struct repl *r)
{
    bool had_no_data = (wal_tail(r->wal) == 0 && !has_keys(r)) || node_imports_leftover(r->node);
    bool is_master = !node_is_replica(r->node);
    const char *log_dir = node_log_dir(r->node);

    if (!is_master)
        repl_unapplied_start(r);
    if (is_master && had_no_data && !node_is_cluster(r->node) &&
        marker_set(vfs_posix(), log_dir, EMPTY_FILE, "This master started without data and has had no replica since.\n") != OK)
        log_event(LOG_WARNING, "cannot record that this master started without data: %s", err_text());
    atomic_store(&r->is_marked_empty, marker_find(vfs_posix(), log_dir, EMPTY_FILE) != ERR_NOT_FOUND);
    atomic_store(&r->started_empty, is_master && (had_no_data || atomic_load(&r->is_marked_empty)));
}

void repl_source_shared(struct repl *r)
{
    if (!atomic_load(&r->is_marked_empty) || !atomic_exchange(&r->is_marked_empty, false))
        return;
    if (marker_clear(vfs_posix(), node_log_dir(r->node), EMPTY_FILE) != OK)
        log_event(LOG_WARNING, "cannot remove the record that this master started without data: %s", err_text());
}

static bool is_unrelated(struct repl *r, const struct repl_peer_history *master)
{
    struct history own;
    lsn_t branch;

    wal_history(r->wal, &own);
    return master->known && !history_branch(&own, wal_tail(r->wal), &master->history, master->tail, &branch);
}

static enum err refusal_load(struct repl *r)
{
    struct buf id = {0};
    enum err e = atomic_file_read(vfs_posix(), node_dir(r->node), REFUSED_FILE, HISTORY_ID_BYTES, &id);

    if (e == OK && id.size == HISTORY_ID_BYTES)
        memcpy(r->refused_replid, id.data, HISTORY_ID_BYTES);
    buf_free(&id);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* A master that came back empty does not become acceptable because clients have written to it since. */
static enum err came_back_empty(struct repl_wire *w, const struct repl_peer_history *master, bool *empty)
{
    const char *refused = w->repl->refused_replid;
    struct slice info;
    enum err e;

    if (refused[0] == '\0')
        TRY(refusal_load(w->repl));
    *empty = master->started_empty || (refused[0] != '\0' && history_holds(&master->history, refused, 0, master->tail));
    if (*empty)
        return OK;
    e = repl_ask_info(w, "persistence", &info);
    if (e == OK && slice_contains(info, "\nloading:1")) /* it has no keys yet */
        return err_set(ERR_IO, "the master is loading its data");
    if (e == OK)
        e = repl_ask_info(w, "keyspace", &info);
    *empty = e == OK && !slice_contains(info, ":keys=");
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err refuse_empty_master(struct repl *r, const struct repl_peer_history *master)
{
    if (strcmp(r->refused_replid, master->history.replid) != 0 &&
        atomic_file_write(vfs_posix(), node_dir(r->node), REFUSED_FILE, slice_str(master->history.replid)) != OK)
        log_event(LOG_WARNING, "replica: cannot record that the master came back empty: %s", err_text());
    memcpy(r->refused_replid, master->history.replid, sizeof r->refused_replid);
    return err_set(ERR_INVALID, "the master came back empty, with an unrelated history, so this replica keeps its data. " REMEDY);
}

/* Whether this replica has writes that the master has lost from its log. In a synchronous pair, the in-sync set decides instead. */
static bool has_what_master_lost(struct repl *r, const struct repl_peer_history *master)
{
    lsn_t tail = wal_tail(r->wal), branch;
    struct history own;

    wal_history(r->wal, &own);
    return master->has_lost_end && !master->synchronous && history_branch(&own, tail, &master->history, master->tail, &branch) &&
           branch < tail && branch <= master->lost_end;
}

enum err repl_source_check(struct repl_wire *w, const struct repl_peer_history *master)
{
    struct repl *r = w->repl;
    bool is_protected, is_shortened, is_empty = false;

    if (node_is_cluster(r->node)) /* there the master notices it */
        return OK;
    is_protected = !config_bool(node_config(r->node), "replica-follow-empty-master") && repl_source_is_master(r);
    is_shortened = is_protected && has_what_master_lost(r, master);
    if (is_protected && is_unrelated(r, master) && has_keys(r))
        TRY(came_back_empty(w, master, &is_empty));
    atomic_store(&r->keeps_data, is_shortened || is_empty);
    if (is_shortened)
        return err_set(ERR_INVALID, "the master has lost the end of its log, so this replica keeps its data. " REMEDY);
    return is_empty ? refuse_empty_master(r, master) : OK;
}
