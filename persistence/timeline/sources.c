/*
 * sources.c - finds the histories that held the data at a moment, and for each the backup that its log continues.
 *
 * In a cluster the slots' owners decide (claims.c). A single server, a single node of a cluster, and a cluster whose archive has no notes
 * follow each node of the backup through its failovers instead.
 */
#include "persistence/timeline/sources.h"

#include "base/alloc.h"
#include "base/check.h"
#include "persistence/timeline/claims.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/way.h"

#include <stdlib.h>

struct source_finder {
    const struct catalog *catalog;
    size_t owner;
    struct claims *claims;
    enum sources_failure failure;
};

struct source *sources_add(struct sources *s, const struct manifest *m, const struct manifest_node *node)
{
    struct source *added;

    ALLOC_GROW_BY_COUNT(s->all, s->count);
    check(s->all != NULL && m->nodes != NULL);
    added = &s->all[s->count++];
    *added = (struct source){.node = node, .databases = (node != NULL ? node : m->nodes)->databases, .cluster = m->cluster};
    if (node != NULL)
        manifest_slots(node, added->slots);
    return added;
}

void sources_free(struct sources *s)
{
    free(s->all);
    *s = (struct sources){.count = 0};
}

bool sources_backup_is_before(const struct manifest *m, const struct until *u, size_t node)
{
    return !u->wanted || (m->time_ms <= u->time_ms && (node >= m->count || m->nodes[node].position <= u->position));
}

const struct catalog_backup *sources_backup_before(const struct catalog *c, size_t owner, const struct until *u, size_t node)
{
    const struct catalog_backup *partial = NULL, *inherited = NULL;

    for (size_t i = c->backup_count; i-- > 0;) {
        const struct catalog_backup *b = &c->backups[i];

        if (b->damage != NULL || b->superseded || !sources_backup_is_before(&b->manifest, u, node))
            continue;
        if (u->wanted && generations_left_behind(c, b, u->time_ms))
            continue;
        if (b->owner == owner && !b->partial)
            return b;
        if (b->owner == owner && partial == NULL)
            partial = b;
        if (b->owner != owner && inherited == NULL && u->wanted && u->time_ms >= c->owners[owner].started_ms &&
            catalog_is_continued_by(c, b, owner))
            inherited = b;
    }
    return partial != NULL ? partial : inherited;
}

struct source_finder *source_finder_new(const struct catalog *c, size_t owner)
{
    struct source_finder *f = xmalloc(sizeof *f);

    *f = (struct source_finder){.catalog = c, .owner = owner, .claims = claims_new(c, owner)};
    return f;
}

void source_finder_free(struct source_finder *f)
{
    claims_free(f->claims);
    free(f);
}

enum sources_failure sources_failure(const struct source_finder *f)
{
    return f->failure;
}

/*
 * With --before ENTRY, `history` was chosen for the millisecond before the entry. If the entry is among the first writes after a failover,
 * that is still the old master, whose log lacks the new master's writes before the entry. Returns the history that has the entry.
 */
static size_t history_with_entry(const struct source_finder *f, size_t history, const struct until *u)
{
    const struct catalog *c = f->catalog;
    size_t found = history;
    lsn_t end;

    if (until_leads_through(c, history, u->entry))
        return history;
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner == f->owner && h->last_run != NULL && h->started_ms > u->time_ms && catalog_descends(c, i, history, &end) &&
            until_leads_through(c, i, u->entry) && (found == history || h->started_ms < c->histories[found].started_ms))
            found = i;
    }
    return found;
}

static enum err source_aim(struct source_finder *f, struct source *s, size_t history, const struct until *u)
{
    bool gap = false;
    enum err e;

    s->catalog = f->catalog;
    s->history = u->before_entry ? history_with_entry(f, history, u) : history;
    s->until = *u;
    /* The log that has the entry ends by position alone: the clock of an earlier master may have been ahead. */
    if (u->before_entry && until_leads_through(f->catalog, s->history, u->entry)) {
        s->until.time_ms = INT64_MAX;
        s->until.position = u->entry.position;
    }
    e = way_check(s, &gap);
    f->failure = gap ? SOURCES_GAP : SOURCES_NOT_YET;
    return e;
}

/* ---- One node through its failovers ---- */

/* A replica that is taken out of its cluster begins a history too, but with no slots and no data. */
static bool is_successor(const struct source_finder *f, size_t history, const struct catalog_backup *b, size_t node, msec_t time_ms)
{
    const struct catalog_history *h = &f->catalog->histories[history];

    if (generations_superseded(h, time_ms))
        return false;
    if (h->owner != f->owner || h->last_run == NULL || !catalog_continues(f->catalog, history, b, node))
        return false;
    return history == b->histories[node] || h->last_run->notes.node[0] == '\0' || h->last_run->notes.changes.count > 0;
}

/* The last master that had started by then; if its archive ends too early, the next one, which has archived the rest. */
static size_t master_at(const struct source_finder *f, const struct catalog_backup *b, size_t node, msec_t time_ms)
{
    const struct catalog_history *all = f->catalog->histories;
    size_t last = CATALOG_NONE, next = CATALOG_NONE;
    lsn_t end;

    for (size_t i = 0; i < f->catalog->history_count; i++)
        if (all[i].started_ms <= time_ms && is_successor(f, i, b, node, time_ms) &&
            (last == CATALOG_NONE || all[i].started_ms > all[last].started_ms))
            last = i;
    if (last != CATALOG_NONE && all[last].last_run->run.reached_ms >= time_ms)
        return last;
    for (size_t i = 0; i < f->catalog->history_count; i++)
        if (all[i].started_ms > time_ms && is_successor(f, i, b, node, time_ms) &&
            (last == CATALOG_NONE || catalog_descends(f->catalog, i, last, &end)) &&
            (next == CATALOG_NONE || all[i].started_ms < all[next].started_ms))
            next = i;
    return next != CATALOG_NONE ? next : last;
}

enum err sources_find_node(struct source_finder *f, const struct catalog_backup *b, size_t node, const struct until *u,
                           struct sources *out)
{
    const struct manifest_node *n = &b->manifest.nodes[node];
    size_t history = master_at(f, b, node, u->time_ms);

    f->failure = SOURCES_NOT_YET;
    if (history == CATALOG_NONE)
        return err_set(ERR_NOT_FOUND, "no log of %s was archived after backup %s (archive-repository)", n->address, b->name);
    return source_aim(f, sources_add(out, &b->manifest, n), history, u);
}

/* ---- A cluster by its slots ---- */

/* A master that had no slots at the time of the backup is not in it, but it may be in an earlier one. */
static const struct manifest_node *base_of(const struct catalog *c, const struct catalog_backup *newest, size_t history)
{
    const struct manifest_node *base = NULL;

    for (size_t i = (size_t)(newest - c->backups) + 1; i-- > 0 && base == NULL;)
        base = catalog_base_in(c, history, &c->backups[i]);
    return base;
}

struct gathering {
    struct source_finder *finder;
    const struct catalog_backup *backup;
    const struct until *until;
    struct sources *out;
    const msec_t *owner_until_ms;
    bool abandoned;
    size_t left[SLOTS]; /* by slot: the history that has it, until that has become a source */
};

static enum err gather_one(struct gathering *g, size_t history, bool importing, msec_t until_ms)
{
    struct source *s = sources_add(g->out, &g->backup->manifest, base_of(g->finder->catalog, g->backup, history));
    struct until until = *g->until;
    enum err e;

    for (unsigned slot = 0; slot < SLOTS; slot++) {
        s->slots[slot] = g->left[slot] == history && (importing || g->owner_until_ms[slot] == until_ms);
        if (s->slots[slot] || (g->left[slot] == history && until_ms == INT64_MAX))
            g->left[slot] = CATALOG_NONE;
    }
    s->slots_known = true;
    s->importing = importing;
    s->ends_early = until_ms != INT64_MAX;
    if (s->ends_early)
        until.time_ms = until_ms;
    s->abandoned = g->abandoned;
    e = source_aim(g->finder, s, history, &until);
    return s->abandoned ? OK : e;
}

/* node: only the successors of this node of the backup; CATALOG_NONE: all. */
static enum err gather(struct gathering *g, size_t node, bool importing)
{
    size_t passed = CATALOG_NONE;

    for (unsigned slot = 0; slot < SLOTS; slot++) {
        size_t history = g->left[slot];

        if (history == CATALOG_NONE || history == passed)
            continue;
        if (node == CATALOG_NONE || catalog_continues(g->finder->catalog, history, g->backup, node))
            TRY(gather_one(g, history, importing, INT64_MAX));
        passed = history;
    }
    return OK;
}

static enum err gather_importers(struct gathering *g, const struct slot_owners *owners)
{
    for (size_t i = 0; i < SLOT_IMPORTERS_MAX; i++) {
        for (unsigned slot = 0; slot < SLOTS; slot++)
            g->left[slot] = owners->is_open[slot] != g->abandoned ? owners->importers[i][slot] : CATALOG_NONE;
        TRY(gather(g, CATALOG_NONE, true));
    }
    return OK;
}

static enum err find_by_slots(struct source_finder *f, const struct catalog_backup *b, const struct until *u, struct sources *out)
{
    struct gathering g = {.finder = f, .backup = b, .until = u, .out = out};
    const struct slot_owners *owners;

    TRY(claims_at(f->claims, b, u->time_ms, &owners, &f->failure));
    g.owner_until_ms = owners->owner_until_ms;
    memcpy(g.left, owners->owner, sizeof g.left);
    for (size_t node = 0; node < b->manifest.count; node++)
        TRY(gather(&g, node, false));
    TRY(gather(&g, CATALOG_NONE, false));
    TRY(gather_importers(&g, owners));
    memcpy(g.left, owners->owner, sizeof g.left);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (g.left[slot] != CATALOG_NONE && g.owner_until_ms[slot] != INT64_MAX)
            TRY(gather_one(&g, g.left[slot], false, g.owner_until_ms[slot]));
    g.abandoned = true;
    return gather_importers(&g, owners);
}

bool sources_know_slots(const struct source_finder *f, const struct catalog_backup *b)
{
    const struct catalog *c = f->catalog;

    if (!b->manifest.cluster || b->partial)
        return false;
    for (size_t i = 0; i < c->run_count; i++)
        if (!c->runs[i].noted && c->histories[c->runs[i].history].owner == f->owner && c->runs[i].run.reached_ms >= b->manifest.time_ms)
            return false;
    return true;
}

enum err sources_find(struct source_finder *f, const struct catalog_backup *b, const struct until *u, struct sources *out)
{
    enum err e = OK;

    *out = (struct sources){.count = 0};
    if (sources_know_slots(f, b))
        e = find_by_slots(f, b, u, out);
    else
        for (size_t node = 0; node < b->manifest.count && e == OK; node++)
            e = sources_find_node(f, b, node, u, out);
    if (e != OK)
        sources_free(out);
    return e;
}

enum err sources_check_archived(struct source_finder *f, const struct catalog_backup *b, msec_t time_ms)
{
    static const struct catalog_backup none;
    const struct slot_owners *owners;
    struct sources sources;

    if (b == NULL || b->partial)
        return claims_at(f->claims, &none, time_ms, &owners, &f->failure);
    if (sources_know_slots(f, b))
        return claims_at(f->claims, b, time_ms, &owners, &f->failure);
    TRY(sources_find(f, b, &(struct until){.wanted = true, .time_ms = time_ms, .position = UINT64_MAX}, &sources));
    sources_free(&sources);
    return OK;
}
