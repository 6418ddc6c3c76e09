/*
 * repl_sync_pair.c - the keeper of the record outside a cluster: the rules of sync_pair.h, and the file `syncset` in the data directory.
 *
 * (1) A change is durable before it is applied or answered. If it cannot be saved, it does not happen.
 * (2) A server that never uses the mode does not get that file.
 * (3) The control file records that the file was there with the mode on. Without the file, a master would begin a new set, and
 *     acknowledge writes alone.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/log.h"
#include "persistence/atomic_file.h"
#include "persistence/control.h"
#include "persistence/vfs.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/sync/repl_sync_priv.h"
#include "server/replication/sync/sync_pair.h"

#define PAIR_FILE "syncset"

struct repl_pair {
    struct repl *repl;
    pthread_mutex_t lock; /* after the role lock and the lock of the settings */
    struct sync_pair state;
    uint64_t taken_term; /* Under lock: saved for a FAILOVER that has not made this node the master yet; else 0 */
};

/* ---- Under the lock ---- */

static void identify(struct repl_pair *p)
{
    if (p->state.self.node[0] == '\0')
        repl_random_hex(p->state.self.node, SYNC_ID_SIZE);
    p->state.self.copy = control_get(p->repl->control).copy_id;
}

/* The file has been saved already, so a failure here does not undo the change. */
static void require_file(struct repl_pair *p, bool is_on)
{
    control_edit(p->repl->control)->needs_syncset = is_on;
    if (control_commit(p->repl->control) != OK)
        log_event(LOG_WARNING, "sync_marker_failed error=\"%s\"", err_text());
}

static enum err save(struct repl_pair *p, const struct sync_pair *next)
{
    struct buf before = {0}, after = {0};
    enum err e = OK;

    if (p->state.record.term != 0)
        sync_pair_print(&p->state, &before);
    if (next->record.term != 0)
        sync_pair_print(next, &after);
    if (!slice_equal(buf_slice(&before), buf_slice(&after))) {
        e = atomic_file_write(vfs_posix(), node_dir(p->repl->node), PAIR_FILE, buf_slice(&after));
        if (e == OK)
            log_event(LOG_NOTICE, "sync_record_saved state=%s term=%llu members=%u", sync_state_name(next->record.mark),
                      (unsigned long long)next->record.term, next->record.member_count);
    }
    buf_free(&before);
    buf_free(&after);
    return e;
}

static enum err adopt(struct repl_pair *p, const struct sync_pair *next)
{
    struct sync_view view;

    if (save(p, next) != OK)
        return err_context(ERR_INVALID, "cannot save the file " PAIR_FILE);
    if (sync_pair_is_on(next) != sync_pair_is_on(&p->state))
        require_file(p, sync_pair_is_on(next));
    p->state = *next;
    sync_pair_view(&p->state, &view);
    repl_sync_apply(p->repl, &view);
    return OK;
}

/* A master that has the directive and no record creates one. */
static enum err follow_directive(struct repl_pair *p)
{
    char shard[SYNC_ID_SIZE + 1];
    struct sync_pair next;

    if (!p->state.is_master || sync_pair_is_on(&p->state) || !atomic_load(&p->repl->sync->wanted))
        return OK;
    identify(p);
    next = p->state;
    repl_random_hex(shard, SYNC_ID_SIZE);
    sync_pair_turn_on(&next, shard, repl_random() >> 2);
    return adopt(p, &next);
}

/* ---- Events ---- */

static enum err step(void *context, const struct sync_event *event)
{
    struct repl_pair *p = context;
    bool operator_chose = !repl_source_is_master(p->repl);
    struct sync_pair next;
    const char *refusal;
    enum err e;

    pthread_mutex_lock(&p->lock);
    next = p->state;
    refusal = sync_pair_step(&next, event, operator_chose);
    e = refusal != NULL ? err_set(ERR_INVALID, "%s", refusal) : adopt(p, &next);
    pthread_mutex_unlock(&p->lock);
    return e;
}

enum err repl_pair_take_over(struct repl *r)
{
    struct repl_pair *p = r->sync->pair;
    struct sync_pair next;
    const char *refusal;
    enum err e;

    pthread_mutex_lock(&p->lock);
    next = p->state;
    refusal = p->taken_term != 0 && p->taken_term == next.record.term ? NULL : sync_pair_take_over(&next);
    e = refusal != NULL ? err_set(ERR_INVALID, "%s", refusal) : adopt(p, &next);
    if (e == OK)
        p->taken_term = next.record.term;
    pthread_mutex_unlock(&p->lock);
    return e;
}

enum err repl_pair_identify(struct repl_pair *p)
{
    enum err e;

    pthread_mutex_lock(&p->lock);
    identify(p);
    e = adopt(p, &p->state);
    pthread_mutex_unlock(&p->lock);
    return e;
}

enum err repl_pair_configure(struct repl_pair *p, unsigned min_copies)
{
    struct sync_pair next;
    enum err e;

    pthread_mutex_lock(&p->lock);
    next = p->state;
    sync_pair_set_min_copies(&next, min_copies);
    if ((e = adopt(p, &next)) == OK)
        e = follow_directive(p);
    pthread_mutex_unlock(&p->lock);
    return e;
}

void repl_pair_set_role(struct repl_pair *p, bool is_replica)
{
    pthread_mutex_lock(&p->lock);
    p->state.is_master = !is_replica;
    p->taken_term = 0;
    if (adopt(p, &p->state) != OK || follow_directive(p) != OK) {
        log_event(LOG_WARNING, "sync_record_failed error=\"%s\"", err_text());
        abort(); /* the new master would acknowledge writes without the promise that its configuration makes */
    }
    pthread_mutex_unlock(&p->lock);
}

/* ---- Life ---- */

static enum err start_without_file(struct repl_pair *p)
{
    if (p->state.is_master && control_get(p->repl->control).needs_syncset)
        return err_set(ERR_CORRUPT,
                       "%s/syncset is missing. Put it back, or start this server as a replica of another member of the in-sync set. "
                       "If it is the only survivor, run: cairn-check control --forget syncset",
                       node_dir(p->repl->node));
    require_file(p, false);
    return OK;
}

static enum err load(struct repl_pair *p)
{
    const char *dir = node_dir(p->repl->node);
    struct buf text = {0};
    enum err e = atomic_file_read(vfs_posix(), dir, PAIR_FILE, 2 * SYNC_PAIR_TEXT_MAX, &text);

    if (e == OK && !sync_pair_parse(buf_slice(&text), &p->state))
        e = err_set(ERR_CORRUPT,
                    "%s/syncset is damaged. If another member of the in-sync set has the data, delete this file and "
                    "start this server as a replica of that one",
                    dir);
    buf_free(&text);
    if (e != OK)
        return e == ERR_NOT_FOUND ? start_without_file(p) : e;
    require_file(p, sync_pair_is_on(&p->state));
    identify(p);
    if (p->state.is_master && sync_pair_is_on(&p->state) && !sync_pair_has_term(&p->state))
        log_event(LOG_WARNING,
                  "sync_no_term: this server was a replica or has lost data, so it serves no keys. Make it a replica of the "
                  "current master, or send it SYNCSET RESET if it is the only survivor");
    return OK;
}

enum err repl_pair_open(struct repl *r, struct repl_pair **out)
{
    struct repl_pair *p = xcalloc(1, sizeof *p);

    p->repl = r;
    p->state.is_master = !node_is_replica(r->node);
    pthread_mutex_init(&p->lock, NULL);
    *out = p;
    repl_sync_set_keeper(r, &(struct sync_keeper){.context = p, .step = step});
    return load(p);
}

void repl_pair_close(struct repl_pair *p)
{
    if (p == NULL)
        return;
    pthread_mutex_destroy(&p->lock);
    free(p);
}
