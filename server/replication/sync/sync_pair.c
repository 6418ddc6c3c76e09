/*
 * sync_pair.c - the rules of an in-sync set without witnesses. The record names its master as the only witness.
 */
#include "server/replication/sync/sync_pair.h"

#include <string.h>

/* The other server may have taken the next term in a FAILOVER that this one has not heard of. A reset must outrank that term too. */
enum { RESET_LEAP = 2 };

/* ---- The text ---- */

void sync_pair_print(const struct sync_pair *p, struct buf *out)
{
    buf_append_format(out, "node %s\nrecord ", p->self.node);
    sync_record_print(&p->record, out);
    buf_append_byte(out, '\n');
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static struct slice take_word(struct slice *text)
{
    size_t from = 0, to;
    struct slice word;

    while (from < text->size && is_blank(text->data[from]))
        from++;
    for (to = from; to < text->size && !is_blank(text->data[to]);)
        to++;
    if (to == 0)
        return *text;
    word = slice_of(text->data + from, to - from);
    *text = slice_of(text->data + to, text->size - to);
    return word;
}

bool sync_pair_parse(struct slice text, struct sync_pair *p)
{
    struct sync_member self;
    struct sync_record record;

    if (!slice_is(take_word(&text), "node") || !sync_member_set(&self, take_word(&text), p->self.copy) ||
        !slice_is(take_word(&text), "record") || !sync_record_parse(take_word(&text), &record) || take_word(&text).size > 0)
        return false;
    p->self = self;
    p->record = record;
    return true;
}

/* ---- The view ---- */

bool sync_pair_is_on(const struct sync_pair *p)
{
    return p->record.mark != SYNC_OFF;
}

bool sync_pair_has_term(const struct sync_pair *p)
{
    return sync_pair_is_on(p) && p->is_master && sync_member_equal(&p->record.members[0], &p->self);
}

void sync_pair_view(const struct sync_pair *p, struct sync_view *out)
{
    *out = (struct sync_view){.state = p->record.mark, .self = p->self, .promise = p->record.term, .record = p->record};
    out->member = sync_record_has(&p->record, &p->self);
    out->turned_off = !sync_pair_is_on(p) && p->is_master;
    if (!sync_pair_has_term(p))
        return;
    out->term = p->record.term;
    out->leading = true;
    out->enough_copies = p->record.member_count >= p->min_copies;
    out->witnesses_reachable = 1;
    for (unsigned i = 1; i < p->record.member_count; i++)
        out->waits[out->wait_count++] = p->record.members[i];
}

/* ---- Changes ---- */

/* A new term in which this node is the master and the only member. */
static void begin_alone(struct sync_pair *p, enum sync_state mark, uint64_t leap)
{
    const struct sync_record old = p->record;

    sync_record_init(&p->record, old.shard, old.origin, &p->self);
    p->record.term = old.term + leap;
    p->record.mark = mark;
}

static void finish_starting(struct sync_pair *p)
{
    if (sync_pair_has_term(p) && p->record.mark == SYNC_STARTING && p->record.member_count >= p->min_copies) {
        p->record.mark = SYNC_ON;
        p->record.serial++;
    }
}

void sync_pair_turn_on(struct sync_pair *p, const char *shard, uint64_t origin)
{
    if (p->record.term == 0)
        sync_record_init(&p->record, shard, origin, &p->self);
    else
        begin_alone(p, SYNC_STARTING, 1);
    finish_starting(p);
}

void sync_pair_set_min_copies(struct sync_pair *p, unsigned min_copies)
{
    p->min_copies = min_copies;
    finish_starting(p);
}

const char *sync_pair_take_over(struct sync_pair *p)
{
    const struct sync_member former = p->record.members[0];

    if (!sync_record_has(&p->record, &p->self))
        return "not in the in-sync set";
    begin_alone(p, p->record.mark, 1);
    if (strcmp(former.node, p->self.node) != 0)
        (void)sync_record_add(&p->record, &former);
    return NULL;
}

static const char *join(struct sync_pair *p, const struct sync_event *event)
{
    if (!sync_pair_has_term(p) || event->term != p->record.term)
        return "the term has ended";
    if (sync_record_has(&p->record, &event->member))
        return NULL;
    if (!sync_record_add(&p->record, &event->member))
        return "the in-sync set is full";
    p->record.serial++;
    finish_starting(p);
    return NULL;
}

static const char *follow(struct sync_pair *p, const struct sync_record *record, bool operator_chose)
{
    bool same_set = record != NULL && sync_record_same_set(&p->record, record);

    if (sync_pair_is_on(p) && same_set && record->term < p->record.term)
        return "the master has been replaced: its term is older than this node's. Make that server a replica of the current master";
    if (sync_pair_is_on(p) && !same_set && !operator_chose && sync_record_has(&p->record, &p->self))
        return "the master does not belong to this node's in-sync set, so this replica keeps its data. REPLICAOF NO ONE makes it the "
               "master; REPLICAOF host port discards the data";
    if (record != NULL)
        p->record = *record;
    else
        p->record.mark = SYNC_OFF;
    return NULL;
}

static const char *turn_off(struct sync_pair *p)
{
    if (!sync_pair_is_on(p) || !p->is_master)
        return NULL;
    if (!sync_pair_has_term(p))
        return "this server has no term; send it SYNCSET RESET first, or make it a replica of the current master";
    p->record.mark = SYNC_OFF;
    p->record.serial++;
    return NULL;
}

const char *sync_pair_step(struct sync_pair *p, const struct sync_event *event, bool operator_chose)
{
    switch (event->type) {
    case SYNC_EVENT_ANNOUNCE:
        if (strcmp(event->member.node, p->self.node) == 0)
            return "the replica has the same node id as its master; delete the file syncset from the copied data directory";
        return sync_pair_is_on(p) && p->is_master && !sync_pair_has_term(p) ? "NOTERM This server has no term" : NULL;
    case SYNC_EVENT_READY:
        return join(p, event);
    case SYNC_EVENT_RECORD:
        return p->is_master ? "this server is a master now" : follow(p, event->record, operator_chose);
    case SYNC_EVENT_TURN_OFF:
        return turn_off(p);
    case SYNC_EVENT_RESET:
        if (!sync_pair_is_on(p))
            return "synchronous replication is off";
        begin_alone(p, p->record.mark, RESET_LEAP);
        return NULL;
    case SYNC_EVENT_DROP:
        break;
    }
    return "only SYNCSET RESET removes members outside a cluster";
}
