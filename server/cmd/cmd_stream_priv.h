/*
 * cmd_stream_priv.h - what the files of the stream commands ask of each other.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_PRIV_H
#define CAIRN_SERVER_CMD_CMD_STREAM_PRIV_H

#include "engine/type/stream.h"
#include "engine/type/stream_group.h"
#include "server/cmd/args.h"

/* An id as text; missing_seq for "ms" alone. Else an error reply. */
static inline enum err arg_stream_id(struct call *c, size_t i, uint64_t missing_seq, struct stream_id *out)
{
    if (stream_id_parse(c->argv[i], missing_seq, out))
        return OK;
    return reply_error(c, "ERR Invalid stream ID specified as stream command argument");
}

/* The error for wrong words after a subcommand of XGROUP or XINFO. */
static inline enum err reply_stream_usage(struct call *c, const char *command)
{
    return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.", (int)c->argv[1].size,
                       (const char *)c->argv[1].data, command);
}

/* One end of a range: "-", "+", "(id". */
enum err cmd_stream_bound(struct call *c, size_t i, bool start, struct stream_id *out);

/* KEEPREF, DELREF, ACKED; false: another word. */
bool cmd_stream_rule(struct slice word, enum stream_refs_rule *out);

/* Creates a consumer, saves its group, and logs XGROUP CREATECONSUMER. The caller logs the consumer's times and reports the event. */
void cmd_stream_consumer_create(struct call *c, struct obj *o, struct stream_group *g, struct slice name, struct stream_consumer *out);

void reply_stream_id(struct call *c, struct stream_id id);

/* [id, [field, value ...]] */
void reply_stream_entry(struct call *c, struct stream_id id, struct slice run);

/* The entry that a walk stands on and those behind it, at most `count` in all if that is not 0. The others as below. */
enum err reply_stream_walk(struct call *c, struct stream_walk *w, uint64_t count, struct buf *ids);

/* Entries of a range; count 0: all. ids, if not NULL, gets those that were shown. Rows are read: see reply_take_back. */
enum err reply_stream_range(struct call *c, struct obj *o, struct stream_id from, struct stream_id to, bool reverse, uint64_t count,
                            struct buf *ids);

#endif
