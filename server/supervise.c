/*
 * supervise.c - datagrams, whose loss is logged and harmless; and the thread that repeats one of them while the server is busy.
 */
#include "server/supervise.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/background.h"
#include "base/check.h"
#include "base/log.h"

void supervise_notify(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = path != NULL ? strlen(path) : 0;
    int fd;

    if (size < 2 || size >= sizeof address.sun_path || (path[0] != '/' && path[0] != '@'))
        return;
    memcpy(address.sun_path, path, size);
    if (path[0] == '@') /* an abstract name */
        address.sun_path[0] = '\0';
    fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&address,
                         (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size)) < 0)
        log_event(LOG_WARNING, "supervisor not told: state=%s error=\"%s\"", state, strerror(errno));
    if (fd >= 0)
        close(fd);
}

/* ---- More time ---- */

enum { ASKED_PERIODS = 6 }; /* a few of the messages may come late */

static struct {
    struct background thread;
    char message[128]; /* Set once by each work, as is every_ms */
    msec_t every_ms;
} work;

static void work_run(void *context)
{
    (void)context;
    do
        supervise_notify(work.message);
    while (background_sleep(&work.thread, work.every_ms));
}

void supervise_work_begin(const char *status, msec_t every_ms)
{
    check(!background_is_running(&work.thread));
    snprintf(work.message, sizeof work.message, "STATUS=%s\nEXTEND_TIMEOUT_USEC=%lld", status, (long long)every_ms * ASKED_PERIODS * 1000);
    work.every_ms = every_ms;
    check(background_start(&work.thread, "supervise", work_run, NULL) == OK);
}

void supervise_work_end(void)
{
    background_stop(&work.thread);
}
