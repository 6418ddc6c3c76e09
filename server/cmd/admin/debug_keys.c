/*
 * debug_keys.c - the subcommands of DEBUG that look at keys or create them.
 *
 * They use transactions of their own, one key at a time. Inside EXEC or a script they use that transaction, which holds all slots.
 */
#include "server/cmd/admin/debug_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/set/object/usage.h"
#include "engine/set/set.h"
#include "engine/set/txn/bounds.h"
#include "engine/type/keyspace.h"
#include "engine/type/string/string.h"
#include "server/cmd/admin/digest.h"
#include "server/cmd/common/args.h"
#include "server/node/node.h"
#include "server/run/execute.h"
#include "server/run/session.h"

enum { KEYS_PAGE = 1000, POPULATE_MAX = 100000000 };

/* ---- Looking at keys ---- */

static struct txn *txn_make(struct call *c)
{
    uint64_t seed;
    struct txn *t;

    if (txn_is_open(c->executor->txn))
        return c->executor->txn;
    check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    t = txn_new(node_set(c->node), seed);
    check(t != NULL);
    return t;
}

/* expired: keys that have expired and are still there are seen, too. */
static enum err txn_open(struct call *c, struct txn *t, unsigned db, struct slice key, bool expired)
{
    struct txn_options options = {.now_ms = node_now(c->node), .db = db, .may_wait = true, .keep_expired = true, .timeless = expired};
    slot_t slot = hash_slot(key);

    if (t != c->executor->txn)
        return txn_begin(t, &slot, 1, &options);
    txn_select(t, db);
    return OK;
}

static void txn_close(struct call *c, struct txn *t)
{
    if (t != c->executor->txn) {
        txn_end(t);
        return;
    }
    txn_command_end(t, (struct slice){0}, NULL, 0);
    txn_release_loaded(t);
}

static void txn_drop(struct call *c, struct txn *t)
{
    if (t != c->executor->txn)
        txn_free(t);
}

static void object_text(struct call *c, const struct obj *o)
{
    static const char *const forms[] = {"plain", "packed", "big"};
    uint64_t size = o->form == OBJ_BIG ? obj_count(o) : o->value_size;
    unsigned now_s = (unsigned)(node_now(c->node) / 1000);
    char text[320];

    snprintf(text, sizeof text,
             "Value at:%p refcount:%lld encoding:%s serializedlength:%llu lru:%u lru_seconds_idle:%u form:%s count:%llu "
             "slot:%u last_change:%llu",
             (const void *)o, (long long)keyspace_references(o), keyspace_encoding(o), (unsigned long long)size, o->usage >> 8,
             usage_idle_s(o->usage, now_s), o->form <= OBJ_BIG ? forms[o->form] : "?", (unsigned long long)obj_count(o), o->slot,
             (unsigned long long)o->last_change);
    (void)reply_status(c, text);
}

enum err debug_object(struct call *c) /* DEBUG OBJECT key */
{
    struct txn *t = txn_make(c);
    struct obj *o;
    enum err e = txn_open(c, t, session_db(c->session), c->argv[2], true);

    if (e == OK) {
        e = txn_peek(t, c->argv[2], &o);
        if (e == OK)
            object_text(c, o);
        txn_close(c, t);
    }
    txn_drop(c, t);
    return e == ERR_NOT_FOUND ? ERR_NO_KEY : e;
}

/* ---- Fingerprints ---- */

/* Added to *out. */
static enum err key_digest(struct call *c, struct txn *t, unsigned db, struct slice key, struct digest *out)
{
    struct obj *o;
    enum err e;

    TRY(txn_open(c, t, db, key, false));
    buf_clear(c->scratch);
    e = txn_peek(t, key, &o);
    if (e == OK)
        e = digest_value(t, o, c->scratch, out);
    txn_close(c, t);
    return e;
}

struct names {
    struct buf bytes; /* the names, one behind the other */
    size_t *ends;
    size_t count, capacity;
};

static void name_add(void *context, const struct obj *o)
{
    struct names *n = context;

    ALLOC_GROW(n->ends, n->count, n->capacity, KEYS_PAGE);
    buf_append_slice(&n->bytes, obj_key(o));
    n->ends[n->count++] = n->bytes.size;
}

static enum err page_digest(struct call *c, struct txn *t, unsigned db, const struct names *n, struct digest *sum)
{
    for (size_t i = 0; i < n->count; i++) {
        size_t begin = i > 0 ? n->ends[i - 1] : 0;
        struct slice key = slice_of(n->bytes.data + begin, n->ends[i] - begin);
        struct digest d = {{0}};
        enum err e;

        digest_mix(&d, key);
        e = key_digest(c, t, db, key, &d);
        if (e == ERR_NOT_FOUND)
            continue; /* it went away meanwhile */
        TRY(e);
        digest_add(sum, slice_of(d.bytes, DIGEST_BYTES));
    }
    return OK;
}

static enum err database_digest(struct call *c, struct txn *t, unsigned db, struct digest *sum)
{
    const struct digest before = *sum;
    struct names n = {{0}, NULL, 0, 0};
    uint64_t cursor = 0;
    enum err e;

    digest_mix_number(sum, db);
    do {
        n.count = 0;
        buf_clear(&n.bytes);
        e = set_scan(node_set(c->node), db, SLOTS, cursor, KEYS_PAGE, node_now(c->node), name_add, &n, &cursor);
        if (e == OK)
            e = page_digest(c, t, db, &n, sum);
    } while (e == OK && cursor != 0);
    if (set_keys(node_set(c->node), db) == 0) /* the scan has waited for a FLUSHDB, and an empty database does not count */
        *sum = before;
    buf_free(&n.bytes);
    free(n.ends);
    return e;
}

enum err debug_digest(struct call *c) /* DEBUG DIGEST */
{
    struct txn *t = txn_make(c);
    struct digest sum = {{0}};
    struct buf text = {0};
    enum err e = OK;

    for (unsigned db = 0; db < node_databases(c->node) && e == OK; db++)
        if (set_keys(node_set(c->node), db) > 0)
            e = database_digest(c, t, db, &sum);
    txn_drop(c, t);
    TRY(e);
    digest_text(&sum, &text);
    buf_append_byte(&text, 0);
    (void)reply_status(c, (const char *)text.data);
    buf_free(&text);
    return OK;
}

enum err debug_digest_value(struct call *c) /* DEBUG DIGEST-VALUE key [key ...] */
{
    struct txn *t = txn_make(c);
    size_t mark = reply_mark(c);
    enum err e = OK;

    (void)reply_array(c, c->argc - 2);
    for (size_t i = 2; i < c->argc && e == OK; i++) {
        struct digest d = {{0}};

        e = key_digest(c, t, session_db(c->session), c->argv[i], &d);
        if (e == ERR_NOT_FOUND)
            e = OK;
        buf_clear(c->scratch);
        digest_text(&d, c->scratch);
        buf_append_byte(c->scratch, 0);
        (void)reply_status(c, (const char *)c->scratch->data);
    }
    txn_drop(c, t);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

/* ---- POPULATE ---- */

static enum err populate_one(struct call *c, struct txn *t, struct slice key, struct slice value)
{
    struct slice words[] = {SLICE_LITERAL("SET"), key, value};
    struct obj *o;
    lsn_t end = 0;
    enum err e;

    TRY(txn_open(c, t, session_db(c->session), key, false));
    e = txn_peek(t, key, &o);
    if (e == ERR_NOT_FOUND) {
        e = string_store(t, key, value, NULL);
        if (e == OK) {
            txn_command_end(t, (struct slice){0}, words, 3);
            if (t != c->executor->txn)
                e = txn_commit(t, &end);
            call_wait_for(c, end);
        }
    }
    txn_close(c, t);
    return e;
}

enum err debug_populate(struct call *c) /* DEBUG POPULATE count [prefix] [size] */
{
    struct slice prefix = c->argc > 3 ? c->argv[3] : SLICE_LITERAL("key");
    struct buf key = {0}, value = {0};
    int64_t count, size = 0;
    struct txn *t;
    enum err e = OK;

    if (node_is_replica(c->node))
        return reply_error(c, "READONLY You can't write against a read only replica.");
    if (!num_parse_i64(c->argv[2], &count) || count < 0 || count > POPULATE_MAX)
        return reply_error(c, "ERR value is out of range, must be positive");
    if (c->argc > 4 && (!num_parse_i64(c->argv[4], &size) || size < 0 || size > (int64_t)STRING_BYTES_MAX))
        return reply_error(c, "ERR value is out of range, must be positive");
    t = txn_make(c);
    for (int64_t i = 0; i < count && e == OK; i++) {
        buf_clear(&key);
        buf_clear(&value);
        buf_append_format(&key, "%.*s:%lld", (int)prefix.size, (const char *)prefix.data, (long long)i);
        buf_append_format(&value, "value:%lld", (long long)i);
        if (size > 0) {
            if ((size_t)size > value.size)
                memset(buf_reserve(&value, (size_t)size - value.size), 0, (size_t)size - value.size);
            value.size = (size_t)size;
        }
        e = populate_one(c, t, buf_slice(&key), buf_slice(&value));
    }
    txn_drop(c, t);
    buf_free(&key);
    buf_free(&value);
    TRY(e);
    return reply_ok(c);
}
