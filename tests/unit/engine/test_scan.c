/*
 * test_scan.c - walks over keys, some keys of a slot and random keys: memory and store together give what exists, and nothing else.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/hash.h"
#include "base/num.h"
#include "base/rng.h"
#include "engine/store/store.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

static struct harness *h;

static void setup(void)
{
    h = harness_open(64 << 20);
}

static void teardown(void)
{
    harness_close(h);
}

static void put(const char *key)
{
    struct txn *t = harness_begin(h, key, NULL);
    struct obj *o = NULL;

    ck_assert(txn_write_or_create(t, slice_str(key), OBJ_STRING, &o, NULL) == OK);
    txn_changed(t, o);
    harness_end_as(h, "SOME WORDS");
}

static void delete(const char *key)
{
    struct txn *t = harness_begin(h, key, NULL);
    struct obj *o = NULL;

    if (txn_write(t, slice_str(key), OBJ_ANY, &o) == OK)
        txn_delete(t, o);
    harness_end(h);
}

static void collect(void *context, const struct obj *o)
{
    int *seen = context;
    int64_t i = -1;

    ck_assert(num_parse_i64(slice_of(o->key + 1, o->key_size - 1), &i));
    seen[i]++;
}

START_TEST(set__scan_gives_every_key_once_wherever_it_is)
{
    static int seen[3000];
    uint64_t cursor = 0;
    char key[16];

    for (int i = 0; i < 3000; i++) {
        snprintf(key, sizeof key, "k%d", i);
        put(key);
        if (i == 1000)
            harness_cool(h);
    }
    for (int i = 500; i < 600; i++) { /* known to both; some gone */
        snprintf(key, sizeof key, "k%d", i);
        delete(key);
    }
    do {
        ck_assert(set_scan(h->set, 0, SLOTS, cursor, 10, h->now_ms, collect, seen, &cursor) == OK);
        ck_assert_uint_le(cursor, INT_MAX);
    } while (cursor != 0);
    for (int i = 0; i < 3000; i++)
        ck_assert_int_eq(seen[i], i < 500 || i >= 600);
    ck_assert_uint_eq(set_keys(h->set, 0), 2900);
}
END_TEST

static void collect_tagged(void *context, const struct obj *o)
{
    int *seen = context;
    int64_t i = -1;

    ck_assert(num_parse_i64(slice_of(o->key + 3, o->key_size - 3), &i));
    seen[i]++;
}

START_TEST(set__scan_does_not_part_keys_that_a_cursor_does_not_tell_apart)
{
    enum { KEYS = 20000 };
    static int seen[KEYS];
    uint64_t cursor = 0;
    char key[16];

    memset(seen, 0, sizeof seen);
    for (int i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "{t}%d", i);
        put(key);
        if (i == KEYS / 2)
            harness_cool(h);
    }
    for (int round = 1; round <= 2; round++) {
        do
            ck_assert(set_scan(h->set, 0, SLOTS, cursor, 7, h->now_ms, collect_tagged, seen, &cursor) == OK);
        while (cursor != 0);
        for (int i = 0; i < KEYS; i++)
            ck_assert_int_eq(seen[i], round);
        harness_cool(h); /* then all of it from the store */
    }
}
END_TEST

/* Also when the store has a key that memory lacks. */
START_TEST(set__scan_takes_a_large_slot_in_a_bounded_number_of_pages)
{
    enum { KEYS = 5000 };
    static int seen[KEYS];
    uint64_t cursor = 0;
    char key[16];
    int pages = 0;

    for (int i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "{t}%d", i);
        put(key);
        if (i == 0 && _i == 1)
            harness_cool(h);
    }
    do
        ck_assert(set_scan(h->set, 0, SLOTS, cursor, 1, h->now_ms, collect_tagged, seen, &cursor) == OK);
    while (++pages < KEYS && cursor != 0);
    ck_assert(pages > 400 && pages < 600);
    for (int i = 0; i < KEYS; i++)
        ck_assert_int_eq(seen[i], 1);
}
END_TEST

static void collect_name(void *names, const struct obj *o)
{
    buf_append_format(names, "%.*s ", (int)o->key_size, o->key);
}

/* As redis-cli moves a slot. In memory, on disk, and half of each; a key that came twice in an answer could not be deleted twice. */
START_TEST(set__some_keys_of_a_slot_are_as_many_as_asked_for_until_none_is_left)
{
    enum { KEYS = 1000, SOME = 7 };
    const int cold[] = {0, KEYS, KEYS / 2};
    slot_t slot = hash_slot(SLICE_LITERAL("{t}"));
    struct buf names = {0};
    char key[16];

    for (int i = 1; i <= KEYS; i++) {
        snprintf(key, sizeof key, "{t}%d", i);
        put(key);
        if (i == cold[_i])
            harness_cool(h);
    }
    for (int left = KEYS; left > 0; left -= SOME) {
        char *rest;

        buf_clear(&names);
        ck_assert(set_slot_some(h->set, 0, slot, SOME, collect_name, &names) == OK);
        buf_append(&names, "", 1);
        for (char *name = strtok_r((char *)names.data, " ", &rest); name != NULL; name = strtok_r(NULL, " ", &rest))
            delete(name);
        ck_assert_uint_eq(set_slot_keys(h->set, 0, slot), left > SOME ? left - SOME : 0);
    }
    buf_free(&names);
}
END_TEST

static size_t delete_first_page(size_t count)
{
    struct buf names = {0};
    size_t deleted = 0;
    uint64_t next;
    char *rest;

    ck_assert(set_scan(h->set, 0, SLOTS, 0, count, h->now_ms, collect_name, &names, &next) == OK);
    buf_append(&names, "", 1);
    for (char *name = strtok_r((char *)names.data, " ", &rest); name != NULL; name = strtok_r(NULL, " ", &rest), deleted++)
        delete(name);
    buf_free(&names);
    return deleted;
}

static void put_tagged(int count)
{
    char key[16];

    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof key, "{t}%d", i);
        put(key);
    }
}

START_TEST(set__scans_from_cursor_0_pass_over_each_deleted_row_once)
{
    enum { KEYS = 1000 };
    uint64_t passed = 0;

    put_tagged(KEYS);
    while (set_keys(h->set, 0) > 0) {
        harness_cool(h);
        passed -= store_deleted_passed();
        ck_assert_uint_gt(delete_first_page(KEYS / 10), 0);
        passed += store_deleted_passed();
    }
    ck_assert_uint_le(passed, KEYS);
}
END_TEST

/* They return in the place of their tombstones, and in the second run they also leave memory. */
START_TEST(set__a_scan_finds_keys_that_return_after_it_has_seen_them_deleted)
{
    enum { KEYS = 300 };

    put_tagged(KEYS);
    harness_cool(h);
    put_tagged(KEYS / 2);
    while (delete_first_page(10) > 0)
        continue;
    ck_assert_uint_eq(set_keys(h->set, 0), 0);
    put_tagged(KEYS);
    if (_i == 1)
        harness_cool(h);
    ck_assert_uint_eq(delete_first_page(KEYS), KEYS);
}
END_TEST

/*
 * In memory, on disk, and a quarter on disk. Every second key has been deleted. The keys are in slot 9, because a draw locks each slot
 * before theirs, which is slow under the thread sanitizer.
 */
START_TEST(set__a_random_key_is_any_that_exists_wherever_it_is)
{
    enum { KEYS = 40, DRAWS = 4000 };
    const int cold[] = {0, KEYS, KEYS / 4};
    int seen[KEYS + 1] = {0}, of_first_quarter = 0;
    struct buf key = {0};
    struct rng r;
    char name[16];

    for (int i = 1; i <= KEYS; i++) {
        snprintf(name, sizeof name, "{ru}%d", i);
        put(name);
        if (i == cold[_i])
            harness_cool(h);
    }
    for (int i = 2; i <= KEYS; i += 2) {
        snprintf(name, sizeof name, "{ru}%d", i);
        delete(name);
    }
    rng_seed(&r, 1);
    for (int draw = 0; draw < DRAWS; draw++) {
        int64_t i = 0;

        if (set_random_key(h->set, 0, rng_next(&r), &key) != OK || !num_parse_i64(slice_of(key.data + 4, key.size - 4), &i))
            ck_abort_msg("draw %d gave no key", draw);
        seen[i]++;
        of_first_quarter += i <= KEYS / 4;
    }
    for (int i = 1; i <= KEYS; i++)
        ck_assert_int_eq(seen[i] > 0, i % 2);
    if (cold[_i] == KEYS / 4)
        ck_assert(of_first_quarter > DRAWS / 5 && of_first_quarter < DRAWS / 3);
    buf_free(&key);
}
END_TEST

START_TEST(set__hidden_slots_are_counted_and_walked_only_by_who_names_them)
{
    slot_t slot = hash_slot(SLICE_LITERAL("{t}"));
    static int seen[10];
    struct buf key = {0};
    struct obj *named;
    uint64_t next;
    lsn_t end;

    memset(seen, 0, sizeof seen);
    put("{t}1");
    put("k5");
    set_hide(h->set, slot, true);
    set_hide(h->set, slot, true);
    put("{t}2");
    put("{t}3");
    delete("{t}1");
    ck_assert_uint_eq(set_keys(h->set, 0), 3);
    ck_assert_uint_eq(set_keys_shown(h->set, 0), 1);
    ck_assert_uint_eq(set_slot_keys(h->set, 0, slot), 2);
    ck_assert(set_scan(h->set, 0, SLOTS, 0, 100, h->now_ms, collect, seen, &next) == OK);
    ck_assert_uint_eq(next, 0);
    ck_assert_int_eq(seen[5], 1);
    ck_assert(set_scan(h->set, 0, slot, 0, 100, h->now_ms, collect_tagged, seen, &next) == OK);
    ck_assert_int_eq(seen[2], 1);
    ck_assert_int_eq(seen[3], 1);
    for (uint64_t random = 0; random < 50; random++) {
        ck_assert(set_random_key(h->set, 0, random * 77777777777u, &key) == OK);
        ck_assert(slice_equal(buf_slice(&key), SLICE_LITERAL("k5")));
    }
    buf_free(&key);
    ck_assert(txn_read(harness_begin(h, "{t}2", NULL), SLICE_LITERAL("{t}2"), OBJ_STRING, &named) == OK);
    harness_end(h);
    set_hide(h->set, slot, false);
    ck_assert_uint_eq(set_keys_shown(h->set, 0), 3);
    set_hide(h->set, slot, true);
    ck_assert(set_flush_db(h->set, 0, &end) == OK);
    put("{t}4");
    ck_assert_uint_eq(set_keys_shown(h->set, 0), 0);
    set_hide(h->set, slot, false);
    ck_assert_uint_eq(set_keys_shown(h->set, 0), 1);
}
END_TEST

int main(void)
{
    TCase *tc = tcase_create("all");

    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, set__scan_gives_every_key_once_wherever_it_is);
    tcase_add_test(tc, set__scan_does_not_part_keys_that_a_cursor_does_not_tell_apart);
    tcase_add_loop_test(tc, set__scan_takes_a_large_slot_in_a_bounded_number_of_pages, 0, 2);
    tcase_add_loop_test(tc, set__some_keys_of_a_slot_are_as_many_as_asked_for_until_none_is_left, 0, 3);
    tcase_add_loop_test(tc, set__a_random_key_is_any_that_exists_wherever_it_is, 0, 3);
    tcase_add_test(tc, set__scans_from_cursor_0_pass_over_each_deleted_row_once);
    tcase_add_loop_test(tc, set__a_scan_finds_keys_that_return_after_it_has_seen_them_deleted, 0, 2);
    tcase_add_test(tc, set__hidden_slots_are_counted_and_walked_only_by_who_names_them);
    return suite_run("scan", tc);
}
