/*
 * test_ledger.c - the ledger of a synchronous shard: its text, its changes, and what it makes of the slot map.
 */
#include "cluster/region/adoption.h"
#include "cluster/sync/ledger_rules.h"
#include "scene.h"
#include "tests/unit/suite.h"

#include <stdio.h>

#define NAME "1111111111111111111111111111111111111111"
#define PEER "2222222222222222222222222222222222222222"
#define EMPTY "1 " A40 " taken= stale= away="

enum { OURS = 150, THEIRS = 6000 }; /* a slot of this shard, and one of the shard PEER */

static struct ledger value;

/* ---- The driver ---- */

static void change(struct lab *l, enum ledger_op op, slot_t slot)
{
    const struct handover job = {.slots = &slot, .slot_count = 1, .synchronous = true};
    const struct ledger_event event = {.op = op, .name = NAME, .peer = PEER, .job = &job};

    lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LEDGER, .ledger = &event});
}

static void tell_number(struct lab *l, enum ledger_op op, uint64_t number)
{
    const struct ledger_event event = {.op = op, .name = NAME, .number = number};

    lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LEDGER, .ledger = &event});
}

/* Returns the version. */
static uint64_t save(struct lab *l)
{
    struct buf text = {0};

    if (ledger_unsaved(l->core, &text))
        ck_assert(ledger_parse(buf_slice(&text), &value));
    buf_free(&text);
    return ledger_versions(l->core).saved;
}

static void commit(struct lab *l)
{
    tell_number(l, LEDGER_COMMITTED, 0); /* a new master makes its first version in the step after its promotion */
    tell_number(l, LEDGER_COMMITTED, save(l));
}

/* `rest` follows the shard id. */
static void load(struct lab *l, const char *rest)
{
    char text[512];

    snprintf(text, sizeof text, "1 %s %s", report_my_shard_id(l->core), rest);
    ck_assert(ledger_load(l->core, slice_str(text)));
}

static bool deletes(const struct lab *l, slot_t slot)
{
    const struct cluster_action *a = lab_action(l, CLUSTER_SLOT_LOST, 0);

    return a != NULL && a->slot == slot;
}

static bool owns(const struct lab *l, slot_t slot)
{
    return l->core->owner[slot] == l->core->myself;
}

static void claims_too(struct lab *l, struct peer *p, slot_t slot, uint64_t epoch)
{
    bit_set(p->slots, slot);
    p->config_epoch = p->current_epoch = epoch;
    lab_say(l, p, CODEC_PING);
}

/* ---- Scenes ---- */

/* A majority hears this master, and c leads the shard PEER. */
static void open_master(struct town *t)
{
    scene_open_town(t);
    scene_say_shard(&t->l, t->c, PEER);
    lab_ticks_alive(&t->l, 3 * LAB_TIMEOUT_MS, (struct peer *[]){t->c, t->d, t->r, t->e}, 4);
    change(&t->l, LEDGER_BEGIN, 0);
    commit(&t->l);
}

static void open_leaving(struct town *t)
{
    open_master(t);
    t->l.keys[OURS] = 7;
    change(&t->l, LEDGER_LEAVE, OURS);
    commit(&t->l);
}

static void open_arrived(struct town *t)
{
    open_master(t);
    change(&t->l, LEDGER_ARRIVE, THEIRS);
    commit(&t->l);
    t->l.keys[THEIRS] = 7;
}

static void open_taken(struct town *t)
{
    open_arrived(t);
    change(&t->l, LEDGER_CLAIM, THEIRS);
    commit(&t->l);
}

static void open_given(struct town *t)
{
    open_leaving(t);
    change(&t->l, LEDGER_GIVE, OURS);
    commit(&t->l);
    t->l.keys[OURS] = 0;
    scene_slot(&t->l, CLUSTER_EVENT_DROPPED, OURS);
}

/* This replica has that ledger and keys in both slots, and b leads the shard PEER. */
static void open_replica(struct shard *s, const char *ledger)
{
    scene_open_shard(s);
    s->b->mflags = CODEC_MFLAG_EXTENSIONS;
    scene_say_shard(&s->l, s->b, PEER);
    lab_ticks_alive(&s->l, 3 * LAB_TIMEOUT_MS, (struct peer *[]){s->a, s->b, s->c}, 3);
    s->l.keys[OURS] = s->l.keys[THEIRS] = 7;
    load(&s->l, ledger);
}

/* ---- The text ---- */

START_TEST(ledger__prints_what_it_has_parsed)
{
    static const char text[] = "1 " A40 " taken=0-5,7 stale=8 away=9 leaving=" NAME ":" PEER ":10-20 claimed=" B40 ":" PEER ":7";
    struct buf out = {0};

    ck_assert(ledger_parse(SLICE_LITERAL(text), &value));
    ck_assert_mem_eq(value.slots + 5, ((uint8_t[]){LEDGER_TAKEN, LEDGER_PLAIN, LEDGER_TAKEN, LEDGER_STALE, LEDGER_AWAY, LEDGER_LEAVING}),
                     6);
    ledger_print(&value, &out);
    ck_assert(slice_equal(buf_slice(&out), SLICE_LITERAL(text)));
    buf_free(&out);
}
END_TEST

START_TEST(ledger__refuses_a_malformed_or_contradictory_text)
{
    static const char *const texts[] = {
        "",
        "2 " A40 " taken= stale= away=",
        "1 short taken= stale= away=",
        "1 " A40 " taken= stale=",
        "1 " A40 " taken=16384 stale= away=",
        "1 " A40 " taken=5 stale=5 away=",
        "1 " A40 " taken=5 stale= away= leaving=" NAME ":" PEER ":5",
        EMPTY " leaving=" NAME ":" PEER ":",
        EMPTY " lost=" NAME ":" PEER ":5",
        EMPTY " given=" NAME ":" PEER ":5 claimed=" NAME ":" PEER ":6",
    };
    struct buf many = {0};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        ck_assert_msg(!ledger_parse(slice_str(texts[i]), &value), "%s", texts[i]);
    buf_append_str(&many, EMPTY);
    for (unsigned i = 1; i <= LEDGER_MOVES_MAX + 1; i++) {
        buf_append_format(&many, " given=%040u:" PEER ":5", i);
        ck_assert_int_eq(ledger_parse(buf_slice(&many), &value), i <= LEDGER_MOVES_MAX);
    }
    buf_free(&many);
}
END_TEST

/* ---- The source ---- */

START_TEST(source__keeps_the_keys_of_a_leaving_slot_when_the_target_claims_it)
{
    struct town t;

    open_leaving(&t);
    claims_too(&t.l, t.c, OURS, 9);
    ck_assert(!owns(&t.l, OURS) && !deletes(&t.l, OURS));
    ck_assert(!cluster_slot_dropping(t.l.core, OURS) && !cluster_slot_is_open(t.l.core, OURS));
    lab_close(&t.l);
}
END_TEST

START_TEST(source__gives_the_slot_up_at_once_and_deletes_its_keys_after_the_commit)
{
    struct town t;

    open_leaving(&t);
    change(&t.l, LEDGER_GIVE, OURS);
    ck_assert_ptr_eq(t.l.core->owner[OURS], lab_node(&t.l, t.c));
    ck_assert(!deletes(&t.l, OURS) && cluster_slot_dropping(t.l.core, OURS));
    commit(&t.l);
    ck_assert(deletes(&t.l, OURS));
    change(&t.l, LEDGER_FORGET, 0);
    commit(&t.l);
    ck_assert_msg(!deletes(&t.l, OURS), "a second order could meet the keys of a later import");
    ck_assert_uint_eq(value.move_count, 0);
    lab_close(&t.l);
}
END_TEST

START_TEST(source__does_not_count_the_commit_of_an_earlier_version)
{
    struct town t;
    uint64_t leaving;

    open_master(&t);
    t.l.keys[OURS] = 7;
    change(&t.l, LEDGER_LEAVE, OURS);
    leaving = save(&t.l);
    change(&t.l, LEDGER_GIVE, OURS);
    (void)save(&t.l);
    tell_number(&t.l, LEDGER_COMMITTED, leaving);
    ck_assert(!deletes(&t.l, OURS));
    lab_close(&t.l);
}
END_TEST

START_TEST(source__keeps_slot_and_keys_when_the_move_is_aborted)
{
    struct town t;

    open_leaving(&t);
    change(&t.l, LEDGER_STAY, OURS);
    commit(&t.l);
    ck_assert(owns(&t.l, OURS) && !deletes(&t.l, OURS));
    ck_assert(value.slots[OURS] == LEDGER_TAKEN && value.move_count == 0);
    lab_close(&t.l);
}
END_TEST

START_TEST(source__claims_an_abandoned_slot_again_unless_a_third_shard_has_it)
{
    for (int third = 0; third < 2; third++) {
        struct town t;

        open_leaving(&t);
        claims_too(&t.l, third ? t.d : t.c, OURS, 9);
        change(&t.l, LEDGER_STAY, OURS);
        commit(&t.l);
        ck_assert(owns(&t.l, OURS) == !third && cluster_slot_is_open(t.l.core, OURS) == third && !deletes(&t.l, OURS));
        lab_close(&t.l);
    }
}
END_TEST

START_TEST(source__successor_with_an_old_map_never_claims_a_given_slot)
{
    struct shard s;

    open_replica(&s, "taken= stale=150 away= given=" NAME ":" PEER ":150");
    scene_take_over(&s);
    ck_assert(owns(&s.l, OURS + 1) && !deletes(&s.l, OURS));
    ck_assert_ptr_eq(s.l.core->owner[OURS], lab_node(&s.l, s.b));
    commit(&s.l);
    ck_assert(deletes(&s.l, OURS));
    lab_close(&s.l);
}
END_TEST

START_TEST(source__successor_keeps_the_keys_of_a_leaving_slot_that_its_map_has_lost)
{
    struct shard s;

    open_replica(&s, "taken= stale= away= leaving=" NAME ":" PEER ":150");
    claims_too(&s.l, s.b, OURS, 9);
    scene_take_over(&s);
    ck_assert(!deletes(&s.l, OURS));
    commit(&s.l);
    ck_assert(!deletes(&s.l, OURS) && !cluster_slot_dropping(s.l.core, OURS));
    lab_close(&s.l);
}
END_TEST

/* ---- The target ---- */

START_TEST(target__claims_the_slot_only_after_the_commit)
{
    struct town t;

    open_arrived(&t);
    change(&t.l, LEDGER_CLAIM, THEIRS);
    ck_assert(!owns(&t.l, THEIRS));
    commit(&t.l);
    ck_assert(owns(&t.l, THEIRS) && !cluster_slot_arriving(t.l.core, THEIRS));
    ck_assert_uint_gt(t.l.core->myself->config_epoch, t.c->config_epoch);
    lab_close(&t.l);
}
END_TEST

START_TEST(target__takes_no_epoch_in_a_minority_and_claims_when_it_is_heard_again)
{
    struct town t;

    open_arrived(&t);
    change(&t.l, LEDGER_CLAIM, THEIRS);
    lab_ticks(&t.l, 2 * LAB_TIMEOUT_MS);
    commit(&t.l);
    ck_assert(!owns(&t.l, THEIRS));
    for (struct peer *p = t.l.peers; p < t.l.peers + 4; p++) {
        if (lab_node(&t.l, p)->out == NULL) /* the last tick has closed a silent link, and the next one dials again */
            lab_ticks(&t.l, CLUSTER_TICK_MS);
        p->out = lab_node(&t.l, p)->out->id;
        lab_step(&t.l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p->out});
    }
    lab_ticks_alive(&t.l, 3 * LAB_TIMEOUT_MS, (struct peer *[]){t.c, t.d, t.r, t.e}, 4);
    ck_assert(owns(&t.l, THEIRS));
    lab_close(&t.l);
}
END_TEST

START_TEST(target__cannot_claim_what_it_has_given_up)
{
    struct town t;

    open_arrived(&t);
    scene_slot(&t.l, CLUSTER_EVENT_ABANDONED, THEIRS);
    ck_assert(deletes(&t.l, THEIRS));
    change(&t.l, LEDGER_CLAIM, THEIRS);
    commit(&t.l);
    ck_assert(!owns(&t.l, THEIRS) && value.move_count == 0);
    lab_close(&t.l);
}
END_TEST

START_TEST(target__beats_a_successor_of_the_source_that_still_claims_the_slot)
{
    struct town t;

    open_taken(&t);
    scene_wins(&t.l, t.r, 20);
    ck_assert(owns(&t.l, THEIRS) && !owns(&t.l, THEIRS + 1) && !deletes(&t.l, THEIRS));
    ck_assert_uint_gt(t.l.core->myself->config_epoch, 20);
    lab_close(&t.l);
}
END_TEST

START_TEST(target__takes_an_epoch_above_the_source_before_it_forgets_the_move)
{
    struct town t;

    open_taken(&t);
    tell_number(&t.l, LEDGER_FORGET, 30);
    commit(&t.l);
    ck_assert_uint_eq(value.move_count, 0);
    ck_assert_uint_gt(t.l.core->myself->config_epoch, 30);
    lab_close(&t.l);
}
END_TEST

START_TEST(target__successor_claims_a_taken_slot_after_its_own_commit)
{
    struct shard s;

    open_replica(&s, "taken=6000 stale= away= claimed=" NAME ":" PEER ":6000");
    scene_slot(&s.l, CLUSTER_EVENT_ARRIVING, THEIRS);
    scene_take_over(&s);
    ck_assert(!owns(&s.l, THEIRS) && !deletes(&s.l, THEIRS));
    lab_ticks_alive(&s.l, 2 * LAB_TIMEOUT_MS, (struct peer *[]){s.b, s.c}, 2);
    ck_assert(!owns(&s.l, THEIRS));
    commit(&s.l);
    ck_assert(owns(&s.l, THEIRS) && !deletes(&s.l, THEIRS));
    lab_close(&s.l);
}
END_TEST

START_TEST(target__successor_deletes_copies_after_its_own_commit_and_never_claims_them)
{
    struct shard s;

    open_replica(&s, "taken= stale=6000 away=");
    scene_slot(&s.l, CLUSTER_EVENT_ARRIVING, THEIRS);
    scene_slot(&s.l, CLUSTER_EVENT_ABANDONED, THEIRS);
    ck_assert_ptr_eq(s.l.core->owner[THEIRS], lab_node(&s.l, s.b));
    scene_take_over(&s);
    ck_assert(!owns(&s.l, THEIRS) && !deletes(&s.l, THEIRS));
    commit(&s.l);
    ck_assert(deletes(&s.l, THEIRS));
    lab_close(&s.l);
}
END_TEST

START_TEST(target__successor_takes_the_ledger_that_arrives_during_its_promotion)
{
    struct shard s;

    open_replica(&s, "taken= stale=6000 away=");
    scene_take_over(&s);
    load(&s.l, "taken=6000 stale= away= claimed=" NAME ":" PEER ":6000");
    commit(&s.l);
    ck_assert(value.slots[THEIRS] == LEDGER_TAKEN && !deletes(&s.l, THEIRS) && !cluster_slot_dropping(s.l.core, THEIRS));
    lab_close(&s.l);
}
END_TEST

/* ---- Operators, asynchronous shards ---- */

START_TEST(ledger__yields_a_given_slot_to_an_import_key_by_key)
{
    struct town t;
    char words[80];

    open_given(&t);
    snprintf(words, sizeof words, "150 importing %s", t.c->id);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_SETSLOT, words), "OK");
    t.l.keys[OURS] = 3;
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_SETSLOT, "150 stable"), "OK");
    commit(&t.l);
    ck_assert(value.slots[OURS] == LEDGER_AWAY && !cluster_slot_dropping(t.l.core, OURS));
    snprintf(words, sizeof words, "150 node %s", cluster_my_id(t.l.core));
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_SETSLOT, words), "OK");
    commit(&t.l);
    ck_assert(value.slots[OURS] == LEDGER_PLAIN && owns(&t.l, OURS));
    lab_close(&t.l);
}
END_TEST

START_TEST(ledger__yields_a_given_slot_to_an_asynchronous_migration)
{
    struct town t;

    open_given(&t);
    scene_slot(&t.l, CLUSTER_EVENT_ARRIVING, OURS);
    scene_slot(&t.l, CLUSTER_EVENT_CLAIM, OURS);
    ck_assert(owns(&t.l, OURS) && ledger_slot_state(t.l.core, OURS) == LEDGER_PLAIN);
    lab_close(&t.l);
}
END_TEST

START_TEST(ledger__yields_a_taken_slot_to_whoever_gets_it_otherwise)
{
    for (int way = 0; way < 3; way++) {
        struct town t;

        open_taken(&t);
        if (way == 0)
            ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_DELSLOTS, "6000"), "OK");
        if (way == 1)
            scene_slot(&t.l, CLUSTER_EVENT_DEPARTING, THEIRS);
        claims_too(&t.l, t.d, THEIRS, 40);
        ck_assert_int_eq(deletes(&t.l, THEIRS), way == 1);
        lab_ticks_alive(&t.l, 2 * LAB_TIMEOUT_MS, (struct peer *[]){t.c, t.d, t.r, t.e}, 4);
        commit(&t.l);
        ck_assert(!owns(&t.l, THEIRS) && value.slots[THEIRS] == LEDGER_PLAIN);
        lab_close(&t.l);
    }
}
END_TEST

START_TEST(ledger__claims_a_taken_slot_again_that_an_old_claim_has_taken_away)
{
    struct town t;

    open_taken(&t);
    change(&t.l, LEDGER_FORGET, 0);
    bit_clear(t.c->slots, THEIRS);
    lab_say(&t.l, t.c, CODEC_PING);
    claims_too(&t.l, t.c, THEIRS, 40);
    ck_assert(!owns(&t.l, THEIRS) && !deletes(&t.l, THEIRS));
    bit_clear(t.c->slots, THEIRS);
    lab_say(&t.l, t.c, CODEC_PING);
    ck_assert(owns(&t.l, THEIRS) && !cluster_slot_is_open(t.l.core, THEIRS));
    ck_assert_uint_gt(t.l.core->myself->config_epoch, 40);
    lab_close(&t.l);
}
END_TEST

START_TEST(ledger__ends_with_the_mode_once_no_move_is_left)
{
    struct town t;

    open_taken(&t);
    ck_assert(!ledger_may_end(t.l.core));
    change(&t.l, LEDGER_FORGET, 0);
    commit(&t.l);
    change(&t.l, LEDGER_END, 0);
    ck_assert(owns(&t.l, THEIRS) && ledger_slot_state(t.l.core, THEIRS) == LEDGER_PLAIN);
    lab_close(&t.l);
}
END_TEST

START_TEST(ledger__of_another_shard_means_nothing)
{
    struct shard s;

    open_replica(&s, "taken= stale= away=");
    ck_assert(ledger_load(s.l.core, SLICE_LITERAL("1 " B40 " taken=6000 stale=150 away=")));
    scene_take_over(&s);
    commit(&s.l);
    ck_assert(owns(&s.l, OURS) && !owns(&s.l, THEIRS) && !deletes(&s.l, OURS));
    ck_assert_str_eq(value.shard, report_my_shard_id(s.l.core));
    lab_close(&s.l);
}
END_TEST

/* The standby of the target had not received the keys, so the activation gives the slot back to the source. */
START_TEST(activation__voids_the_ledger_also_if_the_node_restarts_before_it_has_saved_a_new_one)
{
    static const char *const ledgers[] = {"taken=6000 stale=150 away= given=" NAME ":" PEER ":150",
                                          "taken= stale= away= leaving=" NAME ":" PEER ":150"};
    struct activation a = {.generation = 2, .region = "west", .epoch = 10};
    static struct lab again;
    struct shard s;

    scene_open_shard(&s);
    load(&s.l, ledgers[_i]);
    s.l.keys[OURS] = 7;
    bit_set(activation_add(&a, report_my_shard_id(s.l.core), cluster_my_id(s.l.core))->slots, OURS);
    adoption_commit(s.l.core, &a);
    commit(&s.l);
    ck_assert(owns(&s.l, OURS) && !owns(&s.l, THEIRS) && !deletes(&s.l, OURS));
    ck_assert(value.generation == 2 && value.move_count == 0 && value.slots[OURS] == LEDGER_PLAIN);

    scene_restart(&again, &s.l, true);
    load(&again, ledgers[_i]);
    commit(&again);
    ck_assert(owns(&again, OURS) && !owns(&again, THEIRS));
    ck_assert_int_eq(ledger_slot_state(again.core, OURS), LEDGER_PLAIN);
    lab_close(&again);
    lab_close(&s.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, ledger__prints_what_it_has_parsed);
    tcase_add_test(tests, ledger__refuses_a_malformed_or_contradictory_text);
    tcase_add_test(tests, source__keeps_the_keys_of_a_leaving_slot_when_the_target_claims_it);
    tcase_add_test(tests, source__gives_the_slot_up_at_once_and_deletes_its_keys_after_the_commit);
    tcase_add_test(tests, source__does_not_count_the_commit_of_an_earlier_version);
    tcase_add_test(tests, source__keeps_slot_and_keys_when_the_move_is_aborted);
    tcase_add_test(tests, source__claims_an_abandoned_slot_again_unless_a_third_shard_has_it);
    tcase_add_test(tests, source__successor_with_an_old_map_never_claims_a_given_slot);
    tcase_add_test(tests, source__successor_keeps_the_keys_of_a_leaving_slot_that_its_map_has_lost);
    tcase_add_test(tests, target__claims_the_slot_only_after_the_commit);
    tcase_add_test(tests, target__takes_no_epoch_in_a_minority_and_claims_when_it_is_heard_again);
    tcase_add_test(tests, target__cannot_claim_what_it_has_given_up);
    tcase_add_test(tests, target__beats_a_successor_of_the_source_that_still_claims_the_slot);
    tcase_add_test(tests, target__takes_an_epoch_above_the_source_before_it_forgets_the_move);
    tcase_add_test(tests, target__successor_claims_a_taken_slot_after_its_own_commit);
    tcase_add_test(tests, target__successor_deletes_copies_after_its_own_commit_and_never_claims_them);
    tcase_add_test(tests, target__successor_takes_the_ledger_that_arrives_during_its_promotion);
    tcase_add_test(tests, ledger__yields_a_given_slot_to_an_import_key_by_key);
    tcase_add_test(tests, ledger__yields_a_given_slot_to_an_asynchronous_migration);
    tcase_add_test(tests, ledger__yields_a_taken_slot_to_whoever_gets_it_otherwise);
    tcase_add_test(tests, ledger__claims_a_taken_slot_again_that_an_old_claim_has_taken_away);
    tcase_add_test(tests, ledger__ends_with_the_mode_once_no_move_is_left);
    tcase_add_test(tests, ledger__of_another_shard_means_nothing);
    tcase_add_loop_test(tests, activation__voids_the_ledger_also_if_the_node_restarts_before_it_has_saved_a_new_one, 0, 2);
    return suite_run("ledger", tests);
}
