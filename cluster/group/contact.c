/*
 * contact.c - one link to each address, which carries only hellos. The links of the ordinary bus lead to known nodes instead.
 *
 * (1) Only an answer on a contact's own link says who is at its address. The source address of a connection means nothing.
 * (2) What a contact knows never goes back in time, because it has one link at a time and ignores older versions.
 * (3) A node whose hello changes sends it to all contacts, and they ask back at once. No news waits for a tick.
 */
#include "cluster/group/contact.h"

#include <stdio.h>

#include "base/clamp.h"
#include "base/hash.h"
#include "cluster/bus/message.h"
#include "cluster/model/action.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/sync_region.h"

enum {
    ASK_PART = 4, /* of the node timeout: the time between two PINGs */
    ASK_MAX_MS = 1000,
    PATIENCE_MIN_MS = 1000, /* a link is renewed after a node timeout without an answer, within these bounds */
    PATIENCE_MAX_MS = 10000,
};

/* ---- Looking up ---- */

static bool is_at(const struct contact *k, const char *host, uint16_t bus_port)
{
    return k->address.bus_port == bus_port && strcmp(k->address.host, host) == 0;
}

const struct contact *contact_at(const struct cluster *c, const char *host, uint16_t bus_port)
{
    for (unsigned i = 0; i < c->group->contact_count; i++)
        if (is_at(&c->group->contacts[i], host, bus_port))
            return &c->group->contacts[i];
    return NULL;
}

const struct contact *contact_of(const struct cluster *c, const struct node *n)
{
    return node_is(n, NODE_NOADDR) ? NULL : contact_at(c, node_host(c, n), n->bus_port);
}

struct node *contact_node(const struct cluster *c, const struct contact *k)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (!node_is(c->nodes[i], NODE_NOADDR) && is_at(k, node_host(c, c->nodes[i]), c->nodes[i]->bus_port))
            return c->nodes[i];
    return NULL;
}

const struct hello *contact_hello_of(const struct cluster *c, const struct node *n)
{
    const struct contact *k = contact_of(c, n);

    if (n == c->myself)
        return &c->group->hello;
    return k != NULL && strcmp(k->id, n->id) == 0 ? &k->hello : NULL;
}

/* A copy of this node's directory has the same node id, so only the run identifies this process. */
bool contact_leads_to(const struct cluster *c, const struct contact *k, const struct node *n)
{
    return k != NULL && k->state == CONTACT_ANSWERS && strcmp(k->id, n->id) == 0 &&
           (n == c->myself) == (k->hello.run == c->group->hello.run);
}

bool contact_is_listed(const struct cluster *c, const struct node *n)
{
    const struct contact *k = contact_of(c, n);

    return k != NULL && k->listed;
}

bool contact_is_standby(const struct cluster *c, const struct contact *k)
{
    const struct node *n = contact_node(c, k);

    if (n != NULL && n->region[0] != '\0')
        return node_is_standby(n);
    return c->generation != 0 && !group_address_is_in(&k->address, region_active(c));
}

bool contact_lists_standby(const struct cluster *c)
{
    for (unsigned i = 0; i < c->group->contact_count; i++)
        if (c->group->contacts[i].listed && contact_is_standby(c, &c->group->contacts[i]))
            return true;
    return false;
}

bool contact_refutes_generation(const struct cluster *c, uint64_t generation)
{
    const unsigned flags = HELLO_SERVES | HELLO_REMOVED_STANDBY;

    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count && generation > 1; k++)
        if (k->listed && k->state == CONTACT_ANSWERS && (k->hello.flags & flags) == flags && strcmp(k->region, c->myself->region) == 0 &&
            strcmp(k->hello.name, c->config.group.name) == 0 && sync_region_generation(&k->hello.record) < generation)
            return true;
    return false;
}

bool contact_has_wrong_region(const struct cluster *c, const struct contact *k)
{
    if (k->address.region[0] != '\0')
        return strcmp(k->address.region, k->region) != 0;
    return k->region[0] != '\0' && c->myself->region[0] != '\0' && strcmp(k->region, c->myself->region) != 0;
}

static uint64_t digest_of_id(const char *id)
{
    return hash_sum(slice_str(id)) | 1;
}

static bool lists(const struct hello *h, uint64_t digest)
{
    for (unsigned i = 0; i < GROUP_LIST_MAX; i++)
        if (h->listed[i] == digest)
            return true;
    return false;
}

bool contact_hello_lists(const struct hello *h, const char *id)
{
    return lists(h, digest_of_id(id));
}

bool contact_is_listed_by(const struct hello *h, const struct node *n)
{
    return contact_hello_lists(h, n->id);
}

/* A node with the same list may only know more about its addresses. */
static bool is_listed_by_most(const struct cluster *c, uint64_t digest)
{
    unsigned answering = 0, listing = 0;

    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++) {
        const bool counts = k->state == CONTACT_ANSWERS && group_includes(c, &k->hello);

        answering += counts;
        listing += counts && k->hello.list != c->group->list && lists(&k->hello, digest);
    }
    return 2 * listing > answering;
}

bool contact_list_is_outdated(const struct cluster *c)
{
    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++)
        for (const uint64_t *digest = k->hello.listed; k->state == CONTACT_ANSWERS && digest < k->hello.listed + GROUP_LIST_MAX; digest++)
            if (*digest != 0 && !lists(&c->group->hello, *digest) && is_listed_by_most(c, *digest))
                return true;
    return false;
}

void contact_describe(const struct cluster *c, struct hello *h)
{
    const struct contact *own = contact_of(c, c->myself);

    if (own != NULL)
        h->address = own->address;
    for (unsigned i = 0; i < c->config.group.node_count; i++) {
        const struct contact *k = &c->group->contacts[i];
        const struct node *n = contact_node(c, k);
        bool is_welcome = k->state == CONTACT_ANSWERS && !contact_has_wrong_region(c, k);

        h->listed[i] = n != NULL ? digest_of_id(n->id) : is_welcome ? digest_of_id(k->id) : 0;
    }
}

/* ---- Links ---- */

static void forget_link(struct cluster *c, struct contact *k, bool was_refused)
{
    c->group->review_due |= k->state != CONTACT_SILENT;
    k->has_refused = was_refused;
    k->link = CLUSTER_LINK_NONE;
    k->connected = false;
    k->news_version = 0;
    k->state = CONTACT_SILENT;
}

static void close_link(struct cluster *c, struct contact *k)
{
    if (k->link != CLUSTER_LINK_NONE)
        action_add(c, CLUSTER_CLOSE)->link = k->link;
    forget_link(c, k, false);
}

static void dial(struct cluster *c, struct contact *k)
{
    if (k->link != CLUSTER_LINK_NONE || k->address.bus_port == 0)
        return;
    k->link = ++c->bus->next_link;
    k->waiting_since = c->now;
    action_connect(c, k->link, k->address.host, k->address.bus_port);
}

void contact_tick(struct cluster *c)
{
    uint64_t timeout_ms = (uint64_t)c->config.node_timeout_ms;
    msec_t patience_ms = (msec_t)clamp_u64(timeout_ms, PATIENCE_MIN_MS, PATIENCE_MAX_MS);

    for (unsigned i = 0; i < c->group->contact_count; i++) {
        struct contact *k = &c->group->contacts[i];

        if (k->waiting_since != 0 && c->now - k->waiting_since > patience_ms && !c->stood_still)
            close_link(c, k);
        dial(c, k);
        k->ask_due |= c->now - k->asked_at >= (msec_t)clamp_u64(timeout_ms / ASK_PART, 0, ASK_MAX_MS);
    }
}

void contact_send(struct cluster *c, bool to_all)
{
    for (unsigned i = 0; i < c->group->contact_count; i++) {
        struct contact *k = &c->group->contacts[i];

        if (!k->connected || !(k->ask_due || to_all))
            continue;
        k->ask_due = false;
        k->asked_at = c->now;
        if (k->waiting_since == 0)
            k->waiting_since = c->now;
        message_send_hello(c, k->link, CODEC_PING, buf_slice(&c->group->hello_bytes));
    }
}

void contact_on_news(struct cluster *c, const struct hello *h)
{
    for (unsigned i = 0; i < c->group->contact_count; i++) {
        struct contact *k = &c->group->contacts[i];

        /* A question is a hello too. If news were followed up more than once, two nodes would ask each other until an answer arrives. */
        if (k->hello.run == h->run && k->hello.version < h->version && k->news_version < h->version) {
            k->news_version = h->version;
            k->ask_due = true;
        }
    }
}

static void on_answer(struct cluster *c, struct contact *k, struct slice bytes)
{
    struct codec_extensions extensions;
    struct codec_header header;
    struct hello h;

    if (codec_check(bytes) != OK)
        return;
    codec_read_header(bytes, &header);
    if (header.type != CODEC_PONG)
        return;
    c->bus->received[codec_counter(header.type)]++;
    codec_read_extensions(bytes, &extensions);
    if (extensions.hello.size > 0 && !hello_read(extensions.hello, &h))
        return;
    k->waiting_since = 0;
    k->has_refused = false;
    k->has_removed_me = extensions.hello.size > 0 && (h.flags & HELLO_REMOVED_YOU) != 0;
    memcpy(k->region, header.region, sizeof k->region);
    if (extensions.hello.size == 0) {
        k->state = CONTACT_NO_GROUP;
    } else if (k->state != CONTACT_ANSWERS || h.version > k->hello.version) {
        k->state = CONTACT_ANSWERS;
        memcpy(k->id, header.sender, sizeof k->id);
        k->hello = h;
    } else if (k->port == header.port && k->second_port == header.second_port) {
        return;
    }
    k->port = header.port;
    k->second_port = header.second_port;
    c->group->review_due = true;
}

void contact_swap_ports(struct cluster *c)
{
    for (struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++) {
        const uint16_t port = k->port;

        k->port = k->second_port;
        k->second_port = port;
    }
}

bool contact_on_event(struct cluster *c, const struct cluster_event *event)
{
    for (unsigned i = 0; i < c->group->contact_count && event->link != CLUSTER_LINK_NONE; i++) {
        struct contact *k = &c->group->contacts[i];

        if (k->link != event->link)
            continue;
        if (event->type == CLUSTER_EVENT_LINK_UP)
            k->connected = k->ask_due = true;
        else if (event->type == CLUSTER_EVENT_MESSAGE)
            on_answer(c, k, event->bytes);
        else if (event->type == CLUSTER_EVENT_LINK_FAILED || event->type == CLUSTER_EVENT_LINK_DOWN)
            forget_link(c, k, event->was_refused);
        else
            return false;
        return true;
    }
    return false;
}

/* ---- Which addresses are dialled ---- */

/* 0 if there is no such port. */
static uint16_t bus_port_of(const struct cluster *c, const struct group_address *address)
{
    if (address->bus_port != 0 || c->config.bus_port != 0)
        return address->bus_port != 0 ? address->bus_port : c->config.bus_port;
    return address->port <= UINT16_MAX - CLUSTER_PORT_INCREMENT ? (uint16_t)(address->port + CLUSTER_PORT_INCREMENT) : 0;
}

/* Moves the contact with this address to contacts[place], or creates it there. The contacts before that place stay as they are. */
static void put(struct cluster *c, unsigned place, const struct group_address *address)
{
    struct group_core *g = c->group;
    unsigned at = place;

    while (at < g->contact_count && !is_at(&g->contacts[at], address->host, address->bus_port))
        at++;
    if (at == g->contact_count) {
        if (at == GROUP_PEERS_MAX)
            close_link(c, &g->contacts[--at]);
        g->contacts[at] = (struct contact){0};
        g->contact_count = at + 1;
    }
    if (at != place) {
        struct contact other = g->contacts[place];

        g->contacts[place] = g->contacts[at];
        g->contacts[at] = other;
    }
    g->contacts[place].address = *address;
    g->contacts[place].listed = place < c->config.group.node_count;
}

void contact_arrange(struct cluster *c)
{
    struct group_core *g = c->group;
    unsigned count = 0;

    for (; count < c->config.group.node_count; count++) {
        struct group_address address = c->config.group.nodes[count];

        address.bus_port = bus_port_of(c, &address);
        put(c, count, &address);
    }
    for (size_t i = 0; i < c->node_count && count < GROUP_PEERS_MAX; i++) {
        const struct node *n = c->nodes[i];
        const struct contact *k = contact_at(c, node_host(c, n), n->bus_port);
        struct group_address address = {.port = k != NULL ? k->address.port : node_base_port(c, n), .bus_port = n->bus_port};

        if (node_host(c, n)[0] == '\0' || (k != NULL && k < &g->contacts[count]))
            continue;
        snprintf(address.host, sizeof address.host, "%s", node_host(c, n));
        put(c, count++, &address);
    }
    while (g->contact_count > count)
        close_link(c, &g->contacts[--g->contact_count]);
}
