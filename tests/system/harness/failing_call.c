/*
 * failing_call.c - preloaded into a program: its N-th call about a file below the folder FAILING_CALL_FOLDER fails.
 * FAILING_CALL_ERROR is the errno, or 0 if the process is killed instead.
 * Only calls count whose name and path, as in "mkdir /data/store", match the wildcard pattern FAILING_CALL_PATTERN.
 *
 * The state is in the file that FAILING_CALL_FILE names, and is shared with child processes. Calls inside the C library, such as the reads
 * of stdio, are not seen. Neither are the server's own log and its disk probe.
 */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

struct state {
    _Atomic int64_t calls_left; /* the call that counts it down to 0 fails */
    char failed[512];           /* the name of that call and its path */
};

static struct state *state;
static const char *folder, *pattern;
static int error;

__attribute__((constructor)) static void map_state(void)
{
    const char *path = getenv("FAILING_CALL_FILE"), *number = getenv("FAILING_CALL_ERROR");
    int fd = path != NULL ? openat(AT_FDCWD, path, O_RDWR) : -1;

    error = number != NULL ? (int)strtol(number, NULL, 10) : EIO;
    folder = getenv("FAILING_CALL_FOLDER");
    pattern = getenv("FAILING_CALL_PATTERN");
    if (fd < 0 || folder == NULL || pattern == NULL ||
        (state = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
        abort();
    close(fd);
}

static bool path_fails(const char *call, const char *path)
{
    char text[sizeof state->failed] = "", thread[16] = "";

    if (prctl(PR_GET_NAME, thread) == 0 && strcmp(thread, "disk-probe") == 0)
        return false;
    if (state == NULL || strncmp(path, folder, strlen(folder)) != 0 || strstr(path, "server.log") != NULL)
        return false;
    (void)snprintf(text, sizeof text, "%s %s", call, path + strlen(folder));
    if (fnmatch(pattern, text, 0) != 0 || --state->calls_left != 0)
        return false;
    memcpy(state->failed, text, sizeof text);
    if (error == 0)
        (void)raise(SIGKILL);
    errno = error;
    return true;
}

static bool fd_fails(const char *call, int fd)
{
    char link[32], path[PATH_MAX] = "";

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return state != NULL && state->calls_left > 0 && readlink(link, path, sizeof path - 1) > 0 && path_fails(call, path);
}

/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and lists of parameters */
#define REAL(name) ((typeof(name) *)dlsym(RTLD_NEXT, #name))
#define WRAP(type, name, parameters, arguments, fails, subject, failure)                                                                   \
    type name parameters                                                                                                                   \
    {                                                                                                                                      \
        return fails(#name, subject) ? failure : REAL(name) arguments;                                                                     \
    }
/* NOLINTEND(bugprone-macro-parentheses) */

WRAP(int, access, (const char *path, int mode), (path, mode), path_fails, path, -1)
WRAP(int, stat, (const char *path, struct stat *out), (path, out), path_fails, path, -1)
WRAP(int, lstat, (const char *path, struct stat *out), (path, out), path_fails, path, -1)
WRAP(int, mkdir, (const char *path, mode_t mode), (path, mode), path_fails, path, -1)
WRAP(int, rmdir, (const char *path), (path), path_fails, path, -1)
WRAP(int, unlink, (const char *path), (path), path_fails, path, -1)
WRAP(int, rename, (const char *from, const char *to), (from, to), path_fails, to, -1)
WRAP(int, link, (const char *from, const char *to), (from, to), path_fails, to, -1)
WRAP(FILE *, fopen, (const char *path, const char *mode), (path, mode), path_fails, path, NULL)
WRAP(DIR *, opendir, (const char *path), (path), path_fails, path, NULL)
WRAP(struct dirent *, readdir, (DIR * dir), (dir), fd_fails, dirfd(dir), NULL)
WRAP(int, fstat, (int fd, struct stat *out), (fd, out), fd_fails, fd, -1)
WRAP(int, fsync, (int fd), (fd), fd_fails, fd, -1)
WRAP(int, fdatasync, (int fd), (fd), fd_fails, fd, -1)
WRAP(int, ftruncate, (int fd, off_t size), (fd, size), fd_fails, fd, -1)
WRAP(ssize_t, write, (int fd, const void *from, size_t size), (fd, from, size), fd_fails, fd, -1)
WRAP(ssize_t, pwrite, (int fd, const void *from, size_t size, off_t at), (fd, from, size, at), fd_fails, fd, -1)
WRAP(ssize_t, read, (int fd, void *to, size_t size), (fd, to, size), fd_fails, fd, -1)
WRAP(ssize_t, pread, (int fd, void *to, size_t size, off_t at), (fd, to, size, at), fd_fails, fd, -1)

int open(const char *path, int flags, ...)
{
    va_list rest;
    mode_t mode;

    va_start(rest, flags);
    mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return path_fails("open", path) ? -1 : openat(AT_FDCWD, path, flags, mode);
}
