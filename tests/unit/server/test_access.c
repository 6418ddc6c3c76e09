/*
 * test_access.c - the access patterns in the rows of the server's commands, and what follows from them.
 */
#include "server/run/access.h"

#include "server/run/inside.h"
#include "server/cmd/tables.h"
#include "tests/unit/suite.h"

enum { WORDS_MAX = 8 };

static struct registry *registry;

static void setup(void)
{
    ck_assert_int_eq(registry_new(command_tables, command_tables_count, &registry), OK);
}

static void teardown(void)
{
    registry_free(registry);
}

/* The result is valid until the next call. */
static const struct invocation *parse(const char *line)
{
    static struct slice argv[WORDS_MAX];
    static struct invocation request = {.argv = argv};

    for (request.argc = 0; *line != '\0'; line += strspn(line, " ")) {
        argv[request.argc++] = slice_of(line, strcspn(line, " "));
        line += strcspn(line, " ");
    }
    request.command = registry_resolve(registry, argv, request.argc, NULL);
    return &request;
}

/* The first letter of each name. */
static const char *names_of(const char *line)
{
    static char letters[WORDS_MAX + 1];
    const struct invocation *r = parse(line);
    struct access_names names = access_names(r->command, r->argc);

    for (size_t i = 0; i < names.count; i++)
        letters[i] = (char)r->argv[names.first + i * names.step].data[0];
    letters[names.count] = '\0';
    return letters;
}

static enum inside needs_of(const char *line)
{
    const struct invocation *r = parse(line);

    return inside_needs(r->command, r->argv, r->argc);
}

static unsigned wide_flags_of(const char *line)
{
    const struct invocation *r = parse(line);

    return registry_wide_flags(registry, r->argv, r->argc);
}

START_TEST(access__every_command_with_a_transaction_has_a_pattern)
{
    for (size_t i = 0; i < registry_count(registry); i++) {
        const struct command *c = registry_at(registry, i);

        ck_assert_msg(c->run == NULL || (c->how & COMMAND_NO_TXN) != 0 || c->access != ACCESS_NONE, "%s has no pattern", c->name);
        ck_assert_msg(access_names(c, WORDS_MAX).count == 0 || c->single_key == 1, "%s has names, but no single key", c->name);
    }
}
END_TEST

START_TEST(access__finds_the_names_among_values_scores_and_options)
{
    ck_assert_str_eq(names_of("HMGET k a b c"), "abc");
    ck_assert_str_eq(names_of("HSET k a 1 b 2"), "ab");
    ck_assert_str_eq(names_of("ZADD k NX 1 a 2 b"), "ab");
    ck_assert_str_eq(names_of("LPUSH k a b"), "");
    ck_assert_str_eq(names_of("ZADD"), "");
}
END_TEST

START_TEST(access__set_overwrites_unless_an_option_needs_the_old_key)
{
    ck_assert(access_overwrites(parse("SET k v")));
    ck_assert(access_overwrites(parse("SET k v PX 1")));
    ck_assert(!access_overwrites(parse("SET k v KEEPTTL")));
    ck_assert(!access_overwrites(parse("SET k v XX GET")));
}
END_TEST

START_TEST(access__only_a_possible_walk_over_a_large_key_is_unbounded)
{
    ck_assert_uint_eq(access_forecast(parse("UNLINK k")).reads_if_large, 0);
    ck_assert_uint_eq(access_forecast(parse("LPOP k")).reads_if_large, 1);
    ck_assert_uint_eq(access_forecast(parse("LPOP k 2")).reads_if_large, WORK_UNBOUNDED);
    ck_assert_uint_eq(access_forecast(parse("GET k")).reads_if_large, WORK_UNBOUNDED);
}
END_TEST

START_TEST(access__the_words_of_debug_and_config_set_decide_their_locks)
{
    ck_assert_int_eq(needs_of("DEBUG SLEEP 0"), INSIDE_KEYS);
    ck_assert_int_eq(needs_of("DEBUG digest"), INSIDE_ALL_SLOTS);
    ck_assert_int_eq(needs_of("DEBUG RELOAD"), INSIDE_APART);
    ck_assert_int_eq(needs_of("CONFIG SET masteruser port"), INSIDE_KEYS);
    ck_assert_int_eq(needs_of("CONFIG SET timeout 0 port 1"), INSIDE_APART);
}
END_TEST

START_TEST(access__the_rows_show_which_words_of_a_script_may_lock_all_slots)
{
    ck_assert_uint_eq(wide_flags_of("x FlushDB"), COMMAND_FLUSHES);
    ck_assert_uint_eq(wide_flags_of("countkeysinslot"), COMMAND_WALKS);
    ck_assert_uint_eq(wide_flags_of("hget load restore"), 0); /* a script cannot call FUNCTION LOAD */
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, access__every_command_with_a_transaction_has_a_pattern);
    tcase_add_test(tests, access__finds_the_names_among_values_scores_and_options);
    tcase_add_test(tests, access__set_overwrites_unless_an_option_needs_the_old_key);
    tcase_add_test(tests, access__only_a_possible_walk_over_a_large_key_is_unbounded);
    tcase_add_test(tests, access__the_words_of_debug_and_config_set_decide_their_locks);
    tcase_add_test(tests, access__the_rows_show_which_words_of_a_script_may_lock_all_slots);
    return suite_run("access", tests);
}
