/*
 * text.h - the strings and numbers that JSON and JSONPath have in common.
 *
 * Both readers append one value (value.h) and move *at behind what they have read. They return NULL, or what is wrong at *at.
 */
#ifndef CAIRN_ENGINE_JSON_TEXT_H
#define CAIRN_ENGINE_JSON_TEXT_H

#include "base/buf.h"

/* *at is at the opening quote, which may be ' or ". scratch is for strings with escapes. */
const char *json_text_string(const uint8_t **at, const uint8_t *end, struct buf *scratch, struct buf *out);

const char *json_text_number(const uint8_t **at, const uint8_t *end, struct buf *out);

bool json_text_is_utf8(struct slice text);

static inline bool json_text_is_space(uint8_t c)
{
    return c == ' ' || c == '\n' || c == '\t' || c == '\r';
}

#endif
