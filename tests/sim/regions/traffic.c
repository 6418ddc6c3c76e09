/*
 * traffic.c - see traffic.h.
 */
#include "traffic.h"

#include "../sync/scene.h"
#include "base/alloc.h"
#include "cluster/routing.h"
#include "cluster/sync/ledger_rules.h"

static const struct cluster_map *map_of(struct server *s)
{
    struct standby_process *p = &s->p.standby;

    if (p->map == NULL)
        p->map = xcalloc(1, sizeof *p->map);
    if (!p->map_is_current) {
        cluster_map_free(p->map);
        cluster_map(server_core(s), p->map);
        p->map_is_current = true;
    }
    return p->map;
}

static bool is_routed_here(struct server *s, slot_t slot, bool is_write)
{
    const struct routing_request request = {.slot = slot, .write = is_write, .readonly = true};
    const struct cluster_map *map = map_of(s);
    uint16_t node;
    const enum routing_verdict verdict = routing_decide(map, &request, &node);

    if ((verdict == ROUTING_MOVED || verdict == ROUTING_ASK) && !s->scene->grouping.on)
        audit_referral(s, map->nodes[node].id);
    return verdict == ROUTING_SERVE;
}

static bool master_accepts(const struct server *s, slot_t slot, bool is_write)
{
    const enum ledger_slot state = ledger_slot_state(server_core(s), slot);
    const struct process *p = &s->p;

    if (cluster_data_lost(server_core(s)) || (state != LEDGER_PLAIN && state != LEDGER_TAKEN) || p->cargo.held_count == CARGO_HELD_MAX)
        return false;
    if (is_write && (p->pause_end != 0 || async_mover_holds(s, slot) || server_clock(s) > cluster_writes_until(server_core(s))))
        return false;
    return p->view.state == SYNC_OFF || (p->view.leading && p->view.enough_copies);
}

static void execute(struct server *s, unsigned index, bool is_write)
{
    struct scene *scene = s->scene;
    const slot_t slot = scene->cargo.slots[index].number;
    struct cargo_reply reply = {.slot = slot, .value = cargo_get(s, slot), .at_least = audit_shown(s, index).count};

    if (is_write && reply.value.write != 0) { /* an incomplete slot stays so, and the audit sees it */
        const uint32_t previous = reply.value.write;

        reply.value = (struct counter){reply.value.count + 1, scene->writes + 1};
        reply.write_began = world_now(scene->world);
        cargo_append(s, &(struct cargo_entry){.kind = ENTRY_VALUE, .slot = slot, .value = reply.value, .previous = previous});
    }
    reply.position = s->log.size;
    if (s->p.view.state == SYNC_OFF)
        audit_reply(s, &reply);
    else
        s->p.cargo.held[s->p.cargo.held_count++] = reply;
}

static void release(struct server *s)
{
    struct cargo_process *p = &s->p.cargo;
    unsigned count = 0;

    while (count < p->held_count && s->p.leased && master_holds_leases(s) && p->held[count].position <= s->p.commit)
        audit_reply(s, &p->held[count++]);
    p->held_count -= count;
    memmove(p->held, p->held + count, p->held_count * sizeof *p->held);
}

void traffic_turn(struct server *s)
{
    const msec_t turn = world_now(s->scene->world) / SERVER_TURN_MS + s->index;
    const unsigned index = (unsigned)(turn % CARGO_SLOTS_MAX);
    const bool is_write = turn / CARGO_SLOTS_MAX % 2 == 0;
    const slot_t slot = s->scene->cargo.slots[index].number;

    release(s);
    if (index >= s->scene->cargo.count || !is_routed_here(s, slot, is_write))
        return;
    if (s->p.master == NOBODY && master_accepts(s, slot, is_write))
        execute(s, index, is_write);
    else if (s->p.standby.status.standby)
        audit_standby_read(s, index);
}
