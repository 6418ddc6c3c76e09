/*
 * stream_group.h - consumer groups of a stream, their consumers, and what is pending: delivered, and not acknowledged.
 *
 * All of it is rows (stream_row.h). A group or consumer that was found is a copy: what changes it is in the stream once it is saved.
 * Pending entries are found by id, in a group and in a consumer, without a walk. Reads may say ERR_COLD, so they come before changes.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_GROUP_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_GROUP_H

#include "base/num.h"
#include "engine/type/stream/stream.h"

struct stream_group {
    struct slice name; /* the caller's, or borrowed until the next look-up */
    uint32_t number;
    struct stream_group_row row;
};

struct stream_consumer {
    struct slice name; /* the same */
    uint32_t number;
    struct stream_consumer_row row;
};

enum { STREAM_READ_UNKNOWN = -1 };
#define STREAM_LAG_UNKNOWN INT64_MIN

/* ---- Groups ---- */

enum err stream_group_find(struct txn *t, struct obj *o, struct slice name, struct stream_group *out) WARN_UNUSED;
enum err stream_group_at(struct txn *t, struct obj *o, uint32_t number, struct stream_group *out) WARN_UNUSED;
/* There must be none of that name. */
void stream_group_create(struct txn *t, struct obj *o, struct slice name, struct stream_id last, int64_t read);
void stream_group_save(struct txn *t, struct obj *o, const struct stream_group *g);
enum err stream_group_destroy(struct txn *t, struct obj *o, const struct stream_group *g) WARN_UNUSED;

/* How many entries were added up to an id, in a stream of `count` entries that begins at `first`; STREAM_READ_UNKNOWN. */
int64_t stream_position_of(const struct stream_head *head, uint64_t count, struct stream_id first, struct stream_id id);
/* The group has read these entries, which follow its last id. Changes g's last id and entries-read; the caller saves g. */
enum err stream_group_advance(struct txn *t, struct obj *o, struct stream_group *g, const struct stream_id *ids, size_t count) WARN_UNUSED;
/* Entries that the group has not read yet, as Redis 8 counts them; STREAM_LAG_UNKNOWN. */
enum err stream_group_lag(struct txn *t, struct obj *o, const struct stream_group *g, int64_t *out) WARN_UNUSED;

/* ---- Consumers ---- */

enum err stream_consumer_find(struct txn *t, struct obj *o, const struct stream_group *g, struct slice name,
                              struct stream_consumer *out) WARN_UNUSED;
enum err stream_consumer_at(struct txn *t, struct obj *o, const struct stream_group *g, uint32_t number,
                            struct stream_consumer *out) WARN_UNUSED;
/* There must be none of that name. Changes g, which the caller saves. */
void stream_consumer_create(struct txn *t, struct obj *o, struct stream_group *g, struct slice name, struct stream_consumer *out);
void stream_consumer_save(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *c);

/*
 * No command of Redis sets a consumer's seen-time and active-time. They are logged as
 *
 *     XCLAIM key group consumer 0 0-0 TIME active-time TIME seen-time
 *
 * No entry has the id 0-0, so any server accepts this and claims nothing. A replay or a replica of Cairn takes both times from it.
 */
enum { STREAM_TIMES_WORDS = 10 };
struct stream_times_command {
    struct slice words[STREAM_TIMES_WORDS];
    char active[NUM_TEXT_MAX], seen[NUM_TEXT_MAX];
};
void stream_consumer_times(const struct stream_consumer_row *row, struct slice key, struct slice group, struct slice name,
                           struct stream_times_command *out);
/* Saves the consumer and logs its times. */
void stream_consumer_log(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *c);
/* The consumer asked for entries and got none. This is logged once a second at most, so that polling does not fill the log. */
void stream_consumer_seen(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_consumer *c);

/* With what is pending of it. Changes g. */
enum err stream_consumer_destroy(struct txn *t, struct obj *o, struct stream_group *g, const struct stream_consumer *c) WARN_UNUSED;

/* Groups of a stream, or consumers of a group, by name. As any walk. */
struct stream_names {
    struct slice name;
    uint32_t number; /* the rest is private */
    struct stream_name from;
    size_t prefix;
    struct txn_cursor cursor;
};
enum err stream_groups_begin(struct txn *t, struct obj *o, struct stream_names *w) WARN_UNUSED;
enum err stream_consumers_begin(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_names *w) WARN_UNUSED;
enum err stream_names_next(struct stream_names *w) WARN_UNUSED;
void stream_names_end(struct stream_names *w);

/* ---- Pending entries ---- */

enum err stream_pending_get(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_id id,
                            struct stream_pending_row *out) WARN_UNUSED;
/* Reads the consumer that has this entry. Call it before the first change for each entry that is to be delivered again or removed. */
enum err stream_pending_warm(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_pending_row *row) WARN_UNUSED;
/* Delivered to c. old: what stream_pending_get found; NULL: nothing. Changes g and c, which the caller saves; of another consumer that had
 * it the row. */
enum err stream_pending_put(struct txn *t, struct obj *o, struct stream_group *g, struct stream_consumer *c, struct stream_id id,
                            const struct stream_pending_row *old, int64_t delivered_ms, uint64_t deliveries) WARN_UNUSED;
/* Changes g, which the caller saves, and the consumer's row. */
enum err stream_pending_remove(struct txn *t, struct obj *o, struct stream_group *g, struct stream_id id,
                               const struct stream_pending_row *old) WARN_UNUSED;

/*
 * An entry that was released (XNACK) is pending since time 0 for a consumer that stands for nobody: it has the empty name and was never
 * seen. Replies leave it out. For servers and file formats that know no released entries it is an ordinary consumer.
 */
static inline bool stream_consumer_is_nobody(const struct stream_consumer *c)
{
    return c->name.size == 0 && c->row.seen_ms == 0;
}

/* A client may use the empty name too. That consumer is seen, and the released entries share its rows without being its own. */
static inline bool stream_pending_is_released(const struct stream_consumer *holder, const struct stream_pending_row *row)
{
    return holder->name.size == 0 && row->delivered_ms == 0;
}

/* How many entries are pending for the consumer, without released ones. For the empty name it reads them all. */
enum err stream_pending_count(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *c,
                              uint64_t *out) WARN_UNUSED;

/* A released entry has the time 0, and is idle for as long as anybody may ask. */
static inline bool stream_pending_is_idle(const struct stream_pending_row *row, msec_t now_ms, int64_t idle_min_ms)
{
    return idle_min_ms <= 0 || row->delivered_ms == 0 || now_ms - row->delivered_ms >= idle_min_ms;
}

/* old: as for stream_pending_put. Saves g and that consumer. */
enum err stream_pending_release(struct txn *t, struct obj *o, struct stream_group *g, struct stream_id id,
                                const struct stream_pending_row *old, uint64_t deliveries, struct stream_consumer *nobody) WARN_UNUSED;

/* What is pending of a group, or (consumer not NULL) of one consumer, from an id on. Released entries belong to no consumer. */
struct stream_pending_walk {
    struct stream_id id;
    struct stream_pending_row row;
    bool skips_released; /* may be cleared after stream_pending_begin; the rest is private */
    struct stream_name from;
    size_t prefix;
    struct txn_cursor cursor;
};
enum err stream_pending_begin(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *consumer,
                              struct stream_id from, bool reverse, struct stream_pending_walk *w) WARN_UNUSED;
enum err stream_pending_next(struct stream_pending_walk *w) WARN_UNUSED;
void stream_pending_end(struct stream_pending_walk *w);

/* Pending entries have come or gone. The weight of the stream leaves them out, but their space counts towards a compaction. */
void stream_pending_weigh(struct txn *t, struct obj *o, int64_t more);

#endif
