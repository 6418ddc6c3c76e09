/*
 * s3_process.c - posix_spawn does not copy the server's page tables, as fork would. The command gets a process group of its own, so that
 * its children can be killed with it. It inherits the environment and standard error, and no other descriptor.
 */
#include "persistence/s3/s3_process.h"

#include "base/check.h"
#include "base/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_MS = 10, READ_BYTES = 4096 };

struct child {
    pid_t pid;
    int output; /* -1 after its end */
    bool exited;
    int status;
};

static enum err spawn(const char *command, int output, pid_t *pid)
{
    char *words[] = {(char *)"sh", (char *)"-c", (char *)command, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    int failure;

    sigemptyset(&none);
    sigfillset(&all);
    check(posix_spawn_file_actions_init(&files) == 0 && posix_spawnattr_init(&attributes) == 0);
    check(posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO) == 0);
    check(posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0) == 0);
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 34
    check(posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1) == 0);
#endif
    check(posix_spawnattr_setsigmask(&attributes, &none) == 0 && posix_spawnattr_setsigdefault(&attributes, &all) == 0);
    check(posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF) == 0);
    failure = posix_spawn(pid, "/bin/sh", &files, &attributes, words, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return failure == 0 ? OK : err_set(ERR_IO, "the command could not be started: %s", strerror(failure));
}

/* Waits up to POLL_MS for output. Returns whether there was any. */
static bool output_read(struct child *c, struct buf *out)
{
    struct pollfd readable = {.fd = c->output, .events = POLLIN};
    ssize_t n;

    if (poll(&readable, 1, POLL_MS) <= 0)
        return false;
    n = read(c->output, buf_reserve(out, READ_BYTES), READ_BYTES);
    if (n == 0 || (n < 0 && errno != EINTR)) {
        close(c->output);
        c->output = -1;
        return false;
    }
    out->size += n > 0 ? (size_t)n : 0;
    return true;
}

/* The end of the output is not awaited: an agent that the command has started may keep the pipe open. */
static enum err await(struct child *c, const atomic_bool *cancelled, struct buf *out)
{
    msec_t until_ms = clock_steady_ms() + S3_PROCESS_SECONDS_MAX * 1000;

    while (output_read(c, out) || !c->exited) {
        if (!c->exited) {
            pid_t ended = waitpid(c->pid, &c->status, WNOHANG);

            c->exited = ended != 0;
            if (ended < 0)
                return err_set(ERR_IO, "the exit status of the command is unknown: %s", strerror(errno));
        }
        if (out->size > S3_PROCESS_OUTPUT_MAX)
            return err_set(ERR_IO, "the command printed more than %d kB", S3_PROCESS_OUTPUT_MAX >> 10);
        if (cancelled != NULL && atomic_load(cancelled))
            return err_set(ERR_CLOSED, "the command was cancelled");
        if (clock_steady_ms() > until_ms)
            return err_set(ERR_IO, "the command did not finish within %d s", S3_PROCESS_SECONDS_MAX);
    }
    if (WIFSIGNALED(c->status))
        return err_set(ERR_IO, "the command was killed by signal %d", WTERMSIG(c->status));
    return WEXITSTATUS(c->status) == 0 ? OK : err_set(ERR_IO, "the command exited with status %d", WEXITSTATUS(c->status));
}

enum err s3_process_run(const char *command, const atomic_bool *cancelled, struct buf *out)
{
    struct child c = {.pid = 0};
    int ends[2];
    enum err e;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_set(ERR_IO, "the command could not be started: %s", strerror(errno));
    c.output = ends[0];
    e = spawn(command, ends[1], &c.pid);
    close(ends[1]);
    if (e == OK) {
        e = await(&c, cancelled, out);
        if (!c.exited) {
            (void)kill(-c.pid, SIGKILL);
            while (waitpid(c.pid, NULL, 0) < 0 && errno == EINTR)
                ;
        }
    }
    if (c.output >= 0)
        close(c.output);
    return e;
}
