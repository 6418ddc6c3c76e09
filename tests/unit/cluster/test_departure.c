/*
 * test_departure.c - the source of an atomic migration: its offer, the keys that it retains, and how the migration ends.
 */
#include "scene.h"

#include "cluster/failover/failover_state.h"
#include "cluster/ownership/epoch.h"
#include "tests/unit/suite.h"

static const slot_t offered_slot = 100;

static void offer(struct town *t, slot_t slot)
{
    lab_step(&t->l,
             &(struct cluster_event){.type = CLUSTER_EVENT_DEPARTING, .bytes = slice_str(t->d->id), .slots = &slot, .slot_count = 1});
}

static void let_time_pass(struct town *t, unsigned timeouts)
{
    lab_ticks_alive(&t->l, timeouts * LAB_TIMEOUT_MS, (struct peer *[]){t->c, t->d, t->r, t->e}, 4);
}

START_TEST(offer__lets_a_claim_of_other_slots_wait_until_it_is_answered)
{
    struct town t;
    const struct handover job = scene_open_arrival(&t);

    let_time_pass(&t, 2);
    offer(&t, offered_slot);
    ck_assert(handover_is_early(t.l.core) && !handover_may_claim(t.l.core, &job, 2));
    scene_slot(&t.l, CLUSTER_EVENT_STAYING, offered_slot);
    ck_assert(handover_may_claim(t.l.core, &job, 2));

    offer(&t, offered_slot);
    scene_open_claim(&t, offered_slot, 8, t.l.core->myself->config_epoch);
    ck_assert(handover_may_claim(t.l.core, &job, 2));
    lab_close(&t.l);
}
END_TEST

START_TEST(offer__lets_commands_and_collisions_take_no_epoch_until_it_is_answered)
{
    struct town t;
    char importing[64], node[64];
    uint64_t epoch;

    scene_open_town(&t);
    let_time_pass(&t, 2);
    epoch = t.l.core->myself->config_epoch;
    snprintf(importing, sizeof importing, "5001 importing %.40s", t.c->id);
    snprintf(node, sizeof node, "5001 node %.40s", t.l.core->myself->id);
    offer(&t, offered_slot);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_SETSLOT, importing), "OK");
    ck_assert(lab_command(&t.l, CLUSTER_CMD_SETSLOT, node).is_early);
    ck_assert(lab_command(&t.l, CLUSTER_CMD_BUMPEPOCH, "").is_early);
    ck_assert_int_lt(memcmp(t.l.core->myself->id, t.c->id, CLUSTER_ID_SIZE), 0); /* so this node resolves a collision */
    t.c->config_epoch = lab_node(&t.l, t.c)->config_epoch = epoch;
    lab_say(&t.l, t.c, CODEC_PING);
    ck_assert_uint_eq(t.l.core->myself->config_epoch, epoch);

    scene_slot(&t.l, CLUSTER_EVENT_STAYING, offered_slot);
    lab_say(&t.l, t.c, CODEC_PING);
    ck_assert_uint_gt(t.l.core->myself->config_epoch, epoch);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_SETSLOT, node), "OK");
    lab_close(&t.l);
}
END_TEST

START_TEST(offer__is_taken_back_only_when_all_offers_are_overdue)
{
    struct town t;
    struct handover job = {.slots = &offered_slot, .slot_count = 1};

    scene_open_town(&t);
    job.source = t.l.core->myself->id;
    job.target = t.d->id;
    offer(&t, offered_slot);
    let_time_pass(&t, 4);
    ck_assert(handover_may_take_back(t.l.core, &job));
    offer(&t, offered_slot + 1);
    ck_assert(!handover_may_take_back(t.l.core, &job));
    let_time_pass(&t, 4);
    ck_assert(handover_may_take_back(t.l.core, &job));
    lab_close(&t.l);
}
END_TEST

START_TEST(offer__holds_no_epoch_and_pauses_no_spreading_after_a_restart)
{
    struct town t;
    struct lab again = {0};

    scene_open_town(&t);
    offer(&t, offered_slot);
    scene_restart(&again, &t.l, true);
    ck_assert(epoch_is_held(t.l.core) && !epoch_is_held(again.core));
    lab_ticks(&t.l, CLUSTER_TICK_MS);
    lab_ticks(&again, CLUSTER_TICK_MS);
    ck_assert(t.l.core->failover->spread.moving_until > t.l.now && again.core->failover->spread.moving_until == 0);
    lab_close(&again);
    lab_close(&t.l);
}
END_TEST

/* The offered slot has keys here, and d claims it openly. */
static void lose_to_open_claim(struct town *t)
{
    scene_open_town(t);
    t->l.keys[offered_slot] = 7;
    offer(t, offered_slot);
    scene_open_claim(t, offered_slot, 8, t->l.core->myself->config_epoch);
    ck_assert_ptr_eq(t->l.core->owner[offered_slot], lab_node(&t->l, t->d));
    ck_assert_ptr_null(lab_action(&t->l, CLUSTER_SLOT_LOST, 0));
}

START_TEST(retained__keys_are_deleted_when_the_claim_is_settled_and_not_by_a_restart)
{
    struct town t;
    struct lab again = {0};

    lose_to_open_claim(&t);
    scene_slot(&t.l, CLUSTER_EVENT_STAYING, offered_slot);
    again.keys[offered_slot] = 7;
    scene_restart(&again, &t.l, true);
    ck_assert(cluster_slot_dropping(again.core, offered_slot));
    ck_assert_ptr_null(lab_action(&again, CLUSTER_SLOT_LOST, 0));
    lab_say(&t.l, t.d, CODEC_PING);
    ck_assert_ptr_nonnull(lab_action(&t.l, CLUSTER_SLOT_LOST, 0));
    ck_assert_ptr_null(memmem(t.l.persisted.data, t.l.persisted.size, "departingSlots", 14));
    lab_close(&again);
    lab_close(&t.l);
}
END_TEST

START_TEST(retained__keys_stay_when_an_operator_gives_the_slot_back)
{
    struct town t;

    lose_to_open_claim(&t);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_DELSLOTS, "100"), "OK");
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_ADDSLOTS, "100"), "OK");
    ck_assert(!cluster_slot_dropping(t.l.core, offered_slot));
    lab_say(&t.l, t.d, CODEC_PING); /* the keys are no copies any more */
    ck_assert_ptr_null(lab_action(&t.l, CLUSTER_SLOT_LOST, 0));
    ck_assert_ptr_eq(t.l.core->importing[offered_slot], lab_node(&t.l, t.d));
    lab_close(&t.l);
}
END_TEST

START_TEST(retained__keys_of_the_last_slot_keep_the_source_a_master_until_the_claim_is_settled)
{
    struct town t;

    scene_open_town(&t);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_DELSLOTSRANGE, "0 99 101 5000"), "OK");
    t.l.keys[offered_slot] = 7;
    offer(&t, offered_slot);
    scene_open_claim(&t, offered_slot, 8, t.l.core->myself->config_epoch);
    ck_assert(t.l.core->myself->slot_count == 0 && node_is_master(t.l.core->myself));
    lab_say(&t.l, t.d, CODEC_PING);
    ck_assert_ptr_eq(t.l.core->myself->master, lab_node(&t.l, t.d));
    lab_close(&t.l);
}
END_TEST

START_TEST(retained__slots_are_claimed_back_when_the_successor_of_the_target_leaves_them_out)
{
    struct town t;

    lose_to_open_claim(&t);
    node_set_flags(t.l.core, lab_node(&t.l, t.d), NODE_FAIL, 0);
    lab_ticks_alive(&t.l, 5 * LAB_TIMEOUT_MS, (struct peer *[]){t.c, t.r, t.e}, 3);
    ck_assert_ptr_eq(t.l.core->owner[offered_slot], lab_node(&t.l, t.d));
    memcpy(lab_node(&t.l, t.e)->shard_id, lab_node(&t.l, t.d)->shard_id, CLUSTER_ID_SIZE);
    bit_clear(t.d->slots, offered_slot); /* as e knows them */
    scene_wins(&t.l, t.e, 9);
    ck_assert_ptr_eq(t.l.core->owner[offered_slot], lab_node(&t.l, t.d));
    t.c->current_epoch = t.e->current_epoch = 5000; /* so an epoch of the next block is reserved */
    lab_ticks_alive(&t.l, LAB_TIMEOUT_MS / 2, (struct peer *[]){t.c, t.r, t.e}, 3);
    ck_assert_ptr_eq(t.l.core->owner[offered_slot], t.l.core->myself);
    ck_assert(!cluster_slot_dropping(t.l.core, offered_slot) && epoch_is_of_later_block(t.l.core->myself->config_epoch, 8));
    lab_close(&t.l);
}
END_TEST

static enum handover_end end_of_offer(struct town *t, const char *shard)
{
    const struct handover job = {.source = t->l.core->myself->id, .target = t->d->id, .slots = &offered_slot, .slot_count = 1};

    return handover_end_of(t->l.core, &job, shard);
}

START_TEST(end__is_pending_until_the_target_says_that_its_claim_is_settled)
{
    struct town t;

    lose_to_open_claim(&t);
    ck_assert_int_eq(end_of_offer(&t, t.l.core->myself->shard_id), HANDOVER_PENDING);
    lab_say(&t.l, t.d, CODEC_PING);
    ck_assert_int_eq(end_of_offer(&t, t.l.core->myself->shard_id), HANDOVER_SETTLED);
    lab_close(&t.l);
}
END_TEST

/* r is elected in this node's place while the claim is open. It knows of the claim, or it does not. */
START_TEST(end__is_no_success_because_the_source_has_become_a_replica)
{
    const bool knows_claim = _i == 1;
    char shard[CLUSTER_ID_SIZE + 1];
    struct peer me = {0};
    struct town t;

    lose_to_open_claim(&t);
    memcpy(shard, t.l.core->myself->shard_id, sizeof shard);
    memcpy(me.id, t.l.core->myself->id, sizeof me.id);
    scene_claims(&me, 0, 5000);
    if (knows_claim)
        bit_clear(me.slots, offered_slot);
    t.r->master = &me;
    scene_say_shard(&t.l, t.r, shard);
    scene_wins(&t.l, t.r, 9);
    ck_assert(!node_is_master(t.l.core->myself));
    ck_assert_int_eq(end_of_offer(&t, shard), knows_claim ? HANDOVER_PENDING : HANDOVER_RETURNED);
    lab_say(&t.l, t.d, CODEC_PING);
    ck_assert_int_eq(end_of_offer(&t, shard), knows_claim ? HANDOVER_SETTLED : HANDOVER_RETURNED);
    lab_close(&t.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, offer__lets_a_claim_of_other_slots_wait_until_it_is_answered);
    tcase_add_test(tests, offer__lets_commands_and_collisions_take_no_epoch_until_it_is_answered);
    tcase_add_test(tests, offer__is_taken_back_only_when_all_offers_are_overdue);
    tcase_add_test(tests, offer__holds_no_epoch_and_pauses_no_spreading_after_a_restart);
    tcase_add_test(tests, retained__keys_are_deleted_when_the_claim_is_settled_and_not_by_a_restart);
    tcase_add_test(tests, retained__keys_stay_when_an_operator_gives_the_slot_back);
    tcase_add_test(tests, retained__keys_of_the_last_slot_keep_the_source_a_master_until_the_claim_is_settled);
    tcase_add_test(tests, retained__slots_are_claimed_back_when_the_successor_of_the_target_leaves_them_out);
    tcase_add_test(tests, end__is_pending_until_the_target_says_that_its_claim_is_settled);
    tcase_add_loop_test(tests, end__is_no_success_because_the_source_has_become_a_replica, 0, 2);
    return suite_run("departure", tests);
}
