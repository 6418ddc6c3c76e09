/*
 * page_map.c - a sorted array. New pages have the highest numbers, so most are added at its end.
 */
#include "engine/json/page_map.h"

struct place {
    uint64_t number;
    size_t at;
    uint32_t size, capacity;
};

static struct place *place_at(const struct json_page_map *m, size_t index)
{
    return (struct place *)(void *)m->places.data + index;
}

static struct slice page_at(const struct json_page_map *m, size_t index)
{
    const struct place *place = place_at(m, index);

    return place->size > 0 ? slice_of(m->bytes.data + place->at, place->size) : (struct slice){0};
}

/* *index is where the page is, or where it belongs. */
static bool find(const struct json_page_map *m, uint64_t number, size_t *index)
{
    size_t count = m->places.size / sizeof(struct place), low = 0;

    for (size_t high = count; low < high;) {
        size_t middle = (low + high) / 2;

        if (place_at(m, middle)->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    *index = low;
    return low < count && place_at(m, low)->number == number;
}

void json_page_map_free(struct json_page_map *m)
{
    buf_free(&m->places);
    buf_free(&m->bytes);
}

enum err json_page_map_get(void *map, uint64_t number, struct slice *page)
{
    size_t index;

    if (!find(map, number, &index))
        return ERR_NOT_FOUND;
    *page = page_at(map, index);
    return OK;
}

void json_page_map_put(void *map, uint64_t number, struct slice page)
{
    struct json_page_map *m = map;
    struct place *place;
    size_t index;

    if (!find(m, number, &index)) {
        (void)buf_reserve(&m->places, sizeof *place);
        memmove(place_at(m, index + 1), place_at(m, index), m->places.size - index * sizeof *place);
        m->places.size += sizeof *place;
        *place_at(m, index) = (struct place){.number = number};
    }
    place = place_at(m, index);
    if (page.size > place->capacity) { /* a page that keeps growing doubles its space */
        place->at = m->bytes.size;
        place->capacity += (uint32_t)page.size;
        (void)buf_reserve(&m->bytes, place->capacity);
        m->bytes.size += place->capacity;
    }
    place->size = (uint32_t)page.size;
    if (page.size > 0)
        memcpy(m->bytes.data + place->at, page.data, page.size);
}

void json_page_map_each(const struct json_page_map *m, void *context, void (*put)(void *context, uint64_t number, struct slice page))
{
    for (size_t i = 0; i < m->places.size / sizeof(struct place); i++)
        put(context, place_at(m, i)->number, page_at(m, i));
}
