/*
 * cmd_stream_priv.h - what the files of the stream commands ask of each other.
 */
#ifndef CAIRN_SERVER_CMD_STREAM_CMD_STREAM_PRIV_H
#define CAIRN_SERVER_CMD_STREAM_CMD_STREAM_PRIV_H

#include "engine/type/stream/stream.h"
#include "engine/type/stream/stream_group.h"
#include "engine/type/stream/stream_idmp.h"
#include "server/cmd/common/args.h"
#include "server/run/session.h"

/* Whether the command comes from a log: this node's own, a master's stream, or an append-only file that is being imported. */
static inline bool cmd_stream_from_log(const struct call *c)
{
    return txn_is_replay(c->txn) || c->session->is_primary;
}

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

/* Finds the stream of argument 1, to read or to change it, and the group of argument 2. Replies with NOGROUP if either is missing. */
enum err cmd_stream_find_group(struct call *c, bool writes, struct obj **o, struct stream_group *g);

/* Creates a consumer, saves its group, and logs XGROUP CREATECONSUMER. The caller logs the consumer's times and reports the event. */
void cmd_stream_consumer_create(struct call *c, struct obj *o, struct stream_group *g, struct slice name, struct stream_consumer *out);

/* The option IDMP or IDMPAUTO of an XADD. Zeroed: it has none. */
struct idempotent {
    bool given, stored; /* stored: the stream has settings of its own */
    struct stream_idmp_record record;
    struct stream_idmp_row settings;
    uint8_t derived[STREAM_IDMP_AUTO_BYTES];
};

/* Reads the option at word *i, whose arguments are there, and moves *i to the last of them. */
enum err cmd_stream_idmp_parse(struct call *c, size_t *i, struct idempotent *m);
/* OK: the message is a duplicate of m->record.id. ERR_NOT_FOUND: it is new. o may be NULL; the fields begin at word fields_at. */
enum err cmd_stream_idmp_find(struct call *c, struct obj *o, size_t fields_at, struct idempotent *m);
/* After that: counts the duplicate, or records the entry that the message became. Both log what they do. */
void cmd_stream_idmp_duplicate(struct call *c, struct obj *o, struct idempotent *m);
enum err cmd_stream_idmp_add(struct call *c, struct obj *o, struct stream_id id, struct idempotent *m);

void reply_stream_id(struct call *c, struct stream_id id);

/* [field, value ...] */
void reply_stream_fields(struct call *c, struct slice run);

/* [id, [field, value ...]] */
void reply_stream_entry(struct call *c, struct stream_id id, struct slice run);

/* The entry that a walk stands on and those behind it, at most `count` in all if that is not 0. The others as below. */
enum err reply_stream_walk(struct call *c, struct stream_walk *w, uint64_t count, struct buf *ids);

/* Entries of a range; count 0: all. ids, if not NULL, gets those that were shown. Rows are read: see reply_take_back. */
enum err reply_stream_range(struct call *c, struct obj *o, struct stream_id from, struct stream_id to, bool reverse, uint64_t count,
                            struct buf *ids);

#endif
