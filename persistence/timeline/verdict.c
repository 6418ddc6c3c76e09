/*
 * verdict.c - finds the histories that held the data at a moment, and checks that the archive leads to each from a backup.
 *
 * In a cluster the slots' owners decide (claims.c). A single server, a single node of a cluster, and a cluster whose archive has no notes
 * follow each node of the backup through its failovers instead.
 */
#include "persistence/timeline/verdict.h"

#include "base/alloc.h"
#include "base/timestamp.h"
#include "persistence/timeline/claims.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/outbid.h"
#include "persistence/timeline/stale.h"
#include "persistence/timeline/takeover.h"
#include "persistence/timeline/way.h"

#include <stdlib.h>

struct judge {
    const struct catalog *catalog;
    size_t owner;
    struct claims *claims;
    struct lacks *lacks; /* of the present question */
};

struct judge *judge_new(const struct catalog *c, size_t owner)
{
    struct judge *j = xmalloc(sizeof *j);

    *j = (struct judge){.catalog = c, .owner = owner, .claims = claims_new(c, owner)};
    return j;
}

void judge_free(struct judge *j)
{
    claims_free(j->claims);
    free(j);
}

/*
 * With --before ENTRY, `history` was chosen for the millisecond before the entry. If the entry is among the first writes after a failover,
 * that is still the old master, whose log lacks the new master's writes before the entry. Returns the history that has the entry.
 */
static size_t history_with_entry(const struct judge *j, size_t history, const struct until *u)
{
    const struct catalog *c = j->catalog;
    size_t found = history;
    lsn_t end;

    if (until_leads_through(c, history, u->entry))
        return history;
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner == j->owner && h->last_run != NULL && h->started_ms > u->time_ms && catalog_descends(c, i, history, &end) &&
            until_leads_through(c, i, u->entry) && (found == history || h->started_ms < c->histories[found].started_ms))
            found = i;
    }
    return found;
}

static void source_aim(struct judge *j, struct source *s, size_t history, const struct until *u)
{
    bool gap = false;

    s->catalog = j->catalog;
    s->history = u->before_entry ? history_with_entry(j, history, u) : history;
    s->until = *u;
    /* The log that has the entry ends by position alone: the clock of an earlier master may have been ahead. */
    if (u->before_entry && until_leads_through(j->catalog, s->history, u->entry)) {
        s->until.time_ms = INT64_MAX;
        s->until.position = u->entry.position;
    }
    if (s->abandoned || way_check(s, &gap) == OK)
        return;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (s->slots[slot] || !s->slots_known)
            lack_add(j->lacks, slot, gap ? LACK_GAP : LACK_NOT_YET, "%s", err_text());
}

/* ---- One node through its failovers ---- */

/* A replica that is taken out of its cluster begins a history too, but with no slots and no data. */
static bool is_successor(const struct judge *j, size_t history, const struct catalog_backup *b, size_t node, msec_t time_ms)
{
    const struct catalog_history *h = &j->catalog->histories[history];

    if (generations_superseded(h, time_ms))
        return false;
    if (h->owner != j->owner || h->last_run == NULL || !catalog_continues(j->catalog, history, b, node))
        return false;
    if (history != b->histories[node] &&
        (catalog_is_removed_at(h->last_run, time_ms) || outbid_by_predecessor(j->catalog, history, time_ms)))
        return false;
    return history == b->histories[node] || h->last_run->notes.node[0] == '\0' || h->last_run->notes.changes.count > 0;
}

/* The first master that started after that time, and that continues `former` unless that is CATALOG_NONE. */
static size_t master_after(const struct judge *j, const struct catalog_backup *b, size_t node, size_t former, msec_t time_ms)
{
    const struct catalog_history *all = j->catalog->histories;
    size_t next = CATALOG_NONE;
    lsn_t end;

    for (size_t i = 0; i < j->catalog->history_count; i++)
        if (i != former && all[i].started_ms > time_ms && is_successor(j, i, b, node, time_ms) &&
            (former == CATALOG_NONE || catalog_descends(j->catalog, i, former, &end)) &&
            (next == CATALOG_NONE || all[i].started_ms < all[next].started_ms))
            next = i;
    return next;
}

/*
 * The last master that had started by then. If its archive ends too early, it is the first successor that has archived the rest. One that
 * has stopped before its first commit has archived nothing.
 */
static size_t master_at(const struct judge *j, const struct catalog_backup *b, size_t node, msec_t time_ms)
{
    const struct catalog_history *all = j->catalog->histories;
    size_t last = CATALOG_NONE, next;

    for (size_t i = 0; i < j->catalog->history_count; i++)
        if (all[i].started_ms <= time_ms && is_successor(j, i, b, node, time_ms) &&
            (last == CATALOG_NONE || all[i].started_ms > all[last].started_ms))
            last = i;
    while ((last == CATALOG_NONE || all[last].last_run->run.reached_ms < time_ms) &&
           (next = master_after(j, b, node, last, time_ms)) != CATALOG_NONE)
        last = next;
    return last;
}

/* Adds a lack if `history` took over after the moment, and may not have received all writes until then. */
static void takeover_check(struct judge *j, const struct catalog_backup *b, size_t node, size_t history, msec_t time_ms)
{
    if (!takeover_covers(j->catalog, b->histories[node], history, time_ms))
        lack_add(j->lacks, LACK_ALL_SLOTS, LACK_TAKEOVER, "the archive of the master of that time ends earlier, and " TAKEOVER_DOUBT);
}

/* The masters before it may have written too, if neither they nor this one have archived their log. */
static bool may_have_writes(const struct catalog *c, const struct catalog_history *h)
{
    return h->wrote || (c->histories[h->parent].seen_ms == 0 && h->last_run != NULL && h->last_run->run.begun > 0);
}

/*
 * Adds a lack if a later master has gone on without the backup's data, as a group does that has lost it on all nodes. Until that master
 * takes a write, the end of the archive is still that of the lost data, which an operator may be about to restore.
 */
static void new_start_check(struct judge *j, const struct question *q, size_t history)
{
    const struct catalog *c = j->catalog;
    const msec_t time_ms = q->until.time_ms;

    if (q->backup->manifest.cluster || q->until.position != UINT64_MAX)
        return;
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner != j->owner || h->started_ms <= c->histories[history].started_ms || h->started_ms > time_ms)
            continue;
        if (generations_superseded(h, time_ms) || catalog_continues(c, i, q->backup, 0) || (time_ms == INT64_MAX && !may_have_writes(c, h)))
            continue;
        lack_add(j->lacks, LACK_ALL_SLOTS, LACK_GAP, "a later master %s backup %s, so it needs a new backup",
                 catalog_has_unknown_past(c, i) ? "has had too many replication IDs to be related to" : "has gone on without the data of",
                 q->backup->name);
    }
}

static void find_by_node(struct judge *j, const struct question *q, size_t node, struct sources *out)
{
    const struct catalog_backup *b = q->backup;
    const struct manifest_node *n = &b->manifest.nodes[node];
    size_t history = master_at(j, b, node, q->until.time_ms);

    if (history == CATALOG_NONE) {
        lack_add(j->lacks, LACK_ALL_SLOTS, LACK_NOT_YET, "no log of %s was archived after backup %s (archive-repository)", n->address,
                 b->name);
        return;
    }
    for (const struct catalog_run *r = j->catalog->runs; r != j->catalog->runs + j->catalog->run_count; r++)
        if (catalog_is_contested_at(r, q->until.time_ms) && r->run.reached_ms >= b->manifest.time_ms &&
            catalog_root(j->catalog, r->history) == catalog_root(j->catalog, history))
            lack_add(j->lacks, LACK_ALL_SLOTS, LACK_GAP, LACK_CONTEST_TEXT);
    new_start_check(j, q, history);
    source_aim(j, sources_add(out, &b->manifest, n), history, &q->until);
    takeover_check(j, b, node, history, out->all[out->count - 1].until.time_ms);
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
    struct judge *judge;
    const struct catalog_backup *backup;
    const struct until *until;
    struct sources *out;
    const msec_t *owner_until_ms;
    bool abandoned;
    size_t left[SLOTS]; /* by slot: the history that has it, until that has become a source */
};

static void gather_one(struct gathering *g, size_t history, bool importing, msec_t until_ms)
{
    struct source *s = sources_add(g->out, &g->backup->manifest, base_of(g->judge->catalog, g->backup, history));
    struct until until = *g->until;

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
    source_aim(g->judge, s, history, &until);
}

/* node: only the successors of this node of the backup; CATALOG_NONE: all. */
static void gather(struct gathering *g, size_t node, bool importing)
{
    size_t passed = CATALOG_NONE;

    for (unsigned slot = 0; slot < SLOTS; slot++) {
        size_t history = g->left[slot];

        if (history == CATALOG_NONE || history == passed)
            continue;
        if (node == CATALOG_NONE || catalog_continues(g->judge->catalog, history, g->backup, node))
            gather_one(g, history, importing, INT64_MAX);
        passed = history;
    }
}

static void gather_importers(struct gathering *g, const struct slot_owners *owners)
{
    for (size_t i = 0; i < SLOT_IMPORTERS_MAX; i++) {
        for (unsigned slot = 0; slot < SLOTS; slot++)
            g->left[slot] = owners->is_open[slot] != g->abandoned ? owners->importers[i][slot] : CATALOG_NONE;
        gather(g, CATALOG_NONE, true);
    }
}

static void find_by_slots(struct judge *j, const struct catalog_backup *b, const struct until *u, struct sources *out)
{
    struct gathering g = {.judge = j, .backup = b, .until = u, .out = out};
    const struct slot_owners *owners = claims_at(j->claims, b, u->time_ms, j->lacks);

    g.owner_until_ms = owners->owner_until_ms;
    memcpy(g.left, owners->owner, sizeof g.left);
    for (size_t node = 0; node < b->manifest.count; node++)
        gather(&g, node, false);
    gather(&g, CATALOG_NONE, false);
    gather_importers(&g, owners);
    memcpy(g.left, owners->owner, sizeof g.left);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (g.left[slot] != CATALOG_NONE && g.owner_until_ms[slot] != INT64_MAX)
            gather_one(&g, g.left[slot], false, g.owner_until_ms[slot]);
    g.abandoned = true;
    gather_importers(&g, owners);
}

bool verdict_knows_slots(const struct judge *j, const struct catalog_backup *b)
{
    const struct catalog *c = j->catalog;

    if (!b->manifest.cluster || b->partial)
        return false;
    for (size_t i = 0; i < c->run_count; i++)
        if (!c->runs[i].noted && c->histories[c->runs[i].history].owner == j->owner && c->runs[i].run.reached_ms >= b->manifest.time_ms)
            return false;
    return true;
}

/* ---- The verdict ---- */

static void find_state(struct judge *j, const struct question *q, struct sources *out)
{
    const struct manifest *m = &q->backup->manifest;

    if (q->node > 0) {
        find_by_node(j, q, q->node - 1, out);
    } else if (stale_is_exact(q->backup, q->until.time_ms) && q->backup->owner == j->owner && !q->until.before_entry) {
        for (size_t node = 0; node < m->count; node++)
            (void)sources_add(out, m, &m->nodes[node]);
    } else if (verdict_knows_slots(j, q->backup)) {
        find_by_slots(j, q->backup, &q->until, out);
    } else {
        for (size_t node = 0; node < m->count; node++)
            find_by_node(j, q, node, out);
    }
}

/* Outside a cluster. The master of that time may have no successor that has its log, as when another region has taken over. */
static void changes_of_master_check(struct judge *j, const struct catalog_backup *b, msec_t time_ms)
{
    const struct catalog *c = j->catalog;
    const size_t history = master_at(j, b, 0, time_ms);

    if (history == CATALOG_NONE)
        return;
    takeover_check(j, b, 0, history, time_ms);
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == j->owner && r->run.reached_ms >= time_ms &&
            c->histories[history].last_run->run.reached_ms < time_ms)
            lack_add(j->lacks, LACK_ALL_SLOTS, LACK_TAKEOVER, "the archive of the master of that time ends earlier");
}

static void find_changes(struct judge *j, const struct question *q, struct sources *out)
{
    static const struct catalog_backup none;
    const struct catalog *c = j->catalog;
    const struct catalog_backup *b = q->backup;
    const msec_t time_ms = q->until.time_ms;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        msec_t from_ms = c->histories[r->history].owner == j->owner && time_ms <= r->run.begun_ms ? way_gap_before(c, r) : 0;

        if (from_ms != 0 && from_ms < time_ms)
            lack_add(j->lacks, LACK_ALL_SLOTS, LACK_GAP, "the archive has a gap");
    }
    if (!c->owners[j->owner].cluster) {
        if (b != NULL)
            changes_of_master_check(j, b, time_ms);
    } else if (b == NULL || b->partial) {
        (void)claims_at(j->claims, &none, time_ms, j->lacks);
    } else if (verdict_knows_slots(j, b)) {
        (void)claims_at(j->claims, b, time_ms, j->lacks);
    } else {
        find_state(j, q, out);
    }
}

static bool ends_with_handover(const struct catalog *c, size_t history)
{
    const struct catalog_run *last = c->histories[history].last_run;

    return catalog_is_end(c, history) && (last->notes.stepped_down || last->replaced);
}

static bool is_unarchived(const struct catalog_history *h)
{
    return h->last_run != NULL && h->last_run->unarchived;
}

static void handover_add(struct judge *j, unsigned slot, const struct catalog_history *h)
{
    if (h->running_at != NULL)
        lack_add(j->lacks, slot, LACK_HANDOVER,
                 "the master at %s is running and has not archived here, so its later writes are not restored. Unless it uses the "
                 "repository of another region, give it a working archive-repository (see INFO archive there), and take a backup",
                 h->running_at);
    else if (is_unarchived(h) && h->last_run->notes.node[0] == '\0')
        lack_add(j->lacks, slot, LACK_HANDOVER,
                 "archiving was turned off on the running master, and no backup has followed, so its later writes are not restored. "
                 "If it is still running, take a backup");
    else if (is_unarchived(h))
        lack_add(j->lacks, slot, LACK_HANDOVER,
                 "node %s has gone on serving its slots and has not archived here, so its later writes are not restored. Give it a "
                 "working archive-repository (see INFO archive there), and take a backup",
                 h->last_run->notes.node);
    else
        lack_add(j->lacks, slot, LACK_HANDOVER,
                 "a master was replaced by one that has not archived here, so later writes are not restored. Its successor may "
                 "not reach this repository, or may use that of another region");
}

/* A backup that is used as it is may have a successor too, because another master may not have archived since. */
static void handovers_check(struct judge *j, const struct catalog_backup *b, const struct sources *sources)
{
    for (const struct source *s = sources->all; s != sources->all + sources->count; s++) {
        const size_t history = s->until.wanted ? s->history : b->histories[s->node - b->manifest.nodes];
        const struct catalog_history *h = &j->catalog->histories[history];

        if (h->running_at == NULL && !is_unarchived(h) && !ends_with_handover(j->catalog, history))
            continue;
        for (unsigned slot = 0; slot < SLOTS; slot++)
            if (s->slots[slot] || !s->slots_known)
                handover_add(j, slot, h);
    }
}

/* The archive of a region that was cut off may go on, so this can concern a moment that it seems to hold. */
static void promotion_check(struct judge *j, const struct question *q)
{
    const struct catalog_promotion *p = &j->catalog->owners[j->owner].unrecorded;

    if (p->reason[0] == '\0' || (!q->is_last && q->until.time_ms <= p->since_ms))
        return;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        lack_add(j->lacks, slot, LACK_HANDOVER, "%s", p->reason);
}

static void doubts_check(struct judge *j, msec_t time_ms)
{
    const struct catalog_doubt *doubt = generations_doubt_at(j->catalog, j->owner, time_ms);
    char time[TIMESTAMP_TEXT_MAX];

    if (doubt == NULL)
        return;
    (void)timestamp_format(doubt->from_ms - 1, time);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (doubt->damage != NULL)
            lack_add(j->lacks, slot, LACK_HANDOVER, "the standby may have been promoted after %s UTC without archiving here (%s)", time,
                     doubt->damage);
        else
            lack_add(j->lacks, slot, LACK_HANDOVER,
                     "the regions lost contact at %s UTC. The standby was promoted some time later and did not archive here, so its "
                     "writes are not restored. Later moments are in that region's repository. "
                     "For earlier ones, name one of its masters in the restore",
                     time);
}

void verdict_of_region(struct judge *j, msec_t time_ms, struct lacks *out)
{
    memset(out, 0, sizeof *out);
    j->lacks = out;
    promotion_check(j, &(struct question){.until = until_time(time_ms)});
    if (out->first == LACK_NONE)
        doubts_check(j, time_ms);
}

bool verdict_at(struct judge *j, const struct question *q, struct verdict *out)
{
    bool complete[SLOTS];

    memset(out, 0, sizeof *out);
    j->lacks = &out->lacks;
    (q->log_only ? find_changes : find_state)(j, q, &out->sources);
    if (q->is_last && out->lacks.first == LACK_NONE)
        handovers_check(j, q->backup, &out->sources);
    if (out->lacks.first == LACK_NONE)
        promotion_check(j, q);
    if (out->lacks.first == LACK_NONE && !q->ignores_doubts)
        doubts_check(j, q->until.time_ms);
    if (out->lacks.first == LACK_NONE)
        return true;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        complete[slot] = out->lacks.of_slot[slot] == LACK_NONE;
    sources_keep(&out->sources, complete);
    return false;
}
