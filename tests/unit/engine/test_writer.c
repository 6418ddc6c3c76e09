/*
 * test_writer.c - the writer's passes: no change is missed while commands run between its steps, and large pieces take little memory.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/hash.h"
#include "base/thread.h"
#include "engine/set/writer/writer_priv.h"

/* The table doubles after a few more keys than these. */
enum { KEYS = 98000, ROUNDS = 3 };

static struct harness *h;
static atomic_bool drained;

static void change(const char *kind, unsigned number, bool deletes)
{
    char key[32];
    struct txn *t;
    struct obj *o = NULL;

    snprintf(key, sizeof key, "{a}%s%u", kind, number);
    t = harness_begin(h, key, NULL);
    check(txn_write_or_create(t, slice_str(key), OBJ_STRING, &o, NULL) == OK);
    if (deletes)
        txn_delete(t, o);
    else
        txn_changed(t, o);
    harness_end_as(h, "SOME WORDS");
    harness_text_clear(h);
}

static void *drain(void *context)
{
    check(set_drain(h->set) == OK);
    atomic_store(&drained, true);
    return context;
}

/* How many of the old keys have one of these states. */
static unsigned old_keys(unsigned states)
{
    slot_t number = hash_slot(SLICE_LITERAL("a"));
    const struct table *table = &set_space(h->set, 0)->slots[number].table;
    unsigned count = 0;

    lock_table_lock(&h->set->locks, number);
    for (uint32_t i = 0; i < table->capacity; i++) {
        const struct obj *o = table_at(table, i);

        count += o != NULL && o->key[3] == 'o' && (o->state & states) != 0;
    }
    lock_table_unlock(&h->set->locks, number);
    return count;
}

START_TEST(writer__misses_no_object_of_a_large_slot_whose_table_changes_between_its_steps)
{
    unsigned added = 0;

    h = harness_open(256 << 20);
    for (int round = 0; round < ROUNDS; round++) {
        pthread_t thread;

        for (unsigned i = 0; i < KEYS; i++)
            change("old", i, false);
        atomic_store(&drained, false);
        ck_assert_int_eq(thread_start(&thread, "drain", drain, NULL), OK);
        for (; !atomic_load(&drained); added++) {
            change("new", added, false);
            if (added % 2 == 1)
                change("new", added / 2, true);
        }
        pthread_join(thread, NULL);
        ck_assert_uint_eq(old_keys(STATE_DIRTY | STATE_HELD), 0);
    }
    harness_close(h);
}
END_TEST

/* Changes so many keys with values of a kilobyte. */
static void change_kilobytes(unsigned count)
{
    static const uint8_t value[1000];

    for (unsigned i = 0; i < count; i++) {
        char key[32];

        snprintf(key, sizeof key, "{a}%u", i);
        harness_put(h, key, slice_of(value, sizeof value));
    }
}

START_TEST(writer__ingests_a_large_piece_that_follows_a_small_one_with_the_same_keys)
{
    h = harness_open(256 << 20);
    change_kilobytes(10);
    ck_assert_int_eq(writer_pass(h->set, false), OK);
    ck_assert_uint_eq(atomic_load(&drain_of(h->set)->batches), 1);
    change_kilobytes(6500); /* enough for an ingest, and less than one piece */
    ck_assert_int_eq(writer_pass(h->set, false), OK);
    ck_assert_uint_eq(atomic_load(&drain_of(h->set)->ingests), 1);
    ck_assert_uint_eq(atomic_load(&drain_of(h->set)->batches), 1);
    harness_close(h);
}
END_TEST

START_TEST(writer__announces_the_memory_of_its_next_piece_and_none_without_changes)
{
    h = harness_open(256 << 20);
    ck_assert_uint_eq(set_writer_needs(h->set), 0);
    change_kilobytes(10);
    ck_assert_int_eq(writer_pass(h->set, false), OK); /* the small buffer that it keeps is no help */
    change_kilobytes(10000);
    ck_assert_uint_ge(set_writer_needs(h->set), 10 << 20);
    ck_assert_uint_le(set_writer_needs(h->set), 20 << 20);
    ck_assert_int_eq(writer_pass(h->set, false), OK);
    ck_assert_uint_eq(set_writer_needs(h->set), 0);
    harness_close(h);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, writer__misses_no_object_of_a_large_slot_whose_table_changes_between_its_steps);
    tcase_add_test(tests, writer__ingests_a_large_piece_that_follows_a_small_one_with_the_same_keys);
    tcase_add_test(tests, writer__announces_the_memory_of_its_next_piece_and_none_without_changes);
    return suite_run("writer", tests);
}
