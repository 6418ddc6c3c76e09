/*
 * cmd_sort.c - SORT key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC|DESC] [ALPHA]
 * [STORE destination], and SORT_RO without STORE.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "engine/type/sort.h"
#include "server/acl/acl.h"
#include "server/cmd/common/args.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/element_limit.h"
#include "server/run/session.h"

struct request {
    struct sort_options options;
    struct slice *gets; /* owned */
    struct slice store; /* data NULL: none */
};

/* Patterns name keys that nobody can check beforehand. */
static bool may_follow_patterns(const struct call *c)
{
    return acl_reads_all_keys(node_acl(c->node), c->session, c->command, c->argv, c->argc);
}

/* In a cluster a pattern must name keys of the sorted key's slot, which is locked: its hash tag must be complete before the "*". */
static enum err check_slot(struct call *c, const char *option, struct slice pattern)
{
    const uint8_t *star = pattern.size > 0 ? memchr(pattern.data, '*', pattern.size) : NULL;
    struct slice fixed = star != NULL ? slice_of(pattern.data, (size_t)(star - pattern.data)) : pattern;
    const uint8_t *open = fixed.size > 0 ? memchr(fixed.data, '{', fixed.size) : NULL;
    const uint8_t *close = open != NULL ? memchr(open, '}', fixed.size - (size_t)(open - fixed.data)) : NULL;
    bool has_tag = close != NULL && close > open + 1;

    if (!node_is_cluster(c->node) || ((star == NULL || has_tag) && hash_slot(fixed) == hash_slot(c->argv[1])))
        return OK;
    return reply_error(c, "ERR %s option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.",
                       option);
}

static enum err parse_by(struct call *c, size_t i, struct request *r)
{
    bool varies = sort_pattern_varies(&r->options, c->argv[i]);

    r->options.unsorted |= !varies;
    r->options.by = c->argv[i];
    if (varies)
        TRY(check_slot(c, "BY", c->argv[i]));
    if (varies && !may_follow_patterns(c))
        return reply_error(c, "ERR BY option of SORT denied due to insufficient ACL permissions.");
    return OK;
}

static enum err parse_get(struct call *c, size_t i, struct request *r)
{
    if (!keyword_is(c->argv[i], "#"))
        TRY(check_slot(c, "GET", c->argv[i]));
    if (!may_follow_patterns(c))
        return reply_error(c, "ERR GET option of SORT denied due to insufficient ACL permissions.");
    if (r->gets == NULL) {
        r->gets = xmalloc(c->argc * sizeof *r->gets);
        r->options.gets = r->gets;
    }
    r->gets[r->options.get_count++] = c->argv[i];
    return OK;
}

static enum err parse(struct call *c, bool may_store, struct request *r)
{
    for (size_t i = 2; i < c->argc; i++) {
        size_t left = c->argc - i - 1;
        struct slice word = c->argv[i];

        if (keyword_is(word, "ASC")) {
            r->options.descending = false;
        } else if (keyword_is(word, "DESC")) {
            r->options.descending = true;
        } else if (keyword_is(word, "ALPHA")) {
            r->options.alpha = true;
        } else if (keyword_is(word, "LIMIT") && left >= 2) {
            TRY(arg_i64(c, i + 1, &r->options.offset));
            TRY(arg_i64(c, i + 2, &r->options.limit));
            i += 2;
        } else if (keyword_is(word, "STORE") && left >= 1 && may_store) {
            r->store = c->argv[++i];
        } else if (keyword_is(word, "BY") && left >= 1) {
            TRY(parse_by(c, ++i, r));
        } else if (keyword_is(word, "GET") && left >= 1) {
            TRY(parse_get(c, ++i, r));
        } else {
            return reply_syntax(c);
        }
    }
    r->options.deterministic = r->store.data != NULL || c->session->in_script;
    return OK;
}

/* GET makes elements of strings, which may be longer than an element may be. */
static enum err check_elements(struct call *c, const struct sort_result *result)
{
    struct element_sizes sizes = {0};

    for (size_t i = 0; i < result->count; i++)
        if (result->words[i].size > sizes.value_bytes)
            sizes.value_bytes = result->words[i].size;
    return element_limit_check(c, &sizes);
}

static enum err answer(struct call *c, const struct request *r, const struct sort_result *result)
{
    if (r->store.data != NULL) {
        if (r->options.get_count > 0)
            TRY(check_elements(c, result));
        TRY(sort_store(c->txn, r->store, result));
        return reply_int(c, (int64_t)result->count);
    }
    (void)reply_array(c, result->count);
    for (size_t i = 0; i < result->count; i++) {
        if (result->words[i].missing)
            (void)reply_null(c);
        else
            (void)reply_bulk(c, sort_result_at(result, i));
    }
    return OK;
}

static enum err run(struct call *c, bool may_store)
{
    struct request r = {.options = {.limit = -1, .from_master = session_rebuilds(c->session)}};
    struct sort_result result = {0};
    enum err e = parse(c, may_store, &r);

    if (e == OK)
        e = sort_run(c->txn, c->argv[1], &r.options, &result);
    if (e == OK)
        e = answer(c, &r, &result);
    else if (e == ERR_NOT_FLOAT)
        e = reply_error(c, "ERR One or more scores can't be converted into double");
    sort_result_free(&result);
    free(r.gets);
    return e;
}

static enum err sort(struct call *c) /* SORT key [...] [STORE destination] */
{
    return run(c, true);
}

static enum err sort_ro(struct call *c) /* SORT_RO key [...] */
{
    return run(c, false);
}

static const struct command_binding rows[] = {
    {"sort", sort, ACCESS_ANY | COMMAND_ALL_SLOTS},
    {"sort_ro", sort_ro, ACCESS_ANY | COMMAND_ALL_SLOTS},
};
const struct command_table cmd_sort_table = COMMAND_TABLE(rows);
