/*
 * cmd_scan.c - SCAN, HSCAN, SSCAN.
 */
#include "server/cmd/keys/cmd_scan.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "base/num.h"
#include "engine/set/set.h"
#include "engine/set/slot/scan.h"
#include "engine/type/common/element_scan.h"
#include "server/cmd/common/scan_page.h"
#include "server/node/node.h"
#include "server/run/execute.h"
#include "server/run/reply.h"
#include "server/run/session.h"

enum { CURSOR_TEXT_MAX = 40 };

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

static enum err page_reply(struct scan_page *p, uint64_t next)
{
    char text[NUM_TEXT_MAX];

    return scan_page_reply(p, slice_of(text, num_format_u64(text, next)));
}

/* ---- Elements ---- */

static void element_each(void *context, struct slice name, struct slice value)
{
    struct scan_page *p = context;
    char text[NUM_TEXT_MAX];
    double score = 0;

    if (!scan_page_matches(p, name))
        return;
    scan_page_add(p, name);
    if (p->scores) {
        if (value.size == sizeof score)
            memcpy(&score, value.data, sizeof score);
        scan_page_add(p, slice_of(text, num_format_double(text, score)));
    } else if (!p->no_values) {
        scan_page_add(p, value);
    }
}

enum err cmd_scan_elements(struct call *c, enum obj_type type)
{
    uint64_t cursor, next;
    struct scan_page p = {.call = c};
    struct obj *o;
    enum err e;

    if (!cursor_parse(c->argv[2], &cursor))
        return reply_error(c, "ERR invalid cursor");
    e = txn_read(c->txn, c->argv[1], type, &o);
    if (e == ERR_NOT_FOUND)
        return page_reply(&p, 0);
    TRY(e);
    TRY(scan_page_begin(c, 3, type == OBJ_HASH ? SCAN_TAKES_NOVALUES : type == OBJ_ZSET ? SCAN_TAKES_NOSCORES : 0, &p));
    p.scores = type == OBJ_ZSET && !p.no_values;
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

/* Who walks over keys that have expired takes them along, as in Redis. */
static enum err expired_remove(struct scan_page *p)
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
    struct scan_page p;
    struct scan_request request = {.db = session_db(c->session), .context = &p, .each = scan_page_key}; /* expired keys come too */
    enum err e;

    if (!cursor_parse(c->argv[1], &cursor))
        return reply_error(c, "ERR invalid cursor");
    TRY(scan_page_begin(c, 2, SCAN_TAKES_TYPE, &p));
    p.now_ms = execute_now(c->executor);
    request.pattern = p.pattern;
    request.count = p.count;
    e = scan_matching(node_set(c->node), &request, cursor, &next);
    if (e == OK)
        e = expired_remove(&p);
    buf_free(&p.expired);
    return e == OK ? page_reply(&p, next) : e;
}

static const struct command_binding rows[] = {
    {"hscan", hscan, ACCESS_ANY},
    {"sscan", sscan, ACCESS_ANY},
    {"scan", scan, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_WALKS | COMMAND_WALKS_ALL},
};
const struct command_table cmd_scan_table = COMMAND_TABLE(rows);
