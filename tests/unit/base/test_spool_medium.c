/*
 * test_spool_medium.c - numerous buffers share a budget, and keep their bytes wherever they move.
 */
#include "base/spool_medium.h"
#include "tests/unit/suite.h"

#include "base/check.h"
#include "base/rng.h"
#include "base/spool.h"
#include "base/spool_queue.h"
#include "base/thread.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BUDGET = 1 << 20, BUFFERS = 100, THREADS = 3, STEPS = 2000, SEED = 29 };

static char dir[64];

static void setup(void)
{
    (void)snprintf(dir, sizeof dir, "/tmp/cairn-medium-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(spool_open(dir), OK);
    spool_set_budget((uint64_t)4 * BUDGET);
    spool_medium_set_budget(BUDGET);
    spool_set_reserve(0);
}

static void teardown(void)
{
    spool_close();
    ck_assert_uint_eq(spool_medium_figures().memory_bytes, 0);
    ck_assert_uint_eq(spool_figures().memory_bytes, 0);
    ck_assert_uint_eq(spool_figures().file_bytes, 0);
    ck_assert_int_eq(rmdir(dir), 0);
}

static void add(struct buf *b, size_t count, unsigned byte)
{
    memset(buf_reserve(b, count), (uint8_t)byte, count);
    b->size += count;
}

static bool holds_only(const struct buf *b, unsigned byte)
{
    return b->size == 0 || (b->data[0] == (uint8_t)byte && memcmp(b->data, b->data + 1, b->size - 1) == 0);
}

START_TEST(medium__buffers_beyond_the_budget_share_files)
{
    struct buf all[BUFFERS];

    for (unsigned i = 0; i < BUFFERS; i++) {
        all[i] = (struct buf){.numerous = true};
        add(&all[i], 64 << 10, i);
    }
    ck_assert(all[0].place == BUF_MEDIUM && all[BUFFERS - 1].place == BUF_IN_SLAB);
    ck_assert_uint_le(spool_medium_figures().memory_bytes, BUDGET);
    ck_assert_uint_le(spool_figures().file_bytes, BUFFERS * (UINT64_C(64) << 10));
    for (unsigned i = 0; i < BUFFERS; i++) {
        ck_assert(holds_only(&all[i], i));
        buf_free(&all[i]);
        ck_assert(all[i].numerous);
    }
}
END_TEST

START_TEST(medium__an_empty_buffer_is_kept_only_while_half_of_the_budget_is_free)
{
    struct buf idle = {.numerous = true}, busy = {.numerous = true};

    add(&idle, 10000, 1);
    buf_reset(&idle);
    ck_assert_uint_ge(idle.capacity, 10000);
    add(&busy, BUDGET / 2, 2);
    buf_reset(&idle);
    ck_assert_uint_eq(idle.capacity, 0);
    buf_free(&busy);
}
END_TEST

START_TEST(medium__without_disk_space_a_buffer_returns_to_memory_and_loses_nothing)
{
    struct buf b = {.numerous = true};

    spool_medium_set_budget(0);
    add(&b, 10000, 1);
    ck_assert_int_eq(b.place, BUF_IN_SLAB);
    spool_set_reserve(UINT64_MAX);
    add(&b, 100000, 1);
    ck_assert(b.place == BUF_MEDIUM && !b.starved && b.size == 110000 && holds_only(&b, 1));
    buf_free(&b);
}
END_TEST

/* Grows, shortens and empties buffers of all sizes. The content of each differs from that of its neighbours. */
static void *churn(void *context)
{
    unsigned thread = *(const unsigned *)context;
    struct buf all[BUFFERS];
    struct rng rng;

    rng_seed(&rng, SEED + thread);
    for (unsigned i = 0; i < BUFFERS; i++)
        all[i] = (struct buf){.numerous = true};
    for (int step = 0; step < STEPS; step++) {
        unsigned i = (unsigned)rng_below(&rng, BUFFERS), choice = (unsigned)rng_below(&rng, 8), byte = i * THREADS + thread;

        if (choice == 0)
            buf_consume(&all[i], all[i].size / 2);
        else if (choice < 3)
            buf_reset(&all[i]);
        else
            add(&all[i], 1 + rng_below(&rng, UINT64_C(512) << rng_below(&rng, 13)), byte);
        check(holds_only(&all[i], byte) && all[i].numerous);
    }
    for (unsigned i = 0; i < BUFFERS; i++)
        buf_free(&all[i]);
    return NULL;
}

START_TEST(medium__buffers_of_several_threads_keep_their_bytes_through_all_places)
{
    unsigned numbers[THREADS];
    pthread_t threads[THREADS];

    printf("seed %d\n", SEED);
    for (unsigned i = 0; i < THREADS; i++) {
        numbers[i] = i;
        ck_assert_int_eq(thread_start(&threads[i], "churn", churn, &numbers[i]), OK);
    }
    for (unsigned i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    ck_assert_uint_gt(spool_medium_figures().spooled, 0);
    ck_assert_uint_gt(spool_figures().spooled, 0);
}
END_TEST

START_TEST(medium__records_of_a_queue_keep_their_order_and_their_address_within_the_budget)
{
    static struct buf records[STEPS];
    struct spool_queue q = {0};
    struct rng rng;

    rng_seed(&rng, SEED);
    for (unsigned pushed = 0, popped = 0; popped < STEPS - 10;) {
        if (pushed == popped || (pushed < STEPS && rng_below(&rng, 3) > 0)) {
            size_t size = 1 + rng_below(&rng, pushed % 200 == 0 ? 3 * BUDGET : 20000);

            records[pushed] = (struct buf){.data = memset(spool_queue_push(&q, size), (uint8_t)pushed, size), .size = size};
            pushed++;
        } else {
            ck_assert(spool_queue_front(&q).data == records[popped].data && holds_only(&records[popped], popped));
            spool_queue_pop(&q, records[popped++].size);
        }
        ck_assert_uint_le(spool_medium_figures().memory_bytes, BUDGET);
    }
    spool_queue_fini(&q);
    ck_assert(q.bytes == 0 && spool_queue_front(&q).data == NULL);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("medium");

    tcase_set_timeout(tests, 300);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, medium__buffers_beyond_the_budget_share_files);
    tcase_add_test(tests, medium__an_empty_buffer_is_kept_only_while_half_of_the_budget_is_free);
    tcase_add_test(tests, medium__without_disk_space_a_buffer_returns_to_memory_and_loses_nothing);
    tcase_add_test(tests, medium__buffers_of_several_threads_keep_their_bytes_through_all_places);
    tcase_add_test(tests, medium__records_of_a_queue_keep_their_order_and_their_address_within_the_budget);
    return suite_run("spool_medium", tests);
}
