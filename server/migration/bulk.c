/*
 * bulk.c - a part of a view as a frame, and a frame into empty slots.
 */
#include "server/migration/bulk.h"

#include "base/num.h"
#include "cluster/routing.h"
#include "engine/set/copy/range.h"
#include "engine/set/copy/view.h"
#include "engine/set/set.h"
#include "server/cluster/cluster_service.h"
#include "server/migration/move_priv.h"
#include "server/migration/move_rows.h"
#include "server/node/node.h"
#include "server/run/call.h"

enum {
    WANTED_BYTES = 4 << 20,     /* a frame ends with the slot that reaches it */
    FRAME_BYTES_MAX = 32 << 20, /* a slot that alone has more does not travel as one */
    NAMES_MAX = 10000,
};

static enum err database_parse(struct call *c, unsigned *out)
{
    int64_t db;

    if (!num_parse_i64(c->argv[2], &db))
        return ERR_NOT_INTEGER;
    if (db < 0 || db >= node_databases(c->node) || (db > 0 && node_is_cluster(c->node)))
        return reply_error(c, "ERR DB index is out of range");
    *out = (unsigned)db;
    return OK;
}

/* ---- Out ---- */

struct part {
    struct buf frame, names; /* names: size (4 bytes) and text of each */
    uint32_t rows, large;
    int64_t next, alone;
};

static void part_add(struct part *p, const struct set_view_key *key)
{
    uint32_t size = (uint32_t)key->name.size;

    if (move_rows_suits(key)) {
        move_rows_add(&p->frame, key->row, key->record);
        p->rows++;
        return;
    }
    buf_append(&p->names, &size, sizeof size);
    buf_append_slice(&p->names, key->name);
    p->large++;
}

/* The part without the slot that did not fit. */
static void part_end_before(struct part *p, const struct part *before, slot_t slot)
{
    p->frame.size = before->frame.size;
    p->names.size = before->names.size;
    p->rows = before->rows;
    p->large = before->large;
    p->next = slot;
    if (p->rows > 0 || p->large > 0)
        return;
    p->alone = slot;
    p->next = slot + 1;
}

static enum err part_fill(struct part *p, struct set_view *view, unsigned db, slot_t first, slot_t last)
{
    struct part before = *p; /* where the present slot begins; its buffers are not used */
    struct set_view_key key;
    slot_t slot = first;
    enum err e;

    p->next = last + 1;
    if (!set_view_size(view, db, NULL, NULL))
        return OK;
    set_view_seek(view, db, first, last);
    while ((e = set_view_next(view, &key)) == OK) {
        if (key.slot != slot && p->frame.size >= WANTED_BYTES) {
            p->next = key.slot;
            return OK;
        }
        if (key.slot != slot)
            before = *p;
        slot = key.slot;
        part_add(p, &key);
        if (p->frame.size > FRAME_BYTES_MAX || p->large > NAMES_MAX) {
            part_end_before(p, &before, slot);
            return OK;
        }
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

static void part_reply(struct call *c, struct part *p)
{
    struct slice rest = buf_slice(&p->names);

    if (p->rows > 0)
        move_rows_end(&p->frame, p->rows);
    (void)reply_array(c, 5);
    (void)reply_int(c, p->next);
    (void)reply_int(c, p->alone);
    (void)reply_int(c, p->rows);
    (void)reply_bulk(c, p->rows > 0 ? buf_slice(&p->frame) : (struct slice){0});
    (void)reply_array(c, p->large);
    while (rest.size > 0) {
        uint32_t size;

        memcpy(&size, rest.data, sizeof size);
        (void)reply_bulk(c, slice_of(rest.data + sizeof size, size));
        rest = slice_of(rest.data + sizeof size + size, rest.size - sizeof size - size);
    }
}

enum err bulk_slots(struct call *c)
{
    struct part p = {.alone = -1};
    struct set_view *view = NULL;
    int64_t first, last;
    unsigned db;
    enum err e;

    TRY(database_parse(c, &db));
    if (!num_parse_i64(c->argv[3], &first) || !num_parse_i64(c->argv[4], &last))
        return ERR_NOT_INTEGER;
    if (first < 0 || last >= SLOTS || first > last)
        return reply_error(c, "ERR Invalid slot range");
    move_rows_begin(&p.frame);
    e = set_view_open(node_set(c->node), &view);
    if (e == OK)
        e = part_fill(&p, view, db, (slot_t)first, (slot_t)last);
    set_view_close(view);
    if (e == OK)
        part_reply(c, &p);
    buf_free(&p.frame);
    buf_free(&p.names);
    return e;
}

/* ---- In ---- */

struct load {
    struct node *node;
    struct landing *landing;
    uint8_t slots[SLOTS / 8];
    bool asked, refused;
};

static bool is_mine(const struct cluster_map *map, slot_t slot)
{
    const struct routing_request request = {.slot = slot, .write = true};
    uint16_t node;

    return routing_decide(map, &request, &node) == ROUTING_SERVE;
}

/* All slots are locked when this is asked first: then its answer holds. */
static bool must_not(void *context)
{
    struct load *l = context;
    struct cluster_service *service = node_cluster(l->node);
    const struct cluster_migration *migration = service != NULL ? cluster_service_migration(service) : NULL;
    const struct cluster_map *map;

    if (l->asked)
        return l->refused;
    l->asked = true;
    l->refused = node_is_replica(l->node) || (node_bus(l->node) != NULL && cluster_service_writes_held(node_bus(l->node)));
    if (service == NULL || l->refused)
        return l->refused;
    l->refused = !cluster_service_may_write(service);
    map = cluster_service_map(service);
    for (unsigned i = 0; i < SLOTS && !l->refused; i++)
        if (l->slots[i / 8] >> i % 8 & 1)
            l->refused = !is_mine(map, (slot_t)i) || migration->has_slot(migration->context, (slot_t)i);
    cluster_service_map_done(service);
    return l->refused;
}

static enum err take_rows(struct load *l, struct slice frame)
{
    struct slice row, record;
    struct move_rows rows;
    enum err e;

    TRY(move_rows_open(frame, &rows));
    while ((e = move_rows_next(&rows, &row, &record)) == OK) {
        struct set_view_key key;

        TRY(move_rows_key(row, record, &key));
        l->slots[key.slot / 8] |= (uint8_t)(1 << key.slot % 8);
        TRY(arrive_put_down(l->landing, &key));
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err bulk_load(struct call *c)
{
    struct load l = {.node = c->node};
    size_t keys;
    lsn_t end = 0;
    unsigned db;
    enum err e;

    TRY(database_parse(c, &db));
    if (c->argv[3].size > FRAME_BYTES_MAX + WANTED_BYTES)
        return reply_error(c, "ERR the frame is too large");
    l.landing = landing_new(db);
    e = take_rows(&l, c->argv[3]);
    if (e != OK)
        e = reply_error(c, "ERR the frame cannot be read: %s", err_text());
    keys = landing_keys(l.landing);
    if (e == OK)
        e = range_land_empty(node_set(c->node), l.landing, &end, must_not, &l);
    landing_free(l.landing);
    call_wait_for(c, end);
    if (e == ERR_EXISTS)
        return reply_error(c, "BUSYKEY a slot of the frame holds keys already");
    if (e == ERR_INVALID)
        return reply_error(c, "TRYAGAIN a slot of the frame is another node's, or moves");
    return e == OK ? reply_int(c, (int64_t)keys) : e;
}
