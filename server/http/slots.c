/*
 * slots.c - /metrics/slots: keys, bytes and commands of each slot that this node owns.
 *
 * A page of its own: with 16384 slots it has fifty thousand samples, which is much to keep for every 15 seconds.
 *
 * RocksDB looks into the indexes of files for a slot's bytes, some microseconds each. So a scrape asks for as many slots as there is
 * time for, and has the others as they were; those that were never asked for are left out.
 */
#include "server/http/slots.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/num.h"
#include "cluster/routing.h"
#include "engine/set/set.h"
#include "server/cluster/cluster_service.h"
#include "server/http/answer.h"
#include "server/node/node.h"

enum { SIZES_AT_ONCE = 256, SIZES_MS = 10 };
#define UNKNOWN UINT64_MAX

struct slot_sizes {
    pthread_mutex_t lock; /* guards the rest */
    uint64_t bytes[SLOTS];
    unsigned next; /* to be asked for */
};

struct slots {
    bool shown[SLOTS];
    struct set_slot_figures figures[SLOTS];
    uint64_t disk_bytes[SLOTS];
};

struct slot_sizes *slot_sizes_new(void)
{
    struct slot_sizes *z = xmalloc(sizeof *z);

    pthread_mutex_init(&z->lock, NULL);
    z->next = 0;
    for (size_t slot = 0; slot < SLOTS; slot++)
        z->bytes[slot] = UNKNOWN;
    return z;
}

void slot_sizes_free(struct slot_sizes *z)
{
    if (z == NULL)
        return;
    pthread_mutex_destroy(&z->lock);
    free(z);
}

static void take_sizes(struct slot_sizes *z, struct node *n, struct slots *s)
{
    msec_t until = clock_steady_ms() + SIZES_MS;

    pthread_mutex_lock(&z->lock);
    for (unsigned seen = 0; seen < SLOTS && clock_steady_ms() < until; seen += SIZES_AT_ONCE) {
        unsigned first = z->next;
        bool any = false;

        for (unsigned i = 0; i < SIZES_AT_ONCE; i++)
            any |= s->shown[first + i];
        if (any)
            set_slot_disk_bytes(node_set(n), 0, (slot_t)first, SIZES_AT_ONCE, z->bytes + first);
        z->next = (first + SIZES_AT_ONCE) % SLOTS;
    }
    memcpy(s->disk_bytes, z->bytes, sizeof s->disk_bytes);
    pthread_mutex_unlock(&z->lock);
}

static uint64_t keys_of(const struct slots *s, size_t slot)
{
    return s->figures[slot].keys;
}

static uint64_t commands_of(const struct slots *s, size_t slot)
{
    return s->figures[slot].commands;
}

static uint64_t disk_bytes_of(const struct slots *s, size_t slot)
{
    return s->disk_bytes[slot];
}

static const struct {
    const char *name, *type, *help;
    uint64_t (*value)(const struct slots *s, size_t slot);
} metrics[] = {
    {"cairn_slot_keys", "gauge", "Keys of the slot.", keys_of},
    {"cairn_slot_disk_bytes", "gauge", "Its part of the database's files, an estimate.", disk_bytes_of},
    {"cairn_slot_commands_total", "counter", "Commands about keys of this slot alone.", commands_of},
};

/* In a cluster the slots that this node owns; else those that have keys. */
static void choose(struct node *n, struct slots *s)
{
    struct cluster_service *service = node_cluster(n);
    const struct cluster_map *map = service != NULL ? cluster_service_map(service) : NULL;

    for (size_t slot = 0; slot < SLOTS; slot++)
        s->shown[slot] = map != NULL ? map->owner[slot] == map->myself : s->figures[slot].keys > 0 && !node_is_cluster(n);
    if (service != NULL)
        cluster_service_map_done(service);
}

static void put_sample(struct buf *out, struct slice name, size_t slot, uint64_t value)
{
    char text[NUM_TEXT_MAX];

    buf_append_slice(out, name);
    buf_append(out, "{slot=\"", 7);
    buf_append(out, text, num_format_u64(text, slot));
    buf_append(out, "\"} ", 3);
    buf_append(out, text, num_format_u64(text, value));
    buf_append_byte(out, '\n');
}

void http_slots(const struct http_request *r, struct http_answer *a)
{
    struct slots *s = xcalloc(1, sizeof *s);

    a->type = HTTP_METRICS;
    for (size_t slot = 0; slot < SLOTS; slot++)
        set_slot_figures(node_set(r->node), 0, (slot_t)slot, &s->figures[slot]);
    choose(r->node, s);
    take_sizes(r->sizes, r->node, s);
    for (size_t i = 0; i < sizeof metrics / sizeof metrics[0]; i++) {
        buf_append_format(&a->body, "# HELP %s %s\n# TYPE %s %s\n", metrics[i].name, metrics[i].help, metrics[i].name, metrics[i].type);
        for (size_t slot = 0; slot < SLOTS; slot++)
            if (s->shown[slot] && metrics[i].value(s, slot) != UNKNOWN)
                put_sample(&a->body, slice_str(metrics[i].name), slot, metrics[i].value(s, slot));
    }
    free(s);
}
