/*
 * fuzz_lzf.c - LZF in pieces agrees with liblzf: on any bytes as a compressed string, and on what it writes for any bytes.
 */
#include "base/check.h"
#include "persistence/rdb/rdb_input.h"
#include "persistence/rdb/rdb_lzf.h"
#include "persistence/rdb/rdb_output.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A string of more than whole_max bytes is read in pieces, and any other by liblzf. */
static enum err read_string(struct slice encoded, size_t whole_max, struct buf *out)
{
    struct buf scratch = {0};
    struct slice piece = {0};
    struct rdb_input in;
    uint64_t rest = 0;
    enum err e;

    rdb_input_memory(&in, encoded);
    if ((e = rdb_get_string_head(&in, whole_max, &scratch, &piece, &rest)) == OK)
        buf_append_slice(out, piece);
    for (; e == OK && rest > 0 && (e = rdb_get_run(&in, rest, &piece)) == OK; rest -= piece.size)
        buf_append_slice(out, piece);
    rdb_input_fini(&in);
    buf_free(&scratch);
    return e;
}

static void compare_readers(struct slice encoded, const struct slice *wanted)
{
    struct buf whole = {0}, pieces = {0};
    enum err e = read_string(encoded, SIZE_MAX, &whole);

    check(e == read_string(encoded, 0, &pieces));
    check(e != OK || slice_equal(buf_slice(&whole), buf_slice(&pieces)));
    check(wanted == NULL || (e == OK && slice_equal(buf_slice(&whole), *wanted)));
    buf_free(&whole);
    buf_free(&pieces);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice input = slice_of(data, size);
    struct rdb_sparse counter = {0}, writer;
    struct rdb_output out;

    compare_readers(input, NULL);
    check(rdb_sparse_add(&counter, input) == OK);
    rdb_sparse_end(&counter);
    rdb_output_init(&out, NULL, NULL, true);
    writer = rdb_sparse_begin(&out, size, counter.packed_bytes);
    for (size_t i = 0; i < size; i++)
        check((data[i] == 0 ? rdb_sparse_add_zeros(&writer, 1) : rdb_sparse_add(&writer, slice_of(data + i, 1))) == OK);
    rdb_sparse_end(&writer);
    compare_readers(buf_slice(&out.buf), &input);
    rdb_output_fini(&out);
    return 0;
}
