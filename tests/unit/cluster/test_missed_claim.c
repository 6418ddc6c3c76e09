/*
 * test_missed_claim.c - what a voter tells a candidate that has missed the last claim of its master.
 */
#include "scene.h"

#include "tests/unit/suite.h"

enum { LAST_SLOT = 10000, NEW_EPOCH = 7, MASTER_OFFSET = 500 };

/* Master c claims the slots up to `last` by a new epoch, and fails. Its replica still knows it as `before`. */
static void claim_and_fail(struct town *t, struct peer *before, int last)
{
    scene_open_town(t);
    *before = *t->c;
    t->r->master = before;
    t->c->current_epoch = t->c->config_epoch = NEW_EPOCH;
    t->c->offset = MASTER_OFFSET;
    scene_claims(t->c, 5001, last);
    lab_say(&t->l, t->c, CODEC_PING);
    lab_say_fail(&t->l, t->d, t->c);
    t->r->current_epoch = NEW_EPOCH + 1;
}

/* The replica asks for the vote with its old claim, which is refused. Returns whether it is told the new one. */
static bool is_told(struct town *t, uint64_t offset)
{
    const struct cluster_action *sent;
    struct codec_update update;

    t->r->offset = offset;
    lab_say(&t->l, t->r, CODEC_AUTH_REQUEST);
    ck_assert_ptr_null(lab_sent(&t->l, CODEC_AUTH_ACK, 0));
    if ((sent = lab_sent(&t->l, CODEC_UPDATE, 0)) == NULL)
        return false;
    ck_assert(codec_read_update(sent->bytes, &update));
    ck_assert_str_eq(update.id, t->c->id);
    ck_assert_uint_eq(update.config_epoch, NEW_EPOCH);
    ck_assert_mem_eq(update.slots, t->c->slots, SLOT_BYTES);
    return true;
}

START_TEST(missed_claim__a_candidate_is_told_the_new_epoch_and_then_gets_the_vote)
{
    struct town t;
    struct peer before;

    claim_and_fail(&t, &before, LAST_SLOT);
    ck_assert(is_told(&t, MASTER_OFFSET - 1));
    t.r->master = t.c;
    lab_say(&t.l, t.r, CODEC_AUTH_REQUEST);
    ck_assert_ptr_nonnull(lab_sent(&t.l, CODEC_AUTH_ACK, 0));
    ck_assert_ptr_null(lab_sent(&t.l, CODEC_UPDATE, 0));
    lab_close(&t.l);
}
END_TEST

START_TEST(missed_claim__new_slots_are_told_only_to_a_candidate_that_has_caught_up)
{
    struct town t;
    struct peer before;

    claim_and_fail(&t, &before, LAST_SLOT + 1);
    ck_assert(!is_told(&t, MASTER_OFFSET - 1));
    ck_assert(is_told(&t, MASTER_OFFSET));
    lab_close(&t.l);
}
END_TEST

START_TEST(missed_claim__the_first_slots_of_a_master_are_told_to_a_replica_that_does_not_stand)
{
    struct town t;
    struct peer before;

    claim_and_fail(&t, &before, LAST_SLOT);
    memset(before.slots, 0, SLOT_BYTES);
    for (t.r->offset = MASTER_OFFSET - 1; t.r->offset <= MASTER_OFFSET; t.r->offset++) {
        lab_say(&t.l, t.r, CODEC_PING);
        ck_assert_int_eq(lab_sent(&t.l, CODEC_UPDATE, 0) != NULL, t.r->offset == MASTER_OFFSET);
    }
    lab_close(&t.l);
}
END_TEST

START_TEST(missed_claim__a_forced_election_gets_the_new_slots_without_their_keys)
{
    struct town t;
    struct peer before;

    claim_and_fail(&t, &before, LAST_SLOT + 1);
    t.r->mflags |= CODEC_MFLAG_FORCE_ACK;
    ck_assert(is_told(&t, MASTER_OFFSET - 1));
    lab_close(&t.l);
}
END_TEST

START_TEST(missed_claim__the_epoch_is_held_back_while_the_candidate_claims_a_slot_that_has_moved_away)
{
    struct town t;
    struct peer before;

    claim_and_fail(&t, &before, LAST_SLOT - 1);
    scene_claims(t.d, LAST_SLOT, SLOTS - 1);
    lab_say(&t.l, t.d, CODEC_PING);
    ck_assert(!is_told(&t, MASTER_OFFSET));
    scene_claims(&before, 5001, LAST_SLOT - 1);
    ck_assert(is_told(&t, MASTER_OFFSET));
    lab_close(&t.l);
}
END_TEST

START_TEST(missed_claim__a_master_tells_its_replicas_of_a_new_epoch_at_once)
{
    struct town t;
    struct peer myself = {0};
    const struct cluster_action *sent;
    struct codec_header h;

    scene_open_town(&t);
    memcpy(myself.id, t.l.core->myself->id, sizeof myself.id);
    t.r->master = &myself;
    lab_say(&t.l, t.r, CODEC_PING);
    t.d->current_epoch = NEW_EPOCH - 1;
    lab_say(&t.l, t.d, CODEC_PING);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_BUMPEPOCH, ""), "BUMPED 7");
    sent = lab_sent(&t.l, CODEC_PONG, 0);
    ck_assert_ptr_nonnull(sent);
    ck_assert_uint_eq(sent->link, t.r->out);
    codec_read_header(sent->bytes, &h);
    ck_assert_uint_eq(h.config_epoch, NEW_EPOCH);
    ck_assert_ptr_null(lab_sent(&t.l, CODEC_PONG, 1));
    lab_close(&t.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("missed_claim");

    tcase_add_test(tests, missed_claim__a_candidate_is_told_the_new_epoch_and_then_gets_the_vote);
    tcase_add_test(tests, missed_claim__new_slots_are_told_only_to_a_candidate_that_has_caught_up);
    tcase_add_test(tests, missed_claim__the_first_slots_of_a_master_are_told_to_a_replica_that_does_not_stand);
    tcase_add_test(tests, missed_claim__a_forced_election_gets_the_new_slots_without_their_keys);
    tcase_add_test(tests, missed_claim__the_epoch_is_held_back_while_the_candidate_claims_a_slot_that_has_moved_away);
    tcase_add_test(tests, missed_claim__a_master_tells_its_replicas_of_a_new_epoch_at_once);
    return suite_run("missed_claim", tests);
}
