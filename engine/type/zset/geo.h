/*
 * geo.h - places on the earth as scores of a sorted set, as Redis makes them.
 *
 * Longitude and latitude are each cut into 2^26 parts; their numbers' bits, latitude's first, alternate in a number of 52
 * bits. So members near each other mostly have scores near each other, and a square of the grid is one range of scores:
 * geo_search.h. Numbers are computed in the same order as in Redis, because clients compare the texts.
 */
#ifndef CAIRN_ENGINE_TYPE_ZSET_GEO_H
#define CAIRN_ENGINE_TYPE_ZSET_GEO_H

#include <stdint.h>

#define GEO_LONGITUDE_MAX 180.0
#define GEO_LATITUDE_MAX 85.05112878 /* of the Mercator square */
#define GEO_EARTH_RADIUS 6372797.560856 /* metres */

enum { GEO_STEPS_MAX = 26, GEO_HASH_TEXT = 11 };

struct geo_point {
    double longitude, latitude; /* degrees */
};

/* A square of the grid that halves each side `steps` times. */
struct geo_square {
    uint32_t longitude, latitude; /* its numbers, from the west and from the south */
    unsigned steps;
};

/* Whether a score can be made of it. */
bool geo_valid(struct geo_point p);

uint64_t geo_score(struct geo_point p);
struct geo_point geo_point_of(double score); /* any score: what Redis makes of it */

struct geo_square geo_square_at(struct geo_point p, unsigned steps);
void geo_square_corners(struct geo_square s, struct geo_point *south_west, struct geo_point *north_east);

/* The scores in a square: from *low to below *high. */
void geo_square_scores(struct geo_square s, uint64_t *low, uint64_t *high);

/* Metres. */
double geo_distance(struct geo_point a, struct geo_point b);
double geo_distance_north(double latitude_a, double latitude_b); /* on a meridian */

/* The standard geohash: 10 characters, and a 0. */
void geo_hash_text(struct geo_point p, char out[GEO_HASH_TEXT]);

#endif
