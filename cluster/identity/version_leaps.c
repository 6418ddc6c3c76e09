/*
 * version_leaps.c - the version grows by one with each save, and leaps to the present time when a process is confirmed.
 *
 * So the versions between the two ends of a leap were never this node's. A clone that is confirmed elsewhere makes leaps of its own, which
 * end between those ends, or beyond the present version. The first versions after the start of a leap prove nothing, because the node may
 * have had them before it was rolled back.
 */
#include "cluster/identity/version_leaps.h"

#include "base/num.h"

#define LEAP "leap-"

enum { VERSIONS_PER_MS = 1 << 10, SAVES_MAX = 1 << 16 };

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
    return c->is_confirmed && version > c->conf_version + SAVES_MAX;
}

void version_leaps_print(const struct cluster *c, struct buf *out)
{
    const struct identity_state *s = c->identity;

    for (const struct version_leap *leap = s->leaps; leap < s->leaps + s->leap_count; leap++)
        buf_append_format(out, " " LEAP "%llu %llu", (unsigned long long)leap->from, (unsigned long long)leap->to);
}

bool version_leaps_load(struct cluster *c, struct slice name, uint64_t value)
{
    uint64_t from;

    if (!slice_skip(&name, LEAP) || !num_parse_u64(name, &from) || value > WATERMARK_VERSION_MAX)
        return false;
    remember(c->identity, (struct version_leap){from, value});
    return true;
}
