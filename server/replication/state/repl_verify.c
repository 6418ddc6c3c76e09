/*
 * repl_verify.c - the view, and sums over its keys.
 *
 * The sum of a key covers its name, type, expiry time and value, and does not depend on the form in which the value is stored. The sum of a
 * slot is the sum of those, modulo 2^64, so a slot can be read in several calls. Each call goes on where the last one stopped.
 */
#include "server/replication/state/repl_verify.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/num.h"
#include "base/words.h"
#include "engine/set/copy/view.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_walk.h"
#include "engine/type/stream/stream_part.h"
#include "server/replication/state/repl_state.h"
#include "server/run/call.h"

#define MARK_PREFIX "cairn-view "

enum { UNUSED_MS = 60000, PAGE_MS = 200, PAGE_KEYS = 10000, PAGE_BYTES = 4 << 20 };

struct repl_verify {
    atomic_uint replacing; /* threads that wait for the lock to replace the view */
    pthread_mutex_t lock;  /* of everything below; before slot locks */
    struct set_view *view; /* NULL: there is none */
    int64_t id;
    msec_t used_ms;
    struct hash_run *pieces;
    /* The walk that is under way */
    enum { WALK_NONE, WALK_SUMS, WALK_NAMES } walk;
    unsigned db;
    slot_t slot; /* of WALK_NAMES */
};

/* ---- The sum of a key ---- */

static void sum_mix(void *sum, struct slice bytes)
{
    *(uint64_t *)sum = hash_sum_two(slice_of(sum, sizeof(uint64_t)), bytes);
}

static void sum_add(void *sum, struct slice bytes)
{
    *(uint64_t *)sum += hash_sum(bytes);
}

static void sum_add_pair(void *sum, struct slice left, struct slice right)
{
    uint64_t pair = hash_sum(left);

    sum_mix(&pair, right);
    *(uint64_t *)sum += pair;
}

/* Times are left out: a consumer that only looks for new entries is seen by the master alone. */
static void sum_stream_state(uint64_t *sum, const struct value_part *part)
{
    struct stream_group_row group;
    struct stream_pending_row pending;
    struct stream_part_head whole;

    if (part->kind == STREAM_PART_HEAD && part->value.size == sizeof whole) {
        memcpy(&whole, part->value.data, sizeof whole);
        sum_mix(sum, slice_of(&whole.head.last, sizeof whole.head.last));
        sum_mix(sum, slice_of(&whole.head.deleted, sizeof whole.head.deleted));
        sum_mix(sum, slice_of(&whole.head.added, sizeof whole.head.added));
        sum_mix(sum, slice_of(&whole.count, sizeof whole.count));
    } else if (part->kind == STREAM_PART_GROUP && part->value.size == sizeof group) {
        memcpy(&group, part->value.data, sizeof group);
        sum_mix(sum, part->name);
        sum_mix(sum, slice_of(&group.last, sizeof group.last));
    } else if (part->kind == STREAM_PART_CONSUMER) {
        sum_mix(sum, part->name);
    } else if ((part->kind == STREAM_PART_GROUP_PENDING || part->kind == STREAM_PART_PENDING) && part->value.size == sizeof pending) {
        struct stream_id id = stream_id_of_name(part->name);

        memcpy(&pending, part->value.data, sizeof pending);
        sum_mix(sum, slice_of(&id, sizeof id));
        sum_mix(sum, slice_of(&pending.deliveries, sizeof pending.deliveries));
    }
}

static enum err key_sum(struct repl_verify *v, const struct set_view_key *key, uint64_t *out)
{
    uint64_t words[3] = {0, key->type == OBJ_HASH_TIMED ? OBJ_HASH : key->type, (uint64_t)key->expire_ms};
    const struct value_digest sink = {
        .sum = &words[0], .mix = sum_mix, .add = sum_add, .add_pair = sum_add_pair, .add_timed_pair = sum_add_pair};
    struct value_part part = {0};
    struct value_walk w;
    enum err e;

    TRY(value_walk_key(v->view, key, &w));
    while ((e = value_next(&w, &part)) == OK) {
        if (atomic_load_explicit(&v->replacing, memory_order_relaxed) > 0) {
            e = err_set(ERR_INVALID, "the view is being replaced by another one");
            break;
        }
        if (w.type->pieces)
            hash_run_add(v->pieces, part.name);
        else
            w.type->digest(&sink, &part);
        if (key->type == OBJ_STREAM)
            sum_stream_state(&words[2], &part);
        if (key->type == OBJ_HASH_TIMED && !isinf(part.score))
            sum_add_pair(&words[2], part.name, slice_of(&part.score, sizeof part.score));
    }
    if (w.type->pieces)
        words[0] = hash_run_end(v->pieces);
    value_walk_end(&w);
    *out = hash_sum_two(slice_of(words, sizeof words), key->name);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Opening and closing; under the lock ---- */

static void view_close(struct repl_verify *v)
{
    set_view_close(v->view);
    v->view = NULL;
    v->walk = WALK_NONE;
}

/* Interrupts the sum of a large key, for which replication must not wait. */
static void lock_to_replace(struct repl_verify *v)
{
    atomic_fetch_add(&v->replacing, 1);
    pthread_mutex_lock(&v->lock);
    atomic_fetch_sub(&v->replacing, 1);
}

struct marking {
    struct repl *repl;
    struct buf text;
    bool done;
};

static void mark_append(void *context)
{
    struct marking *m = context;
    struct repl *r = m->repl;

    pthread_mutex_lock(&r->role.publish_lock);
    m->done = repl_may_mark(r);
    if (m->done)
        (void)repl_append_mark(r, buf_slice(&m->text));
    pthread_mutex_unlock(&r->role.publish_lock);
}

static enum err begin(struct repl *r, struct call *c)
{
    struct repl_verify *v = r->verify;
    struct marking m = {.repl = r};
    char message[64];
    enum err e;

    if (node_is_replica(r->node))
        return reply_error(c, "ERR Only a master can begin a view");
    view_close(v);
    v->id = (int64_t)(repl_random() & INT64_MAX);
    snprintf(message, sizeof message, MARK_PREFIX "%" PRId64, v->id);
    WORDS_STR(&m.text, "PING", message);
    e = set_view_open_marked(node_set(r->node), &v->view, mark_append, &m);
    buf_free(&m.text);
    TRY(e);
    if (!m.done) {
        view_close(v);
        return reply_error(c, "TRYAGAIN Writes are paused, or this node has become a replica");
    }
    TRY(wal_write(r->wal));
    (void)reply_array(c, 2);
    (void)reply_int(c, v->id);
    return reply_int(c, (int64_t)set_view_lsn(v->view));
}

void repl_verify_note_ping(struct repl *r, struct slice message)
{
    const size_t size = strlen(MARK_PREFIX);
    struct repl_verify *v = r->verify;
    int64_t id;

    if (message.size <= size || memcmp(message.data, MARK_PREFIX, size) != 0 ||
        !num_parse_i64(slice_of(message.data + size, message.size - size), &id))
        return;
    lock_to_replace(v);
    view_close(v);
    v->id = id;
    if (set_view_open(node_set(r->node), &v->view) != OK)
        log_event(LOG_WARNING, "view_not_opened error=\"%s\"", err_text());
    v->used_ms = clock_steady_ms();
    pthread_mutex_unlock(&v->lock);
}

/* ---- Pages; under the lock ---- */

/* The next key of the walk and its sum. ERR_NOT_FOUND: the walk is over. */
static enum err next_key(struct repl_verify *v, struct set_view_key *key, uint64_t *sum)
{
    enum err e;

    while ((e = set_view_next(v->view, key)) == ERR_NOT_FOUND && v->walk == WALK_SUMS && v->db + 1 < set_view_databases(v->view))
        set_view_seek(v->view, ++v->db, 0, SLOTS - 1);
    if (e == OK)
        e = key_sum(v, key, sum);
    if (e != OK)
        v->walk = WALK_NONE;
    return e;
}

struct row_of_page {
    int64_t db, slot, keys; /* of SUMS */
    uint64_t sum;
    size_t name_end; /* of NAMES */
};

struct page {
    struct buf rows, names;
    size_t count;
};

static void page_add(struct page *p, const struct repl_verify *v, const struct set_view_key *key, uint64_t sum)
{
    struct row_of_page *last = p->count > 0 ? (struct row_of_page *)p->rows.data + p->count - 1 : NULL;

    if (v->walk == WALK_SUMS && last != NULL && last->db == v->db && last->slot == key->slot) {
        last->keys++;
        last->sum += sum;
        return;
    }
    if (v->walk == WALK_NAMES)
        buf_append_slice(&p->names, key->name);
    buf_append(&p->rows, &(struct row_of_page){v->db, key->slot, 1, sum, p->names.size}, sizeof *last);
    p->count++;
}

static void page_reply(struct call *c, const struct page *p, bool names, bool more)
{
    const struct row_of_page *rows = (const struct row_of_page *)p->rows.data;

    (void)reply_array(c, 2);
    (void)reply_int(c, more);
    (void)reply_array(c, p->count);
    for (size_t i = 0, at = 0; i < p->count; at = rows[i++].name_end) {
        (void)reply_array(c, names ? 2 : 4);
        if (names) {
            (void)reply_bulk(c, rows[i].name_end > at ? slice_of(p->names.data + at, rows[i].name_end - at) : SLICE_LITERAL(""));
        } else {
            (void)reply_int(c, rows[i].db);
            (void)reply_int(c, rows[i].slot);
            (void)reply_int(c, rows[i].keys);
        }
        (void)reply_int(c, (int64_t)rows[i].sum);
    }
}

static enum err read_page(struct repl_verify *v, struct call *c)
{
    msec_t until_ms = clock_steady_ms() + PAGE_MS;
    bool names = v->walk == WALK_NAMES;
    struct page p = {0};
    enum err e;

    do {
        struct set_view_key key;
        uint64_t sum = 0;

        if ((e = next_key(v, &key, &sum)) == OK)
            page_add(&p, v, &key, sum);
    } while (e == OK && p.count < PAGE_KEYS && p.names.size < PAGE_BYTES && clock_steady_ms() < until_ms);
    if (e == OK || e == ERR_NOT_FOUND)
        page_reply(c, &p, names, e == OK);
    buf_free(&p.rows);
    buf_free(&p.names);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err sums(struct repl_verify *v, struct call *c)
{
    if (v->walk != WALK_SUMS) {
        v->walk = WALK_SUMS;
        v->db = 0;
        set_view_seek(v->view, 0, 0, SLOTS - 1);
    }
    return read_page(v, c);
}

static enum err names(struct repl_verify *v, struct call *c)
{
    int64_t db, slot;

    if (!num_parse_i64(c->argv[4], &db) || !num_parse_i64(c->argv[5], &slot) || db < 0 || db > UINT16_MAX || slot < 0 || slot >= SLOTS)
        return ERR_NOT_INTEGER;
    if (v->walk != WALK_NAMES || v->db != db || v->slot != slot) {
        v->walk = WALK_NAMES;
        v->db = (unsigned)db;
        v->slot = (slot_t)slot;
        set_view_seek(v->view, v->db, v->slot, v->slot);
    }
    return read_page(v, c);
}

/* ---- The command ---- */

static enum err run_command(struct repl *r, struct call *c)
{
    struct repl_verify *v = r->verify;
    const struct slice verb = c->argv[2];
    int64_t id = 0;
    bool exists;

    if (c->argc == 3 && slice_is(verb, "begin"))
        return begin(r, c);
    if (!(c->argc == 6 && slice_is(verb, "names")) &&
        !(c->argc == 4 && (slice_is(verb, "exists") || slice_is(verb, "sums") || slice_is(verb, "end"))))
        return reply_syntax(c);
    if (!num_parse_i64(c->argv[3], &id))
        return ERR_NOT_INTEGER;
    exists = v->view != NULL && v->id == id;
    if (slice_is(verb, "exists"))
        return reply_int(c, exists);
    if (!exists)
        return reply_error(c, "ERR No such view: it was ended, replaced by another one, or not used for a minute");
    if (!slice_is(verb, "end"))
        return slice_is(verb, "sums") ? sums(v, c) : names(v, c);
    view_close(v);
    return reply_ok(c);
}

enum err repl_verify_command(struct repl *r, struct call *c)
{
    enum err e;

    pthread_mutex_lock(&r->verify->lock);
    e = run_command(r, c);
    r->verify->used_ms = clock_steady_ms();
    pthread_mutex_unlock(&r->verify->lock);
    return e;
}

/* ---- Life ---- */

void repl_verify_tick(struct repl *r, msec_t now_ms)
{
    struct repl_verify *v = r->verify;

    if (pthread_mutex_trylock(&v->lock) != 0)
        return;
    if (v->view != NULL && now_ms - v->used_ms > UNUSED_MS)
        view_close(v);
    pthread_mutex_unlock(&v->lock);
}

void repl_verify_open(struct repl *r)
{
    r->verify = xcalloc(1, sizeof *r->verify);
    pthread_mutex_init(&r->verify->lock, NULL);
    r->verify->pieces = hash_run_new();
}

void repl_verify_close(struct repl *r)
{
    view_close(r->verify);
    hash_run_free(r->verify->pieces);
    pthread_mutex_destroy(&r->verify->lock);
    free(r->verify);
}
