/*
 * test_store_faults.c - whichever read of a file goes wrong, the store gives the right rows or an error.
 *
 * Each test builds a random store with several files in a level, and with deleted rows and ranges above them. It then repeats an
 * operation, and spoils its N-th read for every N. An array says what the rows are.
 */
#include "base/rng.h"
#include "engine/store/compaction.h"
#include "engine/store/files.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ROWS = 240, BOTTOM_FILES = 6, VALUE_BYTES = 400, KEY_BYTES = 16, UID = 1, STORES = 4, LOOKUP_STEP = 12 };
enum { PATH_BYTES = 64 };
enum { DAMAGED_AT = 100 }; /* of a read. In a data block this is part of the first value */
enum fault { READ_FAILS, READ_IS_DAMAGED, FILE_ENDS_EARLY, FAULTS };

static char dir[] = "/tmp/cairn-faults-XXXXXX";
static struct store *store;
static bool partitioned; /* the block cache is so small that indexes and filters are read from the files */
static struct rng rng;
static uint64_t versions[ROWS]; /* the seed of each row's value; 0: the row does not exist */
static enum fault fault;
static atomic_int reads_left; /* the read that counts it down to 0 is spoiled */
static atomic_int spoiled_fd = -1;
static _Atomic off_t spoiled_offset; /* reads from there stay spoiled until the attempt ends, so that a retry does not hide the fault */

ssize_t __real_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags);
void __wrap_abort(void);

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
    ssize_t got = __real_pread(fd, to, size, offset);

    if (got > 0 && atomic_fetch_sub(&reads_left, 1) == 1) {
        atomic_store(&spoiled_fd, fd);
        atomic_store(&spoiled_offset, offset);
    }
    if (got <= 0 || fd != atomic_load(&spoiled_fd) || offset != atomic_load(&spoiled_offset))
        return got;
    if (fault == READ_IS_DAMAGED) {
        ((uint8_t *)to)[got > DAMAGED_AT ? DAMAGED_AT : got - 1] ^= 1;
        return got;
    }
    memset(to, 0xff, (size_t)got);
    errno = EIO;
    return fault == READ_FAILS ? -1 : 0;
}

/* A read that must not wait. It fails in the way that is usual on a healthy disk: the block is not in the page cache. */
ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    ssize_t got = __wrap_pread(fd, parts->iov_base, parts->iov_len, offset);

    (void)count, (void)flags;
    errno = EAGAIN;
    return got;
}

/* Ends the fault. Returns whether the attempt has come as far as the read that was to be spoiled. */
static bool was_spoiled(void)
{
    atomic_store(&reads_left, 0);
    return atomic_exchange(&spoiled_fd, -1) >= 0;
}

/* ---- A random store ---- */

static struct slice key_of(int row, char text[KEY_BYTES])
{
    return slice_of(text, (size_t)snprintf(text, KEY_BYTES, "%04d", row));
}

static struct slice value_of(int row, char text[VALUE_BYTES])
{
    struct rng bytes;

    rng_seed(&bytes, versions[row]);
    rng_hex(&bytes, text, VALUE_BYTES / 2);
    memset(text + VALUE_BYTES / 2, '-', VALUE_BYTES / 2);
    return slice_of(text, VALUE_BYTES);
}

static int random_below(int bound)
{
    return (int)rng_below(&rng, (uint64_t)bound);
}

/* Gives the rows new values, in a file that is not part of the store yet. */
static void write_file(char path[PATH_BYTES], int first, int count)
{
    char key[KEY_BYTES], value[VALUE_BYTES];
    struct sst *w;
    uint64_t bytes;

    (void)snprintf(path, PATH_BYTES, "%s/drain-%d.sst", dir, first);
    unlink(path);
    ck_assert_int_eq(sst_open_lasting(store, path, &w), OK);
    for (int row = first; row < first + count; row++) {
        versions[row] = rng_next(&rng) | 1;
        ck_assert_int_eq(sst_put(w, key_of(row, key), value_of(row, value)), OK);
    }
    ck_assert_int_eq(sst_finish(w, &bytes), OK);
    sst_free(w);
}

/* Files that overlap nothing are ingested side by side into the last level. */
static void ingest_rows(int first, int count)
{
    char path[PATH_BYTES];

    write_file(path, first, count);
    ck_assert_int_eq(store_ingest(store, store_family(store, UID), path), OK);
}

static void flush_changes(void)
{
    struct family *family = store_family(store, UID);
    char key[KEY_BYTES], end[KEY_BYTES], value[VALUE_BYTES];
    struct batch *b = batch_new();

    for (int i = 1; i <= ROWS / 4; i++) {
        int row = random_below(ROWS), count = i % 20 == 0 ? 1 + random_below(ROWS / 8) : 0;

        versions[row] = count == 0 && random_below(4) != 0 ? rng_next(&rng) | 1 : 0;
        if (count > 0)
            batch_delete_range(b, family, key_of(row, key), key_of(row + count, end));
        else if (versions[row] == 0)
            batch_delete(b, family, key_of(row, key));
        else
            batch_put(b, family, key_of(row, key), value_of(row, value));
        for (int deleted = row; deleted < row + count && deleted < ROWS; deleted++)
            versions[deleted] = 0;
    }
    ck_assert_int_eq(store_write(store, b), OK);
    ck_assert_int_eq(store_flush_family(store, family), OK);
    batch_free(b);
}

static void open_store(int max_open_files)
{
    const struct store_options options = {
        .path = dir, .block_cache_bytes = partitioned ? 0 : 1 << 20, .write_buffer_bytes = 1 << 20, .max_open_files = max_open_files};

    ck_assert_int_eq(store_open(&options, &store), OK);
}

static void build_last_level(int variant)
{
    struct family *old;

    fault = (enum fault)(variant % FAULTS);
    partitioned = variant / FAULTS % 2 != 0;
    rng_seed(&rng, suite_seed(1) + (uint64_t)(variant / FAULTS));
    memcpy(dir + sizeof dir - sizeof "XXXXXX", "XXXXXX", sizeof "XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    open_store(-1);
    ck_assert_int_eq(store_family_create(store, UID, 1, &old), OK);
    for (int first = 0; first < ROWS; first += ROWS / BOTTOM_FILES)
        ingest_rows(first, ROWS / BOTTOM_FILES);
}

static void build_store(int variant)
{
    build_last_level(variant);
    for (int i = 0; i < 3; i++)
        flush_changes();
}

static void remove_folder(void)
{
    char command[64];

    (void)snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}

static void tear_down(void)
{
    if (store == NULL)
        return;
    store_close(store);
    remove_folder();
}

/* ---- Walks ---- */

struct walk {
    enum store_tier tier;
    int from, step; /* step: 1 or -1 */
    int rows;       /* at most so many are read */
};

static const struct walk whole_walk = {.tier = STORE_DISK_ONCE, .step = 1, .rows = ROWS};

/* Check's assertions write to a pipe even when they hold, which is too slow for every row. */
static enum err compare_rows(struct cursor *c, const struct walk *w)
{
    char key[KEY_BYTES], value[VALUE_BYTES];
    int seen = 0;

    (w->step > 0 ? cursor_seek : cursor_seek_back)(c, key_of(w->from, key));
    for (int row = w->from; row >= 0 && row < ROWS; row += w->step) {
        if (versions[row] == 0)
            continue;
        if (!cursor_valid(c) && cursor_end(c) != OK)
            return cursor_end(c);
        if (!cursor_valid(c) || !slice_equal(cursor_key(c), key_of(row, key)) || !slice_equal(cursor_value(c), value_of(row, value)))
            ck_abort_msg("a walk from row %d with step %d is wrong at row %d, without an error", w->from, w->step, row);
        if (++seen == w->rows)
            return OK;
        (w->step > 0 ? cursor_next : cursor_back)(c);
    }
    ck_assert(!cursor_valid(c));
    return cursor_end(c);
}

static enum err run_walk(const struct walk *w)
{
    struct cursor *c;
    enum err e;

    TRY(cursor_open_prefix(store, store_family(store, UID), w->tier, SLICE_LITERAL("0"), &c));
    e = compare_rows(c, w);
    if (e != OK) /* RocksDB remembers a failed block, and does not read it again */
        ck_assert_int_eq(compare_rows(c, w), e);
    cursor_close(c);
    return e;
}

/* Returns how many of the walks have failed. */
static int spoil_each_read(const struct walk *w)
{
    for (int n = 1, failed = 0;; n++) {
        enum err e;

        atomic_store(&reads_left, n);
        e = run_walk(w);
        if (!was_spoiled()) {
            ck_assert_int_eq(e, OK);
            return failed;
        }
        ck_assert(e == OK || e == (fault == READ_FAILS ? ERR_IO : ERR_CORRUPT));
        failed += e != OK;
    }
}

static void spoil_whole_walks(enum store_tier tier)
{
    ck_assert_int_gt(spoil_each_read(&(struct walk){.tier = tier, .from = 0, .step = 1, .rows = ROWS}), 0);
    ck_assert_int_gt(spoil_each_read(&(struct walk){.tier = tier, .from = ROWS - 1, .step = -1, .rows = ROWS}), 0);
}

START_TEST(cursor__walks_over_the_right_rows_or_fails)
{
    build_store(_i);
    spoil_whole_walks(STORE_DISK_ONCE);
    spoil_whole_walks(STORE_SCAN);
}
END_TEST

START_TEST(cursor__seeks_to_the_right_row_or_fails)
{
    int failed = 0;

    build_store(_i);
    for (int row = 0; row < ROWS; row++)
        for (int step = -1; step <= 1; step += 2)
            failed += spoil_each_read(&(struct walk){.tier = STORE_DISK_ONCE, .from = row, .step = step, .rows = 1});
    ck_assert_int_gt(failed, ROWS); /* a seek into a deleted range may read nothing */
}
END_TEST

/* With so low a limit, RocksDB opens nearly every file only when it is read. */
static void close_most_files(void)
{
    store_close(store);
    open_store(20);
}

START_TEST(cursor__fails_where_a_file_cannot_be_opened)
{
    build_store(_i);
    for (int n = 1, failed = 0;; n++) {
        close_most_files();
        atomic_store(&reads_left, n);
        failed += run_walk(&whole_walk) != OK;
        if (!was_spoiled()) {
            ck_assert_int_gt(failed, spoil_each_read(&whole_walk));
            break;
        }
        ck_assert_int_eq(run_walk(&whole_walk), OK);
    }
}
END_TEST

START_TEST(cursor__is_cold_where_a_file_of_level_0_is_not_open)
{
    build_store(0);
    close_most_files();
    flush_changes(); /* this file is open, and has range deletions */
    ck_assert_int_eq(run_walk(&(struct walk){.tier = STORE_CACHED, .step = 1, .rows = ROWS}), ERR_COLD);
    ck_assert_int_eq(run_walk(&whole_walk), OK);
}
END_TEST

/* ---- Look-ups ---- */

/* Frees the value. Returns whether the look-up has failed. */
static bool compare_lookup(int row, struct store_lookup *l)
{
    char value[VALUE_BYTES];

    if (l->result == OK ? versions[row] == 0 || !slice_equal(l->value.bytes, value_of(row, value))
                        : l->result == ERR_NOT_FOUND && versions[row] != 0)
        ck_abort_msg("the look-up of row %d is wrong, with result %d", row, l->result);
    store_value_free(&l->value);
    return l->result != OK && l->result != ERR_NOT_FOUND;
}

/* Looks up the rows `first`, `first + LOOKUP_STEP` and so on, in each way that the store has. Returns how many look-ups have failed. */
static int look_up_rows(int first)
{
    struct store_lookup lookups[ROWS / LOOKUP_STEP] = {0};
    struct family *family = store_family(store, UID);
    char keys[ROWS / LOOKUP_STEP][KEY_BYTES];
    int failed = 0;

    for (int i = 0; i < ROWS / LOOKUP_STEP; i++)
        lookups[i].key = key_of(first + i * LOOKUP_STEP, keys[i]);
    store_get_near(store, family, lookups, ROWS / LOOKUP_STEP);
    for (int i = 0; i < ROWS / LOOKUP_STEP; i++) {
        static const enum store_tier tiers[] = {STORE_CACHED, STORE_NEAR_ONCE, STORE_DISK_ONCE};

        failed += compare_lookup(first + i * LOOKUP_STEP, &lookups[i]);
        for (size_t k = 0; k < sizeof tiers / sizeof *tiers; k++) {
            lookups[i].result = store_get(store, family, tiers[k], lookups[i].key, &lookups[i].value);
            failed += compare_lookup(first + i * LOOKUP_STEP, &lookups[i]) && tiers[k] != STORE_CACHED;
        }
    }
    return failed;
}

START_TEST(lookup__gives_the_right_row_or_fails)
{
    build_store(_i);
    for (int first = 0; first < LOOKUP_STEP; first += LOOKUP_STEP / 2) {
        int failed = 0, n = 0;

        do {
            atomic_store(&reads_left, ++n);
            failed += look_up_rows(first);
        } while (was_spoiled());
        ck_assert_int_gt(failed, 0);
        ck_assert_int_eq(look_up_rows(first), 0);
    }
}
END_TEST

START_TEST(lookup__gives_the_right_row_or_is_cold_where_files_are_not_open)
{
    build_store(_i * FAULTS);
    for (int first = 0; first < LOOKUP_STEP; first++) {
        close_most_files();
        ck_assert_int_gt(look_up_rows(first), 0);
    }
}
END_TEST

/* ---- Compactions ---- */

START_TEST(compaction__keeps_every_row_or_fails)
{
    struct compaction c = {.uid = UID};
    int failed = 0;

    build_store(_i);
    memset(c.wanted, true, sizeof c.wanted);
    for (int n = 1; !c.done;) {
        enum err e;

        atomic_store(&reads_left, n);
        e = compaction_step(store, &c);
        ck_assert_msg(was_spoiled() || e == OK, "%s", err_text());
        ck_assert_int_eq(run_walk(&whole_walk), OK);
        failed += e != OK;
        n = e == OK ? 1 : n + 1;
    }
    ck_assert_int_ge(failed, BOTTOM_FILES);
    compaction_fini(&c);
}
END_TEST

/* ---- Files that enter the store ---- */

static enum err ingest_two_files(int spoiled_read)
{
    char first[PATH_BYTES], second[PATH_BYTES];
    uint64_t before[ROWS];
    enum err e;

    memcpy(before, versions, sizeof versions);
    write_file(first, 0, ROWS / 3);
    write_file(second, ROWS / 2, ROWS / 3);
    atomic_store(&reads_left, spoiled_read);
    e = store_ingest_all(store, store_family(store, UID), (const char *[]){first, second}, 2);
    if (e != OK)
        memcpy(versions, before, sizeof versions);
    return e;
}

/* The family is replaced by one that consists of its own files. */
static enum err import_own_files(int spoiled_read)
{
    struct store_files list = {0};
    struct family *old = NULL;
    char folder[PATH_BYTES];
    enum err e;

    (void)snprintf(folder, sizeof folder, "%s/received", dir);
    ck_assert_int_eq(mkdir(folder, 0700), 0);
    ck_assert_int_eq(store_files_list(store, store_family(store, UID), &list), OK);
    ck_assert_int_eq(store_files_link(store, &list, folder, 0), OK);
    atomic_store(&reads_left, spoiled_read);
    e = store_files_import(store, &(struct store_files_import){.uid = UID, .born = 2, .list = &list, .dir = folder}, &old);
    if (e == OK)
        ck_assert_int_eq(store_family_drop(store, old), OK);
    store_files_free(&list);
    return e;
}

enum outcome { NOT_SPOILED = 10, SPOILED };

/* The store may end the process instead of returning an error. A failed assertion inside RocksDB does not come here. */
void __wrap_abort(void)
{
    remove_folder();
    _exit(was_spoiled() ? SPOILED : EXIT_FAILURE);
}

static enum outcome attempt_intake(int variant, enum err (*take_in)(int spoiled_read), int spoiled_read)
{
    bool spoiled;
    enum err e;

    build_last_level(variant);
    e = take_in(spoiled_read);
    spoiled = was_spoiled();
    ck_assert_msg(e == OK || (spoiled && (e == ERR_IO || e == ERR_CORRUPT)), "%s", err_text());
    ck_assert_int_eq(run_walk(&whole_walk), OK);
    ck_assert_int_eq(look_up_rows(LOOKUP_STEP - 1), 0);
    tear_down();
    return spoiled ? SPOILED : NOT_SPOILED;
}

/* Each attempt has a process and a store of its own. */
static void spoil_each_intake(int variant, enum err (*take_in)(int spoiled_read))
{
    int n = 0, status;

    do {
        pid_t child = check_fork();

        n++;
        if (child == 0)
            _exit((int)attempt_intake(variant, take_in, n));
        ck_assert_int_eq(waitpid(child, &status, 0), child);
    } while (WIFEXITED(status) && WEXITSTATUS(status) == SPOILED);
    ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == NOT_SPOILED, "spoiling read %d ends with status %d", n, status);
    ck_assert_int_gt(n, 4); /* the first and the last block of at least two files */
}

START_TEST(ingest__adds_every_row_or_fails_and_adds_none)
{
    spoil_each_intake(_i, ingest_two_files);
}
END_TEST

START_TEST(import__gives_every_row_or_fails)
{
    spoil_each_intake(_i, import_own_files);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 300);
    tcase_add_checked_fixture(tests, NULL, tear_down);
    tcase_add_loop_test(tests, cursor__walks_over_the_right_rows_or_fails, 0, FAULTS * STORES);
    tcase_add_loop_test(tests, cursor__seeks_to_the_right_row_or_fails, 0, FAULTS * STORES);
    tcase_add_loop_test(tests, cursor__fails_where_a_file_cannot_be_opened, 0, FAULTS + 1);
    tcase_add_test(tests, cursor__is_cold_where_a_file_of_level_0_is_not_open);
    tcase_add_loop_test(tests, lookup__gives_the_right_row_or_fails, 0, FAULTS * 2);
    tcase_add_loop_test(tests, lookup__gives_the_right_row_or_is_cold_where_files_are_not_open, 0, 2);
    tcase_add_loop_test(tests, compaction__keeps_every_row_or_fails, 0, FAULTS * 2);
    tcase_add_loop_test(tests, ingest__adds_every_row_or_fails_and_adds_none, 0, FAULTS + 1);
    tcase_add_loop_test(tests, import__gives_every_row_or_fails, 0, FAULTS);
    return suite_run("store_faults", tests);
}
