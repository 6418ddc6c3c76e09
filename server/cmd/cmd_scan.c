/*
 * cmd_scan.c - the SCAN family. A page is collected in the call's scratch, since the cursor is written in front of it.
 */
#include "server/cmd/cmd_scan.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "base/glob.h"
#include "base/num.h"
#include "cluster/routing.h"
#include "engine/set/set.h"
#include "engine/type/element_scan.h"
#include "engine/type/keyspace.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/args.h"
#include "server/cmd/cluster_cursor.h"
#include "server/cmd/cmd_cluster_priv.h"
#include "server/node/node.h"
#include "server/run/execute.h"
#include "server/run/session.h"

enum { COUNT_DEFAULT = 10, CURSOR_TEXT_MAX = 40 };

enum { TAKES_TYPE = 1, TAKES_NOVALUES = 2, TAKES_SLOT = 4 }; /* options beside MATCH and COUNT */

struct page {
    struct call *call;
    struct slice pattern; /* data NULL: everything matches */
    struct slice type;    /* data NULL: any */
    int64_t slot;         /* SLOTS: any */
    uint64_t count, seen; /* keys to look at, and looked at */
    bool no_values, scores;
    size_t words;
    msec_t now_ms;        /* keys: those whose time has come are collected in `expired` instead */
    struct buf expired;   /* size, bytes; size, bytes ... */
};

/* What strtoull reads up to the end or a zero byte, as in Redis: signs, leading zeros and no digits at all included. */
static bool cursor_parse(struct slice text, uint64_t *out)
{
    char copy[CURSOR_TEXT_MAX], *end;

    if (text.size >= sizeof copy)
        return false;
    if (text.size > 0)
        memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    if (isspace((unsigned char)copy[0]))
        return false;
    errno = 0;
    *out = strtoull(copy, &end, 10);
    return *end == '\0' && errno != ERANGE;
}

/* The options from word `first` on. */
static enum err options_parse(struct call *c, size_t first, unsigned takes, struct page *p)
{
    *p = (struct page){.call = c, .slot = SLOTS, .count = COUNT_DEFAULT};
    for (size_t i = first; i < c->argc; i++) {
        bool more = i + 1 < c->argc;
        int64_t count;

        if (slice_is(c->argv[i], "COUNT") && more) {
            TRY(arg_i64(c, ++i, &count));
            if (count < 1)
                return reply_syntax(c);
            p->count = (uint64_t)count;
        } else if (slice_is(c->argv[i], "MATCH") && more) {
            p->pattern = c->argv[++i];
            if (slice_equal(p->pattern, SLICE_LITERAL("*")))
                p->pattern.data = NULL;
        } else if (slice_is(c->argv[i], "TYPE") && more && (takes & TAKES_TYPE) != 0) {
            p->type = c->argv[++i];
        } else if (slice_is(c->argv[i], "NOVALUES") && (takes & TAKES_NOVALUES) != 0) {
            p->no_values = true;
        } else if (slice_is(c->argv[i], "SLOT") && more && (takes & TAKES_SLOT) != 0) {
            if (p->slot != SLOTS)
                return reply_error(c, "ERR SLOT option can only be specified once");
            TRY(arg_slot(c, ++i, &p->slot));
        } else {
            return reply_syntax(c);
        }
    }
    return OK;
}

static void word_add(struct page *p, struct slice word)
{
    buf_append(p->call->scratch, &word.size, sizeof word.size);
    buf_append_slice(p->call->scratch, word);
    p->words++;
}

static bool matches(const struct page *p, struct slice name)
{
    return p->pattern.data == NULL || glob_match(p->pattern, name, false);
}

static enum err page_reply_at(struct page *p, struct slice next)
{
    struct call *c = p->call;
    const uint8_t *at = c->scratch->data;

    (void)reply_array(c, 2);
    (void)reply_bulk(c, next);
    (void)reply_array(c, p->words);
    for (size_t i = 0; i < p->words; i++) {
        size_t size;

        memcpy(&size, at, sizeof size);
        (void)reply_bulk(c, slice_of(at + sizeof size, size));
        at += sizeof size + size;
    }
    return OK;
}

static enum err page_reply(struct page *p, uint64_t next)
{
    char text[NUM_TEXT_MAX];

    return page_reply_at(p, slice_of(text, num_format_u64(text, next)));
}

/* ---- Elements ---- */

static void element_each(void *context, struct slice name, struct slice value)
{
    struct page *p = context;
    char text[NUM_TEXT_MAX];
    double score = 0;

    if (!matches(p, name))
        return;
    word_add(p, name);
    if (p->scores) {
        if (value.size == sizeof score)
            memcpy(&score, value.data, sizeof score);
        word_add(p, slice_of(text, num_format_double(text, score)));
    } else if (!p->no_values) {
        word_add(p, value);
    }
}

enum err cmd_scan_elements(struct call *c, enum obj_type type)
{
    uint64_t cursor, next;
    struct page p = {.call = c};
    struct obj *o;
    enum err e;

    if (!cursor_parse(c->argv[2], &cursor))
        return reply_error(c, "ERR invalid cursor");
    e = txn_read(c->txn, c->argv[1], type, &o);
    if (e == ERR_NOT_FOUND)
        return page_reply(&p, 0);
    TRY(e);
    TRY(options_parse(c, 3, type == OBJ_HASH ? TAKES_NOVALUES : 0, &p));
    p.scores = type == OBJ_ZSET;
    p.no_values |= type == OBJ_SET;
    TRY(element_scan(c->txn, o, cursor, p.count, element_each, &p, &next));
    return page_reply(&p, next);
}

static enum err hscan(struct call *c) /* HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES] */
{
    return cmd_scan_elements(c, OBJ_HASH);
}

static enum err sscan(struct call *c) /* SSCAN key cursor [MATCH pattern] [COUNT count] */
{
    return cmd_scan_elements(c, OBJ_SET);
}

/* ---- Keys ---- */

static void key_each(void *context, const struct obj *o)
{
    struct page *p = context;

    p->seen++;
    if (o->expire_ms != 0 && o->expire_ms <= p->now_ms) {
        struct slice key = obj_key(o);

        buf_append(&p->expired, &key.size, sizeof key.size);
        buf_append_slice(&p->expired, key);
        return;
    }
    if (p->type.data != NULL && !slice_is(p->type, keyspace_type_name(o->type)))
        return;
    if (matches(p, obj_key(o)))
        word_add(p, obj_key(o));
}

/* Who walks over keys that have expired takes them along, as in Redis. */
static enum err expired_remove(struct page *p)
{
    struct call *c = p->call;
    enum err e = OK;

    for (size_t at = 0, size; at < p->expired.size && e == OK; at += sizeof size + size) {
        memcpy(&size, p->expired.data + at, sizeof size);
        e = execute_expire(c->executor, session_db(c->session), slice_of(p->expired.data + at + sizeof size, size));
        if (e == ERR_NOT_FOUND)
            e = OK;
    }
    buf_free(&p->expired);
    return e;
}

static enum err scan(struct call *c) /* SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] */
{
    uint64_t cursor, next;
    struct page p;
    enum err e;

    if (!cursor_parse(c->argv[1], &cursor))
        return reply_error(c, "ERR invalid cursor");
    TRY(options_parse(c, 2, TAKES_TYPE, &p));
    p.now_ms = node_now(c->node);
    /* 0: expired keys come too */
    e = set_scan(node_set(c->node), session_db(c->session), SLOTS, cursor, p.count, 0, key_each, &p, &next);
    if (e == OK)
        e = expired_remove(&p);
    buf_free(&p.expired);
    return e == OK ? page_reply(&p, next) : e;
}

/* ---- Keys of the cluster ---- */

/* Whether all keys of the slot are on this node. */
static bool is_whole_here(struct call *c, unsigned slot)
{
    const struct cluster_map *map = cluster_service_map(service(c));
    bool whole = routing_in_my_shard(map, (slot_t)slot) && map->migrating[slot] == ROUTING_NOBODY;

    cluster_service_map_done(service(c));
    return whole;
}

/* Fills the page from this node's slots up to `last`, and moves the cursor. What was read of a slot that left meanwhile is dropped. */
static enum err cluster_page(struct page *p, unsigned last, struct cluster_cursor *at)
{
    struct call *c = p->call;
    msec_t now_ms = node_now(c->node);

    if (!is_whole_here(c, at->slot))
        return reply_error(c, "TRYAGAIN Slot %u is being migrated", at->slot);
    do {
        size_t words = p->words;
        uint64_t next;

        TRY(set_scan(node_set(c->node), 0, at->slot, at->position, p->count - p->seen, now_ms, key_each, p, &next));
        if (!is_whole_here(c, at->slot)) {
            p->words = words;
            break;
        }
        *at = (struct cluster_cursor){at->slot + (next == 0), next};
    } while (at->position == 0 && at->slot <= last && p->seen < p->count && is_whole_here(c, at->slot));
    return OK;
}

static enum err clusterscan(struct call *c) /* CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot] */
{
    char text[CLUSTER_CURSOR_TEXT_MAX];
    bool begins = slice_is(c->argv[1], "0");
    struct cluster_cursor at = {0};
    unsigned first = 0, last = SLOTS - 1, matching;
    struct page p;

    NEEDS_CLUSTER(c);
    TRY(options_parse(c, 2, TAKES_TYPE | TAKES_SLOT, &p));
    if (!begins && !cluster_cursor_parse(c->argv[1], &at))
        return reply_error(c, "ERR Invalid cursor");
    if (p.slot != SLOTS && !begins && at.slot != p.slot)
        return reply_error(c, "ERR Cursor slot mismatch with SLOT argument");
    if (p.slot != SLOTS)
        first = last = (unsigned)p.slot;
    matching = p.pattern.data != NULL ? cluster_cursor_slot_of(p.pattern) : SLOTS;
    if (matching != SLOTS) {
        first = matching > first ? matching : first;
        last = matching < last ? matching : last;
    }
    if (begins || at.slot < first) /* the next call is routed there */
        at = (struct cluster_cursor){.slot = first};
    else if (at.slot <= last)
        TRY(cluster_page(&p, last, &at));
    if (at.slot > last)
        at.slot = SLOTS;
    return page_reply_at(&p, cluster_cursor_format(at, text));
}

static const struct command_binding rows[] = {
    {"clusterscan", clusterscan, WAITS},
    {"hscan", hscan, 0},
    {"sscan", sscan, 0},
    {"scan", scan, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_COLD_EXEC},
};
const struct command_table cmd_scan_table = COMMAND_TABLE(rows);
