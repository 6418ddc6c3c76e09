/*
 * geo_search.h - the members of a sorted set of places that lie in a circle, a box or a polygon.
 *
 * The area is covered by a square of the grid and those of its eight neighbours that reach into it, each one range of
 * scores. They are looked at in the order in which Redis does it, so that unsorted results, and those of a search that
 * stops early, are the same. Cost: nine seeks and the members in the squares, about four times those in the area.
 */
#ifndef CAIRN_ENGINE_TYPE_ZSET_GEO_SEARCH_H
#define CAIRN_ENGINE_TYPE_ZSET_GEO_SEARCH_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "engine/set/txn/txn.h"
#include "engine/type/zset/geo.h"

enum geo_shape { GEO_CIRCLE, GEO_BOX, GEO_POLYGON };
enum { GEO_VERTICES_MAX = 65536 }; /* each member near the polygon is tested against every edge */

struct geo_area {
    struct geo_point centre;
    enum geo_shape shape;
    double radius;        /* of a circle */
    double width, height; /* of a box */
    double unit;          /* in which these are given: metres */
    const struct geo_point *vertices; /* of a polygon; borrowed */
    size_t vertex_count;
};

/*
 * The area inside a polygon of at least 3 vertices. As in Valkey, its edges are straight in longitude and latitude and do not cross the
 * 180th meridian. Distances are in metres from the mean of the vertices on the sphere.
 */
struct geo_area geo_polygon(const struct geo_point *vertices, size_t count);

struct geo_found {
    struct geo_point point;
    double distance; /* from the centre, metres */
    double score;
    size_t name_at, name_size, number;
};

/* Zeroed is empty. */
struct geo_result {
    struct geo_found *found; /* they lie in found_bytes */
    size_t count;
    struct buf found_bytes, names;
};
void geo_result_free(struct geo_result *r);

/* Borrowed until the result is freed. */
static inline struct slice geo_result_name(const struct geo_result *r, size_t i)
{
    return slice_of(r->names.data + r->found[i].name_at, r->found[i].name_size);
}

/* Adds what lies in the area to r; enough > 0: stops when so many were found. */
enum err geo_search(struct txn *t, struct obj *o, const struct geo_area *area, uint64_t enough, struct geo_result *r) WARN_UNUSED;

/* Puts the `first` nearest, or farthest, in front, in their order. */
void geo_result_sort(struct geo_result *r, bool farthest, size_t first);

#endif
