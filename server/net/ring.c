/*
 * ring.c - io_uring by its system calls: submit, and take the results.
 *
 * Each request carries MSG_DONTWAIT, so the kernel ends it within the call that submits it, and each one reports its end, so that
 * this is seen and not believed.
 */
#include "server/net/ring.h"

#include <errno.h>
#include <linux/io_uring.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"

struct ring {
    int fd;
    /* Shared with the kernel, which moves the submissions' head and the completions' tail. */
    void *queues;
    size_t queues_bytes;
    struct io_uring_sqe *submissions;
    struct io_uring_cqe *completions;
    uint32_t *submit_head, *submit_tail, *complete_head, *complete_tail;
    uint32_t submit_mask, complete_mask;
};

void ring_close(struct ring *r)
{
    if (r == NULL)
        return;
    if (r->submissions != NULL)
        munmap(r->submissions, RING_MAX * sizeof *r->submissions);
    if (r->queues != NULL)
        munmap(r->queues, r->queues_bytes);
    if (r->fd >= 0)
        close(r->fd);
    free(r);
}

static void *map(const struct ring *r, size_t bytes, off_t what)
{
    void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, r->fd, what);

    return at == MAP_FAILED ? NULL : at;
}

enum err ring_open(struct ring **out)
{
    /* SUBMIT_ALL: a request that is refused does not hold up those behind it. Linux 5.18; all else here is older. */
    struct io_uring_params p = {.flags = IORING_SETUP_SUBMIT_ALL};
    struct ring *r = xcalloc(1, sizeof *r);
    uint32_t *order;
    uint8_t *queues;

    r->fd = (int)syscall(SYS_io_uring_setup, RING_MAX, &p);
    if (r->fd < 0) {
        enum err e = err_set(ERR_IO, "%s", strerror(errno));

        ring_close(r);
        return e;
    }
    check(p.sq_entries == RING_MAX && (p.features & IORING_FEAT_SINGLE_MMAP) != 0);
    r->queues_bytes = p.sq_off.array + p.sq_entries * sizeof(uint32_t);
    if (r->queues_bytes < p.cq_off.cqes + p.cq_entries * sizeof *r->completions)
        r->queues_bytes = p.cq_off.cqes + p.cq_entries * sizeof *r->completions;
    queues = r->queues = map(r, r->queues_bytes, IORING_OFF_SQ_RING);
    r->submissions = map(r, RING_MAX * sizeof *r->submissions, IORING_OFF_SQES);
    if (r->queues == NULL || r->submissions == NULL) {
        enum err e = err_set(ERR_IO, "mmap: %s", strerror(errno));

        ring_close(r);
        return e;
    }
    r->completions = (struct io_uring_cqe *)(queues + p.cq_off.cqes);
    r->submit_head = (uint32_t *)(queues + p.sq_off.head);
    r->submit_tail = (uint32_t *)(queues + p.sq_off.tail);
    r->complete_head = (uint32_t *)(queues + p.cq_off.head);
    r->complete_tail = (uint32_t *)(queues + p.cq_off.tail);
    r->submit_mask = *(uint32_t *)(queues + p.sq_off.ring_mask);
    r->complete_mask = *(uint32_t *)(queues + p.cq_off.ring_mask);
    order = (uint32_t *)(queues + p.sq_off.array);
    for (uint32_t i = 0; i < RING_MAX; i++)
        order[i] = i;
    *out = r;
    return OK;
}

/* Returns how many have ended. */
static size_t take_results(struct ring *r, struct ring_part *parts)
{
    uint32_t head = *r->complete_head, tail = __atomic_load_n(r->complete_tail, __ATOMIC_ACQUIRE);
    size_t count = tail - head;

    for (; head != tail; head++) {
        const struct io_uring_cqe *c = &r->completions[head & r->complete_mask];

        parts[c->user_data].done = c->res < 0 ? -1 : c->res;
    }
    __atomic_store_n(r->complete_head, head, __ATOMIC_RELEASE);
    return count;
}

static void run(struct ring *r, uint8_t operation, uint32_t flags, struct ring_part *parts, size_t count)
{
    uint32_t tail = *r->submit_tail;
    size_t submitted = 0, ended = 0;

    check(count <= RING_MAX);
    for (size_t i = 0; i < count; i++) {
        parts[i].done = -1;
        r->submissions[(tail + i) & r->submit_mask] = (struct io_uring_sqe){
            .opcode = operation,
            .fd = parts[i].fd,
            .addr = (uint64_t)(uintptr_t)parts[i].data,
            .len = parts[i].size > INT32_MAX ? INT32_MAX : (uint32_t)parts[i].size,
            .msg_flags = flags,
            .user_data = i,
        };
    }
    __atomic_store_n(r->submit_tail, tail + (uint32_t)count, __ATOMIC_RELEASE);
    while (submitted < count) {
        long n = syscall(SYS_io_uring_enter, r->fd, count - submitted, 0, 0, NULL, 0);

        if (n > 0)
            submitted += (size_t)n;
        else if (n == 0 || errno != EINTR)
            break; /* no memory: the kernel has not looked at the others, and will not */
    }
    if (submitted < count)
        __atomic_store_n(r->submit_tail, __atomic_load_n(r->submit_head, __ATOMIC_ACQUIRE), __ATOMIC_RELEASE);
    while ((ended += take_results(r, parts)) < submitted)
        check(syscall(SYS_io_uring_enter, r->fd, 0, submitted - ended, IORING_ENTER_GETEVENTS, NULL, 0) >= 0 ||
              errno == EINTR);
}

void ring_receive(struct ring *r, struct ring_part *parts, size_t count)
{
    run(r, IORING_OP_RECV, MSG_DONTWAIT, parts, count);
}

void ring_send(struct ring *r, struct ring_part *parts, size_t count)
{
    run(r, IORING_OP_SEND, MSG_DONTWAIT | MSG_NOSIGNAL, parts, count);
}
