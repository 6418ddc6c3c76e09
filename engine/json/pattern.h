/*
 * pattern.h - the regular expressions of filters, with their work counted.
 */
#ifndef CAIRN_ENGINE_JSON_PATTERN_H
#define CAIRN_ENGINE_JSON_PATTERN_H

#include "engine/json/value.h"

/* It keeps the pattern that was used last. */
struct json_matcher;

/* Matches subtract from *work, and make it negative when they give up. counts_text: also for the text that an item of the pattern reads. */
struct json_matcher *json_matcher_new(int64_t *work, bool counts_text);
void json_matcher_free(struct json_matcher *m);

/* pattern: a string, which must stay where it is. One that is not valid matches nothing. */
bool json_matcher_finds(struct json_matcher *m, const uint8_t *pattern, struct slice text);

#endif
