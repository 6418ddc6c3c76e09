/*
 * cmd_client.c - CLIENT. What a client is to others is in server/client/clients.h; TRACKING is in cmd_tracking.c.
 */
#include "server/cmd/client/cmd_client.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "engine/set/set.h"
#include "server/client/clients.h"
#include "server/cmd/client/client_filter.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/help.h"
#include "server/node/node.h"
#include "server/run/registry.h"
#include "server/run/session.h"

/* Sessions without a connection run no CLIENT commands but may be scripts: they have no client. */
static enum err need_client(struct call *c)
{
    return c->session->client != NULL ? OK : reply_error(c, "ERR No such client");
}

static struct clients *clients_of(const struct call *c)
{
    return node_clients(c->node);
}

/* ---- The lines of LIST and INFO ---- */

void client_line(const struct client_snapshot *s, size_t request_bytes, size_t words, struct buf *out)
{
    buf_append_format(out,
                      "id=%llu addr=%s laddr=%s fd=%d name=%s age=%lld idle=%lld flags=", (unsigned long long)s->id,
                      s->address, s->local_address, s->fd, s->name, (long long)s->age_s, (long long)s->idle_s);
    client_flags_put(out, s);
    buf_append_format(
        out,
        " db=%u sub=%u psub=%u ssub=%u multi=%d qbuf=%llu qbuf-free=%llu argv-mem=%zu multi-mem=%llu rbs=0 rbp=0"
        " obl=0 oll=0 omem=%llu tot-mem=%llu events=r cmd=%s user=%s redir=%lld resp=%d lib-name=%s lib-ver=%s"
        " watch=%u tot-net-in=%llu tot-net-out=%llu tot-cmds=%llu capa=%s",
        s->db, s->subscriptions, s->patterns, s->shard_subscriptions, s->multi,
        (unsigned long long)s->query_bytes + request_bytes, (unsigned long long)s->query_free, words,
        (unsigned long long)(s->multi >= 0 ? s->multi_bytes : 0), (unsigned long long)s->output_bytes,
        (unsigned long long)s->memory, s->command != NULL ? s->command->name : "NULL", s->user,
        (long long)s->redirect, s->protocol, s->library_name, s->library_version,
        s->watched, (unsigned long long)s->received, (unsigned long long)s->sent, (unsigned long long)s->commands,
        (s->flags & CLIENT_FLAG_CAPA_REDIRECT) != 0 ? "r" : "");
}

/* The request that asks is in memory too: Redis tells it as part of the caller's query buffer and arguments. */
static void line_put(struct call *c, const struct client_snapshot *s)
{
    bool own = s->id == client_id(c->session->client);
    size_t words = 0;

    for (size_t i = 0; own && i < c->argc; i++)
        words += c->argv[i].size;
    client_line(s, own ? c->raw.size : 0, words, c->scratch);
    buf_append_byte(c->scratch, '\n');
}

static enum err info(struct call *c) /* CLIENT INFO */
{
    struct client_snapshot s;

    TRY(need_client(c));
    if (clients_look(clients_of(c), client_id(c->session->client), &s) != OK)
        return reply_error(c, "ERR No such client");
    line_put(c, &s);
    client_snapshot_free(&s);
    return reply_verbatim(c, buf_slice(c->scratch));
}

struct listing {
    struct call *call;
    struct client_filter filter;
    uint64_t *ids; /* KILL: those that fit, ascending */
    size_t count;
};

static void list_one(void *context, const struct client_snapshot *s)
{
    struct listing *l = context;

    if ((s->flags & CLIENT_FLAG_CLOSING) == 0 && client_filter_fits(&l->filter, l->call, s)) /* one that was killed may not know yet */
        line_put(l->call, s);
}

/* In the order of the words. */
static enum err list_ids(struct call *c) /* CLIENT LIST ID id [id ...] */
{
    for (size_t i = 3; i < c->argc; i++) {
        struct client_snapshot s;
        int64_t id;

        if (!num_parse_i64(c->argv[i], &id))
            return reply_error(c, "ERR Invalid client ID");
        if (id > 0 && clients_look(clients_of(c), (uint64_t)id, &s) == OK) {
            line_put(c, &s);
            client_snapshot_free(&s);
        }
    }
    return reply_verbatim(c, buf_slice(c->scratch));
}

/* Nothing but ids, or what should be one. */
static bool lists_ids(const struct call *c)
{
    int64_t id;
    size_t i = 3;

    if (c->argc < 4 || !slice_is(c->argv[2], "ID"))
        return false;
    while (i < c->argc && num_parse_i64(c->argv[i], &id))
        i++;
    return i == 3 || i == c->argc || !client_filter_knows(c->argv[i]);
}

static enum err list(struct call *c) /* CLIENT LIST [option value ...] */
{
    struct listing l = {.call = c};

    if (lists_ids(c))
        return list_ids(c);
    TRY(client_filter_parse(c, 2, &l.filter));
    clients_list(clients_of(c), list_one, &l);
    return reply_verbatim(c, buf_slice(c->scratch));
}

/* ---- KILL ---- */

static void kill_one(void *context, const struct client_snapshot *s)
{
    struct listing *l = context;
    struct session *me = l->call->session;

    if ((s->flags & CLIENT_FLAG_CLOSING) != 0 || !client_filter_fits(&l->filter, l->call, s))
        return;
    if (me->client != NULL && s->id == client_id(me->client)) {
        me->close_after_reply = true;
        return;
    }
    ALLOC_GROW_BY_COUNT(l->ids, l->count);
    l->ids[l->count++] = s->id;
}

static enum err kill(struct call *c) /* CLIENT KILL address | option value [option value ...] */
{
    struct listing l = {.call = c, .filter.skip_me = c->argc != 3};
    size_t killed;

    if (c->argc == 3)
        client_filter_address(&l.filter, 2);
    else
        TRY(client_filter_parse(c, 2, &l.filter));
    clients_list(clients_of(c), kill_one, &l);
    killed = clients_kill(clients_of(c), l.ids, l.count) + c->session->close_after_reply;
    free(l.ids);
    if (c->argc == 3)
        return killed > 0 ? reply_ok(c) : reply_error(c, "ERR No such client");
    return reply_int(c, (int64_t)killed);
}

/* ---- PAUSE, UNBLOCK ---- */

static enum err pause_clients(struct call *c) /* CLIENT PAUSE timeout [WRITE|ALL] */
{
    enum client_pause what = CLIENT_PAUSE_ALL;
    int64_t timeout_ms;

    if (c->argc > 4)
        return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try CLIENT HELP.",
                           (int)c->argv[1].size, (const char *)c->argv[1].data);
    if (c->argc == 4) {
        if (slice_is(c->argv[3], "WRITE"))
            what = CLIENT_PAUSE_WRITE;
        else if (!slice_is(c->argv[3], "ALL"))
            return reply_error(c, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
    if (!num_parse_i64(c->argv[2], &timeout_ms) || timeout_ms > INT64_MAX - clock_steady_ms())
        return reply_error(c, "ERR timeout is not an integer or out of range");
    if (timeout_ms < 0)
        return reply_error(c, "ERR timeout is negative");
    set_expire_hold(node_set(c->node), clients_pause(clients_of(c), what, clock_steady_ms() + timeout_ms));
    return reply_ok(c);
}

static enum err unpause(struct call *c) /* CLIENT UNPAUSE */
{
    set_expire_hold(node_set(c->node), clients_unpause(clients_of(c)));
    return reply_ok(c);
}

static enum err unblock(struct call *c) /* CLIENT UNBLOCK id [TIMEOUT|ERROR] */
{
    bool with_error = false;
    int64_t id;

    if (c->argc > 4)
        return reply_arity(c);
    if (c->argc == 4) {
        with_error = slice_is(c->argv[3], "ERROR");
        if (!with_error && !slice_is(c->argv[3], "TIMEOUT"))
            return reply_error(c, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
    TRY(arg_i64(c, 2, &id));
    return reply_int(c, id > 0 && clients_unblock(clients_of(c), (uint64_t)id, with_error));
}

/* ---- The own connection ---- */

static enum err id(struct call *c) /* CLIENT ID */
{
    TRY(need_client(c));
    return reply_int(c, (int64_t)client_id(c->session->client));
}

static bool is_plain(struct slice text_)
{
    for (size_t i = 0; i < text_.size; i++)
        if (text_.data[i] < '!' || text_.data[i] > '~')
            return false;
    return true;
}

static enum err setname(struct call *c) /* CLIENT SETNAME name */
{
    TRY(need_client(c));
    if (!is_plain(c->argv[2]))
        return reply_error(c, "ERR Client names cannot contain spaces, newlines or special characters.");
    client_set_text(c->session->client, CLIENT_NAME, c->argv[2]);
    return reply_ok(c);
}

static enum err getname(struct call *c) /* CLIENT GETNAME */
{
    TRY(need_client(c));
    client_get_text(c->session->client, CLIENT_NAME, c->scratch);
    return c->scratch->size > 0 ? reply_bulk(c, buf_slice(c->scratch)) : reply_null(c);
}

static enum err setinfo(struct call *c) /* CLIENT SETINFO LIB-NAME|LIB-VER value */
{
    bool name = slice_is(c->argv[2], "LIB-NAME");

    TRY(need_client(c));
    if (!name && !slice_is(c->argv[2], "LIB-VER"))
        return reply_error(c, "ERR Unrecognized option '%.*s'", (int)(c->argv[2].size < 128 ? c->argv[2].size : 128),
                           (const char *)c->argv[2].data);
    if (!is_plain(c->argv[3]))
        return reply_error(c, "ERR %s cannot contain spaces, newlines or special characters.",
                           name ? "lib-name" : "lib-ver");
    client_set_text(c->session->client, name ? CLIENT_LIBRARY_NAME : CLIENT_LIBRARY_VERSION, c->argv[3]);
    return reply_ok(c);
}

static enum err reply_mode(struct call *c) /* CLIENT REPLY ON|OFF|SKIP */
{
    struct session *s = c->session;

    if (slice_is(c->argv[2], "ON")) {
        s->reply = SESSION_REPLY_ON;
        return reply_ok(c);
    }
    if (slice_is(c->argv[2], "OFF")) {
        s->reply = SESSION_REPLY_OFF;
        return OK;
    }
    if (!slice_is(c->argv[2], "SKIP"))
        return reply_syntax(c);
    if (s->reply != SESSION_REPLY_OFF)
        s->reply = SESSION_REPLY_SKIP_NEXT;
    return OK;
}

/* ON or OFF of a switch that CLIENT LIST shows as a flag. */
static enum err flag_switch(struct call *c, bool *value, enum client_flag flag)
{
    bool on = slice_is(c->argv[2], "ON");

    if (!on && !slice_is(c->argv[2], "OFF"))
        return reply_syntax(c);
    *value = on;
    if (c->session->client != NULL)
        client_set_flag(c->session->client, flag, on);
    return reply_ok(c);
}

static enum err no_evict(struct call *c) /* CLIENT NO-EVICT ON|OFF */
{
    return flag_switch(c, &c->session->no_evict, CLIENT_FLAG_NO_EVICT);
}

static enum err no_touch(struct call *c) /* CLIENT NO-TOUCH ON|OFF */
{
    return flag_switch(c, &c->session->no_touch, CLIENT_FLAG_NO_TOUCH);
}

static enum err capa(struct call *c) /* CLIENT CAPA capability [capability ...] */
{
    TRY(need_client(c));
    for (size_t i = 2; i < c->argc; i++) /* unknown ones are ignored, so that a client can name those of later servers */
        c->session->follows_redirects |= slice_is(c->argv[i], "redirect");
    client_set_flag(c->session->client, CLIENT_FLAG_CAPA_REDIRECT, c->session->follows_redirects);
    return reply_ok(c);
}

static enum err help(struct call *c) /* CLIENT HELP */
{
    static const char *const lines[] = {
        "CAPA <capability> [<capability> [...]]",
        "    Declare what this client can handle. With REDIRECT, a standalone replica sends the client to its master.",
        "GETREDIR",
        "    Return the client ID we are redirecting to when tracking is enabled.",
        "GETNAME",
        "    Return the name of the current connection.",
        "ID",
        "    Return the ID of the current connection.",
        "INFO",
        "    Return information about the current client connection.",
        "KILL <ip:port>",
        "    Kill connection made from <ip:port>.",
        "KILL <option> <value> [<option> <value> [...]]",
        "    Kill connections. Options are:",
        "    * ADDR (<ip:port>|<unixsocket>:0)",
        "      Kill connections made from the specified address",
        "    * LADDR (<ip:port>|<unixsocket>:0)",
        "      Kill connections made to specified local address",
        "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
        "      Kill connections by type.",
        "    * USER <username>",
        "      Kill connections authenticated by <username>.",
        "    * SKIPME (YES|NO)",
        "      Skip killing current connection (default: yes).",
        "    * ID <client-id> [<client-id> [...]]",
        "      Kill connections by client id.",
        "    * MAXAGE <maxage>",
        "      Kill connections older than the specified age.",
        "    * IDLE <seconds>, NAME <name>, LIB-NAME <name>, LIB-VER <version>, DB <db>, IP <ip>, FLAGS <letters>, CAPA <letters>",
        "      Kill connections that have this in CLIENT LIST.",
        "    * NOT-ID, NOT-TYPE, NOT-USER and so on",
        "      Kill connections that do not.",
        "LIST [<option> <value> [<option> <value> [...]]]",
        "    Return information about client connections. The options are those of KILL.",
        "UNPAUSE",
        "    Stop the current client pause, resuming traffic.",
        "PAUSE <timeout> [WRITE|ALL]",
        "    Suspend all, or just write, clients for <timeout> milliseconds.",
        "REPLY (ON|OFF|SKIP)",
        "    Control the replies sent to the current connection.",
        "SETNAME <name>",
        "    Assign the name <name> to the current connection.",
        "SETINFO <option> <value>",
        "    Set client meta attr. Options are:",
        "    * LIB-NAME: the client lib name.",
        "    * LIB-VER: the client lib version.",
        "UNBLOCK <clientid> [TIMEOUT|ERROR]",
        "    Unblock the specified blocked client.",
        "TRACKINGINFO",
        "    Report tracking status for the current connection.",
        "NO-EVICT (ON|OFF)",
        "    Protect current client connection from eviction.",
        "NO-TOUCH (ON|OFF)",
        "    Will not touch LRU/LFU stats when this mode is on.",
        NULL,
    };

    return reply_help(c, lines);
}

enum { HERE = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"client|capa", capa, HERE},
    {"client|id", id, HERE},
    {"client|info", info, HERE},
    {"client|list", list, HERE},
    {"client|kill", kill, HERE},
    {"client|pause", pause_clients, HERE},
    {"client|unpause", unpause, HERE},
    {"client|unblock", unblock, HERE},
    {"client|setname", setname, HERE},
    {"client|getname", getname, HERE},
    {"client|setinfo", setinfo, HERE},
    {"client|reply", reply_mode, HERE},
    {"client|no-evict", no_evict, HERE},
    {"client|no-touch", no_touch, HERE},
    {"client|help", help, HERE},
};
const struct command_table cmd_client_table = COMMAND_TABLE(rows);
