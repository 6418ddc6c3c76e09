/*
 * portable_numbers.h - logs a command with its floating-point numbers in a form that every replica reads.
 *
 * Cairn accepts what Redis accepts, including hexadecimal numbers, and leading spaces in a range. Valkey does not, and as a replica it
 * skips such a command without stopping.
 */
#ifndef CAIRN_SERVER_CMD_COMMON_PORTABLE_NUMBERS_H
#define CAIRN_SERVER_CMD_COMMON_PORTABLE_NUMBERS_H

#include "server/run/call.h"

/* From the word `first` to the end of the request, each group of `step` words begins with `count` numbers or score bounds. */
struct number_places {
    size_t first, step, count;
};

/* Call it after the command has changed `o`, unless it has deleted it. If all numbers are portable, the request is logged as it came. */
void portable_numbers_log(struct call *c, struct obj *o, struct number_places places);

#endif
