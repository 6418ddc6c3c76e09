/*
 * users_change.c - a change of the table of users as text, in which a replica group logs and stores it.
 *
 *     reset                  removes all users
 *     user NAME RULE ...     creates or replaces a user, as a line of an ACL file does
 *     delete NAME            removes a user, if there is one
 *
 * Each line ends with a line feed. A line states a result, so applying a change twice does no harm. Passwords appear only as hashes.
 */
#include <stdlib.h>

#include "server/acl/acl_priv.h"

void users_print(const struct users *t, struct buf *out)
{
    buf_append_str(out, "reset\n");
    for (size_t i = 0; i < t->count; i++)
        acl_line_write(out, acl_user_name(t->all[i]), atomic_load(&t->all[i]->rules));
}

void users_print_deletion(struct slice name, struct buf *out)
{
    buf_append_str(out, "delete ");
    buf_append_slice(out, name);
    buf_append_byte(out, '\n');
}

static enum err replace_user(struct users *t, struct slice name, const struct slice *words, size_t count)
{
    struct rules *rules;

    TRY(acl_name_check(name));
    rules = rules_new(false);
    if (rules_change_all(rules, words, count, false, NULL) != OK) {
        rules_unref(rules);
        return err_context(ERR_INVALID, "user %.*s", (int)(name.size < 128 ? name.size : 128), (const char *)name.data);
    }
    users_remove(t, name);
    return users_add(t, acl_user_new(name, rules));
}

static enum err apply_line(struct users *t, struct slice line)
{
    struct slice *words;
    size_t count = acl_line_split(line, &words);
    enum err e = OK;

    if (count == 1 && slice_is(words[0], "reset"))
        users_free(t);
    else if (count == 2 && slice_is(words[0], "delete"))
        users_remove(t, words[1]);
    else if (count >= 2 && slice_is(words[0], "user"))
        e = replace_user(t, words[1], words + 2, count - 2);
    else
        e = err_set(ERR_INVALID, "a change of the users has an unknown line");
    free(words);
    return e;
}

enum err users_change(struct users *t, struct slice change)
{
    while (change.size > 0) {
        const uint8_t *end = memchr(change.data, '\n', change.size);
        size_t size;

        if (end == NULL)
            return err_set(ERR_INVALID, "a change of the users is incomplete");
        size = (size_t)(end - change.data);
        TRY(apply_line(t, slice_of(change.data, size)));
        change = slice_of(end + 1, change.size - size - 1);
    }
    return users_find(t, ACL_DEFAULT_USER) != NULL ? OK : err_set(ERR_INVALID, "a change of the users leaves no default user");
}
