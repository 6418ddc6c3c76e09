/*
 * until.c - relates the end of a restore to frames and histories.
 */
#include "persistence/timeline/until.h"

#include "persistence/frame.h"
#include "persistence/timeline/catalog.h"

bool until_excludes(const struct until *u, const struct frame *f, lsn_t end)
{
    if (u->before_entry && moment_entry_of(f->head.history, end).history == u->entry.history)
        return end > u->entry.position; /* many frames may have the entry's time */
    return f->head.time_ms > u->time_ms || end > u->position;
}

bool until_entry_is_of(const struct catalog *c, size_t history, struct moment_entry entry)
{
    return moment_entry_of(history_number(c->histories[history].replid), 0).history == entry.history;
}

bool until_leads_through(const struct catalog *c, size_t history, struct moment_entry entry)
{
    for (size_t i = 0; i < c->history_count; i++) {
        lsn_t end;

        if (until_entry_is_of(c, i, entry) && catalog_descends(c, history, i, &end) && entry.position < end)
            return true;
    }
    return false;
}
