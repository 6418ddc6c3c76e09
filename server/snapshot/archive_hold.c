/*
 * archive_hold.c - one hold of the log, which follows the archive and is given up when that lags too far or the disk fills.
 */
#include "server/snapshot/archive_hold.h"

#include <inttypes.h>

#include "base/log.h"

void archive_hold_init(struct archive_hold *h, struct wal *wal)
{
    *h = (struct archive_hold){.wal = wal, .hold = -1, .seen_tail = wal_tail(wal)};
}

static void move_to(struct archive_hold *h, lsn_t position)
{
    if (h->hold < 0)
        h->hold = wal_hold(h->wal, position);
    else
        wal_hold_move(h->wal, h->hold, position);
    h->position = position;
}

void archive_hold_place(struct archive_hold *h, lsn_t position)
{
    move_to(h, position);
    h->placed = true;
}

void archive_hold_forget(struct archive_hold *h)
{
    h->placed = false;
    h->uploaded = h->uploaded_end = 0;
}

static void release(struct archive_hold *h)
{
    if (h->hold >= 0)
        wal_hold_drop(h->wal, h->hold);
    h->hold = -1;
}

/* One command, such as COPY of a large key, can log more than the limit at once. That says nothing about the repository. */
static void note_burst(struct archive_hold *h, lsn_t tail, const struct archive_hold_rules *rules)
{
    uint64_t growth = rules->archives && tail > h->seen_tail ? tail - h->seen_tail : 0;

    h->seen_tail = tail;
    if (h->position >= h->burst_end || !rules->archives)
        h->burst_bytes = 0;
    if (growth > rules->lag_max / 2) {
        h->burst_bytes = growth > h->burst_bytes ? growth : h->burst_bytes;
        h->burst_end = tail;
    }
}

void archive_hold_tick(struct archive_hold *h, const struct archive_hold_rules *rules)
{
    lsn_t tail = wal_tail(h->wal), oldest;
    bool has_room = !wal_space_low(h->wal);
    uint64_t most;

    note_burst(h, tail, rules);
    most = rules->lag_max + (rules->failing ? 0 : h->burst_bytes);
    oldest = tail > most ? tail - most : 0;
    if (!h->placed) {
        if (rules->archives && has_room)
            move_to(h, oldest);
        else
            release(h);
    } else if (has_room && h->position < oldest && h->uploaded_end >= oldest) {
        move_to(h, h->uploaded);
    } else if (h->hold >= 0 && (!has_room || h->position < oldest)) {
        log_event(LOG_WARNING, "archive_log_released position=%" PRIu64 " behind=%" PRIu64, h->position,
                  tail > h->position ? tail - h->position : 0);
        release(h);
    }
}
