/*
 * fuzz_element_order.c - any bytes as the order of insertion in a record, and as the run of an intset. Both must stay usable.
 */
#include "base/check.h"
#include "base/hash.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/intset.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct obj *o = obj_new(0, SLICE_LITERAL("key"), 0);
    struct insertion_index index;
    size_t at;

    o->form = OBJ_BIG;
    obj_big_set(o, &(struct obj_big){.id = 1});
    obj_value_splice(o, o->value_size, 0, slice_of(data, size));
    for (const char *letter = "abca"; *letter != '\0'; letter++) {
        const struct slice name = slice_of(letter, 1);

        insertion_index_init(&index, obj_value(o));
        check(insertion_index_position(&index, hash_name(name), name) <= INSERTION_CELLS_MAX);
        insertion_order_append(o, name);
        insertion_order_move_first(o, name);
        check(obj_big_get(o).id == 1);
    }
    obj_free(o);
    (void)intset_is_sorted(slice_of(data, size));
    check(intset_find(slice_of(data, size), SLICE_LITERAL("17"), &at) || at <= size);
    return 0;
}
