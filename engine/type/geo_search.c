/*
 * geo_search.c - which squares cover an area, and what of them lies in it.
 */
#include "engine/type/geo_search.h"

#include <math.h>
#include <stdlib.h>

#include "base/check.h"
#include "engine/type/zset.h"
#include "engine/type/zset_range.h"

enum { SQUARES = 9 };

/* ---- Squares ---- */

/* The order of the search. */
static const struct direction {
    int east, north;
} directions[SQUARES] = {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};

struct bounds {
    struct geo_point low, high;
};

static double degrees(double radians)
{
    return radians / (M_PI / 180.0);
}

/* About the smallest box that has the area. Its sides are where a degree of longitude is shortest. */
static struct bounds bounds_of(const struct geo_area *a)
{
    double height = a->unit * (a->box ? a->height / 2 : a->radius), width = a->unit * (a->box ? a->width / 2 : a->radius);
    double north = degrees(height / GEO_EARTH_RADIUS), nearer_pole = a->centre.latitude < 0 ? a->centre.latitude - north
                                                                                            : a->centre.latitude + north;
    double east = degrees(width / GEO_EARTH_RADIUS / cos(nearer_pole * (M_PI / 180.0)));

    return (struct bounds){{a->centre.longitude - east, a->centre.latitude - north},
                           {a->centre.longitude + east, a->centre.latitude + north}};
}

/* How often the earth is halved, so that a square is still about as large as the area. */
static unsigned steps_for(const struct geo_area *a)
{
    const double half_equator = 20037726.37;
    double x = a->width / 2, y = a->height / 2, metres = (a->box ? sqrt(x * x + y * y) : a->radius) * a->unit;
    double latitude = fabs(a->centre.latitude);
    int steps = 1;

    if (metres == 0)
        return GEO_STEPS_MAX;
    while (metres < half_equator) {
        metres *= 2;
        steps++;
    }
    steps -= 2 + (latitude > 66) + (latitude > 80); /* near the poles degrees are shorter */
    return steps < 1 ? 1 : steps > GEO_STEPS_MAX ? GEO_STEPS_MAX : (unsigned)steps;
}

/* Behind the edge of the earth it goes on at the other side. */
static struct geo_square neighbour(struct geo_square s, struct direction d)
{
    uint32_t last = ((uint32_t)1 << s.steps) - 1;

    if (d.east != 0)
        s.longitude = (s.longitude + (uint32_t)d.east) & last;
    if (d.north != 0)
        s.latitude = (s.latitude + (uint32_t)d.north) & last;
    return s;
}

/* Whether the square and its neighbours reach as far as the area. */
static bool covers(struct geo_square s, const struct bounds *b)
{
    struct geo_point low, high;

    geo_square_corners(neighbour(s, (struct direction){0, 1}), &low, &high);
    if (high.latitude < b->high.latitude)
        return false;
    geo_square_corners(neighbour(s, (struct direction){0, -1}), &low, &high);
    if (low.latitude > b->low.latitude)
        return false;
    geo_square_corners(neighbour(s, (struct direction){1, 0}), &low, &high);
    if (high.longitude < b->high.longitude)
        return false;
    geo_square_corners(neighbour(s, (struct direction){-1, 0}), &low, &high);
    return low.longitude <= b->low.longitude;
}

static size_t squares_of(const struct geo_area *a, struct geo_square out[SQUARES])
{
    struct bounds b = bounds_of(a);
    unsigned steps = steps_for(a);
    struct geo_square middle = geo_square_at(a->centre, steps);
    struct geo_point low, high;
    size_t count = 0;

    if (steps > 1 && !covers(middle, &b))
        middle = geo_square_at(a->centre, --steps);
    geo_square_corners(middle, &low, &high);
    for (size_t i = 0; i < SQUARES; i++) {
        struct direction d = directions[i];
        struct geo_square s = neighbour(middle, d);

        if (steps >= 2 && ((d.north < 0 && low.latitude < b.low.latitude) || (d.north > 0 && high.latitude > b.high.latitude) ||
                           (d.east < 0 && low.longitude < b.low.longitude) || (d.east > 0 && high.longitude > b.high.longitude)))
            continue; /* the area ends before it */
        /* Of a quarter of the earth two neighbours are the same. */
        if (count > 1 && s.longitude == out[count - 1].longitude && s.latitude == out[count - 1].latitude)
            continue;
        out[count++] = s;
    }
    return count;
}

/* ---- Members ---- */

void geo_result_free(struct geo_result *r)
{
    free(r->found);
    buf_free(&r->names);
    *r = (struct geo_result){0};
}

static void add(struct geo_result *r, struct slice name, struct geo_found found)
{
    if (r->count == r->capacity) {
        r->capacity = r->capacity == 0 ? 16 : 2 * r->capacity;
        r->found = realloc(r->found, r->capacity * sizeof *r->found);
        check(r->found != NULL);
    }
    found.name_at = r->names.size;
    found.name_size = name.size;
    found.number = r->count;
    buf_append_slice(&r->names, name);
    r->found[r->count++] = found;
}

static bool lies_in(const struct geo_area *a, struct geo_point p, double *distance)
{
    if (a->box) {
        const struct geo_point east = {a->centre.longitude, p.latitude};

        if (geo_distance_north(p.latitude, a->centre.latitude) > a->height * a->unit / 2 ||
            geo_distance(p, east) > a->width * a->unit / 2)
            return false;
    } else if (geo_distance_north(p.latitude, a->centre.latitude) > a->radius * a->unit + 1) {
        return false; /* without trigonometry; the metre is for its rounding */
    }
    *distance = geo_distance(a->centre, p);
    return a->box || *distance <= a->radius * a->unit;
}

static enum err search_square(struct txn *t, struct obj *o, struct geo_square s, const struct geo_area *a, uint64_t enough,
                              struct geo_result *r)
{
    struct zset_range range = {.by = ZSET_BY_SCORE, .max_exclusive = true, .limit = -1};
    struct zset_range_walk w;
    uint64_t low, high;
    enum err e;

    geo_square_scores(s, &low, &high);
    range.min = (double)low;
    range.max = (double)high;
    TRY(zset_range_begin(t, o, &range, &w));
    while ((e = zset_range_next(&w)) == OK) {
        struct geo_found found = {.point = geo_point_of(w.walk.score), .score = w.walk.score};

        if (lies_in(a, found.point, &found.distance))
            add(r, w.walk.member, found);
        if (enough > 0 && r->count >= enough)
            break;
    }
    zset_range_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err geo_search(struct txn *t, struct obj *o, const struct geo_area *area, uint64_t enough, struct geo_result *r)
{
    struct geo_square squares[SQUARES];
    size_t count = squares_of(area, squares);

    for (size_t i = 0; i < count && (enough == 0 || r->count < enough); i++)
        TRY(search_square(t, o, squares[i], area, enough, r));
    return OK;
}

/* ---- Order ---- */

/* Of equal distance comes first what was found first. */
static int nearer(const void *left, const void *right)
{
    const struct geo_found *a = left, *b = right;

    if (a->distance != b->distance)
        return a->distance < b->distance ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

static int farther(const void *left, const void *right)
{
    const struct geo_found *a = left, *b = right;

    if (a->distance != b->distance)
        return a->distance > b->distance ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

/* found[0 .. count - 1] is a heap whose first element comes last of all, but for the one at `at`. */
static void sift(struct geo_found *found, size_t count, size_t at, int (*order)(const void *, const void *))
{
    struct geo_found moved = found[at];

    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && order(&found[child + 1], &found[child]) > 0)
            child++;
        if (order(&moved, &found[child]) >= 0)
            break;
        found[at] = found[child];
    }
    found[at] = moved;
}

void geo_result_sort(struct geo_result *r, bool farthest, size_t first)
{
    int (*order)(const void *, const void *) = farthest ? farther : nearer;

    if (first > r->count)
        first = r->count;
    if (first == 0)
        return;
    if (first < r->count) { /* a few of many: the best so far are a heap */
        for (size_t i = first / 2; i-- > 0;)
            sift(r->found, first, i, order);
        for (size_t i = first; i < r->count; i++) {
            struct geo_found other = r->found[i];

            if (order(&other, &r->found[0]) >= 0)
                continue;
            r->found[i] = r->found[0];
            r->found[0] = other;
            sift(r->found, first, 0, order);
        }
    }
    qsort(r->found, first, sizeof *r->found, order);
}
