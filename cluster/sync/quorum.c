/*
 * quorum.c - the witnesses of a shard in place of the voters.
 */
#include "cluster/sync/quorum.h"

enum { QUORUM_NODES_MIN = 3 }; /* the smallest number whose majority survives a failure */

static const struct sync_record *record_of_shard(const struct cluster *c, const struct node *n)
{
    if (node_same_shard(n, c->myself))
        return c->sync->own != NULL ? &c->sync->own->record : NULL;
    for (size_t i = c->sync->entry_count; i-- > 0;) {
        const struct sync_record *record = &c->sync->entries[i]->record;

        if (sync_record_is_on(record) && strcmp(record->shard, n->shard_id) == 0)
            return record;
    }
    return NULL;
}

const struct sync_record *quorum_record(const struct cluster *c, const struct node *n)
{
    const struct sync_record *record = node_voters(c) < QUORUM_NODES_MIN ? record_of_shard(c, n) : NULL;

    if (record == NULL || !sync_record_is_on(record))
        return NULL;
    return record->witness_count >= QUORUM_NODES_MIN || cluster_is_group(c) ? record : NULL;
}

bool quorum_counts(const struct cluster *c, const struct node *n)
{
    const struct sync_record *record = quorum_record(c, c->myself);

    return record != NULL ? sync_record_has_witness(record, n->id) : node_is_voter(n);
}

unsigned quorum_size(const struct cluster *c)
{
    const struct sync_record *record = quorum_record(c, c->myself);

    return record != NULL ? record->witness_count / 2 + 1 : node_quorum(c);
}

bool quorum_is_up(const struct cluster *c, const struct node *n)
{
    if (n == NULL || n == c->myself)
        return n != NULL;
    if (n->sync.pinged_at == 0 || node_is(n, NODE_PFAIL))
        return false;
    /* FAIL stays on a master for a while after it has come back. */
    return !node_is(n, NODE_FAIL) || (n->answered > n->fail_time && !node_is_silent(c, n));
}

bool quorum_is_present(const struct cluster *c, const struct sync_record *record)
{
    unsigned up = 0;

    for (unsigned i = 0; i < record->witness_count; i++)
        up += quorum_is_up(c, node_find(c, record->witnesses[i]));
    return 2 * up > record->witness_count;
}
