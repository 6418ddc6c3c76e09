/*
 * repl_dialect.c - learning, saving and passing on the dialect of the stream.
 *
 * The control file has the span of a node whose stream has come from a server with modules. A promotion need not change it, because the
 * span ends where its replication ID ends.
 */
#include "server/replication/state/repl_dialect.h"

#include <stdio.h>

#include "base/log.h"
#include "base/words.h"
#include "server/conf/config.h"
#include "server/net/login.h"
#include "server/net/remote.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_unapplied.h"
#include "server/replication/wire/repl_text.h"
#include "server/replication/wire/repl_wire.h"
#include "server/run/call.h"
#include "server/run/resp_scan.h"

static_assert((int)DIALECT_SPAN_BYTES_MAX <= (int)CONTROL_DIALECT_MAX, "the control file holds any span");

enum { REPLY_BYTES_MAX = 1 << 20, INQUIRY_TIMEOUT_MS = 1000 };

/* ---- The span of this node's log ---- */

/* The span that the end of the log lies in. */
static struct dialect_span current_span(struct repl *r)
{
    struct dialect_span saved, now = {.dialect = dialect_standard};
    struct history h;

    pthread_mutex_lock(&r->link.lock);
    saved = r->dialect.saved;
    pthread_mutex_unlock(&r->link.lock);
    wal_history(r->wal, &h);
    if (strcmp(saved.replid, h.replid) == 0)
        return saved;
    memcpy(now.replid, h.replid, sizeof now.replid);
    for (size_t i = 0; i < h.ancestors_count; i++)
        if (strcmp(saved.replid, h.ancestors[i].replid) == 0)
            now.since = dialect_same(&saved.dialect, &dialect_standard) ? saved.since : h.ancestors[i].end;
    return now;
}

/* A control file that cairn-check has rebuilt does not know the dialect. */
void repl_dialect_open(struct repl *r)
{
    const struct control_state state = control_get(r->control);

    if (state.needs_full_sync || (state.dialect[0] != '\0' && !dialect_span_parse(slice_str(state.dialect), &r->dialect.saved))) {
        log_event(LOG_WARNING, "the dialect of this node's log is not known, so replicas that are behind it will take a full sync");
        r->dialect.saved = current_span(r);
        r->dialect.saved.since = wal_tail(r->wal);
        r->dialect.saved.has_modules = true;
    }
}

static enum err save(struct repl *r, const struct dialect_span *s)
{
    struct buf text = {0};

    dialect_span_format(s, &text);
    snprintf(control_edit(r->control)->dialect, CONTROL_DIALECT_MAX, "%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    TRY(control_commit(r->control));
    pthread_mutex_lock(&r->link.lock);
    r->dialect.saved = *s;
    pthread_mutex_unlock(&r->link.lock);
    return OK;
}

enum err repl_dialect_answer(struct repl *r, struct call *c)
{
    struct dialect_span s;

    if (node_is_replica(r->node) && repl_link_state(r) != REPL_LINK_CONNECTED)
        return reply_status(c, "UNKNOWN");
    s = current_span(r);
    dialect_span_format(&s, c->scratch);
    buf_append_byte(c->scratch, '\0');
    return reply_status(c, (const char *)c->scratch->data);
}

/* ---- Asking the master ---- */

/* Questions on the link during the handshake, or on the second connection if `wire` is NULL. */
struct inquiry {
    struct repl *repl;
    struct repl_wire *wire;
    struct buf request;
    struct slice reply; /* borrowed until the next question */
    bool lists_modules, hides_settings;
    unsigned unstable;
    struct dialect_span found;
};

static bool reply_begins(const struct inquiry *q, const char *text)
{
    return q->reply.size >= strlen(text) && memcmp(q->reply.data, text, strlen(text)) == 0;
}

/* Sends the request and reads one reply. ERR_BUSY: the master has answered with a temporary error, such as LOADING. */
static enum err ask(struct inquiry *q)
{
    struct remote *second = q->repl->dialect.inquiry;
    struct buf *in = q->wire != NULL ? &q->wire->in : &second->in;
    size_t *at = q->wire != NULL ? &q->wire->in_at : &second->in_at;
    struct slice request = buf_slice(&q->request);
    struct resp_scan scan = {0};

    TRY(q->wire != NULL ? repl_wire_send(q->wire, request) : remote_write(second, request, INQUIRY_TIMEOUT_MS));
    buf_clear(&q->request);
    buf_consume(in, *at);
    for (*at = 0;;) {
        if (in->size > REPLY_BYTES_MAX || (in->size > 0 && resp_scan(&scan, buf_slice(in), 1) != OK))
            return err_set(ERR_PROTOCOL, "the master's reply about its modules is malformed or larger than 1 MB");
        if (scan.replies > 0)
            break;
        TRY(q->wire != NULL ? repl_wire_fill(q->wire) : remote_more(second, INQUIRY_TIMEOUT_MS));
    }
    q->reply = slice_of(in->data, scan.at);
    *at = scan.at;
    return reply_begins(q, "-") && !reply_begins(q, "-ERR") && !reply_begins(q, "-NOPERM") ? ERR_BUSY : OK;
}

/* HELLO lists the modules and needs no permission. This node's directives stand in for the settings that the master does not show. */
static enum err ask_for_modules(struct inquiry *q)
{
    struct dialect shown = dialect_standard;
    struct dialect_modules modules;

    WORDS_STR(&q->request, "HELLO", "2");
    TRY(ask(q));
    q->lists_modules = reply_begins(q, "*");
    modules = dialect_read_modules(q->reply);
    q->found.has_modules = modules.json != JSON_DIALECT_AUTO || modules.has_filters;
    q->found.dialect = dialect_configured(node_config(q->repl->node), modules.json);
    shown.json = q->found.dialect.json;
    if (modules.has_filters) {
        dialect_read_filters(q->reply, &q->found.dialect); /* RedisBloom 2 has only the arguments of its loadmodule line */
        dialect_read_filters(q->reply, &shown);
        WORDS_STR(&q->request, "CONFIG", "GET", "[bc]f-*");
        TRY(ask(q));
        q->hides_settings = reply_begins(q, "-");
        dialect_read_filters(q->reply, &shown);
    }
    if (q->lists_modules && !q->hides_settings)
        q->found.dialect = shown;
    if (q->lists_modules) /* a module that is missing now can be loaded later */
        q->unstable = (q->hides_settings ? 0 : DIALECT_USED_FILTER_DEFAULTS) | (modules.json == JSON_DIALECT_AUTO ? DIALECT_USED_JSON : 0);
    return OK;
}

static enum err ask_in_handshake(struct inquiry *q, const struct repl_peer_history *master)
{
    if (master->is_cairn || !master->known) {
        WORDS_STR(&q->request, "REPLCONF", DIALECT_OPTION, "?");
        TRY(ask(q));
        if (reply_begins(q, "+UNKNOWN"))
            return ERR_BUSY;
        if (reply_begins(q, "+") && dialect_span_parse(slice_of(q->reply.data + 1, q->reply.size - strlen("+\r\n")), &q->found))
            return OK;
        if (master->is_cairn) /* an older version refuses the option, and knows only the standard dialect */
            return reply_begins(q, "-") ? OK : err_set(ERR_PROTOCOL, "the master's stream has a dialect that this version does not know");
    }
    TRY(ask_for_modules(q));
    if (!q->lists_modules || q->hides_settings)
        log_event(LOG_WARNING, "master_settings_unknown: the master refuses %s. Set %sbf-* and cf-* on this node to match it",
                  q->lists_modules ? "CONFIG GET" : "HELLO", q->lists_modules ? "" : "json-source-dialect, ");
    return OK;
}

/*
 * Whether this node may have applied bytes in the wrong dialect, or would do so now. A change within one replication ID is noticed only
 * after the fact, so it also counts if this node has caught up.
 */
static bool has_missed_change(struct repl *r)
{
    const struct dialect_span *master = &r->dialect.master, own = current_span(r);
    bool differs = !dialect_same(&own.dialect, &master->dialect);

    if (master->replid[0] != '\0') /* only Cairn knows where its dialect begins */
        return wal_tail(r->wal) < master->since || (differs && strcmp(own.replid, master->replid) == 0);
    return differs && own.has_modules;
}

enum err repl_dialect_ask(struct repl_wire *w, const struct repl_peer_history *master)
{
    struct repl *r = w->repl;
    struct inquiry q = {.repl = r, .wire = w, .found.dialect = dialect_standard};
    enum err e = ask_in_handshake(&q, master);

    buf_free(&q.request);
    r->dialect.is_answered = e == OK;
    if (e != OK)
        return e == ERR_BUSY ? OK : e; /* PSYNC usually gets the same error, and reports it */
    r->dialect.master = q.found;
    r->dialect.master.dialect.is_foreign = q.found.has_modules || (master->known && !master->is_cairn);
    r->dialect.unstable = q.unstable;
    if (wal_tail(r->wal) > 0 && has_missed_change(r)) {
        log_event(LOG_NOTICE, "stream_dialect_changed: the master's modules or their settings have changed, so a full sync follows");
        r->unapplied.needs_full_sync = true;
    }
    return OK;
}

/* ---- While the stream runs ---- */

enum err repl_dialect_begin(struct repl *r)
{
    const struct dialect_span *master = &r->dialect.master;
    struct dialect_span own = current_span(r);
    bool is_same = dialect_same(&own.dialect, &master->dialect);
    bool has_ended = master->replid[0] != '\0' && strcmp(master->replid, own.replid) != 0;

    if (!r->dialect.is_answered || (has_ended && !dialect_same(&master->dialect, &dialect_standard)))
        return err_set(ERR_AGAIN, "the master's state changed during the handshake");
    if (wal_tail(r->wal) < master->since) {
        r->unapplied.needs_full_sync = true;
        return err_set(ERR_AGAIN, "the master's stream changes its dialect after this position, so a full sync follows");
    }
    if (is_same && own.has_modules == master->has_modules && own.since <= wal_tail(r->wal))
        return OK;
    if (!is_same || own.since > wal_tail(r->wal))
        own.since = wal_tail(r->wal);
    own.has_modules = master->has_modules;
    own.dialect = master->dialect;
    TRY(save(r, &own));
    repl_drop_replicas(r); /* they ask again */
    return OK;
}

void repl_dialect_end(struct repl *r)
{
    if (r->dialect.inquiry != NULL)
        remote_give(node_remotes(r->node), r->dialect.inquiry, false);
    r->dialect.inquiry = NULL;
}

static enum err connect_and_ask(struct inquiry *q)
{
    struct repl *r = q->repl;
    char host[REPL_HOST_MAX], port[16];
    struct remote_place place = {.port = port, .tls = config_bool(node_config(r->node), "tls-replication")};

    repl_dialect_end(r);
    buf_clear(&q->request);
    snprintf(port, sizeof port, "%d", repl_master_address(r, host));
    if (host[0] == '\0')
        return ERR_CLOSED;
    place.host = slice_str(host);
    TRY(remote_take(node_remotes(r->node), &place, INQUIRY_TIMEOUT_MS, true, &r->dialect.inquiry));
    if (login_request(node_config(r->node), &q->request))
        TRY(ask(q));
    return ask_for_modules(q);
}

/*
 * CONFIG SET and MODULE LOAD are not replicated. If the settings are the same before and after a command, the command has used them.
 * If the link ends before this check, the next handshake makes the same comparison.
 */
enum err repl_dialect_check(struct repl *r)
{
    struct inquiry q = {.repl = r};
    enum err e;

    if (!atomic_load(&r->dialect.needs_check) || r->dialect.unstable == 0)
        return OK;
    atomic_store(&r->dialect.needs_check, false);
    e = r->dialect.inquiry != NULL && ask_for_modules(&q) == OK ? OK : connect_and_ask(&q);
    buf_free(&q.request);
    if (e != OK || !q.lists_modules)
        return err_set(ERR_IO, "cannot confirm the settings of the master's modules on a second connection");
    r->dialect.unstable = q.unstable;
    if (dialect_same(&q.found.dialect, &r->dialect.master.dialect))
        return OK;
    repl_unapplied_require_full_sync(r);
    return err_set(ERR_RANGE, "the master's modules or their settings have changed, so a full sync follows");
}
