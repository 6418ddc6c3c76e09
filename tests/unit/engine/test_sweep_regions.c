/*
 * test_sweep_regions.c - eviction by region empties whole pages, which eviction by the clock does not; and both reach the elements
 * of big collections.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/clock.h"
#include "engine/set/cache/cache.h"
#include "engine/set/object/elements.h"
#include "engine/set/object/region.h"
#include "engine/type/hash/hash.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 150000, VALUE_BYTES = 200, PAGE_BYTES = 4096, BUDGET = 256 << 20 };

static struct harness *h;

/* All keys are in memory and clean afterwards. */
static void open_with(unsigned keys, size_t value_bytes)
{
    uint8_t *value = calloc(1, value_bytes);

    ck_assert_ptr_nonnull(value);
    h = harness_open(BUDGET);
    for (unsigned i = 0; i < keys; i++) {
        char key[32];

        (void)snprintf(key, sizeof key, "key:%u", i);
        harness_put(h, key, slice_of(value, value_bytes));
    }
    ck_assert_int_eq(set_drain(h->set), OK);
    free(value);
}

/* As many fields as open_with() has keys, dealt out in turn so that the hashes share their pages. */
static void open_with_hashes(unsigned hashes)
{
    static const uint8_t value[VALUE_BYTES];

    h = harness_open(BUDGET);
    for (unsigned i = 0; i < KEYS; i++) {
        char key[32], field[32];
        struct obj *o = NULL;
        struct txn *t;
        bool created;

        (void)snprintf(key, sizeof key, "hash:%u", i % hashes);
        (void)snprintf(field, sizeof field, "field:%u", i);
        t = harness_begin(h, key, NULL);
        ck_assert_int_eq(txn_write_or_create(t, slice_str(key), OBJ_HASH, &o, NULL), OK);
        ck_assert_int_eq(hash_set(t, o, slice_str(field), slice_of(value, sizeof value), &created), OK);
        harness_end_as(h, "HSET");
        harness_text_clear(h);
    }
    ck_assert_int_eq(set_drain(h->set), OK);
}

struct in_memory {
    size_t fields, bytes;
};

/* Uses the first field of the first hash. Returns how much of this hash is in memory. */
static struct in_memory use_one_field(void)
{
    struct txn *t = harness_begin(h, "hash:0", NULL);
    struct obj *o = NULL;
    struct slice value;
    struct in_memory held;

    ck_assert_int_eq(txn_read(t, SLICE_LITERAL("hash:0"), OBJ_HASH, &o), OK);
    ck_assert_int_eq(hash_get(t, o, SLICE_LITERAL("field:0"), &value), OK);
    held = (struct in_memory){obj_elements(o)->count, obj_elements(o)->bytes};
    harness_end(h);
    return held;
}

static int by_number(const void *a, const void *b)
{
    uintptr_t x = *(const uintptr_t *)a, y = *(const uintptr_t *)b;

    return (x > y) - (x < y);
}

static uintptr_t pages[KEYS];

static size_t add_pages(size_t count, const struct obj *o)
{
    const struct elements *e = obj_elements(o);

    if (e == NULL) {
        pages[count] = (uintptr_t)o / PAGE_BYTES;
        return count + 1;
    }
    for (const struct segment *s = e->segments; s < e->segments + e->segment_count; s++)
        for (uint32_t i = 0; i < s->capacity; i++)
            if (s->cells[i] != 0)
                pages[count++] = (uintptr_t)element_of_cell(s->cells[i]) / PAGE_BYTES;
    return count;
}

/* In how many pages a string or an element begins. */
static size_t pages_in_use(void)
{
    size_t count = 0, different = 0;

    for (unsigned number = 0; number < SLOTS; number++) {
        const struct table *table = &set_space(h->set, 0)->slots[number].table;

        lock_table_lock(&h->set->locks, number);
        for (uint32_t i = 0; i < table->capacity; i++)
            if (table_at(table, i) != NULL)
                count = add_pages(count, table_at(table, i));
        lock_table_unlock(&h->set->locks, number);
    }
    qsort(pages, count, sizeof *pages, by_number);
    for (size_t i = 0; i < count; i++)
        different += i == 0 || pages[i] != pages[i - 1];
    return different;
}

/* Lets the background thread evict half of the objects. Returns the percentage of their pages that is still in use. */
static size_t evict_half(void)
{
    size_t before = pages_in_use();
    int64_t half = atomic_load(&cache_of(h->set)->bytes) / 2;

    set_budget(h->set, (uint64_t)half);
    while (atomic_load(&cache_of(h->set)->bytes) > half)
        clock_nap_ms(1);
    ck_assert_int_gt(atomic_load(&cache_of(h->set)->bytes), half / 2);
    return pages_in_use() * 100 / before;
}

START_TEST(sweep__by_the_clock_leaves_nearly_all_pages_in_use)
{
    open_with(KEYS, VALUE_BYTES);
    set_evict_by_region(h->set, true);
    set_evict_by_region(h->set, false);
    ck_assert_uint_gt(evict_half(), 90);
    harness_close(h);
}
END_TEST

START_TEST(sweep__by_region_frees_about_as_many_pages_as_it_evicts)
{
    open_with(KEYS, VALUE_BYTES);
    set_evict_by_region(h->set, true);
    ck_assert_uint_lt(evict_half(), 65);
    harness_close(h);
}
END_TEST

START_TEST(sweep__by_region_frees_the_pages_of_one_hash_and_of_several)
{
    open_with_hashes(_i == 0 ? 1 : 20);
    set_evict_by_region(h->set, true);
    ck_assert_uint_lt(evict_half(), 65);
    harness_close(h);
}
END_TEST

START_TEST(sweep__by_region_evicts_large_values_too)
{
    open_with(1000, 20000);
    set_evict_by_region(h->set, true);
    (void)evict_half();
    ck_assert_uint_le(atomic_load(&cache_of(h->set)->objects), 500);
    harness_close(h);
}
END_TEST

START_TEST(sweep__takes_the_unused_fields_of_a_hash_that_is_in_use)
{
    static const uint8_t value[2000];
    uint64_t budget;

    open_with_hashes(1);
    budget = (uint64_t)atomic_load(&cache_of(h->set)->bytes) * 3 / 2;
    set_budget(h->set, budget);
    for (unsigned i = 0; i < 3 * budget / sizeof value; i++) {
        char key[32];

        (void)snprintf(key, sizeof key, "key:%u", i);
        harness_put(h, key, slice_of(value, sizeof value));
        (void)use_one_field();
        if (i % 1000 == 0)
            ck_assert_int_eq(set_drain(h->set), OK);
    }
    ck_assert_uint_lt(use_one_field().fields, KEYS / 100);
    ck_assert_uint_lt(use_one_field().bytes, KEYS * 4); /* half of what the cells of its fields alone took */
    harness_close(h);
}
END_TEST

START_TEST(sweep__by_region_takes_all_of_a_small_collection_or_nothing)
{
    enum { MEMBERS = 8 };
    const uint64_t step = UINT64_C(0x9e3779b97f4a7c16); /* even, so that every choice is odd */
    struct elements *e = elements_new(OBJ_SET, true), *spacing = elements_new(OBJ_SET, true);

    for (uint32_t i = 0; i < MEMBERS * REGION_BYTES / sizeof(struct element); i++) {
        struct elements *owner = i % (REGION_BYTES / sizeof(struct element)) == 0 ? e : spacing;

        (void)elements_remember(owner, (uint32_t)(i * step >> 32), slice_of(&i, sizeof i), (struct slice){0});
    }
    for (uint64_t choice = 1 + step, count = e->count; e->count == count; choice += step) {
        ck_assert(e->complete);
        ck_assert(elements_trim_step(e, choice, SIZE_MAX, 0));
    }
    ck_assert_uint_eq(e->count, 0);
    ck_assert(!e->complete);
    elements_drop(e);
    elements_drop(spacing);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, sweep__by_the_clock_leaves_nearly_all_pages_in_use);
    tcase_add_test(tests, sweep__by_region_frees_about_as_many_pages_as_it_evicts);
    tcase_add_loop_test(tests, sweep__by_region_frees_the_pages_of_one_hash_and_of_several, 0, 2);
    tcase_add_test(tests, sweep__by_region_evicts_large_values_too);
    tcase_add_test(tests, sweep__by_region_takes_all_of_a_small_collection_or_nothing);
    tcase_add_test(tests, sweep__takes_the_unused_fields_of_a_hash_that_is_in_use);
    return suite_run("sweep_regions", tests);
}
