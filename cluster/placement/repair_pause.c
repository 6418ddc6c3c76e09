/*
 * repair_pause.c - two registers in which the greater version wins.
 *
 * (1) A new version is above every version that this node has heard of. It also follows the clock, which orders commands to nodes that
 *     have not heard from each other.
 * (2) An odd version of the pause means "paused", so equal versions never disagree.
 * (3) A hold travels as the time that is left, and a node takes each version once. It therefore ends whatever the clocks show.
 */
#include "cluster/placement/repair_pause.h"

#include "cluster/bus/bus_state.h"
#include "cluster/model/action.h"

#define HOLD_MAX_MS ((msec_t)REPAIR_HOLD_SECONDS_MAX * 1000)
#define VERSION_MAX (EPOCH_MAX / 2)

static uint64_t next_even_version(const struct cluster *c, uint64_t version)
{
    return 2 * (version / 2 < (uint64_t)c->now ? (uint64_t)c->now : version / 2 + 1);
}

bool repair_pause_is_on(const struct cluster *c)
{
    return c->bus->repair.pause_version % 2 == 1;
}

static void take_pause(struct cluster *c, uint64_t version)
{
    const bool was_on = repair_pause_is_on(c);

    c->bus->repair.pause_version = version;
    cluster_changed_heard(c);
    if (was_on != repair_pause_is_on(c))
        action_log(c, LOG_NOTICE, "%s", was_on ? "self_repair_resumed" : "self_repair_paused");
}

void repair_pause_set(struct cluster *c, bool paused)
{
    take_pause(c, next_even_version(c, c->bus->repair.pause_version) + paused);
    c->pong_all = true;
}

/* A hold that ends too far ahead was saved before the clock was set back. */
msec_t repair_pause_hold_left_ms(const struct cluster *c)
{
    const msec_t left_ms = c->bus->repair.hold_end - c->now;

    return left_ms > 0 && left_ms <= HOLD_MAX_MS ? left_ms : 0;
}

static void take_hold(struct cluster *c, uint64_t version, msec_t duration_ms)
{
    c->bus->repair.hold_version = version;
    if (duration_ms > repair_pause_hold_left_ms(c))
        c->bus->repair.hold_end = c->now + duration_ms;
    cluster_changed(c);
}

void repair_pause_hold(struct cluster *c, msec_t duration_ms)
{
    take_hold(c, next_even_version(c, c->bus->repair.hold_version), duration_ms);
    c->pong_all = true;
}

struct codec_repair repair_pause_note(const struct cluster *c)
{
    return (struct codec_repair){
        .pause_version = c->bus->repair.pause_version,
        .hold_version = c->bus->repair.hold_version,
        .hold_left_ms = (uint32_t)repair_pause_hold_left_ms(c),
    };
}

void repair_pause_on_note(struct cluster *c, const struct codec_repair *note)
{
    if (note->pause_version > VERSION_MAX || note->hold_version > VERSION_MAX || note->hold_left_ms > HOLD_MAX_MS)
        return;
    if (note->pause_version > c->bus->repair.pause_version)
        take_pause(c, note->pause_version);
    if (note->hold_version > c->bus->repair.hold_version)
        take_hold(c, note->hold_version, note->hold_left_ms);
}

void repair_pause_print(const struct cluster *c, struct buf *out)
{
    const struct repair_pause *p = &c->bus->repair;

    if (p->pause_version != 0)
        buf_append_format(out, " repairPause %llu", (unsigned long long)p->pause_version);
    if (p->hold_version != 0)
        buf_append_format(out, " repairHold %llu repairHoldEnd %lld", (unsigned long long)p->hold_version, (long long)p->hold_end);
}

bool repair_pause_load(struct cluster *c, struct slice name, uint64_t value)
{
    if (slice_equal(name, SLICE_LITERAL("repairPause")))
        c->bus->repair.pause_version = value;
    else if (slice_equal(name, SLICE_LITERAL("repairHold")))
        c->bus->repair.hold_version = value;
    else if (slice_equal(name, SLICE_LITERAL("repairHoldEnd")))
        c->bus->repair.hold_end = (msec_t)value;
    else
        return false;
    return true;
}
