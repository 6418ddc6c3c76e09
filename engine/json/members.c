/*
 * members.c - open addressing, at most half full. Small objects need no allocation.
 */
#include "engine/json/members.h"

#include "base/array.h"
#include "base/hash.h"

static struct json_members_cell *cell_of(const struct json_members *m, struct slice name)
{
    size_t at = hash_sum(name) & m->mask;

    while (m->cells[at].first != 0 && !slice_equal(json_string(m->object + m->cells[at].first), name))
        at = (at + 1) & m->mask;
    return &m->cells[at];
}

void json_members_index(struct json_members *m, const uint8_t *object)
{
    size_t cells = JSON_MEMBERS_FEW;

    while (cells < 2 * (size_t)json_count(object) && cells < json_size(object)) /* an excerpt may have far fewer than its count */
        cells *= 2;
    *m = (struct json_members){.object = object, .mask = cells - 1};
    m->cells = cells == JSON_MEMBERS_FEW ? m->few : memset(array_grow(NULL, cells, sizeof *m->cells), 0, cells * sizeof *m->cells);
    for (const uint8_t *name = json_first(object), *end = json_end(object); name < end; name = json_end(json_end(name))) {
        struct json_members_cell *cell = cell_of(m, json_string(name));

        cell->last = (uint32_t)(name - object);
        if (cell->first == 0) {
            cell->first = cell->last;
            m->distinct++;
        }
    }
}

void json_members_free(struct json_members *m)
{
    if (m->cells != m->few)
        array_free(m->cells);
}

const uint8_t *json_members_find(const struct json_members *m, struct slice name)
{
    const struct json_members_cell *cell = cell_of(m, name);

    return cell->first != 0 ? json_end(m->object + cell->last) : NULL;
}

void json_put_close_object(struct buf *out, size_t opened, size_t count)
{
    const uint8_t *object = out->data + opened;
    struct json_members m;
    struct buf kept = {0};

    json_put_close(out, opened, count);
    if (count < 2)
        return;
    json_members_index(&m, object);
    for (const uint8_t *name = json_first(object); m.distinct < count && name < json_end(object); name = json_end(json_end(name))) {
        const struct json_members_cell *cell = cell_of(&m, json_string(name));

        if (object + cell->first == name) {
            buf_append_slice(&kept, json_bytes(name));
            buf_append_slice(&kept, json_bytes(json_end(object + cell->last)));
        }
    }
    if (m.distinct < count) {
        out->size = opened + JSON_HEAD_BYTES;
        buf_append_slice(out, buf_slice(&kept));
        json_put_close(out, opened, m.distinct);
    }
    json_members_free(&m);
    buf_free(&kept);
}
