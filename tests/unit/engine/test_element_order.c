/*
 * test_element_order.c - the sort of sequences, the order of insertion and the order of intsets, each against a plain model.
 */
#include "base/hash.h"
#include "base/num.h"
#include "base/rng.h"
#include "engine/set/object/sequence.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/intset.h"
#include "tests/unit/suite.h"

enum { NAMES = 512, FINGERPRINTS = 1 << 15 };

static uint64_t value_as_key(void *context, uint32_t hash, struct slice name, struct slice value)
{
    uint64_t key;

    (void)context, (void)hash, (void)name;
    memcpy(&key, value.data, sizeof key);
    return key;
}

START_TEST(sequence__sorts_by_key_and_name_however_the_keys_are_spread)
{
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    for (unsigned round = 0; round < 128; round++) {
        size_t count = rng_below(&rng, round % 3 == 0 ? 40 : 3000), seen = 0, misplaced = 0;
        struct sequence *s = sequence_new();
        struct slice name, value, last_name = {0};
        uint64_t last_key = 0;

        for (size_t i = 0; i < count; i++) {
            uint64_t shift = round < 64 ? round : rng_below(&rng, 64), key = rng_next(&rng) >> shift;

            sequence_add_copy(s, 0, slice_of(&i, sizeof i), slice_of(&key, sizeof key));
        }
        sequence_sort(s, NULL, value_as_key);
        for (; sequence_next(s, &name, &value); seen++, last_name = name) {
            uint64_t key = value_as_key(NULL, 0, name, value);

            misplaced += seen > 0 && (key < last_key || (key == last_key && slice_compare(last_name, name) >= 0));
            last_key = key;
        }
        ck_assert_uint_eq(seen, count);
        ck_assert_uint_eq(misplaced, 0);
        sequence_free(s);
    }
}
END_TEST

static struct obj *ordered_hash_new(void)
{
    struct obj *o = obj_new(0, SLICE_LITERAL("key"), 0);

    o->type = OBJ_HASH;
    o->form = OBJ_BIG;
    obj_big_set(o, &(struct obj_big){.id = 1});
    insertion_order_begin(o);
    return o;
}

static struct slice name_of(const uint64_t *number)
{
    return slice_of(number, sizeof *number);
}

static bool has_order(const struct obj *o, const uint64_t *names, size_t count)
{
    struct insertion_index index;
    unsigned next = 0;

    insertion_index_init(&index, obj_value(o));
    for (size_t i = 0; i < count; i++) {
        unsigned position = insertion_index_position(&index, hash_name(name_of(&names[i])), name_of(&names[i]));

        if (position < next || position == INSERTION_CELLS_MAX)
            return false;
        next = position + 1;
    }
    return true;
}

START_TEST(insertion_order__tells_apart_names_that_share_their_fingerprints)
{
    struct obj *o = ordered_hash_new();
    uint64_t names[NAMES];
    struct rng rng;

    rng_seed(&rng, suite_seed(2));
    for (size_t i = 0; i < NAMES; i++) {
        do
            names[i] = rng_next(&rng);
        while (hash_name(name_of(&names[i])) % FINGERPRINTS >= NAMES / 8);
        insertion_order_append(o, name_of(&names[i]));
    }
    for (int step = 0; step < 1000; step++) {
        size_t at = rng_below(&rng, NAMES);
        uint64_t moved = names[at];

        if (step % 2 == 0) {
            insertion_order_move_last(o, name_of(&moved));
            memmove(names + at, names + at + 1, (NAMES - at - 1) * sizeof *names);
            names[NAMES - 1] = moved;
        } else {
            insertion_order_move_first(o, name_of(&moved));
            memmove(names + 1, names, at * sizeof *names);
            names[0] = moved;
        }
        ck_assert(has_order(o, names, NAMES));
    }
    for (size_t i = 0; i < NAMES; i++) {
        insertion_order_remove(o, name_of(&names[i]));
        ck_assert_uint_eq(obj_timed_tag(obj_value(o)).size, 0);
    }
    ck_assert_uint_eq(o->value_size, sizeof(struct obj_big) + 1);
    obj_free(o);
}
END_TEST

START_TEST(insertion_order__is_dropped_once_the_collection_is_large)
{
    struct obj *o = ordered_hash_new();

    insertion_order_append(o, SLICE_LITERAL("first"));
    o->marks |= OBJ_MARK_LARGE;
    insertion_order_append(o, SLICE_LITERAL("second"));
    ck_assert_uint_eq(o->value_size, sizeof(struct obj_big));
    obj_free(o);
}
END_TEST

START_TEST(intset__compares_texts_as_their_numbers)
{
    static const int64_t ascending[] = {INT64_MIN, -100, -99, -10, -9, -1, 0, 1, 9, 10, 99, 100, INT64_MAX};
    char a[NUM_TEXT_MAX], b[NUM_TEXT_MAX];

    for (size_t i = 0; i < sizeof ascending / sizeof *ascending; i++)
        for (size_t k = 0; k < sizeof ascending / sizeof *ascending; k++) {
            int order = intset_compare(slice_of(a, num_format_i64(a, ascending[i])), slice_of(b, num_format_i64(b, ascending[k])));

            ck_assert((order < 0) == (i < k) && (order > 0) == (i > k));
        }
}
END_TEST

START_TEST(intset__finds_members_in_the_unsorted_run_of_an_earlier_version)
{
    const uint8_t bytes[] = {1, '5', 1, '9', 1, '2'};
    const struct slice run = slice_of(bytes, sizeof bytes);
    size_t at;

    ck_assert(!intset_is_sorted(run));
    ck_assert(intset_find(run, SLICE_LITERAL("2"), &at));
    ck_assert(!intset_find(run, SLICE_LITERAL("7"), &at));
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("element_order");

    tcase_add_test(tests, sequence__sorts_by_key_and_name_however_the_keys_are_spread);
    tcase_add_test(tests, insertion_order__tells_apart_names_that_share_their_fingerprints);
    tcase_add_test(tests, insertion_order__is_dropped_once_the_collection_is_large);
    tcase_add_test(tests, intset__compares_texts_as_their_numbers);
    tcase_add_test(tests, intset__finds_members_in_the_unsorted_run_of_an_earlier_version);
    return suite_run("element_order", tests);
}
