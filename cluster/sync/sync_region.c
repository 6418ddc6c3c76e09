/*
 * sync_region.c - the first record of a generation (sync-replication.md, rules 22 to 24).
 *
 * (1) Every node derives the same record from the activation. It can be marked on from the start, because no node takes part in the new
 *     generation without the activation.
 * (2) Each generation has its own range of terms, so its records outrank all that the other region has made or will make.
 */
#include "cluster/sync/sync_region.h"

#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"
#include "cluster/sync/witness.h"

#define TERMS_PER_GENERATION UINT64_C(1000000000)

static_assert(CODEC_GENERATION_MAX < SYNC_TERM_MAX / TERMS_PER_GENERATION, "every generation has terms");

uint64_t sync_region_origin(const struct cluster *c)
{
    return sync_is_active(c) ? c->sync->own->record.origin : 0;
}

uint64_t sync_region_copy(const struct cluster *c)
{
    return sync_self(c).copy;
}

uint64_t sync_region_generation(const struct sync_record *record)
{
    return record->term / TERMS_PER_GENERATION;
}

bool sync_region_is_ahead(const struct cluster *c, const struct sync_record *record)
{
    return sync_region_generation(record) > c->generation;
}

static struct sync_record first_record(const struct cluster *c, const struct activation_shard *shard)
{
    struct sync_member master;
    struct sync_record first;

    check(sync_member_set(&master, slice_str(shard->master), shard->copy));
    sync_record_init(&first, shard->id, shard->origin, &master);
    first.term = c->generation * TERMS_PER_GENERATION;
    first.mark = SYNC_ON;
    return first;
}

void sync_region_adopt(struct cluster *c, const struct activation_shard *shard)
{
    const struct sync_record first = shard != NULL && shard->origin != 0 ? first_record(c, shard) : (struct sync_record){0};
    struct sync_core *s = c->sync;

    sync_stand_down(c, "the active region has changed");
    witness_forget_others(c);
    if (s->own != NULL && sync_record_same_set(&s->own->record, &first)) {
        witness_learn(c, s->own, 0, &first); /* a node that has only just joined its group may have a later record already */
    } else if (!cluster_is_group(c)) {
        witness_clear(c); /* sync_leave would save the new generation without its record */
        s->view_due = true;
        if (first.term != 0)
            sync_enter(c, &first);
    }
    if (s->own != NULL && sync_is_member(c) && s->own->promise == first.term && sync_record_compare(&s->own->record, &first) == 0)
        term_hold(c, &first);
}
