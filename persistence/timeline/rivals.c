/*
 * rivals.c - see rivals.h.
 */
#include "persistence/timeline/rivals.h"

#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/peers.h"

/* A standby that is promoted after a restored copy has taken writes may be a leftover of the disaster, so it does not count. */
static bool has_outlived_start(const struct catalog *c, size_t owner, const struct catalog_owner *copy)
{
    if (!copy->wrote)
        return c->owners[owner].seen_ms > copy->started_ms;
    for (const struct catalog_history *h = c->histories; h < c->histories + c->history_count; h++)
        if (h->owner == owner && h->seen_ms > copy->started_ms && (h->generation.number <= 1 || h->generation.since_ms <= copy->started_ms))
            return true;
    return false;
}

/* An old master that was rebooted is listed as split off from its promoted replica, although that may be the experiment. */
static bool is_old_master(const struct catalog *c, const struct catalog_owner *o)
{
    return !o->is_redundant && !o->cluster && o->group_id == NULL && c->histories[o->from_history].wrote &&
           !catalog_descends(c, o->first_history, o->from_history, &(lsn_t){0}) &&
           catalog_first_move(c, o->from_history, o->first_history) == CATALOG_NONE;
}

/*
 * A restored copy is known to be a mere copy if the original was seen after its start; otherwise it may have replaced the original. Of two
 * that ran side by side after a promotion, either may be the real one, unless the promoted one has never been written to, or had become a
 * replica again by that moment.
 */
static bool is_rival(const struct catalog *c, size_t owner, const struct catalog_owner *other, const struct until *u)
{
    const bool by_time = u->position == UINT64_MAX;

    if (other->from != owner || other->started_ms > u->time_ms)
        return false;
    if (other->origin == CATALOG_RESTORED)
        return by_time && !has_outlived_start(c, owner, other);
    return other->origin == CATALOG_SPLIT && (other->wrote || is_old_master(c, other)) &&
           !(by_time && other->has_rejoined && other->seen_ms < c->owners[owner].seen_ms && other->seen_ms < u->time_ms);
}

size_t rivals_find(const struct catalog *c, size_t owner, const struct until *u)
{
    for (size_t i = 0; i < c->owner_count; i++)
        if (i != owner && is_rival(c, owner, &c->owners[i], u))
            return i;
    return CATALOG_NONE;
}

size_t rivals_find_at_address(const struct catalog *c, size_t owner, const struct until *u)
{
    for (size_t i = 0; i < c->owner_count; i++) {
        const struct catalog_owner *other = &c->owners[i];

        if (i != owner && other->newest == NULL && (other->origin == CATALOG_RESTORED || other->twin == owner) &&
            is_rival(c, owner, other, u))
            return i;
    }
    return CATALOG_NONE;
}

/* The last seen history of an owner that shares a part of its log with `related`; CATALOG_NONE: there is none. */
static size_t last_relative(const struct catalog *c, size_t owner, size_t related)
{
    const size_t root = catalog_root_since_reset(c, related);
    size_t last = CATALOG_NONE;

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == owner && (last == CATALOG_NONE || c->histories[i].seen_ms > c->histories[last].seen_ms) &&
            catalog_root_since_reset(c, i) == root)
            last = i;
    return last;
}

/*
 * A region that has survived a test has everything that its standby had before the test. One that has less was revived from a stale node,
 * which may never have heard of that standby, so its word that there is none proves nothing.
 */
static bool has_less_than(const struct catalog *c, size_t owner, size_t promotion)
{
    for (size_t i = 0; i < c->history_count; i++) {
        const size_t survivor = c->histories[i].owner == promotion ? last_relative(c, owner, i) : CATALOG_NONE;

        if (survivor != CATALOG_NONE && catalog_compare_forks(c, survivor, i) < 0)
            return true;
    }
    return false;
}

enum err rivals_check_promotions(const struct catalog *c, size_t owner, const struct until *u)
{
    const struct catalog_owner *own = &c->owners[owner];
    const bool wants_latest = !u->wanted || u->time_ms == INT64_MAX;

    for (size_t i = 0; i < c->owner_count; i++) {
        const struct catalog_owner *other = &c->owners[i];

        if (other->origin != CATALOG_DISCARDED || other->from != owner || (!wants_latest && u->time_ms < other->started_ms))
            continue;
        if (has_less_than(c, owner, i))
            return err_set(ERR_INVALID, "%s lacks writes that its standby had before it was promoted as %s", own->id, other->id);
        if (wants_latest && (own->seen_ms < other->started_ms || generations_outlives(c, owner, other->seen_ms, own->seen_ms)))
            return err_set(ERR_INVALID, "the promoted region %s has outlived %s, which had removed it", other->id, own->id);
    }
    return OK;
}

static bool are_different_groups(const struct catalog_owner *a, const struct catalog_owner *b)
{
    return a->group_id != NULL && b->group_id != NULL && strcmp(a->group_id, b->group_id) != 0;
}

size_t rivals_find_unrelated(const struct catalog *c, size_t owner, const struct until *u)
{
    const struct catalog_owner *own = &c->owners[owner];
    size_t found = CATALOG_NONE;

    for (size_t i = 0; i < c->owner_count && u->position == UINT64_MAX; i++) {
        const struct catalog_owner *other = &c->owners[i];

        if (i == owner || other->origin != CATALOG_ORIGINAL || other->cluster != own->cluster || are_different_groups(own, other))
            continue;
        if (own->seen_ms <= other->started_ms && other->started_ms <= u->time_ms && catalog_has_unknown_past(c, other->first_history) &&
            (found == CATALOG_NONE || other->newest == NULL))
            found = i;
    }
    return found;
}

/* A node keeps its id when it is reset and joins another cluster. It is then a peer there, which says nothing about the first one. */
static bool has_moved_to(const struct catalog *c, const char *node, size_t owner)
{
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == owner && strcmp(r->notes.node, node) == 0 &&
            restored_is_marked_reset(c->histories[catalog_root_since_reset(c, r->history)].replid))
            return true;
    return false;
}

static bool knew_as_member(const struct catalog *c, const struct catalog_run *r, const char *node)
{
    return peers_knew(r, node) && !has_moved_to(c, node, c->histories[r->history].owner);
}

bool rivals_is_newcomer(const struct catalog *c, size_t owner, const struct catalog_run *r)
{
    const size_t own = c->histories[r->history].owner;

    if (own == owner || own == CATALOG_NONE || c->owners[own].origin != CATALOG_ORIGINAL ||
        (c->owners[own].newest != NULL && !c->owners[own].newest->partial))
        return false;
    for (const struct catalog_run *other = c->runs; other < c->runs + c->run_count; other++)
        if (c->histories[other->history].owner == owner && other->notes.changes.count > 0 && knew_as_member(c, r, other->notes.node))
            return true;
    return false;
}
