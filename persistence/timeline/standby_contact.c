/*
 * standby_contact.c - reads only as many records as it needs, because each is a request to a bucket.
 */
#include "persistence/timeline/standby_contact.h"

#include "persistence/timeline/generations.h"
#include "persistence/timeline/unarchived.h"

static uint64_t generation_of(const struct catalog *c, const struct catalog_run *r, size_t owner)
{
    const struct catalog_history *h = &c->histories[r->history];

    return h->owner == owner && catalog_run_has_data(r) ? h->generation.number : 0;
}

/* NULL: the generation has no run. */
static const struct catalog_run *last_run_of(const struct catalog *c, size_t owner, uint64_t generation)
{
    const struct catalog_run *last = NULL;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count && generation != 0; r++)
        if (generation_of(c, r, owner) == generation && (last == NULL || r->run.reached_ms > last->run.reached_ms))
            last = r;
    return last;
}

static msec_t generation_began_ms(const struct catalog *c, size_t owner, uint64_t generation)
{
    msec_t began_ms = INT64_MAX;

    for (const struct catalog_history *h = c->histories; h != c->histories + c->history_count; h++)
        if (h->owner == owner && h->generation.number == generation && h->generation.since_ms < began_ms)
            began_ms = h->generation.since_ms;
    return began_ms;
}

/* A run without a record shows no loss of contact. One with a damaged record shows no contact. */
static msec_t run_heard_ms(const struct catalog *c, const struct catalog_run *r)
{
    struct standby_record record = {};
    const enum err e = standby_record_load(c->vfs, c->log_dir, &r->run, &record);
    const msec_t heard_ms = e == OK ? record.heard_ms : e == ERR_NOT_FOUND ? STANDBY_IN_CONTACT : 1;

    standby_record_fini(&record);
    return heard_ms;
}

msec_t standby_contact_until(const struct catalog *c, size_t owner, uint64_t generation)
{
    const struct catalog_run *last = last_run_of(c, owner, generation);
    const msec_t rounds_apart_ms = catalog_interval_ms(c, owner) + CATALOG_OVERDUE_MS;
    const msec_t began_ms = generation_began_ms(c, owner, generation), end_ms = last != NULL ? last->run.reached_ms : 0;
    msec_t heard_ms = 0;

    for (size_t i = c->run_count; i > 0 && heard_ms < end_ms; i--) {
        const struct catalog_run *r = &c->runs[i - 1];
        msec_t recorded_ms;

        if (generation_of(c, r, owner) != generation || r->run.reached_ms <= heard_ms)
            continue;
        recorded_ms = run_heard_ms(c, r);
        if (recorded_ms == STANDBY_IN_CONTACT && unarchived_is_open_end(c, r) && r->run.reached_ms + rounds_apart_ms >= end_ms)
            return STANDBY_IN_CONTACT;
        if (recorded_ms > heard_ms)
            heard_ms = recorded_ms < r->run.reached_ms ? recorded_ms : r->run.reached_ms;
    }
    if (heard_ms >= end_ms || (heard_ms == 0 && generation > 1))
        return STANDBY_IN_CONTACT;
    return heard_ms > began_ms ? heard_ms : began_ms; /* the next generation cannot have begun before this one */
}

bool standby_contact_last_record(const struct catalog *c, size_t owner, struct standby_record *out)
{
    const struct catalog_run *last = last_run_of(c, owner, generations_newest(c, owner));

    return last != NULL && standby_record_load(c->vfs, c->log_dir, &last->run, out) == OK;
}

/* A later version without a standby has either removed one or cannot rule one out, and notes both. */
bool standby_contact_is_unrecorded(const struct catalog *c, size_t owner)
{
    const struct catalog_run *last = last_run_of(c, owner, generations_newest(c, owner));

    return last != NULL && last->notes.generation.confirmed_ms == 0;
}

/* ---- Promotions of which the repository has nothing ---- */

static bool has_handed_over(const struct catalog *c, size_t owner, uint64_t generation)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (generation_of(c, r, owner) == generation && c->histories[r->history].last_run == r && catalog_is_end(c, r->history) &&
            (r->notes.stepped_down || r->replaced) && run_heard_ms(c, r) != STANDBY_IN_CONTACT)
            return true;
    return false;
}

/* Whether the next known generation is of the same region, so that one of the other region is missing in between. */
static bool is_active_again(const struct catalog *c, size_t owner, const struct catalog_run *last)
{
    const msec_t superseded_ms = c->histories[last->history].superseded_ms;
    struct standby_record before = {}, after = {};
    const struct catalog_run *next = NULL;
    bool is_same;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (generation_of(c, r, owner) > generation_of(c, last, owner) && c->histories[r->history].generation.since_ms == superseded_ms)
            next = last_run_of(c, owner, generation_of(c, r, owner));
    is_same = next != NULL && standby_record_load(c->vfs, c->log_dir, &last->run, &before) == OK &&
              standby_record_load(c->vfs, c->log_dir, &next->run, &after) == OK && strcmp(before.region, after.region) == 0;
    standby_record_fini(&before);
    standby_record_fini(&after);
    return is_same;
}

void standby_contact_find_doubts(struct catalog *c, size_t owner, bool skips_newest)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        const uint64_t generation = generation_of(c, r, owner);
        struct catalog_history *h = &c->histories[r->history];
        msec_t heard_ms;

        if (generation == 0 || h->last_run != r || r != last_run_of(c, owner, generation))
            continue;
        if (h->superseded_ms != 0 ? !is_active_again(c, owner, r) : skips_newest || !has_handed_over(c, owner, generation))
            continue;
        heard_ms = standby_contact_until(c, owner, generation);
        h->doubtful_ms = heard_ms != STANDBY_IN_CONTACT ? heard_ms + 1 : 0;
    }
    err_clear();
}
