/*
 * insertion_order.c - edits and reads the list of fingerprints.
 */
#include "engine/type/common/insertion_order.h"

#include "base/hash.h"

enum {
    VERSION = 1,
    CELLS_AT = sizeof(struct obj_big) + 1,
    CELL_BYTES = 2,
    CELL_BITS = 15,
    IS_LONG = 1 << CELL_BITS,
    LONG_CELLS = 4,
    LONG_BYTES = LONG_CELLS * CELL_BYTES,
};

struct entry {
    uint16_t cells[LONG_CELLS];
    size_t bytes;
};

static struct entry short_entry(uint32_t hash)
{
    return (struct entry){{hash % IS_LONG}, CELL_BYTES};
}

static struct entry long_entry(uint32_t hash, struct slice name)
{
    struct entry entry = {{(uint16_t)(hash | IS_LONG)}, LONG_BYTES};
    uint64_t sum = hash_sum(name);

    for (size_t i = 1; i < LONG_CELLS; i++, sum >>= CELL_BITS)
        entry.cells[i] = (uint16_t)(sum | IS_LONG);
    return entry;
}

static bool is_long_entry_of(const uint8_t *bytes, uint32_t hash, struct slice name)
{
    const struct entry entry = long_entry(hash, name);

    return memcmp(bytes, entry.cells, entry.bytes) == 0;
}

static unsigned cell_read(const uint8_t *bytes)
{
    uint16_t cell;

    memcpy(&cell, bytes, sizeof cell);
    return cell;
}

/* ---- Editing ---- */

/* Returns the offset in the value of the name's long entry, or else of the short entry with its fingerprint, or else 0. */
static size_t find(const struct obj *o, uint32_t hash, struct slice name)
{
    const uint8_t *value = obj_bytes(o), *end = value + o->value_size;
    size_t found = 0;

    for (const uint8_t *at = value + CELLS_AT; at < end && (at = memchr(at, (uint8_t)hash, (size_t)(end - 1 - at))) != NULL; at++) {
        if (cell_read(at) % IS_LONG != hash % IS_LONG || (end - at) % CELL_BYTES != 0)
            continue;
        if (cell_read(at) < IS_LONG)
            found = (size_t)(at - value);
        else if (end - at >= LONG_BYTES && is_long_entry_of(at, hash, name))
            return (size_t)(at - value);
    }
    return found;
}

static void insert(struct obj *o, size_t at, struct slice name)
{
    struct entry entry;
    uint32_t hash;

    if (!insertion_order_exists(obj_value(o)))
        return;
    hash = hash_name(name);
    entry = find(o, hash, name) == 0 ? short_entry(hash) : long_entry(hash, name);
    if (o->marks & OBJ_MARK_LARGE || o->value_size + entry.bytes > CELLS_AT + INSERTION_CELLS_MAX * CELL_BYTES)
        insertion_order_drop(o);
    else
        obj_value_splice(o, at, 0, slice_of(entry.cells, entry.bytes));
}

void insertion_order_begin(struct obj *o)
{
    insertion_order_drop(o);
    if ((o->marks & OBJ_MARK_LARGE) == 0)
        obj_value_splice(o, sizeof(struct obj_big), 0, slice_of(&(uint8_t){VERSION}, 1));
}

void insertion_order_append(struct obj *o, struct slice name)
{
    insert(o, o->value_size, name);
}

void insertion_order_remove(struct obj *o, struct slice name)
{
    size_t at = insertion_order_exists(obj_value(o)) ? find(o, hash_name(name), name) : 0;

    if (at != 0)
        obj_value_splice(o, at, cell_read(obj_bytes(o) + at) < IS_LONG ? CELL_BYTES : LONG_BYTES, (struct slice){0});
}

void insertion_order_move_last(struct obj *o, struct slice name)
{
    insertion_order_remove(o, name);
    insertion_order_append(o, name);
}

void insertion_order_move_first(struct obj *o, struct slice name)
{
    insertion_order_remove(o, name);
    insert(o, CELLS_AT, name);
}

void insertion_order_drop(struct obj *o)
{
    if (insertion_order_exists(obj_value(o)))
        o->value_size = sizeof(struct obj_big);
}

/* ---- Reading ---- */

static const uint8_t *cell_bytes(const struct insertion_index *index, size_t position)
{
    return index->cells + position * CELL_BYTES;
}

void insertion_index_init(struct insertion_index *index, struct slice record)
{
    size_t count = insertion_order_exists(record) ? (record.size - CELLS_AT) / CELL_BYTES : 0;

    index->cells = count > 0 ? record.data + CELLS_AT : NULL;
    memset(index->first, 0, sizeof index->first);
    for (size_t position = 0, end; position < count && position < INSERTION_CELLS_MAX; position = end) {
        unsigned cell = cell_read(cell_bytes(index, position));

        end = position + (cell & IS_LONG ? LONG_CELLS : 1);
        if (end > count)
            break;
        index->next[position] = index->first[cell % INSERTION_BUCKETS];
        index->first[cell % INSERTION_BUCKETS] = (uint16_t)(position + 1);
    }
}

unsigned insertion_index_position(const struct insertion_index *index, uint32_t hash, struct slice name)
{
    unsigned found = INSERTION_CELLS_MAX;

    for (unsigned link = index->first[hash % INSERTION_BUCKETS]; link != 0; link = index->next[link - 1]) {
        unsigned position = link - 1, cell = cell_read(cell_bytes(index, position));

        if (cell == hash % IS_LONG)
            found = position;
        else if (cell == (uint16_t)(hash | IS_LONG) && is_long_entry_of(cell_bytes(index, position), hash, name))
            return position;
    }
    return found;
}
