/*
 * page_map.h - copies of pages by their numbers, in buffers that may be spooled.
 */
#ifndef CAIRN_ENGINE_JSON_PAGE_MAP_H
#define CAIRN_ENGINE_JSON_PAGE_MAP_H

#include "base/buf.h"
#include "base/err.h"

/* Zeroed is empty. */
struct json_page_map {
    struct buf places, bytes;
};

void json_page_map_free(struct json_page_map *m);

/* These two suit struct json_pager. An empty page is kept like any other. ERR_NOT_FOUND: the number was never put. */
enum err json_page_map_get(void *map, uint64_t number, struct slice *page) WARN_UNUSED;
void json_page_map_put(void *map, uint64_t number, struct slice page);

/* Calls `put` for every page, in the order of their numbers. */
void json_page_map_each(const struct json_page_map *m, void *context, void (*put)(void *context, uint64_t number, struct slice page));

#endif
