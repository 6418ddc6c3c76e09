/*
 * placeholder.c - decides whether the elements of a collection lead to its encoding and order by themselves.
 *
 * A placeholder never equals the first element. The long one is used only if that element is short, and the short one only if it is an
 * integer.
 */
#include "engine/type/common/placeholder.h"

#include "base/num.h"
#include "engine/type/common/element_order.h"
#include "engine/type/common/encoding_limits.h"
#include "engine/type/common/type.h"

#define SHORT_NAME "cairn-placeholder"
#define LONG_NAME SHORT_NAME "-that-is-too-long-for-a-listpack-and-is-removed-at-once"

static const struct rule {
    const char *remove;
    size_t entries_max, value_max; /* of a listpack */
} rules[] = {
    [OBJ_SET] = {"SREM", SETS_LISTPACK_ENTRIES_MAX, SETS_LISTPACK_VALUE_MAX},
    [OBJ_ZSET] = {"ZREM", ZSET_LISTPACK_ENTRIES_MAX, ZSET_LISTPACK_VALUE_MAX},
    [OBJ_HASH] = {"HDEL", HASH_LISTPACK_ENTRIES_MAX, HASH_LISTPACK_VALUE_MAX},
};

/* Returns OK as soon as the elements prove that no placeholder is needed, and ERR_NOT_FOUND if one is. */
static enum err find_proof(struct value_walk *w, const struct rule *rule)
{
    bool is_intset = w->type->id == OBJ_SET;
    int64_t number, before = INT64_MIN;
    struct value_part part = {0};
    enum err e;

    while ((e = value_next(w, &part)) == OK) {
        is_intset = is_intset && num_parse_i64(part.name, &number);
        if (is_intset) {
            if (number < before && w->count <= rule->entries_max)
                return ERR_NOT_FOUND;
            before = number;
        } else if ((w->marks & OBJ_MARK_LARGE) == 0 || w->count > rule->entries_max || part.name.size > rule->value_max ||
                   part.value.size > rule->value_max) {
            break;
        }
    }
    return e;
}

enum err placeholder_add(const struct value_walk *w, struct effect_run *run, struct placeholder *out)
{
    enum obj_type type = w->type->id == OBJ_HASH_TIMED ? OBJ_HASH : w->type->id;
    const struct rule *rule = type < sizeof rules / sizeof *rules ? &rules[type] : NULL;
    struct value_walk trial;
    enum err e;

    *out = (struct placeholder){0};
    if (rule == NULL || rule->remove == NULL || w->count > ELEMENT_COMPACT_MAX || (w->marks & (OBJ_MARK_LARGE | OBJ_MARK_MIXED)) == 0)
        return OK;
    trial = *w;
    e = find_proof(&trial, rule);
    value_walk_end(&trial);
    if (e != ERR_NOT_FOUND)
        return e;
    *out = (struct placeholder){rule->remove, slice_str(w->marks & OBJ_MARK_LARGE ? LONG_NAME : SHORT_NAME)};
    type_of(type)->command(run, &(struct value_part){.name = out->name});
    return OK;
}

void placeholder_remove(struct placeholder *p, struct effect_run *run)
{
    if (p->remove != NULL)
        effect_run_whole(run, (const struct slice[]){slice_str(p->remove), run->key, p->name}, 3);
    p->remove = NULL;
}
