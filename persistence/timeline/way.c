/*
 * way.c - follows the runs of a history and of its ancestors from a position on.
 *
 * After a failover the log goes on in a run of another history, which names the first one as its ancestor up to a position. What the old
 * master wrote beyond that position is not on the way: those writes were lost.
 */
#include "persistence/timeline/way.h"

#include "base/timestamp.h"

#include <inttypes.h>

struct way way_begin(const struct source *s)
{
    return (struct way){.source = s, .at = s->node != NULL ? s->node->position : 0};
}

/* The run that has the next frame. An old master's run comes first: its frames have the times of the writes, not of their replication. */
static const struct catalog_run *next_run(struct way *w)
{
    const struct catalog *c = w->source->catalog;
    const struct catalog_run *best = NULL;

    for (size_t i = 0; i < c->run_count; i++) {
        const struct catalog_run *r = &c->runs[i];
        lsn_t limit;

        if (r->first > w->at || !catalog_descends(c, w->source->history, r->history, &limit))
            continue;
        if (r->run.reached < limit)
            limit = r->run.reached;
        if (limit == r->run.reached && limit == w->at && r->run.reached_ms > w->at_ms)
            w->at_ms = r->run.reached_ms;
        if (limit > w->at && (best == NULL || limit < w->limit)) {
            best = r;
            w->limit = limit;
        }
    }
    return best;
}

/* Whether the way has come to the end of a run that has everything that is wanted. */
static bool has_arrived(const struct way *w)
{
    const struct catalog *c = w->source->catalog;
    const struct until *u = &w->source->until;
    struct way ahead = *w;

    if (u->position != UINT64_MAX)
        return w->at >= u->position;
    if (u->time_ms == INT64_MAX) /* a former master may have archived more than its successor */
        return w->at >= c->histories[w->source->history].last_run->run.reached && next_run(&ahead) == NULL;
    for (size_t i = 0; i < c->run_count; i++)
        if (c->runs[i].history == w->source->history && c->runs[i].run.reached <= w->at && c->runs[i].run.reached_ms >= u->time_ms)
            return true;
    return false;
}

static enum err way_ends(const struct way *w, bool *gap)
{
    const struct catalog_run *last = w->source->catalog->histories[w->source->history].last_run;
    const char *who = w->source->node != NULL ? w->source->node->address : "a master that is in no backup";
    char time[TIMESTAMP_TEXT_MAX];

    *gap = last != NULL && w->at < last->run.reached;
    if (*gap && w->at_ms > 0)
        return err_set(ERR_NOT_FOUND, "the archived log of %s has a gap after %s UTC (position %" PRIu64 ")", who,
                       timestamp_format(w->at_ms, time), w->at);
    if (*gap || last == NULL)
        return err_set(ERR_NOT_FOUND, "the archived log of %s has a gap at position %" PRIu64, who, w->at);
    return err_set(ERR_NOT_FOUND, "the log of %s is archived until %s UTC, position %" PRIu64 " only", who,
                   timestamp_format(last->run.reached_ms, time), last->run.reached);
}

enum err way_check(const struct source *s, bool *gap)
{
    struct way w = way_begin(s);

    if (s->catalog->histories[s->history].last_run == NULL)
        return way_ends(&w, gap);
    for (; !has_arrived(&w); w.at = w.limit)
        if (next_run(&w) == NULL)
            return way_ends(&w, gap);
    return OK;
}

enum err way_next(struct way *w, const struct catalog_run **out)
{
    bool gap;

    *out = NULL;
    return has_arrived(w) || (*out = next_run(w)) != NULL ? OK : way_ends(w, &gap);
}

msec_t way_gap_before(const struct catalog *c, const struct catalog_run *r)
{
    size_t owner = c->histories[r->history].owner;
    msec_t last_ms = 0;

    for (const struct catalog_run *earlier = c->runs; earlier < r; earlier++) {
        lsn_t end;

        if (c->histories[earlier->history].owner != owner || !catalog_descends(c, r->history, earlier->history, &end))
            continue;
        if (earlier->run.reached >= r->run.begun && end >= r->run.begun)
            return 0;
        last_ms = earlier->run.reached_ms;
    }
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count && last_ms == 0; b++) {
        const struct manifest_node *base = b->owner == owner ? catalog_base_in(c, r->history, b) : NULL;

        if (base != NULL && base->position < r->run.begun) /* the shard began to archive only after this backup */
            last_ms = b->manifest.time_ms;
    }
    return last_ms;
}
