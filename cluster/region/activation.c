/*
 * activation.c - builds, prints and parses an activation. Nothing here needs a struct cluster.
 */
#include "cluster/region/activation.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"
#include "cluster/model/ranges.h"

struct activation_shard *activation_add(struct activation *a, const char *shard, const char *master)
{
    struct activation_shard *s;

    ALLOC_GROW(a->shards, a->shard_count, a->shard_capacity, 4);
    s = &a->shards[a->shard_count++];
    *s = (struct activation_shard){0};
    memcpy(s->id, shard, CLUSTER_ID_SIZE);
    memcpy(s->master, master, CLUSTER_ID_SIZE);
    return s;
}

void activation_fini(struct activation *a)
{
    free(a->shards);
    *a = (struct activation){0};
}

const struct activation_shard *activation_find_shard(const struct activation *a, const char *shard)
{
    for (size_t i = 0; i < a->shard_count; i++)
        if (strcmp(a->shards[i].id, shard) == 0)
            return &a->shards[i];
    return NULL;
}

const struct activation_shard *activation_find_master(const struct activation *a, const char *master)
{
    for (size_t i = 0; i < a->shard_count; i++)
        if (strcmp(a->shards[i].master, master) == 0)
            return &a->shards[i];
    return NULL;
}

void activation_print(const struct activation *a, struct buf *out)
{
    buf_append_format(out, "%" PRIu64 ":%s:%" PRIu64, a->generation, a->region, a->epoch);
    for (size_t i = 0; i < a->shard_count; i++) {
        const struct activation_shard *s = &a->shards[i];

        buf_append_format(out, ";%s:%s:%" PRIu64 ":%" PRIu64 ":", s->id, s->master, s->origin, s->copy);
        ranges_print(s->slots, out);
    }
}

/* ---- Parsing ---- */

/* Moves the text before the next separator from *rest to *part. Without a separator it moves everything, and returns false. */
static bool cut(struct slice *rest, char separator, struct slice *part)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, separator, rest->size) : NULL;

    *part = end != NULL ? slice_of(rest->data, (size_t)(end - rest->data)) : *rest;
    *rest = end != NULL ? slice_of(end + 1, rest->size - part->size - 1) : (struct slice){0};
    return end != NULL;
}

static bool cut_number(struct slice *rest, uint64_t *out)
{
    struct slice part;

    return cut(rest, ':', &part) && num_parse_u64(part, out);
}

/* `out` has `size` zeroed bytes. */
static bool cut_text(struct slice *rest, size_t size, char *out)
{
    struct slice part;

    if (!cut(rest, ':', &part) || part.size == 0 || part.size >= size)
        return false;
    memcpy(out, part.data, part.size);
    return strlen(out) == part.size;
}

static bool parse_head(struct slice text, struct activation *a)
{
    return cut_number(&text, &a->generation) && a->generation > 0 && a->generation <= CODEC_GENERATION_MAX &&
           cut_text(&text, sizeof a->region, a->region) && codec_region_valid(a->region) && num_parse_u64(text, &a->epoch) &&
           a->epoch <= CODEC_EPOCH_MAX - ACTIVATION_SHARDS_MAX;
}

static bool parse_shard(struct slice text, uint8_t taken[SLOT_BYTES], struct activation *a)
{
    char id[CLUSTER_ID_SIZE + 1] = "", master[CLUSTER_ID_SIZE + 1] = "";
    struct activation_shard *s;

    if (!cut_text(&text, sizeof id, id) || !cut_text(&text, sizeof master, master) || !codec_id_valid(id) || !codec_id_valid(master))
        return false;
    if (a->shard_count == ACTIVATION_SHARDS_MAX || activation_find_shard(a, id) != NULL || activation_find_master(a, master) != NULL)
        return false;
    s = activation_add(a, id, master);
    if (!cut_number(&text, &s->origin) || !cut_number(&text, &s->copy) || (text.size > 0 && !ranges_parse(text, s->slots)))
        return false;
    for (size_t i = 0; i < SLOT_BYTES; i++) {
        if ((taken[i] & s->slots[i]) != 0)
            return false;
        taken[i] |= s->slots[i];
    }
    return true;
}

bool activation_parse(struct slice text, struct activation *out)
{
    uint8_t taken[SLOT_BYTES] = {0};
    struct activation a = {0};
    struct slice part;
    bool has_more = cut(&text, ';', &part);
    bool is_valid = parse_head(part, &a) && has_more == (a.generation > 1);

    while (is_valid && has_more) {
        has_more = cut(&text, ';', &part);
        is_valid = parse_shard(part, taken, &a);
    }
    if (is_valid)
        *out = a;
    else
        activation_fini(&a);
    return is_valid;
}
