/*
 * bare.c - a server that does no work: shows what Cairn's way of using sockets costs by itself.
 *
 *   bare PORT
 *
 * It listens on loopback, reads and writes for all ready clients in one system call each, as Cairn does, and answers whatever it has read
 * with a value of 128 bytes. So it serves only clients that send one short request at a time.
 */
#include "base/check.h"
#include "server/net/ring.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SLOT_BYTES = 320, VALUE_BYTES = 128, BACKLOG = 4096 };

static int poller;

static void watch(int fd)
{
    check(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN, .data.fd = fd}) == 0);
}

static int listen_on(uint16_t port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;

    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* accepted sockets inherit it */
    if (bind(fd, (struct sockaddr *)&at, sizeof at) != 0 || listen(fd, BACKLOG) != 0) {
        perror("bare: listen");
        exit(1);
    }
    return fd;
}

static void turn(struct ring *ring, int listener, char *reply, size_t reply_size)
{
    static char slots[RING_MAX][SLOT_BYTES];
    struct epoll_event events[RING_MAX];
    struct ring_part parts[RING_MAX];
    int ready = epoll_wait(poller, events, RING_MAX, -1);
    size_t count = 0, answered = 0;

    check(ready >= 0 || errno == EINTR);
    for (int i = 0; i < ready; i++)
        if (events[i].data.fd == listener)
            watch(accept4(listener, NULL, NULL, SOCK_NONBLOCK));
        else
            parts[count++] = (struct ring_part){events[i].data.fd, slots[i], SLOT_BYTES, -1};
    ring_receive(ring, parts, count);
    for (size_t i = 0; i < count; i++)
        if (parts[i].done > 0)
            parts[answered++] = (struct ring_part){parts[i].fd, reply, reply_size, -1};
        else
            close(parts[i].fd);
    ring_send(ring, parts, answered);
}

int main(int argc, char **argv)
{
    char reply[VALUE_BYTES + 16];
    size_t reply_size = (size_t)snprintf(reply, sizeof reply, "$%d\r\n%0*d\r\n", VALUE_BYTES, VALUE_BYTES, 0);
    unsigned long port = argc == 2 ? strtoul(argv[1], NULL, 10) : 0;
    struct ring *ring = NULL;
    int listener;

    if (port == 0 || port > UINT16_MAX) {
        fprintf(stderr, "usage: bare PORT\n");
        return 2;
    }
    if (ring_open(&ring) != OK) {
        fprintf(stderr, "bare: no io_uring: %s\n", err_text());
        return 1;
    }
    poller = epoll_create1(0);
    listener = listen_on((uint16_t)port);
    watch(listener);
    for (;;)
        turn(ring, listener, reply, reply_size);
}
