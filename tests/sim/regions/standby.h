/*
 * standby.h - the simulated server's side of cluster/region/holder.h and promotion.h: it logs marks, applies the stream, waits before it
 * gives up slots, and freezes. The real core makes every decision.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_STANDBY_H
#define CAIRN_TESTS_SIM_REGIONS_STANDBY_H

#include "../sync/cargo.h"
#include "cluster/region/holder.h"
#include "cluster/region/region.h"

struct standby_mark {
    struct holdings holdings;
    uint32_t shown[CARGO_SLOTS_MAX]; /* for the audit: the counts that clients had seen when the mark was logged */
};

struct standby_disk {
    struct journal *prepared; /* owned; NULL: there is no prepared copy */
    uint64_t prepared_id;
    struct release_partners partners;
    bool needs_copy; /* no master has the log from this node's position any more */
};

struct standby_process {
    struct region_status status;
    struct cluster_map *map; /* owned */
    bool map_is_current;
    bool is_frozen, frozen_due;
    struct journal received; /* the stream; entries from `applied` on are not in the log yet */
    size_t applied;

    /* The holdings point into marks, which last as long as the history. */
    struct standby_report {
        const struct holdings *applied, *held, *next;
        enum release_wait wait;
        uint64_t id;
    } report, reported;
};

/* The last mark among the first `end` entries of the log. Without one, the result holds nothing. */
const struct standby_mark *standby_mark_at(const struct scene *scene, const struct journal *log, size_t end);

/* After each step of the core, and after each of its actions. */
void standby_log_marks(struct server *s);
void standby_obey(struct server *s, const struct cluster_action *a);

/* Every turn of a running server. */
void standby_turn(struct server *s);

bool standby_may_connect(const struct server *s);

/* Whether the snapshot that the link has received may replace the log now. If not, the link may have ended. */
bool standby_may_switch(struct server *s);

void standby_end_link(struct server *s);
void standby_end_process(struct server *s);

/* Empties struct standby_disk. */
void standby_wipe(struct server *s);

#endif
