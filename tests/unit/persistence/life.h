/*
 * life.h - a simulated cluster or group in two regions, which archives and takes backups into a repository on a fake disk.
 *
 * The slots form a few ranges, and the data of a range is one number: a digest of its writes. The life remembers that number for each tick,
 * as the range's master had acknowledged it. The repository has the real formats.
 */
#ifndef CAIRN_TESTS_UNIT_PERSISTENCE_LIFE_H
#define CAIRN_TESTS_UNIT_PERSISTENCE_LIFE_H

#include "base/rng.h"
#include "persistence/frame.h"
#include "persistence/timeline/stored.h"
#include "tests/unit/persistence/fake_vfs.h"

enum { LIFE_RANGES = 8, LIFE_RANGE_SLOTS = SLOTS / LIFE_RANGES, LIFE_TICKS_MAX = 1024, LIFE_TICK_MS = 400 };

struct life_options {
    bool group;               /* one shard without slots */
    bool archive_faults;      /* masters lose their repository for a while, or lack the log that it needs */
    bool one_region;          /* the second region has another repository */
    bool version_0_8;         /* moves are not marked, and the removal of a standby is not recorded */
    bool doubtful_promotions; /* promoted masters may have been rebooted although the old region goes on, as in a copy of the standby */
    bool returns;             /* removed masters of a cluster are met again, so some archived moments are rightly refused */
};

struct life_moment {
    msec_t time_ms;
    uint64_t data[LIFE_RANGES];
    bool archived[LIFE_RANGES]; /* the range's master was up, and has archived this moment itself */
    bool is_doubtful;           /* the link was cut, and the repository cannot show that the promotion came only later */
};

struct life;
struct life *life_new(uint64_t seed, struct life_options options);
void life_free(struct life *l);

/* Lives through one random event, such as a failover or a promotion. */
void life_go_on(struct life *l);

/* Repairs the archive, takes a backup, and archives a few more writes. */
void life_recover(struct life *l);

struct stored life_repository(const struct life *l);
const struct life_moment *life_moments(const struct life *l, size_t *count);
const char *life_story(struct life *l); /* a line for each event */

/* The data of a node in a backup, and what a frame does to it. */
void life_read_backup(const struct life *l, const struct manifest_node *n, uint64_t data[LIFE_RANGES]);
void life_apply(const struct frame *f, uint64_t data[LIFE_RANGES]);

#endif
