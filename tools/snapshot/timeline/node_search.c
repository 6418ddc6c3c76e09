/*
 * node_search.c - see node_search.h. Each region has its own time limit, because the addresses of a lost one may use it up.
 */
#include "tools/snapshot/timeline/node_search.h"

#include "base/clock.h"
#include "tools/snapshot/client/group_info.h"
#include "tools/snapshot/client/nodes.h"

#include <stdio.h>

enum { REPLY_S_MAX = 2, SEARCH_MS_MAX = 10000 };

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

static void refusal_note(struct node_search *s, const char *address)
{
    if (strstr(err_text(), "NOAUTH") == NULL)
        return;
    if (strstr(err_text(), "in a rehearsal") != NULL)
        s->has_found_rehearsal = true;
    else if (s->locked[s->region][0] == '\0')
        snprintf(s->locked[s->region], sizeof s->locked[s->region], "%s", address);
}

/* follows: also the masters that it names. */
static void node_ask(struct node_search *s, const struct link_options *o, bool follows)
{
    const size_t known = s->asked.size;
    struct answer info;
    struct link *l;
    enum err e;

    if (clock_steady_ms() > s->deadline_ms || !address_add(&s->asked, o))
        return;
    if ((e = link_open(o, &l)) == OK) {
        if ((e = link_ask(l, &info, "INFO", "replication", "archive", "backup", "group", "region", "standby")) == OK) {
            const bool is_own = s->judge(s->context, &info, link_address(l));

            (void)address_add(&s->answered, o);
            if (is_own && s->finds_standby && s->region == NODE_SEARCH_ACTIVE && s->told_standby.size == 0)
                group_info_append_standby(slice_str(answer_text(&info)), &s->told_standby);
            if (is_own && !o->no_login && s->named_standby.size == 0)
                group_info_append_standby(slice_str(answer_text(&info)), &s->named_standby);
            s->has_found_own |= is_own;
            s->has_asked_cluster |= is_own && !o->no_login && s->catalog->owners[s->owner].cluster;
            if (follows && (is_own || !o->no_login))
                masters_ask(s, o, l, &info);
            answer_free(&info);
        } else {
            refusal_note(s, link_address(l));
        }
        link_close(l);
    }
    if (e != OK && !o->no_login && follows)
        snprintf(s->named_problem, sizeof s->named_problem, "%s", err_text());
    if (e == ERR_INVALID && !o->no_login) /* a node that refuses the login may still be found among the recorded ones */
        s->asked.size = known;
}

/* ---- The recorded addresses ---- */

/* Returns false to stop the walk. */
typedef bool address_visit(struct node_search *s, const struct link_options *o);

/* "host:port" or "[host]:port". The path of a socket is skipped. */
static bool address_take(struct node_search *s, struct slice address, address_visit *visit)
{
    struct link_options o = s->link != NULL ? *s->link : (struct link_options){};
    char text[MANIFEST_ADDRESS_MAX], *colon;
    bool has_brackets;

    snprintf(text, sizeof text, "%.*s", (int)address.size, (const char *)address.data);
    colon = strrchr(text, ':');
    if (colon == NULL || colon == text || strchr(text, '/') != NULL)
        return true;
    has_brackets = text[0] == '[' && colon[-1] == ']';
    colon[-has_brackets] = '\0';
    o.socket = NULL;
    o.host = text + has_brackets;
    o.port = colon + 1;
    o.no_login = true;
    o.timeout_s = REPLY_S_MAX;
    return visit(s, &o) && clock_steady_ms() <= s->deadline_ms;
}

static bool standby_lines_walk(struct node_search *s, struct slice lines, bool all_ports, address_visit *visit)
{
    while (lines.size > 0) {
        struct slice line = slice_take(&lines, '\n');
        const bool is_tls = slice_skip(&line, SETTINGS_STANDBY_NODE_TLS);

        if ((is_tls || slice_skip(&line, SETTINGS_STANDBY_NODE)) && (all_ports || is_tls == (s->link != NULL && s->link->tls)) &&
            !address_take(s, line, visit))
            return false;
    }
    return true;
}

static bool neighbours_walk(struct node_search *s, struct slice lines, address_visit *visit)
{
    while (lines.size > 0) {
        struct slice line = slice_take(&lines, '\n');

        if (slice_skip(&line, "neighbour ") && !address_take(s, line, visit))
            return false;
    }
    return true;
}

/*
 * Visits the addresses of s->region. all_ports: both the TLS port and the other one of each standby node. If the archive names the standby,
 * the regions may have changed roles since the backup, so all other addresses count as active ones.
 */
static void recorded_walk(struct node_search *s, bool all_ports, address_visit *visit)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    const bool is_active = s->region == NODE_SEARCH_ACTIVE, has_record = s->standby_nodes.size > 0;
    bool goes_on =
        is_active || (standby_lines_walk(s, has_record ? s->standby_nodes : buf_slice(&s->told_standby), all_ports, visit) && !has_record);

    for (size_t i = 0; newest != NULL && i < newest->manifest.count && goes_on; i++) {
        const struct manifest_node *n = &newest->manifest.nodes[i];
        struct buf settings = {};

        goes_on = !is_active || address_take(s, slice_str(n->address), visit);
        if (goes_on && stored_read_small(s->catalog->stored, n, SETTINGS_PATH, &settings) == OK)
            goes_on = (!is_active || neighbours_walk(s, buf_slice(&settings), visit)) &&
                      ((is_active && !has_record) || standby_lines_walk(s, buf_slice(&settings), all_ports, visit));
        buf_free(&settings);
    }
}

static void region_begin(struct node_search *s, enum node_search_region region)
{
    s->region = region;
    s->deadline_ms = clock_steady_ms() + SEARCH_MS_MAX;
}

static bool recorded_ask(struct node_search *s, const struct link_options *o)
{
    node_ask(s, o, true);
    s->has_standby_answered |= s->region == NODE_SEARCH_STANDBY && address_is_in(&s->answered, o);
    return true;
}

void node_search_run(struct node_search *s, bool asks_named, bool asks_active)
{
    region_begin(s, NODE_SEARCH_ACTIVE);
    if (asks_named) {
        struct link_options named = *s->link;

        named.timeout_s = REPLY_S_MAX;
        node_ask(s, &named, true);
    }
    if (s->finds_standby)
        recorded_walk(s, false, recorded_ask);
    region_begin(s, NODE_SEARCH_STANDBY);
    recorded_walk(s, false, recorded_ask);
    region_begin(s, NODE_SEARCH_ACTIVE);
    if (asks_active)
        recorded_walk(s, false, recorded_ask);
    buf_free(&s->asked);
}

static bool listed_ask(struct node_search *s, const struct link_options *o)
{
    struct link_options with_login = *o;

    with_login.no_login = false;
    node_ask(s, &with_login, false);
    s->has_standby_answered |= address_is_in(&s->answered, o);
    return true;
}

void node_search_log_in_at_standby(struct node_search *s)
{
    char *locked = s->locked[NODE_SEARCH_STANDBY];
    char before[MANIFEST_ADDRESS_MAX];

    if (locked[0] == '\0' || s->named_standby.size == 0)
        return;
    memcpy(before, locked, sizeof before);
    locked[0] = '\0';
    buf_append_slice(&s->asked, buf_slice(&s->answered));
    region_begin(s, NODE_SEARCH_STANDBY);
    (void)standby_lines_walk(s, buf_slice(&s->named_standby), false, listed_ask);
    region_begin(s, NODE_SEARCH_STANDBY);
    recorded_walk(s, false, recorded_ask);
    if (locked[0] == '\0' && clock_steady_ms() > s->deadline_ms) /* some have not been asked again */
        memcpy(locked, before, sizeof before);
    buf_free(&s->asked);
}

/* ---- Servers that cannot be asked ---- */

static bool address_add_any(struct node_search *s, const struct link_options *o)
{
    (void)address_add(&s->asked, o);
    return true;
}

/* A node in a rehearsal closes the connections of strangers at once, and so does a proxy without a server. */
static bool recorded_probe(struct node_search *s, const struct link_options *o)
{
    if (!address_add(&s->asked, o) || !link_is_accepted(o))
        return true;
    snprintf(s->probed, sizeof s->probed, strchr(o->host, ':') != NULL ? "[%s]:%s" : "%s:%s", o->host, o->port);
    return false;
}

/* Once a standby node has answered, the TLS options are known to be right, and its other port must not count. */
bool node_search_find_locked(struct node_search *s, enum node_search_region region, char out[MANIFEST_ADDRESS_MAX])
{
    memcpy(s->probed, s->locked[region], sizeof s->probed);
    if (s->probed[0] == '\0') {
        buf_append_slice(&s->asked, buf_slice(&s->answered));
        region_begin(s, NODE_SEARCH_STANDBY);
        if (region == NODE_SEARCH_ACTIVE)
            recorded_walk(s, true, address_add_any);
        region_begin(s, region);
        recorded_walk(s, !s->has_standby_answered, recorded_probe);
        buf_free(&s->asked);
    }
    memcpy(out, s->probed, sizeof s->probed);
    return out[0] != '\0';
}

void node_search_fini(struct node_search *s)
{
    buf_free(&s->answered);
    buf_free(&s->told_standby);
    buf_free(&s->named_standby);
}
