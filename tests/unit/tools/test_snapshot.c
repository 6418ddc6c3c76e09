/*
 * test_snapshot.c - what cairn-snapshot reads from others: the manifest of a backup, and replies of a server.
 */
#include "base/hash.h"
#include "tests/unit/suite.h"
#include "base/net/answer.h"
#include "persistence/timeline/manifest.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define NODE_ID "0123456789abcdef0123456789abcdef01234567"
#define FILE_ID "00112233445566778899aabbccddeeff"

/* ---- Manifests ---- */

static void sample(struct manifest *m)
{
    struct manifest_node *n = manifest_add_node(m);
    struct manifest_file *f = manifest_add_file(n);

    strcpy(m->name, "20260102-030405-678");
    m->time_ms = 1767323045678;
    m->cluster = true;
    strcpy(n->address, "127.0.0.1:6379");
    strcpy(n->id, NODE_ID);
    buf_append(&n->slots, "0-5460 9000", 12);
    n->position = 12345;
    n->databases = 16;
    strcpy(f->path, "store/000012.sst");
    strcpy(f->id, FILE_ID);
    f->bytes = 4096;
    f->sum = 0xfeedbeef;
}

static enum err parse(const struct buf *text, struct manifest *out)
{
    return manifest_parse(buf_slice(text), out);
}

START_TEST(manifest__reads_what_it_has_written)
{
    struct manifest m = {.count = 0}, again;
    struct buf text = {0}, second = {0};

    sample(&m);
    manifest_format(&m, &text);
    ck_assert_int_eq(parse(&text, &again), OK);
    manifest_format(&again, &second);
    ck_assert(slice_equal(buf_slice(&text), buf_slice(&second)));
    ck_assert_uint_eq(again.nodes[0].files[0].sum, 0xfeedbeef);
    manifest_free(&m);
    manifest_free(&again);
    buf_free(&text);
    buf_free(&second);
}
END_TEST

START_TEST(manifest__notices_any_flipped_bit_and_any_cut)
{
    struct manifest m = {.count = 0}, again;
    struct buf text = {0};

    sample(&m);
    manifest_format(&m, &text);
    for (size_t bit = 0; bit < text.size * 8; bit++) {
        text.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        ck_assert_msg(parse(&text, &again) != OK, "bit %zu", bit);
        text.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    for (size_t size = 0; size < text.size; size++)
        ck_assert_msg(manifest_parse(slice_of(text.data, size), &again) != OK, "%zu bytes", size);
    manifest_free(&m);
    buf_free(&text);
}
END_TEST

/* With a sum that fits. */
static enum err parse_lines(const char *lines)
{
    struct manifest m;
    struct buf text = {0};
    enum err e;

    buf_append_str(&text, lines);
    buf_append_format(&text, "sum %016" PRIx64 "\n", hash_sum(buf_slice(&text)));
    e = parse(&text, &m);
    if (e == OK)
        manifest_free(&m);
    buf_free(&text);
    return e;
}

#define HEAD "cairn-snapshot 1\nname a\ntime 1\ncluster no\nnode h:1\nposition 5\ndatabases 16\n"

START_TEST(manifest__leads_to_no_file_outside_of_a_data_folder)
{
    static const char *const paths[] = {"/etc/passwd", "../x", "store/../../x", "store/.x", "log/a/b", "store/", "nodes.conf", "store"};

    ck_assert_int_eq(parse_lines(HEAD "file 1 " FILE_ID " 0000000000000000 store/1.sst\n"), OK);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        char lines[512];

        snprintf(lines, sizeof lines, HEAD "file 1 " FILE_ID " 0000000000000000 %s\n", paths[i]);
        ck_assert_msg(parse_lines(lines) == ERR_CORRUPT, "%s", paths[i]);
    }
}
END_TEST

START_TEST(manifest__of_a_later_version_is_refused_by_name)
{
    ck_assert_int_eq(parse_lines("cairn-snapshot 2\nanything\n"), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(err_text(), "format 2"));
}
END_TEST

/* ---- Replies ---- */

struct piecemeal {
    struct slice rest;
    size_t piece;
};

static enum err more(void *context, struct buf *in)
{
    struct piecemeal *p = context;
    size_t n = p->rest.size < p->piece ? p->rest.size : p->piece;

    if (n == 0)
        return ERR_CLOSED;
    buf_append(in, p->rest.data, n);
    p->rest = slice_of(p->rest.data + n, p->rest.size - n);
    return OK;
}

static enum err read_text(const char *text, size_t piece, struct answer *out)
{
    struct piecemeal p = {slice_str(text), piece};
    struct answer_source s = {.more = more, .context = &p};
    enum err e = answer_read(&s, out);

    buf_free(&s.in);
    return e;
}

START_TEST(answer__is_the_same_however_its_bytes_come)
{
    for (size_t piece = 1; piece < 40; piece++) {
        struct answer r;

        ck_assert_int_eq(read_text("*5\r\n$4\r\nname\r\n:-7\r\n$-1\r\n+OK\r\n*1\r\n-ERR no\r\n", piece, &r), OK);
        ck_assert_uint_eq(r.count, 5);
        ck_assert_int_eq(answer_field(&r, "name")->number, -7);
        ck_assert_int_eq(r.items[2].kind, ANSWER_NULL);
        ck_assert_str_eq(answer_text(&r.items[4].items[0]), "ERR no");
        answer_free(&r);
    }
}
END_TEST

START_TEST(answer__beyond_its_limits_or_of_another_protocol_is_refused)
{
    static const char *const texts[] = {"$99999999999\r\n", "*99999999999\r\n", "$x\r\n", "HTTP/1.1 400\r\n", "\r\n", "$1\r\nab\r\n",
                                        "*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n:1\r\n"};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct answer r;

        ck_assert_msg(read_text(texts[i], 5, &r) == ERR_PROTOCOL, "%s", texts[i]);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, manifest__reads_what_it_has_written);
    tcase_add_test(tests, manifest__notices_any_flipped_bit_and_any_cut);
    tcase_add_test(tests, manifest__leads_to_no_file_outside_of_a_data_folder);
    tcase_add_test(tests, manifest__of_a_later_version_is_refused_by_name);
    tcase_add_test(tests, answer__is_the_same_however_its_bytes_come);
    tcase_add_test(tests, answer__beyond_its_limits_or_of_another_protocol_is_refused);
    return suite_run("snapshot", tests);
}
