/*
 * witness.c - the table of promises and records, and the answers to SYNC_ASK and SYNC_STORE.
 *
 * (1) Promise and record of a set only grow, and are durable before an answer tells of them.
 * (2) A term is promised to one candidate at most. Only that candidate gets the same answer again, and only until a restart.
 * (3) Every node answers, whether the record lists it as a witness or not. The sender decides whose answers count.
 * (4) An entry stays as long as any node of its shard is known, because such a node may hold an old record that lists this witness.
 */
#include "cluster/sync/witness.h"

#include "base/alloc.h"
#include "base/num.h"
#include "cluster/bus/message.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/identity/witness_recovery.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"

#include <stdlib.h>

enum {
    SWEEP_TICKS = 100,
    KEEP_MS = 10 * BLACKLIST_TTL_MS, /* a forgotten node that is still alive has come back long before */
};

/* ---- The table ---- */

/* The place of the record's set, or entry_count. */
static size_t index_of(const struct cluster *c, const struct sync_record *record)
{
    size_t at = 0;

    while (at < c->sync->entry_count && !sync_record_same_set(&c->sync->entries[at]->record, record))
        at++;
    return at;
}

static struct sync_entry *find(const struct cluster *c, const struct sync_record *record)
{
    size_t at = index_of(c, record);

    return at < c->sync->entry_count ? c->sync->entries[at] : NULL;
}

static void remove_at(struct cluster *c, size_t at)
{
    struct sync_core *s = c->sync;

    free(s->entries[at]);
    s->entry_count--;
    memmove((void *)(s->entries + at), (void *)(s->entries + at + 1), (s->entry_count - at) * sizeof *s->entries);
    cluster_changed(c);
}

/* The oldest entry that may make way in a full table, or entry_count if there is none. */
static size_t oldest_off(const struct cluster *c)
{
    size_t at = 0;

    while (at < c->sync->entry_count && (c->sync->entries[at] == c->sync->own || c->sync->entries[at]->record.mark != SYNC_OFF))
        at++;
    return at;
}

bool witness_has_room(const struct cluster *c)
{
    return c->sync->entry_count < WITNESS_ENTRIES_MAX || oldest_off(c) < c->sync->entry_count;
}

struct sync_entry *witness_entry(struct cluster *c, const struct sync_record *record)
{
    struct sync_core *s = c->sync;
    struct sync_entry *e, **entries;
    size_t at = index_of(c, record);

    if (at < s->entry_count)
        return s->entries[at];
    if (!witness_has_room(c))
        return NULL;
    if (s->entry_count == WITNESS_ENTRIES_MAX)
        remove_at(c, oldest_off(c));
    e = xmalloc(sizeof *e);
    entries = xrealloc((void *)s->entries, (s->entry_count + 1) * sizeof *entries);
    *e = (struct sync_entry){.promise = record->term, .record = *record, .known_at = c->now};
    entries[s->entry_count++] = e;
    s->entries = entries;
    cluster_changed_durable(c);
    return e;
}

bool witness_knows_of_set(const struct cluster *c, const char *shard)
{
    for (size_t i = 0; i < c->sync->entry_count; i++)
        if (sync_record_is_on(&c->sync->entries[i]->record) && strcmp(c->sync->entries[i]->record.shard, shard) == 0)
            return true;
    return false;
}

void witness_learn(struct cluster *c, struct sync_entry *e, uint64_t promise, const struct sync_record *record)
{
    uint64_t old_term = e->record.term;
    bool newer = record != NULL && sync_record_compare(record, &e->record) > 0;

    if (!newer && promise <= e->promise)
        return;
    if (newer && node_is_standby(c->myself) && sync_region_is_ahead(c, record)) /* it must not lead or stand without the activation */
        return;
    if (newer)
        e->record = *record;
    if (promise < e->record.term)
        promise = e->record.term;
    if (promise > e->promise) {
        e->promise = promise;
        e->promised_to[0] = '\0';
    }
    cluster_changed_durable(c);
    if (e == c->sync->own)
        term_on_news(c, e->record.term > old_term);
}

void witness_clear(struct cluster *c)
{
    for (size_t i = 0; i < c->sync->entry_count; i++)
        free(c->sync->entries[i]);
    free((void *)c->sync->entries);
    c->sync->entries = NULL;
    c->sync->entry_count = 0;
    c->sync->own = NULL;
}

void witness_forget_others(struct cluster *c)
{
    for (size_t i = c->sync->entry_count; i-- > 0;)
        if (c->sync->entries[i] != c->sync->own)
            remove_at(c, i);
}

void witness_start(struct cluster *c)
{
    for (size_t i = 0; i < c->sync->entry_count; i++)
        c->sync->entries[i]->known_at = c->now;
}

static bool knows_shard(const struct cluster *c, const char *shard)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (strcmp(c->nodes[i]->shard_id, shard) == 0)
            return true;
    return false;
}

void witness_tick(struct cluster *c)
{
    if (c->ticks % SWEEP_TICKS != 0)
        return;
    for (size_t i = c->sync->entry_count; i-- > 0;) {
        struct sync_entry *e = c->sync->entries[i];

        /* A node that is alone after CLUSTER RESET SOFT has kept its id, and may meet its old cluster again. */
        if (e == c->sync->own || c->node_count == 1 || knows_shard(c, e->record.shard))
            e->known_at = c->now;
        else if (c->now - e->known_at > KEEP_MS)
            remove_at(c, i);
    }
}

/* ---- Requests ---- */

/* Whether the sender's master is gone. The header names it, because this node may never have heard of it, or may have forgotten it. */
static enum codec_verdict on_probe(const struct cluster *c, const struct codec_header *h)
{
    const struct node *master = node_find(c, h->master);
    bool gone = master == NULL || (node_is(master, NODE_PFAIL | NODE_FAIL) && !round_reaches(c, master));

    return h->master[0] != '\0' && gone ? CODEC_VERDICT_ACCEPTED : CODEC_VERDICT_REFUSED;
}

/* Rule 5. */
static enum codec_verdict on_ask(struct cluster *c, const struct node *candidate, const struct codec_sync *request)
{
    struct sync_entry *e = request->term > request->record.term ? witness_entry(c, &request->record) : NULL;

    if (e == NULL)
        return CODEC_VERDICT_REFUSED;
    if (request->term == e->promise && strcmp(e->promised_to, candidate->id) == 0)
        return CODEC_VERDICT_ACCEPTED;
    if (request->term <= e->promise ||
        (sync_record_compare(&request->record, &e->record) < 0 && !sync_has_bug(c, SYNC_BUG_OLD_RECORD_WINS)))
        return CODEC_VERDICT_REFUSED;
    witness_learn(c, e, request->term, &request->record);
    memcpy(e->promised_to, candidate->id, sizeof e->promised_to);
    if (e == c->sync->own)
        term_yield(c, c->config.node_timeout_ms);
    action_log(c, LOG_NOTICE, "Promised term %llu of shard %s to %s", (unsigned long long)request->term, e->record.shard, candidate->id);
    return CODEC_VERDICT_ACCEPTED;
}

/* Rule 6. */
static enum codec_verdict on_store(struct cluster *c, const struct node *sender, const struct sync_record *record)
{
    struct sync_entry *e;

    if (sender == c->myself->master)
        (void)sync_adopt(c, record); /* if it refuses, this node is still a witness like any other */
    else
        sync_on_foreign_record(c, sender, record);
    e = witness_entry(c, record);
    if (e == NULL || (record->term < e->promise && !sync_has_bug(c, SYNC_BUG_STORE_OLD_TERM)))
        return CODEC_VERDICT_REFUSED;
    witness_learn(c, e, 0, record);
    return e == c->sync->own ? CODEC_VERDICT_ADOPTED : CODEC_VERDICT_ACCEPTED;
}

static void forget_by_bug(struct cluster *c, const struct sync_entry *e)
{
    for (size_t i = 0; i < c->sync->entry_count; i++)
        if (c->sync->entries[i] == e && e != c->sync->own && !sync_record_has_witness(&e->record, c->myself->id)) {
            remove_at(c, i);
            return;
        }
}

void witness_on_request(struct cluster *c, struct node *sender, struct link *l, const struct codec_header *h,
                        const struct codec_sync *request)
{
    struct codec_sync answer = {.request = request->request};
    const struct sync_entry *e;

    if (request->record.term == 0 || (c->yielded && h->type == CODEC_SYNC_ASK && request->term != 0))
        return;
    if ((h->type == CODEC_SYNC_STORE || request->term != 0) &&
        (diagnosis_skips_record(c, &request->record) || !witness_recovery_allows(c, &request->record)))
        return;
    if (h->type == CODEC_SYNC_STORE)
        answer.verdict = on_store(c, sender, &request->record);
    else
        answer.verdict = request->term == 0 ? on_probe(c, h) : on_ask(c, sender, request);
    e = find(c, &request->record);
    if (e != NULL) {
        answer.term = e->promise;
        answer.record = e->record;
    }
    /* The sender acts on what the answer tells, which would hide these two planted bugs. */
    if (sync_has_bug(c, SYNC_BUG_OLD_RECORD_WINS))
        answer.record = request->record;
    if (sync_has_bug(c, SYNC_BUG_STORE_OLD_TERM) && request->term == 0)
        answer.term = answer.record.term;
    message_send_sync(c, l, CODEC_SYNC_ANSWER, &answer);
    if (sync_has_bug(c, SYNC_BUG_WITNESS_FORGETS))
        forget_by_bug(c, e);
}

/* ---- nodes.conf ---- */

void witness_print(const struct cluster *c, struct buf *out)
{
    if (c->sync->salt != 0)
        buf_append_format(out, " syncSalt %llu", (unsigned long long)c->sync->salt);
    for (size_t i = 0; i < c->sync->entry_count; i++) {
        const struct sync_entry *e = c->sync->entries[i];

        buf_append_format(out, "%s%s%llu/", i == 0 ? " syncRecords " : ",", e == c->sync->own ? "*" : "",
                          (unsigned long long)(sync_has_bug(c, SYNC_BUG_PROMISE_VOLATILE) ? e->record.term : e->promise));
        sync_record_print(&e->record, out);
    }
}

static bool parse_entry(struct cluster *c, struct slice text)
{
    bool own = text.size > 0 && text.data[0] == '*';
    const uint8_t *start = text.data + own, *end = text.data + text.size, *slash = memchr(start, '/', (size_t)(end - start));
    struct sync_record record;
    struct sync_entry *e;
    uint64_t promise;

    if (slash == NULL || !num_parse_u64(slice_of(start, (size_t)(slash - start)), &promise) ||
        !sync_record_parse(slice_of(slash + 1, (size_t)(end - slash - 1)), &record))
        return false;
    if (promise < record.term || promise > SYNC_TERM_MAX || index_of(c, &record) < c->sync->entry_count || (own && c->sync->own != NULL) ||
        c->sync->entry_count == WITNESS_ENTRIES_MAX)
        return false;
    e = witness_entry(c, &record);
    e->promise = promise;
    if (own)
        c->sync->own = e;
    return true;
}

bool witness_parse(struct cluster *c, struct slice text)
{
    size_t start = 0;

    for (size_t i = 0; i <= text.size; i++) {
        if (i < text.size && text.data[i] != ',')
            continue;
        if (i == start || !parse_entry(c, slice_of(text.data + start, i - start)))
            return false;
        start = i + 1;
    }
    return true;
}
