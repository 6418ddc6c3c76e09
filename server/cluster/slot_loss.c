/*
 * slot_loss.c - see slot_loss.h.
 */
#include "server/cluster/slot_loss.h"

#include <string.h>

#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/slot_ranges.h"
#include "server/node/commit_gate.h"
#include "server/node/node.h"
#include "server/replication/state/repl_slot_marks.h"

/* False if it must be tried again. */
static bool announce(struct cluster_service *s, const uint8_t slots[SLOTS / 8])
{
    struct buf text = {0};
    bool is_done;

    if (s->repl == NULL || commit_gate_is_on(node_commit_gate(s->node)))
        return true;
    slot_ranges_print(slots, ',', &text);
    is_done = text.size == 0 || repl_tell_mark(s->repl, REPL_MARK_DROPPING, buf_slice(&text), true);
    buf_free(&text);
    return is_done;
}

void slot_loss_review(struct cluster_service *s)
{
    const uint8_t *own = cluster_own_slots(s->core);
    uint8_t lost[SLOTS / 8];

    if (own == NULL) {
        memset(s->logged_slots, 0, sizeof s->logged_slots);
        return;
    }
    if (memcmp(own, s->logged_slots, sizeof lost) == 0)
        return;
    for (size_t i = 0; i < sizeof lost; i++) {
        lost[i] = (uint8_t)(s->logged_slots[i] & ~own[i]);
        s->logged_slots[i] |= own[i];
    }
    if (announce(s, lost))
        memcpy(s->logged_slots, own, sizeof lost);
}

bool slot_loss_announce_drop(void *service, slot_t first, slot_t last)
{
    uint8_t slots[SLOTS / 8] = {0};

    for (unsigned slot = first; slot <= last; slot++)
        slots[slot / 8] |= (uint8_t)(1U << slot % 8);
    return announce(service, slots);
}
