/*
 * release.c - when a standby node may give up slots, and the text of its announcements.
 *
 * (1) A node gives up a slot, or lowers its stamp, only if another node holds it with a greater stamp. So the greatest stamp of a slot
 *     never leaves the region, however old the announcements are. wins_ties has the one exception.
 * (2) Prepared copies count as held for each other if all of them can switch that way. The first node to switch saves their ids, and
 *     that obliges the others.
 * (3) A prepared copy is discarded only after every other node has seen the withdrawal, and none has named the copy as a partner.
 * (4) Nodes that wait for each other's future cannot go on. Those from whose shard a slot is needed take a new copy.
 *
 *     clock withdrawal consent seen wait id held next [partner ...]
 */
#include "cluster/region/release.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/num.h"

/* ---- What a node waits for ---- */

static enum release_wait wait_of(const struct release_region *r, size_t i)
{
    const struct release_note *note = r->nodes[i].note;

    if (note == NULL)
        return RELEASE_NONE;
    return note->wait == RELEASE_PREPARED && note->withdrawal != 0 && i != 0 ? RELEASE_RECEIVED : note->wait;
}

static void select_waiting(const struct release_region *r, enum release_wait least, bool *chosen)
{
    for (size_t i = 0; i < r->count; i++)
        chosen[i] = wait_of(r, i) >= least;
}

/*
 * Two copies of a shard stop at the same mark, and one of them may have to fetch the shard that they wait for. An equal stamp is enough
 * for that if its holder has seen this wait while it had no copy waiting itself. To do the same, it would need a still later answer.
 * Nodes of one master break no tie: each would then have the newest state of some slots, and a promotion would divide their shard.
 */
static bool wins_ties(const struct release_node *holding, const struct release_node *waiting)
{
    const struct release_note *holder = holding->note, *waiter = waiting->note;

    if (holding->owned != NULL && holding->owned == waiting->owned)
        return false;
    return waiter->wait >= RELEASE_RECEIVED && holder->wait < RELEASE_RECEIVED && holder->seen != 0 && holder->seen == waiter->id;
}

/* Rule 1. Finds the slots that a waiting node cannot give up, if the copies of the nodes in `switching` (may be NULL) count as held. */
static bool find_needed(const struct release_region *r, size_t who, const bool *switching, uint8_t out[SLOT_BYTES])
{
    struct holdings rest = r->nodes[who].note->held;
    bool is_left = holdings_subtract(&rest, &r->nodes[who].note->next, true);

    for (size_t i = 0; i < r->count && is_left; i++) {
        const struct release_node *n = &r->nodes[i];

        if (i == who || n->note == NULL)
            continue;
        if (!n->is_damaged)
            is_left = holdings_subtract(&rest, &n->note->held, who == 0 && wins_ties(n, &r->nodes[0]));
        if (switching != NULL && switching[i])
            is_left = holdings_subtract(&rest, &n->note->next, false);
    }
    return holdings_slots(&rest, out) > 0;
}

/* ---- Switching together ---- */

/* Rule 2. Finds the largest set of copies that have come so far and need only each other. Returns whether this node's is among them. */
static bool find_switching(const struct release_region *r, enum release_wait least, bool *switching)
{
    uint8_t needed[SLOT_BYTES];
    bool has_shrunk = true;

    select_waiting(r, least, switching);
    while (has_shrunk && switching[0]) {
        has_shrunk = false;
        for (size_t i = 0; i < r->count; i++) {
            if (switching[i] && find_needed(r, i, switching, needed)) {
                switching[i] = false;
                has_shrunk = true;
            }
        }
    }
    return switching[0];
}

static bool has_partner(const struct release_partners *p, uint64_t id)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->ids[i] == id)
            return true;
    return false;
}

static bool add_partner(struct release_partners *p, uint64_t id)
{
    if (has_partner(p, id))
        return true;
    if (p->count == RELEASE_PARTNERS_MAX)
        return false;
    p->ids[p->count++] = id;
    return true;
}

static bool may_be_waiting(const struct release_region *r, uint64_t id)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->nodes[i].note == NULL || (r->nodes[i].note->wait != RELEASE_NONE && r->nodes[i].note->id == id))
            return true;
    return false;
}

/* The partners of an earlier switch stay listed until they have followed. False if there are too many. */
static bool list_partners(const struct release_region *r, const bool *switching, struct release_partners *out)
{
    const struct release_partners *earlier = &r->nodes[0].note->partners;
    bool fits = true;

    out->count = 0;
    for (size_t i = 0; i < earlier->count; i++)
        if (may_be_waiting(r, earlier->ids[i]))
            fits &= add_partner(out, earlier->ids[i]);
    for (size_t i = 0; i < r->count; i++)
        if (switching[i])
            fits &= add_partner(out, r->nodes[i].note->id);
    return fits;
}

static bool is_obliged(const struct release_region *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->nodes[i].note != NULL && has_partner(&r->nodes[i].note->partners, r->nodes[0].note->id))
            return true;
    return false;
}

/* Rule 3. */
static bool all_consent(const struct release_region *r)
{
    const uint64_t withdrawal = r->nodes[0].note->withdrawal;

    for (size_t i = 1; i < r->count; i++)
        if (r->nodes[i].note == NULL || r->nodes[i].note->consent != withdrawal)
            return false;
    return withdrawal != 0;
}

/* ---- Deadlocks ---- */

/* A node that is still replaying the past may come to a slot that its shard has since passed on. */
static bool is_anyone_catching_up(const struct release_region *r)
{
    for (size_t i = 1; i < r->count; i++) {
        const struct release_node *n = &r->nodes[i];

        if (n->note != NULL && n->is_advancing &&
            stamp_compare(holdings_newest(&n->note->held), holdings_newest(&r->nodes[0].note->next)) < 0)
            return true;
    }
    return false;
}

/* The slots whose present owner is followed by stuck nodes only. */
static void find_blocked(const struct release_region *r, const bool *stuck, uint8_t out[SLOT_BYTES])
{
    memset(out, 0, SLOT_BYTES);
    for (size_t i = 0; i < r->count; i++)
        if (stuck[i] && r->nodes[i].owned != NULL)
            slot_mask_add(out, r->nodes[i].owned);
    for (size_t i = 0; i < r->count; i++)
        if (!stuck[i] && r->nodes[i].note != NULL && r->nodes[i].owned != NULL)
            slot_mask_remove(out, r->nodes[i].owned);
}

/* Rule 4. */
static bool must_refetch(const struct release_region *r, bool *stuck, bool *received)
{
    uint8_t blocked[SLOT_BYTES], needed[SLOT_BYTES];
    bool has_shrunk = true;

    if (r->nodes[0].owned == NULL || is_anyone_catching_up(r))
        return false;
    select_waiting(r, RELEASE_STREAM, stuck);
    while (has_shrunk) {
        has_shrunk = false;
        find_blocked(r, stuck, blocked);
        for (size_t i = 0; i < r->count; i++) {
            if (stuck[i] && !(find_needed(r, i, NULL, needed) && slot_mask_overlaps(needed, blocked))) {
                stuck[i] = false;
                has_shrunk = true;
            }
        }
    }
    slot_mask_keep(blocked, r->nodes[0].owned);
    select_waiting(r, RELEASE_RECEIVED, received);
    for (size_t i = 0; i < r->count; i++)
        if (stuck[i] && find_needed(r, i, received, needed) && slot_mask_overlaps(needed, blocked))
            return true;
    return false;
}

/* ---- The decision ---- */

/* `flags` has room for two sets of nodes. */
static enum release_verdict judge(const struct release_region *r, bool *flags, struct release_decision *out)
{
    const bool is_prepared = wait_of(r, 0) == RELEASE_PREPARED;

    if (!find_needed(r, 0, NULL, out->needed) || (is_prepared && is_obliged(r)))
        return RELEASE_GO;
    if (find_switching(r, RELEASE_PREPARED, flags))
        return list_partners(r, flags, &out->partners) ? RELEASE_GO : RELEASE_WAIT;
    if (find_switching(r, RELEASE_RECEIVED, flags))
        return is_prepared ? RELEASE_WAIT : RELEASE_PREPARE;
    if (!r->is_overdue)
        return RELEASE_WAIT;
    out->withdraws = is_prepared;
    return (is_prepared ? all_consent(r) : must_refetch(r, flags, flags + r->count)) ? RELEASE_REFETCH : RELEASE_WAIT;
}

void release_decide(const struct release_region *region, struct release_decision *out)
{
    bool *flags = xcalloc(2 * region->count, sizeof *flags);

    check(region->nodes[0].note != NULL && region->nodes[0].note->wait != RELEASE_NONE);
    out->withdraws = false;
    out->partners = region->nodes[0].note->partners;
    out->verdict = judge(region, flags, out);
    free(flags);
}

/* ---- Text ---- */

void release_note_print(const struct release_note *note, struct buf *out)
{
    buf_append_format(out, "%llu %llu %llu %llu %d %llu ", (unsigned long long)note->clock, (unsigned long long)note->withdrawal,
                      (unsigned long long)note->consent, (unsigned long long)note->seen, (int)note->wait, (unsigned long long)note->id);
    holdings_print(&note->held, out);
    buf_append_byte(out, ' ');
    holdings_print(&note->next, out);
    for (size_t i = 0; i < note->partners.count; i++)
        buf_append_format(out, " %llu", (unsigned long long)note->partners.ids[i]);
}

bool release_note_parse(struct slice text, struct release_note *out)
{
    uint64_t wait = 0;
    uint64_t *const numbers[] = {&out->clock, &out->withdrawal, &out->consent, &out->seen, &wait, &out->id};

    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (!num_parse_u64(slice_take(&text, ' '), numbers[i]))
            return false;
    if (out->clock > STAMP_CLOCK_MAX / 2 || wait > RELEASE_PREPARED || !holdings_parse(slice_take(&text, ' '), &out->held) ||
        !holdings_parse(slice_take(&text, ' '), &out->next))
        return false;
    out->wait = (enum release_wait)wait;
    for (out->partners.count = 0; text.size > 0; out->partners.count++)
        if (out->partners.count == RELEASE_PARTNERS_MAX || !num_parse_u64(slice_take(&text, ' '), &out->partners.ids[out->partners.count]))
            return false;
    return true;
}
