/*
 * test_fingerprints.c - the table of fingerprints against a plain array, with and without details.
 */
#include "tests/unit/suite.h"

#include "base/rng.h"
#include "engine/set/object/fingerprints.h"

enum { KEYS = 700, STEPS = 200000 };

static void expect_entry(const struct fingerprints *t, const struct fingerprint *found, const struct fingerprint *wanted)
{
    if (found->facts != wanted->facts || found->weight != (t->details ? wanted->weight : 0))
        ck_abort_msg("an entry has the data of another one");
}

/* Every fourth key differs from the one before it in its last byte only, and every tenth belongs in the last cell. */
static void make_keys(struct rng *rng, struct fingerprint keys[KEYS])
{
    for (unsigned i = 0; i < KEYS; i++) {
        uint64_t id = (rng_next(rng) | 1) | (i % 10 == 0 ? UINT64_C(0xffffffff) << 32 : 0);

        keys[i] = (struct fingerprint){.id = i % 4 == 3 ? keys[i - 1].id : id, .more = (uint8_t)i, .facts = (uint8_t)(i * 7), .weight = i};
    }
}

START_TEST(fingerprints__hold_exactly_what_was_added_while_the_table_grows_and_shrinks)
{
    struct fingerprints t = {.details = _i == 1};
    struct fingerprint keys[KEYS];
    bool there[KEYS] = {false};
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    make_keys(&rng, keys);
    for (unsigned step = 0; step < STEPS; step++) {
        size_t i = rng_below(&rng, KEYS);
        struct fingerprint f = {.id = keys[i].id, .more = keys[i].more};
        bool adds = rng_below(&rng, 10) < (step / 5000 % 2 == 0 ? 9u : 1u);

        if ((adds ? fingerprints_find(&t, &f) : fingerprints_remove(&t, &f)) != there[i])
            ck_abort_msg("step %u: key %zu is %s", step, i, there[i] ? "missing" : "found");
        if (there[i])
            expect_entry(&t, &f, &keys[i]);
        if (t.count == fingerprints_room(&t) || step % 500 == 0)
            fingerprints_resize(&t, t.count + 1);
        if (adds && !there[i])
            fingerprints_add(&t, &keys[i]);
        there[i] = adds;
    }
    for (size_t i = 0; i < KEYS; i++)
        ck_assert(fingerprints_remove(&t, &keys[i]) == there[i]);
    fingerprints_resize(&t, 0);
}
END_TEST

START_TEST(fingerprints__have_the_room_and_take_the_memory_that_was_promised)
{
    for (size_t count = 1; count < 3000; count++) {
        struct fingerprints t = {.details = _i == 1};
        size_t bytes = fingerprints_bytes_for(&t, count);

        fingerprints_resize(&t, count);
        ck_assert_uint_ge(fingerprints_room(&t), count);
        ck_assert_uint_le(fingerprints_bytes(&t), bytes);
        ck_assert_uint_le(bytes, 64 + count * (t.details ? 26 : 15));
        fingerprints_resize(&t, 0);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_loop_test(tests, fingerprints__hold_exactly_what_was_added_while_the_table_grows_and_shrinks, 0, 2);
    tcase_add_loop_test(tests, fingerprints__have_the_room_and_take_the_memory_that_was_promised, 0, 2);
    return suite_run("fingerprints", tests);
}
