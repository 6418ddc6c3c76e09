/*
 * test_settle.c - a long command takes a slot between the writer's pick and its settling.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/clock.h"
#include "base/thread.h"
#include "engine/set/writer/flight.h"
#include "engine/set/writer/writer_priv.h"
#include "engine/type/hash/hash.h"
#include "engine/type/keyspace.h"

enum { FIELDS = 2000, BUDGET_BYTES = 4 << 20, VALUE_BYTES = 4000, OTHER_KEYS = BUDGET_BYTES / VALUE_BYTES * 3 / 4 };

static struct harness *h;
static atomic_bool has_picked, may_land, has_drained;

enum err real_flight_land(struct set *s, struct flight *f) __asm__("__real_flight_land");
enum err delayed_flight_land(struct set *s, struct flight *f) __asm__("__wrap_flight_land");

enum err delayed_flight_land(struct set *s, struct flight *f)
{
    atomic_store(&has_picked, true);
    while (!atomic_load(&may_land))
        clock_nap_ms(1);
    return real_flight_land(s, f);
}

static void *drain(void *context)
{
    check(set_drain(h->set) == OK);
    atomic_store(&has_drained, true);
    return context;
}

static void set_fields(unsigned count, const char *value)
{
    struct obj *o;
    bool created;

    ck_assert_int_eq(hash_write_or_create(h->txn, SLICE_LITERAL("{a}hash"), &(struct hash_names){0}, &o), OK);
    for (unsigned i = 0; i < count; i++)
        ck_assert_int_eq(hash_set(h->txn, o, slice_of(&i, sizeof i), slice_str(value), &created), OK);
}

/* The first half of the fields must have the new value on disk. */
static void expect_fields(const char *key)
{
    struct slice value;
    struct obj *o;

    harness_cool(h);
    ck_assert_int_eq(txn_read(harness_begin(h, key, NULL), slice_str(key), OBJ_HASH, &o), OK);
    for (unsigned i = 0; i < FIELDS; i++) {
        ck_assert_int_eq(hash_get(h->txn, o, slice_of(&i, sizeof i), &value), OK);
        ck_assert(slice_is(value, i < FIELDS / 2 ? "new" : "old"));
    }
    harness_end(h);
}

static void *write_elsewhere(void *context)
{
    static const uint8_t value[VALUE_BYTES];
    struct harness *other = context;
    char key[32];

    other->txn = txn_new(other->set, 1);
    for (unsigned i = 0; i < OTHER_KEYS; i++) {
        snprintf(key, sizeof key, "{b}%u", i);
        harness_put(other, key, slice_of(value, sizeof value));
    }
    txn_free(other->txn);
    return NULL;
}

START_TEST(settle__the_writer_goes_on_with_other_slots_and_the_command_may_change_or_rename_what_was_set_aside)
{
    bool renames = _i == 1, done;
    pthread_t drainer, writer;
    struct harness other;

    has_picked = may_land = has_drained = false;
    h = harness_open(BUDGET_BYTES);
    other = *h;
    (void)harness_begin(h, "{a}hash", NULL);
    set_fields(FIELDS, "old");
    harness_end_as(h, "SOME WORDS");
    ck_assert_int_eq(thread_start(&drainer, "drain", drain, NULL), OK);
    while (!atomic_load(&has_picked))
        clock_nap_ms(1);

    (void)harness_begin(h, "{a}hash", "{c}hash", NULL);
    atomic_store(&may_land, true);
    ck_assert_int_eq(thread_start(&writer, "write", write_elsewhere, &other), OK);
    pthread_join(writer, NULL);
    while (atomic_load(&drain_of(h->set)->drained) < OTHER_KEYS / 4)
        clock_nap_ms(1);
    ck_assert(!atomic_load(&has_drained));
    set_fields(FIELDS / 2, "new");
    if (renames)
        ck_assert_int_eq(keyspace_rename(h->txn, SLICE_LITERAL("{a}hash"), SLICE_LITERAL("{c}hash"), false, &done), OK);
    harness_end_as(h, "SOME WORDS");

    pthread_join(drainer, NULL);
    expect_fields(renames ? "{c}hash" : "{a}hash");
    ck_assert_int_eq(atomic_load(&cache_of(h->set)->dirty_bytes), 0);
    harness_close(h);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_loop_test(tests, settle__the_writer_goes_on_with_other_slots_and_the_command_may_change_or_rename_what_was_set_aside, 0, 2);
    return suite_run("settle", tests);
}
