/*
 * users.c - users by name, in one sorted array: there are few changes, and lists are shown in this order.
 */
#include <ctype.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "server/acl/acl_priv.h"

struct acl_user *acl_user_new(struct slice name, struct rules *take_rules)
{
    struct acl_user *u = xmalloc(sizeof *u + name.size + 1);

    atomic_init(&u->everything, rules_allow_everything(take_rules));
    atomic_init(&u->references, 1);
    atomic_init(&u->rules, take_rules);
    u->name_size = name.size;
    memcpy(u->name, name.data, name.size);
    u->name[name.size] = '\0';
    return u;
}

struct acl_user *acl_user_ref(struct acl_user *u)
{
    atomic_fetch_add_explicit(&u->references, 1, memory_order_relaxed);
    return u;
}

void acl_user_unref(struct acl_user *u)
{
    if (u == NULL || atomic_fetch_sub(&u->references, 1) != 1)
        return;
    rules_unref(atomic_load(&u->rules));
    free(u);
}

/* Where it stands, or belongs. */
static size_t table_at(const struct users *t, struct slice name, bool *found)
{
    size_t low = 0, high = t->count;

    *found = false;
    while (low < high && !*found) {
        size_t middle = (low + high) / 2;
        int order = slice_compare(acl_user_name(t->all[middle]), name);

        if (order < 0)
            low = middle + 1;
        else
            high = middle;
        if (order == 0) {
            *found = true;
            low = middle;
        }
    }
    return low;
}

struct acl_user **users_place(const struct users *t, struct slice name)
{
    bool found;
    size_t at = table_at(t, name, &found);

    return found ? &t->all[at] : NULL;
}

struct acl_user *users_find(const struct users *t, struct slice name)
{
    struct acl_user **place = users_place(t, name);

    return place != NULL ? *place : NULL;
}

enum err users_add(struct users *t, struct acl_user *take_u)
{
    bool found;
    size_t at = table_at(t, acl_user_name(take_u), &found);

    if (found || t->count == ACL_USERS_MAX) {
        acl_user_unref(take_u);
        return found ? ERR_EXISTS : err_set(ERR_INVALID, "More than %d users", ACL_USERS_MAX);
    }
    ALLOC_GROW(t->all, t->count, t->capacity, 8);
    memmove(&t->all[at + 1], &t->all[at], (t->count++ - at) * sizeof *t->all);
    t->all[at] = take_u;
    return OK;
}

void users_remove(struct users *t, struct slice name)
{
    bool found;
    size_t at = table_at(t, name, &found);

    if (!found)
        return;
    acl_user_unref(t->all[at]);
    memmove(&t->all[at], &t->all[at + 1], (--t->count - at) * sizeof *t->all);
}

void users_free(struct users *t)
{
    for (size_t i = 0; i < t->count; i++)
        acl_user_unref(t->all[i]);
    free(t->all);
    *t = (struct users){0};
}

enum err acl_name_check(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (isspace(name.data[i]) || name.data[i] == '\0')
            return err_set(ERR_INVALID, "Usernames can't contain spaces or null characters");
    if (name.size == 0)
        return err_set(ERR_INVALID, "Usernames can't be empty"); /* nor could such a line be read */
    if (name.size > ACL_NAME_BYTES_MAX)
        return err_set(ERR_INVALID, "Usernames can't be longer than %d bytes", ACL_NAME_BYTES_MAX);
    return OK;
}
