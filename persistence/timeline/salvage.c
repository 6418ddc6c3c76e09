/*
 * salvage.c - asks for the verdict at earlier and earlier moments, until every slot has been complete once.
 */
#include "persistence/timeline/salvage.h"

#include "base/alloc.h"
#include "persistence/timeline/ranges.h"
#include "persistence/timeline/stale.h"

#include <stdlib.h>

/* Takes the slots that are complete at this moment and had none so far. Returns whether some are still left. */
static bool take_complete(struct judge *judge, const struct question *q, struct salvage *out)
{
    bool taken[SLOTS], left = false;
    struct verdict v;

    (void)verdict_at(judge, q, &v);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        taken[slot] = out->as_of_ms[slot] == 0 && v.lacks.of_slot[slot] == LACK_NONE;
        if (taken[slot])
            out->as_of_ms[slot] = q->until.time_ms;
        left |= out->as_of_ms[slot] == 0;
    }
    if (memchr(taken, false, sizeof taken) != NULL)
        sources_keep(&v.sources, taken);
    for (size_t i = 0; i < v.sources.count; i++)
        *sources_add(&out->sources, &q->backup->manifest, NULL) = v.sources.all[i];
    sources_free(&v.sources);
    return left;
}

/* A source without a moment is a node of this backup or of an earlier one. */
static size_t shard_of(const struct catalog *c, const struct catalog_backup *b, const struct source *s)
{
    for (size_t i = (size_t)(b - c->backups) + 1; !s->until.wanted && i-- > 0;)
        for (size_t node = 0; node < c->backups[i].manifest.count; node++)
            if (s->node == &c->backups[i].manifest.nodes[node])
                return catalog_root(c, c->backups[i].histories[node]);
    return catalog_root(c, s->history);
}

/* The ranks after those of the backup's nodes. */
enum { RANK_ADDED, RANK_MOVING, RANK_ABANDONED, RANKS };

static size_t rank_of(const struct catalog *c, const struct catalog_backup *b, const struct source *s)
{
    if (s->importing || s->ends_early)
        return b->manifest.count + (s->abandoned ? RANK_ABANDONED : RANK_MOVING);
    for (size_t node = 0; node < b->manifest.count; node++)
        if (catalog_root(c, b->histories[node]) == shard_of(c, b, s))
            return node;
    return b->manifest.count + RANK_ADDED;
}

/* Puts the sources into the order of a verdict, so that the numbers of the nodes stay the same. */
static void order(const struct catalog *c, const struct catalog_backup *b, struct salvage *s)
{
    size_t *ranks = xcalloc(s->sources.count + 1, sizeof *ranks);
    struct sources ordered = {.count = 0};

    for (size_t i = 0; i < s->sources.count; i++) {
        ranks[i] = rank_of(c, b, &s->sources.all[i]);
        for (size_t k = 0; k < i && ranks[i] <= b->manifest.count + RANK_ADDED; k++)
            s->splits_shard |= ranks[k] == ranks[i] && shard_of(c, b, &s->sources.all[k]) == shard_of(c, b, &s->sources.all[i]);
    }
    for (size_t rank = 0; rank < b->manifest.count + RANKS; rank++)
        for (size_t i = 0; i < s->sources.count; i++)
            if (ranks[i] == rank)
                *sources_add(&ordered, &b->manifest, NULL) = s->sources.all[i];
    sources_free(&s->sources);
    s->sources = ordered;
    free(ranks);
}

/* Returns whether some slots have never been complete. */
static bool go_back(const struct catalog *c, size_t owner, struct question q, struct salvage *out)
{
    struct judge *judge = judge_new(c, owner);
    struct question earlier = {.backup = q.backup, .ignores_doubts = q.ignores_doubts};
    msec_t *moments;
    bool left;

    memset(out, 0, sizeof *out);
    left = take_complete(judge, &q, out);
    for (size_t i = ranges_moments(c, owner, &moments); left && i-- > 0;) {
        if (moments[i] > q.until.time_ms)
            continue;
        earlier.until = until_time(moments[i] - 1);
        if (moments[i] <= stale_first_ms(earlier.backup)) /* only these two kinds of backup can lack their own moment */
            earlier.backup =
                earlier.backup->may_lag || earlier.backup->is_doubtful ? sources_backup_before(c, owner, &earlier.until, 0) : NULL;
        if (earlier.backup == NULL)
            break;
        left = take_complete(judge, &earlier, out);
    }
    free(moments);
    judge_free(judge);
    return left;
}

enum err salvage_find(const struct catalog *c, size_t owner, const struct question *q, struct salvage *out)
{
    struct question trusting = *q;
    bool left = go_back(c, owner, *q, out);

    if (left && q->backup->is_doubtful) { /* every backup is in doubt */
        sources_free(&out->sources);
        trusting.ignores_doubts = true;
        left = go_back(c, owner, trusting, out);
    }
    if (left) {
        sources_free(&out->sources);
        return err_set(ERR_NOT_FOUND, "no earlier moment of %s can be restored either", c->owners[owner].id);
    }
    order(c, q->backup, out);
    return OK;
}
