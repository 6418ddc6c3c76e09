/*
 * wide_link.c - relays IP packets between two TUN devices with a delay, random loss and a limited rate. Not every kernel has netem.
 *
 *   wide_link FD FD SEED
 *
 * Each line "DELAY_US LOSS_PER_MILLION BYTES_PER_SECOND" on standard input sets both directions, and is answered with an empty line.
 * A rate of 0 means no limit. A packet is lost when it would arrive, so a cut also loses what is on its way. The program ends with its input.
 */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    PACKET_BYTES_MAX = 1500,
    PACKETS_MAX = 16384,  /* on their way in one direction */
    BUFFERED_US = 200000, /* a limited link drops a packet that would have to wait for longer */
    TURN_US = 1000,       /* packets are handled in turns, which saves processor time */
    MILLION = 1000000,
};

struct packet {
    int64_t arrives_us;
    size_t size;
    uint8_t data[PACKET_BYTES_MAX];
};

struct direction {
    int from, to;
    int64_t busy_until_us;
    size_t first, count;
    struct packet packets[PACKETS_MAX];
};

struct quality {
    long delay_us, loss_per_million, bytes_per_second;
};

static int64_t now_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * MILLION + t.tv_nsec / 1000;
}

static void receive(struct direction *d, const struct quality *q, int64_t now)
{
    if (d->busy_until_us < now)
        d->busy_until_us = now;
    while (d->count < PACKETS_MAX) {
        struct packet *p = &d->packets[(d->first + d->count) % PACKETS_MAX];
        const ssize_t size = read(d->from, p->data, sizeof p->data);

        if (size <= 0)
            return;
        if (d->busy_until_us - now > BUFFERED_US)
            continue;
        if (q->bytes_per_second > 0)
            d->busy_until_us += size * MILLION / q->bytes_per_second;
        p->size = (size_t)size;
        p->arrives_us = d->busy_until_us + q->delay_us;
        d->count++;
    }
}

static void deliver(struct direction *d, const struct quality *q, int64_t now)
{
    while (d->count > 0 && d->packets[d->first].arrives_us <= now) {
        const struct packet *p = &d->packets[d->first];

        if (lrand48() % MILLION >= q->loss_per_million && write(d->to, p->data, p->size) < 0)
            perror("wide_link: write");
        d->first = (d->first + 1) % PACKETS_MAX;
        d->count--;
    }
}

static bool read_quality(struct quality *q)
{
    char line[128], *at = line;

    if (fgets(line, sizeof line, stdin) == NULL)
        return false;
    q->delay_us = strtol(at, &at, 10);
    q->loss_per_million = strtol(at, &at, 10);
    q->bytes_per_second = strtol(at, &at, 10);
    return write(STDOUT_FILENO, "\n", 1) == 1;
}

/* Until the next packet arrives, in milliseconds; -1 if none is on its way. */
static int rest_ms(const struct direction both[2], int64_t now)
{
    int64_t next = INT64_MAX;

    for (int i = 0; i < 2; i++)
        if (both[i].count > 0 && both[i].packets[both[i].first].arrives_us < next)
            next = both[i].packets[both[i].first].arrives_us;
    return next == INT64_MAX ? -1 : next <= now ? 0 : (int)((next - now + 999) / 1000);
}

int main(int argc, char **argv)
{
    static struct direction both[2];
    struct quality q = {0};

    if (argc != 4)
        return 2;
    both[0].from = both[1].to = (int)strtol(argv[1], NULL, 10);
    both[1].from = both[0].to = (int)strtol(argv[2], NULL, 10);
    srand48(strtol(argv[3], NULL, 10));
    for (;;) {
        struct pollfd fds[] = {{both[0].from, POLLIN, 0}, {both[1].from, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};

        if (poll(fds, 3, rest_ms(both, now_us())) > 0 && fds[2].revents != 0 && !read_quality(&q))
            return 0;
        for (int i = 0; i < 2; i++) {
            if (fds[i].revents != 0)
                receive(&both[i], &q, now_us());
            deliver(&both[i], &q, now_us());
        }
        usleep(TURN_US);
    }
}
