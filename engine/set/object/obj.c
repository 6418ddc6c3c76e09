/*
 * obj.c - an object's memory: header, key and, when it fits, the value in one allocation; else a body beside it, which it then keeps.
 */
#include "engine/set/object/obj_state.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "engine/key/record.h"
#include "engine/set/object/elements.h"

#include <stdlib.h>

enum {
    UNIT_BYTES = 16,
    SMALL_BYTES_MAX = 3584, /* the largest size class that obj.units can name */
    SHRINK_BYTES_MIN = 1024,
    LOGGED_NAME_BYTES_MAX = 128,
};

/* What jemalloc gives for so many bytes: multiples of 16, and four sizes for each doubling. */
static size_t size_class(size_t size)
{
    size_t step = size <= 128 ? 16 : (size_t)1 << (61 - __builtin_clzll(size - 1));

    return (size + step - 1) & ~(step - 1);
}

static size_t head_bytes(const struct obj *o)
{
    return o->units != 0 ? (size_t)o->units * UNIT_BYTES : sizeof *o + o->key_size;
}

/* Afterwards it has a body with room for at least `size` bytes, which must hold the present value. */
static void body_resize(struct obj *o, size_t size)
{
    size_t whole = size_class(sizeof *o->body + size);
    struct obj_body *body = xrealloc(o->has_body ? o->body : NULL, whole);

    check(whole <= UINT32_MAX);
    if (!o->has_body) {
        *body = (struct obj_body){.count = o->small.count, .charged = (uint32_t)obj_charged(o), .weight = o->small.weight};
        memcpy(body->value, obj_bytes(o), o->value_size);
    }
    body->capacity = (uint32_t)(whole - sizeof *body);
    o->body = body;
    o->has_body = true;
}

static struct obj_body *body_of(struct obj *o)
{
    if (!o->has_body)
        body_resize(o, o->value_size);
    return o->body;
}

struct obj *obj_new(uint32_t hash, struct slice key, size_t value_room)
{
    size_t least = sizeof(struct obj) + key.size;
    bool small = least + value_room <= SMALL_BYTES_MAX;
    size_t whole = small ? size_class(least + value_room) : least;
    struct obj *o = xmalloc(whole);

    *o = (struct obj){.hash = hash, .key_size = (uint32_t)key.size, .units = small ? (uint8_t)(whole / UNIT_BYTES) : 0, .small = {0}};
    if (key.size > 0)
        memcpy(o->key, key.data, key.size);
    if (!small)
        body_resize(o, value_room);
    return o;
}

void obj_free_by(struct obj *o, void (*release)(void *block))
{
    if (o->has_body) {
        elements_drop(o->body->elements);
        release(o->body);
    }
    release(o);
}

void obj_free(struct obj *o)
{
    obj_free_by(o, free);
}

void obj_count_set(struct obj *o, uint64_t count)
{
    if (o->has_body || count > UINT32_MAX)
        body_of(o)->count = count;
    else
        o->small.count = (uint32_t)count;
}

void obj_weight_set(struct obj *o, uint32_t weight)
{
    if (o->has_body)
        o->body->weight = weight;
    else
        o->small.weight = weight;
}

void obj_elements_set(struct obj *o, struct elements *e)
{
    if (o->has_body || e != NULL)
        body_of(o)->elements = e;
}

uint8_t *obj_value_reserve(struct obj *o, size_t size)
{
    if (size > (o->has_body ? o->body->capacity : head_bytes(o) - sizeof *o - o->key_size))
        body_resize(o, size + size / 8);
    else if (o->form == OBJ_BIG && !o->has_body) /* now, so that counting its elements does not move the value */
        body_resize(o, size > o->value_size ? size : o->value_size);
    return obj_bytes(o);
}

void obj_value_set(struct obj *o, struct slice value)
{
    uint8_t *bytes;

    o->value_size = 0;
    if (o->has_body && o->body->capacity > SHRINK_BYTES_MIN && value.size < o->body->capacity / 2)
        body_resize(o, value.size);
    bytes = obj_value_reserve(o, value.size);
    if (value.size > 0)
        memcpy(bytes, value.data, value.size);
    o->value_size = (uint32_t)value.size;
}

void obj_value_splice(struct obj *o, size_t at, size_t remove, struct slice insert)
{
    size_t tail = o->value_size - at - remove;
    uint8_t *value;

    check(at + remove <= o->value_size);
    value = obj_value_reserve(o, o->value_size - remove + insert.size);
    memmove(value + at + insert.size, value + at + remove, tail);
    if (insert.size > 0)
        memcpy(value + at, insert.data, insert.size);
    o->value_size = (uint32_t)(at + insert.size + tail);
}

struct obj_big obj_big_get(const struct obj *o)
{
    struct obj_big big;

    check(o->form == OBJ_BIG && o->value_size >= sizeof big);
    memcpy(&big, obj_bytes(o), sizeof big);
    return big;
}

void obj_big_set(struct obj *o, const struct obj_big *big)
{
    check(o->form == OBJ_BIG);
    if (o->value_size < sizeof *big) {
        obj_value_reserve(o, sizeof *big);
        o->value_size = sizeof *big;
    }
    memcpy(obj_bytes(o), big, sizeof *big);
}

size_t obj_memory(const struct obj *o)
{
    return head_bytes(o) + (o->has_body ? sizeof *o->body + o->body->capacity : 0) + sizeof(uint64_t); /* and its cell */
}

size_t obj_charged(const struct obj *o)
{
    if (o->has_body)
        return o->body->charged;
    return o->charged ? obj_memory(o) : 0;
}

void obj_mark_charged(struct obj *o)
{
    if (o->has_body)
        o->body->charged = (uint32_t)obj_memory(o);
    else
        o->charged = true;
}

msec_t obj_record_due_ms(const struct record *r)
{
    struct obj_big big;

    if (r->type != OBJ_HASH_TIMED || r->value.size < sizeof big)
        return r->expire_ms;
    memcpy(&big, r->value.data, sizeof big);
    return big.spare != 0 && (r->expire_ms == 0 || (msec_t)big.spare < r->expire_ms) ? (msec_t)big.spare : r->expire_ms;
}

void incomplete_log(unsigned db, struct slice key, lsn_t position, const char *cause)
{
    log_event(LOG_WARNING, "damage_skips_change position=%llu error=\"%s\" db=%u key=\"%.*s\"", (unsigned long long)position, cause, db,
              (int)(key.size < LOGGED_NAME_BYTES_MAX ? key.size : LOGGED_NAME_BYTES_MAX), (const char *)key.data);
}
