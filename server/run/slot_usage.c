/*
 * slot_usage.c - three counters for each slot. They lie in pages that are made when first written.
 */
#include "server/run/slot_usage.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/alloc.h"

struct counters {
    atomic_uint_fast64_t cpu_ns, bytes_in, bytes_out;
};

struct slot_usage {
    atomic_bool on;
    struct counters slots[SLOTS];
};

struct slot_usage *slot_usage_new(void)
{
    return xcalloc(1, sizeof(struct slot_usage));
}

void slot_usage_free(struct slot_usage *u)
{
    free(u);
}

void slot_usage_reset(struct slot_usage *u)
{
    for (unsigned i = 0; i < SLOTS; i++) {
        atomic_store_explicit(&u->slots[i].cpu_ns, 0, memory_order_relaxed);
        atomic_store_explicit(&u->slots[i].bytes_in, 0, memory_order_relaxed);
        atomic_store_explicit(&u->slots[i].bytes_out, 0, memory_order_relaxed);
    }
}

void slot_usage_switch(struct slot_usage *u, bool on)
{
    if (atomic_exchange(&u->on, on) && !on)
        slot_usage_reset(u);
}

bool slot_usage_on(const struct slot_usage *u)
{
    return atomic_load_explicit(&u->on, memory_order_relaxed);
}

void slot_usage_add(struct slot_usage *u, slot_t slot, const struct slot_cost *cost)
{
    struct counters *c = &u->slots[slot];

    atomic_fetch_add_explicit(&c->cpu_ns, cost->cpu_ns, memory_order_relaxed);
    atomic_fetch_add_explicit(&c->bytes_in, cost->bytes_in, memory_order_relaxed);
    atomic_fetch_add_explicit(&c->bytes_out, cost->bytes_out, memory_order_relaxed);
}

void slot_usage_get(struct slot_usage *u, slot_t slot, struct slot_cost *out)
{
    const struct counters *c = &u->slots[slot];

    *out = (struct slot_cost){.cpu_ns = atomic_load_explicit(&c->cpu_ns, memory_order_relaxed),
                              .bytes_in = atomic_load_explicit(&c->bytes_in, memory_order_relaxed),
                              .bytes_out = atomic_load_explicit(&c->bytes_out, memory_order_relaxed)};
}
