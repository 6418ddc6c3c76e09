/*
 * stale.c - answers questions about a backup from what stale_find has recorded.
 */
#include "persistence/timeline/stale.h"

msec_t stale_replaced_ms(const struct catalog *c, const struct catalog_backup *b)
{
    return b->replaced_ms == 0 && b->rival != CATALOG_NONE ? c->owners[b->rival].started_ms : b->replaced_ms;
}

const struct catalog_backup *stale_unreadable_witness(const struct catalog *c, const struct catalog_backup *b)
{
    if (b->manifest.count > 1 || (!b->settings.is_cut_off && !b->settings.misses_peer))
        return NULL;
    for (const struct catalog_backup *earlier = b; earlier-- > c->backups;) {
        if (earlier->damage != NULL)
            return earlier;
        if (earlier->owner == b->owner && !earlier->settings.is_cut_off && !earlier->settings.misses_peer)
            break;
    }
    return NULL;
}

bool stale_is_exact(const struct catalog_backup *b, msec_t time_ms)
{
    return time_ms == b->manifest.time_ms && !b->may_lag;
}

/* In a backup of several nodes, the others are of the backup's time. */
msec_t stale_first_ms(const struct catalog_backup *b)
{
    return b->replaced_ms != 0 && b->manifest.count == 1 ? b->replaced_ms : b->manifest.time_ms;
}
