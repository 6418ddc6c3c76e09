/*
 * pump.h - copies bytes between a client's socket and the master's, without looking at them.
 *
 * (1) Each byte is written once and in order. Nothing is read from one end while bytes are waiting for the other.
 * (2) A pump owns a buffer only while a socket is full. It holds at most one read for each direction.
 * (3) The end of the client's input is passed on, and the replies keep flowing. The end of the master's output ends the pump.
 * Threads: a pump belongs to one thread, which reports the edge-triggered events of both sockets.
 */
#ifndef CAIRN_SERVER_PROXY_PUMP_H
#define CAIRN_SERVER_PROXY_PUMP_H

#include "base/net/tls_socket.h"
#include "base/slice.h"

#include <stdatomic.h>

enum {
    PUMP_READ_BYTES = 64 << 10,
    PUMP_BUDGET_BYTES = 16 << 20,    /* while the buffers of all pumps hold more than this, */
    PUMP_SHORT_READ_BYTES = 2 << 10, /* a read takes only this much */
};

/* What the pumps of one thread share. */
struct pump_space {
    _Atomic uint64_t *buffered;          /* the size of the buffers of all threads */
    uint64_t request_bytes, reply_bytes; /* read since the thread last cleared these counters */
    uint8_t bytes[PUMP_READ_BYTES];
};

static inline bool pump_space_is_short(const struct pump_space *space)
{
    return atomic_load_explicit(space->buffered, memory_order_relaxed) > PUMP_BUDGET_BYTES;
}

struct pump_end {
    int fd; /* -1: closed */
    struct ssl_st *tls;
    bool readable, writable; /* a call may make progress; cleared when the socket is known to be empty or full */
    bool hung_up;            /* the peer sends nothing more, although the socket may still hold bytes */
    bool input_ended;
    bool output_ended; /* the sending side is shut down, or broken */
    uint8_t *unsent;   /* for this socket; NULL: nothing */
    size_t unsent_at, unsent_size;
};

struct pump {
    struct pump_end client, master;
};

void pump_end_notice(struct pump_end *e, uint32_t epoll_events);
void pump_end_close(struct pump_end *e, struct pump_space *space);

/* Returns the number of bytes read. If that is 0, `input_ended` tells whether more may come. */
size_t pump_end_read(struct pump_end *e, uint8_t *to, size_t room);

/* Writes what the socket takes, and keeps the rest. Nothing may be unsent before. */
void pump_end_write(struct pump_end *e, struct pump_space *space, struct slice bytes);

/* Writes what was kept. Returns true if nothing is left. */
bool pump_end_flush(struct pump_end *e, struct pump_space *space);

enum pump_state {
    PUMP_WAITS, /* for an event */
    PUMP_BUSY,  /* it has used its turn; run it again without waiting for an event */
    PUMP_ENDED,
};

/* Passes on no further input of the client, as if it had closed its sending side. */
void pump_end_requests(struct pump *p);

enum pump_state pump_run(struct pump *p, struct pump_space *space);

#endif
