/*
 * habits.c - decides from a script's declared keys and its earlier runs.
 *
 * Only its record shows that a key is large, so a new script has the records of its keys loaded before it writes. That is wasted on keys
 * that do not exist or are only overwritten. So it is continued only for a script that has been slow with a large key, or has
 * loaded a key too late (txn_has_loaded_late).
 */
#include "server/script/habits.h"

#include "engine/set/txn/residence.h"
#include "server/run/after_write.h"
#include "server/script/script_priv.h"

enum { TRUSTED_RUNS = 3, FIRST_KEY = 3 };

static bool is_trusted(const atomic_uint *runs)
{
    return atomic_load_explicit(runs, memory_order_relaxed) >= TRUSTED_RUNS;
}

static void count_run(atomic_uint *runs)
{
    if (!is_trusted(runs))
        atomic_fetch_add_explicit(runs, 1, memory_order_relaxed);
}

enum err habits_check_start(struct run *run, struct habits *h, bool loops)
{
    run->habits = h;
    run->loops = loops;
    return loops && !txn_may_wait(run->call->txn) && !is_trusted(&h->quick_runs) ? ERR_COLD : OK;
}

static bool should_load(const struct habits *h, enum residence where)
{
    if (where != RESIDENCE_UNKNOWN && where != RESIDENCE_STRING)
        return false;
    return atomic_load_explicit(&h->loads_first, memory_order_relaxed) || (where == RESIDENCE_UNKNOWN && !is_trusted(&h->writing_runs));
}

/* Any other error is left to the command that uses the key, if there is one. */
static enum err load(struct txn *t, struct slice key, enum residence *where)
{
    enum err e = txn_residence_load(t, key, where);

    return e == ERR_COLD || e == ERR_BUSY ? e : OK;
}

enum err habits_check_first_write(struct run *run)
{
    struct txn *t = run->call->txn;
    bool is_on_worker = !txn_may_wait(t);
    size_t loads = 0;

    txn_select(t, run->call->session->db);
    for (size_t i = 0; i < run->key_count; i++) {
        struct slice key = run->call->argv[FIRST_KEY + i];
        enum residence where = txn_residence(t, key);

        if (txn_can_restart(t) && should_load(run->habits, where) && ++loads <= AFTER_WRITE_READS_MAX)
            TRY(load(t, key, &where));
        run->has_large_key |= where == RESIDENCE_LARGE;
    }
    if (is_on_worker && (loads > AFTER_WRITE_READS_MAX || (run->has_large_key && !is_trusted(&run->habits->quick_runs_on_large))))
        return ERR_COLD;
    return OK;
}

static void note_time(const struct run *run, atomic_uint *quick_runs)
{
    if (run->is_slow)
        atomic_store_explicit(quick_runs, 0, memory_order_relaxed);
    else if (run->stop == OK)
        count_run(quick_runs);
}

void habits_note(const struct run *run)
{
    struct habits *h = run->habits;
    bool needs_keys_first = (run->has_large_key && run->is_slow) || (run->wrote && txn_has_loaded_late(run->call->txn));

    if (run->loops)
        note_time(run, &h->quick_runs);
    if (run->has_large_key)
        note_time(run, &h->quick_runs_on_large);
    if (run->wrote && run->stop == OK)
        count_run(&h->writing_runs);
    if (needs_keys_first && !atomic_load_explicit(&h->loads_first, memory_order_relaxed))
        atomic_store_explicit(&h->loads_first, true, memory_order_relaxed);
}
