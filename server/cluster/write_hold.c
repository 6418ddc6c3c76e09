/*
 * write_hold.c - a flag, a pause of clients, and a thread that locks every slot once.
 *
 * A keyless write (FLUSHALL) that has not locked a slot yet notices the pause when it does (call_is_overtaken). A published message locks
 * none, so the log's end must also stand still for a moment before it counts as final.
 */
#include "server/cluster/write_hold.h"

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "engine/set/set.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/txn.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/node/node.h"

#include <stdatomic.h>
#include <stdlib.h>

enum { STILL_MS = 2, STILL_TRIES_MAX = 1000 };

struct write_hold {
    /* Set once */
    struct node *node;
    write_hold_done *done;
    void *context;

    struct background thread;
    atomic_bool active;
};

/* Behind this, no transaction that began before is still open. */
static void pass_all_slots(struct write_hold *h, struct txn *t)
{
    const struct txn_options options = {.now_ms = node_now(h->node), .may_wait = true, .keep_expired = true};
    lsn_t end = 0;

    for (unsigned s = 0; s < SLOTS && atomic_load(&h->active); s++) {
        slot_t slot = (slot_t)s;

        check(txn_begin(t, &slot, 1, &options) == OK);
        (void)!txn_commit(t, &end); /* nothing was changed */
        txn_end(t);
    }
}

static void wait_until_still(struct write_hold *h)
{
    lsn_t last = 0;

    for (int i = 0; i < STILL_TRIES_MAX && atomic_load(&h->active); i++) {
        lsn_t tail = wal_tail(node_wal(h->node));

        if (i > 0 && tail == last)
            return;
        last = tail;
        clock_nap_ms(STILL_MS);
    }
}

static void run(void *context)
{
    struct write_hold *h = context;
    struct txn *t = txn_new(node_set(h->node), 5);

    while (background_wait(&h->thread, BACKGROUND_FOREVER)) {
        pass_all_slots(h, t);
        wait_until_still(h);
        if (atomic_load(&h->active))
            h->done(h->context);
    }
    txn_free(t);
}

struct write_hold *write_hold_new(struct node *node, write_hold_done *done, void *context)
{
    struct write_hold *h = xcalloc(1, sizeof *h);

    h->node = node;
    h->done = done;
    h->context = context;
    check(background_start(&h->thread, "write-hold", run, h) == OK);
    return h;
}

void write_hold_stop(struct write_hold *h)
{
    if (h == NULL)
        return;
    atomic_store(&h->active, false);
    background_stop(&h->thread);
}

void write_hold_free(struct write_hold *h)
{
    write_hold_stop(h);
    free(h);
}

void write_hold_begin(struct write_hold *h, msec_t until_ms)
{
    until_ms = clients_hold_writes(node_clients(h->node), until_ms);
    set_expire_hold(node_set(h->node), until_ms);
    if (!atomic_exchange(&h->active, true))
        recall_begin(node_set(h->node));
    background_wake(&h->thread);
}

void write_hold_end(struct write_hold *h)
{
    if (!atomic_exchange(&h->active, false))
        return;
    recall_end(node_set(h->node));
    set_expire_hold(node_set(h->node), clients_hold_writes(node_clients(h->node), 0));
}

bool write_hold_active(const struct write_hold *h)
{
    return atomic_load_explicit(&h->active, memory_order_relaxed);
}
