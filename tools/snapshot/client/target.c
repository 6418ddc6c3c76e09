/*
 * target.c - RESTORE, to whichever node has the key's slot.
 *
 * Of a batch every node gets its keys at once. What a node sends elsewhere (MOVED, ASK, TRYAGAIN) is then sent alone, where it belongs.
 */
#include "tools/snapshot/client/target.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "tools/snapshot/client/identity.h"
#include "tools/snapshot/client/master.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { HOST_MAX = 300, NODES_MAX = 1024, REDIRECTIONS_MAX = 60, TRY_AGAIN_MS = 200, NO_NODE = UINT16_MAX };
enum { IDLE_MS = 500 };            /* less than the shortest `timeout` that a server can have */
enum { BULK_LIMIT_MIN = 1 << 20 }; /* the least proto-max-bulk-len that a server can have */

struct target_node {
    struct cluster_master peer; /* in a cluster */
    struct link *link;
    msec_t used_ms;
    struct buf requests; /* of the batch */
    uint64_t evicted;    /* its evicted_keys before the first key was sent */
};

struct target {
    struct link_options options; /* strings are borrowed */
    bool cluster;
    struct server_identity server; /* outside a cluster */
    uint64_t db;
    struct target_node nodes[NODES_MAX];
    size_t count;
    uint16_t owner[SLOTS];       /* index of a node */
    struct target_figures figures;
    size_t watched; /* the nodes whose evictions are counted */
    bool was_empty;
};

/* ---- Nodes ---- */

/* A new node is confirmed by its `id`, or if that is not known, by the `referrer` that has redirected a key to it. */
struct node_address {
    const char *host, *port, *id;
    struct link *referrer;
};

static enum err node_find(struct target *t, const struct node_address *a, size_t *out)
{
    struct target_node *n;

    for (size_t i = 0; i < t->count; i++) {
        const struct cluster_master *known = &t->nodes[i].peer;

        if (strcmp(known->host, a->host) == 0 && strcmp(known->port, a->port) == 0 && (a->id == NULL || strcmp(known->id, a->id) == 0)) {
            *out = i;
            return OK;
        }
    }
    if (t->count == NODES_MAX || strlen(a->host) >= sizeof n->peer.host || strlen(a->port) >= sizeof n->peer.port)
        return err_set(ERR_INVALID, "the cluster redirects to more than %d nodes, or to an invalid address: %.100s", NODES_MAX, a->host);
    n = &t->nodes[t->count];
    snprintf(n->peer.host, sizeof n->peer.host, "%s", a->host);
    snprintf(n->peer.port, sizeof n->peer.port, "%s", a->port);
    snprintf(n->peer.id, sizeof n->peer.id, "%s", a->id != NULL ? a->id : "");
    TRY(a->id != NULL ? identity_connect(&t->options, &n->peer, &n->link) : identity_follow(&t->options, a->referrer, &n->peer, &n->link));
    *out = t->count++;
    return OK;
}

static enum err send_select(struct target *t)
{
    char number[24];
    struct answer r;

    snprintf(number, sizeof number, "%" PRIu64, t->db);
    TRY(link_ask(t->nodes[0].link, &r, "SELECT", number));
    answer_free(&r);
    return OK;
}

/* A link is idle while a backup is opened or other nodes are filled, and the node may have closed it. No reply may be outstanding. */
static enum err node_revive(struct target *t, struct target_node *n)
{
    bool was_idle = clock_steady_ms() - n->used_ms >= IDLE_MS;
    struct answer r;
    enum err e;

    n->used_ms = clock_steady_ms();
    if (!was_idle)
        return OK;
    if ((e = link_ask(n->link, &r, "PING")) == OK)
        answer_free(&r);
    if (e == OK || e == ERR_INVALID) /* the user may lack the permission */
        return OK;
    link_close(n->link);
    n->link = NULL;
    if (t->cluster)
        return identity_connect(&t->options, &n->peer, &n->link);
    TRY(master_connect(&t->options, &n->link));
    TRY(identity_confirm_server(n->link, &t->server));
    return send_select(t);
}

static enum err node_send(struct target *t, size_t node, const struct buf *requests)
{
    TRY(node_revive(t, &t->nodes[node]));
    return link_send(t->nodes[node].link, requests);
}

/* CLUSTER SLOTS: [first, last, [host, port, id, ...], ...] */
static enum err range_take(struct target *t, const struct answer *r)
{
    const struct answer *master = r->kind == ANSWER_ARRAY && r->count > 2 ? &r->items[2] : NULL;
    char port[24];
    struct node_address a = {.port = port};
    size_t node;

    if (master == NULL || master->kind != ANSWER_ARRAY || master->count < 2 || r->items[0].number < 0 || r->items[1].number >= SLOTS)
        return err_set(ERR_PROTOCOL, "unexpected reply to CLUSTER SLOTS");
    snprintf(port, sizeof port, "%lld", (long long)master->items[1].number);
    a.host = answer_text(&master->items[0])[0] != '\0' ? answer_text(&master->items[0]) : t->options.host;
    a.id = master->count > 2 ? answer_text(&master->items[2]) : "";
    TRY(node_find(t, &a, &node));
    for (int64_t s = r->items[0].number; s <= r->items[1].number; s++)
        t->owner[s] = (uint16_t)node;
    return OK;
}

static enum err map_read(struct target *t, struct link *seed)
{
    struct answer r;
    enum err e = OK;

    for (size_t i = 0; i < SLOTS; i++)
        t->owner[i] = NO_NODE;
    TRY(link_ask(seed, &r, "CLUSTER", "SLOTS"));
    for (size_t i = 0; i < r.count && e == OK; i++)
        e = range_take(t, &r.items[i]);
    answer_free(&r);
    return e;
}

enum err target_open(const struct link_options *o, struct target **out)
{
    struct target *t = xcalloc(1, sizeof *t);
    struct link *seed = NULL;
    enum err e;

    t->options = *o;
    e = master_connect(o, &seed);
    if (e == OK)
        e = nodes_in_cluster(seed, &t->cluster);
    if (e == OK && t->cluster) {
        e = map_read(t, seed);
        link_close(seed);
    } else {
        t->nodes[0].link = seed; /* owner is 0 everywhere */
        t->count = 1;
        if (e == OK)
            e = identity_confirm_server(seed, &t->server);
    }
    if (e != OK) {
        target_close(t);
        return e;
    }
    *out = t;
    return OK;
}

void target_close(struct target *t)
{
    if (t == NULL)
        return;
    for (size_t i = 0; i < NODES_MAX; i++) {
        link_close(t->nodes[i].link);
        buf_free(&t->nodes[i].requests);
    }
    free(t);
}

void target_figures(const struct target *t, struct target_figures *out)
{
    *out = t->figures;
}

enum err target_each_master(struct target *t, void *context, enum err (*visit)(void *context, struct link *master))
{
    struct cluster_masters all;
    enum err e = OK;

    if (t->count == 0)
        return err_set(ERR_INVALID, "no node of the cluster has slots");
    TRY(node_revive(t, &t->nodes[0]));
    if (!t->cluster)
        return visit(context, t->nodes[0].link);
    TRY(nodes_all_masters(t->nodes[0].link, &t->options, &all));
    for (size_t i = 0; i < all.count && e == OK; i++) {
        struct link *l = NULL;

        e = identity_connect(&t->options, &all.masters[i], &l);
        if (e == OK)
            e = visit(context, l);
        link_close(l);
    }
    nodes_free(&all);
    return e;
}

enum err target_select(struct target *t, uint64_t db)
{
    if (t->cluster)
        return db == 0 ? OK : err_set(ERR_INVALID, "there are keys in database %" PRIu64 ", and a cluster has database 0 only", db);
    TRY(node_revive(t, &t->nodes[0]));
    t->db = db;
    return send_select(t);
}

/* ---- Evictions ---- */

static enum err read_evicted(struct target *t, size_t node, uint64_t *out)
{
    struct answer info;

    TRY(node_revive(t, &t->nodes[node]));
    TRY(link_ask(t->nodes[node].link, &info, "INFO", "stats"));
    *out = strtoull(answer_info(&info, "evicted_keys"), NULL, 10);
    answer_free(&info);
    return OK;
}

enum err target_watch_evictions(struct target *t, bool is_empty)
{
    t->was_empty = is_empty;
    for (t->watched = 0; t->watched < t->count; t->watched++)
        TRY(read_evicted(t, t->watched, &t->nodes[t->watched].evicted));
    return OK;
}

enum err target_check_evictions(struct target *t)
{
    uint64_t total = 0, evicted;

    for (size_t i = 0; i < t->watched; i++) {
        TRY(read_evicted(t, i, &evicted));
        total += evicted > t->nodes[i].evicted ? evicted - t->nodes[i].evicted : 0;
    }
    if (total > 0 && t->was_empty)
        return err_set(ERR_INVALID, "the target has evicted %" PRIu64 " keys, so it does not have all the data: raise its limit, empty it "
                                    "and run the command again", total);
    if (total > 0)
        fprintf(stderr, "warning: the target has evicted %" PRIu64 " keys meanwhile, which may include new ones\n", total);
    return OK;
}

/* ---- Keys ---- */

static void request(struct buf *out, const struct target_key *k, bool replace)
{
    words_head(out, replace ? 6 : 5);
    words_add(out, SLICE_LITERAL("RESTORE"));
    words_add(out, k->name);
    words_add_number(out, k->expire_ms);
    words_add(out, k->payload);
    words_add(out, SLICE_LITERAL("ABSTTL"));
    if (replace)
        words_add(out, SLICE_LITERAL("REPLACE"));
}

static enum err key_error(enum err e, const struct target_key *k)
{
    return err_context(e, "key '%.*s'", (int)(k->name.size < 100 ? k->name.size : 100), (const char *)k->name.data);
}

/* True: that was the answer. False: the key is to be sent again, elsewhere or later. */
static enum err answer_take(struct target *t, const struct target_key *k, const struct answer *r, bool *done)
{
    const char *text = answer_text(r);

    *done = true;
    if (r->kind != ANSWER_ERROR) {
        t->figures.restored++;
        return OK;
    }
    if (strncmp(text, "BUSYKEY", 7) == 0) {
        t->figures.kept++;
        return OK;
    }
    *done = false;
    if (t->cluster && (strncmp(text, "MOVED ", 6) == 0 || strncmp(text, "ASK ", 4) == 0 || strncmp(text, "TRYAGAIN", 8) == 0 ||
                       strncmp(text, "CLUSTERDOWN", 11) == 0))
        return OK;
    return key_error(err_set(ERR_INVALID, "%s", text), k);
}

/* "MOVED slot host:port", "ASK slot host:port" */
static enum err follow(struct target *t, const char *text, size_t *node, bool *asking)
{
    char copy[HOST_MAX + 32], *host, *colon;

    *asking = strncmp(text, "ASK ", 4) == 0;
    if (!*asking && strncmp(text, "MOVED ", 6) != 0)
        return OK;
    snprintf(copy, sizeof copy, "%s", text);
    host = strrchr(copy, ' ');
    colon = strrchr(copy, ':');
    if (host == NULL || colon == NULL || colon < host)
        return err_set(ERR_PROTOCOL, "a node replied: %.100s", text);
    *colon = '\0';
    TRY(node_revive(t, &t->nodes[*node]));
    return node_find(t, &(struct node_address){.host = host[1] != '\0' ? host + 1 : t->options.host, .port = colon + 1,
                                               .referrer = t->nodes[*node].link}, node);
}

static enum err put_alone(struct target *t, const struct target_key *k, bool replace, const char *why)
{
    slot_t slot = hash_slot(k->name);
    size_t node = t->owner[slot];
    bool asking = false, done = false;
    char text[HOST_MAX + 32];

    snprintf(text, sizeof text, "%s", why);
    for (int i = 0; i < REDIRECTIONS_MAX && !done; i++) {
        struct buf bytes = {0};
        struct answer r;
        enum err e;

        TRY(follow(t, text, &node, &asking));
        if (strncmp(text, "MOVED ", 6) == 0)
            t->owner[slot] = (uint16_t)node;
        else if (!asking)
            clock_nap_ms(TRY_AGAIN_MS);
        if (asking)
            WORDS_STR(&bytes, "ASKING");
        request(&bytes, k, replace);
        e = node_send(t, node, &bytes);
        buf_free(&bytes);
        if (e == OK && asking && (e = link_read(t->nodes[node].link, &r)) == OK)
            answer_free(&r);
        TRY(e);
        TRY(link_read_any(t->nodes[node].link, &r));
        e = answer_take(t, k, &r, &done);
        snprintf(text, sizeof text, "%s", answer_text(&r));
        answer_free(&r);
        TRY(e);
    }
    return done ? OK : err_set(ERR_BUSY, "the cluster does not accept writes to slot %u: %s", slot, text);
}

/* ---- Frames of whole slots ---- */

enum err target_is_empty(struct target *t, bool *out)
{
    *out = true;
    for (size_t i = 0; i < t->count && *out; i++) {
        struct answer r;

        TRY(node_revive(t, &t->nodes[i]));
        TRY(link_ask(t->nodes[i].link, &r, "INFO", "keyspace"));
        *out = strstr(answer_text(&r), ":keys=") == NULL;
        answer_free(&r);
    }
    return OK;
}

bool target_same_node(const struct target *t, slot_t a, slot_t b)
{
    return !t->cluster || t->owner[a] == t->owner[b];
}

enum err target_load(struct target *t, slot_t slot, uint64_t db, struct slice frame, bool *taken, bool *refused)
{
    size_t node = t->cluster ? t->owner[slot] : 0;
    struct buf request = {0};
    struct answer r;
    enum err e;

    if (node == NO_NODE)
        return err_set(ERR_INVALID, "no node of the cluster serves slot %u", slot);
    words_head(&request, 4);
    words_add(&request, SLICE_LITERAL("SNAPSHOT"));
    words_add(&request, SLICE_LITERAL("LOAD"));
    words_add_number(&request, (int64_t)db);
    words_add(&request, frame);
    e = node_send(t, node, &request);
    buf_free(&request);
    TRY(e);
    TRY(link_read_any(t->nodes[node].link, &r));
    *taken = r.kind == ANSWER_NUMBER;
    if (*taken)
        t->figures.restored += (uint64_t)r.number;
    else /* Redis, an earlier version, or a user who may only RESTORE */
        *refused = strncmp(answer_text(&r), "BUSYKEY", 7) != 0 && strncmp(answer_text(&r), "TRYAGAIN", 8) != 0;
    answer_free(&r);
    return OK;
}

/* ---- Batches ---- */

/* What was sent elsewhere waits until all answers of the batch are read: they are in each connection's order. */
struct batch {
    uint16_t nodes[TARGET_BATCH_MAX];
    char *why[TARGET_BATCH_MAX]; /* NULL: it is done */
};

static enum err answers_read(struct target *t, const struct target_key *keys, size_t count, struct batch *b)
{
    for (size_t i = 0; i < count; i++) {
        struct answer r;
        bool done;
        enum err e;

        TRY(link_read_any(t->nodes[b->nodes[i]].link, &r));
        e = answer_take(t, &keys[i], &r, &done);
        if (e == OK && !done)
            b->why[i] = strdup(answer_text(&r));
        answer_free(&r);
        TRY(e);
    }
    return OK;
}

static enum err batch_send(struct target *t, const struct target_key *keys, size_t count, bool replace, struct batch *b)
{
    for (size_t i = 0; i < count; i++) {
        b->nodes[i] = t->cluster ? t->owner[hash_slot(keys[i].name)] : 0;
        if (b->nodes[i] == NO_NODE)
            return err_set(ERR_INVALID, "no node of the cluster serves slot %u", hash_slot(keys[i].name));
        request(&t->nodes[b->nodes[i]].requests, &keys[i], replace);
    }
    for (size_t i = 0; i < t->count; i++) {
        enum err e = t->nodes[i].requests.size > 0 ? node_send(t, i, &t->nodes[i].requests) : OK;

        buf_clear(&t->nodes[i].requests);
        TRY(e);
    }
    return OK;
}

/* A server closes the connection when a request exceeds its limits, and its reason seldom arrives. */
static enum err explain_by_size(enum err e, const struct target_key *keys, size_t count)
{
    const struct target_key *largest = keys;
    bool has_closed = e == ERR_IO || e == ERR_CLOSED || strstr(err_text(), "Protocol error") != NULL;

    for (const struct target_key *k = keys; k < keys + count; k++)
        largest = k->payload.size > largest->payload.size ? k : largest;
    if (largest->payload.size < BULK_LIMIT_MIN || !has_closed)
        return e;
    e = err_context(e, "it has %zu bytes, so the target's proto-max-bulk-len and client-query-buffer-limit must be larger than that",
                    largest->payload.size);
    return key_error(e, largest);
}

enum err target_put(struct target *t, const struct target_key *keys, size_t count, bool replace)
{
    struct batch b = {.why = {NULL}};
    enum err e;

    check(count <= TARGET_BATCH_MAX);
    e = batch_send(t, keys, count, replace, &b);
    if (e == OK)
        e = answers_read(t, keys, count, &b);
    for (size_t i = 0; i < count; i++) {
        if (e == OK && b.why[i] != NULL)
            e = put_alone(t, &keys[i], replace, b.why[i]);
        free(b.why[i]);
    }
    return e == OK ? OK : explain_by_size(e, keys, count);
}
