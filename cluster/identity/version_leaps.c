/*
 * version_leaps.c - the version grows by one with each save, and leaps to the present time when a process is confirmed.
 *
 * So the versions between the two ends of a leap were never this node's. A clone that is confirmed elsewhere makes leaps of its own, which
 * end between those ends, or beyond the present version. The first versions after the start of a leap prove nothing, because the node may
 * have had them before it was rolled back.
 *
 * The same holds the other way round. A node tells its peers the leaps that they have not seen, and a peer that remembers a state inside
 * one of them knows that the node went on elsewhere after this copy of its directory was made.
 *
 * A node that starts has yet to make its leap, and any later version may be that of a start which a rollback has erased. But such a start
 * must lie in its downtime, so it also saves until when its last process was running.
 */
#include "cluster/identity/version_leaps.h"

#include <inttypes.h>

#include "base/num.h"

#define LEAP "leap-"
#define RAN_UNTIL "ranUntil"

enum { VERSIONS_PER_MS = 1 << 10, SAVES_MAX = 1 << 20 };

/* The oldest one makes room. */
static void remember(struct identity_state *s, struct version_leap leap)
{
    if (leap.from.version <= WATERMARK_UNVERSIONED || leap.to <= leap.from.version || leap.to - leap.from.version <= SAVES_MAX)
        return;
    if (s->leap_count == VERSION_LEAPS_MAX)
        memmove(s->leaps, s->leaps + 1, --s->leap_count * sizeof *s->leaps);
    s->leaps[s->leap_count++] = leap;
}

void version_leaps_make(struct cluster *c)
{
    const uint64_t by_clock = (uint64_t)c->now * VERSIONS_PER_MS;
    const struct watermark from = {c->conf_version, c->identity->found.log_generation, c->identity->found.log_position};

    if (c->conf_version < c->identity->version_heard)
        c->conf_version = c->identity->version_heard;
    if (c->conf_version < by_clock)
        c->conf_version = by_clock;
    if (!c->identity->is_rolled_back) /* a rollback has lost starts that peers may rightly remember */
        remember(c->identity, (struct version_leap){from, c->conf_version});
}

/* Whether a start with this version happened between the last confirmed process of this node and the present one. */
static bool was_down_at(const struct cluster *c, uint64_t version)
{
    const struct identity_state *s = c->identity;

    return (uint64_t)s->ran_until * VERSIONS_PER_MS <= version && version <= (uint64_t)s->began * VERSIONS_PER_MS;
}

bool version_leaps_is_foreign(const struct cluster *c, uint64_t version)
{
    const struct identity_state *s = c->identity;

    for (const struct version_leap *leap = s->leaps; leap < s->leaps + s->leap_count; leap++)
        if (leap->from.version + SAVES_MAX < version && version < leap->to)
            return true;
    return version > c->conf_version + SAVES_MAX && (c->is_confirmed || !was_down_at(c, version));
}

unsigned version_leaps_write(const struct cluster *c, uint64_t remembered_version, struct buf *message)
{
    const struct identity_state *s = c->identity;
    unsigned seen = 0;

    while (seen < s->leap_count && s->leaps[seen].to <= remembered_version)
        seen++;
    if (seen == s->leap_count)
        return 0;
    identity_leaps_write(s->leaps + seen, s->leap_count - seen, message);
    return 1;
}

bool version_leaps_skip(struct slice extension, const struct watermark *remembered)
{
    struct version_leap leaps[VERSION_LEAPS_MAX];
    const unsigned count = identity_leaps_read(extension, leaps);

    for (unsigned i = 0; i < count; i++)
        if (watermark_compare(&leaps[i].from, remembered) < 0 && remembered->version < leaps[i].to)
            return true;
    return false;
}

bool version_leaps_begin_after(const struct cluster *c, struct slice extension, const struct watermark *remembered)
{
    struct version_leap leaps[VERSION_LEAPS_MAX];

    return identity_leaps_read(extension, leaps) == VERSION_LEAPS_MAX && remembered->version + SAVES_MAX < leaps[0].from.version &&
           (c->identity->ran_until == 0 || !was_down_at(c, leaps[0].to));
}

void identity_print_running_time(const struct cluster *c, struct buf *out)
{
    const msec_t time_ms = c->is_confirmed ? c->now : c->identity->ran_until;

    if (time_ms > 0 && c->node_count > 1)
        buf_append_format(out, " " RAN_UNTIL " %lld", (long long)time_ms);
}

void version_leaps_print(const struct cluster *c, struct buf *out)
{
    const struct identity_state *s = c->identity;

    for (const struct version_leap *leap = s->leaps; leap < s->leaps + s->leap_count; leap++)
        buf_append_format(out, " " LEAP "%" PRIu64 "-%" PRIu32 "-%" PRIu64 " %" PRIu64, leap->from.version, leap->from.log_generation,
                          leap->from.log_position, leap->to);
    identity_print_running_time(c, out);
}

bool version_leaps_load_time(struct cluster *c, struct slice name, uint64_t value)
{
    if (!slice_equal(name, SLICE_LITERAL(RAN_UNTIL)) || value > WATERMARK_VERSION_MAX / VERSIONS_PER_MS)
        return false;
    if ((msec_t)value > c->identity->ran_until)
        c->identity->ran_until = (msec_t)value;
    return true;
}

/* A leap without a position in the log says nothing about the log. */
bool version_leaps_load(struct cluster *c, struct slice name, uint64_t value)
{
    struct watermark from = {.log_generation = UINT32_MAX, .log_position = UINT64_MAX};

    if (!slice_skip(&name, LEAP))
        return version_leaps_load_time(c, name, value);
    if (!num_parse_u64(slice_take(&name, '-'), &from.version) || value > WATERMARK_VERSION_MAX ||
        (name.size > 0 && !watermark_parse_log(name, &from)))
        return false;
    remember(c->identity, (struct version_leap){from, value});
    return true;
}
