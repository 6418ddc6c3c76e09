/*
 * sets.c - members of a set in either form.
 *
 * (1) A set beyond OBJ_PACKED_ENTRIES_MAX members or OBJ_PACKED_BYTES_MAX bytes becomes BIG; far below (half of both)
 *     it may become PACKED again.
 * (2) Marks: MIXED once a member is no integer, LARGE once Redis would have left intset or listpack for a hash table.
 */
#include "engine/type/sets/sets.h"

#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/type/common/effect_run.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/intset.h"
#include "engine/type/common/packed.h"
#include "engine/type/common/value_copy.h"

const char *sets_encoding(const struct obj *o)
{
    if (o->marks & OBJ_MARK_LARGE)
        return "hashtable";
    return o->marks & OBJ_MARK_MIXED ? "listpack" : "intset";
}

static bool find(const struct obj *o, struct slice member, struct packed *place)
{
    return packed_find(obj_value(o), member, 1, place);
}

enum err sets_has(struct txn *t, struct obj *o, struct slice member, bool *has)
{
    struct packed place;
    struct slice value;
    enum err e;

    if (o->form != OBJ_BIG) {
        *has = find(o, member, &place);
        return OK;
    }
    e = txn_element_get(t, o, member, &value);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *has = e == OK;
    return OK;
}

/* After `member` came in and was counted. */
static void mark(struct obj *o, struct slice member)
{
    if ((o->marks & (OBJ_MARK_MIXED | OBJ_MARK_LARGE)) == (OBJ_MARK_MIXED | OBJ_MARK_LARGE))
        return;
    if (!intset_accepts(member)) {
        o->marks |= OBJ_MARK_MIXED;
        if (member.size > SETS_LISTPACK_VALUE_MAX)
            o->marks |= OBJ_MARK_LARGE;
    }
    if (obj_count(o) > (o->marks & OBJ_MARK_MIXED ? SETS_LISTPACK_ENTRIES_MAX : SETS_INTSET_ENTRIES_MAX))
        o->marks |= OBJ_MARK_LARGE;
}

/* Redis chooses by the number of words before it knows how many are new. */
static bool is_too_many(const struct obj *o, struct slice first, size_t count)
{
    bool mixed = o->marks & OBJ_MARK_MIXED || (obj_count(o) == 0 && !intset_accepts(first));

    return count > (mixed ? SETS_LISTPACK_ENTRIES_MAX : SETS_INTSET_ENTRIES_MAX);
}

/* `at` is the place in a PACKED set. */
static enum err insert(struct txn *t, struct obj *o, size_t at, struct slice member)
{
    obj_count_add(o, 1);
    mark(o, member);
    if (o->form != OBJ_BIG) {
        packed_insert(o, at, member);
        txn_changed(t, o);
        return element_outgrown(o) ? element_make_big(t, o) : OK;
    }
    txn_element_put(t, o, member, (struct slice){0});
    element_weigh(o, member.size, 0);
    if (obj_count(o) > SETS_LISTPACK_ENTRIES_MAX)
        insertion_order_drop(o);
    else
        insertion_order_append(o, member);
    txn_changed(t, o);
    return OK;
}

enum err sets_append(struct txn *t, struct obj *o, struct slice member)
{
    return insert(t, o, o->value_size, member);
}

/* An intset is about to get another encoding, and its ascending order becomes the order of insertion. A failure changes nothing. */
static enum err leave_intset(struct txn *t, struct obj *o)
{
    struct element_walk w;
    struct buf run = {0};
    enum err e;

    if (obj_count(o) == 0 || obj_count(o) >= SETS_LISTPACK_ENTRIES_MAX)
        return OK;
    TRY(element_walk_begin(t, o, &w));
    while ((e = element_walk_next(&w)) == OK)
        packed_write(&run, w.name);
    element_walk_end(&w);
    if (e == ERR_NOT_FOUND && o->form != OBJ_BIG) {
        obj_value_set(o, buf_slice(&run));
    } else if (e == ERR_NOT_FOUND) {
        insertion_order_begin(o);
        for (struct packed p = packed_begin(buf_slice(&run)); packed_next(&p);)
            insertion_order_append(o, p.entry);
    }
    buf_free(&run);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err sets_add(struct txn *t, struct obj *o, struct slice member, bool *added)
{
    bool is_intset = intset_is(o->type, o->marks), has = false;
    size_t at = o->value_size;

    if (is_intset && !intset_accepts(member))
        TRY(leave_intset(t, o));
    else if (is_intset && o->form != OBJ_BIG)
        has = intset_find(obj_value(o), member, &at);
    else
        TRY(sets_has(t, o, member, &has));
    *added = !has;
    return has ? OK : insert(t, o, at, member);
}

/* Reads what leave_intset will need for these new members, so that a disk error is noticed before the command changes anything. */
static enum err warm_intset(struct txn *t, struct obj *o, const struct slice *members, size_t count)
{
    struct element_walk w;
    size_t i = 0;

    if (o->form != OBJ_BIG || !intset_is(o->type, o->marks) || obj_count(o) >= SETS_LISTPACK_ENTRIES_MAX)
        return OK;
    while (i < count && intset_accepts(members[i]))
        i++;
    if (i == count)
        return OK;
    TRY(element_walk_begin(t, o, &w));
    element_walk_end(&w);
    return OK;
}

enum err sets_add_many(struct txn *t, struct obj *o, const struct slice *members, size_t count, uint64_t *added)
{
    bool becomes_large = is_too_many(o, members[0], count);
    uint64_t n = 0;

    TRY(element_warm(t, o, members, count, 1));
    TRY(warm_intset(t, o, members, count));
    for (size_t i = 0; i < count; i++) {
        bool one = false;

        TRY(sets_add(t, o, members[i], &one));
        n += one;
        if (one && becomes_large) /* a command that adds nothing is not logged, so it must not change the order */
            o->marks |= OBJ_MARK_LARGE;
    }
    *added = n;
    return OK;
}

static enum err remove_one(struct txn *t, struct obj *o, struct slice member, bool *removed)
{
    struct packed place;
    bool has;

    *removed = false;
    if (o->form == OBJ_BIG) {
        TRY(sets_has(t, o, member, &has));
        if (!has)
            return OK;
        insertion_order_remove(o, member);
        txn_element_delete(t, o, member);
        element_weigh(o, 0, member.size);
    } else {
        if (!find(o, member, &place))
            return OK;
        packed_remove(o, place.at, place.next);
    }
    obj_count_subtract(o, 1);
    txn_changed(t, o);
    element_shrink(t, o);
    *removed = true;
    return OK;
}

enum err sets_remove(struct txn *t, struct obj *o, const struct slice *members, size_t count, uint64_t *removed)
{
    return element_remove_many(t, o, members, count, removed, remove_one);
}

enum err sets_pop_many(struct txn *t, struct obj *o, uint64_t count, struct element_list *l)
{
    bool all = count >= obj_count(o);
    size_t from = l->count;
    struct effect_run run;
    enum err e = OK;

    TRY(element_sample(t, o, count, false, l));
    if (all) {
        txn_delete(t, o);
        return OK;
    }
    TRY(txn_result_check(t, obj_key(o), l->count, l->bytes.size));
    effect_run_begin(&run, t, o, "SREM");
    for (size_t i = from; i < l->count && e == OK; i++) {
        bool removed;

        e = remove_one(t, o, element_list_name(l, i), &removed);
        if (e == OK)
            effect_run_add(&run, element_list_name(l, i));
    }
    effect_run_end(&run);
    return e;
}

enum err sets_pop(struct txn *t, struct obj *o, struct buf *out)
{
    size_t at = out->size;
    struct slice name, value;
    bool removed;

    TRY(element_random(t, o, &name, &value)); /* borrows from the object */
    TRY(txn_frame_check(t, frame_limit_effects(1, o->key_size + name.size)));
    buf_append_slice(out, name);
    name = slice_of(out->data + at, out->size - at);
    TRY(remove_one(t, o, name, &removed));
    if (obj_count(o) == 0)
        txn_delete(t, o);
    else
        TXN_EFFECT(t, o, SLICE_LITERAL("SREM"), obj_key(o), name);
    return OK;
}

enum err sets_move(struct txn *t, struct slice source, struct slice destination, struct slice member, bool *moved)
{
    struct obj *from, *to = NULL;
    bool has, had = false, done;
    enum err e = txn_write(t, source, OBJ_SET, &from);

    if (e == ERR_NOT_FOUND) {
        *moved = false;
        return OK;
    }
    TRY(e);
    e = txn_write(t, destination, OBJ_SET, &to);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(sets_has(t, from, member, &has));
    if (has && to != NULL && to != from) {
        TRY(sets_has(t, to, member, &had));
        TRY(warm_intset(t, to, &member, 1));
    }
    *moved = has;
    if (!has || from == to)
        return OK;
    TRY(txn_frame_check(t, frame_limit_effects(2, member.size) + source.size + destination.size));
    TRY(remove_one(t, from, member, &done));
    if (obj_count(from) == 0)
        txn_delete(t, from);
    else
        TXN_EFFECT(t, from, SLICE_LITERAL("SREM"), source, member);
    txn_event(t, source, EVENT_SET, "srem");
    if (had)
        return OK;
    if (to == NULL)
        to = txn_create(t, destination, OBJ_SET);
    TRY(sets_add(t, to, member, &done));
    TXN_EFFECT(t, to, SLICE_LITERAL("SADD"), destination, member);
    txn_event(t, destination, EVENT_SET, "sadd");
    return OK;
}

/* An empty set becomes these members; they are distinct, so nothing needs to be looked up. */
static enum err fill(struct txn *t, struct obj *o, const struct element_list *members)
{
    if (members->count > OBJ_PACKED_ENTRIES_MAX)
        TRY(txn_make_big(t, o));
    for (size_t i = 0; i < members->count; i++)
        TRY(sets_append(t, o, element_list_name(members, i)));
    return OK;
}

enum err sets_store(struct txn *t, struct slice key, const struct element_list *members)
{
    struct effect_run run;
    struct obj *o;
    enum err e;

    TRY(txn_result_check(t, key, members->count, members->bytes.size));
    e = txn_write(t, key, OBJ_ANY, &o);
    if (e == OK)
        txn_delete(t, o);
    else if (e != ERR_NOT_FOUND)
        return e;
    if (members->count == 0)
        return OK;
    o = txn_create(t, key, OBJ_SET);
    TRY(fill(t, o, members));
    if (o->form != OBJ_BIG || (o->marks & OBJ_MARK_LARGE) == 0) /* SADD alone may not reproduce its order */
        return value_copy_effects(t, o, o);
    effect_run_begin(&run, t, o, "SADD");
    for (size_t i = 0; i < members->count; i++)
        effect_run_add(&run, element_list_name(members, i));
    effect_run_end(&run);
    return OK;
}
