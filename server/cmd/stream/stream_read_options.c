/*
 * stream_read_options.c - parses the options of XREAD and XREADGROUP, with the error replies of Redis.
 */
#include "server/cmd/stream/stream_read_options.h"

#include "server/cmd/common/args.h"
#include "server/run/registry.h"

static enum err read_streams(struct call *c, size_t at, struct stream_read_options *r)
{
    size_t words = c->argc - at - 1;

    r->streams_at = at + 1;
    r->streams = words / 2;
    if (words % 2 != 0)
        return reply_error(c, "ERR Unbalanced '%s' list of streams: for each stream key an ID or '%s' must be specified.", c->command->name,
                           r->grouped ? ">" : "$");
    return OK;
}

enum err stream_read_options_parse(struct call *c, bool grouped, struct stream_read_options *r)
{
    size_t i = 1;

    *r = (struct stream_read_options){.grouped = grouped};
    for (; i < c->argc && r->streams_at == 0; i++) {
        size_t more = c->argc - i - 1;
        int64_t number;

        if (keyword_is(c->argv[i], "BLOCK") && more > 0) {
            TRY(arg_at_least(c, ++i, INT64_MIN, "timeout is not an integer or out of range", &number));
            if (number < 0)
                return reply_error(c, "ERR timeout is negative");
            r->blocks = true;
            r->block_ms = number;
        } else if (keyword_is(c->argv[i], "COUNT") && more > 0) {
            TRY(arg_i64(c, ++i, &number));
            r->count = number > 0 ? (uint64_t)number : 0;
        } else if (keyword_is(c->argv[i], "STREAMS") && more > 0) {
            TRY(read_streams(c, i, r));
        } else if (keyword_is(c->argv[i], "GROUP") && more > 1) {
            if (!grouped)
                return reply_error(c, "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.");
            r->group_at = i + 1;
            i += 2;
        } else if (keyword_is(c->argv[i], "NOACK")) {
            if (!grouped)
                return reply_error(c, "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.");
            r->noack = true;
        } else if (keyword_is(c->argv[i], "CLAIM") && more > 0) {
            if (!grouped)
                return reply_error(c, "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.");
            TRY(arg_at_least(c, ++i, INT64_MIN, "min-idle-time is not an integer or out of range", &r->claim_idle_ms));
            if (r->claim_idle_ms < 0)
                return reply_error(c, "ERR min-idle-time must be a positive integer");
            r->claims = true;
        } else {
            return reply_syntax(c);
        }
    }
    if (r->streams_at == 0)
        return reply_syntax(c);
    if (grouped && r->group_at == 0)
        return reply_error(c, "ERR Missing GROUP option for XREADGROUP");
    return OK;
}
