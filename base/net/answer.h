/*
 * answer.h - a server's reply (RESP2) as a tree, parsed from whatever brings bytes.
 */
#ifndef CAIRN_BASE_NET_ANSWER_H
#define CAIRN_BASE_NET_ANSWER_H

#include "base/buf.h"
#include "base/err.h"

enum { ANSWER_DEPTH_MAX = 8, ANSWER_LINE_MAX = 64 << 10, ANSWER_ITEMS_MAX = 1 << 24 };
#define ANSWER_BULK_MAX (INT64_C(4) << 30)

enum answer_kind { ANSWER_STATUS, ANSWER_ERROR, ANSWER_NUMBER, ANSWER_BULK, ANSWER_ARRAY, ANSWER_NULL };

struct answer {
    enum answer_kind kind;
    int64_t number;
    struct buf text;     /* STATUS, ERROR, BULK; a zero byte follows that does not count */
    struct answer *items; /* ARRAY */
    size_t count;
};

/* Where replies come from: `in` holds bytes from `at` on; more appends some, or fails. */
struct answer_source {
    struct buf in;
    size_t at;
    enum err (*more)(void *context, struct buf *in);
    void *context;
};

/* The next reply; the caller frees it. ERR_PROTOCOL: it is none, or beyond the limits above; or the error of more. */
enum err answer_read(struct answer_source *s, struct answer *out) WARN_UNUSED;
void answer_free(struct answer *r); /* leaves an empty one */

static inline const char *answer_text(const struct answer *r) /* "" of what has none */
{
    return r->text.data != NULL ? (const char *)r->text.data : "";
}

/* The value behind a name in an array of pairs; NULL: there is none. */
const struct answer *answer_field(const struct answer *r, const char *name);

/* The text after "name:" in a reply to INFO, up to the end of the reply; "" if there is no such field. */
const char *answer_info(const struct answer *r, const char *name);
bool answer_info_is(const struct answer *r, const char *name, const char *value);
long long answer_info_number(const struct answer *r, const char *name); /* 0 if there is no such field */

#endif
