/*
 * standby_contact.c - see standby_contact.h. server/snapshot/archiver_run.c writes the records.
 */
#include "persistence/timeline/standby_contact.h"

#include "persistence/timeline/generations.h"
#include "persistence/timeline/unarchived.h"

static bool is_of_generation(const struct catalog *c, const struct catalog_run *r, size_t owner, uint64_t generation)
{
    const struct catalog_history *h = &c->histories[r->history];

    return h->owner == owner && h->generation.number == generation && catalog_run_has_data(r);
}

msec_t standby_contact_until(const struct catalog *c, size_t owner)
{
    const uint64_t generation = generations_newest(c, owner);
    const msec_t rounds_apart_ms = catalog_interval_ms(c, owner) + CATALOG_OVERDUE_MS;
    msec_t heard_ms = INT64_MAX, end_ms = 0;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count && generation != 0; r++) {
        if (!is_of_generation(c, r, owner, generation))
            continue;
        if (c->histories[r->history].generation.since_ms < heard_ms) /* the next generation cannot have begun before this one */
            heard_ms = c->histories[r->history].generation.since_ms;
        if (r->run.reached_ms > end_ms)
            end_ms = r->run.reached_ms;
    }
    for (size_t i = c->run_count; i > 0 && heard_ms < end_ms; i--) {
        const struct catalog_run *r = &c->runs[i - 1];
        msec_t recorded_ms;

        if (!is_of_generation(c, r, owner, generation) || r->run.reached_ms <= heard_ms ||
            archive_load_standby_heard(c->vfs, c->log_dir, &r->run, &recorded_ms) != OK)
            continue;
        if (recorded_ms == ARCHIVE_STANDBY_IN_CONTACT && unarchived_is_open_end(c, r) && r->run.reached_ms + rounds_apart_ms >= end_ms)
            return ARCHIVE_STANDBY_IN_CONTACT;
        if (recorded_ms > heard_ms)
            heard_ms = recorded_ms < r->run.reached_ms ? recorded_ms : r->run.reached_ms;
    }
    return heard_ms < end_ms ? heard_ms : ARCHIVE_STANDBY_IN_CONTACT;
}
