/*
 * test_draw.c - draws from sorted hashes are uniform and cheap, however the hashes are spread. The generator has a fixed seed.
 */
#include "engine/set/object/draw.h"
#include "tests/unit/suite.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { ROWS = 2000, DRAWS_PER_ROW = 50 };

struct rows {
    uint32_t hashes[ROWS];
    size_t at, kept;
    unsigned times_kept[ROWS];
    uint64_t steps; /* seeks count as 20 */
};

static enum err give(struct rows *r, uint32_t *hash)
{
    r->steps++;
    if (r->at == ROWS)
        return ERR_NOT_FOUND;
    *hash = r->hashes[r->at];
    return OK;
}

static enum err seek(void *context, uint32_t from, uint32_t *hash)
{
    struct rows *r = context;

    r->steps += 19;
    r->at = 0;
    for (size_t end = ROWS; r->at < end;) {
        size_t middle = (r->at + end) / 2;

        if (r->hashes[middle] < from)
            r->at = middle + 1;
        else
            end = middle;
    }
    return give(r, hash);
}

static enum err next(void *context, uint32_t *hash)
{
    ((struct rows *)context)->at++;
    return give(context, hash);
}

static void keep(void *context)
{
    struct rows *r = context;

    r->kept = r->at;
    r->times_kept[r->at]++;
}

static int ascending(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* One row in `of` lies in the second range, the others in the first. */
static const struct spread {
    uint64_t from, width, second_from, second_width, of, steps_max;
} spreads[] = {
    {0, 1ull << 32, 0, 1ull << 32, 2, 100},                    /* even */
    {0xf0000000, 1 << 28, 0xf0000000, 1 << 28, 2, 300},        /* all but the end of a scan was deleted */
    {0, 1 << 20, 0, 1 << 20, 2, 300},                          /* one page of a scan over a much larger collection */
    {0x30000000, 1 << 22, 0xa0000000, 1 << 22, 2, 900},        /* two such pages */
    {0, 1ull << 32, 0x70000000, 1 << 28, 2, 900},              /* a part of the range was thinned out */
    {0x12345678, 1, 0x12345678, 1, 2, ROWS},                   /* names that collide */
};

static struct draw_rows fill(struct rows *r, const struct spread *s, struct rng *rng)
{
    for (size_t i = 0; i < ROWS; i++)
        r->hashes[i] = (uint32_t)(i % s->of == 0 ? s->second_from + rng_below(rng, s->second_width) : s->from + rng_below(rng, s->width));
    qsort(r->hashes, ROWS, sizeof *r->hashes, ascending);
    return (struct draw_rows){.count = ROWS, .context = r, .seek = seek, .next = next, .keep = keep};
}

START_TEST(draw__every_row_is_equally_likely_at_a_bounded_cost)
{
    unsigned seen[ROWS] = {0};
    struct draw_rows rows;
    struct rows r = {0};
    uint8_t crowding = 0;
    double chi_square = 0;
    struct rng rng;

    rng_seed(&rng, 1);
    rows = fill(&r, &spreads[_i], &rng);
    for (int i = 0; i < ROWS * DRAWS_PER_ROW; i++) {
        if (draw_row(&rows, &rng, &crowding) != OK)
            ck_abort_msg("draw %d failed", i);
        seen[r.kept]++;
    }
    for (size_t i = 0; i < ROWS; i++)
        chi_square += ((double)seen[i] - DRAWS_PER_ROW) * ((double)seen[i] - DRAWS_PER_ROW) / DRAWS_PER_ROW;
    ck_assert_double_lt(chi_square, ROWS + 5 * sqrt(2 * ROWS));
    ck_assert_uint_lt(r.steps / ((uint64_t)ROWS * DRAWS_PER_ROW), spreads[_i].steps_max);
}
END_TEST

START_TEST(draw__batches_give_every_row_equally_often)
{
    enum { WANTED = 100 };
    unsigned seen[ROWS] = {0};
    struct draw_rows rows;
    struct rows r = {0};
    uint8_t crowding = 0;
    double chi_square = 0, total = 0;
    struct rng rng;

    rng_seed(&rng, 4);
    rows = fill(&r, &spreads[_i], &rng);
    for (int batch = 0; batch < 4 * ROWS * DRAWS_PER_ROW / WANTED; batch++) {
        memset(r.times_kept, 0, sizeof r.times_kept);
        if (draw_batch(&rows, WANTED, &rng, &crowding) != OK)
            continue;
        for (size_t i = 0; i < ROWS; i++) {
            seen[i] += r.times_kept[i];
            total += r.times_kept[i];
        }
    }
    ck_assert_double_gt(total, (_i == 0 ? 3.9 * DRAWS_PER_ROW : 5.0) * ROWS);
    for (size_t i = 0; i < ROWS; i++)
        chi_square += (seen[i] - total / ROWS) * (seen[i] - total / ROWS) / (total / ROWS);
    ck_assert_double_lt(chi_square, ROWS + 5 * sqrt(2 * ROWS));
}
END_TEST

START_TEST(draw__windows_widen_again_when_the_rows_are_no_longer_crowded)
{
    struct draw_rows rows;
    struct rows r = {0};
    uint8_t crowding = 20;
    struct rng rng;

    rng_seed(&rng, 2);
    rows = fill(&r, &spreads[0], &rng);
    for (int i = 0; i < 1000; i++)
        ck_assert_int_eq(draw_row(&rows, &rng, &crowding), OK);
    ck_assert_uint_le(crowding, 4);
}
END_TEST

START_TEST(draw__missing_rows_are_reported_as_corruption)
{
    const struct spread collide = {7, 1, 7, 1, 2, 0};
    struct draw_rows rows;
    struct rows r = {0};
    uint8_t crowding = 0;
    struct rng rng;

    rng_seed(&rng, 3);
    rows = fill(&r, &collide, &rng);
    rows.count = UINT64_C(1) << 40;
    ck_assert_int_eq(draw_row(&rows, &rng, &crowding), ERR_CORRUPT);
}
END_TEST

int main(void)
{
    TCase *tc = tcase_create("all");

    tcase_add_loop_test(tc, draw__every_row_is_equally_likely_at_a_bounded_cost, 0, sizeof spreads / sizeof *spreads);
    tcase_add_loop_test(tc, draw__batches_give_every_row_equally_often, 0, 2);
    tcase_add_test(tc, draw__windows_widen_again_when_the_rows_are_no_longer_crowded);
    tcase_add_test(tc, draw__missing_rows_are_reported_as_corruption);
    return suite_run("draw", tc);
}
