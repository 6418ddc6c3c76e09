/*
 * test_spool.c - buffers beyond the budget move to files, and keep their bytes.
 */
#include "base/machine.h"
#include "base/spool.h"
#include "base/spool_block.h"
#include "tests/unit/suite.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { MB = 1 << 20, BUDGET = 4 * MB };

static char dir[64];

static void setup(void)
{
    (void)snprintf(dir, sizeof dir, "/tmp/cairn-spool-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(spool_open(dir), OK);
    spool_set_budget(BUDGET);
    spool_set_reserve(0);
}

/* The directory must be empty: the files have no names. */
static void teardown(void)
{
    spool_close();
    ck_assert_uint_eq(spool_figures().memory_bytes, 0);
    ck_assert_uint_eq(spool_figures().file_bytes, 0);
    ck_assert_int_eq(rmdir(dir), 0);
}

/* Each eight bytes hold their own offset. */
static void fill_to(struct buf *b, size_t size)
{
    for (uint64_t at = b->size; at < size; at += sizeof at)
        buf_append(b, &at, sizeof at);
}

static bool holds_from(const struct buf *b, uint64_t first)
{
    for (uint64_t at = 0; at < b->size; at += sizeof at)
        if (memcmp(b->data + at, &(uint64_t){first + at}, sizeof at) != 0)
            return false;
    return true;
}

START_TEST(spool__a_buffer_beyond_the_budget_moves_to_a_file_with_its_bytes)
{
    struct buf b = {0};

    fill_to(&b, (size_t)2 * MB);
    ck_assert(!buf_is_spooled(&b));
    fill_to(&b, (size_t)20 * MB);
    ck_assert(buf_is_spooled(&b) && !b.starved && holds_from(&b, 0));
    ck_assert_uint_eq(spool_figures().memory_bytes, 0);
    ck_assert_uint_ge(spool_figures().file_bytes, b.size);
    buf_free(&b);
}
END_TEST

START_TEST(spool__buffers_share_the_budget)
{
    struct buf all[8] = {{0}};

    for (size_t i = 0; i < 8; i++)
        fill_to(&all[i], (size_t)2 * MB);
    ck_assert(!buf_is_spooled(&all[0]) && buf_is_spooled(&all[7]));
    ck_assert_uint_le(spool_figures().memory_bytes, BUDGET);
    for (size_t i = 0; i < 8; i++) {
        ck_assert(holds_from(&all[i], 0));
        buf_reset(&all[i]);
    }
}
END_TEST

START_TEST(spool__more_buffers_than_descriptors_move_to_files_and_grow)
{
    struct buf all[40] = {{0}};
    struct rlimit before;

    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){40, before.rlim_max}), 0);
    spool_set_budget(0);
    for (size_t i = 0; i < 40; i++) {
        (void)buf_reserve(&all[i], MB);
        ck_assert(buf_is_spooled(&all[i]));
    }
    fill_to(&all[39], (size_t)8 * MB);
    ck_assert(buf_is_spooled(&all[39]) && !all[39].starved && holds_from(&all[39], 0));
    for (size_t i = 0; i < 40; i++)
        buf_free(&all[i]);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
}
END_TEST

START_TEST(spool__a_small_rest_returns_to_memory)
{
    struct buf b = {0};

    fill_to(&b, (size_t)8 * MB);
    buf_consume(&b, (size_t)8 * MB - 800);
    ck_assert(!buf_is_spooled(&b) && b.size == 800 && holds_from(&b, (uint64_t)8 * MB - 800));
    buf_free(&b);
}
END_TEST

START_TEST(spool__without_disk_space_a_buffer_is_starved_but_loses_nothing)
{
    struct buf b = {0};

    fill_to(&b, (size_t)8 * MB);
    spool_set_reserve(UINT64_MAX);
    ck_assert(!spool_disk_has(1));
    fill_to(&b, (size_t)16 * MB);
    ck_assert(b.starved && !buf_is_spooled(&b) && holds_from(&b, 0));
    buf_free(&b);
}
END_TEST

START_TEST(spool__a_resident_buffer_stays_in_memory)
{
    struct buf b = {0};

    (void)buf_reserve_resident(&b, (size_t)8 * MB);
    fill_to(&b, (size_t)8 * MB);
    ck_assert(!buf_is_spooled(&b));
    buf_free(&b);
}
END_TEST

/* ---- The blocks of a library ---- */

START_TEST(block__is_spooled_only_beyond_the_limit_or_if_it_is_very_long)
{
    uint64_t limit = machine_resident().anonymous_bytes + (uint64_t)64 * MB;

    spool_block_set_limit(limit);
    ck_assert_ptr_null(spool_block_new(MB, false));
    ck_assert(spool_block_free(spool_block_new(limit / 8 + 1, false)));
    spool_block_set_limit(machine_resident().anonymous_bytes / 2);
    ck_assert(spool_block_free(spool_block_new(100, false)));
    ck_assert_ptr_null(spool_block_new(100, true));
    spool_set_reserve(UINT64_MAX);
    ck_assert_ptr_null(spool_block_new(100, false));
}
END_TEST

START_TEST(block__is_told_from_other_pointers_up_to_the_largest_number_of_blocks)
{
    enum { ODD_STEP = 1237 };
    static size_t *blocks[SPOOL_BLOCKS_MAX];
    void *other = aligned_alloc(SPOOL_BLOCK_ALIGNMENT, SPOOL_BLOCK_ALIGNMENT);

    spool_block_set_limit(0);
    for (size_t i = 0; i < SPOOL_BLOCKS_MAX; i++) {
        blocks[i] = spool_block_new(sizeof i + i, false);
        ck_assert(spool_block_is_possible(blocks[i]));
        *blocks[i] = i;
    }
    ck_assert_ptr_null(spool_block_new(1, false));
    ck_assert(spool_block_size(other) == 0 && !spool_block_free(other));
    for (size_t turn = 0; turn < SPOOL_BLOCKS_MAX; turn++) {
        size_t i = turn * ODD_STEP % SPOOL_BLOCKS_MAX;

        ck_assert(*blocks[i] == i && spool_block_size(blocks[i]) == sizeof i + i);
        ck_assert(spool_block_free(blocks[i]) && spool_block_size(blocks[i]) == 0);
    }
    free(other);
}
END_TEST

/* The signal with which the kernel refuses a write to a mapped page. */
static void fault_at(void *address)
{
    siginfo_t info = {.si_signo = SIGBUS, .si_code = BUS_ADRERR};

    info.si_addr = address;
    ck_assert_int_eq(syscall(SYS_rt_tgsigqueueinfo, getpid(), gettid(), SIGBUS, &info), 0);
}

/* Had the later writes gone to memory while the file was trimmed or extended as before, they would be lost. */
START_TEST(spool__a_buffer_keeps_its_bytes_after_the_disk_has_refused_a_write)
{
    struct buf b = {0}, other = {0};

    (void)buf_reserve(&b, (size_t)8 * MB);
    fill_to(&b, MB);
    fault_at(b.data + b.size);
    fault_at(b.data + b.size);
    fill_to(&b, (size_t)8 * MB);
    fill_to(&other, (size_t)16 * MB);
    fill_to(&b, (size_t)12 * MB);
    ck_assert(buf_is_spooled(&b) && holds_from(&b, 0));
    buf_free(&b);
    buf_free(&other);
}
END_TEST

START_TEST(spool__a_read_is_retried_only_after_a_fault_in_a_spooled_buffer)
{
    struct buf b = {0};

    fill_to(&b, (size_t)8 * MB);
    errno = EIO;
    ck_assert(!spool_can_retry(b.data, b.size));
    errno = EFAULT;
    ck_assert(!spool_can_retry(dir, sizeof dir));
    errno = EFAULT;
    ck_assert(spool_can_retry(b.data + 1, b.capacity - 1) && holds_from(&b, 0));
    buf_free(&b);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("spool");

    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, spool__a_buffer_beyond_the_budget_moves_to_a_file_with_its_bytes);
    tcase_add_test(tests, spool__buffers_share_the_budget);
    tcase_add_test(tests, spool__more_buffers_than_descriptors_move_to_files_and_grow);
    tcase_add_test(tests, spool__a_small_rest_returns_to_memory);
    tcase_add_test(tests, spool__without_disk_space_a_buffer_is_starved_but_loses_nothing);
    tcase_add_test(tests, spool__a_buffer_keeps_its_bytes_after_the_disk_has_refused_a_write);
    tcase_add_test(tests, spool__a_read_is_retried_only_after_a_fault_in_a_spooled_buffer);
    tcase_add_test(tests, spool__a_resident_buffer_stays_in_memory);
    tcase_add_test(tests, block__is_spooled_only_beyond_the_limit_or_if_it_is_very_long);
    tcase_add_test(tests, block__is_told_from_other_pointers_up_to_the_largest_number_of_blocks);
    return suite_run("spool", tests);
}
