/*
 * test_lock_table.c - locks that share a word exclude their own users only, and no waiter is forgotten.
 */
#include "engine/set/slot/lock_table.h"
#include "tests/unit/suite.h"

#include <pthread.h>
#include <sched.h>

enum { THREADS = 6, ROUNDS = 600, USED_SLOTS = 3, ALL_EVERY = 50, YIELD_EVERY = 25 };

static struct lock_table table;
static unsigned counters[USED_SLOTS];

START_TEST(lock_table__a_held_lock_does_not_affect_its_neighbours)
{
    lock_table_lock(&table, 37);
    ck_assert(!lock_table_try(&table, 37) && !lock_table_lock_within(&table, 37, 1));
    ck_assert(lock_table_try(&table, 36) && lock_table_try(&table, 38));
    lock_table_unlock(&table, 37);
    ck_assert(!lock_table_try(&table, 36) && lock_table_try(&table, 37));
}
END_TEST

START_TEST(lock_table__whole_words_are_locked_up_to_the_first_that_is_in_use)
{
    lock_table_lock(&table, 37);
    ck_assert_uint_eq(lock_table_lock_free_words(&table, 0), 32);
    ck_assert_uint_eq(lock_table_lock_free_words(&table, 49), 49);
    ck_assert_uint_eq(lock_table_lock_free_words(&table, 48), SLOTS);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        ck_assert(lock_table_try(&table, slot) == (slot >= 32 && slot < 48 && slot != 37));
    lock_table_unlock_all(&table);
    ck_assert_uint_eq(lock_table_lock_free_words(&table, 0), SLOTS);
}
END_TEST

static void increment(unsigned slot, unsigned round)
{
    unsigned before = counters[slot];

    if (round % YIELD_EVERY == 0)
        sched_yield();
    counters[slot] = before + 1;
}

static void *count(void *unused)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned slot = round % USED_SLOTS;

        if (round % ALL_EVERY == 0) {
            for (unsigned i = 0; (i = lock_table_lock_free_words(&table, i)) < SLOTS; i++)
                lock_table_lock(&table, i);
            increment(slot, round);
            lock_table_unlock_all(&table);
            continue;
        }
        if (round % 2 == 0 || !lock_table_lock_within(&table, slot, 0))
            lock_table_lock(&table, slot);
        increment(slot, round);
        lock_table_unlock(&table, slot);
    }
    return unused;
}

START_TEST(lock_table__threads_that_sleep_time_out_and_lock_everything_lose_no_update)
{
    pthread_t threads[THREADS];

    for (int i = 0; i < THREADS; i++)
        ck_assert_int_eq(pthread_create(&threads[i], NULL, count, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    for (int i = 0; i < USED_SLOTS; i++)
        ck_assert_uint_eq(counters[i], THREADS * ROUNDS / USED_SLOTS);
}
END_TEST

static void teardown(void)
{
    lock_table_unlock_all(&table);
}

int main(void)
{
    TCase *tc = tcase_create("all");

    tcase_add_checked_fixture(tc, NULL, teardown);
    tcase_add_test(tc, lock_table__a_held_lock_does_not_affect_its_neighbours);
    tcase_add_test(tc, lock_table__whole_words_are_locked_up_to_the_first_that_is_in_use);
    tcase_add_test(tc, lock_table__threads_that_sleep_time_out_and_lock_everything_lose_no_update);
    return suite_run("lock_table", tc);
}
