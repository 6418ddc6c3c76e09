/*
 * cmd_geo.h - GEOADD, GEOPOS, GEODIST, GEOHASH; and what they share with the searches (cmd_geo_search.c).
 */
#ifndef CAIRN_SERVER_CMD_COLLECTION_CMD_GEO_H
#define CAIRN_SERVER_CMD_COLLECTION_CMD_GEO_H

#include "base/err.h"
#include "engine/type/zset/geo.h"
#include "server/run/command.h"

struct call;

/* Longitude and latitude from words at and at + 1. */
enum err cmd_geo_point(struct call *c, size_t at, struct geo_point *out) WARN_UNUSED;
/* M, KM, FT, MI: its metres. */
enum err cmd_geo_unit(struct call *c, size_t at, double *out) WARN_UNUSED;

enum err cmd_geo_reply_point(struct call *c, struct geo_point p);
enum err cmd_geo_reply_distance(struct call *c, double distance);

#endif
