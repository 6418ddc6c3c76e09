/*
 * pump_batch.h - does the first read and write of many pumps in two system calls, with io_uring.
 *
 * It only saves work: pump_run must follow for each pump, and handles TLS, further bytes, full sockets, errors and the end of input.
 * Threads: a batch belongs to the thread of its pumps.
 */
#ifndef CAIRN_SERVER_PROXY_PUMP_BATCH_H
#define CAIRN_SERVER_PROXY_PUMP_BATCH_H

#include "server/proxy/pump.h"

struct pump_batch;

/* Returns NULL if io_uring is not available. The other functions do nothing with NULL. */
struct pump_batch *pump_batch_new(struct pump_space *space);
void pump_batch_free(struct pump_batch *b);

/* Adds one end of a pump, at most once between two runs. A batch that is full runs by itself. */
void pump_batch_add(struct pump_batch *b, struct pump *p, struct pump_end *from);
void pump_batch_run(struct pump_batch *b);

#endif
