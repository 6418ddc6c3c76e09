/*
 * layout.c - restored nodes get new ids, so that they do not disturb the old cluster if that still runs.
 */
#include "tools/snapshot/restore/layout.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/num.h"
#include "base/rng.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

enum { BUS_PORT_OFFSET = 10000, PORT_MAX = 65535 };

/* ---- Addresses ---- */

static bool port_parse(const char *text, int *out)
{
    int64_t port;

    if (!num_parse_i64(slice_str(text), &port) || port < 1 || port > PORT_MAX)
        return false;
    *out = (int)port;
    return true;
}

/* nodes.conf holds IP addresses, so a host name is resolved here. */
static enum err host_resolve(char *host, char ip[INET6_ADDRSTRLEN])
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found, *chosen;
    size_t size = strlen(host);
    int failure;

    if (host[0] == '[' && host[size - 1] == ']') {
        host[size - 1] = '\0';
        host++;
    }
    failure = getaddrinfo(host, NULL, &hints, &found);
    if (failure == 0) {
        for (chosen = found; chosen->ai_family != AF_INET && chosen->ai_next != NULL;)
            chosen = chosen->ai_next;
        failure = getnameinfo(chosen->ai_addr, chosen->ai_addrlen, ip, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST);
        freeaddrinfo(found);
    }
    return failure == 0 ? OK : err_set(ERR_INVALID, "--nodes: %.100s: %s", host, gai_strerror(failure));
}

static enum err address_parse(char *text, struct layout_node *n)
{
    char *bus = strchr(text, '@'), *colon;

    if (bus != NULL)
        *bus++ = '\0';
    colon = strrchr(text, ':');
    if (colon == NULL || colon == text || !port_parse(colon + 1, &n->port) || (bus != NULL && !port_parse(bus, &n->bus_port)))
        return err_set(ERR_INVALID, "--nodes: '%.100s' is not IP:PORT or IP:PORT@CLUSTER-PORT", text);
    if (bus == NULL)
        n->bus_port = n->port + BUS_PORT_OFFSET;
    if (n->bus_port > PORT_MAX)
        return err_set(ERR_INVALID, "--nodes: %.100s needs a cluster-port, as IP:PORT@CLUSTER-PORT", text);
    *colon = '\0';
    return host_resolve(text, n->ip);
}

static enum err ports_check(const struct layout *l, const struct layout_node *n)
{
    for (const struct layout_node *other = l->nodes; other <= n; other++)
        if (strcmp(other->ip, n->ip) == 0 && (other->port == n->bus_port || other->bus_port == n->port ||
                                              (other != n && (other->port == n->port || other->bus_port == n->bus_port))))
            return err_set(ERR_INVALID, "--nodes: a port of %s:%d@%d is used twice", n->ip, n->port, n->bus_port);
    return OK;
}

static enum err addresses_parse(struct layout *l, const struct layout_options *o)
{
    char *copy = xstrdup(o->addresses), *rest = copy;
    size_t found = 0;
    enum err e = OK;

    for (; e == OK && rest != NULL && found < l->count; found++) {
        e = address_parse(strsep(&rest, ","), &l->nodes[found]);
        if (e == OK)
            e = ports_check(l, &l->nodes[found]);
    }
    if (e == OK && (rest != NULL || found < l->count))
        e = err_set(ERR_INVALID, "--nodes takes %zu addresses, as 10.0.0.1:6379,10.0.0.2:6379: the cluster had %zu masters, and --replicas "
                                 "is %zu. For another number of masters, restore into a running cluster with --into-empty",
                    l->count, l->masters->count, o->replicas);
    free(copy);
    return e;
}

/* ---- Life ---- */

static void ids_make(struct layout *l, const struct layout_options *o)
{
    struct buf text = {0};
    struct rng rng;
    uint64_t seed;

    if (o->addresses != NULL) {
        buf_append_str(&text, o->seed);
        for (const struct layout_node *n = l->nodes; n < l->nodes + l->count; n++) { /* however the addresses were spelled */
            buf_append_format(&text, "%c%s:%d", n == l->nodes ? ' ' : ',', n->ip, n->port);
            if (n->bus_port != n->port + BUS_PORT_OFFSET)
                buf_append_format(&text, "@%d", n->bus_port);
        }
        seed = hash_sum(buf_slice(&text));
        buf_free(&text);
    } else {
        check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    }
    rng_seed(&rng, seed);
    for (size_t i = 0; i < l->count; i++)
        rng_hex(&rng, l->nodes[i].id, MANIFEST_NODE_ID_BYTES);
}

enum err layout_make(const struct sources *masters, const struct layout_options *o, struct layout *out)
{
    struct layout l = {.masters = masters};
    enum err e;

    if (masters->count == 0 || o->replicas >= MANIFEST_NODES_MAX / masters->count)
        return err_set(ERR_INVALID, "a cluster must have 1 to %d nodes", MANIFEST_NODES_MAX);
    if (o->replicas > 0 && o->addresses == NULL)
        return err_set(ERR_INVALID, "--replicas needs --nodes");
    l.count = masters->count * (o->replicas + 1);
    l.nodes = xcalloc(l.count, sizeof *l.nodes);
    e = o->addresses != NULL ? addresses_parse(&l, o) : OK;
    ids_make(&l, o);
    if (e != OK)
        layout_free(&l);
    else
        *out = l;
    return e;
}

void layout_free(struct layout *l)
{
    free(l->nodes);
    l->nodes = NULL;
}

void layout_folder(const struct layout *l, size_t node, const char *parent, char out[VFS_PATH_MAX])
{
    char name[INET6_ADDRSTRLEN + 16];

    snprintf(name, sizeof name, "%s-%d", l->nodes[node].ip, l->nodes[node].port);
    vfs_path(out, parent, name);
}

/* ---- nodes.conf ---- */

/* Writes `first` before the first range and `separator` before the others. */
static void ranges_format(const bool slots[SLOTS], bool wanted, const char *first, const char *separator, struct buf *out)
{
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        unsigned from = slot;

        if (slots[slot] != wanted)
            continue;
        while (slot + 1 < SLOTS && slots[slot + 1] == wanted)
            slot++;
        buf_append_format(out, "%s%u-%u", first, from, slot);
        first = separator;
    }
}

/* Whether the nodes know each other and have all slots. Any other node is meant to join a cluster, and to take its identity. */
static bool is_whole_cluster(const struct layout *l)
{
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        bool has_owner = false;

        for (size_t i = 0; i < l->masters->count && !has_owner; i++)
            has_owner = l->masters->all[i].slots[slot];
        if (!has_owner)
            return false;
    }
    return l->nodes[0].ip[0] != '\0';
}

void layout_nodes_conf(const struct layout *l, size_t node, struct buf *out)
{
    size_t masters = l->masters->count;

    check(masters > 0);
    for (size_t i = 0; i < l->count; i++) {
        const struct layout_node *n = &l->nodes[i];
        size_t epoch = n->ip[0] != '\0' ? i % masters + 1 : 0; /* a lone node must not take slots from the cluster that it meets */

        if (i != node && n->ip[0] == '\0')
            continue;
        buf_append_format(out, "%s %s:%d@%d %s%s %s 0 0 %zu connected", n->id, n->ip, n->port, n->bus_port, i == node ? "myself," : "",
                          i < masters ? "master" : "slave", i < masters ? "-" : l->nodes[i % masters].id, epoch);
        if (i < masters)
            ranges_format(l->masters->all[i].slots, true, " ", " ", out);
        buf_append_str(out, "\n");
    }
    buf_append_format(out, "vars currentEpoch %zu lastVoteEpoch 0", masters);
    if (is_whole_cluster(l)) /* so it cannot merge with its original, even before all its nodes have started */
        buf_append_format(out, " clusterIdentity %llu", (unsigned long long)(hash_sum(slice_str(l->nodes[0].id)) >> 1 | 1));
    if (node < masters) /* it may hold keys of slots that were moving, and drops them at its start */
        ranges_format(l->masters->all[node].slots, false, " droppingSlots ", ",", out);
    buf_append_str(out, "\n");
}

void layout_server_options(const struct layout *l, size_t node, bool is_tls, struct buf *out)
{
    const struct layout_node *n = &l->nodes[node];

    buf_append_str(out, " --cluster-enabled yes");
    if (n->ip[0] != '\0')
        buf_append_format(out, " --%s %d", is_tls ? "tls-port" : "port", n->port);
    if (n->ip[0] != '\0' && (is_tls || n->bus_port != n->port + BUS_PORT_OFFSET)) /* tls.md sets cluster-port in the file */
        buf_append_format(out, " --cluster-port %d", n->bus_port);
}
