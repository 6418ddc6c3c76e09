/*
 * element_order.c - the sort key of each order.
 */
#include "engine/type/common/element_order.h"

#include "engine/type/common/encoding_limits.h"
#include "engine/type/common/hash_field.h"
#include "engine/type/common/intset.h"

#define SIGN_BIT (UINT64_C(1) << 63)

enum { POSITION_BITS = 12 };
static_assert(INSERTION_CELLS_MAX < 1 << POSITION_BITS, "a position shares its key with a time");

#define NEVER_MS (UINT64_MAX >> POSITION_BITS)

static uint64_t by_score(void *context, uint32_t hash, struct slice name, struct slice value)
{
    uint64_t bits = 0;

    (void)context, (void)hash, (void)name;
    if (value.size == sizeof bits)
        memcpy(&bits, value.data, sizeof bits);
    return bits & SIGN_BIT ? ~bits : bits | SIGN_BIT;
}

/* The index is built at the first call, because most walks find the elements sorted already. */
static uint64_t by_insertion(void *context, uint32_t hash, struct slice name, struct slice value)
{
    struct element_order_context *c = context;

    (void)value;
    if (!c->is_indexed)
        insertion_index_init(&c->index, c->record);
    c->is_indexed = true;
    return insertion_index_position(&c->index, hash, name);
}

static uint64_t by_expiry_oldest_first(void *context, uint32_t hash, struct slice name, struct slice value)
{
    const struct element_order_context *c = context;
    uint64_t time_ms = NEVER_MS;
    struct hash_field field;

    if (hash_field_split(c->record, value, &field) && field.expire_ms != 0)
        time_ms = (uint64_t)field.expire_ms < NEVER_MS ? (uint64_t)field.expire_ms : NEVER_MS - 1;
    return time_ms << POSITION_BITS | by_insertion(context, hash, name, value);
}

static uint64_t by_expiry_newest_first(void *context, uint32_t hash, struct slice name, struct slice value)
{
    uint64_t key = by_expiry_oldest_first(context, hash, name, value);

    return key >> POSITION_BITS == NEVER_MS ? key : key ^ ((1 << POSITION_BITS) - 1);
}

sequence_key *element_order_key(const struct element_order_options *o, struct element_order_context *context)
{
    context->record = o->record;
    context->is_indexed = false;
    if (o->type == OBJ_ZSET)
        return o->count <= ZSET_LISTPACK_ENTRIES_MAX ? by_score : NULL;
    if (intset_is(o->type, o->marks))
        return intset_sort_key;
    if (o->marks & OBJ_MARK_LARGE || !insertion_order_exists(o->record))
        return NULL;
    if (o->type == OBJ_HASH_TIMED)
        return o->use == ORDER_FOR_REPLY ? by_expiry_newest_first : by_expiry_oldest_first;
    return by_insertion;
}
