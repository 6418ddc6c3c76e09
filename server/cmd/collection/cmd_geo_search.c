/*
 * cmd_geo_search.c - places in a circle, a box or a polygon. What is stored is logged as DEL, ZADD.
 *
 * Words are read in Redis' order: the key's type first, a member that is the centre when its word comes.
 */
#include "engine/type/zset/geo_search.h"
#include "engine/type/zset/zset.h"
#include "server/cmd/collection/cmd_geo.h"
#include "server/cmd/common/args.h"
#include "server/run/command.h"

/* One of the commands. */
struct form {
    size_t key;     /* the word that names the sorted set */
    size_t options; /* the first word of the options */
    bool older;     /* GEORADIUS ...: centre and radius have their places */
    bool by_member;
    bool may_store; /* as an option: STORE, STOREDIST */
    bool stores;    /* GEOSEARCHSTORE */
};

enum with { WITH_DISTANCE = 1, WITH_HASH = 2, WITH_POINT = 4 };

struct query {
    struct geo_area area;
    bool has_centre, from_member, has_shape;
    unsigned with; /* enum with */
    bool any, ordered, farthest;
    int64_t count;        /* 0: all */
    size_t store;         /* the word that names the destination; 0: none */
    bool store_distance;
};

/* ---- Words ---- */

static enum err member_point(struct call *c, struct obj *o, size_t at, struct geo_point *out)
{
    double score;
    enum err e = zset_score(c->txn, o, c->argv[at], &score);

    if (e == ERR_NOT_FOUND)
        return reply_error(c, "ERR could not decode requested zset member");
    TRY(e);
    *out = geo_point_of(score);
    return OK;
}

static enum err radius_parse(struct call *c, size_t at, struct geo_area *out)
{
    if (!arg_double(c, c->argv[at], &out->radius))
        return reply_error(c, "ERR need numeric radius");
    if (out->radius < 0)
        return reply_error(c, "ERR radius cannot be negative");
    out->shape = GEO_CIRCLE;
    return cmd_geo_unit(c, at + 1, &out->unit);
}

static enum err box_parse(struct call *c, size_t at, struct geo_area *out)
{
    if (!arg_double(c, c->argv[at], &out->width))
        return reply_error(c, "ERR need numeric width");
    if (!arg_double(c, c->argv[at + 1], &out->height))
        return reply_error(c, "ERR need numeric height");
    if (out->width < 0 || out->height < 0)
        return reply_error(c, "ERR height or width cannot be negative");
    out->shape = GEO_BOX;
    return cmd_geo_unit(c, at + 2, &out->unit);
}

/* num-vertices longitude latitude ...; the vertices are kept in c->scratch. */
static enum err polygon_parse(struct call *c, size_t at, struct geo_area *out)
{
    int64_t count;

    if (!num_parse_i64(c->argv[at], &count) || count < INT32_MIN || count > INT32_MAX)
        return reply_error(c, "ERR invalid number of vertices");
    if (count < 3 || (size_t)count > (c->argc - at - 1) / 2)
        return reply_error(c, "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
    if (count > GEO_VERTICES_MAX)
        return reply_error(c, "ERR GEOSEARCH BYPOLYGON must have at most %d vertices", GEO_VERTICES_MAX);
    buf_clear(c->scratch);
    for (size_t i = 0; i < (size_t)count; i++) {
        struct geo_point vertex;

        TRY(cmd_geo_point(c, at + 1 + 2 * i, &vertex));
        buf_append(c->scratch, &vertex, sizeof vertex);
    }
    *out = geo_polygon((const struct geo_point *)(const void *)c->scratch->data, (size_t)count);
    return OK;
}

/* The words that only GEOSEARCH and GEOSEARCHSTORE have; *at moves to the last one that was read. */
static enum err area_parse(struct call *c, struct obj *o, size_t *at, struct query *q)
{
    struct slice word = c->argv[*at];
    size_t more = c->argc - *at - 1, i = *at + 1;

    if (keyword_is(word, "BYPOLYGON") && more >= 2 && !q->has_centre && (!q->has_shape || q->area.shape == GEO_POLYGON)) {
        q->has_shape = true;
        TRY(polygon_parse(c, i, &q->area));
        *at += 1 + 2 * q->area.vertex_count;
        return OK;
    }
    if (q->area.shape == GEO_POLYGON)
        return reply_syntax(c);
    if (keyword_is(word, "FROMMEMBER") && more >= 1 && (!q->has_centre || q->from_member)) {
        q->has_centre = q->from_member = true;
        *at += 1;
        return o != NULL ? member_point(c, o, i, &q->area.centre) : OK;
    }
    if (keyword_is(word, "FROMLONLAT") && more >= 2 && !q->from_member) {
        q->has_centre = true;
        *at += 2;
        return cmd_geo_point(c, i, &q->area.centre);
    }
    if (keyword_is(word, "BYRADIUS") && more >= 2 && (!q->has_shape || q->area.shape == GEO_CIRCLE)) {
        q->has_shape = true;
        *at += 2;
        return radius_parse(c, i, &q->area);
    }
    if (keyword_is(word, "BYBOX") && more >= 3 && (!q->has_shape || q->area.shape == GEO_BOX)) {
        q->has_shape = true;
        *at += 3;
        return box_parse(c, i, &q->area);
    }
    return reply_syntax(c);
}

static bool flag_parse(struct slice word, struct query *q)
{
    if (keyword_is(word, "WITHDIST"))
        q->with |= WITH_DISTANCE;
    else if (keyword_is(word, "WITHHASH"))
        q->with |= WITH_HASH;
    else if (keyword_is(word, "WITHCOORD"))
        q->with |= WITH_POINT;
    else if (keyword_is(word, "ANY"))
        q->any = true;
    else if (keyword_is(word, "ASC") || keyword_is(word, "DESC"))
        q->ordered = true, q->farthest = keyword_is(word, "DESC");
    else
        return false;
    return true;
}

static enum err options_parse(struct call *c, const struct form *form, struct obj *o, struct query *q)
{
    for (size_t i = form->options; i < c->argc; i++) {
        struct slice word = c->argv[i];
        bool last = i + 1 == c->argc;

        if (flag_parse(word, q))
            continue;
        if (keyword_is(word, "COUNT") && !last) {
            TRY(arg_i64(c, ++i, &q->count));
            if (q->count <= 0)
                return reply_error(c, "ERR COUNT must be > 0");
        } else if (form->may_store && !last && (keyword_is(word, "STORE") || keyword_is(word, "STOREDIST"))) {
            q->store_distance = keyword_is(word, "STOREDIST");
            q->store = ++i;
        } else if (form->stores && keyword_is(word, "STOREDIST")) {
            q->store_distance = true;
        } else if (form->older) {
            return reply_syntax(c);
        } else {
            TRY(area_parse(c, o, &i, q));
        }
    }
    return OK;
}

/* What the words say together. */
static enum err query_check(struct call *c, const struct form *form, const struct query *q)
{
    struct slice name = c->argv[0];
    int size = (int)(name.size < 128 ? name.size : 128);

    if (q->store != 0 && q->with != 0)
        return reply_error(c, "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                           form->stores ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS");
    if (!form->older && !q->has_centre && q->area.shape != GEO_POLYGON)
        return reply_error(c, "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %.*s", size, (const char *)name.data);
    if (!form->older && !q->has_shape)
        return reply_error(c, "ERR exactly one of BYRADIUS and BYBOX can be specified for %.*s", size, (const char *)name.data);
    if (q->any && q->count == 0)
        return reply_error(c, "ERR the ANY argument requires COUNT argument");
    return OK;
}

/* o NULL: there is no such key. */
static enum err query_parse(struct call *c, const struct form *form, struct obj *o, struct query *q)
{
    if (form->older && !form->by_member)
        TRY(cmd_geo_point(c, 2, &q->area.centre));
    else if (form->older && o != NULL)
        TRY(member_point(c, o, 2, &q->area.centre));
    if (form->older && (o != NULL || !form->by_member))
        TRY(radius_parse(c, form->options - 2, &q->area));
    q->store = form->stores ? 1 : 0;
    TRY(options_parse(c, form, o, q));
    return query_check(c, form, q);
}

/* ---- Results ---- */

static void reply_found(struct call *c, const struct query *q, const struct geo_result *r, size_t count)
{
    (void)reply_array(c, count);
    for (size_t i = 0; i < count; i++) {
        const struct geo_found *f = &r->found[i];

        if (q->with != 0)
            (void)reply_array(c, 1 + (size_t)__builtin_popcount(q->with));
        (void)reply_bulk(c, geo_result_name(r, i));
        if ((q->with & WITH_DISTANCE) != 0)
            (void)cmd_geo_reply_distance(c, f->distance / q->area.unit);
        if ((q->with & WITH_HASH) != 0)
            (void)reply_int(c, (int64_t)f->score);
        if ((q->with & WITH_POINT) != 0)
            (void)cmd_geo_reply_point(c, f->point);
    }
}

static enum err store_found(struct call *c, const struct query *q, const struct geo_result *r, size_t count)
{
    struct element_list pairs = {0};
    enum err e;

    for (size_t i = 0; i < count; i++)
        zset_list_add(&pairs, geo_result_name(r, i), q->store_distance ? r->found[i].distance / q->area.unit : r->found[i].score);
    zset_list_sort(&pairs);
    e = zset_store(c->txn, c->argv[q->store], &pairs);
    element_list_free(&pairs);
    return e == OK ? reply_int(c, (int64_t)count) : e;
}

static enum err search(struct call *c, const struct form *form)
{
    struct geo_result result = {0};
    struct query q = {0};
    struct obj *o = NULL;
    enum err e = txn_read(c->txn, c->argv[form->key], OBJ_ZSET, &o);
    size_t count;

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(query_parse(c, form, o, &q));
    e = o != NULL ? geo_search(c->txn, o, &q.area, q.any ? (uint64_t)q.count : 0, &result) : OK;
    if (e == OK) {
        count = q.count > 0 && (uint64_t)q.count < result.count ? (size_t)q.count : result.count;
        if (q.ordered || (q.count > 0 && !q.any)) /* the nearest so many */
            geo_result_sort(&result, q.farthest, count);
        if (q.store != 0)
            e = store_found(c, &q, &result, count);
        else
            reply_found(c, &q, &result, count);
    }
    geo_result_free(&result);
    return e;
}

/* GEOSEARCH key FROMMEMBER member|FROMLONLAT longitude latitude BYRADIUS radius unit|BYBOX width height unit
 * [ASC|DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 * GEOSEARCH key BYPOLYGON num-vertices longitude latitude [longitude latitude ...] [options] */
static enum err geosearch(struct call *c)
{
    return search(c, &(struct form){.key = 1, .options = 2});
}

static enum err geosearchstore(struct call *c) /* GEOSEARCHSTORE destination source ... [STOREDIST] */
{
    return search(c, &(struct form){.key = 2, .options = 3, .stores = true});
}

static enum err georadius(struct call *c) /* GEORADIUS key longitude latitude radius unit ... [STORE|STOREDIST key] */
{
    return search(c, &(struct form){.key = 1, .options = 6, .older = true, .may_store = true});
}

static enum err georadius_ro(struct call *c)
{
    return search(c, &(struct form){.key = 1, .options = 6, .older = true});
}

static enum err georadiusbymember(struct call *c) /* GEORADIUSBYMEMBER key member radius unit ... */
{
    return search(c, &(struct form){.key = 1, .options = 5, .older = true, .by_member = true, .may_store = true});
}

static enum err georadiusbymember_ro(struct call *c)
{
    return search(c, &(struct form){.key = 1, .options = 5, .older = true, .by_member = true});
}

static const struct command_binding rows[] = {
    {"geosearch", geosearch, ACCESS_ANY},
    {"geosearchstore", geosearchstore, ACCESS_ANY},
    {"georadius", georadius, ACCESS_ANY},
    {"georadius_ro", georadius_ro, ACCESS_ANY},
    {"georadiusbymember", georadiusbymember, ACCESS_ANY},
    {"georadiusbymember_ro", georadiusbymember_ro, ACCESS_ANY},
};
const struct command_table cmd_geo_search_table = COMMAND_TABLE(rows);
