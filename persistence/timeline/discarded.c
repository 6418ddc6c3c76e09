/*
 * discarded.c - judges the first masters of each promotion, and extends the result to their successors and their new shards.
 */
#include "persistence/timeline/discarded.h"

#include "persistence/frame.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/peers.h"

#include <inttypes.h>

/* The first master of a promotion may be known only from a successor's log. */
static const struct catalog_history *first_master(const struct catalog *c, const struct catalog_history *h)
{
    while (h->parent != CATALOG_NONE && c->histories[h->parent].generation.number == h->generation.number)
        h = &c->histories[h->parent];
    return h;
}

/* The time of a promotion, by the later of the two regions' clocks. */
static msec_t promoted_ms(const struct catalog *c, const struct catalog_history *h)
{
    h = first_master(c, h);
    return h->generation.since_ms > h->inherited_ms ? h->generation.since_ms : h->inherited_ms;
}

/* Whether a witness of an older generation had this position after the promotion. The order of the log guards against wrong clocks. */
static bool went_on_to(const struct catalog *c, size_t witness, lsn_t position, size_t promoted, msec_t time_ms)
{
    const struct catalog_history *w = &c->histories[witness], *h = &c->histories[promoted];
    lsn_t end;

    if (w->owner != h->owner || w->generation.number == 0 || !generations_differ(w, h) || time_ms <= promoted_ms(c, h))
        return false;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].generation.number == h->generation.number && c->histories[i].generation.since_ms < time_ms &&
            catalog_descends(c, i, witness, &end) && position <= end)
            return false;
    return true;
}

static bool went_on(const struct catalog *c, const struct catalog_run *witness, size_t promoted, msec_t time_ms)
{
    return went_on_to(c, witness->history, witness->run.reached, promoted, time_ms);
}

static bool backup_refutes(const struct catalog *c, const struct catalog_backup *b, size_t promoted)
{
    for (size_t i = 0; b->damage == NULL && i < b->manifest.count; i++)
        if (!went_on_to(c, b->histories[i], b->manifest.nodes[i].position, promoted, b->settings.generation.confirmed_ms))
            return false;
    return b->damage == NULL;
}

/* Whether the log of a witness of an older generation has gone on to that position, from the one at which the promoted node left it. */
static bool passes_fork(const struct catalog *c, size_t witness, lsn_t position, size_t promoted)
{
    const struct catalog_history *w = &c->histories[witness], *h = &c->histories[promoted], *first = first_master(c, h);
    lsn_t end;

    return first->parent != CATALOG_NONE && w->owner == h->owner && generations_differ(w, h) && position > first->fork &&
           catalog_descends(c, witness, first->parent, &end) && end >= first->fork;
}

/*
 * A standby can also be promoted after its removal, so the time of the promotion proves nothing. The log does: it has gone on from the fork
 * to a backup without a standby. A standby that was added later would have the backup's position too.
 */
static bool was_removed_before(const struct catalog *c, const struct catalog_backup *b, size_t promoted)
{
    for (size_t i = 0; b->damage == NULL && b->settings.has_removed_standby && i < b->manifest.count; i++)
        if (passes_fork(c, b->histories[i], b->manifest.nodes[i].position, promoted))
            return true;
    return false;
}

struct frame_after {
    lsn_t position;
    msec_t time_ms; /* of the first frame from that position on */
};

static bool look_for_frame(void *context, const struct frame *f)
{
    struct frame_after *s = context;

    if (f->head.start >= s->position)
        s->time_ms = f->head.time_ms;
    return f->head.start < s->position;
}

/*
 * The archive shows the same if a run's notes confirm the removal, and the first frame after the fork is older than that confirmation.
 * The promoted node lacks that frame, so it cannot be a standby that was added later.
 */
static bool was_removed_in(const struct catalog *c, const struct catalog_run *r, size_t promoted, enum err *failure)
{
    struct frame_after s = {.position = first_master(c, &c->histories[promoted])->fork, .time_ms = INT64_MAX};
    enum err e;

    if (r->notes.generation.confirmed_ms <= ARCHIVE_CONFIRMED_NEVER || !passes_fork(c, r->history, r->run.reached, promoted))
        return false;
    e = catalog_frames(c, r, s.position > r->first ? s.position : r->first, look_for_frame, &s);
    if (e != OK)
        *failure = err_context(e, "cannot tell whether generation %" PRIu64 " was the promotion of a removed standby",
                               c->histories[promoted].generation.number);
    return s.time_ms <= r->notes.generation.confirmed_ms;
}

/*
 * Version 0.8 did not record the removal of a standby, but the notes of a cluster show it: the promoted master knew the witness, and the
 * witness knows no master of the promotion. A master that has only joined after the promotion proves nothing.
 */
static bool has_forgotten(const struct catalog *c, const struct catalog_run *witness, const struct catalog_history *h)
{
    if (witness->notes.generation.confirmed_ms == ARCHIVE_CONFIRMED_NEVER)
        return false;
    if (h->last_run == NULL || c->histories[h->parent].owner == CATALOG_NONE || !peers_knew(h->last_run, witness->notes.node))
        return false;
    for (size_t i = 0; i < c->run_count; i++) {
        const struct archive_notes *notes = &c->runs[i].notes;

        if (notes->generation.number == h->generation.number && peers_knew(h->last_run, notes->node) && peers_knew(witness, notes->node))
            return false;
    }
    return true;
}

/* Holdings also cease during a pause, so their end counts only if it hides nothing newer. */
static bool has_lost_standby(const struct catalog *c, size_t witness, size_t promoted)
{
    const struct catalog_history *w = &c->histories[witness];

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].seen_ms >= w->unmarked_ms && catalog_descends(c, i, promoted, &(lsn_t){0}))
            return false;
    return went_on(c, w->last_run, promoted, w->unmarked_ms);
}

static bool run_refutes(const struct catalog *c, const struct catalog_run *r, size_t promoted)
{
    const struct catalog_history *w = &c->histories[r->history], *h = &c->histories[promoted];

    if (!generations_differ(w, h))
        return false;
    return went_on(c, r, promoted, r->notes.generation.confirmed_ms) ||
           (w->unmarked_ms != 0 && has_lost_standby(c, r->history, promoted)) ||
           (r->notes.changes.count > 0 && has_forgotten(c, r, h) && went_on(c, r, promoted, peers_time(r)));
}

static bool is_refuted(const struct catalog *c, size_t promoted, enum err *failure)
{
    bool refuted = c->histories[promoted].generation.number == c->options.ignored_generation;
    enum err e = OK;

    for (size_t i = 0; i < c->backup_count && !refuted; i++)
        refuted = backup_refutes(c, &c->backups[i], promoted) || was_removed_before(c, &c->backups[i], promoted);
    for (size_t i = 0; i < c->run_count && !refuted; i++)
        refuted = run_refutes(c, &c->runs[i], promoted) || was_removed_in(c, &c->runs[i], promoted, &e);
    if (!refuted && e != OK)
        *failure = e;
    return refuted;
}

struct spreading {
    struct catalog *catalog;
    bool changed;
};

static void spread_to_peer(struct spreading *s, size_t history, size_t other)
{
    struct catalog_history *a = &s->catalog->histories[history], *b = &s->catalog->histories[other];

    if (a->discarded != b->discarded && a->generation.number == b->generation.number)
        s->changed = a->discarded = b->discarded = true;
}

/*
 * A node that is reset keeps its id, and may take part in a later promotion with the same number. Removed nodes that still run hear of
 * such a promotion's nodes by gossip, so the two must have known each other. A master that never had a slot notes no peers.
 */
static bool was_with(const struct catalog_run *discarded, const struct catalog_run *r)
{
    return r->notes.started_ms <= discarded->run.reached_ms && peers_knew(discarded, r->notes.node) &&
           (r->notes.changes.count == 0 || peers_knew(r, discarded->notes.node));
}

static bool spread(struct catalog *c)
{
    struct spreading s = {.catalog = c};

    for (struct catalog_history *h = c->histories; h < c->histories + c->history_count; h++) {
        const size_t before = catalog_seen_ancestor(c, h);

        if (!h->discarded && before != CATALOG_NONE && c->histories[before].discarded && c->histories[before].owner == h->owner)
            s.changed = h->discarded = true;
    }
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        for (size_t i = 1; b->damage == NULL && i < b->manifest.count; i++)
            spread_to_peer(&s, b->histories[0], b->histories[i]);
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        for (const struct catalog_run *peer = c->runs; c->histories[r->history].discarded && peer != c->runs + c->run_count; peer++)
            if (was_with(r, peer))
                spread_to_peer(&s, r->history, peer->history);
    return s.changed;
}

bool discarded_find(struct catalog *c, enum err *failure)
{
    bool any = false;

    for (size_t i = 0; i < c->history_count; i++)
        if (!c->histories[i].discarded && generations_is_first(c, i) && is_refuted(c, i, failure))
            any = c->histories[i].discarded = true;
    while (any && spread(c))
        continue;
    return any;
}
