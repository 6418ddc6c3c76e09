/*
 * shared.c - sets up the lowest layer of the working set, and keeps the modes in which keys must not be removed.
 */
#include "engine/set/slot/shared.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/slot/ids.h"
#include "engine/set/slot/rank_queue.h"

#include <stdlib.h>
#include <unistd.h>

void slots_init(struct set *s)
{
    atomic_init(&s->replaying, 1); /* until set_start nothing is known to be replayed: the floor stays */
    for (unsigned i = 0; i < WATCH_LOCKS; i++)
        pthread_mutex_init(&s->watches.locks[i], NULL);
    databases_init(&s->databases);
    s->garbage = garbage_queue_new();
    s->rank_queue = rank_queue_new();
}

void slots_fini(struct set *s)
{
    rank_queue_free(s->rank_queue);
    garbage_queue_free(s->garbage);
    databases_close(s);
    ids_close(s->ids);
}

void writer_check(enum err e)
{
    if (e == OK)
        return;
    log_event(LOG_WARNING, "writer: cannot drain to the store: %s; the server exits, and the next start recovers from the log", err_text());
    log_queue_flush();
    _exit(EXIT_FAILURE); /* other threads are running, so no exit handler may */
}

void set_still(struct set *s, slot_t slot, bool still)
{
    if (atomic_exchange(&s->modes.still[slot], still) == still)
        return;
    if (still)
        atomic_fetch_add(&s->modes.still_count, 1);
    else
        atomic_fetch_sub(&s->modes.still_count, 1);
}

void set_expire_hold(struct set *s, msec_t until_ms)
{
    atomic_store(&s->modes.expire_hold_ms, until_ms);
}

void set_importing(struct set *s, bool importing)
{
    atomic_store(&s->modes.importing, importing);
}

bool set_may_remove_keys(struct set *s)
{
    return !atomic_load(&s->modes.following) && !atomic_load(&s->modes.importing) &&
           atomic_load(&s->modes.expire_hold_ms) <= clock_steady_ms();
}

bool set_is_following(struct set *s)
{
    return atomic_load(&s->modes.following);
}
