/*
 * stale_find.c - compares each node of a backup with the successors of its history, and with the previous backup of its shard.
 */
#include "persistence/timeline/stale.h"

#include "base/alloc.h"
#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/outbid.h"

#include <stdlib.h>

/* By history: the time from its beginning to the last sign of its successors, as far as they belong to its parent's owner. */
struct line {
    msec_t began_ms, seen_ms;
    size_t first_child, next_sibling;
};

/* A replica that is reset begins a history without its master's slots. Earlier versions did not mark it. */
static bool has_left_shard(const struct catalog_history *h)
{
    const struct catalog_run *r = h->last_run;

    return restored_is_marked_reset(h->replid) || (r != NULL && r->notes.node[0] != '\0' && !catalog_began_with_slots(r));
}

static void extend_lines(const struct catalog *c, size_t history, struct line *lines)
{
    const struct catalog_history *young = &c->histories[history];
    const msec_t began_ms = catalog_began_ms(young);

    if (began_ms == 0 || (young->last_run != NULL && catalog_is_removed_at(young->last_run, INT64_MAX)))
        return;
    for (size_t i = history; c->histories[i].parent != CATALOG_NONE && !has_left_shard(&c->histories[i]); i = c->histories[i].parent) {
        if (c->histories[c->histories[i].parent].owner != young->owner)
            continue;
        if (lines[i].began_ms == 0 || began_ms < lines[i].began_ms)
            lines[i].began_ms = began_ms;
        if (young->seen_ms > lines[i].seen_ms)
            lines[i].seen_ms = young->seen_ms;
    }
}

static struct line *lines_new(const struct catalog *c)
{
    struct line *lines = xcalloc(c->history_count + 1, sizeof *lines);

    for (size_t i = 0; i < c->history_count; i++)
        lines[i].first_child = CATALOG_NONE;
    for (size_t i = 0; i < c->history_count; i++) {
        const size_t parent = c->histories[i].parent;

        if (parent == CATALOG_NONE)
            continue;
        lines[i].next_sibling = lines[parent].first_child;
        lines[parent].first_child = i;
        extend_lines(c, i, lines);
    }
    return lines;
}

static bool includes(const struct catalog *c, const struct catalog_backup *b, size_t history)
{
    lsn_t end;

    for (size_t node = 0; node < b->manifest.count; node++)
        if (catalog_descends(c, b->histories[node], history, &end))
            return true;
    return false;
}

/*
 * Whether all nodes of the shard have had this node's master after that time. Any other master of that time is then a dead end, as after a
 * rollback of all machines. This is seldom asked, so the catalog does not read the settings of every node in advance.
 */
static bool has_shard_agreed_after(const struct catalog *c, const struct catalog_backup *b, size_t node, msec_t time_ms)
{
    struct settings settings = b->settings;

    if (node > 0 && stored_read_settings(c->stored, &b->manifest.nodes[node], &settings) != OK)
        return false;
    return !settings.is_cut_off && settings.shard_agreed_ms > time_ms;
}

/* 0: it had not been replaced. Without the word of the whole shard, a successor counts until it has long been silent. */
static msec_t replaced_at(const struct catalog *c, const struct line *lines, const struct catalog_backup *b, size_t node)
{
    const msec_t time_ms = b->manifest.time_ms;

    for (size_t i = lines[b->histories[node]].first_child; i != CATALOG_NONE; i = lines[i].next_sibling)
        if (lines[i].began_ms != 0 && lines[i].began_ms < time_ms && !generations_outlives(c, b->owner, time_ms, lines[i].seen_ms) &&
            !includes(c, b, i) && !outbid_by_predecessor(c, i, time_ms) && !has_shard_agreed_after(c, b, node, lines[i].seen_ms))
            return lines[i].began_ms;
    return 0;
}

/* A link that drops its packets or cannot keep up still counts as connected. The frames of a replica have its master's times. */
static bool has_not_heard_since(const struct catalog_backup *b, msec_t time_ms)
{
    const struct settings *s = &b->settings;

    return s->is_cut_off || (s->is_replica && b->manifest.count == 1 && s->last_frame_ms != 0 && s->last_frame_ms <= time_ms);
}

/* For a node that was replaced at that position: whether it has acknowledged no write since. */
static bool is_idle_after(const struct catalog_backup *b, size_t node, lsn_t position)
{
    return catalog_changed_until(b, node) <= position || (node == 0 && b->settings.is_uncommitted);
}

/*
 * A master whose log ends within that of an earlier backup has been rolled back. It has the current data nevertheless, and so do its
 * replicas once they have heard from it. A replaced master is different: its writes end where the log of its successor has begun.
 */
static bool is_behind(const struct catalog *c, const struct catalog_backup *b, size_t node, const struct catalog_backup *earlier, size_t k)
{
    const lsn_t position = b->manifest.nodes[node].position;
    lsn_t end;

    if (!catalog_descends(c, earlier->histories[k], b->histories[node], &end))
        return false;
    if (position <= end && catalog_changed_until(earlier, k) > position && has_not_heard_since(b, earlier->manifest.time_ms))
        return true;
    return position >= end && is_idle_after(b, node, end) && earlier->manifest.nodes[k].position > end &&
           !has_shard_agreed_after(c, b, node, earlier->manifest.time_ms);
}

/* is_replaced: writes of this node that its successor lacks do not make it the newer one. */
static bool has_newer_predecessor(const struct catalog *c, const struct catalog_backup *b, size_t node, bool is_replaced)
{
    const size_t own = b->histories[node], root = catalog_root_since_reset(c, own);
    lsn_t end;

    for (const struct catalog_backup *earlier = b; earlier-- > c->backups;) {
        if (earlier->damage != NULL || earlier->superseded || earlier->owner != b->owner || earlier->partial != b->partial)
            continue;
        for (size_t k = 0; k < earlier->manifest.count; k++) {
            const size_t other = earlier->histories[k];

            if (catalog_root_since_reset(c, other) == root)
                return is_behind(c, b, node, earlier, k) || (is_replaced && other != own && catalog_descends(c, other, own, &end));
        }
    }
    return false;
}

static bool has_passed(const struct catalog *c, size_t other, const struct catalog_backup *b)
{
    const size_t own = b->histories[0];

    return catalog_root(c, other) == catalog_root(c, own) && !generations_differ(&c->histories[own], &c->histories[other]) &&
           catalog_first_move(c, own, other) != CATALOG_NONE && catalog_compare_forks(c, other, own) > 0 &&
           is_idle_after(b, 0, catalog_branch(c, own, other));
}

/* The backup of a moved folder that has acknowledged nothing, while a later master has gone on with more of their common log. */
static bool is_dead_end(const struct catalog *c, const struct catalog_backup *b)
{
    const size_t own = b->histories[0];
    msec_t own_ms;

    if (b->manifest.count > 1 || c->histories[own].parent == CATALOG_NONE || !is_idle_after(b, 0, c->histories[own].fork))
        return false;
    own_ms = catalog_line_seen_ms(c, own);
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner == b->owner && h->seen_ms > own_ms && h->started_ms > b->manifest.time_ms && has_passed(c, i, b))
            return true;
    }
    return false;
}

static bool is_archived_beyond(const struct catalog *c, const struct catalog_backup *b)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == b->owner && catalog_continues(c, r->history, b, 0) &&
            r->first <= b->manifest.nodes[0].position && r->run.reached_ms >= b->manifest.time_ms)
            return true;
    return false;
}

/* An old master that runs beside its successor is another owner, unless the archive shows that they are of one cluster. */
static size_t rival_of(const struct catalog *c, const struct catalog_backup *b)
{
    const msec_t time_ms = b->manifest.time_ms;

    for (size_t i = 0; i < c->owner_count && b->manifest.count == 1; i++) {
        const struct catalog_owner *o = &c->owners[i];

        if (o->origin != CATALOG_SPLIT || o->from_history != b->histories[0] || !is_idle_after(b, 0, o->from_idle_until))
            continue;
        if (c->histories[o->first_history].original != CATALOG_NONE)
            continue;
        if (o->wrote && !o->has_rejoined && o->started_ms < time_ms && !generations_outlives(c, i, time_ms, o->seen_ms) &&
            !has_shard_agreed_after(c, b, 0, o->seen_ms))
            return i;
    }
    return CATALOG_NONE;
}

static void judge(const struct catalog *c, const struct line *lines, struct catalog_backup *b)
{
    const bool is_of_one_replica = b->settings.is_replica && b->manifest.count == 1; /* otherwise the tool has let them catch up */

    for (size_t node = 0; node < b->manifest.count; node++) {
        const struct catalog_run *run = c->histories[b->histories[node]].last_run;
        const msec_t replaced_ms = replaced_at(c, lines, b, node);

        b->outdated |= run != NULL && catalog_is_removed_at(run, b->manifest.time_ms);
        if (replaced_ms != 0 && (b->replaced_ms == 0 || replaced_ms < b->replaced_ms))
            b->replaced_ms = replaced_ms;
        if (replaced_ms != 0 || b->manifest.count == 1)
            b->outdated |= has_newer_predecessor(c, b, node, replaced_ms != 0);
    }
    b->outdated |= is_dead_end(c, b);
    b->superseded = b->outdated;
    b->may_lag = b->outdated || b->replaced_ms != 0 || (is_of_one_replica && is_archived_beyond(c, b));
}

void stale_find(struct catalog *c)
{
    struct line *lines = lines_new(c);

    for (struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        b->rival = CATALOG_NONE;
        if (b->damage != NULL || b->superseded)
            continue;
        b->rival = rival_of(c, b);
        judge(c, lines, b);
        if (!b->outdated)
            c->owners[b->owner].newest = b;
    }
    free(lines);
}
