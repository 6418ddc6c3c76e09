/*
 * test_direct_read.c - gathered reads give the file's bytes whether or not they bypass the page cache.
 *
 * Where the system has no direct reads (an old kernel, a sandbox, tmpfs), these tests check the fallback to ordinary reads.
 */
#include "engine/store/rocksdb/direct_read.h"
#include "engine/store/rocksdb/table_file.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_BYTES = (1 << 20) + 777, BLOCK_BYTES = 4500, BLOCKS = 200, ROUNDS_MAX = 64 };

static uint8_t content[FILE_BYTES];

/* A file that has no name any more, and that the page cache does not hold. */
static int file_make(void)
{
    char path[] = "/tmp/cairn-direct-XXXXXX";
    int fd = mkstemp(path);

    for (size_t i = 0; i < FILE_BYTES; i++)
        content[i] = (uint8_t)(i * 2654435761u >> 13);
    ck_assert(fd >= 0 && unlink(path) == 0 && write(fd, content, FILE_BYTES) == FILE_BYTES && fsync(fd) == 0);
    ck_assert(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0 && posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM) == 0);
    return fd;
}

static bool has_direct_reads(int fd)
{
    uint8_t byte;
    struct direct_read probe = {.fd = direct_read_open(fd), .alignment = direct_read_alignment(fd), .size = 1, .to = &byte};

    if (probe.fd >= 0) {
        direct_read_all(&probe, 1);
        close(probe.fd);
    }
    if (probe.done && direct_read_is_uncached(fd, 0, FILE_BYTES))
        return true;
    printf("no direct reads on this system\n");
    return false;
}

static int descriptors(void)
{
    DIR *folder = opendir("/proc/self/fd");
    int count = 0;

    ck_assert(folder != NULL);
    while (readdir(folder) != NULL)
        count++;
    closedir(folder);
    return count;
}

/* Gathers blocks that follow each other and end with the file, and compares them. Returns how many the page cache lacked. */
static size_t gather(struct table_file *f, size_t blocks)
{
    const size_t first = FILE_BYTES - blocks * BLOCK_BYTES;
    uint8_t block[BLOCK_BYTES];
    size_t cold;

    table_file_set_near(true);
    store_gather_begin();
    for (size_t at = first; at < FILE_BYTES; at += BLOCK_BYTES)
        ck_assert_int_eq(table_file_read(f, at, BLOCK_BYTES, block), TABLE_FILE_COLD);
    cold = store_gather_read();
    for (size_t at = first; at < FILE_BYTES; at += BLOCK_BYTES) {
        ck_assert_int_eq(table_file_read(f, at, BLOCK_BYTES, block), BLOCK_BYTES);
        ck_assert_mem_eq(block, content + at, BLOCK_BYTES);
    }
    store_gather_end();
    table_file_set_near(false);
    return cold;
}

START_TEST(direct_read__leaves_undone_what_lies_beyond_the_file_or_is_refused)
{
    int fd = file_make(), direct = direct_read_open(fd);
    bool works = has_direct_reads(fd);
    unsigned unit = direct_read_alignment(fd);
    uint8_t to[4][BLOCK_BYTES];
    struct direct_read reads[] = {
        {.fd = direct, .alignment = unit, .offset = FILE_BYTES - BLOCK_BYTES + 1, .size = BLOCK_BYTES, .to = to[0]},
        {.fd = direct, .alignment = unit, .offset = 4095, .size = BLOCK_BYTES, .to = to[1]},
        {.fd = direct, .alignment = unit, .offset = (uint64_t)2 * FILE_BYTES, .size = BLOCK_BYTES, .to = to[2]},
        {.fd = -1, .alignment = unit, .size = BLOCK_BYTES, .to = to[3]},
    };

    direct_read_all(reads, 4);
    ck_assert(!reads[0].done && !reads[2].done && !reads[3].done);
    ck_assert(reads[1].done || !works);
    ck_assert(!reads[1].done || memcmp(to[1], content + 4095, BLOCK_BYTES) == 0);
    close(direct);
    close(fd);
}
END_TEST

/* A wrong alignment would go unnoticed elsewhere, because a read that the disk refuses is repeated through the page cache. */
START_TEST(direct_read__reads_bytes_that_begin_and_end_at_any_edge_of_a_sector)
{
    static const size_t edges[] = {1, 511, 512, 513, 4095, 4096, 4097};
    enum { EDGES = sizeof edges / sizeof *edges, READS = EDGES * EDGES };
    static uint8_t to[READS][BLOCK_BYTES];
    int fd = file_make(), direct = direct_read_open(fd);
    unsigned unit = direct_read_alignment(fd);
    bool works = has_direct_reads(fd);
    struct direct_read reads[READS];

    for (size_t i = 0; i < READS; i++)
        reads[i] = (struct direct_read){.fd = direct, .alignment = unit, .offset = edges[i / EDGES], .size = edges[i % EDGES], .to = to[i]};
    direct_read_all(reads, READS);
    for (size_t i = 0; i < READS; i++) {
        ck_assert(reads[i].done || !works);
        ck_assert(!reads[i].done || memcmp(to[i], content + reads[i].offset, reads[i].size) == 0);
    }
    close(direct);
    close(fd);
}
END_TEST

START_TEST(table_file__reads_blocks_past_the_page_cache_until_they_are_read_often)
{
    int fd = file_make(), rounds = 0, bypassed = 0;
    bool works = has_direct_reads(fd);
    struct table_file *f = table_file_new(fd);

    table_file_allow_direct(1);
    do {
        size_t cold = gather(f, BLOCKS);

        if (direct_read_is_uncached(fd, 0, FILE_BYTES)) {
            ck_assert_uint_eq(cold, BLOCKS);
            bypassed++;
        }
    } while (++rounds < ROUNDS_MAX && direct_read_is_uncached(fd, 0, FILE_BYTES));
    ck_assert_int_lt(rounds, ROUNDS_MAX);
    ck_assert(bypassed > 0 || !works);
    table_file_unref(f);
}
END_TEST

START_TEST(table_file__opens_no_more_files_a_second_time_than_allowed_and_closes_them)
{
    int before = descriptors(), fds[3] = {file_make(), file_make(), file_make()};
    bool works = has_direct_reads(fds[0]);
    struct table_file *files[3];

    table_file_allow_direct((unsigned)_i);
    for (int i = 0; i < 3; i++) {
        files[i] = table_file_new(fds[i]);
        (void)gather(files[i], 2);
    }
    ck_assert(descriptors() == before + 3 + _i || !works);
    for (int i = 0; i < 3; i++)
        table_file_unref(files[i]);
    ck_assert_int_eq(descriptors(), before);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, direct_read__leaves_undone_what_lies_beyond_the_file_or_is_refused);
    tcase_add_test(tests, direct_read__reads_bytes_that_begin_and_end_at_any_edge_of_a_sector);
    tcase_add_test(tests, table_file__reads_blocks_past_the_page_cache_until_they_are_read_often);
    tcase_add_loop_test(tests, table_file__opens_no_more_files_a_second_time_than_allowed_and_closes_them, 0, 3);
    return suite_run("direct_read", tests);
}
