/*
 * test_archive.c - runs of the log in a repository: their texts, and what a crash or a full disk leaves of one.
 */
#include "persistence/archive.h"
#include "persistence/wal_reader.h"
#include "tests/unit/persistence/fake_vfs.h"
#include "tests/unit/suite.h"

#include <string.h>

#define REPLID "0123456789abcdef0123456789abcdef01234567"
#define TEXT "*1\r\n$1\r\nx\r\n"

enum { TEXT_BYTES = sizeof TEXT - 1 };

static struct archive_run sample(void)
{
    return (struct archive_run){.replid = REPLID, .begun = 100, .reached = 100, .begun_ms = 5000, .reached_ms = 6000};
}

START_TEST(archive__reads_what_it_has_written_and_notices_any_flipped_bit)
{
    const char *name = REPLID "-00000000000000000100.run";
    struct archive_run r = sample(), again;
    struct buf text = {0}, second = {0};

    archive_format(&r, &text);
    ck_assert_int_eq(archive_parse(buf_slice(&text), name, &again), OK);
    archive_format(&again, &second);
    ck_assert(slice_equal(buf_slice(&text), buf_slice(&second)));
    ck_assert_str_eq(again.replid, REPLID);
    for (size_t bit = 0; bit < text.size * 8; bit++) {
        text.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        ck_assert_msg(archive_parse(buf_slice(&text), name, &again) != OK, "bit %zu", bit);
        text.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    ck_assert_int_eq(archive_parse(buf_slice(&text), REPLID "-00000000000000000101.run", &again), ERR_CORRUPT);
    buf_free(&text);
    buf_free(&second);
}
END_TEST

/* A frame of one effect at `start`. */
static void frame(lsn_t start, struct buf *out)
{
    const struct journal_effect effect = {.bytes = TEXT_BYTES, .slot = 1};
    const struct frame_head head = {.start = start, .history = history_number(REPLID), .time_ms = 5500};

    buf_clear(out);
    memset(buf_reserve(out, FRAME_HEADER_BYTES), 0, FRAME_HEADER_BYTES);
    out->size = FRAME_HEADER_BYTES;
    buf_append(out, &effect, sizeof effect);
    buf_append_str(out, TEXT);
    frame_seal(out->data, &head, 1, TEXT_BYTES, (struct slice){0});
}

static enum err add(struct vfs *vfs, struct archive_run *r)
{
    struct buf bytes = {0}, segment = {0};
    struct archive_part part = {.segment = &segment, .history = history_number(REPLID), .time_ms = 5500, .end = r->reached + TEXT_BYTES};
    enum err e;

    frame(r->reached, &bytes);
    buf_append(&segment, (uint8_t[SEGMENT_HEADER_BYTES]){0}, SEGMENT_HEADER_BYTES);
    buf_append_slice(&segment, buf_slice(&bytes));
    e = archive_add(vfs, "log", r, &part);
    if (e == OK)
        e = archive_save(vfs, "log", r);
    buf_free(&segment);
    buf_free(&bytes);
    return e;
}

/* How many frames can be read, up to where the run says that it reaches. */
static unsigned frames(struct vfs *vfs, const struct archive_run *r)
{
    char path[VFS_PATH_MAX];
    struct wal_reader *reader;
    struct frame f;
    unsigned n = 0;

    if (r->reached == r->begun)
        return 0;
    archive_path(r, "log", path);
    ck_assert_int_eq(wal_reader_open_dir(vfs, path, r->begun, &reader), OK);
    for (lsn_t at = r->begun; at < r->reached; at = f.end, n++)
        ck_assert_msg(wal_reader_next(reader, &f) == OK, "%s", err_text());
    wal_reader_close(reader);
    return n;
}

START_TEST(archive__holds_what_it_says_after_a_failure_of_any_call)
{
    const struct history h = {.replid = REPLID, .generation = 7};

    for (uint64_t at = 1; at < 40; at++) {
        struct fake *f = fake_new(at);
        struct archive_run r = sample(), *runs;
        size_t count;
        unsigned written = 0;

        ck_assert_int_eq(archive_begin(&f->vfs, "log", &r, &h), OK);
        f->fail_at = f->changes + at;
        f->fail_with = ERR_NO_SPACE;
        while (written < 4 && add(&f->vfs, &r) == OK)
            written++;
        f->fail_at = 0;
        ck_assert_int_eq(archive_runs(&f->vfs, "log", &runs, &count), OK);
        ck_assert_uint_eq(count, 1);
        ck_assert_uint_ge(frames(&f->vfs, &runs[0]), written);
        ck_assert_int_eq(archive_resume(&f->vfs, "log", &runs[0], runs[0].reached), OK);
        written = frames(&f->vfs, &runs[0]);
        ck_assert_int_eq(add(&f->vfs, &runs[0]), OK);
        ck_assert_uint_eq(frames(&f->vfs, &runs[0]), written + 1);
        free(runs);
        fake_free(f);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, archive__reads_what_it_has_written_and_notices_any_flipped_bit);
    tcase_add_test(tests, archive__holds_what_it_says_after_a_failure_of_any_call);
    return suite_run("archive", tests);
}
