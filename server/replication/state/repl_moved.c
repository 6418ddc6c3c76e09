/*
 * repl_moved.c - see repl_moved.h.
 */
#include "server/replication/state/repl_moved.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/rng.h"
#include "persistence/restored.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/replication/state/repl_state.h"

/* A clock may be behind after a reboot. The history must not seem to have begun before the last backup of its own folder. */
static msec_t moved_at(const struct repl *r)
{
    const msec_t now_ms = clock_ms(CLOCK_REALTIME), backup_ms = repl_backup_times_get(r, BACKUP_SAVED);

    return now_ms > backup_ms ? now_ms : backup_ms;
}

static enum err history_begin(struct repl *r)
{
    char replid[HISTORY_ID_BYTES + 1] = "";
    struct rng rng;

    rng_seed(&rng, repl_random());
    rng_hex(&rng, replid, HISTORY_ID_BYTES);
    restored_mark_moved(replid, moved_at(r));
    return wal_history_adopt(r->wal, replid);
}

static enum err home_record(struct repl *r)
{
    snprintf(control_edit(r->control)->home, CONTROL_TEXT_MAX, "%s", r->role.new_home);
    TRY(control_commit(r->control));
    atomic_store(&r->role.is_moved, false);
    return OK;
}

enum err repl_moved_note(struct repl *r, const char *home)
{
    if (!node_is_replica(r->node))
        return history_begin(r);
    snprintf(r->role.new_home, sizeof r->role.new_home, "%s", home);
    atomic_store(&r->role.is_moved, true);
    return OK;
}

/* An id has room for one mark, so this one gets an empty history before that of the promotion. */
enum err repl_moved_on_promotion(struct repl *r)
{
    if (!atomic_load(&r->role.is_moved))
        return OK;
    TRY(history_begin(r));
    return home_record(r);
}

enum err repl_moved_on_stream(struct repl *r)
{
    return atomic_load(&r->role.is_moved) ? home_record(r) : OK;
}
