/*
 * hot_keys.h - which keys cost most processor time and traffic during a recording (HOTKEYS). Any thread may call.
 */
#ifndef CAIRN_SERVER_RUN_HOT_KEYS_H
#define CAIRN_SERVER_RUN_HOT_KEYS_H

#include "base/buf.h"
#include "base/types.h"

enum { HOT_KEYS_MAX = 64, HOT_NAME_BYTES_MAX = 1024 /* longer names are reported cut */ };

enum hot_metric { HOT_CPU_NS, HOT_NET_BYTES, HOT_METRICS };

struct hot_options {
    bool metrics[HOT_METRICS];
    size_t count;       /* of keys in a report: at most HOT_KEYS_MAX */
    msec_t duration_ms; /* 0: until it is stopped */
    uint64_t sample;    /* one command of so many counts for its keys */
    bool some_slots;    /* only commands about `slots` do */
    bool slots[SLOTS];
};

struct hot_key {
    struct buf name;
    uint64_t cost; /* never above the true one; exact unless there were thousands of keys */
};

struct hot_ranking {
    uint64_t all, selected, sampled; /* cost of all commands, of those in the chosen slots, of the samples among them */
    struct hot_key keys[HOT_KEYS_MAX]; /* the most costly first */
    size_t count;
};

struct hot_report {
    struct hot_options options;
    bool active;
    msec_t began_ms; /* unix time */
    msec_t duration_ms, user_ms, system_ms;
    struct hot_ranking by[HOT_METRICS];
};

struct hot_keys *hot_keys_new(void);
void hot_keys_free(struct hot_keys *h);

bool hot_keys_start(struct hot_keys *h, const struct hot_options *options); /* false: a recording is active */
bool hot_keys_stop(struct hot_keys *h);                                     /* false: none is */
bool hot_keys_reset(struct hot_keys *h);                                    /* forgets the last one; false: it is active */
void hot_keys_tick(void *hot_keys, msec_t now_ms);                          /* ends a recording whose duration is over */

/* One load, for the path of every command. */
bool hot_keys_active(const struct hot_keys *h);

/* A command has run. Its keys, at least one, share the cost. */
void hot_keys_add(struct hot_keys *h, const struct slice *keys, size_t count, const uint64_t cost[HOT_METRICS]);

/* Of the active or the last recording; NULL if there is none. */
struct hot_report *hot_report_new(struct hot_keys *h);
void hot_report_free(struct hot_report *r);

#endif
