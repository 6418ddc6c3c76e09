/*
 * test_permit.c - who gets a permit for large work, who is deferred, and who waits.
 */
#include "base/clock.h"
#include "base/hash.h"
#include "engine/set/txn/txn_priv.h"
#include "engine/type/string/string.h"
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

enum { SMALL = PERMIT_FROM_BYTES, MEDIUM = 2 * SMALL, LARGE = 100 * SMALL };

static const struct txn_options CLIENT = {.may_wait = true, .permits = {.applies = true}};
static struct harness *h;

static void open_harness(void)
{
    h = harness_open(16 << 20);
}

static void close_harness(void)
{
    for (size_t size = 0; size < PERMIT_SIZES; size++) {
        const struct permit_count *count = &txns_of(h->set)->permits.counts[size];

        ck_assert_uint_eq(count->held + count->reserved + count->waiting, 0);
    }
    harness_close(h);
}

/* It locks no slot, so that one thread may have several. */
static struct txn *begin(struct txn_options options)
{
    struct txn *t = txn_new(h->set, 1);

    harness_lock(t, NULL, 0, &options);
    return t;
}

static struct txn *holder_of(uint64_t bytes)
{
    struct txn *t = begin(CLIENT);

    ck_assert_int_eq(txn_permit(t, bytes), OK);
    return t;
}

static void end(struct txn *t)
{
    txn_end(t);
    txn_free(t);
}

/* The permit for which a new transaction with this much work is deferred. */
static enum permit deferral(struct txn_options options, uint64_t bytes)
{
    struct txn *t = begin(options);
    enum err e = txn_permit(t, bytes);
    enum permit wanted = txn_permit_wanted(t);

    ck_assert_int_eq(e, wanted == PERMIT_NONE ? OK : ERR_BUSY);
    end(t);
    return wanted;
}

START_TEST(large_work__defers_only_other_large_work)
{
    struct txn *holder = holder_of(LARGE);

    ck_assert_int_eq(deferral(CLIENT, LARGE), PERMIT_LARGE);
    ck_assert_int_eq(deferral(CLIENT, MEDIUM), PERMIT_NONE);
    ck_assert_int_eq(deferral(CLIENT, SMALL), PERMIT_NONE);
    end(holder);
    ck_assert_int_eq(deferral(CLIENT, LARGE), PERMIT_NONE);
}
END_TEST

START_TEST(medium_permit__is_free_again_when_its_work_has_become_large)
{
    struct txn *holders[PERMITS_MEDIUM];

    for (size_t i = 0; i < PERMITS_MEDIUM; i++)
        holders[i] = holder_of(MEDIUM);
    ck_assert_int_eq(deferral(CLIENT, MEDIUM), PERMIT_MEDIUM);
    ck_assert_int_eq(txn_permit(holders[0], LARGE), OK);
    ck_assert_int_eq(deferral(CLIENT, MEDIUM), PERMIT_NONE);
    for (size_t i = 0; i < PERMITS_MEDIUM; i++)
        end(holders[i]);
}
END_TEST

START_TEST(reservation__keeps_new_work_from_overtaking_deferred_work)
{
    struct txn_options deferred = CLIENT;

    deferred.permits.reserved = PERMIT_LARGE;
    set_permit_reserve(h->set, PERMIT_LARGE);
    ck_assert_int_eq(deferral(CLIENT, LARGE), PERMIT_LARGE);
    ck_assert_int_eq(deferral(deferred, LARGE), PERMIT_NONE);
    set_permit_unreserve(h->set, PERMIT_LARGE);
}
END_TEST

START_TEST(replication_and_a_roaming_script__are_never_held_up)
{
    struct txn *holder = holder_of(LARGE);
    struct txn_options script = CLIENT;

    script.roams = true;
    ck_assert_int_eq(deferral((struct txn_options){.may_wait = true}, LARGE), PERMIT_NONE);
    ck_assert_int_eq(deferral(script, LARGE), PERMIT_NONE);
    ck_assert_uint_eq(set_permit_waits(h->set), 0);
    end(holder);
}
END_TEST

/* ---- A transaction that cannot begin again ---- */

struct changer {
    pthread_t thread;
    struct txn_options options;
    unsigned holders; /* of large permits, when it got its own */
};

static void *change_and_claim(void *changer)
{
    struct changer *c = changer;
    const struct slice key = SLICE_LITERAL("key");
    const slot_t slot = hash_slot(key);
    struct obj *o = NULL;

    harness_lock(h->txn, &slot, 1, &c->options);
    check(string_store(h->txn, key, key, &o) == OK);
    check(txn_permit(h->txn, LARGE) == OK);
    pthread_mutex_lock(&txns_of(h->set)->permits.lock);
    c->holders = txns_of(h->set)->permits.counts[PERMIT_LARGE].held;
    pthread_mutex_unlock(&txns_of(h->set)->permits.lock);
    harness_end_as(h, "SET");
    return NULL;
}

static void start_waiting(struct changer *c)
{
    c->options = CLIENT;
    ck_assert_int_eq(pthread_create(&c->thread, NULL, change_and_claim, c), 0);
    while (set_permit_waits(h->set) == 0)
        clock_nap_ms(1);
}

START_TEST(changed_transaction__waits_for_the_holder)
{
    struct txn *holder = holder_of(LARGE);
    struct changer c = {0};

    start_waiting(&c);
    end(holder);
    pthread_join(c.thread, NULL);
    ck_assert_uint_eq(c.holders, 1);
}
END_TEST

START_TEST(holder__gives_way_when_it_needs_the_slot_of_a_waiter)
{
    struct txn *holder = holder_of(LARGE);
    struct changer c = {0};

    start_waiting(&c);
    ck_assert_int_eq(txn_roam(holder), OK);
    ck_assert_int_eq(txn_cover(holder, hash_slot(SLICE_LITERAL("key"))), OK);
    end(holder);
    pthread_join(c.thread, NULL);
    ck_assert_uint_eq(c.holders, 1);
}
END_TEST

START_TEST(waiter__goes_ahead_when_the_holder_takes_too_long)
{
    struct txn *holder = holder_of(LARGE);
    struct changer c = {.options = CLIENT};

    txns_of(h->set)->permits.counts[PERMIT_LARGE].admitted_ms -= 9900;
    (void)change_and_claim(&c);
    ck_assert_uint_eq(c.holders, 2);
    ck_assert_uint_eq(set_permit_waits(h->set), 1);
    end(holder);
}
END_TEST

START_TEST(waiter__sends_the_clients_of_its_slot_away)
{
    const struct txn_options yielding = {.may_wait = true, .yields = true};
    const slot_t slot = hash_slot(SLICE_LITERAL("key"));
    struct txn *holder = holder_of(LARGE), *client = txn_new(h->set, 1);
    struct changer c = {0};

    start_waiting(&c);
    ck_assert_int_eq(txn_begin(client, &slot, 1, &yielding), ERR_AGAIN);
    end(holder);
    pthread_join(c.thread, NULL);
    ck_assert_int_eq(txn_begin(client, &slot, 1, &yielding), OK);
    end(client);
}
END_TEST

START_TEST(transaction_that_runs_once__goes_ahead_on_a_worker_without_prolonging_the_wait_of_others)
{
    struct txn *holder = holder_of(LARGE), *t = begin((struct txn_options){.permits = {.applies = true}});
    msec_t admitted_ms = txns_of(h->set)->permits.counts[PERMIT_LARGE].admitted_ms -= 5000;

    txn_permit_run_once(t);
    ck_assert_int_eq(txn_permit(t, LARGE), OK);
    ck_assert_int_eq(txns_of(h->set)->permits.counts[PERMIT_LARGE].admitted_ms, admitted_ms);
    end(t);
    end(holder);
}
END_TEST

START_TEST(worker__never_waits)
{
    struct txn *holder = holder_of(LARGE);
    struct changer c = {.options = {.permits = {.applies = true}}};

    (void)change_and_claim(&c);
    ck_assert_uint_eq(c.holders, 2);
    ck_assert_uint_eq(set_permit_waits(h->set), 0);
    end(holder);
}
END_TEST

int main(void)
{
    TCase *c = tcase_create("all");

    tcase_add_checked_fixture(c, open_harness, close_harness);
    tcase_add_test(c, large_work__defers_only_other_large_work);
    tcase_add_test(c, medium_permit__is_free_again_when_its_work_has_become_large);
    tcase_add_test(c, reservation__keeps_new_work_from_overtaking_deferred_work);
    tcase_add_test(c, replication_and_a_roaming_script__are_never_held_up);
    tcase_add_test(c, changed_transaction__waits_for_the_holder);
    tcase_add_test(c, holder__gives_way_when_it_needs_the_slot_of_a_waiter);
    tcase_add_test(c, waiter__goes_ahead_when_the_holder_takes_too_long);
    tcase_add_test(c, waiter__sends_the_clients_of_its_slot_away);
    tcase_add_test(c, transaction_that_runs_once__goes_ahead_on_a_worker_without_prolonging_the_wait_of_others);
    tcase_add_test(c, worker__never_waits);
    return suite_run("permit", c);
}
