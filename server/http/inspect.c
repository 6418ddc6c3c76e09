/*
 * inspect.c - the cluster as JSON: what CLUSTER INFO, NODES, SLOTS and KEYSLOT tell, and INFO of any node.
 *
 * All but a node's INFO comes from the routing map, which is read without a lock. Without a working cluster the pages say what this
 * node knows, with status 503.
 */
#include <stdio.h>

#include "base/hash.h"
#include "base/num.h"
#include "base/text.h"
#include "cluster/report.h"
#include "cluster/routing.h"
#include "server/client/peer.h"
#include "server/cluster/cluster_service.h"
#include "server/http/answer.h"
#include "server/http/fields.h"
#include "server/http/relay.h"
#include "server/node/node.h"
#include "server/stat/info.h"

enum { BAD_REQUEST = 400, NOT_FOUND = 404, UNAVAILABLE = 503 };
enum { STEP_MS = 2000, ADDRESS_SIZE = CLUSTER_IP_SIZE + 16 };

/* ---- The map ---- */

static void refuse(struct http_answer *a, unsigned status, const char *why)
{
    a->status = status;
    buf_clear(&a->body);
    buf_append_str(&a->body, "{\"error\": ");
    text_json(&a->body, slice_str(why));
    buf_append_str(&a->body, "}\n");
}

/* NULL: there is none to show, and the answer says why. Else map_done ends its use. */
static const struct cluster_map *map_begin(const struct http_request *r, struct http_answer *a)
{
    struct cluster_service *s = node_cluster(r->node);
    const struct cluster_map *map = s != NULL ? cluster_service_map(s) : NULL;

    a->type = HTTP_JSON;
    if (map == NULL) {
        if (s != NULL)
            cluster_service_map_done(s);
        if (node_is_cluster(r->node))
            refuse(a, UNAVAILABLE, "the node is loading its data");
        else
            refuse(a, NOT_FOUND, "this node is not in a cluster: cluster-enabled is no");
        return NULL;
    }
    if (!map->ok)
        a->status = UNAVAILABLE;
    return map;
}

static void map_done(const struct http_request *r)
{
    cluster_service_map_done(node_cluster(r->node));
}

/* A node that nobody has met does not know its address: it is the one that the request came to. */
static const char *ip_of(const struct http_request *r, const struct cluster_map *map, size_t node, char out[ADDRESS_SIZE])
{
    char address[64], local[64], *colon;

    snprintf(out, ADDRESS_SIZE, "%s", map->nodes[node].ip);
    if (out[0] == '\0' && node == map->myself) {
        peer_addresses(http_socket(r), address, local);
        if ((colon = strrchr(local, ':')) != NULL)
            *colon = '\0';
        snprintf(out, ADDRESS_SIZE, "%.*s", (int)strcspn(local + (local[0] == '['), "]"), local + (local[0] == '['));
    }
    return out;
}

static unsigned port_of(const struct routing_node *n)
{
    return n->port != 0 ? n->port : n->tls_port;
}

/* "127.0.0.1:7001", "[::1]:7001" */
static void put_address(const struct http_request *r, const struct cluster_map *map, size_t node, struct buf *out)
{
    char ip[ADDRESS_SIZE], text[ADDRESS_SIZE + 16];

    (void)ip_of(r, map, node, ip);
    snprintf(text, sizeof text, strchr(ip, ':') != NULL ? "[%s]:%u" : "%s:%u", ip, port_of(&map->nodes[node]));
    text_json(out, slice_str(text));
}

/* The next run of slots with one owner, from *first on; false: there is none. */
static bool next_range(const struct cluster_map *map, unsigned *first, unsigned *last)
{
    while (*first < SLOTS && map->owner[*first] == ROUTING_NOBODY)
        (*first)++;
    for (*last = *first; *last + 1 < SLOTS && map->owner[*last + 1] == map->owner[*first]; (*last)++)
        continue;
    return *first < SLOTS;
}

/* ---- Pages about the cluster ---- */

static void info_of(void *context, struct cluster *core)
{
    report_counts(core, context);
}

void http_cluster_info(const struct http_request *r, struct http_answer *a)
{
    const struct cluster_map *map = map_begin(r, a);
    struct report_counts n;

    if (map == NULL)
        return;
    map_done(r);
    cluster_service_read(node_cluster(r->node), info_of, &n);
    a->status = n.ok ? 200 : UNAVAILABLE;
    buf_append_format(&a->body,
                      "{\"cluster_state\": \"%s\", \"cluster_slots_assigned\": %u, \"cluster_slots_ok\": %u, "
                      "\"cluster_known_nodes\": %u, \"cluster_size\": %u}\n",
                      n.ok ? "ok" : "fail", n.slots_assigned, n.slots_ok, n.known_nodes, n.size);
}

static void put_node(const struct http_request *r, const struct cluster_map *map, size_t node, struct buf *out)
{
    const struct routing_node *n = &map->nodes[node];
    char ip[ADDRESS_SIZE];
    unsigned count = 0;

    buf_append_format(out, "{\"id\": \"%s\", \"ip\": ", n->id);
    text_json(out, slice_str(ip_of(r, map, node, ip)));
    buf_append_format(out, ", \"port\": %u, \"role\": \"%s\", \"slots\": \"", port_of(n), n->replica ? "slave" : "master");
    for (unsigned first = 0, last; next_range(map, &first, &last); first = last + 1) {
        if (map->owner[first] != node)
            continue;
        buf_append_format(out, first < last ? "%s%u-%u" : "%s%u", count > 0 ? "," : "", first, last);
        count += last - first + 1;
    }
    buf_append_format(out, "\", \"slot_count\": %u%s}", count, n->standby ? ", \"standby\": true" : "");
}

void http_cluster_nodes(const struct http_request *r, struct http_answer *a)
{
    const struct cluster_map *map = map_begin(r, a);

    if (map == NULL)
        return;
    buf_append_str(&a->body, "{\"nodes\": [");
    for (size_t i = 0; i < map->node_count; i++) {
        buf_append_str(&a->body, i > 0 ? ",\n  " : "\n  ");
        put_node(r, map, i, &a->body);
    }
    buf_append_str(&a->body, "]}\n");
    map_done(r);
}

void http_cluster_slots(const struct http_request *r, struct http_answer *a)
{
    const struct cluster_map *map = map_begin(r, a);
    unsigned assigned = 0, ranges = 0;

    if (map == NULL)
        return;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        assigned += map->owner[slot] != ROUTING_NOBODY;
    buf_append_format(&a->body, "{\"total_slots\": %u, \"assigned_slots\": %u, \"distribution\": [", SLOTS, assigned);
    for (unsigned first = 0, last; next_range(map, &first, &last); first = last + 1) {
        buf_append_str(&a->body, ranges++ > 0 ? ",\n  {\"node\": " : "\n  {\"node\": ");
        put_address(r, map, map->owner[first], &a->body);
        buf_append_format(&a->body, ", \"start_slot\": %u, \"end_slot\": %u, \"slot_count\": %u}", first, last, last - first + 1);
    }
    buf_append_str(&a->body, "]}\n");
    map_done(r);
}

void http_key_slot(const struct http_request *r, struct http_answer *a)
{
    const struct cluster_map *map = map_begin(r, a);
    struct slice key;

    if (map == NULL)
        return;
    if (http_argument(r, "key", &key)) {
        slot_t slot = hash_slot(key);

        buf_append_str(&a->body, "{\"key\": ");
        text_json(&a->body, key);
        buf_append_format(&a->body, ", \"slot\": %u, \"node\": ", slot);
        if (map->owner[slot] != ROUTING_NOBODY)
            put_address(r, map, map->owner[slot], &a->body);
        else
            buf_append_str(&a->body, "null");
        buf_append_str(&a->body, "}\n");
    } else {
        refuse(a, BAD_REQUEST, "the parameter ?key=... is missing");
    }
    map_done(r);
}

/* ---- One node ---- */

/* The node of the cluster that "ip:port", "[ip]:port" or "name:port" means; nobody else is ever connected to. */
static bool find_node(const struct http_request *r, const struct cluster_map *map, char id[CLUSTER_ID_SIZE + 1], bool *myself)
{
    char wanted[ADDRESS_SIZE + 16], *host = wanted, *port;
    int size = snprintf(wanted, sizeof wanted, "%.*s", (int)r->below.size, (const char *)r->below.data);

    if (size < 0 || (size_t)size >= sizeof wanted || (port = strrchr(wanted, ':')) == NULL)
        return false;
    *port++ = '\0';
    if (host[0] == '[' && port[-2] == ']') {
        port[-2] = '\0';
        host++;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        const struct routing_node *n = &map->nodes[i];
        char address[ADDRESS_SIZE], plain[8], secure[8];

        snprintf(plain, sizeof plain, "%u", n->port);
        snprintf(secure, sizeof secure, "%u", n->tls_port);
        (void)ip_of(r, map, i, address);
        if ((strcmp(port, plain) != 0 && strcmp(port, secure) != 0) ||
            (strcmp(host, address) != 0 && (n->hostname[0] == '\0' || strcasecmp(host, n->hostname) != 0)))
            continue;
        memcpy(id, n->id, CLUSTER_ID_SIZE + 1);
        *myself = i == map->myself;
        return true;
    }
    return false;
}

/* INFO of another node. */
static enum err fetch(const struct http_request *r, const char *id, struct fields *f)
{
    struct relay relay = {.node = r->node, .workers = r->workers, .to = slice_str(id), .commands = SLICE_LITERAL("*1\r\n$4\r\nINFO\r\n"),
                          .count = 1, .reply_bytes_max = RELAY_BYTES_MAX, .timeout_ms = STEP_MS};
    struct buf reply = {0};
    enum err e = relay_run(&relay, &reply);
    size_t head = reply.size > 0 && reply.data[0] == '=' ? strlen("txt:") : 0;
    const uint8_t *text = reply.size > 0 ? memchr(reply.data, '\n', reply.size) : NULL;

    if (e == OK && (reply.data[0] == '-' || text == NULL))
        e = err_set(ERR_PROTOCOL, "it answers INFO with: %.*s", (int)reply.size, (const char *)reply.data);
    if (e == OK) {
        buf_consume(&reply, (size_t)(text + 1 - reply.data) + head);
        fields_parse(f, &reply);
    }
    buf_free(&reply);
    return e;
}

static unsigned long long number_of(struct slice value)
{
    uint64_t number = 0;

    (void)num_parse_u64(value, &number);
    return number;
}

static void put_field(struct fields *f, const char *name, bool is_text, struct buf *out)
{
    struct slice value = {0};

    (void)fields_find(f, name, &value);
    buf_append_format(out, "\"%s\": ", name);
    if (is_text)
        text_json(out, value);
    else
        buf_append_format(out, "%llu", number_of(value));
    buf_append_str(out, ", ");
}

static void put_keyspace(struct fields *f, struct buf *out)
{
    struct slice db0 = {0}; /* INFO leaves an empty database out */

    (void)fields_find(f, "db0", &db0);
    buf_append_format(out, "\"keyspace\": {\"db0\": {\"keys\": %llu, \"expires\": %llu}}}\n", number_of(field_part(db0, "keys")),
                      number_of(field_part(db0, "expires")));
}

static void own_info(struct node *n, struct fields *f)
{
    struct buf text = {0};

    info_text(n, NULL, 0, &text);
    fields_parse(f, &text);
}

void http_cluster_node(const struct http_request *r, struct http_answer *a)
{
    const struct cluster_map *map = map_begin(r, a);
    struct fields f = {0};
    char id[CLUSTER_ID_SIZE + 1];
    bool found, myself;
    enum err e = OK;

    if (map == NULL)
        return;
    found = find_node(r, map, id, &myself);
    map_done(r);
    if (!found) {
        refuse(a, NOT_FOUND, "no node of the cluster has this address: /redis-cluster/nodes lists them");
        return;
    }
    if (myself)
        own_info(r->node, &f);
    else
        e = fetch(r, id, &f);
    if (e != OK) {
        refuse(a, UNAVAILABLE, err_text()[0] != '\0' ? err_text() : "the node does not answer");
        return;
    }
    buf_append_str(&a->body, "{\"node\": ");
    text_json(&a->body, r->below);
    buf_append_str(&a->body, ", ");
    put_field(&f, "role", true, &a->body);
    put_field(&f, "connected_slaves", false, &a->body);
    put_field(&f, "used_memory", false, &a->body);
    put_field(&f, "used_memory_human", true, &a->body);
    put_field(&f, "total_commands_processed", false, &a->body);
    put_keyspace(&f, &a->body);
    fields_free(&f);
}
