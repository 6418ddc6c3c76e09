/*
 * owner_ids.c - see owner_ids.h.
 */
#include "persistence/timeline/owner_ids.h"

#include "persistence/timeline/copies.h"
#include "persistence/timeline/copy_sides.h"
#include "persistence/timeline/generations.h"

void owner_ids_rename_sibling(struct catalog *c, struct catalog_owner *later)
{
    struct catalog_owner *earlier = &c->owners[later->from];
    const size_t one = earlier->first_history, other = later->first_history;

    if (catalog_descends(c, other, one, &(lsn_t){0}) || catalog_root(c, other) != catalog_root(c, one))
        return;
    memcpy(earlier->id, c->histories[one].replid, CATALOG_OWNER_ID_BYTES);
    if (c->histories[one].side == c->histories[other].side && catalog_first_move(c, one, other) != CATALOG_NONE &&
        catalog_first_move(c, other, one) != CATALOG_NONE) {
        later->twin = later->from;
        earlier->twin = (size_t)(later - c->owners);
    }
}

void owner_ids_name_group(struct catalog *c, struct catalog_owner *o)
{
    for (const struct catalog_owner *other = c->owners; other < c->owners + c->owner_count; other++)
        if (other != o && other->origin != CATALOG_DISCARDED && other->group_id != NULL &&
            strncmp(other->group_id, o->group_id, CATALOG_OWNER_ID_BYTES) == 0)
            return;
    memcpy(o->id, o->group_id, CATALOG_OWNER_ID_BYTES);
}

/* A record that cannot be read is reported by verify. Here it only delays the answer. */
static bool has_stopped_before(const struct catalog *c, const struct catalog_run *r, msec_t time_ms)
{
    bool has_stopped;

    return r->run.reached_ms < time_ms && archive_has_stopped(c->vfs, c->log_dir, &r->run, &has_stopped) == OK && has_stopped;
}

/* A promoted replica that goes on after its old master has ended may be its successor rather than an experiment. */
static bool has_survived_master(const struct catalog *c, const struct catalog_owner *o)
{
    const struct catalog_owner *old = &c->owners[o->from];
    const struct catalog_run *last = c->histories[o->from_history].last_run;

    if (last == NULL || !o->wrote || o->has_rejoined || !catalog_descends(c, o->first_history, o->from_history, &(lsn_t){0}) ||
        catalog_first_move(c, o->first_history, o->from_history) != CATALOG_NONE)
        return false;
    if (generations_outlives(c, o->from, o->seen_ms, old->seen_ms))
        return true;
    return last->run.reached_ms >= old->seen_ms &&
           (copies_gave_way_to(c, o->from_history, o->first_history) || has_stopped_before(c, last, o->seen_ms));
}

/* A promoted copy of the standby looks just like a real standby that was rebooted before its promotion. */
static bool may_be_original(const struct catalog *c, const struct catalog_owner *copy)
{
    const struct catalog_history *first = &c->histories[copy->first_history];

    if (first->side == c->histories[copy->from_history].side)
        return has_survived_master(c, copy) || copy_sides_is_undecided(c, first->side);
    return generations_differ(&c->histories[copy->from_history], first) || copy_sides_is_undecided(c, first->side);
}

void owner_ids_find_twin(struct catalog *c, size_t copy)
{
    struct catalog_owner *o = &c->owners[copy];

    if (o->origin == CATALOG_SPLIT && o->from == CATALOG_NONE) /* the original was first seen after its copy */
        o->from = c->histories[o->from_history].owner;
    if (o->origin != CATALOG_SPLIT || o->from == CATALOG_NONE || !may_be_original(c, o))
        return;
    o->twin = o->from;
    if (c->owners[o->from].twin == CATALOG_NONE) {
        const bool is_shared = catalog_descends(c, o->first_history, o->from_history, &(lsn_t){0}); /* then its usual name is too */

        memcpy(c->owners[o->from].id, c->histories[o->from_history].replid + (is_shared ? CATALOG_OWNER_ID_BYTES : 0),
               CATALOG_OWNER_ID_BYTES);
    }
    c->owners[o->from].twin = copy;
}
