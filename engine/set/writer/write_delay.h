/*
 * write_delay.h - how long one write waits while compaction or expiry is behind (pressure.c).
 *
 * The delay must slow down those who cause the backlog, and not the clients beside them. So it grows with the size of the write, and a few
 * small writes in each period are not delayed at all.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_WRITE_DELAY_H
#define CAIRN_ENGINE_SET_WRITER_WRITE_DELAY_H

#include <stdatomic.h>
#include <stddef.h>

enum {
    WRITE_DELAY_US_MAX = 1000000,
    WRITE_DELAY_EXEMPT_BYTES = 8 << 10, /* in each period. That is too little to matter for compaction */
};

struct write_size {
    size_t bytes;
    size_t elements; /* of big collections; each is a row of its own */
};

/* unit_us is the delay of a small write. An exempt write gets 0, and its bytes are taken from *exempt_bytes. */
unsigned write_delay_us(unsigned unit_us, struct write_size size, atomic_size_t *exempt_bytes);

#endif
