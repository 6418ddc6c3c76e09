/*
 * node_search.c - see node_search.h. Each region has its own time limit, because the addresses of a lost one may use it up.
 */
#include "tools/snapshot/timeline/node_search.h"

#include "base/clock.h"
#include "tools/snapshot/client/group_info.h"
#include "tools/snapshot/client/nodes.h"

#include <stdio.h>
#include <stdlib.h>

enum { REPLY_S_MAX = 2, LATE_MS = 1900, SEARCH_MS_MAX = 10000, PORT_TEXT_SIZE = 8 };

/* ---- Asking ---- */

static void node_ask(struct node_search *s, const struct link_options *o, bool follows);

static void other_ask(struct node_search *s, const struct link_options *o, const char *host, const char *port, bool follows)
{
    struct link_options other = *o;

    other.socket = NULL;
    other.host = host;
    other.port = port;
    node_ask(s, &other, follows);
}

struct referral {
    struct node_search *search;
    const struct link_options *options;
};

static enum err cluster_master_ask(void *referral, const struct nodes_row *row)
{
    const struct referral *r = referral;
    struct cluster_master m;

    if (!row->myself && !row->silent && row->slots[0] != '\0' && nodes_address_parse(row->address, r->options, &m))
        other_ask(r->search, r->options, m.host, m.port, false);
    return OK;
}

static void masters_ask(struct node_search *s, const struct link_options *o, struct link *l, const struct answer *info)
{
    const char *host = answer_info(info, "master_host"), *port = answer_info(info, "master_port");
    struct link_options anonymous = *o;
    struct cluster_master m;
    struct group_info group;

    if (s->catalog->owners[s->owner].cluster && nodes_each(l, &(struct referral){s, o}, cluster_master_ask) == OK)
        return;
    group_info_parse(slice_str(answer_text(info)), &group);
    for (const struct group_info_node *n = group.nodes; n < group.nodes + group.count; n++)
        if (n->is_master)
            other_ask(s, o, n->host, o->tls ? n->tls_port : n->port, false);
    snprintf(m.host, sizeof m.host, "%.*s", (int)strcspn(host, "\r"), host);
    snprintf(m.port, sizeof m.port, "%.*s", (int)strcspn(port, "\r"), port);
    anonymous.no_login = true;
    if (m.host[0] != '\0')
        other_ask(s, &anonymous, m.host, m.port, false);
}

static bool address_is_in(const struct buf *list, const struct link_options *o)
{
    char line[2 * MANIFEST_ADDRESS_MAX];

    snprintf(line, sizeof line, "\n%s %s\n", o->host, o->port);
    return o->socket == NULL && slice_contains(buf_slice(list), line);
}

/* False: the list has it already. */
static bool address_add(struct buf *list, const struct link_options *o)
{
    if (address_is_in(list, o))
        return false;
    if (o->socket == NULL)
        buf_append_format(list, "\n%s %s\n", o->host, o->port);
    return true;
}

static void refusal_note(struct node_search *s, const struct link_options *o, const char *address)
{
    char *first = s->asks_standby ? s->locked_standby : s->locked_active;

    if (strstr(err_text(), "NOAUTH") == NULL)
        return;
    if (strstr(err_text(), "in a rehearsal") != NULL) {
        s->has_found_rehearsal = true;
        return;
    }
    (void)address_add(&s->locked, o);
    if (first[0] == '\0')
        snprintf(first, MANIFEST_ADDRESS_MAX, "%s", address);
}

static void standby_take(struct node_search *s, const struct answer *info, struct standby_nodes *into)
{
    struct standby_nodes told = {};

    group_info_list_standby(slice_str(answer_text(info)), &told);
    standby_nodes_merge(into, &told, s->contact->until_ms);
    standby_nodes_fini(&told);
}

/* follows: also the masters that it names. */
static void node_ask(struct node_search *s, const struct link_options *o, bool follows)
{
    const size_t known = s->asked.size;
    const msec_t began_ms = clock_steady_ms();
    struct answer info;
    struct link *l;
    enum err e;

    if (began_ms > s->deadline_ms || !address_add(&s->asked, o))
        return;
    if ((e = link_open(o, &l)) == OK) {
        if ((e = link_ask(l, &info, "INFO", "replication", "archive", "backup", "group", "region", "standby")) == OK) {
            const bool is_own = s->judge(s->context, &info, link_address(l));

            (void)address_add(&s->answered, o);
            if (is_own && !s->asks_standby && s->contact->nodes.count == 0)
                standby_take(s, &info, &s->standby);
            if (is_own && !o->no_login && s->named_standby.count == 0)
                standby_take(s, &info, &s->named_standby);
            if (!is_own && !o->no_login && follows && s->expects_own)
                snprintf(s->named_problem, sizeof s->named_problem, "%.200s is not a node of %s", link_address(l),
                         s->catalog->owners[s->owner].id);
            s->has_found_own |= is_own;
            s->has_asked_cluster |= is_own && !o->no_login && s->catalog->owners[s->owner].cluster;
            if (follows && (is_own || !o->no_login))
                masters_ask(s, o, l, &info);
            answer_free(&info);
        } else {
            refusal_note(s, o, link_address(l));
        }
        link_close(l);
    }
    if (e != OK && clock_steady_ms() - began_ms > LATE_MS)
        (void)address_add(&s->late, o);
    if (e != OK && !o->no_login && follows)
        snprintf(s->named_problem, sizeof s->named_problem, "%s", err_text());
    if (e == ERR_INVALID && !o->no_login) /* a node that refuses the login may still be found among the recorded ones */
        s->asked.size = known;
}

/* ---- The recorded addresses ---- */

static struct link_options options_of(const struct node_search *s, const char *host, const char *port)
{
    struct link_options o = s->link != NULL ? *s->link : (struct link_options){};

    o.socket = NULL;
    o.host = host;
    o.port = port;
    o.no_login = true;
    o.timeout_s = REPLY_S_MAX;
    return o;
}

/* Writes a node's port for the tool's TLS setting, or its other one. Returns false if that is closed. */
static bool port_of(const struct node_search *s, const struct standby_node *n, bool other, char out[PORT_TEXT_SIZE])
{
    const uint16_t port = (s->link != NULL && s->link->tls) != other ? n->tls_port : n->port;

    snprintf(out, PORT_TEXT_SIZE, "%u", port);
    return port != 0;
}

/* Returns false to stop the walk. */
typedef bool address_visit(struct node_search *s, const struct link_options *o);

/* "host:port" or "[host]:port". The path of a socket is skipped, and so is a standby node. */
static bool address_take(struct node_search *s, struct slice address, address_visit *visit)
{
    char text[MANIFEST_ADDRESS_MAX], *colon;
    struct link_options o;
    bool has_brackets;
    uint16_t port;

    snprintf(text, sizeof text, "%.*s", (int)address.size, (const char *)address.data);
    colon = strrchr(text, ':');
    if (colon == NULL || colon == text || strchr(text, '/') != NULL)
        return true;
    has_brackets = text[0] == '[' && colon[-1] == ']';
    colon[-has_brackets] = '\0';
    o = options_of(s, text + has_brackets, colon + 1);
    port = (uint16_t)strtoul(o.port, NULL, 10);
    if (standby_nodes_find(&s->standby, &(struct standby_node){.host = text + has_brackets, .port = port, .tls_port = port}) != NULL)
        return true;
    return visit(s, &o) && clock_steady_ms() <= s->deadline_ms;
}

static bool settings_walk(struct node_search *s, struct slice lines, address_visit *visit)
{
    while (lines.size > 0) {
        struct slice line = slice_take(&lines, '\n');
        const bool is_node =
            slice_skip(&line, "neighbour ") || slice_skip(&line, s->link != NULL && s->link->tls ? STANDBY_SETTING_TLS : STANDBY_SETTING);

        if (is_node && !address_take(s, line, visit))
            return false;
    }
    return true;
}

/* The regions may have changed roles since the newest backup, so each of its addresses counts unless it is a standby node's. */
static bool active_walk(struct node_search *s, address_visit *visit)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    bool goes_on = true;

    for (size_t i = 0; newest != NULL && i < newest->manifest.count && goes_on; i++) {
        const struct manifest_node *n = &newest->manifest.nodes[i];
        struct buf settings = {};

        goes_on = address_take(s, slice_str(n->address), visit);
        if (goes_on && stored_read_small(s->catalog->stored, n, SETTINGS_PATH, &settings) == OK)
            goes_on = settings_walk(s, buf_slice(&settings), visit);
        buf_free(&settings);
    }
    return goes_on;
}

static void backup_standby_add(const struct node_search *s, struct standby_nodes *out)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;

    for (size_t i = 0; newest != NULL && i < newest->manifest.count; i++) {
        struct standby_nodes listed = {};
        struct buf settings = {};

        if (stored_read_small(s->catalog->stored, &newest->manifest.nodes[i], SETTINGS_PATH, &settings) == OK)
            standby_nodes_parse_settings(&listed, buf_slice(&settings));
        standby_nodes_merge(out, &listed, s->contact->until_ms);
        standby_nodes_fini(&listed);
        buf_free(&settings);
    }
}

static void region_begin(struct node_search *s, bool is_standby)
{
    s->asks_standby = is_standby;
    s->deadline_ms = clock_steady_ms() + SEARCH_MS_MAX;
}

static bool recorded_ask(struct node_search *s, const struct link_options *o)
{
    node_ask(s, o, true);
    return true;
}

static void standby_ask(struct node_search *s, const struct standby_nodes *nodes, bool logs_in)
{
    region_begin(s, true);
    for (size_t i = 0; i < nodes->count; i++) {
        char port[PORT_TEXT_SIZE];
        struct link_options o = options_of(s, nodes->all[i].host, port);

        o.no_login = !logs_in;
        if (port_of(s, &nodes->all[i], false, port))
            node_ask(s, &o, !logs_in);
    }
}

void node_search_run(struct node_search *s, bool asks_named, bool asks_active)
{
    for (size_t i = 0; i < s->contact->nodes.count; i++)
        standby_nodes_add(&s->standby, s->contact->nodes.all[i]);
    region_begin(s, false);
    if (asks_named) {
        struct link_options named = *s->link;

        named.timeout_s = REPLY_S_MAX;
        node_ask(s, &named, true);
    }
    if (s->contact->nodes.count == 0)
        backup_standby_add(s, &s->standby);
    if (s->contact->is_unrecorded || s->contact->damage != NULL) /* a standby may have been added since the backup */
        (void)active_walk(s, recorded_ask);
    standby_ask(s, &s->standby, false);
    region_begin(s, false);
    if (asks_active)
        (void)active_walk(s, recorded_ask);
}

void node_search_log_in_at_standby(struct node_search *s)
{
    if (s->locked.size == 0)
        return;
    buf_clear(&s->asked);
    buf_append_slice(&s->asked, buf_slice(&s->answered));
    standby_ask(s, &s->named_standby, true);
}

/* ---- Servers that cannot be asked ---- */

void node_search_begin_probes(struct node_search *s)
{
    s->deadline_ms = clock_steady_ms() + SEARCH_MS_MAX;
}

/* A node in a rehearsal closes the connections of strangers at once, and so does a proxy without a server. */
static bool is_running(const struct node_search *s, const struct link_options *o)
{
    return clock_steady_ms() <= s->deadline_ms && link_is_accepted(o);
}

enum node_outcome node_search_outcome(struct node_search *s, const struct standby_node *node, char address[MANIFEST_ADDRESS_MAX])
{
    char port[PORT_TEXT_SIZE];
    const struct link_options o = options_of(s, node->host, port);

    for (int other = 0; other < 2; other++) {
        if (!port_of(s, node, other, port))
            continue;
        snprintf(address, MANIFEST_ADDRESS_MAX, strchr(o.host, ':') != NULL ? "[%s]:%s" : "%s:%s", o.host, port);
        if (address_is_in(&s->answered, &o))
            return NODE_ANSWERED;
        if (address_is_in(&s->locked, &o))
            return NODE_LOCKED;
        if (is_running(s, &o))
            return address_is_in(&s->late, &o) ? NODE_STALLED : NODE_LOCKED;
    }
    return NODE_ABSENT;
}

static bool is_no_unasked_server(struct node_search *s, const struct link_options *o)
{
    return !address_add(&s->asked, o) || !is_running(s, o);
}

bool node_search_has_unasked_active(struct node_search *s)
{
    buf_clear(&s->asked);
    buf_append_slice(&s->asked, buf_slice(&s->answered));
    node_search_begin_probes(s);
    return !active_walk(s, is_no_unasked_server) && clock_steady_ms() <= s->deadline_ms;
}

void node_search_fini(struct node_search *s)
{
    standby_nodes_fini(&s->standby);
    standby_nodes_fini(&s->named_standby);
    buf_free(&s->asked);
    buf_free(&s->answered);
    buf_free(&s->locked);
    buf_free(&s->late);
}
