/*
 * cmd_pubsub.c - channels, patterns and shard channels: subscribing, publishing, looking. The tables are in server/pubsub.
 *
 * A message reaches the subscribers of other nodes by the cluster bus; outside a cluster those of the replicas by the stream. Inside EXEC
 * or a script it is an output of the transaction: it is sent once, at the commit, and replicas get it in the frame with the data.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/glob.h"
#include "engine/set/txn/bounds.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/help.h"
#include "server/net/syncer.h"
#include "server/node/node.h"
#include "server/pubsub/pubsub.h"
#include "server/replication/repl.h"
#include "server/run/command.h"
#include "server/run/execute.h"
#include "server/run/session.h"

/* ---- Subscribing ---- */

/* One push for each name; name.data NULL: there was none to leave. */
static void reply_change(struct call *c, const char *what, enum channel_kind kind, struct slice name)
{
    struct session *s = c->session;

    (void)reply_push(c, 3);
    (void)reply_bulk_str(c, what);
    (void)(name.data != NULL ? reply_bulk(c, name) : reply_null(c));
    (void)reply_int(c, kind == CHANNEL_SHARD ? s->shard_subscriptions : s->subscriptions);
    s->pushed = !s->in_exec;
}

static enum err subscribe_to(struct call *c, const char *what, enum channel_kind kind)
{
    struct session *s = c->session;

    if (s->client == NULL || (s->in_exec && kind == CHANNEL_SHARD))
        return reply_error(c, "ERR %s isn't allowed for a DENY BLOCKING client", kind == CHANNEL_PLAIN     ? "SUBSCRIBE"
                                                                                 : kind == CHANNEL_PATTERN ? "PSUBSCRIBE"
                                                                                                           : "SSUBSCRIBE");
    for (size_t i = 1; i < c->argc; i++) {
        pubsub_subscribe(node_pubsub(c->node), s, kind, c->argv[i]);
        reply_change(c, what, kind, c->argv[i]);
    }
    return OK;
}

static enum err unsubscribe_from(struct call *c, const char *what, enum channel_kind kind)
{
    struct pubsub *p = node_pubsub(c->node);
    bool any = false;

    for (size_t i = 1; i < c->argc; i++) {
        pubsub_unsubscribe(p, c->session, kind, c->argv[i]);
        reply_change(c, what, kind, c->argv[i]);
    }
    while (c->argc == 1 && pubsub_first(p, c->session, kind, c->scratch)) {
        pubsub_unsubscribe(p, c->session, kind, buf_slice(c->scratch));
        reply_change(c, what, kind, c->scratch->size > 0 ? buf_slice(c->scratch) : SLICE_LITERAL(""));
        any = true;
    }
    if (c->argc == 1 && !any)
        reply_change(c, what, kind, (struct slice){0});
    return OK;
}

static enum err subscribe(struct call *c) /* SUBSCRIBE channel [channel ...] */
{
    return subscribe_to(c, "subscribe", CHANNEL_PLAIN);
}

static enum err psubscribe(struct call *c) /* PSUBSCRIBE pattern [pattern ...] */
{
    return subscribe_to(c, "psubscribe", CHANNEL_PATTERN);
}

static enum err ssubscribe(struct call *c) /* SSUBSCRIBE shardchannel [shardchannel ...] */
{
    return subscribe_to(c, "ssubscribe", CHANNEL_SHARD);
}

static enum err unsubscribe(struct call *c) /* UNSUBSCRIBE [channel ...] */
{
    return unsubscribe_from(c, "unsubscribe", CHANNEL_PLAIN);
}

static enum err punsubscribe(struct call *c) /* PUNSUBSCRIBE [pattern ...] */
{
    return unsubscribe_from(c, "punsubscribe", CHANNEL_PATTERN);
}

static enum err sunsubscribe(struct call *c) /* SUNSUBSCRIBE [shardchannel ...] */
{
    return unsubscribe_from(c, "sunsubscribe", CHANNEL_SHARD);
}

/* ---- Publishing ---- */

struct publication {
    struct txn_output output;
    struct node *node;
    enum channel_kind kind;
    bool local;  /* it came from the primary, or the node is loading: other nodes are not told */
    bool marked; /* the transaction's frame has it */
    size_t receivers;
    struct slice words[3];
    uint8_t bytes[]; /* of channel and text, where they have to be copied */
};

static void send_to_cluster(struct node *n, struct slice channel, struct slice text)
{
    cluster_service_publish(node_cluster(n), channel, text, false);
}

static void send_to_shard(struct node *n, struct slice channel, struct slice text)
{
    cluster_service_publish(node_cluster(n), channel, text, true);
}

/* Other nodes must not hear of a transaction that a crash or a failover could still undo. Later messages keep their order. */
static void send_to_bus(const struct publication *p, bool logged)
{
    syncer_send *send = p->kind == CHANNEL_SHARD ? send_to_shard : send_to_cluster;

    if (syncer_must_hold(p->node, logged))
        syncer_hold(p->node, p->words[1], p->words[2], send);
    else
        send(p->node, p->words[1], p->words[2]);
}

static void send_message(struct txn_output *output, bool logged)
{
    struct publication *p = (struct publication *)output;
    struct node *n = p->node;

    p->receivers = pubsub_publish(node_pubsub(n), p->kind, p->words[1], p->words[2]);
    if (p->local)
        return;
    if (node_cluster(n) != NULL)
        send_to_bus(p, logged);
    else if (node_replication(n) != NULL && !(logged && p->marked))
        repl_publish(node_replication(n), p->words, 3);
}

static void free_copy(struct txn_output *output)
{
    free(output);
}

static void send_copy(struct txn_output *output, bool logged)
{
    send_message(output, logged);
    free_copy(output);
}

static void publish_at_commit(struct txn *t, const struct publication *message)
{
    struct slice channel = message->words[1], text = message->words[2];
    struct publication *p = xmalloc(sizeof *p + channel.size + text.size);
    struct repl *repl = node_replication(message->node);

    *p = *message;
    p->output = (struct txn_output){send_copy, free_copy};
    p->words[1] = slice_of(memcpy(p->bytes, channel.data, channel.size), channel.size);
    p->words[2] = slice_of(memcpy(p->bytes + channel.size, text.data, text.size), text.size);
    p->marked = !p->local && !node_is_cluster(p->node) && repl != NULL && repl_takes_messages(repl);
    /* A replica whose effects differed from its master's would log both, which may not fit into one frame. */
    if (p->marked || (p->local && !node_loading(p->node, NULL)))
        txn_mark(t, p->words, 3);
    txn_add_output(t, &p->output);
    txn_hold(t, sizeof *p + channel.size + text.size);
}

static enum err publish_to(struct call *c, enum channel_kind kind)
{
    struct publication p = {.output.release = send_message, .node = c->node, .kind = kind,
                            .local = c->session->is_primary || node_loading(c->node, NULL),
                            .words = {slice_str(kind == CHANNEL_SHARD ? "SPUBLISH" : "PUBLISH"), c->argv[1], c->argv[2]}};

    if (txn_is_open(c->executor->txn)) {
        publish_at_commit(c->executor->txn, &p);
        return reply_int(c, (int64_t)pubsub_receivers(node_pubsub(c->node), kind, c->argv[1]));
    }
    set_release_output(node_set(c->node), &p.output);
    return reply_int(c, (int64_t)p.receivers);
}

static enum err publish(struct call *c) /* PUBLISH channel message */
{
    return publish_to(c, CHANNEL_PLAIN);
}

static enum err spublish(struct call *c) /* SPUBLISH shardchannel message */
{
    return publish_to(c, CHANNEL_SHARD);
}

/* ---- PUBSUB ---- */

struct listing {
    struct call *call;
    struct slice pattern; /* data NULL: all */
    size_t count;
};

static void list_one(void *context, struct slice name)
{
    struct listing *l = context;

    if (l->pattern.data != NULL && !glob_match(l->pattern, name, false))
        return;
    (void)reply_bulk(l->call, name);
    l->count++;
}

static enum err list(struct call *c, enum channel_kind kind)
{
    struct listing l = {.call = c, .pattern = c->argc == 3 ? c->argv[2] : (struct slice){0}};
    size_t mark;

    if (c->argc > 3)
        return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB HELP.",
                           (int)(c->argv[1].size < 128 ? c->argv[1].size : 128), (const char *)c->argv[1].data);
    mark = reply_defer(c);
    pubsub_list(node_pubsub(c->node), kind, list_one, &l);
    reply_defer_array(c, mark, l.count);
    return OK;
}

static enum err count(struct call *c, enum channel_kind kind)
{
    (void)reply_array(c, 2 * (c->argc - 2));
    for (size_t i = 2; i < c->argc; i++) {
        (void)reply_bulk(c, c->argv[i]);
        (void)reply_int(c, (int64_t)pubsub_subscribers(node_pubsub(c->node), kind, c->argv[i]));
    }
    return OK;
}

static enum err channels(struct call *c) /* PUBSUB CHANNELS [pattern] */
{
    return list(c, CHANNEL_PLAIN);
}

static enum err shardchannels(struct call *c) /* PUBSUB SHARDCHANNELS [pattern] */
{
    return list(c, CHANNEL_SHARD);
}

static enum err numsub(struct call *c) /* PUBSUB NUMSUB [channel ...] */
{
    return count(c, CHANNEL_PLAIN);
}

static enum err shardnumsub(struct call *c) /* PUBSUB SHARDNUMSUB [shardchannel ...] */
{
    return count(c, CHANNEL_SHARD);
}

static enum err numpat(struct call *c) /* PUBSUB NUMPAT */
{
    return reply_int(c, (int64_t)pubsub_count(node_pubsub(c->node), CHANNEL_PATTERN));
}

static enum err help(struct call *c) /* PUBSUB HELP */
{
    static const char *const lines[] = {
        "CHANNELS [<pattern>]",
        "    Return the currently active channels matching a <pattern> (default: '*').",
        "NUMPAT",
        "    Return number of subscriptions to patterns.",
        "NUMSUB [<channel> ...]",
        "    Return the number of subscribers for the specified channels, excluding",
        "    pattern subscriptions(default: no channels).",
        "SHARDCHANNELS [<pattern>]",
        "    Return the currently active shard level channels matching a <pattern> (default: '*').",
        "SHARDNUMSUB [<shardchannel> ...]",
        "    Return the number of subscribers for the specified shard level channel(s)",
        NULL,
    };

    return reply_help(c, lines);
}

enum { HERE = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"subscribe", subscribe, HERE},
    {"psubscribe", psubscribe, HERE},
    {"ssubscribe", ssubscribe, HERE},
    {"unsubscribe", unsubscribe, HERE},
    {"punsubscribe", punsubscribe, HERE},
    {"sunsubscribe", sunsubscribe, HERE},
    {"publish", publish, HERE | COMMAND_REPEATABLE},
    {"spublish", spublish, HERE | COMMAND_REPEATABLE},
    {"pubsub|channels", channels, HERE},
    {"pubsub|numsub", numsub, HERE},
    {"pubsub|numpat", numpat, HERE},
    {"pubsub|shardchannels", shardchannels, HERE},
    {"pubsub|shardnumsub", shardnumsub, HERE},
    {"pubsub|help", help, HERE},
};

const struct command_table cmd_pubsub_table = COMMAND_TABLE(rows);
