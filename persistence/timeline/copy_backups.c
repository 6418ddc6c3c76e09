/*
 * copy_backups.c - see copy_backups.h.
 *
 * Two backups are of different clusters if every shard of one side has been moved since they parted, and the sides cannot be one after the
 * other: the later backup lacks writes of the earlier one, or the other side was still at work after the move. One shard proves nothing,
 * because a failover can lose writes too.
 */
#include "persistence/timeline/copy_backups.h"

#include "base/alloc.h"
#include "persistence/restored.h"
#include "persistence/timeline/copies.h"

#include <stdlib.h>

/* A shard as a backup has it. */
struct sighting {
    const struct catalog_backup *backup; /* NULL: no backup has had the shard yet */
    size_t node;
};

/* What speaks for one side being the copy, over all shards. */
struct evidence {
    bool has_moved;      /* each shard has */
    bool has_run_beside; /* each shard of the other side was seen after that */
};

static size_t history_of(const struct sighting *s)
{
    return s->backup->histories[s->node];
}

static bool shows_whole_cluster(const struct catalog *c, const struct catalog_backup *b)
{
    return b->damage == NULL && !b->partial && !b->settings.is_uncommitted && !c->histories[b->histories[0]].discarded &&
           (b->manifest.cluster || c->histories[b->histories[0]].group_id != NULL);
}

static bool is_of_side(const struct catalog *c, const struct catalog_backup *b, size_t side)
{
    for (size_t node = 0; node < b->manifest.count; node++)
        if (c->histories[b->histories[node]].side != side)
            return false;
    return true;
}

/* A replica may not have noticed yet that its master is gone. */
static msec_t at_work_ms(const struct catalog_backup *b)
{
    return b->settings.is_replica ? b->settings.last_frame_ms : b->manifest.time_ms;
}

static bool began_before(const struct catalog_history *move, msec_t time_ms)
{
    const msec_t moved_ms = restored_moved_at(move->replid);

    return moved_ms != 0 && moved_ms < time_ms;
}

/*
 * generations.h decides between the regions of one cluster. But a promoted region is not the other side's standby if it continues the log
 * of a master that was moved just where the two sides parted. The mark of the promoted node's own move has no log, and a later reboot
 * follows the history of the promotion.
 */
static bool is_comparable(const struct catalog *c, size_t own, size_t move, size_t other)
{
    const struct archive_generation *generation = &c->histories[own].generation;
    lsn_t end = 0;

    if (generation->number <= c->histories[other].generation.number)
        return generation->number == c->histories[other].generation.number;
    if (c->histories[move].parent == CATALOG_NONE || !catalog_descends(c, other, c->histories[move].parent, &end))
        return false;
    return began_before(&c->histories[move], generation->since_ms) && catalog_descends(c, own, move, &end) && end > c->histories[move].fork;
}

static void weigh(const struct catalog *c, const struct sighting *own, const struct sighting *other, struct evidence *e)
{
    const size_t move = catalog_first_move(c, history_of(own), history_of(other));

    e->has_moved &= move != CATALOG_NONE && is_comparable(c, history_of(own), move, history_of(other));
    e->has_run_beside &= e->has_moved && began_before(&c->histories[move], at_work_ms(other->backup) - COPIES_OVERLAP_MS_MIN);
}

enum copied { NEITHER, EARLIER, LATER };

/* If both sides have moved, the original is the one that has stayed longer with their common history. last: by root. */
static enum copied which_is_copied(const struct catalog *c, const struct catalog_backup *b, const struct sighting *last)
{
    struct evidence earlier = {true, true}, later = {true, true};
    bool has_parted = false;
    int lead_of_later = 0;

    for (size_t node = 0; node < b->manifest.count; node++) {
        const struct sighting now = {b, node}, *before = &last[catalog_root_since_reset(c, b->histories[node])];

        if (before->backup == NULL)
            continue;
        if (c->histories[history_of(before)].last_run != NULL || c->histories[history_of(&now)].last_run != NULL)
            return NEITHER; /* an archive is better evidence */
        has_parted |= catalog_branch(c, history_of(before), history_of(&now)) < catalog_changed_until(before->backup, before->node);
        lead_of_later += catalog_compare_forks(c, history_of(&now), history_of(before));
        weigh(c, before, &now, &earlier);
        weigh(c, &now, before, &later);
    }
    if (!has_parted && !earlier.has_run_beside && !later.has_run_beside)
        return NEITHER;
    if (later.has_moved && !(earlier.has_moved && lead_of_later > 0))
        return LATER;
    return earlier.has_moved ? EARLIER : NEITHER;
}

static bool mark_if_copied(struct catalog *c, const struct catalog_backup *b, const struct sighting *last)
{
    const enum copied copied = which_is_copied(c, b, last);
    bool is_marked = false;

    for (size_t node = 0; node < b->manifest.count && copied != NEITHER; node++) {
        const struct sighting now = {b, node}, *before = &last[catalog_root_since_reset(c, b->histories[node])];
        size_t copy, original;

        if (before->backup == NULL)
            continue;
        copy = history_of(copied == LATER ? &now : before);
        original = history_of(copied == LATER ? before : &now);
        copies_mark_line(c, catalog_first_move(c, copy, original), original, c->last_side + 1);
        is_marked |= c->histories[copy].side != c->histories[original].side;
    }
    c->last_side += is_marked;
    return is_marked;
}

static bool find_in_side(struct catalog *c, size_t side)
{
    struct sighting *last = xcalloc(c->history_count + 1, sizeof *last);
    bool is_found = false;

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count && !is_found; b++) {
        if (!shows_whole_cluster(c, b) || !is_of_side(c, b, side))
            continue;
        is_found = mark_if_copied(c, b, last);
        for (size_t node = 0; node < b->manifest.count; node++)
            last[catalog_root_since_reset(c, b->histories[node])] = (struct sighting){b, node};
    }
    free(last);
    return is_found;
}

bool copy_backups_find(struct catalog *c)
{
    const size_t known = c->last_side;

    for (size_t side = 0; side <= c->last_side; side++)
        while (find_in_side(c, side))
            continue;
    return c->last_side > known;
}
