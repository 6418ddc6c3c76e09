/*
 * scan_page.c - a page is collected in the call's scratch, since the cursor is written in front of it.
 */
#include "server/cmd/common/scan_page.h"

#include "base/glob.h"
#include "engine/type/keyspace.h"
#include "server/cmd/common/args.h"

enum { COUNT_DEFAULT = 10 };

enum err scan_page_begin(struct call *c, size_t first, unsigned takes, struct scan_page *p)
{
    *p = (struct scan_page){.call = c, .slot = SLOTS, .count = COUNT_DEFAULT};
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
        } else if (slice_is(c->argv[i], "TYPE") && more && (takes & SCAN_TAKES_TYPE) != 0) {
            p->type = c->argv[++i];
        } else if ((slice_is(c->argv[i], "NOVALUES") && (takes & SCAN_TAKES_NOVALUES) != 0) ||
                   (slice_is(c->argv[i], "NOSCORES") && (takes & SCAN_TAKES_NOSCORES) != 0)) {
            p->no_values = true;
        } else if (slice_is(c->argv[i], "SLOT") && more && (takes & SCAN_TAKES_SLOT) != 0) {
            if (p->slot != SLOTS)
                return reply_error(c, "ERR SLOT option can only be specified once");
            TRY(arg_slot(c, ++i, &p->slot));
        } else {
            return reply_syntax(c);
        }
    }
    return OK;
}

void scan_page_add(struct scan_page *p, struct slice word)
{
    buf_append(p->call->scratch, &word.size, sizeof word.size);
    buf_append_slice(p->call->scratch, word);
    p->words++;
}

bool scan_page_matches(const struct scan_page *p, struct slice name)
{
    return p->pattern.data == NULL || glob_match(p->pattern, name, false);
}

enum err scan_page_reply(struct scan_page *p, struct slice next)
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

void scan_page_key(void *context, const struct obj *o)
{
    struct scan_page *p = context;

    p->seen++;
    if (o->expire_ms != 0 && o->expire_ms <= p->now_ms) {
        struct slice key = obj_key(o);

        buf_append(&p->expired, &key.size, sizeof key.size);
        buf_append_slice(&p->expired, key);
        return;
    }
    if (p->type.data != NULL && !slice_is(p->type, keyspace_type_name(o->type)))
        return;
    if (scan_page_matches(p, obj_key(o)))
        scan_page_add(p, obj_key(o));
}
