/*
 * core.c - the marks of a step, and questions about the whole core.
 */
#include "cluster/model/core.h"

void cluster_changed_durable(struct cluster *c)
{
    c->persist_sync = true;
}

void cluster_changed(struct cluster *c)
{
    c->persist_lazy = true;
}

void cluster_changed_heard(struct cluster *c)
{
    if (c->disk_stalled)
        c->persist_deferred = true;
    else if (cluster_is_large(c))
        c->persist_lazy = c->persist_owed = true;
    else
        cluster_changed_durable(c);
}

void cluster_set_disk_stalled(struct cluster *c, bool stalled)
{
    if (!c->persist_deferred)
        c->saved_epoch = c->current_epoch;
    else if (!stalled)
        cluster_changed_durable(c);
    c->disk_stalled = stalled;
}

void cluster_changed_claim(struct cluster *c)
{
    c->persist_lazy = c->persist_owed = true;
    cluster_tell_all(c, 1);
}

void cluster_tell_all(struct cluster *c, unsigned ticks)
{
    if (c->pong_ticks < ticks)
        c->pong_ticks = ticks;
}

void cluster_map_changed(struct cluster *c)
{
    c->map_due = true;
}

uint64_t cluster_slot_keys(const struct cluster *c, slot_t slot)
{
    return c->keys.count != NULL ? c->keys.count(c->keys.context, slot) : 0;
}

bool cluster_has_keys(const struct cluster *c)
{
    for (unsigned s = 0; s < SLOTS && c->keys.count != NULL; s++)
        if (cluster_slot_keys(c, (slot_t)s) > 0)
            return true;
    return false;
}

bool cluster_is_large(const struct cluster *c)
{
    return c->node_count > SMALL_NODES && cluster_features(c) != 0;
}
