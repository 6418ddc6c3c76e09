/*
 * test_expiry.c - many keys of one slot expire: all of them, in memory and on disk, where they are read together and only once.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "engine/set/cache/hints.h"
#include "engine/set/maintain/maintain_priv.h"

#include <errno.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

enum { KEYS = 3 * HINTS_MAX, VALUE_BYTES = 5000 /* a block each */ };

static struct harness *h;

/* Of the test's thread. */
static thread_local struct {
    bool page_cache_empty;
    unsigned reads;           /* that gave bytes */
    unsigned started;         /* refused by the page cache */
    unsigned started_at_wait; /* when it first waited after a refusal */
} disk;

ssize_t __real_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags);
ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags);
ssize_t __real_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);

ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    (void)flags;
    if (disk.page_cache_empty) {
        disk.started++;
        errno = EAGAIN;
        return -1;
    }
    disk.reads++;
    return __real_preadv2(fd, parts, count, offset, 0);
}

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
    if (disk.started_at_wait == 0)
        disk.started_at_wait = disk.started;
    disk.reads++;
    return __real_pread(fd, to, size, offset);
}

/* The harness' clock is in the past, so by the real one the keys have expired. */
static void put(unsigned number, bool expires)
{
    static const char value[VALUE_BYTES];
    char key[16];
    struct txn *t;
    struct obj *o = NULL;

    snprintf(key, sizeof key, "{a}%u", number);
    t = harness_begin(h, key, NULL);
    ck_assert(txn_write_or_create(t, slice_str(key), OBJ_STRING, &o, NULL) == OK);
    obj_value_set(o, slice_of(value, sizeof value));
    txn_changed(t, o);
    if (expires)
        txn_expire(t, o, h->now_ms + 1000);
    harness_end_as(h, "SOME WORDS");
}

static void open_harness(void)
{
    h = harness_open(256 << 20);
}

static void fill(unsigned lasting)
{
    for (unsigned i = 0; i < KEYS + lasting; i++)
        put(i, i < KEYS);
}

static void fill_disk(void)
{
    fill(KEYS);
    harness_cool(h);
    disk.reads = 0;
}

static void close_harness(void)
{
    harness_close(h);
}

/* In one cycle, though they take several visits. */
static void expire_all(void)
{
    struct set_figures figures;

    ck_assert(expiry_cycle(h->set, &(struct expiry){0}, INT64_MAX));
    set_figures(h->set, &figures);
    ck_assert_uint_eq(figures.expired, KEYS);
}

/* With 8000 keys beside them the table is passed in several transactions too. */
START_TEST(expiry__deletes_all_due_keys_in_memory_when_they_take_several_transactions)
{
    fill(_i == 0 ? 0 : 8000);
    expire_all();
}
END_TEST

START_TEST(expiry__starts_the_reads_of_all_due_keys_before_it_waits_for_the_disk)
{
    fill_disk();
    disk.page_cache_empty = true;
    expire_all();
    ck_assert_uint_ge(disk.started_at_wait, HINTS_MAX / 2); /* neighbours are read as one */
    ck_assert_uint_le(disk.started, KEYS);
}
END_TEST

START_TEST(expiry__reads_a_key_once_when_the_page_cache_has_it)
{
    fill_disk();
    expire_all();
    ck_assert_uint_ge(disk.reads, KEYS);
    ck_assert_uint_le(disk.reads, KEYS + KEYS / 10); /* and the hints */
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, open_harness, close_harness);
    tcase_add_loop_test(tests, expiry__deletes_all_due_keys_in_memory_when_they_take_several_transactions, 0, 2);
    tcase_add_test(tests, expiry__starts_the_reads_of_all_due_keys_before_it_waits_for_the_disk);
    tcase_add_test(tests, expiry__reads_a_key_once_when_the_page_cache_has_it);
    return suite_run("expiry", tests);
}
