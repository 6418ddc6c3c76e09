/*
 * pattern.c - PCRE2 makes a callout before each item of the pattern that it tries, and the callout counts the work.
 *
 * One item, such as [a-z]+, may read any amount of text. If it matches, the next callout shows how far it has moved. If it fails, nothing
 * shows what it has read. So the few kinds of item that can read far and then fail pay for that in advance.
 */
#include "engine/json/pattern.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/json/path.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>

enum {
    COMPILE_WORK = 200, /* beside the bytes of the pattern */
    TEXT_BYTES_PER_WORK = 8,
    FRAME_BYTES_PER_WORK = 1024, /* PCRE2 copies a frame, which grows with the number of groups */
    ITEM_BYTES_PER_PASS = 64,    /* a long class is searched for each character */
    ADVANCE_FREE_BYTES = 64,     /* most items fail at their first character, so a short reach is not paid in advance */
    REPEATS_MAX = 65535,
    MATCH_HEAP_KB = 16 << 10,
};

struct json_matcher {
    int64_t *work;
    bool counts_text;
    pcre2_match_data *match;
    pcre2_match_context *limits;

    const uint8_t *pattern;
    pcre2_code *compiled; /* NULL: it is not valid */
    size_t frame_bytes;
    uint32_t lookbehind;

    size_t position, passes; /* of the last callout and its item */
};

/* The n of a quantifier {n}, {n,} or {n,m}, or else 1. The braces of \x, \o and \g hold no quantifier. */
static size_t least_repeats(struct slice item)
{
    size_t least = 1;

    for (size_t at = 1; at < item.size; at++) {
        size_t n = 0;

        if (item.data[at] != '{' || (at >= 2 && item.data[at - 2] == '\\' && strchr("xog", item.data[at - 1]) != NULL))
            continue;
        while (at + 1 < item.size && isdigit(item.data[at + 1]) && n <= REPEATS_MAX)
            n = n * 10 + (size_t)(item.data[++at] - '0');
        least = n > least ? n : least;
    }
    return least;
}

static bool begins_with(struct slice item, const char *start)
{
    return item.size >= strlen(start) && memcmp(item.data, start, strlen(start)) == 0;
}

static bool is_back_reference(struct slice item)
{
    return begins_with(item, "(?P=") || (item.size > 1 && item.data[0] == '\\' && strchr("123456789gk", item.data[1]) != NULL);
}

static size_t longest_capture(const pcre2_callout_block *block)
{
    size_t longest = 0;

    for (size_t i = 1; i < block->capture_top; i++)
        if (block->offset_vector[2 * i] != PCRE2_UNSET && block->offset_vector[2 * i + 1] - block->offset_vector[2 * i] > longest)
            longest = block->offset_vector[2 * i + 1] - block->offset_vector[2 * i];
    return longest;
}

/* How much the item may read without moving forward. */
static size_t reach_of(const struct json_matcher *m, const pcre2_callout_block *block, struct slice item)
{
    size_t reach = least_repeats(item), rest = block->subject_length - block->current_position;

    if (begins_with(item, "(?<") || begins_with(item, "(*"))
        return m->lookbehind < block->current_position ? m->lookbehind : block->current_position;
    if (is_back_reference(item))
        reach *= longest_capture(block);
    else if (reach > 1 && begins_with(item, "\\X"))
        reach = rest;
    return reach < rest ? reach : rest;
}

static size_t text_work(struct json_matcher *m, const pcre2_callout_block *block)
{
    struct slice text = json_string(m->pattern);
    struct slice item = slice_of(text.data + block->pattern_position, text.size - block->pattern_position);
    size_t bytes = block->current_position > m->position ? (block->current_position - m->position) * m->passes : 0, reach;

    if (block->next_item_length < item.size)
        item.size = block->next_item_length;
    reach = item.size > 1 && item.data[0] != ')' ? reach_of(m, block, item) : 0; /* the items inside a group pay for its repeats */
    m->position = block->current_position;
    m->passes = 1 + item.size / ITEM_BYTES_PER_PASS;
    bytes += reach * m->passes > ADVANCE_FREE_BYTES ? reach * m->passes - ADVANCE_FREE_BYTES : 0;
    return bytes / TEXT_BYTES_PER_WORK + m->passes - 1 + m->frame_bytes / FRAME_BYTES_PER_WORK;
}

/* A negative result ends the match. */
static int before_item(pcre2_callout_block *block, void *matcher)
{
    struct json_matcher *m = matcher;

    *m->work -= 1 + (m->counts_text ? (int64_t)text_work(m, block) : 0);
    return *m->work < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

struct json_matcher *json_matcher_new(int64_t *work, bool counts_text)
{
    struct json_matcher *m = xcalloc(1, sizeof *m);

    m->work = work;
    m->counts_text = counts_text;
    m->match = pcre2_match_data_create(1, NULL);
    m->limits = pcre2_match_context_create(NULL);
    check(m->match != NULL && m->limits != NULL);
    (void)pcre2_set_heap_limit(m->limits, MATCH_HEAP_KB);
    (void)pcre2_set_callout(m->limits, before_item, m);
    return m;
}

void json_matcher_free(struct json_matcher *m)
{
    if (m == NULL)
        return;
    pcre2_code_free(m->compiled);
    pcre2_match_data_free(m->match);
    pcre2_match_context_free(m->limits);
    free(m);
}

static void compile(struct json_matcher *m, const uint8_t *pattern)
{
    const uint32_t options = PCRE2_UTF | PCRE2_UCP | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT;
    struct slice text = json_string(pattern);
    PCRE2_SIZE offset;
    int error;

    pcre2_code_free(m->compiled);
    m->compiled = pcre2_compile(text.data, text.size, options, &error, &offset, NULL);
    m->pattern = pattern;
    *m->work -= COMPILE_WORK + (int64_t)text.size;
    if (m->compiled == NULL)
        return;
    (void)pcre2_pattern_info(m->compiled, PCRE2_INFO_FRAMESIZE, &m->frame_bytes);
    (void)pcre2_pattern_info(m->compiled, PCRE2_INFO_MAXLOOKBEHIND, &m->lookbehind);
}

bool json_matcher_finds(struct json_matcher *m, const uint8_t *pattern, struct slice text)
{
    int result;

    if (json_string(pattern).size > JSON_PATH_BYTES_MAX) /* from the document; PCRE2 would take 20 times its size, and then reject it */
        return false;
    if (m->pattern != pattern)
        compile(m, pattern);
    if (m->compiled == NULL)
        return false;
    m->position = m->passes = 0;
    result = pcre2_match(m->compiled, text.data, text.size, 0, 0, m->match, m->limits);
    if (result < 0 && result != PCRE2_ERROR_NOMATCH)
        *m->work = -1;
    return result >= 0;
}
