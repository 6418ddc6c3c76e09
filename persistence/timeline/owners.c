/*
 * owners.c - groups histories into owners. Nothing has to be configured for it, and it works on repositories of every version.
 *
 * (1) Histories belong together if a backup holds both, or if their nodes knew each other in a cluster (peers.h).
 * (2) A history that continues another one belongs to the same owner, unless it began with a restore or with CLUSTER RESET
 *     (persistence/restored.h), or the two ran side by side. In doubt they are kept apart: that costs the operator an --owner, whereas a
 *     wrong guess would cost data.
 * (3) A node without slots has no data that a restore needs. It is added to a cluster last, so that it never connects two of them.
 * (4) A replica group has one master at a time, so its histories belong together. The exception is one that lacks data which is in a
 *     backup, as after SYNCSET RESET on an outdated copy.
 * (5) Two regions are one owner, even if both were active for a while. generations.h decides which of them counts. Only a discarded
 *     promotion is kept apart (discarded.h).
 * (6) So is a copy of a whole cluster or group that runs beside the original, or lacks its writes (copies.h), and a promoted copy of
 *     its standby (copy_promoted.h).
 */
#include "persistence/timeline/owners.h"

#include "base/alloc.h"
#include "persistence/restored.h"
#include "persistence/timeline/copies.h"
#include "persistence/timeline/copy_backups.h"
#include "persistence/timeline/copy_promoted.h"
#include "persistence/timeline/discarded.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/owner_ids.h"
#include "persistence/timeline/peers.h"

#include <stdlib.h>

enum { SWITCH_MS_MAX = 2000 };       /* for which both are masters in a planned switch by two REPLICAOF commands */
enum { STRAY_MS_MAX = 3600 * 1000 }; /* an old master that takes writes for longer may have had the real data */

struct grouping {
    struct catalog *c;
    size_t *group;  /* by history: another one of its group, or itself */
    size_t *beside; /* by history: the one that it ran side by side with; CATALOG_NONE */
    bool *overlaps; /* by history: it has joined one that was seen after its start */
    enum err failure;
};

static size_t group_of(struct grouping *g, size_t history)
{
    while (g->group[history] != history)
        history = g->group[history] = g->group[g->group[history]];
    return history;
}

static bool may_join(const struct catalog_history *a, const struct catalog_history *b)
{
    return a->discarded == b->discarded && a->side == b->side;
}

static void join(struct grouping *g, size_t a, size_t b)
{
    size_t first = group_of(g, a);

    if (may_join(&g->c->histories[a], &g->c->histories[b]))
        g->group[first] = group_of(g, b);
}

/* ---- Clusters ---- */

static void join_peers(void *grouping, size_t history, size_t other)
{
    join(grouping, history, other);
}

static void join_clusters(struct grouping *g)
{
    const struct catalog *c = g->c;

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        for (size_t i = 0; b->damage == NULL && b->manifest.cluster && i < b->manifest.count; i++)
            join(g, b->histories[i], b->histories[0]);
    peers_pair(c, join_peers, g);
}

static void join_nodes_without_slots(struct grouping *g)
{
    const struct catalog *c = g->c;
    bool *settled = xcalloc(c->history_count + 1, sizeof *settled); /* by group: it has a backup, or slots, or is no cluster */

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        if (b->damage == NULL)
            settled[group_of(g, b->histories[0])] = true;
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        settled[group_of(g, r->history)] |= r->notes.changes.count > 0 || r->notes.node[0] == '\0';
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        size_t host;

        if (settled[group_of(g, r->history)])
            continue;
        host = peers_host_of(c, r);
        if (host == CATALOG_NONE)
            host = c->histories[r->history].parent;
        while (host != CATALOG_NONE && !settled[group_of(g, host)])
            host = c->histories[host].parent;
        if (host != CATALOG_NONE)
            join(g, r->history, host);
    }
    free(settled);
}

/* ---- Successors ---- */

/*
 * The time of the first of these writes in a history's archive; 0 if there is none. A damaged segment counts as a write at the end of its
 * run, so that it spoils only the restores that need it. A run without notes cannot even be placed in time then.
 */
static msec_t first_of(struct grouping *g, size_t history, struct catalog_writes which)
{
    msec_t found_ms = 0;

    for (size_t i = 0; i < g->c->run_count && found_ms == 0; i++) {
        const struct catalog_run *r = &g->c->runs[i];
        enum err e;

        if (r->history != history || r->run.reached_ms <= which.after_ms || g->failure != OK)
            continue;
        e = catalog_first_write(g->c, r, which, &found_ms);
        if (e != OK)
            found_ms = r->run.reached_ms;
        if (e == ERR_IO || !r->noted)
            g->failure = e;
    }
    return found_ms;
}

static msec_t first_write(struct grouping *g, size_t history, lsn_t from, msec_t after_ms)
{
    return first_of(g, history, (struct catalog_writes){.from = from, .after_ms = after_ms});
}

/* Keys also expire on an old master that no client uses. */
static msec_t first_served_write(struct grouping *g, size_t history, lsn_t from, msec_t after_ms)
{
    return first_of(g, history, (struct catalog_writes){.from = from, .after_ms = after_ms, .without_expiries = true});
}

static bool has_served_writes(struct grouping *g, size_t history, lsn_t from, msec_t after_ms)
{
    return first_served_write(g, history, from, after_ms) != 0;
}

/* The first sign of a master may be from after it had been replaced, as when prune has deleted its earlier backups. */
static void start_before_successor(struct catalog *c, size_t history)
{
    msec_t before_ms = c->histories[history].started_ms;

    for (size_t i = history; before_ms != 0 && c->histories[i].parent != CATALOG_NONE; i = c->histories[i].parent) {
        struct catalog_history *parent = &c->histories[c->histories[i].parent];

        before_ms--;
        if (parent->started_ms > before_ms)
            parent->started_ms = before_ms;
    }
}

/* Whether a history has writes of masters that ended before a backup or the archive saw them. */
static bool has_unseen_writes(struct grouping *g, size_t history)
{
    const struct catalog_history *all = g->c->histories;
    size_t first = history;

    while (all[first].parent != CATALOG_NONE && all[all[first].parent].seen_ms == 0)
        first = all[first].parent;
    return all[first].fork < all[history].fork && first_write(g, history, all[first].fork, 0) != 0;
}

/* The archiver notices a promotion up to a second late, so the first write may be earlier than the notes say. */
static void starts_refine(struct grouping *g)
{
    for (size_t i = 0; i < g->c->history_count; i++) {
        struct catalog_history *h = &g->c->histories[i];
        msec_t written_ms = h->parent != CATALOG_NONE ? first_write(g, i, h->fork, 0) : 0;

        h->wrote = h->parent == CATALOG_NONE || written_ms != 0 || h->backed_up > h->fork || has_unseen_writes(g, i);
        if (written_ms != 0 && written_ms < h->started_ms)
            h->started_ms = written_ms;
    }
    for (size_t i = 0; i < g->c->history_count; i++)
        start_before_successor(g->c, i);
}

static bool in_same_replica_group(const struct catalog_history *a, const struct catalog_history *b)
{
    return a->group_id != NULL && b->group_id != NULL && strcmp(a->group_id, b->group_id) == 0 && a->discarded == b->discarded;
}

static bool is_of_other_generation(const struct catalog_history *old, const struct catalog_history *young)
{
    return young->generation.number != 0 && young->generation.number != old->generation.number;
}

static bool overlap(const struct catalog_history *old, const struct catalog_history *young)
{
    return old->seen_ms > young->started_ms && !in_same_replica_group(old, young) && !is_of_other_generation(old, young);
}

/* A master that has been replaced in a synchronous shard can still log writes, but it never acknowledges them. */
static bool has_backup_beyond(const struct catalog *c, size_t history, lsn_t branch, msec_t replaced_ms)
{
    for (const struct catalog_backup *b = c->backups; c->histories[history].backed_up > branch && b < c->backups + c->backup_count; b++)
        for (size_t node = 0; b->damage == NULL && node < b->manifest.count; node++)
            if (b->histories[node] == history && catalog_changed_until(b, node) > branch &&
                !(node == 0 && b->settings.is_uncommitted && b->manifest.time_ms > replaced_ms))
                return true;
    return false;
}

static bool has_writes_after(void *grouping, size_t history, lsn_t position)
{
    struct grouping *g = grouping;

    return has_backup_beyond(g->c, history, position, 0) || first_write(g, history, position, 0) != 0;
}

/* A master that was failed over at its end had not been replaced by an earlier promotion, which was then an experiment. */
static bool has_later_successor(const struct catalog *c, size_t history)
{
    for (const struct catalog_history *h = c->histories; h < c->histories + c->history_count; h++)
        if (h->wrote && h->started_ms >= c->histories[history].seen_ms && catalog_seen_ancestor(c, h) == history)
            return true;
    return false;
}

/* A promotion that goes on only briefly after the old master's end may have been an experiment beside it. */
static bool has_clearly_outlived(msec_t both_since_ms, msec_t old_seen_ms, msec_t young_seen_ms)
{
    return young_seen_ms - old_seen_ms >= old_seen_ms - both_since_ms;
}

/* An operator who soon makes an old master a replica has given up the writes of clients that had strayed there. */
static bool was_given_up(const struct catalog *c, size_t earlier, size_t later)
{
    return c->histories[earlier].seen_ms - c->histories[later].started_ms < STRAY_MS_MAX && copies_gave_way_to(c, earlier, later);
}

/*
 * In a failover the old master may live a little longer, but it takes no more writes and soon ends or steps down. It runs side by side with
 * the new one if it has data that the new one lacks in a backup, or if it goes on writing. Unless it has stepped down, it is enough
 * that it has any writes that the new one lacks, or that it stays for most of the new one's life.
 */
static bool ran_side_by_side(struct grouping *g, size_t earlier, size_t later)
{
    const struct catalog_history *old = &g->c->histories[earlier], *young = &g->c->histories[later];
    lsn_t branch = catalog_branch(g->c, earlier, later);

    if (is_of_other_generation(old, young))
        return false;
    if (has_backup_beyond(g->c, earlier, branch, young->started_ms))
        return true;
    if (!overlap(old, young))
        return false;
    if (was_given_up(g->c, earlier, later))
        return false;
    if (has_served_writes(g, earlier, branch, young->started_ms))
        return true;
    if (old->last_run != NULL && old->last_run->notes.stepped_down)
        return false;
    if (has_later_successor(g->c, earlier))
        return true;
    return has_served_writes(g, earlier, branch, 0) || !has_clearly_outlived(young->started_ms, old->seen_ms, young->seen_ms);
}

/* The history that order[at] would succeed: of the server that it has most in common with, the one that started last before it. */
static size_t predecessor_of(struct grouping *g, const size_t *order, size_t at)
{
    const struct catalog *c = g->c;
    size_t own = order[at], root = catalog_root_since_reset(c, own), nearest = CATALOG_NONE, last = CATALOG_NONE;
    lsn_t most = 0, end;

    for (size_t i = 0; i < at; i++) {
        lsn_t common;

        if (catalog_root_since_reset(c, order[i]) != root || !may_join(&c->histories[order[i]], &c->histories[own]))
            continue;
        common = catalog_branch(c, order[i], own);
        if (nearest == CATALOG_NONE || common > most || (common == most && catalog_descends(c, own, order[i], &end))) {
            nearest = order[i];
            most = common;
        }
    }
    for (size_t i = 0; i < at && nearest != CATALOG_NONE; i++)
        if (catalog_root_since_reset(c, order[i]) == root && group_of(g, order[i]) == group_of(g, nearest))
            last = order[i];
    return last;
}

static int by_start(const void *a, const void *b, void *catalog)
{
    const struct catalog_history *all = ((const struct catalog *)catalog)->histories;
    msec_t left = all[*(const size_t *)a].started_ms, right = all[*(const size_t *)b].started_ms;

    return (left > right) - (left < right);
}

/* A replica that is removed from its cluster is reset: it begins a history, but has neither data nor slots. */
static bool has_left_cluster(const struct catalog_history *h)
{
    return h->backed_up == 0 && h->last_run != NULL && h->last_run->notes.node[0] != '\0' && h->last_run->notes.changes.count == 0;
}

/* A cluster decides by itself which master goes on, even if the one that it replaced had writes that are lost. */
static bool is_cluster_failover(const struct catalog *c, size_t earlier, const struct catalog_history *young)
{
    const struct catalog_history *old = &c->histories[earlier];

    if (young->last_run == NULL)
        return false;
    if (old->last_run != NULL)
        return peers_knew(old->last_run, young->last_run->notes.node);
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        for (size_t node = 0; b->damage == NULL && b->manifest.cluster && node < b->manifest.count; node++)
            if (b->histories[node] == earlier)
                return peers_knew(young->last_run, b->manifest.nodes[node].id);
    return false;
}

/* A history names only its last ancestors, so after many failovers between two backups only the id of their group relates them. */
static void join_by_group_id(struct grouping *g, const size_t *order, size_t at)
{
    for (size_t i = at; i-- > 0;)
        if (in_same_replica_group(&g->c->histories[order[i]], &g->c->histories[order[at]])) {
            join(g, order[at], order[i]);
            return;
        }
}

/* The only master of a cluster has no peers that would relate its histories after it has lost its data. Either may be the wanted one. */
static void split_by_node_id(struct grouping *g, const size_t *order, size_t at)
{
    const struct catalog *c = g->c;
    const struct catalog_run *own = c->histories[order[at]].last_run;
    const char *root = c->histories[catalog_root_since_reset(c, order[at])].replid;

    if (own == NULL || own->notes.changes.count == 0 || restored_is_marked(root) || restored_is_marked_reset(root))
        return;
    for (size_t i = at; i-- > 0 && g->beside[order[at]] == CATALOG_NONE;) {
        const struct catalog_run *earlier = c->histories[order[i]].last_run;

        if (earlier != NULL && strcmp(earlier->notes.node, own->notes.node) == 0)
            g->beside[order[at]] = order[i];
    }
}

/* Each discarded promotion is an owner of its own, because one may have been a test and another not. */
static bool begins_other_promotion(const struct catalog *c, size_t earlier, const struct catalog_history *young)
{
    const size_t ancestor = catalog_seen_ancestor(c, young);

    if (!young->discarded)
        return false;
    return ancestor != CATALOG_NONE ? !c->histories[ancestor].discarded : is_of_other_generation(&c->histories[earlier], young);
}

static void join_successors(struct grouping *g, const size_t *order, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct catalog_history *young = &g->c->histories[order[i]];
        size_t before = predecessor_of(g, order, i);
        bool is_certain;

        if (before == CATALOG_NONE && young->original != CATALOG_NONE) {
            g->beside[order[i]] = young->original;
        } else if (before == CATALOG_NONE) {
            join_by_group_id(g, order, i);
            split_by_node_id(g, order, i);
        }
        if (before == CATALOG_NONE || group_of(g, before) == group_of(g, order[i]))
            continue;
        is_certain = has_left_cluster(young) || is_cluster_failover(g->c, before, young);
        if (!is_certain && (begins_other_promotion(g->c, before, young) || ran_side_by_side(g, before, order[i]))) {
            g->beside[order[i]] = before;
        } else {
            join(g, order[i], before);
            g->overlaps[order[i]] = !is_certain && overlap(&g->c->histories[before], young) &&
                                    g->c->histories[before].seen_ms - young->started_ms > SWITCH_MS_MAX;
        }
    }
}

/* ---- Owners ---- */

static size_t owner_above(const struct catalog *c, size_t history)
{
    while (history != CATALOG_NONE && c->histories[history].owner == CATALOG_NONE)
        history = c->histories[history].parent;
    return history != CATALOG_NONE ? c->histories[history].owner : CATALOG_NONE;
}

/* The position up to which a master is known to have taken no write since the later one began. */
static lsn_t idle_until(struct grouping *g, size_t earlier, size_t later)
{
    const struct catalog_run *last = g->c->histories[earlier].last_run;
    const lsn_t branch = catalog_branch(g->c, earlier, later);

    if (last == NULL || last->run.reached < branch || has_served_writes(g, earlier, branch, g->c->histories[later].started_ms))
        return branch;
    return last->run.reached;
}

/* An owner is named after the history that it began with. */
static void owner_add(struct grouping *g, size_t first)
{
    struct catalog *c = g->c;
    struct catalog_owner *o = &c->owners[c->owner_count];
    size_t root = g->beside[first] != CATALOG_NONE || c->histories[first].discarded ? first : catalog_root_since_reset(c, first);

    *o = (struct catalog_owner){.from = CATALOG_NONE, .overlapping = CATALOG_NONE, .twin = CATALOG_NONE, .from_history = g->beside[first]};
    o->first_history = first;
    o->started_ms = c->histories[first].started_ms;
    memcpy(o->id, c->histories[root].replid, CATALOG_OWNER_ID_BYTES);
    if (c->histories[first].discarded) {
        o->origin = CATALOG_DISCARDED;
        o->from = owner_above(c, c->histories[first].parent);
    } else if (g->beside[first] != CATALOG_NONE) {
        o->origin = CATALOG_SPLIT;
        o->from = c->histories[g->beside[first]].owner;
        o->from_idle_until = idle_until(g, g->beside[first], first);
        if (o->from != CATALOG_NONE)
            owner_ids_rename_sibling(c, o);
    } else if (restored_is_marked(c->histories[root].replid)) {
        o->origin = CATALOG_RESTORED;
        o->from = owner_above(c, c->histories[root].parent);
    }
    c->histories[group_of(g, first)].owner = c->owner_count++;
}

static void owners_make(struct grouping *g, const size_t *order, size_t count)
{
    struct catalog *c = g->c;

    c->owners = xcalloc(count + 1, sizeof *c->owners);
    for (size_t i = 0; i < count; i++) {
        struct catalog_history *h = &c->histories[order[i]];
        struct catalog_owner *o;

        if (c->histories[group_of(g, order[i])].owner == CATALOG_NONE)
            owner_add(g, order[i]);
        h->owner = c->histories[group_of(g, order[i])].owner;
        o = &c->owners[h->owner];
        o->cluster |= h->last_run != NULL && h->last_run->notes.node[0] != '\0';
        o->group_id = h->group_id;
        o->wrote |= h->wrote;
        if (g->overlaps[order[i]])
            o->overlapping = order[i];
        o->has_rejoined = o->origin == CATALOG_SPLIT && !o->cluster && h->last_run != NULL && h->last_run->notes.stepped_down;
        if (h->seen_ms > o->seen_ms)
            o->seen_ms = h->seen_ms;
    }
    for (size_t i = 0; i < c->owner_count; i++)
        owner_ids_find_twin(c, i);
    generations_settle(c);
    for (struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        if (b->damage == NULL) {
            b->owner = c->histories[b->histories[0]].owner;
            if (!b->superseded || c->owners[b->owner].newest == NULL)
                c->owners[b->owner].newest = b;
            c->owners[b->owner].cluster = b->manifest.cluster;
        }
    for (struct catalog_owner *o = c->owners; o < c->owners + c->owner_count; o++)
        if (o->group_id != NULL && o->origin != CATALOG_DISCARDED)
            owner_ids_name_group(c, o);
}

static bool has_ended_for_good(const struct catalog *c, size_t owner)
{
    const struct catalog_owner *o = &c->owners[owner];
    const msec_t successor_ms = c->owners[o->from].seen_ms;

    return o->has_rejoined ||
           (generations_outlives(c, owner, successor_ms, o->seen_ms) && has_clearly_outlived(o->started_ms, o->seen_ms, successor_ms));
}

/* Writes from before the promotion count in any case, because only this history may have archived them. */
static bool has_data_of_its_own(struct grouping *g, size_t history, size_t successor)
{
    const lsn_t branch = catalog_branch(g->c, history, successor);
    const msec_t written_ms = first_served_write(g, history, branch, 0);

    return has_backup_beyond(g->c, history, branch, 0) ||
           (written_ms != 0 && (written_ms <= g->c->histories[successor].started_ms || !was_given_up(g->c, history, successor)));
}

/* An old master that was rebooted has a history of its own, even if it only idled until it was stopped or made a replica. */
static bool is_redundant(struct grouping *g, size_t owner)
{
    const struct catalog *c = g->c;
    const struct catalog_owner *o = &c->owners[owner];

    if (o->origin != CATALOG_SPLIT || o->from == CATALOG_NONE || o->cluster || o->group_id != NULL || !catalog_archives(c, owner))
        return false;
    if (catalog_descends(c, o->first_history, o->from_history, &(lsn_t){0})) /* then it is the later master */
        return false;
    if (!has_ended_for_good(c, owner))
        return false;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == owner && has_data_of_its_own(g, i, o->from_history))
            return false;
    return true;
}

static void fold_if_redundant(struct grouping *g, size_t owner)
{
    struct catalog *c = g->c;
    struct catalog_owner *o = &c->owners[owner];

    if (o->twin != CATALOG_NONE || !is_redundant(g, owner))
        return;
    o->is_redundant = true;
    o->wrote = false;
    o->newest = NULL;
    for (struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        if (b->damage == NULL && b->owner == owner) {
            b->owner = o->from;
            b->outdated = b->superseded = true;
        }
}

static void group_all(struct grouping *g, const size_t *order, size_t count)
{
    struct catalog *c = g->c;

    free(c->owners);
    c->owner_count = 0;
    for (size_t i = 0; i < c->history_count; i++) {
        g->group[i] = i;
        g->beside[i] = c->histories[i].owner = CATALOG_NONE;
        g->overlaps[i] = false;
        c->histories[i].superseded_ms = 0;
    }
    join_clusters(g);
    join_successors(g, order, count);
    join_nodes_without_slots(g);
    owners_make(g, order, count);
}

enum err owners_assign(struct catalog *c)
{
    struct grouping g = {.c = c};
    size_t *order = xcalloc(c->history_count + 1, sizeof *order), count = 0;

    g.group = xcalloc(c->history_count + 1, sizeof *g.group);
    g.beside = xcalloc(c->history_count + 1, sizeof *g.beside);
    g.overlaps = xcalloc(c->history_count + 1, sizeof *g.overlaps);
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].seen_ms != 0 || c->histories[i].last_run != NULL)
            order[count++] = i;
    starts_refine(&g);
    qsort_r(order, count, sizeof *order, by_start, c);
    copies_find(c, order, count);
    do /* a second promotion with the same number joins its real owner only when the first is out of the way */
        group_all(&g, order, count);
    while (discarded_find(c, &g.failure) || copy_promoted_find(c) || copy_backups_find(c) || copies_find_outdated(c, has_writes_after, &g));
    for (size_t i = 0; i < c->owner_count; i++)
        fold_if_redundant(&g, i);
    free(g.group);
    free(g.beside);
    free(g.overlaps);
    free(order);
    return g.failure;
}

size_t owners_of_history(const struct catalog *c, const struct history *h)
{
    for (uint32_t i = 0; i <= h->ancestors_count; i++) {
        const char *replid = i == 0 ? h->replid : h->ancestors[i - 1].replid;
        size_t known = catalog_history_find(c, replid);

        if (known != CATALOG_NONE && c->histories[known].owner != CATALOG_NONE)
            return c->histories[known].owner;
        if (restored_is_marked(replid) || restored_is_marked_reset(replid))
            break;
    }
    return CATALOG_NONE;
}
