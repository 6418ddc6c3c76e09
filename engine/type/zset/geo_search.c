/*
 * geo_search.c - which squares cover an area, and what of them lies in it.
 */
#include "engine/type/zset/geo_search.h"

#include <math.h>
#include <stdlib.h>

#include "engine/set/txn/bounds.h"
#include "engine/type/common/element_list.h"
#include "engine/type/zset/zset_range.h"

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

struct geo_area geo_polygon(const struct geo_point *vertices, size_t count)
{
    double x = 0, y = 0, z = 0;

    for (size_t i = 0; i < count; i++) {
        double longitude = vertices[i].longitude * (M_PI / 180.0), latitude = vertices[i].latitude * (M_PI / 180.0);

        x += cos(latitude) * cos(longitude);
        y += cos(latitude) * sin(longitude);
        z += sin(latitude);
    }
    return (struct geo_area){.centre = {degrees(atan2(y, x)), degrees(atan2(z, sqrt(x * x + y * y)))}, .shape = GEO_POLYGON, .unit = 1,
                             .vertices = vertices, .vertex_count = count};
}

static struct bounds polygon_bounds(const struct geo_area *a)
{
    struct bounds b = {a->vertices[0], a->vertices[0]};

    for (const struct geo_point *v = a->vertices; v < a->vertices + a->vertex_count; v++) {
        b.low = (struct geo_point){fmin(b.low.longitude, v->longitude), fmin(b.low.latitude, v->latitude)};
        b.high = (struct geo_point){fmax(b.high.longitude, v->longitude), fmax(b.high.latitude, v->latitude)};
    }
    return b;
}

/* About the smallest box that has a circle or a box. Its sides are where a degree of longitude is shortest. */
static struct bounds bounds_of(const struct geo_area *a)
{
    bool box = a->shape == GEO_BOX;
    double height = a->unit * (box ? a->height / 2 : a->radius), width = a->unit * (box ? a->width / 2 : a->radius);
    double north = degrees(height / GEO_EARTH_RADIUS), nearer_pole = a->centre.latitude < 0 ? a->centre.latitude - north
                                                                                            : a->centre.latitude + north;
    double east = degrees(width / GEO_EARTH_RADIUS / cos(nearer_pole * (M_PI / 180.0)));

    return (struct bounds){{a->centre.longitude - east, a->centre.latitude - north},
                           {a->centre.longitude + east, a->centre.latitude + north}};
}

/* Metres from the centre to the farthest corner, or to the circle. */
static double reach_of(const struct geo_area *a, const struct bounds *b)
{
    const struct geo_point north_west = {b->low.longitude, b->high.latitude}, south_east = {b->high.longitude, b->low.latitude};
    double x = a->width / 2, y = a->height / 2;

    if (a->shape != GEO_POLYGON)
        return (a->shape == GEO_BOX ? sqrt(x * x + y * y) : a->radius) * a->unit;
    return fmax(fmax(geo_distance(a->centre, b->low), geo_distance(a->centre, b->high)),
                fmax(geo_distance(a->centre, north_west), geo_distance(a->centre, south_east)));
}

/* How often the earth is halved, so that a square is still about as large as the area. */
static unsigned steps_for(const struct geo_area *a, const struct bounds *b)
{
    const double half_equator = 20037726.37;
    double metres = reach_of(a, b), latitude = fabs(a->centre.latitude);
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

/* The centre of a wide polygon can lie on the edge of the grid, or nearer to a pole than the grid reaches. */
static struct geo_point inside_grid(struct geo_point p)
{
    const double margin = 1e-9;

    return (struct geo_point){fmin(p.longitude, GEO_LONGITUDE_MAX - margin),
                              fmax(-GEO_LATITUDE_MAX, fmin(p.latitude, GEO_LATITUDE_MAX - margin))};
}

/* Whether the point lies in the square or in one of its neighbours. */
static bool adjoins(struct geo_square s, struct geo_point p)
{
    struct geo_square of_point = geo_square_at(inside_grid(p), s.steps);

    return llabs((int64_t)of_point.longitude - s.longitude) <= 1 && llabs((int64_t)of_point.latitude - s.latitude) <= 1;
}

static size_t squares_of(const struct geo_area *a, struct geo_square out[SQUARES])
{
    struct bounds b = a->shape == GEO_POLYGON ? polygon_bounds(a) : bounds_of(a);
    struct geo_point centre = a->shape == GEO_POLYGON ? inside_grid(a->centre) : a->centre;
    unsigned steps = steps_for(a, &b);
    struct geo_square middle = geo_square_at(centre, steps);
    struct geo_point low, high;
    size_t count = 0;

    if (steps > 1 && !covers(middle, &b))
        middle = geo_square_at(centre, --steps);
    while (a->shape == GEO_POLYGON && steps > 1 && !(adjoins(middle, b.low) && adjoins(middle, b.high))) /* a very wide polygon */
        middle = geo_square_at(centre, --steps);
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
    buf_free(&r->found_bytes);
    buf_free(&r->names);
    *r = (struct geo_result){0};
}

static void add(struct geo_result *r, struct slice name, struct geo_found found)
{
    found.name_at = r->names.size;
    found.name_size = name.size;
    found.number = r->count;
    buf_append_slice(&r->names, name);
    buf_append(&r->found_bytes, &found, sizeof found);
    r->found = (struct geo_found *)(void *)r->found_bytes.data;
    r->count++;
}

/* The even-odd rule: a line from the point to the east crosses an odd number of edges. */
static bool polygon_has(const struct geo_area *a, struct geo_point p)
{
    struct geo_point from = a->vertices[a->vertex_count - 1];
    bool inside = false;

    for (size_t i = 0; i < a->vertex_count; from = a->vertices[i++]) {
        struct geo_point to = a->vertices[i];

        if ((to.latitude > p.latitude) != (from.latitude > p.latitude))
            inside ^= p.longitude <
                      (from.longitude - to.longitude) * (p.latitude - to.latitude) / (from.latitude - to.latitude) + to.longitude;
    }
    return inside;
}

static bool lies_in(const struct geo_area *a, struct geo_point p, double *distance)
{
    if (a->shape == GEO_POLYGON) {
        if (!polygon_has(a, p))
            return false;
    } else if (a->shape == GEO_BOX) {
        const struct geo_point east = {a->centre.longitude, p.latitude};

        if (geo_distance_north(p.latitude, a->centre.latitude) > a->height * a->unit / 2 ||
            geo_distance(p, east) > a->width * a->unit / 2)
            return false;
    } else if (geo_distance_north(p.latitude, a->centre.latitude) > a->radius * a->unit + 1) {
        return false; /* without trigonometry; the metre is for its rounding */
    }
    *distance = geo_distance(a->centre, p);
    return a->shape != GEO_CIRCLE || *distance <= a->radius * a->unit;
}

static enum err check_room(struct txn *t, const struct geo_result *r)
{
    TRY(txn_buffer_check(t, &r->found_bytes));
    TRY(txn_buffer_check(t, &r->names));
    return txn_permit(t, r->found_bytes.size + r->names.size);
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
    while ((e = zset_range_next(&w)) == OK && (e = check_room(t, r)) == OK) {
        struct geo_found found = {.point = geo_point_of(w.walk.score), .score = w.walk.score};

        if (lies_in(a, found.point, &found.distance))
            add(r, w.walk.member, found);
        if (enough > 0 && r->count >= enough)
            break;
    }
    zset_range_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* With squares of a quarter of the earth, neighbours on opposite sides are the same square. */
static bool is_repeated(const struct geo_square *squares, size_t at)
{
    for (size_t i = 0; i < at; i++)
        if (squares[i].longitude == squares[at].longitude && squares[i].latitude == squares[at].latitude)
            return true;
    return false;
}

enum err geo_search(struct txn *t, struct obj *o, const struct geo_area *area, uint64_t enough, struct geo_result *r)
{
    struct geo_square squares[SQUARES];
    size_t count = squares_of(area, squares);

    for (size_t i = 0; i < count && (enough == 0 || r->count < enough); i++)
        if (area->shape != GEO_POLYGON || !is_repeated(squares, i))
            TRY(search_square(t, o, squares[i], area, enough, r));
    return OK;
}

/* ---- Order ---- */

enum { HEAP_MAX = 10000 }; /* so many are selected in place, also from a result on disk */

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

static int by_distance(const struct element_pair *a, const struct element_pair *b, const void *farthest)
{
    struct geo_found x, y;

    memcpy(&x, a->value.data, sizeof x);
    memcpy(&y, b->value.data, sizeof y);
    return *(const bool *)farthest ? farther(&x, &y) : nearer(&x, &y);
}

/* A result on disk is rewritten in order by the external sort of element lists. */
static void sort_spooled(struct geo_result *r, bool farthest)
{
    struct element_list list = {0};

    for (size_t i = 0; i < r->count; i++)
        element_list_add(&list, geo_result_name(r, i), slice_of(&r->found[i], sizeof *r->found));
    geo_result_free(r);
    element_list_sort(&list, by_distance, &farthest);
    for (size_t i = 0; i < list.count; i++) {
        struct geo_found found;

        memcpy(&found, element_list_value(&list, i).data, sizeof found);
        add(r, element_list_name(&list, i), found);
    }
    element_list_free(&list);
}

void geo_result_sort(struct geo_result *r, bool farthest, size_t first)
{
    int (*order)(const void *, const void *) = farthest ? farther : nearer;

    if (first > r->count)
        first = r->count;
    if (first == 0)
        return;
    if (first > HEAP_MAX && (buf_is_spooled(&r->found_bytes) || buf_is_spooled(&r->names))) {
        sort_spooled(r, farthest);
        return;
    }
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
