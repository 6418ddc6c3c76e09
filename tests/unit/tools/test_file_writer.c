/*
 * test_file_writer.c - a file holds what was added, however it was cut; a write that fails is reported.
 */
#include "base/rng.h"
#include "tests/unit/suite.h"
#include "tools/snapshot/repository/file_writer.h"
#include "tools/snapshot/repository/repository.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { MB = 1 << 20, BYTES_MAX = 7 * MB };

static const size_t sizes[] = {0, 1, 2 * MB - 1, 2 * MB, 2 * MB + 1, 4 * MB, BYTES_MAX - 5};
static uint8_t written[BYTES_MAX], found[BYTES_MAX];

enum err repository_failed(const char *path)
{
    return err_set(ERR_IO, "%s: %s", path, strerror(errno));
}

/* Writes in pieces of random sizes, and compares if that succeeds. */
static enum err write_file(size_t size, bool cached)
{
    char path[] = "/tmp/cairn-writer-XXXXXX";
    int fd = mkstemp(path);
    struct file_writer *w;
    struct rng rng;
    enum err e = OK;

    ck_assert(fd >= 0 && unlink(path) == 0);
    rng_seed(&rng, size);
    for (size_t i = 0; i < size; i++)
        written[i] = (uint8_t)rng_next(&rng);
    w = file_writer_new(fd, path, cached);
    for (size_t at = 0, piece; at < size && e == OK; at += piece) {
        piece = 1 + rng_below(&rng, size - at);
        e = file_writer_add(w, slice_of(written + at, piece));
    }
    if (e == OK)
        e = file_writer_end(w);
    file_writer_free(w);
    if (e == OK)
        ck_assert(pread(fd, found, sizeof found, 0) == (ssize_t)size && memcmp(found, written, size) == 0);
    close(fd);
    return e;
}

START_TEST(file_writer__writes_files_that_end_before_at_and_after_a_buffer)
{
    ck_assert_int_eq(write_file(sizes[_i], false), OK);
    ck_assert_int_eq(write_file(sizes[_i], true), OK);
}
END_TEST

START_TEST(file_writer__reports_a_disk_that_takes_only_a_part)
{
    struct rlimit before, limit;

    ck_assert(getrlimit(RLIMIT_FSIZE, &before) == 0 && signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    limit = (struct rlimit){(rlim_t)_i * MB, before.rlim_max};
    ck_assert(setrlimit(RLIMIT_FSIZE, &limit) == 0);
    ck_assert_int_eq(write_file(6 * MB, false), ERR_IO);
    ck_assert(setrlimit(RLIMIT_FSIZE, &before) == 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_loop_test(tests, file_writer__writes_files_that_end_before_at_and_after_a_buffer, 0, sizeof sizes / sizeof *sizes);
    tcase_add_loop_test(tests, file_writer__reports_a_disk_that_takes_only_a_part, 1, 6);
    return suite_run("file_writer", tests);
}
