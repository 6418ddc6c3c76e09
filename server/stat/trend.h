/*
 * trend.h - the node's throughput over the last five minutes, for INFO history.
 *
 * Threads: samples come from one thread; the section is written on any.
 */
#ifndef CAIRN_SERVER_STAT_TREND_H
#define CAIRN_SERVER_STAT_TREND_H

#include "base/buf.h"
#include "base/types.h"

enum { TREND_STEP_MS = 2000, TREND_STEPS = 150 };

enum trend_counter { TREND_COMMANDS, TREND_INPUT_BYTES, TREND_OUTPUT_BYTES, TREND_LOG_BYTES, TREND_COUNTERS };

struct trend;

struct trend *trend_new(void);
void trend_free(struct trend *t); /* accepts NULL */

/* Takes the counters' totals at a time of clock_steady_ms(). Call it more often than once a step. */
void trend_sample(struct trend *t, msec_t now_ms, const uint64_t totals[TREND_COUNTERS]);

/* Appends the lines of INFO history. The context is a struct trend. */
void trend_write(void *context, struct buf *out);

#endif
