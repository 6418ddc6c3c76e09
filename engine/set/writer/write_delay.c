/* write_delay.c - see write_delay.h. */
#include "engine/set/writer/write_delay.h"

#include "base/clamp.h"

enum {
    UNIT_BYTES = 16 << 10, /* so many bytes or elements count as one more small write */
    UNIT_ELEMENTS = 64,
    EXEMPT_BYTES_MIN = 256, /* each write takes at least so many */
};

static bool is_exempt(size_t bytes, atomic_size_t *exempt_bytes)
{
    size_t left = atomic_load_explicit(exempt_bytes, memory_order_relaxed), cost = bytes > EXEMPT_BYTES_MIN ? bytes : EXEMPT_BYTES_MIN;

    while (cost <= left)
        if (atomic_compare_exchange_weak(exempt_bytes, &left, left - cost))
            return true;
    return false;
}

unsigned write_delay_us(unsigned unit_us, struct write_size size, atomic_size_t *exempt_bytes)
{
    uint64_t by_bytes = size.bytes / UNIT_BYTES, by_elements = size.elements / UNIT_ELEMENTS;

    if (unit_us == 0 || is_exempt(size.bytes, exempt_bytes))
        return 0;
    return (unsigned)clamp_u64(unit_us * (1 + (by_bytes > by_elements ? by_bytes : by_elements)), 0, WRITE_DELAY_US_MAX);
}
