/*
 * rdb_lzf.h - LZF in pieces, for strings and filter layers that may be larger than the memory. liblzf works only on whole buffers.
 *
 *   000nnnnn                      n + 1 literal bytes follow
 *   lllddddd dddddddd             repeat l + 2 bytes from d + 1 bytes back (l is 1 to 6)
 *   111ddddd llllllll dddddddd    the same for l + 9 bytes
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_LZF_H
#define CAIRN_PERSISTENCE_RDB_RDB_LZF_H

#include "base/err.h"
#include "base/slice.h"

struct rdb_input;
struct rdb_output;

enum { RDB_LZF_LITERALS_MAX = 32 };

/* ---- Reading ---- */

struct rdb_inflater;

/* For `packed_bytes` of input, which must give exactly `bytes`. Release it with free. */
struct rdb_inflater *rdb_inflater_new(uint64_t packed_bytes, uint64_t bytes);
bool rdb_inflater_is_done(const struct rdb_inflater *z);

/* The next 1 .. max bytes, borrowed until the next call. ERR_CORRUPT, or an error of the input. */
enum err rdb_inflate(struct rdb_inflater *z, struct rdb_input *in, uint64_t max, struct slice *out) WARN_UNUSED;

/* ---- Writing ---- */

/*
 * Writes one long string, and compresses only its runs of zeros. The compressed size comes first in the format, so the caller passes the
 * bytes twice: to a zeroed struct, which only counts, and then to one from rdb_sparse_begin.
 */
struct rdb_sparse {
    uint64_t packed_bytes;  /* so far */
    struct rdb_output *out; /* private from here */
    bool is_plain;
    size_t zeros, literal_count; /* not written yet; the zeros follow the literals */
    uint8_t literals[RDB_LZF_LITERALS_MAX];
};

/* Writes the head of the string. It is left uncompressed if packed_bytes is 0, or if compression gains little. */
struct rdb_sparse rdb_sparse_begin(struct rdb_output *out, uint64_t bytes, uint64_t packed_bytes);
enum err rdb_sparse_add(struct rdb_sparse *s, struct slice bytes) WARN_UNUSED;
enum err rdb_sparse_add_zeros(struct rdb_sparse *s, uint64_t count) WARN_UNUSED;
void rdb_sparse_end(struct rdb_sparse *s);

#endif
