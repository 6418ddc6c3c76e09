/*
 * attempt_message.c - the text of a message is a list of words, with "-" for an empty one. Later versions may append words.
 *
 *     generation:coordinator type round timeout offset master
 *
 * A report continues with:
 *
 *     obstacle flags promised region-size epoch map-digest offset origin copy min-copies shard master hears undecided record holdings
 */
#include "cluster/region/attempt_message.h"

#include "base/num.h"
#include "cluster/region/promotion.h"

static void put_number(struct buf *out, uint64_t number)
{
    buf_append_format(out, " %llu", (unsigned long long)number);
}

static void put_id(struct buf *out, const char *id)
{
    buf_append_format(out, " %s", id[0] != '\0' ? id : "-");
}

void attempt_id_print(const struct attempt_id *id, struct buf *out)
{
    buf_append_format(out, "%llu:%s", (unsigned long long)id->generation, id->coordinator);
}

static void put_report(struct buf *out, const struct attempt_report *r)
{
    const uint64_t numbers[] = {r->obstacle,   r->flags,  r->promised, r->region_size, r->epoch,
                                r->map_digest, r->offset, r->origin,   r->copy,        r->min_copies};

    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        put_number(out, numbers[i]);
    put_id(out, r->shard);
    put_id(out, r->master);
    put_id(out, r->hears);
    put_id(out, r->undecided);
    buf_append_byte(out, ' ');
    if (r->record.term != 0)
        sync_record_print(&r->record, out);
    else
        buf_append_byte(out, '-');
    buf_append_byte(out, ' ');
    holdings_print(&r->holdings, out);
}

void attempt_message_print(const struct attempt_message *m, const struct attempt_report *report, struct buf *out)
{
    attempt_id_print(&m->id, out);
    put_number(out, m->type);
    put_number(out, m->round);
    put_number(out, m->timeout_ms);
    put_number(out, m->offset);
    put_id(out, m->master);
    if (m->type == ATTEMPT_REPORT)
        put_report(out, report);
}

static bool read_id(struct slice word, char out[CLUSTER_ID_SIZE + 1])
{
    if (word.size != CLUSTER_ID_SIZE)
        return false;
    memcpy(out, word.data, CLUSTER_ID_SIZE);
    out[CLUSTER_ID_SIZE] = '\0';
    return codec_id_valid(out);
}

static bool take_number(struct slice *text, uint64_t max, uint64_t *out)
{
    return num_parse_u64(slice_take(text, ' '), out) && *out <= max;
}

static bool take_id(struct slice *text, char out[CLUSTER_ID_SIZE + 1])
{
    const struct slice word = slice_take(text, ' ');

    return slice_is(word, "-") || read_id(word, out);
}

bool attempt_id_parse(struct slice text, struct attempt_id *out)
{
    return num_parse_u64(slice_take(&text, ':'), &out->generation) && out->generation <= CODEC_GENERATION_MAX &&
           read_id(text, out->coordinator);
}

static bool take_report(struct slice *text, struct attempt_report *r)
{
    struct slice record;
    uint64_t obstacle;

    memset(r, 0, sizeof *r);
    if (!take_number(text, OBSTACLES - 1, &obstacle) || !take_number(text, UINT64_MAX, &r->flags) ||
        !take_number(text, CODEC_GENERATION_MAX, &r->promised) || !take_number(text, NODES_MAX, &r->region_size) ||
        !take_number(text, CODEC_EPOCH_MAX, &r->epoch) || !take_number(text, UINT64_MAX, &r->map_digest) ||
        !take_number(text, UINT64_MAX, &r->offset) || !take_number(text, UINT64_MAX, &r->origin) ||
        !take_number(text, UINT64_MAX, &r->copy) || !take_number(text, SYNC_MEMBERS_MAX, &r->min_copies))
        return false;
    r->obstacle = (enum obstacle)obstacle;
    if (!read_id(slice_take(text, ' '), r->shard) || !take_id(text, r->master) || !take_id(text, r->hears) || !take_id(text, r->undecided))
        return false;
    record = slice_take(text, ' ');
    return (slice_is(record, "-") || sync_record_parse(record, &r->record)) && holdings_parse(slice_take(text, ' '), &r->holdings);
}

bool attempt_message_parse(struct slice text, struct attempt_message *m, struct attempt_report *report)
{
    uint64_t type;

    *m = (struct attempt_message){0};
    if (!attempt_id_parse(slice_take(&text, ' '), &m->id) || !take_number(&text, ATTEMPT_MESSAGE_TYPES - 1, &type) ||
        !take_number(&text, UINT64_MAX, &m->round) || !take_number(&text, PROMOTION_TIMEOUT_MAX_MS, &m->timeout_ms) ||
        !take_number(&text, UINT64_MAX, &m->offset) || !take_id(&text, m->master))
        return false;
    m->type = (enum attempt_message_type)type;
    return m->type != ATTEMPT_REPORT || take_report(&text, report);
}
