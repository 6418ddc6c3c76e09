/*
 * test_counts.c - DBSIZE locks no slot, and still reports the number of keys at a position of the log.
 */
#include "engine/set/slot/shared.h"
#include "engine/type/string/string.h"
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

static struct harness *h;
static struct journal original;
static enum err during_append;

static lsn_t count_and_append(void *context, const struct journal_effect *effects, size_t count, struct slice text, struct buf *from)
{
    uint64_t keys;

    during_append = set_keys_committed(h->set, 0, false, &keys);
    return original.append(context, effects, count, text, from);
}

static void store(const char *key)
{
    struct obj *o = NULL;

    ck_assert_int_eq(string_store(harness_begin(h, key, NULL), slice_str(key), SLICE_LITERAL("value"), &o), OK);
    harness_end_as(h, "SET");
}

START_TEST(count__waits_only_for_a_frame_that_changes_it)
{
    uint64_t keys = 0;

    h = harness_open(16 << 20);
    original = *h->set->journal;
    ((struct journal *)h->set->journal)->append = count_and_append; /* no key expires, so no other thread appends */
    store("key");
    ck_assert_int_eq(during_append, ERR_BUSY);
    store("key");
    ck_assert_int_eq(during_append, OK);
    ck_assert_int_eq(set_keys_committed(h->set, 0, false, &keys), OK);
    ck_assert_uint_eq(keys, 1);
    harness_close(h);
}
END_TEST

int main(void)
{
    TCase *c = tcase_create("all");

    tcase_add_test(c, count__waits_only_for_a_frame_that_changes_it);
    return suite_run("counts", c);
}
