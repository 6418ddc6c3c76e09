/*
 * insertion_order.c - edits and reads the list of fingerprints.
 */
#include "engine/type/insertion_order.h"

#include "base/hash.h"

enum {
    VERSION = 1,
    CELLS_AT = sizeof(struct obj_big) + 1,
    CELL_BYTES = 2,
    CELL_BITS = 15,
    IS_LONG = 1 << CELL_BITS,
    LONG_CELLS = 4,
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
    struct entry entry = {{(uint16_t)(hash | IS_LONG)}, sizeof entry.cells};
    uint64_t sum = hash_sum(name);

    for (size_t i = 1; i < LONG_CELLS; i++, sum >>= CELL_BITS)
        entry.cells[i] = (uint16_t)(sum | IS_LONG);
    return entry;
}

/* ---- Editing ---- */

/* Returns the entry's offset in the value, or 0 if the list lacks it. */
static size_t find(const struct obj *o, const struct entry *entry)
{
    const uint8_t *value = obj_bytes(o), *end = value + o->value_size;

    for (const uint8_t *at = value + CELLS_AT; (at = memchr(at, (uint8_t)entry->cells[0], (size_t)(end - at))) != NULL; at++)
        if ((end - at) % CELL_BYTES == 0 && (size_t)(end - at) >= entry->bytes && memcmp(at, entry->cells, entry->bytes) == 0)
            return (size_t)(at - value);
    return 0;
}

static void insert(struct obj *o, size_t at, struct slice name)
{
    struct entry entry;
    uint32_t hash;

    if (!insertion_order_exists(obj_value(o)))
        return;
    hash = hash_name(name);
    entry = short_entry(hash);
    if (find(o, &entry) != 0)
        entry = long_entry(hash, name);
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
    struct entry entry;
    uint32_t hash;
    size_t at;

    if (!insertion_order_exists(obj_value(o)))
        return;
    hash = hash_name(name);
    entry = long_entry(hash, name);
    if ((at = find(o, &entry)) == 0) {
        entry = short_entry(hash);
        at = find(o, &entry);
    }
    if (at != 0)
        obj_value_splice(o, at, entry.bytes, (struct slice){0});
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

static unsigned cell_at(const struct insertion_index *index, size_t position)
{
    uint16_t cell;

    memcpy(&cell, cell_bytes(index, position), sizeof cell);
    return cell;
}

void insertion_index_init(struct insertion_index *index, struct slice record)
{
    size_t count = insertion_order_exists(record) ? (record.size - CELLS_AT) / CELL_BYTES : 0;

    index->cells = count > 0 ? record.data + CELLS_AT : NULL;
    memset(index->first, 0, sizeof index->first);
    for (size_t position = 0, end; position < count && position < INSERTION_CELLS_MAX; position = end) {
        unsigned cell = cell_at(index, position);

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
        unsigned position = link - 1, cell = cell_at(index, position);

        if (cell == hash % IS_LONG) {
            found = position;
        } else if (cell == (uint16_t)(hash | IS_LONG)) {
            const struct entry entry = long_entry(hash, name);

            if (memcmp(cell_bytes(index, position), entry.cells, entry.bytes) == 0)
                return position;
        }
    }
    return found;
}
