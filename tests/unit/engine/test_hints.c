/*
 * test_hints.c - expiry hints that were read ahead come once each, in order and not before their time.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "engine/set/cache/hints.h"
#include "engine/set/txn/txn_priv.h"
#include "engine/set/writer/writer_priv.h"
#include "engine/store/rocksdb/files_rocksdb.h"

#include <stdio.h>

enum { KEYS = 3000, ROUNDS = 60 };

static struct harness *h;
static msec_t due[KEYS]; /* 0: not written yet, or its hint was taken */

static void put(unsigned number, msec_t in_ms)
{
    char key[16];
    struct txn *t;
    struct obj *o = NULL;

    snprintf(key, sizeof key, "{a}%04u", number);
    t = harness_begin(h, key, NULL);
    ck_assert(txn_write_or_create(t, slice_str(key), OBJ_STRING, &o, NULL) == OK);
    due[number] = h->now_ms + in_ms;
    txn_expire(t, o, due[number]);
    harness_end_as(h, "SOME WORDS");
}

static unsigned number_of(struct slice key)
{
    unsigned number = 0;

    for (size_t i = sizeof "{a}" - 1; i < key.size; i++)
        number = number * 10 + (unsigned)(key.data[i] - '0');
    return number;
}

/* Visits the slot as the keeper does, if something is due. *last_ms: of the hint before. */
static bool visit(msec_t *last_ms)
{
    const slot_t number = hash_slot(SLICE_LITERAL("a"));
    struct txn *t = harness_begin(h, "a", NULL);
    struct slot *slot = &t->space->slots[number];
    struct batch *taken = batch_new();
    bool is_due = slot->hint_ms <= h->now_ms;
    struct hint hint;

    if (is_due) {
        ck_assert_int_eq(hints_begin(h->set, t->space, number, h->now_ms), OK);
        while (hints_take(slot, h->now_ms, &hint)) {
            ck_assert(*last_ms <= hint.ms && hint.ms <= h->now_ms);
            ck_assert_int_eq(due[number_of(hint.key)], hint.ms);
            due[number_of(hint.key)] = 0;
            *last_ms = hint.ms;
            row_expiry(&t->row, number, hint.ms, hint.key);
            batch_delete(taken, set_family(h->set, t->space), buf_slice(&t->row));
        }
        hints_end(h->set, slot);
        ck_assert_int_eq(store_write(h->store, taken), OK);
    }
    batch_free(taken);
    harness_abort(h);
    return is_due;
}

static void take_due(void)
{
    for (msec_t last_ms = 0; visit(&last_ms);)
        continue;
    for (unsigned i = 0; i < KEYS; i++)
        ck_assert_msg(due[i] == 0 || due[i] > h->now_ms, "the hint of key %u was missed", i);
}

START_TEST(hints__that_arrive_among_those_read_ahead_are_not_missed)
{
    struct rng rng;

    rng_seed(&rng, suite_seed(7));
    h = harness_open(1 << 30);
    for (unsigned round = 0, number = 0; round < ROUNDS; round++) {
        while (number < KEYS / ROUNDS * (round + 1))
            put(number++, 1 + (msec_t)(rng_next(&rng) % 200));
        ck_assert_int_eq(writer_pass(h->set, false), OK);
        for (int step = 0; step < 3; step++, h->now_ms += 5)
            take_due();
    }
    harness_close(h);
}
END_TEST

START_TEST(hints__of_one_moment_come_in_several_visits_that_pass_no_deleted_ones)
{
    uint64_t passed;

    h = harness_open(64 << 20);
    for (unsigned i = 0; i < KEYS; i++)
        put(i, 10);
    harness_cool(h);
    take_due();
    h->now_ms += 10;
    passed = files_rocksdb_deleted_passed();
    take_due();
    ck_assert_uint_eq(files_rocksdb_deleted_passed(), passed);
    harness_close(h);
}
END_TEST

START_TEST(hints__that_arrive_before_the_key_where_a_visit_stopped_are_not_missed)
{
    h = harness_open(64 << 20);
    for (unsigned i = 1; i < KEYS; i++)
        put(i, 10);
    harness_cool(h);
    h->now_ms += 10;
    ck_assert(visit(&(msec_t){0}));
    h->now_ms -= 10;
    put(0, 10);
    ck_assert_int_eq(writer_pass(h->set, false), OK);
    h->now_ms += 10;
    take_due();
    harness_close(h);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, hints__that_arrive_among_those_read_ahead_are_not_missed);
    tcase_add_test(tests, hints__of_one_moment_come_in_several_visits_that_pass_no_deleted_ones);
    tcase_add_test(tests, hints__that_arrive_before_the_key_where_a_visit_stopped_are_not_missed);
    return suite_run("hints", tests);
}
