/*
 * sources.c - lists of sources, and the backup that a restore begins with.
 */
#include "persistence/timeline/sources.h"

#include "base/alloc.h"
#include "base/check.h"
#include "persistence/timeline/generations.h"

#include <stdlib.h>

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

void sources_keep(struct sources *s, const bool wanted[SLOTS])
{
    size_t kept = 0;

    for (size_t i = 0; i < s->count; i++) {
        for (unsigned slot = 0; slot < SLOTS; slot++)
            s->all[i].slots[slot] &= wanted[slot];
        if (memchr(s->all[i].slots, true, SLOTS) != NULL)
            memmove(&s->all[kept++], &s->all[i], sizeof *s->all);
    }
    s->count = kept;
}
