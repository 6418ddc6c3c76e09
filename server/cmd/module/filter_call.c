/*
 * filter_call.c - see filter_call.h.
 */
#include "server/cmd/module/filter_call.h"

#include "engine/type/filter/filter.h"
#include "server/node/node.h"
#include "server/run/session.h"

struct dialect filter_call_defaults(const struct call *c)
{
    if (c->session->dialect != NULL)
        return *c->session->dialect;
    return session_rebuilds(c->session) ? dialect_standard : dialect_configured(node_config(c->node), JSON_DIALECT_REDIS);
}

bool filter_call_created(struct call *c, struct obj *o, const struct dialect *defaults)
{
    c->session->dialect_notes |= DIALECT_USED_FILTER_DEFAULTS;
    if (dialect_same_filters(defaults, &dialect_standard))
        return false;
    TXN_EFFECT(c->txn, o, slice_str(filter_kind_of(o->type)->load_command), obj_key(o), SLICE_LITERAL("1"), filter_head(o));
    return true;
}

bool filter_call_is_option(const struct call *c, size_t word, const char *option, size_t letters)
{
    struct slice text = c->argv[word];

    if (session_rebuilds(c->session))
        return text.size >= letters && strncasecmp((const char *)text.data, option, letters) == 0;
    return slice_is(text, option);
}
