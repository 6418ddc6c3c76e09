/*
 * discarded.c - judges the first masters of each promotion, and extends the result to their successors and their new shards.
 */
#include "persistence/timeline/discarded.h"

#include "persistence/timeline/generations.h"
#include "persistence/timeline/peers.h"

/* The nearest ancestor that a backup or the archive has seen; NULL: none. */
static const struct catalog_history *known_ancestor(const struct catalog *c, const struct catalog_history *h)
{
    while (h->parent != CATALOG_NONE) {
        h = &c->histories[h->parent];
        if (h->owner != CATALOG_NONE)
            return h;
    }
    return NULL;
}

/* Whether the history is the first known one of its shard in its generation. */
static bool is_promoted(const struct catalog *c, const struct catalog_history *h)
{
    static const struct catalog_history pruned;
    const struct catalog_history *before = known_ancestor(c, h);

    return h->owner != CATALOG_NONE && h->parent != CATALOG_NONE && generations_differ(before != NULL ? before : &pruned, h);
}

/* Whether a witness of an older generation went on after the promotion. The order of the log guards against wrong clocks. */
static bool went_on(const struct catalog *c, size_t witness, size_t promoted, msec_t time_ms)
{
    const struct catalog_history *w = &c->histories[witness], *h = &c->histories[promoted];
    lsn_t last = w->last_run != NULL && w->last_run->run.reached > w->backed_up ? w->last_run->run.reached : w->backed_up, end;

    if (w->owner != h->owner || !generations_differ(w, h) || time_ms <= h->generation.since_ms || time_ms <= h->inherited_ms)
        return false;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].generation.number == h->generation.number && c->histories[i].generation.since_ms < time_ms &&
            catalog_descends(c, i, witness, &end) && last <= end)
            return false;
    return true;
}

/*
 * Version 0.8 did not record the removal of a standby, but the notes of a cluster show it: the promoted master knew the witness, and the
 * witness knows no master of the promotion. A master that has only joined after the promotion proves nothing.
 */
static bool has_forgotten(const struct catalog *c, const struct catalog_run *witness, const struct catalog_history *h)
{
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
    return went_on(c, witness, promoted, w->unmarked_ms);
}

static bool is_refuted(const struct catalog *c, size_t promoted)
{
    const struct catalog_history *h = &c->histories[promoted];

    if (h->generation.number == c->options.ignored_generation)
        return true;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].generation.number != 0 && (went_on(c, i, promoted, c->histories[i].generation.confirmed_ms) ||
                                                       (c->histories[i].unmarked_ms != 0 && has_lost_standby(c, i, promoted))))
            return true;
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (r->notes.changes.count > 0 && generations_differ(&c->histories[r->history], h) && has_forgotten(c, r, h) &&
            went_on(c, r->history, promoted, peers_time(r)))
            return true;
    return false;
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

/* A node that is reset keeps its id, and may take part in a later promotion with the same number. */
static bool was_with(const struct catalog_run *discarded, const struct catalog_run *r)
{
    return r->notes.started_ms <= discarded->run.reached_ms && peers_knew(discarded, r->notes.node);
}

static bool spread(struct catalog *c)
{
    struct spreading s = {.catalog = c};

    for (struct catalog_history *h = c->histories; h < c->histories + c->history_count; h++) {
        const struct catalog_history *before = known_ancestor(c, h);

        if (!h->discarded && before != NULL && before->discarded && before->owner == h->owner)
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

bool discarded_find(struct catalog *c)
{
    bool any = false;

    for (size_t i = 0; i < c->history_count; i++)
        if (is_promoted(c, &c->histories[i]) && is_refuted(c, i))
            any = c->histories[i].discarded = true;
    while (any && spread(c))
        continue;
    return any;
}
