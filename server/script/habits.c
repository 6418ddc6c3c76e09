/*
 * habits.c - turns a script's earlier runs into charges to the work budget.
 *
 * Only its record shows that a key is large, so a new script has the records of its keys loaded before it writes. That is wasted on keys
 * that do not exist or are only overwritten. So it is continued only for a script that has been slow with a large key, or has
 * loaded a key too late (forecast_has_missed).
 */
#include "server/script/habits.h"

#include "engine/set/txn/forecast.h"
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
    return loops && !is_trusted(&h->quick_runs) ? work_charge_unbounded(run->call->txn) : OK;
}

enum err habits_check_first_write(struct run *run)
{
    const struct habits *h = run->habits;
    const struct call *c = run->call;
    bool loads_first = atomic_load_explicit(&h->loads_first, memory_order_relaxed);
    struct forecast f = {.needs_record = loads_first || !is_trusted(&h->writing_runs),
                         .needs_string = loads_first,
                         .reads_if_large = is_trusted(&h->quick_runs_on_large) ? 0 : WORK_UNBOUNDED};
    enum err e = OK;

    txn_select(c->txn, c->session->db);
    for (size_t i = 0; i < run->key_count && e == OK; i++)
        e = forecast_charge(c->txn, &f, c->argv[FIRST_KEY + i]);
    run->has_large_key |= f.has_large_key;
    return e;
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
    bool needs_keys_first = (run->has_large_key && run->is_slow) || (run->wrote && forecast_has_missed(run->call->txn));

    if (run->loops)
        note_time(run, &h->quick_runs);
    if (run->has_large_key)
        note_time(run, &h->quick_runs_on_large);
    if (run->wrote && run->stop == OK)
        count_run(&h->writing_runs);
    if (needs_keys_first && !atomic_load_explicit(&h->loads_first, memory_order_relaxed))
        atomic_store_explicit(&h->loads_first, true, memory_order_relaxed);
}
