/*
 * test_guard.c - the steps that a node refuses because the plan is out of date.
 */
#include "cluster/guard.h"
#include "scene.h"
#include "tests/unit/suite.h"

static const char *verdict(const struct lab *l, enum cluster_command_type type, const char *word)
{
    const struct slice argument = slice_str(word);
    const char *refusal = guard_refusal(l->core, &(struct guard){.node_id = slice_str(l->core->myself->id)},
                                        &(struct cluster_command){type, argument.size > 0, &argument});

    return refusal != NULL ? refusal : "safe";
}

START_TEST(guard__refuses_a_step_that_was_meant_for_another_node)
{
    struct lab l;

    lab_open(&l);
    ck_assert_str_eq(verdict(&l, CLUSTER_CMD_RESET, ""), "safe");
    ck_assert_pstr_eq(
        guard_refusal(l.core, &(struct guard){.node_id = slice_str(A40)}, &(struct cluster_command){.type = CLUSTER_CMD_RESET}),
        "this node has another ID");
    lab_close(&l);
}
END_TEST

START_TEST(guard__a_node_that_is_meeting_a_cluster_founds_none)
{
    struct lab l;

    lab_open(&l);
    ck_assert_str_eq(verdict(&l, CLUSTER_CMD_ADDSLOTSRANGE, ""), "safe");
    ck_assert_str_eq(verdict(&l, CLUSTER_CMD_MEET, ""), "safe");
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_MEET, "10.0.0.2 6379"), "OK");
    ck_assert_str_eq(verdict(&l, CLUSTER_CMD_ADDSLOTSRANGE, ""), "this node is still meeting other nodes");
    lab_close(&l);
}
END_TEST

START_TEST(guard__a_node_that_is_meeting_a_cluster_meets_no_second_one)
{
    struct slice words[] = {slice_str("10.0.0.2"), slice_str("6379"), slice_str("16379")};
    const struct cluster_command meet = {CLUSTER_CMD_MEET, 3, words};
    struct guard guard = {0};
    struct lab l;

    lab_open(&l);
    guard.node_id = slice_str(l.core->myself->id);
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_MEET, "10.0.0.2 6379"), "OK");
    ck_assert_ptr_null(guard_refusal(l.core, &guard, &meet));
    words[0] = slice_str("10.0.0.3");
    ck_assert_pstr_eq(guard_refusal(l.core, &guard, &meet), "this node is already meeting other nodes");
    lab_close(&l);
}
END_TEST

START_TEST(guard__a_master_with_slots_neither_leaves_nor_meets_another_cluster)
{
    struct town t;

    scene_open_town(&t);
    ck_assert_str_eq(verdict(&t.l, CLUSTER_CMD_RESET, ""), "this node is a master with slots");
    ck_assert_str_eq(verdict(&t.l, CLUSTER_CMD_MEET, ""), "this node has keys or belongs to a cluster with slots");
    lab_close(&t.l);
}
END_TEST

START_TEST(guard__forgets_neither_a_master_with_slots_nor_the_replica_of_a_failed_one)
{
    struct town t;

    scene_open_town(&t);
    ck_assert_str_eq(verdict(&t.l, CLUSTER_CMD_FORGET, t.c->id), "that node has slots");
    ck_assert_str_eq(verdict(&t.l, CLUSTER_CMD_FORGET, t.r->id), "safe");
    lab_say_fail(&t.l, t.d, t.c);
    ck_assert_ptr_nonnull(strstr(verdict(&t.l, CLUSTER_CMD_FORGET, t.r->id), "last copy"));
    ck_assert_str_eq(verdict(&t.l, CLUSTER_CMD_FORGET, t.e->id), "safe");
    lab_close(&t.l);
}
END_TEST

START_TEST(guard__gives_no_replica_to_a_master_that_is_marked_as_failed)
{
    struct shard s;

    scene_open_shard(&s);
    scene_copy(&s);
    ck_assert_str_eq(verdict(&s.l, CLUSTER_CMD_REPLICATE, s.b->id), "safe");
    lab_say_fail(&s.l, s.a, s.b);
    ck_assert_str_eq(verdict(&s.l, CLUSTER_CMD_REPLICATE, s.b->id), "the new master is still marked as failed");
    lab_close(&s.l);
}
END_TEST

enum { MASTER_FAILS, LINK_BREAKS, FAILOVER_BEGINS, HAS_TAKEN_OVER, CHANGES };

START_TEST(guard__a_replica_keeps_its_data_when_the_shard_may_need_it)
{
    struct shard s;

    scene_open_shard(&s);
    scene_copy(&s);
    s.l.keys[1] = 1;
    ck_assert_str_eq(verdict(&s.l, CLUSTER_CMD_RESET, ""), "safe");
    ck_assert_str_eq(verdict(&s.l, CLUSTER_CMD_REPLICATE, s.b->id), "safe");
    if (_i == MASTER_FAILS)
        lab_say_fail(&s.l, s.b, s.a);
    else if (_i == LINK_BREAKS)
        s.l.core->repl_link_up = false;
    else
        ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, _i == HAS_TAKEN_OVER ? "TAKEOVER" : ""), "OK");
    ck_assert_str_ne(verdict(&s.l, CLUSTER_CMD_RESET, ""), "safe");
    ck_assert_str_ne(verdict(&s.l, CLUSTER_CMD_REPLICATE, s.b->id), "safe");
    lab_close(&s.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("guard");

    tcase_add_test(tests, guard__refuses_a_step_that_was_meant_for_another_node);
    tcase_add_test(tests, guard__a_node_that_is_meeting_a_cluster_founds_none);
    tcase_add_test(tests, guard__a_node_that_is_meeting_a_cluster_meets_no_second_one);
    tcase_add_test(tests, guard__a_master_with_slots_neither_leaves_nor_meets_another_cluster);
    tcase_add_test(tests, guard__forgets_neither_a_master_with_slots_nor_the_replica_of_a_failed_one);
    tcase_add_test(tests, guard__gives_no_replica_to_a_master_that_is_marked_as_failed);
    tcase_add_loop_test(tests, guard__a_replica_keeps_its_data_when_the_shard_may_need_it, 0, CHANGES);
    return suite_run("guard", tests);
}
