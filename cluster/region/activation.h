/*
 * activation.h - a change of the active region as one value, and its text form (docs/internals/regions.md).
 *
 * The text is one word, the same in nodes.conf and on the bus. Generation 1 has no shards, because it resets nothing.
 *
 *     generation:region:epoch[;shard:master:origin:copy:slots]...
 */
#ifndef CAIRN_CLUSTER_REGION_ACTIVATION_H
#define CAIRN_CLUSTER_REGION_ACTIVATION_H

#include "cluster/model/core.h"

enum { ACTIVATION_SHARDS_MAX = NODES_MAX / 2 };

struct activation_shard {
    char id[CLUSTER_ID_SIZE + 1];
    char master[CLUSTER_ID_SIZE + 1];
    uint64_t copy;             /* the master's copy id when it reported its holdings, as in struct sync_member; 0: not tracked */
    uint64_t origin;           /* of the in-sync set; 0: the shard is asynchronous */
    uint8_t slots[SLOT_BYTES]; /* may be empty */
};

/* No shard, master or slot appears twice. A zeroed struct stands for generation 0. */
struct activation {
    uint64_t generation;
    char region[CLUSTER_REGION_SIZE];
    uint64_t epoch;                  /* the master of shards[i] gets the config epoch `epoch + 1 + i` */
    struct activation_shard *shards; /* owned */
    size_t shard_count, shard_capacity;
};

/* Appends an asynchronous shard without slots. The result is valid until the next call. */
struct activation_shard *activation_add(struct activation *a, const char *shard, const char *master);

/* Frees the shards and zeroes the struct. */
void activation_fini(struct activation *a);

/* NULL if there is none. */
const struct activation_shard *activation_find_shard(const struct activation *a, const char *shard);
const struct activation_shard *activation_find_master(const struct activation *a, const char *master);

void activation_print(const struct activation *a, struct buf *out);

/* Reads outside bytes. False if they are not the text of a valid activation; then *out is unchanged. */
bool activation_parse(struct slice text, struct activation *out) WARN_UNUSED;

#endif
