/*
 * wire.c - see wire.h.
 */
#include "wire.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

void packet_fini(struct packet *p)
{
    if (p->snapshot != NULL)
        journal_fini(p->snapshot);
    free(p->snapshot);
    free(p->record);
}

void wire_fini(struct wire *w)
{
    for (unsigned to = 0; to < SCENE_NODES_MAX; to++) {
        for (unsigned from = 0; from < SCENE_NODES_MAX; from++) {
            struct channel *c = &w->channels[to][from];

            while (c->first < c->end)
                packet_fini(&c->packets[c->first++]);
            free(c->packets);
        }
    }
}

static void make_space(struct channel *c)
{
    struct packet *grown;

    if (c->first > c->capacity / 2) {
        memmove(c->packets, c->packets + c->first, (c->end - c->first) * sizeof *c->packets);
        c->end -= c->first;
        c->first = 0;
        return;
    }
    c->capacity = 2 * c->capacity + 32;
    grown = realloc(c->packets, c->capacity * sizeof *grown);
    check(grown != NULL);
    c->packets = grown;
}

void wire_send(struct wire *w, struct world *world, unsigned from, unsigned to, struct packet packet)
{
    struct channel *c = &w->channels[to][from];

    if (c->end == c->capacity)
        make_space(c);
    packet.arrival = world_now(world) + network_delay_between(world_network(world), from, to);
    c->packets[c->end++] = packet;
    w->waiting[to] |= 1u << from;
}

bool wire_receive(struct wire *w, struct world *world, unsigned to, unsigned *from, struct packet *out)
{
    for (unsigned senders = w->waiting[to]; senders != 0; senders &= senders - 1) {
        unsigned sender = (unsigned)__builtin_ctz(senders);
        struct channel *c = &w->channels[to][sender];
        msec_t now = world_now(world);

        if (c->packets[c->first].arrival > now || c->blocked_until > now || network_cut(world_network(world), sender, to))
            continue;
        *from = sender;
        *out = c->packets[c->first++];
        if (c->first == c->end)
            w->waiting[to] &= ~(1u << sender);
        return true;
    }
    return false;
}
