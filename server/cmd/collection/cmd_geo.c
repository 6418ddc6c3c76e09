/*
 * cmd_geo.c - places as members of a sorted set: adding, reading. They log themselves.
 */
#include "server/cmd/collection/cmd_geo.h"

#include <math.h>
#include <stdio.h>

#include "engine/type/zset/zset.h"
#include "server/cmd/collection/cmd_zset.h"
#include "server/cmd/common/args.h"

/* ---- Words and replies ---- */

enum err cmd_geo_point(struct call *c, size_t at, struct geo_point *out)
{
    if (!arg_double(c, c->argv[at], &out->longitude) || !arg_double(c, c->argv[at + 1], &out->latitude))
        return ERR_NOT_FLOAT;
    if (!geo_valid(*out))
        return reply_error(c, "ERR invalid longitude,latitude pair %f,%f", out->longitude, out->latitude);
    return OK;
}

enum err cmd_geo_unit(struct call *c, size_t at, double *out)
{
    static const struct {
        const char *name;
        double metres;
    } units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};

    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (keyword_is(c->argv[at], units[i].name)) {
            *out = units[i].metres;
            return OK;
        }
    return reply_error(c, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

enum err cmd_geo_reply_point(struct call *c, struct geo_point p)
{
    (void)reply_array(c, 2);
    (void)reply_long_double(c, p.longitude);
    return reply_long_double(c, p.latitude);
}

/* Rounded after the multiplication, as Redis does it: "%.4f" differs at times. */
enum err cmd_geo_reply_distance(struct call *c, double distance)
{
    long long parts = llrint(distance * 10000);
    char text[NUM_TEXT_MAX];

    return reply_bulk(c, slice_of(text, (size_t)snprintf(text, sizeof text, "%lld.%04lld", parts / 10000, parts % 10000)));
}

/* ---- Commands ---- */

static enum err geoadd(struct call *c) /* GEOADD key [NX|XX] [CH] longitude latitude member [...] */
{
    struct cmd_zset_pairs pairs = {.step = 3};
    double *scores;
    size_t at = 2;

    for (; at < c->argc; at++) {
        if (keyword_is(c->argv[at], "NX"))
            pairs.conditions |= ZSET_IF_ABSENT;
        else if (keyword_is(c->argv[at], "XX"))
            pairs.conditions |= ZSET_IF_PRESENT;
        else if (keyword_is(c->argv[at], "CH"))
            pairs.changed = true;
        else
            break;
    }
    if (at == c->argc || (c->argc - at) % 3 != 0 || pairs.conditions == (ZSET_IF_ABSENT | ZSET_IF_PRESENT))
        return reply_syntax(c);
    pairs.count = (c->argc - at) / 3;
    pairs.members = c->argv + at + 2;
    pairs.scores = scores = (double *)(void *)buf_reserve(c->scratch, pairs.count * sizeof *scores);
    for (size_t i = 0; i < pairs.count; i++) {
        struct geo_point p;

        TRY(cmd_geo_point(c, at + 3 * i, &p));
        scores[i] = (double)geo_score(p);
    }
    return cmd_zset_add(c, &pairs);
}

typedef enum err reply_place(struct call *c, struct geo_point p);

/* For each member its place as `reply` writes it; `none` for those that are not there. */
static enum err each_place(struct call *c, reply_place *reply, enum err (*none)(struct call *c))
{
    size_t mark = reply_mark(c);
    struct obj *o = NULL;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_ZSET, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    (void)reply_array(c, c->argc - 2);
    for (size_t i = 2; i < c->argc; i++) {
        double score = 0;

        e = o != NULL ? zset_score(c->txn, o, c->argv[i], &score) : ERR_NOT_FOUND;
        if (e == OK)
            (void)reply(c, geo_point_of(score));
        else if (e == ERR_NOT_FOUND)
            (void)none(c);
        else
            return reply_take_back(c, mark, e);
    }
    return OK;
}

static enum err geopos(struct call *c) /* GEOPOS key [member ...] */
{
    return each_place(c, cmd_geo_reply_point, reply_null_array);
}

static enum err reply_hash(struct call *c, struct geo_point p)
{
    char text[GEO_HASH_TEXT];

    geo_hash_text(p, text);
    return reply_bulk(c, slice_of(text, sizeof text));
}

static enum err geohash(struct call *c) /* GEOHASH key [member ...] */
{
    return each_place(c, reply_hash, reply_null);
}

static enum err geodist(struct call *c) /* GEODIST key member1 member2 [M|KM|FT|MI] */
{
    double unit = 1, one, two;
    struct obj *o;
    enum err e;

    if (c->argc > 5)
        return reply_syntax(c);
    if (c->argc == 5)
        TRY(cmd_geo_unit(c, 4, &unit));
    e = txn_read(c->txn, c->argv[1], OBJ_ZSET, &o);
    if (e == OK)
        e = zset_score(c->txn, o, c->argv[2], &one);
    if (e == OK)
        e = zset_score(c->txn, o, c->argv[3], &two);
    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    return cmd_geo_reply_distance(c, geo_distance(geo_point_of(one), geo_point_of(two)) / unit);
}

static const struct command_binding rows[] = {
    {"geoadd", geoadd, ACCESS_ANY},
    {"geodist", geodist, ACCESS_ANY},
    {"geohash", geohash, ACCESS_ANY},
    {"geopos", geopos, ACCESS_ANY},
};
const struct command_table cmd_geo_table = COMMAND_TABLE(rows);
