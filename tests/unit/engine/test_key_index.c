/*
 * test_key_index.c - overwrites of cold keys: when they need no read, and that the counts and the weight stay exact.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/clock.h"
#include "base/thread.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/cache/memory.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/internal.h"
#include "engine/set/txn/overwrite.h"
#include "engine/type/string/string.h"

#include <stdio.h>

enum { BUDGET = 8 << 20, KEYS = 12000, FIRST_CROWDED = 1000000, CROWDED_KEYS = 70000, HOUR_MS = 3600000 };

static struct harness *h;
static const uint8_t zeros[4000];

/* Two fifths of the keys share one slot, which is read in several parts. The keys from FIRST_CROWDED on share two others. */
static const char *name_of(unsigned i)
{
    static char name[32];

    if (i >= FIRST_CROWDED)
        snprintf(name, sizeof name, i % 2 == 0 ? "{b}%u" : "{c}%u", i);
    else
        snprintf(name, sizeof name, i % 5 < 2 ? "{a}%u" : "{%u}", i);
    return name;
}

static enum err try_set(unsigned i, size_t size, msec_t expire_ms)
{
    struct txn *t = harness_begin(h, name_of(i), NULL);
    struct obj *o = NULL;
    enum err e = string_store(t, slice_str(name_of(i)), slice_of(zeros, size), &o);

    if (e != OK) {
        harness_abort(h);
        return e;
    }
    if (expire_ms != 0)
        txn_expire(t, o, expire_ms);
    harness_end_as(h, "SET");
    return OK;
}

static void set(unsigned i, size_t size, msec_t expire_ms)
{
    if (try_set(i, size, expire_ms) != OK)
        ck_abort_msg("key %u cannot be set", i);
    harness_text_clear(h);
}

static bool delete (unsigned i)
{
    struct txn *t = harness_begin(h, name_of(i), NULL);
    struct obj *o = NULL;
    bool found = txn_overwrite(t, slice_str(name_of(i)), 0, &o) == OK;

    if (found)
        txn_delete(t, o);
    harness_end(h);
    harness_text_clear(h);
    return found;
}

static struct set_figures figures(void)
{
    struct set_figures f;

    set_figures(h->set, &f);
    return f;
}

/* As after a restart. */
static void drop_indexes(void)
{
    set_stop_world(h->set);
    for (unsigned i = 0; i < SLOTS; i++)
        key_index_drop(h->set, &set_space(h->set, 0)->slots[i]);
    set_go_on(h->set);
}

static bool all_are_complete(void)
{
    bool complete = true;

    for (unsigned i = 0; i < SLOTS && complete; i++) {
        lock_table_lock(&h->set->locks, i);
        complete = key_index_is_complete(h->set, &set_space(h->set, 0)->slots[i]);
        lock_table_unlock(&h->set->locks, i);
    }
    return complete;
}

static uint64_t weighed_bytes(void)
{
    struct set_data data;

    for (set_data(h->set, &data); !data.weighed; set_data(h->set, &data))
        clock_nap_ms(1);
    return data.bytes;
}

static void open_cold(void)
{
    h = harness_open(BUDGET);
    h->now_ms = clock_ms(CLOCK_REALTIME);
    for (unsigned i = 0; i < KEYS; i++)
        set(i, 10, i % 2 == 0 ? 0 : h->now_ms + HOUR_MS);
    harness_cool(h);
}

static void close_harness(void)
{
    harness_close(h);
}

START_TEST(key_index__lets_a_thread_that_must_not_wait_overwrite_and_create_keys)
{
    h->may_wait = false;
    for (unsigned i = 0; i < 2 * KEYS; i++)
        set(i, 20, 0);
    ck_assert_uint_eq(figures().loads, 0);
    ck_assert_uint_eq(figures().index_hits, KEYS);
    ck_assert_uint_eq(set_keys(h->set, 0), 2 * KEYS);
    ck_assert_uint_eq(set_expires(h->set, 0), 0);
}
END_TEST

START_TEST(key_index__does_not_hide_that_the_old_value_had_expired)
{
    h->now_ms += 2 * HOUR_MS;
    ck_assert_int_eq(try_set(3, 5, 0), OK);
    ck_assert_str_eq(harness_text(h), "MULTI|DEL {3}|SET|EXEC|");
    ck_assert_uint_eq(figures().expired, 1);
    ck_assert_uint_eq(set_keys(h->set, 0), KEYS);
}
END_TEST

START_TEST(key_index__forgets_a_flushed_database)
{
    lsn_t end;

    ck_assert_uint_gt(figures().index_bytes, KEYS * 10);
    ck_assert_int_eq(set_flush_db(h->set, 0, &end), OK);
    ck_assert_uint_eq(figures().index_bytes, 0);
    ck_assert_uint_eq(figures().budget_bytes, BUDGET);
    set(1, 10, 0);
    harness_cool(h);
    set(5, 10, 0);
    ck_assert_uint_eq(set_keys(h->set, 0), 2);
}
END_TEST

START_TEST(key_index__is_built_from_the_store_after_overwrites_have_missed_it)
{
    uint64_t loads;

    drop_indexes();
    for (unsigned i = 0; i < 100; i++)
        set(i, 10, 0);
    while (!all_are_complete())
        clock_nap_ms(5);
    loads = figures().loads;
    for (unsigned i = 0; i < KEYS; i++)
        set(i, 10, 0);
    ck_assert_uint_eq(figures().loads, loads);
    ck_assert_uint_eq(set_keys(h->set, 0), KEYS);
}
END_TEST

/* Adds two slots that take several steps each to index. */
static void add_crowded_slots(void)
{
    for (unsigned i = 0; i < CROWDED_KEYS; i++)
        set(FIRST_CROWDED + i, 10, 0);
    harness_cool(h);
    drop_indexes();
}

static void *build_with_random_threads(void *done)
{
    struct key_index_fill fill = {.running = true};
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    while (fill.running) {
        fill.threads = 1 + (unsigned)rng_below(&rng, KEY_INDEX_THREADS_MAX);
        key_index_step(h->set, &fill);
    }
    atomic_store((atomic_bool *)done, true);
    return NULL;
}

/* It reads the key, so it does not count as an overwrite that has missed the index, and starts no second build. */
static void read_and_delete(unsigned i)
{
    struct txn *t = harness_begin(h, name_of(i), NULL);
    struct obj *o = NULL;

    ck_assert(txn_write(t, slice_str(name_of(i)), OBJ_STRING, &o) == OK);
    txn_delete(t, o);
    harness_end(h);
    harness_text_clear(h);
}

START_TEST(key_index__is_complete_and_exact_after_several_threads_built_it_while_keys_were_deleted)
{
    atomic_bool done = false;
    unsigned deleted = 0;
    pthread_t builder;
    uint64_t loads;

    add_crowded_slots();
    ck_assert(thread_start(&builder, "builder", build_with_random_threads, &done) == OK);
    while (!done && deleted < CROWDED_KEYS / 2) {
        for (int i = 0; i < 20; i++)
            read_and_delete(FIRST_CROWDED + deleted++);
        harness_cool(h);
    }
    pthread_join(builder, NULL);
    ck_assert(all_are_complete());
    loads = figures().loads;
    for (unsigned i = 0; i < CROWDED_KEYS; i++)
        if (delete (FIRST_CROWDED + i) != (i >= deleted))
            ck_abort_msg("DEL is wrong about key %u", i);
    ck_assert_uint_eq(figures().loads, loads);
    ck_assert_uint_eq(set_keys(h->set, 0), KEYS);
}
END_TEST

START_TEST(key_index__fills_the_tables_that_it_has_made_when_another_thread_runs_out_of_memory)
{
    struct key_index_fill fill = {.running = true};
    slot_t first = hash_slot(SLICE_LITERAL("b"));

    add_crowded_slots();
    set_index_limit(h->set, 800 << 10); /* enough for only one of the two */
    while (fill.running) {
        fill.threads = KEY_INDEX_THREADS_MAX;
        key_index_step(h->set, &fill);
    }
    ck_assert(!all_are_complete());
    ck_assert_uint_eq(set_space(h->set, 0)->slots[first].index->table.count, CROWDED_KEYS / 2);
}
END_TEST

START_TEST(key_index__takes_more_threads_only_while_many_overwrites_miss_it_and_the_memory_allows)
{
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){1, 32000, 100}, 1 << 30), 1);
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){1, 32000, 3500}, 1 << 30), 4);
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){4, 128000, 3500}, 1 << 30), 4);
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){4, 128000, 0}, 1 << 30), 1);
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){4, 0, 0}, 1 << 30), 4); /* a step over empty slots says nothing */
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){1, 32000, 100000}, 1 << 30), KEY_INDEX_THREADS_MAX);
    ck_assert_uint_eq(key_index_threads_after((struct key_index_pace){1, 32000, 100000}, 4 << 20), 1);
}
END_TEST

START_TEST(key_index__gives_its_memory_back_when_the_limit_falls)
{
    set_index_limit(h->set, 40 << 10);
    while (figures().index_bytes > 50 << 10)
        clock_nap_ms(5);
    for (unsigned i = 0; i < KEYS; i += 7)
        ck_assert(delete (i) && !delete (i));
}
END_TEST

/* Loop 0 has room for all entries, and loop 1 for a part of them. The indexes are built anew while keys come and go. */
START_TEST(key_index__keeps_counts_and_weight_exact_under_random_changes)
{
    static int sizes[KEYS]; /* -1: absent */
    static bool expires[KEYS];
    uint64_t keys = 0, expiring = 0, bytes = 0;
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    set_index_limit(h->set, _i == 0 ? BUDGET / 2 : 400 << 10);
    set_maxdata(h->set, &(struct set_maxdata){.bytes = 1 << 30, .policy = SET_NOEVICTION, .samples = 5});
    for (unsigned i = 0; i < KEYS; i++) {
        sizes[i] = 10;
        expires[i] = i % 2 != 0;
    }
    for (unsigned step = 1; step <= 40000; step++) {
        unsigned i = (unsigned)rng_below(&rng, KEYS);

        if (rng_below(&rng, 3) == 0) {
            if (delete (i) != (sizes[i] >= 0))
                ck_abort_msg("step %u: DEL is wrong about key %u", step, i);
            sizes[i] = -1;
        } else {
            sizes[i] = (int)rng_below(&rng, 200);
            expires[i] = rng_below(&rng, 2) == 0;
            set(i, (size_t)sizes[i], expires[i] ? h->now_ms + HOUR_MS : 0);
        }
        if (step % 2000 == 0)
            harness_cool(h);
        if (step % 16000 == 0)
            drop_indexes();
    }
    for (unsigned i = 0; i < KEYS; i++) {
        keys += sizes[i] >= 0;
        expiring += sizes[i] >= 0 && expires[i];
        bytes += sizes[i] >= 0 ? weight_of_string(strlen(name_of(i)), (size_t)sizes[i]) : 0;
    }
    ck_assert_uint_eq(set_keys(h->set, 0), keys);
    ck_assert_uint_eq(set_expires(h->set, 0), expiring);
    ck_assert_uint_eq(weighed_bytes(), bytes);
    ck_assert_uint_gt(figures().index_hits, 1000);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, open_cold, close_harness);
    tcase_add_test(tests, key_index__lets_a_thread_that_must_not_wait_overwrite_and_create_keys);
    tcase_add_test(tests, key_index__does_not_hide_that_the_old_value_had_expired);
    tcase_add_test(tests, key_index__forgets_a_flushed_database);
    tcase_add_test(tests, key_index__is_built_from_the_store_after_overwrites_have_missed_it);
    tcase_add_test(tests, key_index__is_complete_and_exact_after_several_threads_built_it_while_keys_were_deleted);
    tcase_add_test(tests, key_index__fills_the_tables_that_it_has_made_when_another_thread_runs_out_of_memory);
    tcase_add_test(tests, key_index__takes_more_threads_only_while_many_overwrites_miss_it_and_the_memory_allows);
    tcase_add_test(tests, key_index__gives_its_memory_back_when_the_limit_falls);
    tcase_add_loop_test(tests, key_index__keeps_counts_and_weight_exact_under_random_changes, 0, 2);
    return suite_run("key_index", tests);
}
