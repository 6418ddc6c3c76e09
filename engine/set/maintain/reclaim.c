/*
 * reclaim.c - runs one compaction of some or all databases, step by step, on the thinner's thread.
 *
 * (1) It begins by flushing everything that has changed, because a deletion frees space only when it is in a file.
 * (2) compact_state.figures.running is true from the moment of a request until the compaction has ended, so that whoever has asked for one
 *     can wait for that flag.
 */
#include "engine/set/maintain/reclaim_priv.h"

#include "base/alloc.h"
#include "base/log.h"
#include "engine/set/maintain/maintain_priv.h"
#include "engine/set/maintain/reclaim.h"
#include "engine/set/writer/hint_pruner.h"
#include "engine/set/writer/reclaim_saved.h"

#include <stdlib.h>

enum { AGAIN_MS = 100, REAPER_LOOKS_MAX = 600 };

struct compact_state {
    pthread_mutex_t lock; /* guards the rest; a leaf */
    bool start, cancel;   /* an operator's wish that the thinner has not fulfilled yet */
    struct compact_figures figures;
};

struct compact_state *compact_state_new(void)
{
    struct compact_state *c = xcalloc(1, sizeof *c);

    pthread_mutex_init(&c->lock, NULL);
    return c;
}

/* ---- For operators ---- */

bool set_compact_start(struct set *s)
{
    struct compact_state *c = s->maintenance->compact;
    bool started;

    pthread_mutex_lock(&c->lock);
    started = !(c->figures.running && c->figures.requested) || c->cancel;
    if (started) {
        c->figures.running = c->figures.requested = c->start = true;
        c->figures.percent = 0;
        c->figures.freed_bytes = 0;
        c->cancel = false;
    }
    pthread_mutex_unlock(&c->lock);
    background_wake(&s->maintenance->thinner);
    return started;
}

bool set_compact_cancel(struct set *s)
{
    struct compact_state *c = s->maintenance->compact;
    bool running;

    pthread_mutex_lock(&c->lock);
    running = c->cancel = c->figures.running;
    pthread_mutex_unlock(&c->lock);
    return running;
}

void set_compact_figures(struct set *s, struct compact_figures *out)
{
    struct compact_state *c = s->maintenance->compact;

    pthread_mutex_lock(&c->lock);
    *out = c->figures;
    pthread_mutex_unlock(&c->lock);
}

bool reclaim_is_urgent(struct set *s)
{
    struct compact_state *c = s->maintenance->compact;
    bool urgent;

    pthread_mutex_lock(&c->lock);
    urgent = c->figures.running && (c->figures.requested || c->cancel);
    pthread_mutex_unlock(&c->lock);
    return urgent;
}

/* ---- The plan ---- */

void reclaim_add(struct reclaim *r, const struct compaction *part)
{
    r->parts = xrealloc(r->parts, (r->count + 1) * sizeof *r->parts);
    r->parts[r->count++] = (struct reclaim_part){.compaction = *part};
}

void reclaim_fini(struct reclaim *r)
{
    for (size_t i = 0; i < r->count; i++)
        compaction_fini(&r->parts[i].compaction);
    free(r->parts);
    *r = (struct reclaim){.watch = r->watch};
}

static void plan_all(struct set *s, struct reclaim *r)
{
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;) {
        struct compaction part = {.uid = atomic_load(&space->uid)};

        if (db >= SET_DATABASES_MAX)
            continue;
        for (unsigned i = 0; i < COMPACTION_RANGES; i++) {
            part.wanted[i] = true;
            atomic_store(&space->shrunk[i], 0);
        }
        reclaim_add(r, &part);
    }
}

bool reclaim_has_work(struct set *s, struct reclaim *r)
{
    if (r->count == 0 && !reclaim_is_urgent(s))
        reclaim_plan_due(s, r);
    return r->count > 0 || reclaim_is_urgent(s);
}

/* ---- Running it ---- */

/* A request that has come meanwhile keeps the figures for itself. */
static void publish(struct set *s, const struct reclaim *r, unsigned percent, enum compact_result result)
{
    struct compact_state *c = s->maintenance->compact;
    struct compact_figures *f = &c->figures;

    pthread_mutex_lock(&c->lock);
    if (!c->start) {
        f->percent = f->running && f->percent > percent ? f->percent : percent;
        f->freed_bytes = r->freed_bytes > 0 ? (uint64_t)r->freed_bytes : 0;
        f->running = result == COMPACT_NONE;
        f->requested = r->requested;
        c->cancel &= f->running;
    }
    if (result != COMPACT_NONE) {
        f->last = result;
        f->count++;
    }
    pthread_mutex_unlock(&c->lock);
}

static void finish(struct set *s, struct reclaim *r, enum compact_result result)
{
    if (result == COMPACT_FAILED)
        log_event(LOG_WARNING, "compaction_failed error=\"%s\"", err_text());
    else
        log_event(LOG_NOTICE, "compaction_done status=%s freed_bytes=%lld", result == COMPACT_OK ? "ok" : "cancelled",
                  (long long)(r->freed_bytes > 0 ? r->freed_bytes : 0));
    for (size_t i = r->at; i < r->count && result == COMPACT_CANCELLED; i++)
        reclaim_settle(s, &r->parts[i].compaction);
    publish(s, r, result == COMPACT_OK ? 100 : 0, result);
    hint_pruner_cancel(s);
    reclaim_fini(r);
}

static enum err begin(struct set *s, struct reclaim *r)
{
    publish(s, r, 0, COMPACT_NONE);
    if (r->requested && reaper_is_busy(s) && r->reaper_looks++ < REAPER_LOOKS_MAX) /* it is still deleting the rows of collections */
        return ERR_AGAIN;
    if (hint_pruner_is_requested(s))
        return ERR_AGAIN;
    TRY(set_drain(s));
    for (size_t i = 0; i < r->count; i++)
        r->bytes_total += r->parts[i].bytes = compaction_bytes_left(s->store, &r->parts[i].compaction);
    r->bytes_later = r->bytes_total;
    r->begun = true;
    log_event(LOG_NOTICE, "compaction_begins reason=%s bytes=%llu", r->requested ? "requested" : "deletions",
              (unsigned long long)r->bytes_total);
    return OK;
}

static enum err advance(struct set *s, struct reclaim *r)
{
    struct reclaim_part *part = &r->parts[r->at];
    uint64_t left;

    TRY(compaction_step(s->store, &part->compaction));
    r->freed_bytes += part->compaction.freed_bytes;
    left = r->bytes_later - part->bytes + compaction_bytes_left(s->store, &part->compaction);
    if (part->compaction.done) {
        reclaim_settle(s, &part->compaction);
        r->bytes_later -= part->bytes;
        r->at++;
    }
    publish(s, r, left < r->bytes_total ? (unsigned)(99 * (r->bytes_total - left) / r->bytes_total) : 0, COMPACT_NONE);
    return OK;
}

void reclaim_step(struct set *s, struct reclaim *r)
{
    struct compact_state *c = s->maintenance->compact;
    bool start, cancel;
    enum err e = OK;

    pthread_mutex_lock(&c->lock);
    start = c->start;
    cancel = c->cancel;
    c->start = false;
    pthread_mutex_unlock(&c->lock);
    if (start) {
        reclaim_fini(r);
        r->requested = true;
        plan_all(s, r);
        hint_pruner_request(s);
    }
    if (!cancel && r->at < r->count)
        e = r->begun ? advance(s, r) : begin(s, r);
    if (e == OK && r->requested && r->begun && r->at == r->count)
        e = hint_pruner_result(s);
    if (e == ERR_AGAIN)
        (void)background_sleep(&s->maintenance->thinner, AGAIN_MS);
    else if (cancel || e != OK || r->at == r->count)
        finish(s, r, cancel ? COMPACT_CANCELLED : e != OK ? COMPACT_FAILED : COMPACT_OK);
}
