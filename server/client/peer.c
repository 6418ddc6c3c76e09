/*
 * peer.c - addresses and options of connected sockets.
 */
#include "server/client/peer.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/num.h"

static void print(const struct sockaddr_storage *address, char out[64])
{
    char ip[INET6_ADDRSTRLEN] = "?";

    if (address->ss_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)address;

        inet_ntop(AF_INET, &v4->sin_addr, ip, sizeof ip);
        snprintf(out, 64, "%s:%d", ip, ntohs(v4->sin_port));
    } else if (address->ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;

        if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
            inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], ip, sizeof ip);
            snprintf(out, 64, "%s:%d", ip, ntohs(v6->sin6_port));
        } else {
            inet_ntop(AF_INET6, &v6->sin6_addr, ip, sizeof ip);
            snprintf(out, 64, "[%s]:%d", ip, ntohs(v6->sin6_port));
        }
    } else {
        snprintf(out, 64, "?:0");
    }
}

void peer_addresses(int fd, char address[64], char local_address[64])
{
    struct sockaddr_storage peer = {0}, local = {0};
    socklen_t peer_size = sizeof peer, local_size = sizeof local;

    getpeername(fd, (struct sockaddr *)&peer, &peer_size);
    getsockname(fd, (struct sockaddr *)&local, &local_size);
    if (local.ss_family == AF_UNIX) {
        const struct sockaddr_un *path = (const struct sockaddr_un *)&local;

        snprintf(address, 64, "%.60s:0", path->sun_path);
        memcpy(local_address, address, 64);
        return;
    }
    print(&peer, address);
    print(&local, local_address);
}

void peer_options(int fd, int64_t keepalive_s)
{
    int on = 1, idle = (int)keepalive_s, interval = idle / 3 > 0 ? idle / 3 : 1, count = 3;

    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (keepalive_s <= 0)
        return;
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
}

static bool is_local(const struct sockaddr_storage *peer)
{
    if (peer->ss_family == AF_INET)
        return (ntohl(((const struct sockaddr_in *)peer)->sin_addr.s_addr) >> 24) == 127;
    if (peer->ss_family == AF_INET6) {
        const struct in6_addr *v6 = &((const struct sockaddr_in6 *)peer)->sin6_addr;

        return IN6_IS_ADDR_LOOPBACK(v6) || (IN6_IS_ADDR_V4MAPPED(v6) && v6->s6_addr[12] == 127);
    }
    return true;
}

bool peer_is_local(int fd)
{
    struct sockaddr_storage peer = {0};
    socklen_t size = sizeof peer;

    return getpeername(fd, (struct sockaddr *)&peer, &size) == 0 && is_local(&peer);
}

bool peer_parse(struct slice text, char address[64], bool *is_loopback)
{
    struct sockaddr_storage peer = {0};
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
    char ip[64] = "", *colon;
    uint64_t port;

    if (text.size == 0 || text.size >= sizeof ip || memchr(text.data, '\0', text.size) != NULL)
        return false;
    memcpy(ip, text.data, text.size);
    colon = strrchr(ip, ':');
    if (colon == NULL || !num_parse_u64(slice_str(colon + 1), &port) || port > UINT16_MAX)
        return false;
    *colon = '\0';
    v4.sin_port = v6.sin6_port = htons((uint16_t)port);
    if (ip[0] == '[' && colon[-1] == ']') {
        colon[-1] = '\0';
        if (inet_pton(AF_INET6, ip + 1, &v6.sin6_addr) != 1)
            return false;
        memcpy(&peer, &v6, sizeof v6);
    } else if (inet_pton(AF_INET, ip, &v4.sin_addr) == 1) {
        memcpy(&peer, &v4, sizeof v4);
    } else {
        return false;
    }
    print(&peer, address);
    *is_loopback = is_local(&peer);
    return true;
}

void peer_reset_on_close(int fd)
{
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
}

void peer_flush_on_close(int fd)
{
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 0}, sizeof(struct linger));
}

int64_t peer_silence_ms(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;

    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_last_ack_recv : 0;
}

void peer_discard_input(int fd)
{
    char bytes[16 << 10];
    int unread = 0;
    ssize_t got;

    (void)ioctl(fd, FIONREAD, &unread);
    while (unread > 0 && (got = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT)) > 0)
        unread -= (int)got;
}

bool peer_has_all(int fd)
{
    int unacknowledged = 0;

    return ioctl(fd, TIOCOUTQ, &unacknowledged) == 0 && unacknowledged == 0;
}
