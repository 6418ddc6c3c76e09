/*
 * merge.c - RFC 7396. The result is no deeper than the deeper of the two, which bounds the recursion.
 */
#include "engine/json/edit.h"
#include "engine/json/members.h"
#include "engine/json/parse.h"

/* Returns how many members it has written: 0 or 1. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static size_t member_merge(const uint8_t *name, const uint8_t *target, const uint8_t *patch, struct buf *out)
{
    if (patch != NULL && *patch == JSON_NULL)
        return 0;
    buf_append_slice(out, json_bytes(name));
    if (patch != NULL)
        json_merge(target, patch, out);
    else if (target != NULL)
        buf_append_slice(out, json_bytes(target));
    return 1;
}

void json_merge(const uint8_t *target, const uint8_t *patch, struct buf *out) /* NOLINT(misc-no-recursion) */
{
    bool keeps = target != NULL && *target == JSON_OBJECT; /* the members that the patch does not name */
    struct json_members members;
    size_t opened, count = 0;

    if (*patch != JSON_OBJECT) {
        buf_append_slice(out, json_bytes(patch));
        return;
    }
    opened = json_put_open(out, JSON_OBJECT);
    if (keeps) {
        json_members_index(&members, patch);
        for (const uint8_t *name = json_first(target); name < json_end(target); name = json_end(json_end(name)))
            count += member_merge(name, json_end(name), json_members_find(&members, json_string(name)), out);
        json_members_free(&members);
        json_members_index(&members, target);
    }
    for (const uint8_t *name = json_first(patch); name < json_end(patch); name = json_end(json_end(name)))
        if (!keeps || json_members_find(&members, json_string(name)) == NULL)
            count += member_merge(name, NULL, json_end(name), out);
    if (keeps)
        json_members_free(&members);
    json_put_close(out, opened, count);
}

/* ---- As edits of the members that the patch names ---- */

enum { SEARCHES_MAX = 8 }; /* for more names it pays to index the target */

static const uint8_t *search(const uint8_t *object, struct slice name)
{
    const uint8_t *found = json_member(object, name);

    return found != NULL ? json_end(found) : NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void merge_by_edits(struct json_edits *e, const uint8_t *document, const uint8_t *target, const uint8_t *patch)
{
    struct json_members members;
    struct buf added = {0}; /* all new members become one edit, because an edit takes far more memory than a short member */
    size_t before = e->bytes.size, added_count = 0;
    bool is_indexed;

    if (*target != JSON_OBJECT || *patch != JSON_OBJECT) {
        json_merge(NULL, patch, &e->bytes);
        json_edit_replace(e, document, target, json_edits_since(e, before));
        return;
    }
    if ((is_indexed = json_count(patch) > SEARCHES_MAX))
        json_members_index(&members, target);
    for (const uint8_t *name = json_first(patch); name < json_end(patch); name = json_end(json_end(name))) {
        const uint8_t *old = is_indexed ? json_members_find(&members, json_string(name)) : search(target, json_string(name));

        if (old != NULL && *json_end(name) == JSON_NULL)
            json_edit_splice(e, document, target, old - json_size(name), json_end(old), (struct json_run){0}, -1);
        else if (old != NULL)
            merge_by_edits(e, document, old, json_end(name));
        else
            added_count += member_merge(name, NULL, json_end(name), &added);
    }
    before = e->bytes.size;
    buf_append_slice(&e->bytes, buf_slice(&added));
    json_edit_splice(e, document, target, json_end(target), json_end(target), json_edits_since(e, before), (int64_t)added_count);
    buf_free(&added);
    if (is_indexed)
        json_members_free(&members);
}

/* ---- At the matches of a path ---- */

struct merging {
    const uint8_t *document, *patch;
    const struct json_match *next, *last; /* in the order of the document */
    size_t made_bytes;                    /* at all levels together, which bounds the work */
};

/* Takes the matches inside `within`, and adds to e the edits of that value for each outermost one. */
static enum err merge_matches(struct merging *m, const uint8_t *within, struct json_edits *e) /* NOLINT(misc-no-recursion) */
{
    struct buf target = {0};
    enum err result = OK;

    while (result == OK && m->next < m->last && m->document + m->next->value < json_end(within)) {
        const uint8_t *v = m->document + m->next->value;
        struct json_edits inner = {0};
        size_t before = e->bytes.size;

        m->next++;
        result = merge_matches(m, v, &inner);
        if (result == OK && inner.count > 0 && (result = json_edits_settle(&inner, v)) == OK) {
            buf_clear(&target);
            buf_append_slice(&target, json_bytes(v));
            (void)buf_reserve(&target, inner.size > target.size ? inner.size - target.size : 0);
            json_edits_apply(&inner, target.data);
            json_merge(target.data, m->patch, &e->bytes);
            json_edit_replace(e, within, v, json_edits_since(e, before));
        } else if (result == OK) {
            merge_by_edits(e, within, v, m->patch);
        }
        m->made_bytes += e->bytes.size - before + json_size(m->patch);
        if (m->made_bytes > 4 * (size_t)JSON_BYTES_MAX)
            result = err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE);
        json_edits_free(&inner);
    }
    buf_free(&target);
    return result;
}

enum err json_edit_merge(struct json_edits *e, const uint8_t *document, struct buf *matches, const uint8_t *patch)
{
    size_t count;

    json_matches_sort(matches);
    count = json_matches_count(matches);
    if (count == 0)
        return OK;
    TRY(merge_matches(&(struct merging){document, patch, json_matches_at(matches, 0), json_matches_at(matches, count), 0}, document, e));
    if (e->count == 0)
        json_edit_touch(e);
    return OK;
}
