/*
 * peers.c - looks up the peers of each run in a sorted list of stays: the times at which a node had a history.
 *
 * CLUSTER RESET ends a node's history (persistence/restored.h), so a history is never in two clusters.
 */
#include "persistence/timeline/peers.h"

#include "base/alloc.h"

#include <stdlib.h>

struct stay {
    const char *node;
    size_t history;
    msec_t from_ms, to_ms;
};

struct stays {
    struct stay *all;
    size_t count, room;
};

static void stay_add(struct stays *s, struct stay stay)
{
    ALLOC_GROW(s->all, s->count, s->room, 64);
    s->all[s->count++] = stay;
}

static int by_node(const void *a, const void *b)
{
    return memcmp(((const struct stay *)a)->node, ((const struct stay *)b)->node, ARCHIVE_NODE_ID_BYTES);
}

/* A run of an older version does not name its node, but a backup of its history does. Its end is not known exactly, so it has none. */
static void stays_add_backups(const struct catalog *c, struct stays *s)
{
    bool *unnoted = xcalloc(c->history_count + 1, sizeof *unnoted);

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        for (size_t h = r->history; !r->noted && h != CATALOG_NONE && !unnoted[h]; h = c->histories[h].parent)
            unnoted[h] = true;
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        for (size_t i = 0; b->damage == NULL && b->manifest.cluster && i < b->manifest.count; i++)
            if (unnoted[b->histories[i]])
                stay_add(s, (struct stay){b->manifest.nodes[i].id, b->histories[i], b->manifest.time_ms, INT64_MAX});
    free(unnoted);
}

static bool had_slots(const struct catalog_run *r)
{
    return r->notes.changes.count > 0;
}

/* The archiver may notice a new history only after the node has got its first slots. */
static msec_t start_time(const struct catalog_run *r)
{
    return r->notes.changes.all[0].time_ms < r->notes.started_ms ? r->notes.changes.all[0].time_ms : r->notes.started_ms;
}

msec_t peers_time(const struct catalog_run *r)
{
    const struct archive_changes *changes = &r->notes.changes;
    uint8_t states[SLOTS];

    archive_changes_end(changes, states);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (states[slot] != ARCHIVE_SLOT_NONE)
            return r->run.reached_ms;
    return changes->all[changes->count - 1].from_ms;
}

static const struct stay *first_stay_of(const struct stays *s, const struct stay *wanted)
{
    size_t low = 0, high = s->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (by_node(&s->all[middle], wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return s->all + low;
}

void peers_pair(const struct catalog *c, void (*together)(void *context, size_t history, size_t other), void *context)
{
    struct stays s = {.count = 0};

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        if (had_slots(r))
            stay_add(&s, (struct stay){r->notes.node, r->history, start_time(r), r->run.reached_ms});
    stays_add_backups(c, &s);
    if (s.count == 0)
        return;
    qsort(s.all, s.count, sizeof *s.all, by_node);
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        msec_t time_ms = had_slots(r) ? peers_time(r) : 0;

        for (size_t at = 0; had_slots(r) && at < r->notes.peers.size; at += ARCHIVE_NODE_ID_BYTES) {
            struct stay peer = {.node = (const char *)r->notes.peers.data + at};

            for (const struct stay *of = first_stay_of(&s, &peer); of < s.all + s.count && by_node(of, &peer) == 0; of++)
                if (of->from_ms <= time_ms && time_ms <= of->to_ms)
                    together(context, r->history, of->history);
        }
    }
    free(s.all);
}

bool peers_knew(const struct catalog_run *r, const char *node)
{
    if (!had_slots(r) || node[0] == '\0')
        return false;
    for (size_t at = 0; at < r->notes.peers.size; at += ARCHIVE_NODE_ID_BYTES)
        if (memcmp(r->notes.peers.data + at, node, ARCHIVE_NODE_ID_BYTES) == 0)
            return true;
    return strcmp(r->notes.node, node) == 0;
}

size_t peers_host_of(const struct catalog *c, const struct catalog_run *run)
{
    for (size_t i = c->run_count; i-- > 0;)
        if (peers_knew(&c->runs[i], run->notes.node))
            return c->runs[i].history;
    return CATALOG_NONE;
}
