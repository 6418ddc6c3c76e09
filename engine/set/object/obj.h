/*
 * obj.h - one key in memory: its record, and its value when that is small enough to be one run of bytes.
 *
 *   form    value bytes
 *   PLAIN   string: the bytes themselves
 *   PACKED  hash, list, set, sorted set: all elements in one run (engine/type/common/packed.h)
 *   BIG     struct obj_big: the id under which the elements are rows of the store; behind it a list keeps its ends, a stream
 *           its ids.
 *           What the store does not have of them yet, and what was used lately, is in memory beside it (elements.h)
 *
 * Most keys are small, so an object is one allocation: 48 bytes, the key, the value. One that outgrows it gets a second allocation, its
 * body, which has the value and the fields that only large objects need. A BIG object has a body as soon as it has a value.
 *
 * The pointer of an object stays valid as long as its slot's lock is held. All fields are guarded by that lock.
 * The types read and write key, value, count, marks and form, and tell the transaction (txn_changed); the rest is the
 * working set's.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_OBJ_H
#define CAIRN_ENGINE_SET_OBJECT_OBJ_H

#include "base/slice.h"
#include "base/types.h"

enum obj_type { /* On disk: never renumber. */
    OBJ_STRING = 0,
    OBJ_LIST = 1,
    OBJ_SET = 2,
    OBJ_ZSET = 3,
    OBJ_HASH = 4,
    OBJ_STREAM = 6,
    OBJ_HASH_TIMED = 8, /* a hash some of whose fields expire; always BIG. A look-up of a hash finds it too */
    OBJ_JSON = 9,       /* its rows are pages: json_document.h */
    OBJ_BLOOM = 10,     /* filters are always BIG */
    OBJ_CUCKOO = 11,
    OBJ_ANY = 255,  /* in look-ups only */
};

enum obj_form { /* On disk: never renumber. */
    OBJ_PLAIN = 0,
    OBJ_PACKED = 1,
    OBJ_BIG = 2,
};

/* What the rows of a BIG object are (engine/key/row.h), by its type. */
enum obj_rows {
    OBJ_ROWS_CHUNKS,  /* by number, with gaps; while it is not BIG its form is PLAIN */
    OBJ_ROWS_INDEXED, /* by number */
    OBJ_ROWS_NAMED,   /* by name */
    OBJ_ROWS_SCORED,  /* by name, and by score */
    OBJ_ROWS_ORDERED, /* by name, in the order of its bytes: ordered.c */
};
static inline enum obj_rows obj_rows(unsigned type)
{
    switch (type) {
    case OBJ_STRING: return OBJ_ROWS_CHUNKS;
    case OBJ_JSON:
    case OBJ_BLOOM:
    case OBJ_CUCKOO:
    case OBJ_LIST: return OBJ_ROWS_INDEXED;
    case OBJ_ZSET:
    case OBJ_HASH_TIMED: return OBJ_ROWS_SCORED; /* of its fields: when they expire */
    case OBJ_STREAM: return OBJ_ROWS_ORDERED;
    default: return OBJ_ROWS_NAMED;
    }
}

static inline bool obj_rows_are_numbered(unsigned type)
{
    return obj_rows(type) == OBJ_ROWS_CHUNKS || obj_rows(type) == OBJ_ROWS_INDEXED;
}

enum obj_mark { /* On disk: never renumber. The first three are for OBJECT ENCODING: what Redis' one-way conversions would have done. */
    OBJ_MARK_RAW = 1,   /* string: was appended to or edited */
    OBJ_MARK_LARGE = 2, /* collection: once went beyond the small encoding's limits */
    OBJ_MARK_MIXED = 4, /* set: once held a member that is no integer */
    OBJ_MARK_INCOMPLETE = 8, /* it lacks a change and must not be served: incomplete.h */
};

enum {
    OBJ_PACKED_ENTRIES_MAX = 128, /* a collection beyond either becomes BIG */
    OBJ_PACKED_BYTES_MAX = 2048,
    OBJ_STRING_PLAIN_MAX = 256 << 10, /* longer strings are BIG: chunks of OBJ_CHUNK_BYTES */
    OBJ_CHUNK_BYTES = 16 << 10,
};

struct elements;

struct obj_body {
    uint64_t count;
    struct elements *elements;
    uint32_t capacity; /* of value */
    uint32_t charged, weight;
    uint8_t value[];
};

struct obj {
    uint32_t hash;          /* hash_name(key) */
    uint8_t type;           /* enum obj_type */
    uint8_t form : 2;       /* enum obj_form */
    uint8_t marks : 4;      /* enum obj_mark */
    bool has_body : 1;
    bool charged : 1;       /* working set only: it is accounted for, without a body */
    uint8_t state;          /* working set only */
    uint8_t units;          /* of 16 bytes in this allocation; 0: it ends with the key */
    uint32_t key_size;
    uint32_t value_size;
    uint32_t usage;         /* when and how often it was used (usage.h): OBJECT IDLETIME and FREQ, eviction */
    slot_t slot;
    uint16_t db;
    msec_t expire_ms;       /* 0: none. Change it by txn_expire only */
    lsn_t last_change;
    union {
        struct obj_body *body;
        struct {
            uint32_t count, weight;
        } small;
    };
    uint8_t key[];          /* key_size bytes, then room for the value */
};
static_assert(sizeof(struct obj) == 48, "each key in memory pays for it");

#define OBJ_BIG_FIRST (UINT64_C(1) << 63) /* obj_big.first of a new object */

/* If expired fields cannot be removed, obj_big.spare is moved this far ahead, to the next attempt. The fields remain until then. */
enum { OBJ_FIELDS_RETRY_MS = 1000 };

struct obj_big {
    uint64_t id;    /* of its E and S rows */
    uint64_t first; /* lists: index of the first element. Hashes, sets: OBJ_BIG_FIRST and the bytes of all names and values */
    uint64_t spare; /* streams: bytes of all entries. OBJ_HASH_TIMED: no field expires before it, 0: none does. Else the type's own */
};

/* An empty string that is in no table. value_room: the bytes that its value is expected to have. */
struct obj *obj_new(uint32_t hash, struct slice key, size_t value_room);
void obj_free(struct obj *o);
void obj_free_by(struct obj *o, void (*release)(void *block)); /* release stands in for free */

static inline struct slice obj_key(const struct obj *o)
{
    return slice_of(o->key, o->key_size);
}

/* Of the value. They move when it gets more room. */
static inline uint8_t *obj_bytes(const struct obj *o)
{
    return o->has_body ? o->body->value : (uint8_t *)o->key + o->key_size;
}

static inline struct slice obj_value(const struct obj *o)
{
    return slice_of(obj_bytes(o), o->value_size);
}

/* Elements of a collection; bytes of a BIG string. */
static inline uint64_t obj_count(const struct obj *o)
{
    return o->has_body ? o->body->count : o->small.count;
}

void obj_count_set(struct obj *o, uint64_t count);

static inline void obj_count_add(struct obj *o, uint64_t more)
{
    obj_count_set(o, obj_count(o) + more);
}

static inline void obj_count_subtract(struct obj *o, uint64_t fewer)
{
    obj_count_set(o, obj_count(o) - fewer);
}

/* Room for `size` value bytes in all; present bytes are kept, value_size is not changed. Returns obj_bytes. */
uint8_t *obj_value_reserve(struct obj *o, size_t size);

/* Replaces the value; `value` must not point into the object's own value. */
void obj_value_set(struct obj *o, struct slice value);

/* At byte `at`, removes `remove` bytes and puts `insert` there (which must not point into the object). */
void obj_value_splice(struct obj *o, size_t at, size_t remove, struct slice insert);

/* BIG only. Setting keeps what lies behind struct obj_big in the value. */
struct obj_big obj_big_get(const struct obj *o);
void obj_big_set(struct obj *o, const struct obj_big *big);

/*
 * A large hash that got its first expiring field late keeps its rows as they were (format 5). Its value then has a tag after struct
 * obj_big, and only fields that expire have a row by time (engine/type/hash/hash_timed.h). Returns the tag, empty for other timed hashes.
 */
static inline struct slice obj_timed_tag(struct slice value)
{
    bool has_tag = value.size == sizeof(struct obj_big) + sizeof(uint64_t); /* a small hash has its order of insertion there */

    return has_tag ? slice_of(value.data + sizeof(struct obj_big), sizeof(uint64_t)) : (struct slice){0};
}

static inline bool obj_is_sparse(const struct obj *o)
{
    return o->type == OBJ_HASH_TIMED && obj_timed_tag(obj_value(o)).size > 0;
}

/* When something of it expires, the key or a field, at the earliest; 0: nothing does. */
static inline msec_t obj_due_ms(const struct obj *o)
{
    msec_t fields = __builtin_expect(o->type == OBJ_HASH_TIMED && o->form == OBJ_BIG, 0) ? (msec_t)obj_big_get(o).spare : 0;

    return fields != 0 && (o->expire_ms == 0 || fields < o->expire_ms) ? fields : o->expire_ms;
}

/* The same for a key that is not in memory. */
struct record;
msec_t obj_record_due_ms(const struct record *r);

/* Memory that the object occupies, bytes (MEMORY USAGE). */
size_t obj_memory(const struct obj *o);

/* Logs which key lacks the change at that position, and therefore gets OBJ_MARK_INCOMPLETE. */
void incomplete_log(unsigned db, struct slice key, lsn_t position, const char *cause);

#endif
