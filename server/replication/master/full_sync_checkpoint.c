/*
 * full_sync_checkpoint.c - checkpoints in DIR/copies/<id>/, from the first replica that needs one to a while after the last.
 *
 * (1) The log is held from before the position, so whoever has the files can go on from there.
 * (2) One is taken at a time; who comes meanwhile gets the same.
 * (3) One that lies far behind the log's end is not given to a newcomer: it would have the more to catch up.
 * (4) Each attempt of a standby node may take a new one. Those that it leaves behind must use up neither the holds of the log nor the disk.
 */
#include "server/replication/master/full_sync_checkpoint.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/log.h"
#include "engine/store/damage.h"
#include "server/replication/master/master_priv.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/script/library.h"

enum { BEHIND_MAX = 64 << 20, LEFT_BY_STANDBY_MAX = 4 };

struct helds {
    struct repl *repl;
    char dir[VFS_PATH_MAX];
    pthread_mutex_t taking; /* before lock */
    pthread_mutex_t lock;
    struct held *first; /* the newest */
};

/* ---- One ---- */

static bool is_checkpoint(const char *path, const char *name)
{
    (void)path;
    return strspn(name, "0123456789abcdef") == COPY_ID_BYTES && name[COPY_ID_BYTES] == '\0';
}

static void held_free(struct repl *r, struct held *h)
{
    folder_remove(h->dir);
    if (h->hold >= 0)
        wal_hold_drop(r->wal, h->hold);
    buf_free(&h->manifest);
    buf_free(&h->holdings);
    buf_free(&h->marks);
    buf_free(&h->libraries);
    free(h->file_bytes);
    free(h->file_names);
    free(h);
}

static void describe(struct held *h, const struct set_checkpoint *c, int selected)
{
    copy_manifest_append(&h->manifest, c, selected);
    h->lsn = c->lsn;
    h->bytes = set_checkpoint_bytes(c);
    h->files = 0;
    h->file_bytes = xcalloc(set_checkpoint_files(c) + 1, sizeof *h->file_bytes);
    h->file_names = xcalloc(set_checkpoint_files(c) + 1, sizeof *h->file_names);
    for (size_t i = 0; i < c->count; i++)
        for (size_t k = 0; k < c->dbs[i].list.count; k++) {
            h->file_names[h->files] = strtoull(c->dbs[i].list.files[k].name, NULL, 10);
            h->file_bytes[h->files++] = c->dbs[i].list.files[k].bytes;
        }
}

/* A replica with an earlier version of Cairn or of RocksDB could not keep the order of such files. */
static bool needs_epochs(const struct set_checkpoint *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (file_order_list_needs_epochs(&c->dbs[i].list))
            return true;
    return false;
}

static enum err take_files(struct helds *all, struct held *h)
{
    struct repl *r = all->repl;
    struct set_checkpoint c = {0};
    struct library_set *libraries;
    struct history history;

    (void)mkdir(all->dir, 0755);
    if (mkdir(h->dir, 0755) != 0)
        return err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", h->dir, strerror(errno));
    wal_history(r->wal, &history);
    memcpy(h->replid, history.replid, sizeof h->replid);
    h->generation = history.generation;
    h->hold = wal_hold(r->wal, wal_tail(r->wal));
    if (h->hold < 0)
        return err_set(ERR_IO, "too many backups, replicas or migrations are reading the log");
    if (!node_is_replica(r->node))
        wal_select_again(r->wal);
    TRY(set_checkpoint_take(node_set(r->node), h->dir, &c));
    if (store_is_incomplete(node_store(r->node))) { /* the copy of a MOVE has just met damage, which no checksum of these files shows */
        set_checkpoint_free(&c);
        return err_set(ERR_CORRUPT, "a change was skipped because of a damaged file");
    }
    if (needs_epochs(&c)) {
        set_checkpoint_free(&c);
        return err_set(ERR_INVALID, "not every replica could read the files of level 0 in the right order");
    }
    describe(h, &c, repl_selected_at(r, c.lsn));
    repl_holdings_describe(r, c.lsn, &h->holdings);
    repl_marks_describe(r, c.lsn, &h->marks);
    log_event(LOG_NOTICE, "copy_checkpoint_taken id=%.8s position=%llu files=%zu bytes=%llu paused_us=%llu", h->id,
              (unsigned long long)h->lsn, h->files, (unsigned long long)h->bytes, (unsigned long long)c.pause_us);
    set_checkpoint_free(&c);
    libraries = libraries_ref(r->node);
    libraries_list(libraries, &h->libraries);
    libraries_unref(libraries);
    return OK;
}

static enum err take(struct helds *all, struct held **out)
{
    struct repl *r = all->repl;
    struct held *h;
    enum err e;

    if (wal_space_low(r->wal))
        return err_set(ERR_NO_SPACE, "the disk has less than disk-free-min left");
    h = xcalloc(1, sizeof *h);
    repl_random_hex(h->id, COPY_ID_BYTES);
    h->hold = -1;
    h->users = 1;
    if (snprintf(h->dir, sizeof h->dir, "%s/%s", all->dir, h->id) >= (int)sizeof h->dir)
        e = err_set(ERR_IO, "the path of the data directory is too long");
    else
        e = take_files(all, h);
    if (e != OK) {
        char text[512];

        snprintf(text, sizeof text, "%s", err_text());
        held_free(r, h);
        return err_set(e, "%s", text);
    }
    pthread_mutex_lock(&all->lock);
    h->next = all->first;
    all->first = h;
    pthread_mutex_unlock(&all->lock);
    *out = h;
    return OK;
}

/* ---- All ---- */

/* Whether it may still be given to a replica. */
static bool is_usable(struct repl *r, const struct held *h)
{
    struct history history;

    wal_history(r->wal, &history);
    return strcmp(history.replid, h->replid) == 0 && history.generation == h->generation && !atomic_load(&h->withdrawn);
}

static bool is_young(struct repl *r, const struct held *h)
{
    return wal_tail(r->wal) - h->lsn < (h->bytes / 2 > BEHIND_MAX ? h->bytes / 2 : BEHIND_MAX);
}

static struct held *find(struct helds *all, const struct copy_place *known, lsn_t least)
{
    struct held *found = NULL;

    pthread_mutex_lock(&all->lock);
    for (struct held *h = all->first; h != NULL && known->id[0] != '\0'; h = h->next)
        if (strcmp(h->id, known->id) == 0 && h->lsn >= least && is_usable(all->repl, h))
            found = h;
    if (found == NULL && all->first != NULL && all->first->lsn >= least && is_usable(all->repl, all->first) &&
        is_young(all->repl, all->first))
        found = all->first;
    if (found != NULL)
        found->users++;
    pthread_mutex_unlock(&all->lock);
    return found;
}

enum err held_get(struct helds *all, const struct copy_place *known, lsn_t least, struct held **out)
{
    struct held *h;
    enum err e = OK;

    pthread_mutex_lock(&all->taking);
    h = find(all, known, least);
    if (h == NULL)
        e = take(all, &h);
    pthread_mutex_unlock(&all->taking);
    if (e == OK)
        *out = h;
    return e;
}

void held_put(struct helds *all, struct held *h, bool by_standby)
{
    pthread_mutex_lock(&all->lock);
    check(h->users > 0);
    h->served_local |= !by_standby;
    if (--h->users == 0)
        h->unused_ms = clock_steady_ms();
    pthread_mutex_unlock(&all->lock);
}

/* Rule 4, for an unused checkpoint. *kept counts the newer ones that standby nodes have left. */
static bool is_affordable(struct repl *r, const struct held *h, unsigned *kept)
{
    return h->served_local || (wal_space_affords(r->wal, wal_tail(r->wal) - h->lsn) && ++*kept <= LEFT_BY_STANDBY_MAX);
}

void helds_tick(struct helds *all, msec_t now_ms)
{
    struct held *gone = NULL;
    bool low = wal_space_low(all->repl->wal);
    msec_t hold_ms = atomic_load(&all->repl->settings.copy_hold_ms);
    unsigned kept = 0;

    pthread_mutex_lock(&all->lock);
    for (struct held **at = &all->first; *at != NULL;) {
        struct held *h = *at;

        if (h->users > 0 || (!low && now_ms - h->unused_ms < hold_ms && is_usable(all->repl, h) && is_affordable(all->repl, h, &kept))) {
            at = &h->next;
            continue;
        }
        *at = h->next;
        h->next = gone;
        gone = h;
    }
    pthread_mutex_unlock(&all->lock);
    while (gone != NULL) {
        struct held *next = gone->next;

        log_event(LOG_NOTICE, "copy_checkpoint_dropped id=%.8s space_low=%d", gone->id, low);
        held_free(all->repl, gone);
        gone = next;
    }
}

void helds_figures(struct helds *all, size_t *count, uint64_t *bytes)
{
    *count = 0;
    *bytes = 0;
    pthread_mutex_lock(&all->lock);
    for (const struct held *h = all->first; h != NULL; h = h->next) {
        *count += 1;
        *bytes += h->bytes;
    }
    pthread_mutex_unlock(&all->lock);
}

struct helds *helds_open(struct repl *r)
{
    struct helds *all = xcalloc(1, sizeof *all);

    all->repl = r;
    pthread_mutex_init(&all->taking, NULL);
    pthread_mutex_init(&all->lock, NULL);
    vfs_path(all->dir, node_dir(r->node), "copies");
    folder_remove_own(all->dir, is_checkpoint);
    return all;
}

void helds_close(struct helds *all)
{
    for (struct held *h = all->first, *next; h != NULL; h = next) {
        next = h->next;
        held_free(all->repl, h);
    }
    folder_remove_own(all->dir, is_checkpoint);
    pthread_mutex_destroy(&all->taking);
    pthread_mutex_destroy(&all->lock);
    free(all);
}
