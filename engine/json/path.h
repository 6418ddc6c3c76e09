/*
 * path.h - JSONPath in RedisJSON's dialect, and its legacy paths (docs/json.md).
 */
#ifndef CAIRN_ENGINE_JSON_PATH_H
#define CAIRN_ENGINE_JSON_PATH_H

#include "base/err.h"
#include "engine/json/value.h"

enum {
    JSON_PATH_BYTES_MAX = 64 << 10,
    JSON_PATH_NESTING_MAX = 64,      /* parentheses, negations and filters inside each other */
    JSON_PATH_FILTERS_MAX = 8,       /* filters inside each other */
    JSON_PATH_MATCHES_MAX = 4000000,
};

/* Zeroed is empty. */
struct json_path {
    bool legacy;  /* it does not begin with $, and commands answer with one value */
    bool is_root; /* it is $ or . */
    /* Private: path_priv.h */
    uint32_t first;
    struct buf nodes, literals;
};

/* ERR_INVALID says what is wrong and where. Free the path in any case. */
enum err json_path_parse(struct slice text, struct json_path *out) WARN_UNUSED;
void json_path_free(struct json_path *p);

/* Offsets in the document. */
struct json_match {
    uint32_t value;
    uint32_t start;  /* of the member's name; in an array the same as `value` */
    uint32_t parent; /* not for the root */
    uint32_t depth;  /* how many arrays and objects are around it; 0: it is the root */
};

/* What the limit of work depends on, beside the path. */
struct json_path_limit {
    size_t document_bytes; /* of the whole document, even if an excerpt is searched */
    bool is_replay;        /* the write was accepted, perhaps by a server that does not count the text that patterns read */
};

/* Appends a struct json_match to `out` for each value that the path selects. ERR_INVALID: that takes too much work. */
enum err json_path_find(const struct json_path *p, const uint8_t *document, struct json_path_limit limit, struct buf *out) WARN_UNUSED;

static inline size_t json_matches_count(const struct buf *matches)
{
    return matches->size / sizeof(struct json_match);
}

static inline const struct json_match *json_matches_at(const struct buf *matches, size_t i)
{
    return (const struct json_match *)(const void *)matches->data + i;
}

/* Puts the matches into the order of the document, and removes repetitions. */
void json_matches_sort(struct buf *matches);

/* For each match, how often its value has been selected before. NULL: no value is selected twice. The caller frees the array. */
uint32_t *json_matches_repetitions(const struct buf *matches);

enum json_path_end { JSON_PATH_ENDS_IN_NAME, JSON_PATH_ENDS_IN_INDEX, JSON_PATH_NOT_DEFINITE };

/*
 * For adding a member. A path is definite if it consists of single names and indexes. If it also ends in a name, it loses that step, and
 * *name is that name as a value, which lives as long as the path.
 */
enum json_path_end json_path_cut(struct json_path *p, const uint8_t **name);

#endif
