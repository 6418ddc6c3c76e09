/*
 * text.h - what others wrote (names, addresses, error codes, keys) inside JSON and inside the labels of metrics.
 *
 * Both formats are UTF-8: bytes that are not come out as U+FFFD, and nothing in a text can end it.
 */
#ifndef CAIRN_BASE_TEXT_H
#define CAIRN_BASE_TEXT_H

#include "base/buf.h"

void text_label(struct buf *out, struct slice text); /* appends it as "text", for a label */
void text_json(struct buf *out, struct slice text);  /* appends it as "text", for JSON */

#endif
