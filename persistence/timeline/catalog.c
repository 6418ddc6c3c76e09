/*
 * catalog.c - answers questions about the tree of histories. catalog_read.c fills the catalog.
 */
#include "persistence/timeline/catalog.h"

#include "base/alloc.h"
#include "base/check.h"
#include "persistence/restored.h"

#include <search.h>

/* A run whose first slots came later than this after its start did not get them by its promotion. */
enum { PROMOTION_MS_MAX = 10000 };

struct index_entry {
    char replid[HISTORY_ID_BYTES + 1]; /* first: an entry is compared as a string */
    size_t history;
};

static int by_replid(const void *a, const void *b)
{
    return strcmp(a, b);
}

size_t catalog_history_find(const struct catalog *c, const char *replid)
{
    struct index_entry **found = tfind(replid, &c->history_index, by_replid);

    return found != NULL ? (*found)->history : CATALOG_NONE;
}

size_t catalog_history_add(struct catalog *c, const char *replid)
{
    size_t i = catalog_history_find(c, replid);
    struct index_entry *entry;

    if (i != CATALOG_NONE)
        return i;
    i = c->history_count++;
    ALLOC_GROW_BY_COUNT(c->histories, i);
    entry = xmalloc(sizeof *entry);
    c->histories[i] = (struct catalog_history){.parent = CATALOG_NONE, .owner = CATALOG_NONE};
    memcpy(c->histories[i].replid, replid, sizeof entry->replid);
    memcpy(entry->replid, replid, sizeof entry->replid);
    entry->history = i;
    check(tsearch(entry, &c->history_index, by_replid) != NULL);
    return i;
}

size_t catalog_seen_ancestor(const struct catalog *c, const struct catalog_history *h)
{
    size_t ancestor = h->parent;

    while (ancestor != CATALOG_NONE && c->histories[ancestor].seen_ms == 0 && c->histories[ancestor].last_run == NULL)
        ancestor = c->histories[ancestor].parent;
    return ancestor;
}

bool catalog_descends(const struct catalog *c, size_t history, size_t ancestor, lsn_t *end)
{
    *end = UINT64_MAX;
    for (; history != ancestor && history != CATALOG_NONE; history = c->histories[history].parent)
        if (c->histories[history].fork < *end)
            *end = c->histories[history].fork;
    return history != CATALOG_NONE;
}

/* How far each of two histories has the log of their last common ancestor. */
struct forks {
    lsn_t of_a, of_b;
};

static struct forks forks_of(const struct catalog *c, size_t a, size_t b)
{
    struct forks f = {UINT64_MAX, 0};

    for (; a != CATALOG_NONE && !catalog_descends(c, b, a, &f.of_b); a = c->histories[a].parent)
        if (c->histories[a].fork < f.of_a)
            f.of_a = c->histories[a].fork;
    return f;
}

lsn_t catalog_branch(const struct catalog *c, size_t a, size_t b)
{
    const struct forks f = forks_of(c, a, b);

    return f.of_a < f.of_b ? f.of_a : f.of_b;
}

int catalog_compare_forks(const struct catalog *c, size_t a, size_t b)
{
    const struct forks f = forks_of(c, a, b);

    return (f.of_a > f.of_b) - (f.of_a < f.of_b);
}

size_t catalog_first_move(const struct catalog *c, size_t own, size_t other)
{
    size_t found = CATALOG_NONE;

    for (size_t i = own; i != CATALOG_NONE && !catalog_descends(c, other, i, &(lsn_t){0}); i = c->histories[i].parent)
        if (restored_is_marked_moved(c->histories[i].replid))
            found = i;
    return found;
}

bool catalog_continues(const struct catalog *c, size_t history, const struct catalog_backup *b, size_t node)
{
    lsn_t end;

    return catalog_descends(c, history, b->histories[node], &end) && b->manifest.nodes[node].position <= end;
}

const struct manifest_node *catalog_base_in(const struct catalog *c, size_t history, const struct catalog_backup *b)
{
    for (size_t node = 0; b->damage == NULL && node < b->manifest.count; node++)
        if (catalog_continues(c, history, b, node))
            return &b->manifest.nodes[node];
    return NULL;
}

bool catalog_archives(const struct catalog *c, size_t owner)
{
    for (size_t i = 0; i < c->run_count; i++)
        if (c->histories[c->runs[i].history].owner == owner)
            return true;
    return false;
}

enum err catalog_check_whole(const struct catalog *c)
{
    for (size_t i = 0; i < c->backup_count; i++)
        if (c->backups[i].damage != NULL)
            return err_set(ERR_CORRUPT, "backup %s is damaged: %s", c->backups[i].name, c->backups[i].damage);
    return c->log_damage == NULL ? OK : err_set(ERR_CORRUPT, "the archived log is damaged: %s", c->log_damage);
}

size_t catalog_root(const struct catalog *c, size_t history)
{
    while (c->histories[history].parent != CATALOG_NONE && !restored_is_marked(c->histories[history].replid))
        history = c->histories[history].parent;
    return history;
}

size_t catalog_root_since_reset(const struct catalog *c, size_t history)
{
    size_t root = catalog_root(c, history);

    while (history != root && !restored_is_marked_reset(c->histories[history].replid))
        history = c->histories[history].parent;
    return history;
}

bool catalog_has_unknown_past(const struct catalog *c, size_t history)
{
    const struct catalog_history *root = &c->histories[catalog_root_since_reset(c, history)];

    return root->ends_list && root->seen_ms == 0 && !restored_is_marked_reset(root->replid) && !restored_is_marked(root->replid);
}

msec_t catalog_line_seen_ms(const struct catalog *c, size_t first)
{
    msec_t seen_ms = 0;

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].seen_ms > seen_ms && catalog_descends(c, i, first, &(lsn_t){0}))
            seen_ms = c->histories[i].seen_ms;
    return seen_ms;
}

bool catalog_same_series(const struct catalog *c, const struct catalog_backup *a, const struct catalog_backup *b)
{
    return a->owner == b->owner && a->partial == b->partial && a->superseded == b->superseded && a->is_doubtful == b->is_doubtful &&
           (!a->partial || catalog_root(c, a->histories[0]) == catalog_root(c, b->histories[0]));
}

bool catalog_is_continued_by(const struct catalog *c, const struct catalog_backup *b, size_t owner)
{
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == owner && catalog_base_in(c, i, b) != NULL)
            return true;
    return false;
}

msec_t catalog_interval_ms(const struct catalog *c, size_t owner)
{
    uint32_t most_s = 0;

    for (size_t i = 0; i < c->run_count; i++)
        if (c->histories[c->runs[i].history].owner == owner && c->runs[i].notes.interval_s > most_s)
            most_s = c->runs[i].notes.interval_s;
    return most_s * INT64_C(1000);
}

bool catalog_began_with_slots(const struct catalog_run *r)
{
    return r->notes.changes.count > 0 && r->notes.changes.all[0].time_ms <= r->notes.started_ms + PROMOTION_MS_MAX;
}

bool catalog_is_end(const struct catalog *c, size_t history)
{
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].parent == history)
            return false;
    return c->histories[history].last_run != NULL;
}

lsn_t catalog_changed_until(const struct catalog_backup *b, size_t node)
{
    return node == 0 && b->settings.ends_with_marks ? b->settings.unchanged_since : b->manifest.nodes[node].position;
}

msec_t catalog_began_ms(const struct catalog_history *h)
{
    return h->first_frame_ms != 0 && (h->started_ms == 0 || h->first_frame_ms < h->started_ms) ? h->first_frame_ms : h->started_ms;
}
