/*
 * commands.c - the table of the Sentinel port's commands. A command reads the facts, and changes nothing but its own session.
 */
#include "server/sentinel/commands.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "base/num.h"
#include "server/run/call.h"
#include "server/run/registry.h"
#include "server/run/errors.h"
#include "server/run/reply.h"
#include "server/sentinel/describe.h"
#include "server/sentinel/session.h"
#include "server/sentinel/subscriptions.h"

struct context {
    struct sentinel_session *session;
    const struct sentinel_facts *facts;
    const struct sentinel_view *view;
};

/* ---- The connection ---- */

static bool is_logged_in(const struct context *x)
{
    return x->session->authenticated || x->facts->password.size == 0;
}

static bool is_in_subscriber_mode(const struct sentinel_session *s)
{
    return s->protocol == 2 && s->subscription_count > 0;
}

/* Comparing digests takes the same time wherever the passwords differ. */
static bool is_same_password(struct slice a, struct slice b)
{
    uint8_t digests[2][SHA256_DIGEST_LENGTH];

    return SHA256(a.data, a.size, digests[0]) != NULL && SHA256(b.data, b.size, digests[1]) != NULL &&
           CRYPTO_memcmp(digests[0], digests[1], SHA256_DIGEST_LENGTH) == 0;
}

/* The user's name is ignored, because some clients always send the name that they use on the data port. */
static enum err log_in(struct call *c, const struct context *x, struct slice password)
{
    if (x->facts->password.size > 0 && !is_same_password(password, x->facts->password))
        return reply_error(c, "WRONGPASS invalid username-password pair or user is disabled.");
    x->session->authenticated = true;
    return OK;
}

static enum err auth(struct call *c, const struct context *x) /* AUTH [username] password */
{
    if (c->argc > 3)
        return reply_syntax(c);
    TRY(log_in(c, x, c->argv[c->argc - 1]));
    return reply_ok(c);
}

static enum err check_name(struct call *c, const char *what, struct slice name)
{
    if (name.size > SENTINEL_NAME_BYTES_MAX)
        return reply_error(c, "ERR %s cannot be longer than %d bytes on the Sentinel port.", what, SENTINEL_NAME_BYTES_MAX);
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] < '!' || name.data[i] > '~')
            return reply_error(c, "ERR %s cannot contain spaces, newlines or special characters.", what);
    return OK;
}

static enum err set_name(struct call *c, const struct context *x, struct slice name)
{
    TRY(check_name(c, "Client names", name));
    buf_clear(&x->session->name);
    buf_append_slice(&x->session->name, name);
    return OK;
}

static enum err hello_reply(struct call *c, const struct context *x)
{
    (void)reply_map(c, 6);
    (void)reply_bulk_str(c, "server");
    (void)reply_bulk_str(c, "redis");
    (void)reply_bulk_str(c, "version");
    (void)reply_bulk_str(c, x->facts->redis_version);
    (void)reply_bulk_str(c, "proto");
    (void)reply_int(c, x->session->protocol);
    (void)reply_bulk_str(c, "id");
    (void)reply_int(c, (int64_t)x->session->id);
    (void)reply_bulk_str(c, "mode");
    (void)reply_bulk_str(c, "sentinel");
    (void)reply_bulk_str(c, "modules");
    return reply_array(c, 0);
}

static enum err hello(struct call *c, const struct context *x) /* HELLO [protover [AUTH username password] [SETNAME clientname]] */
{
    const struct slice *password = NULL, *name = NULL;
    int64_t protocol = x->session->protocol;

    if (c->argc > 1 && !num_parse_i64(c->argv[1], &protocol))
        return reply_error(c, "ERR Protocol version is not an integer or out of range");
    if (protocol < 2 || protocol > 3)
        return reply_error(c, "NOPROTO unsupported protocol version");
    for (size_t i = 2; i < c->argc; i++) {
        if (slice_is(c->argv[i], "auth") && i + 2 < c->argc)
            password = &c->argv[i += 2];
        else if (slice_is(c->argv[i], "setname") && i + 1 < c->argc)
            name = &c->argv[++i];
        else
            return reply_error(c, "ERR Syntax error in HELLO option '%.*s'", (int)c->argv[i].size, (const char *)c->argv[i].data);
    }
    if (password != NULL)
        TRY(log_in(c, x, *password));
    if (!is_logged_in(x))
        return reply_error(c,
                           "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
                           "<pass> option can be used to authenticate the client and select the RESP protocol version at the same time");
    if (name != NULL)
        TRY(set_name(c, x, *name));
    x->session->protocol = c->reply->protocol = (int)protocol;
    return hello_reply(c, x);
}

static enum err ping(struct call *c, const struct context *x)
{
    if (!is_in_subscriber_mode(x->session))
        return c->argc == 2 ? reply_bulk(c, c->argv[1]) : reply_status(c, "PONG");
    (void)reply_array(c, 2);
    (void)reply_bulk_str(c, "pong");
    return reply_bulk(c, c->argc == 2 ? c->argv[1] : SLICE_LITERAL(""));
}

static enum err quit(struct call *c, const struct context *x)
{
    x->session->state = SENTINEL_CLOSING;
    return reply_ok(c);
}

static enum err get_id(struct call *c, const struct context *x)
{
    return reply_int(c, (int64_t)x->session->id);
}

static enum err setname(struct call *c, const struct context *x)
{
    TRY(set_name(c, x, c->argv[2]));
    return reply_ok(c);
}

static enum err getname(struct call *c, const struct context *x)
{
    return x->session->name.size > 0 ? reply_bulk(c, buf_slice(&x->session->name)) : reply_null(c);
}

/* The value is not kept, because no command here shows it. */
static enum err setinfo(struct call *c, const struct context *x)
{
    const char *option = slice_is(c->argv[2], "lib-name") ? "lib-name" : "lib-ver";

    (void)x;
    if (!slice_is(c->argv[2], option))
        return reply_error(c, "ERR Unrecognized option '%.*s'", (int)c->argv[2].size, (const char *)c->argv[2].data);
    TRY(check_name(c, option, c->argv[3]));
    return reply_ok(c);
}

static enum err subscribe(struct call *c, const struct context *x)
{
    return sentinel_subscribe(c, x->session, slice_is(c->argv[0], "subscribe") ? SENTINEL_CHANNEL : SENTINEL_PATTERN);
}

static enum err unsubscribe(struct call *c, const struct context *x)
{
    return sentinel_unsubscribe(c, x->session, slice_is(c->argv[0], "unsubscribe") ? SENTINEL_CHANNEL : SENTINEL_PATTERN);
}

/* ---- The group ---- */

static bool names_the_group(const struct call *c, const struct context *x)
{
    return slice_equal(c->argv[2], slice_str(x->view->group.name));
}

static enum err info(struct call *c, const struct context *x)
{
    return sentinel_info(c, x->facts, x->session->tls);
}

static enum err role(struct call *c, const struct context *x)
{
    (void)reply_array(c, 2);
    (void)reply_bulk_str(c, "sentinel");
    (void)reply_array(c, 1);
    return reply_bulk_str(c, x->view->group.name);
}

static enum err master_address(struct call *c, const struct context *x)
{
    struct sentinel_instance instance = sentinel_view_master(x->view, x->session->tls);

    if (!names_the_group(c, x))
        return reply_null_array(c);
    (void)reply_array(c, 2);
    (void)reply_bulk_str(c, instance.node->host);
    return reply_bulk_int(c, instance.port);
}

static enum err master(struct call *c, const struct context *x)
{
    struct sentinel_instance instance = sentinel_view_master(x->view, x->session->tls);

    return sentinel_describe(c, x->view, &instance, x->session->tls);
}

static enum err describe_all(struct call *c, const struct context *x, enum sentinel_role wanted)
{
    struct sentinel_instances list = sentinel_view_list(x->view, wanted, x->session->tls);

    (void)reply_array(c, list.count);
    for (size_t i = 0; i < list.count; i++)
        TRY(sentinel_describe(c, x->view, &list.items[i], x->session->tls));
    return OK;
}

static enum err masters(struct call *c, const struct context *x)
{
    return describe_all(c, x, SENTINEL_MASTER);
}

static enum err replicas(struct call *c, const struct context *x)
{
    return describe_all(c, x, SENTINEL_REPLICA);
}

static enum err sentinels(struct call *c, const struct context *x)
{
    return describe_all(c, x, SENTINEL_PEER);
}

/* Every node takes part in elections, so those without a Sentinel port count too. */
static enum err ckquorum(struct call *c, const struct context *x)
{
    const struct group_view *group = &x->view->group;
    unsigned usable = 0;
    char text[128];

    for (unsigned i = 0; i < group->node_count; i++)
        usable += group->nodes[i].reachable && !group->nodes[i].standby;
    if (!group->has_majority)
        return reply_error(c, "NOQUORUM %u usable Sentinels. A failover needs %u", usable, group->quorum);
    snprintf(text, sizeof text, "OK %u usable Sentinels. Quorum and failover authorization can be reached", usable);
    return reply_status(c, text);
}

static enum err myid(struct call *c, const struct context *x)
{
    return reply_bulk_str(c, sentinel_own_id(x->view));
}

static enum err failover(struct call *c, const struct context *x)
{
    (void)x;
    return reply_error(c, "ERR The Sentinel port is read-only. Send FAILOVER to the master instead.");
}

/* ---- The table ---- */

enum { BEFORE_LOGIN = 1, WHILE_SUBSCRIBED = 2, NAMES_GROUP = 4, MANY = SENTINEL_REQUEST_WORDS_MAX };

static enum err help(struct call *c, const struct context *x);

static const struct row {
    const char *name, *subcommand;
    size_t words_min, words_max;
    unsigned flags;
    enum err (*run)(struct call *c, const struct context *x);
    const char *help;
} rows[] = {
    {"auth", NULL, 2, MANY, BEFORE_LOGIN, auth, NULL},
    {"client", "getname", 2, 2, 0, getname, "GETNAME: Return the name of this connection."},
    {"client", "help", 2, 2, 0, help, NULL},
    {"client", "id", 2, 2, 0, get_id, "ID: Return the id of this connection."},
    {"client", "setinfo", 4, 4, 0, setinfo, "SETINFO LIB-NAME|LIB-VER <value>: Accept the name or version of the client library."},
    {"client", "setname", 3, 3, 0, setname, "SETNAME <name>: Set the name of this connection."},
    {"hello", NULL, 1, MANY, BEFORE_LOGIN, hello, NULL},
    {"info", NULL, 1, MANY, 0, info, NULL},
    {"ping", NULL, 1, 2, WHILE_SUBSCRIBED, ping, NULL},
    {"psubscribe", NULL, 2, MANY, WHILE_SUBSCRIBED, subscribe, NULL},
    {"punsubscribe", NULL, 1, MANY, WHILE_SUBSCRIBED, unsubscribe, NULL},
    {"quit", NULL, 1, MANY, BEFORE_LOGIN | WHILE_SUBSCRIBED, quit, NULL},
    {"role", NULL, 1, 1, 0, role, NULL},
    {"sentinel", "ckquorum", 3, 3, NAMES_GROUP, ckquorum, "CKQUORUM <group>: Check that this node reaches a majority."},
    {"sentinel", "failover", 3, MANY, NAMES_GROUP, failover, NULL},
    {"sentinel", "get-master-addr-by-name", 3, 3, 0, master_address, "GET-MASTER-ADDR-BY-NAME <group>: Return the master's address."},
    {"sentinel", "help", 2, 2, 0, help, NULL},
    {"sentinel", "master", 3, 3, NAMES_GROUP, master, "MASTER <group>: Describe the master."},
    {"sentinel", "masters", 2, 2, 0, masters, "MASTERS: Describe the master, in a list with one element."},
    {"sentinel", "myid", 2, 2, 0, myid, "MYID: Return the id of this node."},
    {"sentinel", "replicas", 3, 3, NAMES_GROUP, replicas, "REPLICAS <group>: Describe the replicas."},
    {"sentinel", "sentinels", 3, 3, NAMES_GROUP, sentinels, "SENTINELS <group>: Describe the Sentinel ports of the other nodes."},
    {"sentinel", "slaves", 3, 3, NAMES_GROUP, replicas, NULL},
    {"subscribe", NULL, 2, MANY, WHILE_SUBSCRIBED, subscribe, NULL},
    {"unsubscribe", NULL, 1, MANY, WHILE_SUBSCRIBED, unsubscribe, NULL},
};
enum { ROW_COUNT = sizeof rows / sizeof rows[0] };

static enum err help(struct call *c, const struct context *x)
{
    size_t mark = reply_defer(c), count = 0;

    (void)x;
    for (const struct row *row = rows; row < rows + ROW_COUNT; row++) {
        if (row->help != NULL && slice_is(c->argv[0], row->name)) {
            (void)reply_status(c, row->help);
            count++;
        }
    }
    reply_defer_array(c, mark, count);
    return OK;
}

static enum err wrong_arity(struct call *c, const char *name)
{
    return reply_error(c, "ERR wrong number of arguments for '%s' command", name);
}

static enum err run(struct call *c, const struct context *x, const struct row *row)
{
    char name[64];

    snprintf(name, sizeof name, "%s%s%s", row->name, row->subcommand != NULL ? "|" : "", row->subcommand != NULL ? row->subcommand : "");
    if (c->argc < row->words_min || c->argc > row->words_max)
        return wrong_arity(c, name);
    if ((row->flags & BEFORE_LOGIN) == 0 && !is_logged_in(x))
        return reply_error(c, "NOAUTH Authentication required.");
    if ((row->flags & WHILE_SUBSCRIBED) == 0 && is_in_subscriber_mode(x->session))
        return reply_error(c, "ERR Can't execute '%s': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this context", name);
    if ((row->flags & NAMES_GROUP) != 0 && !names_the_group(c, x))
        return reply_error(c, "ERR No such master with that name");
    return row->run(c, x);
}

enum err sentinel_execute(struct call *c, struct sentinel_session *s, const struct sentinel_facts *facts)
{
    struct command container = {0};

    for (const struct row *row = rows; row < rows + ROW_COUNT; row++) {
        if (!slice_is(c->argv[0], row->name))
            continue;
        if (row->subcommand != NULL && c->argc == 1)
            return wrong_arity(c, row->name);
        if (row->subcommand == NULL || slice_is(c->argv[1], row->subcommand))
            return run(c, &(struct context){s, facts, facts->view}, row);
        container.name = row->name;
    }
    return errors_unknown(c, container.name != NULL ? &container : NULL);
}
