/*
 * test_replay_cost.c - which loads make a pass due for the sake of the next replay.
 */
#include "engine/set/writer/replay_cost.h"
#include "tests/unit/suite.h"

enum { MB = 1 << 20, MS = 1000000, NEVER = 100 };

/* The second in which a pass becomes due, if each of the first `seconds` adds this much. */
static int due_after(struct replay_cost each, int seconds, uint64_t log_bytes_max)
{
    struct replay_limit limit = {.log_bytes_max = log_bytes_max};

    for (int now = 1; now < NEVER; now++) {
        uint64_t n = (uint64_t)(now < seconds ? now : seconds);

        if (replay_limit_is_reached(&limit, (struct replay_cost){n * each.work_ns, n * each.log_bytes, each.changed_bytes}, now * 1000L))
            return now;
    }
    return NEVER;
}

START_TEST(replay_cost__leaves_ordinary_commands_to_the_size_of_the_log)
{
    ck_assert_int_eq(due_after((struct replay_cost){500UL * MS, 50UL * MB, MB}, 4, 256UL * MB), NEVER);
}
END_TEST

START_TEST(replay_cost__of_expensive_commands_is_bounded_however_much_is_dirty)
{
    ck_assert_int_eq(due_after((struct replay_cost){900UL * MS, 10000, MB}, NEVER, 256UL * MB), 1);
    ck_assert_int_eq(due_after((struct replay_cost){900UL * MS, 10000, 1000UL * MB}, NEVER, 256UL * MB), 12);
}
END_TEST

START_TEST(replay_cost__is_removed_when_the_writes_calm_down_unless_it_is_small)
{
    ck_assert_int_eq(due_after((struct replay_cost){200UL * MS, 10000, 100UL * MB}, 2, 256UL * MB), NEVER);
    ck_assert_int_eq(due_after((struct replay_cost){200UL * MS, 10000, 5UL * MB}, 2, 256UL * MB), 3);
    ck_assert_int_eq(due_after((struct replay_cost){200UL * MS, 10000, 5UL * MB}, 1, 256UL * MB), NEVER);
    ck_assert_int_eq(due_after((struct replay_cost){200UL * MS, 10000, 5UL * MB}, 2, 1024UL * MB), NEVER);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, replay_cost__leaves_ordinary_commands_to_the_size_of_the_log);
    tcase_add_test(tests, replay_cost__of_expensive_commands_is_bounded_however_much_is_dirty);
    tcase_add_test(tests, replay_cost__is_removed_when_the_writes_calm_down_unless_it_is_small);
    return suite_run("replay_cost", tests);
}
