/*
 * version_leaps.c - the version grows by one with each save, and leaps to the present time when a process is confirmed.
 *
 * So the versions between the two ends of a leap were never this node's. A clone that is confirmed elsewhere makes leaps of its own, which
 * end between those ends, or beyond the present version. The first versions after the start of a leap prove nothing, because the node may
 * have had them before it was rolled back.
 *
 * A node that starts has yet to make its leap, and any later version may be that of a start which a rollback has erased. But no such start
 * happened while its last process was still running, so it saves that time too.
 */
#include "cluster/identity/version_leaps.h"

#include "base/num.h"

#define LEAP "leap-"
#define RAN_UNTIL "ranUntil"

enum { VERSIONS_PER_MS = 1 << 10, SAVES_MAX = 1 << 20 };

/* The oldest one makes room. */
static void remember(struct identity_state *s, struct version_leap leap)
{
    if (leap.from <= WATERMARK_UNVERSIONED || leap.to <= leap.from || leap.to - leap.from <= SAVES_MAX)
        return;
    if (s->leap_count == VERSION_LEAPS_MAX)
        memmove(s->leaps, s->leaps + 1, --s->leap_count * sizeof *s->leaps);
    s->leaps[s->leap_count++] = leap;
}

void version_leaps_make(struct cluster *c)
{
    const uint64_t by_clock = (uint64_t)c->now * VERSIONS_PER_MS, from = c->conf_version;

    if (c->conf_version < c->identity->version_heard)
        c->conf_version = c->identity->version_heard;
    if (c->conf_version < by_clock)
        c->conf_version = by_clock;
    if (!cluster_is_group(c) && !c->identity->is_rolled_back) /* a rollback has lost starts that peers may rightly remember */
        remember(c->identity, (struct version_leap){from, c->conf_version});
}

bool version_leaps_is_foreign(const struct cluster *c, uint64_t version)
{
    const struct identity_state *s = c->identity;

    for (const struct version_leap *leap = s->leaps; leap < s->leaps + s->leap_count; leap++)
        if (leap->from + SAVES_MAX < version && version < leap->to)
            return true;
    return version > c->conf_version + SAVES_MAX && (c->is_confirmed || version < (uint64_t)s->ran_until * VERSIONS_PER_MS);
}

void identity_print_running_time(const struct cluster *c, struct buf *out)
{
    const msec_t time_ms = c->is_confirmed ? c->now : c->identity->ran_until;

    if (time_ms > 0 && !cluster_is_group(c) && c->node_count > 1)
        buf_append_format(out, " " RAN_UNTIL " %lld", (long long)time_ms);
}

void version_leaps_print(const struct cluster *c, struct buf *out)
{
    const struct identity_state *s = c->identity;

    for (const struct version_leap *leap = s->leaps; leap < s->leaps + s->leap_count; leap++)
        buf_append_format(out, " " LEAP "%llu %llu", (unsigned long long)leap->from, (unsigned long long)leap->to);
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

bool version_leaps_load(struct cluster *c, struct slice name, uint64_t value)
{
    uint64_t from;

    if (!slice_skip(&name, LEAP) || !num_parse_u64(name, &from) || value > WATERMARK_VERSION_MAX)
        return version_leaps_load_time(c, name, value);
    remember(c->identity, (struct version_leap){from, value});
    return true;
}
