/*
 * rdb_object.h - keys of the working set and the dump format: DUMP payloads of an object, objects built from decoded values.
 *
 * A payload is: type byte, value, RDB version u16 LE, CRC64 u64 LE of everything before.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_OBJECT_H
#define CAIRN_PERSISTENCE_RDB_RDB_OBJECT_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "engine/set/txn/txn.h"
#include "engine/type/common/type.h"
#include "persistence/rdb/rdb.h"
#include "persistence/rdb/rdb_decode.h"

enum { RDB_FOOTER_BYTES = 10 };

/* Appends the payload of o, which txn_read or txn_peek found. ERR_COLD as walks of its type do, ERR_INVALID: a
 * type that is not known here; out is then as it was. */
enum err rdb_object_dump(struct txn *t, struct obj *o, enum rdb_dialect dialect, struct buf *out) WARN_UNUSED;

/* Puts the footer behind what `out` holds from byte `from` on. */
void rdb_payload_finish(struct buf *out, size_t from);

/* ERR_INVALID: the version is too new, or the checksum wrong, or it is too short for both. */
enum err rdb_payload_verify(struct slice payload) WARN_UNUSED;

struct rdb_payload_sizes {
    uint64_t name_bytes;  /* of its longest field, member, consumer group or consumer */
    uint64_t value_bytes; /* of its longest value of a field, list element or stream entry */
    bool has_two_forms;   /* an element has a size that versions of Redis encode differently (rdb_blob.h) */
};

/*
 * Whether the value in a verified payload is one that is taken, whole, not empty and with distinct names; nothing is
 * changed. ERR_INVALID or ERR_CORRUPT with text. Memory: about 16 bytes an element.
 */
enum err rdb_payload_check(struct slice payload, struct rdb_payload_sizes *sizes) WARN_UNUSED;

/*
 * Builds o, which is new and empty or was emptied by txn_reset, from a checked payload: its type must be that of the
 * payload. Emits no effect. May only fail as a failing disk does.
 */
enum err rdb_payload_apply(struct txn *t, struct obj *o, struct slice payload) WARN_UNUSED;
enum err rdb_payload_type(struct slice payload, enum obj_type *out) WARN_UNUSED;

/* The size of the commands that would build the value of a checked payload under a key. */
enum err rdb_payload_measure(struct slice payload, struct slice key, uint64_t *bytes) WARN_UNUSED;

/* What a checked payload needs before every Redis from 7.0 on and every Valkey can read it. */
enum rdb_portability {
    RDB_PORTABLE,
    RDB_NEWER_FOOTER, /* only its version is too new */
    RDB_NEWER_TYPE,   /* some of them do not know its encoding */
};
enum rdb_portability rdb_payload_portability(struct slice payload, const struct rdb_payload_sizes *sizes);

/* ---- A sink that builds an object ---- */

/* Distinct names by their 64-bit hashes: about 16 bytes a name. Zeroed is empty. */
struct rdb_names {
    struct buf cells; /* uint64_t; spooled if they do not fit into memory */
    size_t capacity, count;
    bool has_zero;
    bool is_list; /* `cells` is no table any more, and only rdb_names_finish finds duplicates */
};
/* False: it was there. */
bool rdb_names_add(struct rdb_names *n, struct slice name);
void rdb_names_clear(struct rdb_names *n);
void rdb_names_free(struct rdb_names *n);

/*
 * Adds a part to the value that b builds. Rows of a large one are written without being read, so names must be distinct: checked here
 * if `names` is given (ERR_CORRUPT), else by the caller before.
 */
enum err rdb_build_part(struct value_build *b, struct rdb_names *names, const struct value_part *part) WARN_UNUSED;
/* After the last part: checks the names that were too many to be checked as they came. */
enum err rdb_names_finish(struct rdb_names *n) WARN_UNUSED;

#endif
