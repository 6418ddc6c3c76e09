/*
 * test_verdict.c - compares the verdict, at every moment of simulated lives (life.h), with what the masters had acknowledged.
 *
 * CAIRN_LIVES=N runs more lives of each kind.
 */
#include "persistence/timeline/generations.h"
#include "persistence/timeline/ranges.h"
#include "persistence/timeline/rivals.h"
#include "persistence/timeline/salvage.h"
#include "persistence/timeline/way.h"
#include "tests/unit/persistence/life.h"
#include "tests/unit/suite.h"

enum { EVENTS = 12, SALVAGE_PERIOD = 16 };

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { LIVES_DIVISOR = 6 }; /* these builds are up to forty times slower */
#else
enum { LIVES_DIVISOR = 1 };
#endif

struct trial {
    uint64_t seed;
    struct life_options options;
    struct life *life;
    struct catalog *catalog;
    size_t owner;
    uint64_t complete, lacking;
};

static void require(struct trial *t, bool holds, const char *what, msec_t time_ms, const char *detail)
{
    if (holds)
        return;
    fputs(life_story(t->life), stderr);
    ck_abort_msg("CAIRN_SEED=%" PRIu64 ": at %lld, %s: %s", t->seed, (long long)time_ms, what, detail);
}

/* ---- A restore ---- */

struct replay {
    struct way way;
    bool over;
    uint64_t data[LIFE_RANGES];
};

static bool replay_frame(void *context, const struct frame *f)
{
    struct replay *r = context;

    r->over = until_excludes(&r->way.source->until, f, f->end);
    if (r->over)
        return false;
    life_apply(f, r->data);
    r->way.at = f->end;
    return r->way.at < r->way.limit;
}

/* Returns the ranges that the sources have, as a mask. */
static unsigned restore(struct trial *t, const struct sources *sources, uint64_t data[LIFE_RANGES])
{
    unsigned restored = 0;

    for (size_t i = 0; i < sources->count; i++) {
        const struct source *s = &sources->all[i];
        struct replay r = {.way = way_begin(s), .over = !s->until.wanted};
        const struct catalog_run *run;

        if (s->node != NULL)
            life_read_backup(t->life, s->node, r.data);
        while (!r.over) {
            ck_assert_int_eq(way_next(&r.way, &run), OK);
            if (run == NULL)
                break;
            ck_assert_int_eq(catalog_frames(t->catalog, run, r.way.at, replay_frame, &r), OK);
        }
        for (size_t range = 0; range < LIFE_RANGES; range++)
            if (!s->cluster || s->slots[range * LIFE_RANGE_SLOTS]) {
                ck_assert_uint_eq(restored >> range & 1, 0);
                restored |= 1u << range;
                data[range] = r.data[range];
            }
    }
    return restored;
}

/* ---- The checks ---- */

static uint64_t acknowledged(const struct trial *t, msec_t time_ms, size_t range)
{
    size_t count;
    const struct life_moment *moments = life_moments(t->life, &count);

    while (count > 0 && moments[count - 1].time_ms > time_ms)
        count--;
    return count > 0 ? moments[count - 1].data[range] : 0;
}

static void check_salvage(struct trial *t, const struct question *q)
{
    uint64_t data[LIFE_RANGES] = {0};
    struct salvage s;

    require(t, salvage_find(t->catalog, t->owner, q, &s) == OK, "a restore is refused", q->until.time_ms, "even an incomplete one");
    ck_assert_uint_eq(restore(t, &s.sources, data), (1u << LIFE_RANGES) - 1);
    for (size_t range = 0; range < LIFE_RANGES; range++) {
        msec_t as_of_ms = s.as_of_ms[range * LIFE_RANGE_SLOTS];

        require(t, data[range] == acknowledged(t, as_of_ms, range), "an incomplete restore is wrong", as_of_ms, "it names this moment");
    }
    sources_free(&s.sources);
}

static bool check_moment(struct trial *t, struct judge *judge, const struct life_moment *m)
{
    struct question q = {.until = until_time(m->time_ms)};
    uint64_t data[LIFE_RANGES] = {0};
    struct verdict v;
    unsigned restored;
    bool complete;

    q.backup = sources_backup_before(t->catalog, t->owner, &q.until, 0);
    if (q.backup == NULL && t->options.archive_faults && t->options.group &&
        generations_left_behind(t->catalog, &t->catalog->backups[0], m->time_ms))
        return false; /* the promoted region never received all the data of the first backup */
    require(t, q.backup != NULL, "a restore is refused", m->time_ms, "there is no backup");
    complete = verdict_at(judge, &q, &v);
    restored = restore(t, &v.sources, data);
    for (size_t range = 0; range < LIFE_RANGES; range++) {
        if (v.lacks.of_slot[range * LIFE_RANGE_SLOTS] == LACK_NONE)
            require(t, (restored >> range & 1) != 0 && data[range] == m->data[range], "a range is wrong", m->time_ms,
                    (char[]){(char)('0' + range), '\0'});
        else if (!t->options.archive_faults && !t->options.returns && !m->is_doubtful)
            require(t, !m->archived[range], "an archived range is refused", m->time_ms, v.lacks.reason);
    }
    sources_free(&v.sources);
    t->complete += complete;
    if (!complete && t->lacking++ % SALVAGE_PERIOD == 0)
        check_salvage(t, &q);
    return complete;
}

/* Without a moment, a range ends with its master's archive. It must not be older than the last moment that some master has archived. */
static void check_all(struct trial *t, struct judge *judge)
{
    size_t count;
    const struct life_moment *moments = life_moments(t->life, &count);
    struct question q = {.until = until_time(INT64_MAX)};
    uint64_t data[LIFE_RANGES] = {0};
    struct verdict v;

    q.backup = sources_backup_before(t->catalog, t->owner, &q.until, 0);
    if (q.backup == NULL || rivals_find(t->catalog, t->owner, &q.until) != CATALOG_NONE)
        return; /* the restore is refused */
    (void)verdict_at(judge, &q, &v);
    (void)restore(t, &v.sources, data);
    for (size_t range = 0; range < LIFE_RANGES; range++) {
        const struct life_moment *m = moments + count - 1;

        while (m > moments && m->data[range] != data[range] && !m->archived[range])
            m--;
        require(t, v.lacks.of_slot[range * LIFE_RANGE_SLOTS] != LACK_NONE || m->data[range] == data[range] || !m->archived[range],
                "--until all lacks archived writes of a range", m->time_ms, (char[]){(char)('0' + range), '\0'});
    }
    sources_free(&v.sources);
}

static bool is_listed(const struct ranges *ranges, msec_t time_ms)
{
    for (size_t i = 0; i < ranges->count; i++)
        if (ranges->all[i].from_ms <= time_ms && time_ms <= ranges->all[i].to_ms)
            return ranges->all[i].gap == NULL;
    return false;
}

/* recovered: the last moment must be complete, and the newest backup must be the latest. */
static void check_repository(struct trial *t, bool recovered)
{
    size_t count;
    const struct life_moment *moments = life_moments(t->life, &count);
    const msec_t last_ms = moments[count - 1].time_ms;
    struct ranges ranges;
    struct judge *judge;

    ck_assert_int_eq(catalog_read(life_repository(t->life), &t->catalog), OK);
    ck_assert_msg(catalog_check_whole(t->catalog) == OK, "%s", err_text());
    t->owner = t->catalog->backups[0].owner;
    judge = judge_new(t->catalog, t->owner);
    ranges_find(t->catalog, t->owner, &ranges);
    for (const struct life_moment *m = moments; m < moments + count; m++)
        require(t, check_moment(t, judge, m) == is_listed(&ranges, m->time_ms), "the list is wrong", m->time_ms, "a restore differs");
    if (recovered) {
        require(t, t->catalog->owners[t->owner].newest == &t->catalog->backups[t->catalog->backup_count - 1], "a backup has not helped",
                last_ms, "it is not the latest");
        require(t, is_listed(&ranges, last_ms) && ranges_check_present(t->catalog, t->owner) == OK, "a backup has not helped", last_ms,
                "the gap stays");
    }
    ranges_free(&ranges);
    judge_free(judge);
    catalog_free(t->catalog);
}

static void check_end_of_archive(struct trial *t)
{
    struct judge *judge;

    ck_assert_int_eq(catalog_read(life_repository(t->life), &t->catalog), OK);
    t->owner = t->catalog->backups[0].owner;
    judge = judge_new(t->catalog, t->owner);
    check_all(t, judge);
    judge_free(judge);
    catalog_free(t->catalog);
}

/* Each life is judged by the repository that it has half way, and by the one at its end. The end of its archive is judged throughout. */
static void check_life(struct trial *t)
{
    t->life = life_new(t->seed, t->options);
    for (int event = 1; event <= EVENTS; event++) {
        life_go_on(t->life);
        check_end_of_archive(t);
        if (event == EVENTS / 2)
            check_repository(t, false);
    }
    life_recover(t->life);
    check_repository(t, true);
    life_free(t->life);
}

static void check_lives(struct life_options options, uint64_t lives)
{
    const char *wanted = getenv("CAIRN_LIVES");
    struct trial t = {.seed = suite_seed(1), .options = options};

    for (lives = wanted != NULL ? strtoull(wanted, NULL, 10) : lives / LIVES_DIVISOR; lives > 0; lives--, t.seed++)
        check_life(&t);
    printf("%" PRIu64 " complete moments, %" PRIu64 " incomplete ones\n", t.complete, t.lacking);
    ck_assert(t.complete > 0 && t.lacking > 0);
}

START_TEST(verdict__is_exact_for_a_cluster_whose_masters_all_archive)
{
    check_lives((struct life_options){.archive_faults = false}, 8);
}
END_TEST

START_TEST(verdict__is_never_wrong_for_a_cluster_whose_archive_fails)
{
    check_lives((struct life_options){.archive_faults = true}, 16);
}
END_TEST

START_TEST(verdict__is_never_wrong_for_a_cluster_whose_removed_masters_return)
{
    check_lives((struct life_options){.returns = true}, 8);
}
END_TEST

START_TEST(verdict__is_exact_for_a_cluster_with_a_repository_for_each_region)
{
    check_lives((struct life_options){.one_region = true}, 12);
}
END_TEST

START_TEST(verdict__is_exact_for_a_repository_of_version_0_8)
{
    check_lives((struct life_options){.version_0_8 = true}, 6);
}
END_TEST

START_TEST(verdict__is_exact_for_a_regional_repository_of_version_0_8)
{
    check_lives((struct life_options){.version_0_8 = true, .one_region = true}, 8);
}
END_TEST

START_TEST(verdict__is_exact_for_a_group_whose_masters_all_archive)
{
    check_lives((struct life_options){.group = true}, 100);
}
END_TEST

START_TEST(verdict__is_never_wrong_for_a_group_whose_archive_fails)
{
    check_lives((struct life_options){.group = true, .archive_faults = true}, 100);
}
END_TEST

/* Such a promotion is an owner of its own (persistence/timeline/copy_promoted.h), so a restore must ask which one is meant. */
START_TEST(verdict__is_exact_or_asks_for_an_owner_after_a_doubtful_promotion)
{
    struct trial t = {.seed = 1, .options = {.doubtful_promotions = true}};
    uint64_t asked = 0;

    for (; t.seed <= 24; t.seed++) {
        const struct life_moment *moments;
        struct judge *judge;
        size_t count;

        t.options.group = t.seed % 10 != 1;
        t.life = life_new(t.seed, t.options);
        for (int event = 0; event < EVENTS; event++)
            life_go_on(t.life);
        ck_assert_int_eq(catalog_read(life_repository(t.life), &t.catalog), OK);
        t.owner = t.catalog->backups[0].owner;
        judge = judge_new(t.catalog, t.owner);
        moments = life_moments(t.life, &count);
        for (const struct life_moment *m = moments; m < moments + count; m++) {
            const struct until u = until_time(m->time_ms);

            if (rivals_find(t.catalog, t.owner, &u) != CATALOG_NONE)
                asked++;
            else
                (void)check_moment(&t, judge, m);
        }
        judge_free(judge);
        catalog_free(t.catalog);
        life_free(t.life);
    }
    ck_assert_uint_gt(asked, 0);
}
END_TEST

START_TEST(verdict__is_exact_for_a_group_with_a_repository_for_each_region)
{
    check_lives((struct life_options){.group = true, .one_region = true}, 100);
}
END_TEST

START_TEST(verdict__is_exact_for_a_group_of_version_0_8)
{
    check_lives((struct life_options){.group = true, .version_0_8 = true}, 100);
}
END_TEST

/* Rare lives, in which reboots meet promotions, or a master that lost the data is never seen. */
START_TEST(verdict__holds_for_rare_lives_of_a_group)
{
    static const uint64_t seeds[] = {116, 125, 687, 743, 1323};

    for (size_t i = 0; i < 2 * sizeof seeds / sizeof *seeds; i++)
        check_life(&(struct trial){.seed = seeds[i / 2], .options = {.group = true, .archive_faults = i % 2 == 1}});
}
END_TEST

/* A master gives a slot away while an outdated run still claims it, or a shard gives all its slots away and gets one back. */
START_TEST(verdict__holds_for_rare_lives_of_a_cluster)
{
    check_life(&(struct trial){.seed = 52, .options = {.archive_faults = true}});
    check_life(&(struct trial){.seed = 190});
    check_life(&(struct trial){.seed = 7025, .options = {.one_region = true}});
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 900);
    tcase_add_test(tests, verdict__is_exact_for_a_cluster_whose_masters_all_archive);
    tcase_add_test(tests, verdict__is_never_wrong_for_a_cluster_whose_archive_fails);
    tcase_add_test(tests, verdict__is_never_wrong_for_a_cluster_whose_removed_masters_return);
    tcase_add_test(tests, verdict__is_exact_for_a_cluster_with_a_repository_for_each_region);
    tcase_add_test(tests, verdict__is_exact_for_a_repository_of_version_0_8);
    tcase_add_test(tests, verdict__is_exact_for_a_regional_repository_of_version_0_8);
    tcase_add_test(tests, verdict__is_exact_for_a_group_whose_masters_all_archive);
    tcase_add_test(tests, verdict__is_never_wrong_for_a_group_whose_archive_fails);
    tcase_add_test(tests, verdict__is_exact_or_asks_for_an_owner_after_a_doubtful_promotion);
    tcase_add_test(tests, verdict__is_exact_for_a_group_with_a_repository_for_each_region);
    tcase_add_test(tests, verdict__is_exact_for_a_group_of_version_0_8);
    tcase_add_test(tests, verdict__holds_for_rare_lives_of_a_group);
    tcase_add_test(tests, verdict__holds_for_rare_lives_of_a_cluster);
    return suite_run("verdict", tests);
}
