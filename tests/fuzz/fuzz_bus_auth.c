/*
 * fuzz_bus_auth.c - a link receives the start of a genuine stream, and then the fuzzer's bytes. It must accept only the genuine part.
 *
 * The first byte of the input chooses the side and the size of the reads, and the next two the length of the genuine part.
 */
#include "base/check.h"
#include "tests/unit/server/bus_auth_pair.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void receive_in_pieces(struct end *e, struct slice bytes, size_t piece)
{
    for (size_t at = 0; at < bytes.size; at += piece)
        end_receive(e, slice_of(bytes.data + at, piece < bytes.size - at ? piece : bytes.size - at));
}

static void continue_stream(bool connects, size_t piece, size_t genuine, struct slice tail)
{
    static struct buf streams[2];
    static size_t firsts[2];
    struct buf *stream = &streams[connects];
    struct end e = end_make(connects, PAIR_SECRET, "the next secret of this cluster", 0);

    if (stream->size == 0)
        firsts[connects] = pair_record(connects, stream);
    genuine %= stream->size + 1;
    end_receive(&e, slice_of(stream->data, genuine));
    receive_in_pieces(&e, tail, piece);
    for (size_t i = 0; i < tail.size && genuine < stream->size && tail.data[i] == stream->data[genuine]; i++)
        genuine++;
    check(e.is_ready == (genuine >= firsts[connects]));
    check(e.messages == (e.is_ready ? (genuine - firsts[connects]) / PAIR_SIGNED_BYTES : 0));
    end_fini(&e);
}

/* While a secret or TLS is being turned on, messages without a tag are read too, and their ports are exchanged. */
static void receive_on_open_bus(size_t piece, struct slice bytes)
{
    struct end e = end_make(false, PAIR_SECRET, BUS_SECRET_NONE, 0);
    struct buf copy = {0};

    receive_in_pieces(&e, bytes, piece);
    end_fini(&e);
    buf_renew_resident(&copy, bytes.size);
    buf_append_slice(&copy, bytes);
    codec_swap_ports(copy.data, copy.size);
    codec_swap_ports(copy.data, copy.size);
    check(slice_equal(buf_slice(&copy), bytes));
    buf_free(&copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 3) {
        const size_t piece = (size_t)1 << (data[0] / 2 % 13);

        continue_stream(data[0] % 2, piece, (size_t)data[1] << 8 | data[2], slice_of(data + 3, size - 3));
        receive_on_open_bus(piece, slice_of(data + 3, size - 3));
    }
    return 0;
}
