/*
 * test_lru.c - how many keys of a sample an LRU policy chooses.
 */
#include "tests/unit/suite.h"

#include "engine/set/maintain/lru.h"

enum { KEYS = 600, SAMPLES = 5 };

static struct candidate list[KEYS];
static struct sample sample;
static struct lru_survey survey;

/* The keys of the sample have been idle for KEYS down to 1 seconds, and those of the survey for `older_s` longer. */
static void prepare(uint32_t older_s)
{
    sample = (struct sample){.list = list, .count = KEYS};
    survey = (struct lru_survey){.count = KEYS};
    for (uint32_t i = 0; i < KEYS; i++) {
        list[i].rank = (uint64_t)(KEYS - i) << 32;
        survey.idle_s[i] = KEYS - i + older_s;
    }
}

static size_t chosen(bool behind)
{
    return lru_count_chosen(&survey, &sample, SAMPLES, behind);
}

START_TEST(lru__chooses_a_sixth_of_a_typical_sample_and_a_quarter_when_behind_with_or_without_a_survey)
{
    prepare(0);
    survey.count = _i == 0 ? 0 : KEYS;
    ck_assert_uint_eq(chosen(false), KEYS / 6 + 1);
    ck_assert_uint_eq(chosen(true), KEYS / 4 + 1);
}
END_TEST

START_TEST(lru__spares_a_sample_that_is_younger_than_the_other_keys_but_still_advances_when_behind)
{
    prepare(KEYS);
    ck_assert_uint_eq(chosen(false), 0);
    ck_assert_uint_eq(chosen(true), KEYS / 18);
}
END_TEST

START_TEST(lru__chooses_as_many_keys_when_a_few_are_very_old)
{
    prepare(0);
    for (size_t i = 0; i < 10; i++) {
        survey.idle_s[i] = 86400;
        list[i].rank = UINT64_C(86400) << 32;
    }
    ck_assert_uint_eq(chosen(true), KEYS / 4 + 1);
}
END_TEST

START_TEST(lru__adds_the_time_since_the_survey_to_its_idle_times)
{
    prepare(0);
    survey.taken_ms = 1900;
    sample.now_ms = 2100;
    ck_assert_uint_eq(chosen(true), KEYS / 4);
}
END_TEST

START_TEST(lru__chooses_its_share_when_all_keys_were_just_used)
{
    prepare(0);
    for (size_t i = 0; i < KEYS; i++)
        list[i].rank = survey.idle_s[i] = 0;
    ck_assert_uint_eq(chosen(true), KEYS / 4);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_loop_test(tests, lru__chooses_a_sixth_of_a_typical_sample_and_a_quarter_when_behind_with_or_without_a_survey, 0, 2);
    tcase_add_test(tests, lru__spares_a_sample_that_is_younger_than_the_other_keys_but_still_advances_when_behind);
    tcase_add_test(tests, lru__chooses_as_many_keys_when_a_few_are_very_old);
    tcase_add_test(tests, lru__adds_the_time_since_the_survey_to_its_idle_times);
    tcase_add_test(tests, lru__chooses_its_share_when_all_keys_were_just_used);
    return suite_run("lru", tests);
}
