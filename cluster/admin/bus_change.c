/*
 * bus_change.c - three steps: all nodes accept the new setting, then all use it, and then none accepts the old one.
 *
 * (1) All nodes have saved a step before any takes the next. So any two nodes can connect at any time, even if one of them restarts.
 * (2) A node that has the final settings keeps them. A repeated run therefore never opens a bus again.
 * (3) A new secret opens no node that is closed. A node without a secret is cut off from those already, and anybody may have met it.
 */
#include "cluster/admin/bus_change.h"

#include "base/alloc.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/node_table.h"
#include "cluster/admin/waiter.h"
#include "cluster/model/bus_secret.h"

enum { RENEWAL_MS = 20000 };

struct member {
    const struct net_endpoint *address;
    struct answer settings; /* as they were before the change */
    bool is_done;           /* rule 2 */
};

struct run {
    struct bus_change *change;
    const struct admin *admin;
    struct member *members, *end;
};

/* Returns NULL if the node's version lacks the directive. */
static const char *setting_of(const struct member *m, const char *name)
{
    const struct answer *value = answer_field(&m->settings, name);

    return value != NULL ? answer_text(value) : NULL;
}

static bool setting_is(const struct member *m, const char *name, const char *value)
{
    return setting_of(m, name) != NULL && strcmp(setting_of(m, name), value) == 0;
}

static enum err run_init(struct run *r, struct bus_change *c)
{
    *r = (struct run){.change = c, .admin = c->admin, .members = xcalloc(c->count, sizeof *r->members)};
    r->end = r->members + c->count;
    for (struct member *m = r->members; m < r->end; m++) {
        m->address = &c->nodes[m - r->members];
        TRY(ADMIN_ASK(r->admin, m->address, &m->settings, "CONFIG", "GET", "cluster-se*", "tls-cluster*", "tls-replication", "*port"));
        if (setting_of(m, "cluster-secret") == NULL || setting_of(m, "tls-cluster") == NULL || setting_of(m, "tls-replication") == NULL)
            return err_set(ERR_INVALID, "%s is not Cairn, or its version is too old for this change", NET_ENDPOINT_TEXT(m->address));
    }
    return OK;
}

static void run_fini(struct run *r)
{
    for (struct member *m = r->members; m < r->end; m++)
        answer_free(&m->settings);
    free(r->members);
}

/* ---- Steps ---- */

static enum err set_on(const struct run *r, const struct member *m, const char *name, const char *value)
{
    if (r->change->simulate)
        return OK;
    r->change->has_begun = true;
    TRY(ADMIN_ASK(r->admin, m->address, NULL, "CONFIG", "SET", name, value));
    return r->admin->never_saves ? OK : ADMIN_ASK(r->admin, m->address, NULL, "CONFIG", "REWRITE");
}

static enum err await_links(const struct run *r, const struct member *m)
{
    struct waiter w = {.admin = r->admin, .patience_ms = RENEWAL_MS};

    while (!r->change->simulate) {
        char why[NET_CALL_PROBLEM_SIZE / 2];
        struct answer info;
        bool is_renewed;

        TRY(ADMIN_ASK(r->admin, m->address, &info, "INFO", "cluster"));
        is_renewed = info_text_is(buf_slice(&info.text), "bus_renewing_links", "0");
        info_text_copy(why, sizeof why, info_text_field(buf_slice(&info.text), "bus_last_auth_failure"));
        answer_free(&info);
        if (is_renewed)
            break;
        TRY(waiter_pause(&w, "%s renews its links%s%s", NET_ENDPOINT_TEXT(m->address), why[0] != '\0' ? ", but one has failed " : "", why));
    }
    return OK;
}

/* A node that has restarted may have got another value from its command line, or may not have saved this one. */
static enum err require_value(const struct run *r, const struct member *m, const char *name, const char *value)
{
    struct member now = {0};
    bool has_value;

    if (r->change->simulate)
        return OK;
    TRY(ADMIN_ASK(r->admin, m->address, &now.settings, "CONFIG", "GET", name));
    has_value = setting_is(&now, name, value);
    answer_free(&now.settings);
    if (!has_value)
        return err_set(ERR_AGAIN, "%s has lost its new %s, by a restart or by another change", NET_ENDPOINT_TEXT(m->address), name);
    return OK;
}

static enum err set_on_all(const struct run *r, const char *name, const char *value)
{
    for (const struct member *m = r->members; m < r->end; m++)
        if (!m->is_done)
            TRY(set_on(r, m, name, value));
    return OK;
}

/* Returns when all links follow the new value. */
static enum err switch_all(const struct run *r, const char *name, const char *value)
{
    TRY(set_on_all(r, name, value));
    for (const struct member *m = r->members; m < r->end; m++) {
        TRY(await_links(r, m));
        TRY(require_value(r, m, name, value));
    }
    return OK;
}

/* ---- The secret ---- */

static void append_accepted(struct buf *list, const char *secret)
{
    buf_append_str(list, " \"");
    for (const char *at = secret[0] != '\0' ? secret : BUS_SECRET_NONE; *at != '\0'; at++)
        buf_append_format(list, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at);
    buf_append_byte(list, '"');
}

static bool is_closed(const struct member *m)
{
    const char *accepted = setting_of(m, "cluster-secret-accept");

    return !setting_is(m, "cluster-secret", "") && (accepted == NULL || strstr(accepted, BUS_SECRET_NONE) == NULL);
}

static enum err read_view(const struct run *r, const struct member *m, struct node_table *view)
{
    struct answer nodes, standby;
    enum err e;

    if (ADMIN_ASK(r->admin, m->address, &nodes, "CLUSTER", "NODES") != OK) /* see census_doubts_promotion */
        TRY(ADMIN_ASK(r->admin, m->address, &nodes, "CLUSTER", "REGION", "NODES"));
    e = node_table_read_nodes(view, buf_slice(&nodes.text));
    answer_free(&nodes);
    TRY(e);
    TRY(ADMIN_ASK(r->admin, m->address, &standby, "INFO", "standby"));
    e = node_table_read_standby(view, buf_slice(&standby.text), r->admin->tls);
    answer_free(&standby);
    return e;
}

/* Gossip tells neither the slots nor the master of a node, so a closed node has these only from a node that had the secret. */
static enum err require_proven(const struct member *open, const struct node_table *view, const struct node_table *trusted)
{
    const struct node_row *own = node_table_myself(view), *row = own != NULL ? node_table_find(trusted, own->id) : NULL;

    if (row == NULL || row->slot_count > 0 || row->master[0] != '\0')
        return OK;
    return err_set(ERR_INVALID,
                   "%s has no secret, no slots and no master, so it may be a stranger that has met an open node. If it is a member, give "
                   "it the present secret with CONFIG SET. Otherwise stop it, and run CLUSTER FORGET %s on all nodes",
                   NET_ENDPOINT_TEXT(open->address), row->id);
}

static enum err require_known(const struct run *r, const struct member *open, const struct node_table *trusted)
{
    struct node_table *view = xcalloc(1, sizeof *view);
    enum err e = read_view(r, open, view);

    for (const struct node_row *row = view->rows; e == OK && row < view->rows + view->count; row++)
        if (node_table_find(trusted, row->id) == NULL)
            e = err_set(ERR_INVALID,
                        "%s has no secret and knows %s, which the other nodes do not know. If that is no member, stop it, and run "
                        "CLUSTER FORGET %s on the node without a secret",
                        NET_ENDPOINT_TEXT(open->address), NET_ENDPOINT_TEXT(&row->endpoint), row->id);
    if (e == OK)
        e = require_proven(open, view, trusted);
    node_table_fini(view);
    free(view);
    return e;
}

/* Rule 3. Gossip would make a stranger a member, and the next change would give it the secret. */
static enum err require_no_strangers(const struct run *r)
{
    const struct member *closed = r->members;
    struct node_table *trusted;
    enum err e;

    while (closed < r->end && !is_closed(closed))
        closed++;
    if (closed == r->end || r->change->is_group)
        return OK;
    trusted = xcalloc(1, sizeof *trusted);
    e = read_view(r, closed, trusted);
    for (const struct member *m = r->members; m < r->end && e == OK; m++)
        if (setting_is(m, "cluster-secret", ""))
            e = require_known(r, m, trusted);
    node_table_fini(trusted);
    free(trusted);
    return e;
}

/* After an interrupted change, more than one secret is in use. */
static enum err list_secrets(const struct run *r, const char *wanted, bool stays_closed, struct buf *list)
{
    const char *secrets[BUS_SECRET_ACCEPTED_MAX] = {wanted};
    size_t count = 1;

    for (const struct member *m = r->members; m < r->end; m++) {
        size_t i = 0;

        while (i < count && !setting_is(m, "cluster-secret", secrets[i]))
            i++;
        if (i == BUS_SECRET_ACCEPTED_MAX)
            return err_set(ERR_INVALID, "the nodes use more than %d other secrets: correct some of them with CONFIG SET cluster-secret",
                           BUS_SECRET_ACCEPTED_MAX - 1);
        if (i == count)
            secrets[count++] = setting_of(m, "cluster-secret");
    }
    buf_clear(list);
    for (size_t i = 0; i < count; i++)
        if (!stays_closed || secrets[i][0] != '\0')
            append_accepted(list, secrets[i]);
    buf_append_byte(list, '\0');
    return OK;
}

static enum err change_secret(const struct run *r, const char *secret, struct buf *accepted)
{
    const bool on = secret[0] != '\0';
    bool is_done = true;

    for (struct member *m = r->members; m < r->end; m++) {
        m->is_done = setting_is(m, "cluster-secret", secret) && setting_is(m, "cluster-secret-accept", "");
        is_done &= m->is_done;
    }
    if (is_done)
        return OK;
    TRY(list_secrets(r, secret, false, accepted)); /* too many are refused before the first step */
    if (on)
        TRY(require_no_strangers(r));
    for (const struct member *m = r->members; m < r->end; m++) /* an interrupted change may have left links with yet another secret */
        if (await_links(r, m) == ERR_CLOSED)
            return ERR_CLOSED;
    r->change->announce(on ? "Let all nodes accept the new secret." : "Let all nodes accept links without a secret.");
    for (const struct member *m = r->members; m < r->end; m++) {
        TRY(list_secrets(r, secret, on && is_closed(m), accepted));
        if (!m->is_done)
            TRY(set_on(r, m, "cluster-secret-accept", (const char *)accepted->data));
    }
    r->change->announce(on ? "Renew all links with the new secret." : "Renew all links without a secret.");
    TRY(switch_all(r, "cluster-secret", secret));
    r->change->announce(on ? "Refuse links without the new secret." : "Remove the old secret.");
    return switch_all(r, "cluster-secret-accept", "");
}

enum err bus_change_secret(struct bus_change *c, const char *secret)
{
    struct buf accepted = {0};
    struct run r;
    enum err e = run_init(&r, c);

    if (e == OK)
        e = change_secret(&r, secret, &accepted);
    buf_free(&accepted);
    run_fini(&r);
    return e;
}

/* ---- TLS ---- */

static enum err require_ports(const struct member *m, const char *value)
{
    static const char *const ports[] = {"tls-port", "port", "cluster-port"};
    const bool changes = !setting_is(m, "tls-cluster", value);

    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++)
        if (changes && setting_is(m, ports[i], "0"))
            return err_set(ERR_INVALID, "%s has no %s: first restart each node with port, tls-port and cluster-port, as docs/tls.md shows",
                           NET_ENDPOINT_TEXT(m->address), ports[i]);
    if (strcmp(value, "no") == 0 && !setting_is(m, "tls-proxy-port", "0"))
        return err_set(ERR_INVALID, "%s has a tls-proxy-port, which needs TLS between the nodes", NET_ENDPOINT_TEXT(m->address));
    return OK;
}

/* Gives all nodes their former links, and returns the error `e` with its text. */
static enum err switch_back(const struct run *r, enum err e)
{
    static const char *const names[] = {"tls-cluster", "tls-replication"};
    char why[NET_CALL_PROBLEM_SIZE];

    info_text_copy(why, sizeof why, slice_str(err_text()));
    r->change->announce("Go back to the former links.");
    if (r->change->is_undoing != NULL)
        *r->change->is_undoing = true;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        for (const struct member *m = r->members; m < r->end; m++)
            if (set_on(r, m, names[i], setting_of(m, names[i])) != OK)
                admin_warn(r->admin, "%s was not set back: %s", names[i], err_text());
    if (r->change->is_undoing != NULL)
        *r->change->is_undoing = false;
    return err_set(e, "%s", why);
}

struct replica_state {
    bool is_master, is_connected, is_in_sync;
    char error[NET_CALL_PROBLEM_SIZE / 2];
};

static enum err ask_replica(const struct run *r, const struct member *m, struct replica_state *out)
{
    struct answer info;

    TRY(ADMIN_ASK(r->admin, m->address, &info, "INFO", "replication"));
    out->is_master = info_text_is(buf_slice(&info.text), "role", "master");
    out->is_connected = info_text_is(buf_slice(&info.text), "master_link_status", "up");
    out->is_in_sync = info_text_is(buf_slice(&info.text), "sync_is_member", "1");
    info_text_copy(out->error, sizeof out->error, info_text_field(buf_slice(&info.text), "master_link_last_error"));
    answer_free(&info);
    return OK;
}

static enum err await_replica(const struct run *r, const struct member *m, bool was_in_sync)
{
    struct waiter w = {.admin = r->admin, .patience_ms = RENEWAL_MS};
    struct replica_state now = {0};

    while (!now.is_master && (!now.is_connected || (was_in_sync && !now.is_in_sync))) {
        TRY(waiter_pause(&w, "%s connects to the other port of its master, which must be open between the nodes%s%s",
                         NET_ENDPOINT_TEXT(m->address), now.error[0] != '\0' ? ": " : "", now.error));
        TRY(ask_replica(r, m, &now));
        if (now.is_connected) /* catching up may take longer than connecting */
            w.patience_ms = 0;
    }
    return OK;
}

/* A node that is not a connected replica has no link to try. */
static enum err switch_replica(const struct run *r, const struct member *m, const char *value)
{
    struct replica_state before;

    if (r->change->simulate || setting_is(m, "tls-replication", value))
        return OK;
    TRY(ask_replica(r, m, &before));
    if (!before.is_connected)
        return OK;
    TRY(set_on(r, m, "tls-replication", value));
    return await_replica(r, m, before.is_in_sync);
}

/*
 * Replicas reconnect one at a time, so that a synchronous master keeps enough of them. This finds a port that a firewall still blocks
 * before tls-cluster makes it the port of the health checks, which would replace the master.
 */
static enum err switch_replication(const struct run *r, const char *value)
{
    for (const struct member *m = r->members; m < r->end; m++)
        TRY(switch_replica(r, m, value));
    for (const struct member *m = r->members; m < r->end; m++)
        if (!setting_is(m, "tls-replication", value))
            TRY(set_on(r, m, "tls-replication", value));
    return OK;
}

static enum err change_tls(const struct run *r, bool on)
{
    const char *value = on ? "yes" : "no", *seeds = setting_of(r->members, "cluster-seeds");
    enum err e;

    for (struct member *m = r->members; m < r->end; m++) {
        m->is_done = setting_is(m, "tls-cluster", value) && setting_is(m, "tls-cluster-optional", "no");
        TRY(require_ports(m, value));
    }
    if (seeds != NULL && strchr(seeds, ':') != NULL)
        admin_warn(r->admin, "after this change, cluster-seeds must name the %s ports, or no ports", on ? "TLS" : "plain");
    r->change->announce("Let all nodes accept bus links with and without TLS.");
    TRY(set_on_all(r, "tls-cluster-optional", "yes"));
    r->change->announce("Reconnect the replicas, one at a time.");
    if ((e = switch_replication(r, value)) != OK)
        return switch_back(r, e);
    r->change->announce(on ? "Renew all bus links with TLS." : "Renew all bus links without TLS.");
    if ((e = switch_all(r, "tls-cluster", value)) != OK) /* with a bad certificate, an old link that breaks could not be replaced */
        return switch_back(r, e);
    r->change->announce(on ? "Refuse bus links without TLS." : "Refuse bus links with TLS.");
    return switch_all(r, "tls-cluster-optional", "no");
}

enum err bus_change_tls(struct bus_change *c, bool on)
{
    struct run r;
    enum err e = run_init(&r, c);

    if (e == OK)
        e = change_tls(&r, on);
    run_fini(&r);
    return e;
}
