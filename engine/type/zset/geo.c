/*
 * geo.c - coordinates, scores, distances.
 */
#include "engine/type/zset/geo.h"

#include <math.h>

/* ---- Bits that alternate ---- */

/* The lower 32 bits, with a zero in front of each. */
static uint64_t spread(uint32_t bits)
{
    uint64_t x = bits;

    x = (x | x << 16) & 0x0000ffff0000ffff;
    x = (x | x << 8) & 0x00ff00ff00ff00ff;
    x = (x | x << 4) & 0x0f0f0f0f0f0f0f0f;
    x = (x | x << 2) & 0x3333333333333333;
    return (x | x << 1) & 0x5555555555555555;
}

static uint32_t gather(uint64_t x)
{
    x &= 0x5555555555555555;
    x = (x | x >> 1) & 0x3333333333333333;
    x = (x | x >> 2) & 0x0f0f0f0f0f0f0f0f;
    x = (x | x >> 4) & 0x00ff00ff00ff00ff;
    x = (x | x >> 8) & 0x0000ffff0000ffff;
    return (uint32_t)(x | x >> 16);
}

static uint64_t square_bits(struct geo_square s)
{
    return spread(s.latitude) | spread(s.longitude) << 1;
}

/* ---- Squares ---- */

static uint32_t part_of(double value, double most, unsigned steps)
{
    return (uint32_t)((value + most) / (most + most) * (double)((uint64_t)1 << steps));
}

static double edge(uint32_t part, double most, unsigned steps)
{
    return -most + part * 1.0 / (double)((uint64_t)1 << steps) * (most + most);
}

bool geo_valid(struct geo_point p)
{
    return p.longitude >= -GEO_LONGITUDE_MAX && p.longitude <= GEO_LONGITUDE_MAX && p.latitude >= -GEO_LATITUDE_MAX &&
           p.latitude <= GEO_LATITUDE_MAX;
}

struct geo_square geo_square_at(struct geo_point p, unsigned steps)
{
    return (struct geo_square){.longitude = part_of(p.longitude, GEO_LONGITUDE_MAX, steps),
                               .latitude = part_of(p.latitude, GEO_LATITUDE_MAX, steps),
                               .steps = steps};
}

void geo_square_corners(struct geo_square s, struct geo_point *south_west, struct geo_point *north_east)
{
    *south_west = (struct geo_point){edge(s.longitude, GEO_LONGITUDE_MAX, s.steps), edge(s.latitude, GEO_LATITUDE_MAX, s.steps)};
    *north_east = (struct geo_point){edge(s.longitude + 1, GEO_LONGITUDE_MAX, s.steps),
                                     edge(s.latitude + 1, GEO_LATITUDE_MAX, s.steps)};
}

void geo_square_scores(struct geo_square s, uint64_t *low, uint64_t *high)
{
    unsigned shift = 2 * (GEO_STEPS_MAX - s.steps);

    *low = square_bits(s) << shift;
    *high = (square_bits(s) + 1) << shift;
}

/* ---- Scores ---- */

uint64_t geo_score(struct geo_point p)
{
    return square_bits(geo_square_at(p, GEO_STEPS_MAX));
}

/* Scores that ZADD gave may be anything. Redis casts them, and this is what processors make of what does not fit. */
static uint64_t score_bits(double score)
{
    if (score >= 0x1p64)
        return 0;
    if (score >= 0)
        return (uint64_t)score;
    return score > -0x1p63 ? (uint64_t)(int64_t)score : (uint64_t)1 << 63;
}

static double middle(double low, double high, double most)
{
    double value = (low + high) / 2;

    return value > most ? most : value < -most ? -most : value;
}

struct geo_point geo_point_of(double score)
{
    uint64_t bits = score_bits(score);
    const struct geo_square s = {.longitude = gather(bits >> 1), .latitude = gather(bits), .steps = GEO_STEPS_MAX};
    struct geo_point low, high;

    geo_square_corners(s, &low, &high);
    return (struct geo_point){middle(low.longitude, high.longitude, GEO_LONGITUDE_MAX),
                              middle(low.latitude, high.latitude, GEO_LATITUDE_MAX)};
}

/* ---- Distances ---- */

static double radians(double degrees)
{
    return degrees * (M_PI / 180.0);
}

double geo_distance_north(double latitude_a, double latitude_b)
{
    return GEO_EARTH_RADIUS * fabs(radians(latitude_b) - radians(latitude_a));
}

double geo_distance(struct geo_point a, struct geo_point b)
{
    double v = sin((radians(b.longitude) - radians(a.longitude)) / 2), u, north_a, north_b, chord;

    if (v == 0)
        return geo_distance_north(a.latitude, b.latitude);
    north_a = radians(a.latitude);
    north_b = radians(b.latitude);
    u = sin((north_b - north_a) / 2);
    chord = u * u + cos(north_a) * cos(north_b) * v * v;
    return 2.0 * GEO_EARTH_RADIUS * asin(sqrt(chord < 1 ? chord : 1)); /* opposite places: rounded, it may be more than 1 */
}

/* ---- Texts ---- */

void geo_hash_text(struct geo_point p, char out[GEO_HASH_TEXT])
{
    static const char alphabet[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    /* The standard's grid reaches to the poles. */
    const struct geo_square s = {.longitude = part_of(p.longitude, 180, GEO_STEPS_MAX),
                                 .latitude = part_of(p.latitude, 90, GEO_STEPS_MAX)};
    uint64_t bits = square_bits(s);

    for (int i = 0; i < GEO_HASH_TEXT - 1; i++)
        out[i] = alphabet[bits >> (52 - 5 * (i + 1)) & 31];
    out[GEO_HASH_TEXT - 1] = '0';
}
