/*
 * sync_backoff.c - see sync_backoff.h.
 */
#include "server/replication/sync/sync_backoff.h"

enum { FIRST_TIMEOUTS = 4 };

/* The index of the replica's entry, or else of the entry that it would replace. */
static size_t index_for(const struct sync_backoff *b, const struct sync_member *member)
{
    size_t oldest = 0;

    for (size_t i = 0; i < SYNC_BACKOFF_REPLICAS_MAX; i++) {
        if (sync_member_equal(&b->list[i].member, member))
            return i;
        if (b->list[i].until_us < b->list[oldest].until_us)
            oldest = i;
    }
    return oldest;
}

void sync_backoff_note_drop(struct sync_backoff *b, const struct sync_member *member, int64_t now_us, int64_t timeout_us)
{
    struct sync_backoff_entry *entry = &b->list[index_for(b, member)];

    if (!sync_member_equal(&entry->member, member) || now_us - entry->until_us > SYNC_BACKOFF_TIMEOUTS_MAX * timeout_us) {
        *entry = (struct sync_backoff_entry){.member = *member, .next_timeouts = FIRST_TIMEOUTS, .until_us = now_us};
        return;
    }
    entry->until_us = now_us + entry->next_timeouts * timeout_us;
    if (entry->next_timeouts < SYNC_BACKOFF_TIMEOUTS_MAX)
        entry->next_timeouts *= 2;
}

int64_t sync_backoff_until_us(const struct sync_backoff *b, const struct sync_member *member)
{
    const struct sync_backoff_entry *entry = &b->list[index_for(b, member)];

    return sync_member_equal(&entry->member, member) ? entry->until_us : 0;
}

void sync_backoff_end(struct sync_backoff *b, int64_t now_us)
{
    for (size_t i = 0; i < SYNC_BACKOFF_REPLICAS_MAX; i++)
        if (b->list[i].until_us > now_us)
            b->list[i].until_us = now_us;
}
