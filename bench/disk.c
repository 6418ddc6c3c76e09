/*
 * disk.c - the limits of the disk itself, past the page cache: sequential writes, and random reads of 4 kB.
 *
 *   disk FOLDER
 *
 * Writes a temporary file of 1 GB there, and prints one line:
 *
 *   write_mb_per_s=850 reads_per_s_1=9000 reads_per_s_50=61000
 *
 * The number after reads_per_s is how many reads were under way at a time.
 */
#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "base/thread.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FILE_BYTES = 1 << 30, WRITE_BYTES = 4 << 20, BLOCK_BYTES = 4096, READERS_MAX = 50, READ_US = 2000000 };

struct reader {
    pthread_t thread;
    int fd;
    uint64_t seed, reads;
    int64_t until_us;
};

[[noreturn]] static void fail(const char *what)
{
    perror(what);
    _exit(1);
}

static double write_mb_per_s(int fd)
{
    uint64_t *words = aligned_alloc(BLOCK_BYTES, WRITE_BYTES);
    struct rng rng;
    int64_t began;

    check(words != NULL);
    rng_seed(&rng, 1);
    for (size_t i = 0; i < WRITE_BYTES / sizeof *words; i++)
        words[i] = rng_next(&rng);
    began = clock_us(CLOCK_MONOTONIC);
    for (off_t at = 0; at < FILE_BYTES; at += WRITE_BYTES)
        if (pwrite(fd, words, WRITE_BYTES, at) != WRITE_BYTES)
            fail("disk: write");
    if (fdatasync(fd) != 0)
        fail("disk: sync");
    free(words);
    return (double)FILE_BYTES / (double)(clock_us(CLOCK_MONOTONIC) - began);
}

static void *reader_run(void *context)
{
    struct reader *r = context;
    void *block = aligned_alloc(BLOCK_BYTES, BLOCK_BYTES);
    struct rng rng;

    check(block != NULL);
    rng_seed(&rng, r->seed);
    for (; clock_us(CLOCK_MONOTONIC) < r->until_us; r->reads++)
        if (pread(r->fd, block, BLOCK_BYTES, (off_t)rng_below(&rng, FILE_BYTES / BLOCK_BYTES) * BLOCK_BYTES) != BLOCK_BYTES)
            fail("disk: read");
    free(block);
    return NULL;
}

static double reads_per_s(int fd, unsigned count)
{
    struct reader readers[READERS_MAX];
    int64_t began = clock_us(CLOCK_MONOTONIC);
    uint64_t reads = 0;

    for (unsigned i = 0; i < count; i++) {
        readers[i] = (struct reader){.fd = fd, .seed = count * 100 + i, .until_us = began + READ_US};
        check(thread_start(&readers[i].thread, "reader", reader_run, &readers[i]) == OK);
    }
    for (unsigned i = 0; i < count; i++) {
        pthread_join(readers[i].thread, NULL);
        reads += readers[i].reads;
    }
    return (double)reads * 1e6 / (double)(clock_us(CLOCK_MONOTONIC) - began);
}

int main(int argc, char **argv)
{
    int fd;

    if (argc != 2) {
        fprintf(stderr, "usage: disk FOLDER\n");
        return 2;
    }
    fd = open(argv[1], O_TMPFILE | O_RDWR | O_DIRECT | O_CLOEXEC, 0600);
    if (fd < 0)
        fail(argv[1]);
    printf("write_mb_per_s=%.0f ", write_mb_per_s(fd));
    printf("reads_per_s_1=%.0f ", reads_per_s(fd, 1));
    printf("reads_per_s_%d=%.0f\n", READERS_MAX, reads_per_s(fd, READERS_MAX));
    close(fd);
    return 0;
}
