/*
 * test_scan_buffers.c - read-ahead gives the right bytes with few system calls.
 */
#include "base/rng.h"
#include "engine/store/rocksdb/scan_buffers.h"
#include "tests/unit/suite.h"

#include <errno.h>
#include <fcntl.h>

enum { FILES = 300, FILE_BYTES = 8 << 20, BLOCK_BYTES = 4000, READ_BYTES_MAX = 400 << 10, MEMORY_BYTES = 4 << 20 };

static struct scan_buffers *buffers;
static struct table_file *files[FILES];
static int descriptors[FILES];
static size_t calls, bytes_read;
static off_t bad_offset; /* a read across it fails; 0: none does */

static uint8_t byte_at(int fd, uint64_t offset)
{
    return (uint8_t)(offset % 251 + (uint64_t)fd);
}

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
    size_t got = 0;

    calls++;
    if (offset < bad_offset && bad_offset < offset + (off_t)size) {
        errno = EIO;
        return -1;
    }
    for (; got < size && (size_t)offset + got < FILE_BYTES; got++)
        ((uint8_t *)to)[got] = byte_at(fd, (size_t)offset + got);
    bytes_read += got;
    return (ssize_t)got;
}

static void set_up(void)
{
    buffers = scan_buffers_new(MEMORY_BYTES);
    calls = bytes_read = 0;
    bad_offset = 0;
    for (size_t i = 0; i < FILES; i++) {
        descriptors[i] = open("/dev/null", O_RDONLY);
        files[i] = table_file_new(descriptors[i]);
    }
}

static void tear_down(void)
{
    scan_buffers_free(buffers);
    for (size_t i = 0; i < FILES; i++)
        table_file_unref(files[i]);
}

/* Checks the bytes that it gets. */
static ssize_t read_at(size_t file, uint64_t offset, size_t size)
{
    static uint8_t bytes[READ_BYTES_MAX];
    ssize_t got = scan_buffers_read(buffers, files[file], offset, size, bytes);

    for (ssize_t i = 0; i < got; i++)
        if (bytes[i] != byte_at(descriptors[file], offset + (uint64_t)i))
            ck_abort_msg("byte %zd of a read of file %zu is wrong", i, file);
    return got;
}

START_TEST(scan_buffers__read_merged_files_with_few_calls)
{
    for (uint64_t offset = 0; offset + BLOCK_BYTES <= FILE_BYTES; offset += BLOCK_BYTES)
        for (size_t file = 0; file < 3; file++)
            ck_assert_int_eq(read_at(file, offset, BLOCK_BYTES), BLOCK_BYTES);
    ck_assert_uint_lt(calls, 50);
    ck_assert_uint_lt(bytes_read, (size_t)FILE_BYTES * 31 / 10);
}
END_TEST

START_TEST(scan_buffers__of_many_files_share_the_memory)
{
    size_t served = 0;

    for (uint64_t offset = 0; offset < READ_BYTES_MAX; offset += BLOCK_BYTES) {
        for (size_t file = 0; file < 50; file++)
            served += (size_t)read_at(file, offset, BLOCK_BYTES);
        ck_assert_uint_le(bytes_read - served, MEMORY_BYTES + calls * BLOCK_BYTES); /* a refill reads a part of one block again */
    }
    ck_assert_uint_lt(calls, served / BLOCK_BYTES / 10);
}
END_TEST

START_TEST(scan_buffers__read_no_more_than_a_seek_asks_for)
{
    for (uint64_t i = 0; i < 100; i++)
        ck_assert_int_eq(read_at(0, i * 10 * BLOCK_BYTES, BLOCK_BYTES), BLOCK_BYTES);
    ck_assert_uint_eq(bytes_read, (size_t)100 * BLOCK_BYTES);
}
END_TEST

START_TEST(scan_buffers__fail_only_the_block_with_the_bad_sector)
{
    bad_offset = 50 * BLOCK_BYTES + 1;
    for (uint64_t i = 0; i < 100; i++)
        ck_assert_int_eq(read_at(0, i * BLOCK_BYTES, BLOCK_BYTES), i == 50 ? TABLE_FILE_FAILED : BLOCK_BYTES);
}
END_TEST

START_TEST(scan_buffers__give_the_right_bytes_for_random_reads_of_many_files)
{
    uint64_t next[FILES] = {0};
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    for (int i = 0; i < 5000; i++) {
        size_t file = rng_below(&rng, i % 2 == 0 ? FILES : 2), size = rng_below(&rng, i % 100 == 0 ? READ_BYTES_MAX : BLOCK_BYTES);
        uint64_t offset = rng_below(&rng, 20) == 0 ? FILE_BYTES - rng_below(&rng, READ_BYTES_MAX) : next[file];
        uint64_t there = size < FILE_BYTES - offset ? size : FILE_BYTES - offset;

        ck_assert_int_eq(read_at(file, offset, size), (ssize_t)there);
        next[file] = offset + there;
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, scan_buffers__read_merged_files_with_few_calls);
    tcase_add_test(tests, scan_buffers__of_many_files_share_the_memory);
    tcase_add_test(tests, scan_buffers__read_no_more_than_a_seek_asks_for);
    tcase_add_test(tests, scan_buffers__fail_only_the_block_with_the_bad_sector);
    tcase_add_test(tests, scan_buffers__give_the_right_bytes_for_random_reads_of_many_files);
    return suite_run("scan_buffers", tests);
}
