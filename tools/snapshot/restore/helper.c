/*
 * helper.c - starting and ending a cairn-server.
 */
#include "tools/snapshot/restore/helper.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/machine.h"
#include "tools/scratch.h"
#include "tools/snapshot/restore/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    LOOK_MS = 50,
    LINE_MAX_BYTES = 400,
    TIMEOUT_S = 7 * 24 * 3600, /* SAVE and DEBUG DIGEST read all data. If the server ends, its socket says so at once */
    MEMORY_PART = 16,          /* of the machine. The default of a half would not fit beside a running node */
    MEMORY_BYTES_MIN = 16 << 20,
};

#define LOG_NAME "cairn-snapshot.log"

struct helper {
    pid_t process;
    uint64_t memory_bytes;
    char folder[VFS_PATH_MAX]; /* of the socket */
    int folder_fd;             /* -1, unless the socket's path leads through it */
    char socket[VFS_PATH_MAX], log[VFS_PATH_MAX];
    struct link *link;
};

/* ---- Folders ---- */

enum err helper_folder(const char *parent, char dir[VFS_PATH_MAX])
{
    if (parent != NULL && snprintf(dir, VFS_PATH_MAX, "%s/open-XXXXXX", parent) < VFS_PATH_MAX && mkdtemp(dir) != NULL)
        return OK;
    return scratch_make(scratch_folder(), dir, VFS_PATH_MAX);
}

/* ---- The program ---- */

static bool beside(const char *of, const char *name, char out[VFS_PATH_MAX])
{
    char real[VFS_PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", real, sizeof real - 1);
    char *slash;

    if (n <= 0)
        return false;
    real[n] = '\0';
    slash = strrchr(real, '/');
    if (slash == NULL)
        return false;
    *slash = '\0';
    return snprintf(out, VFS_PATH_MAX, "%s/%s%s", real, of, name) < VFS_PATH_MAX && access(out, X_OK) == 0;
}

void helper_program(const char *named, char out[VFS_PATH_MAX])
{
    if (named != NULL)
        snprintf(out, VFS_PATH_MAX, "%s", named);
    else if (!beside("", "cairn-server", out) && !beside("../", "cairn-server", out))
        snprintf(out, VFS_PATH_MAX, "cairn-server");
}

/* In the new process. */
static void become_server(const struct helper *h, const struct helper_options *o, const char *program)
{
    char databases[24], memory[24], bulk[24], query[24];
    int log = open(h->log, O_WRONLY | O_CREAT | O_APPEND, 0600);

    snprintf(databases, sizeof databases, "%" PRIu64, o->databases > 0 ? o->databases : 16);
    snprintf(memory, sizeof memory, "%" PRIu64, h->memory_bytes > MEMORY_BYTES_MIN ? h->memory_bytes : MEMORY_BYTES_MIN);
    snprintf(bulk, sizeof bulk, "%" PRId64, ANSWER_BULK_MAX); /* export restores the keys of a cluster's nodes into one server */
    snprintf(query, sizeof query, "%" PRId64, 2 * ANSWER_BULK_MAX);
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* it has no use without us */
    if (log >= 0) {
        dup2(log, STDOUT_FILENO);
        dup2(log, STDERR_FILENO);
    }
    execlp(program, program, "--port", "0", "--unixsocket", h->socket, "--unixsocketperm", "700", "--dir", o->dir, "--databases", databases,
           "--appendonly", "yes", "--appendfsync", "no", "--daemonize", "no", "--disk-free-min", "0",
           "--maxmemory", memory, "--proto-max-bulk-len", bulk, "--client-query-buffer-limit", query,
           "--enable-debug-command", o->reads_all ? "local" : "no", "--import-skip-unknown", o->skips_unknown ? "yes" : "no",
           (char *)NULL);
    fprintf(stderr, "%s cannot be started: %s. Specify the program with --server\n", program, strerror(errno));
    _exit(1);
}

/* ---- Waiting ---- */

static enum err ended(const struct helper *h)
{
    char line[LINE_MAX_BYTES] = "", last[LINE_MAX_BYTES] = "it printed no message";
    FILE *log = fopen(h->log, "re");

    while (log != NULL && fgets(line, sizeof line, log) != NULL)
        if (line[0] > ' ')
            memcpy(last, line, sizeof last);
    if (log != NULL)
        fclose(log);
    last[strcspn(last, "\r\n")] = '\0';
    return err_set(ERR_IO, "the cairn-server that was started to read the data has exited: %s", last);
}

bool helper_has_logged(const struct helper *h, const char *text)
{
    char line[LINE_MAX_BYTES];
    FILE *log = fopen(h->log, "re");
    bool found = false;

    while (log != NULL && !found && fgets(line, sizeof line, log) != NULL)
        found = strstr(line, text) != NULL;
    if (log != NULL)
        fclose(log);
    return found;
}

struct link_options helper_options_link(const struct helper *h)
{
    return (struct link_options){.host = "", .port = "", .socket = h->socket, .no_login = true, .timeout_s = TIMEOUT_S};
}

static enum err await(struct helper *h)
{
    const struct link_options o = helper_options_link(h);
    int status;

    for (;;) {
        struct answer r;

        if (waitpid(h->process, &status, WNOHANG) == h->process) {
            h->process = -1;
            return ended(h);
        }
        if (h->link == NULL && access(h->socket, F_OK) == 0 && link_open(&o, &h->link) != OK)
            h->link = NULL;
        if (h->link != NULL && link_ask(h->link, &r, "DBSIZE") == OK) { /* -LOADING until all is there */
            answer_free(&r);
            return OK;
        }
        clock_nap_ms(LOOK_MS);
    }
}

/* ---- Life ---- */

/* The path of a socket has at most 107 bytes, but TMPDIR may be longer. */
static enum err name_socket(struct helper *h)
{
    vfs_path(h->socket, h->folder, "socket");
    if (strlen(h->socket) < sizeof((struct sockaddr_un){0}).sun_path)
        return OK;
    h->folder_fd = open(h->folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (h->folder_fd < 0)
        return err_set(ERR_IO, "%s: %s", h->folder, strerror(errno));
    snprintf(h->socket, sizeof h->socket, "/proc/%d/fd/%d/socket", (int)getpid(), h->folder_fd);
    return OK;
}

enum err helper_start(const struct helper_options *o, struct helper **out)
{
    struct helper *h = xcalloc(1, sizeof *h);
    char program[VFS_PATH_MAX];
    enum err e;

    h->process = h->folder_fd = -1;
    h->memory_bytes = machine_here().memory_bytes / MEMORY_PART;
    helper_program(o->program, program);
    e = helper_folder(NULL, h->folder);
    if (e == OK)
        e = name_socket(h);
    if (e == OK) {
        vfs_path(h->log, h->folder, LOG_NAME);
        h->process = fork();
        if (h->process == 0)
            become_server(h, o, program);
        e = h->process > 0 ? await(h) : err_set(ERR_NO_MEMORY, "fork: %s", strerror(errno));
    }
    if (e != OK) {
        char text[512];

        snprintf(text, sizeof text, "%s", err_text());
        helper_stop(h);
        return err_set(e, "%s", text);
    }
    *out = h;
    return OK;
}

struct link *helper_link(struct helper *h)
{
    return h->link;
}

void helper_stop(struct helper *h)
{
    if (h == NULL)
        return;
    link_close(h->link);
    if (h->process > 0) {
        kill(h->process, SIGKILL); /* nobody needs what it would still write */
        (void)waitpid(h->process, NULL, 0);
    }
    if (h->folder_fd >= 0)
        close(h->folder_fd);
    if (h->folder[0] != '\0')
        folder_remove(h->folder);
    free(h);
}

/* parent: as for helper_folder. */
static enum err open_node_in(const char *parent, const struct helper_data *d, char dir[VFS_PATH_MAX], struct helper **out)
{
    const struct helper_options o = {.program = d->program, .dir = dir, .databases = d->source->databases};
    struct progress progress = {.what = "opening"};
    const struct place p = {.repository = d->repository, .source = d->source, .slots = d->slots, .link = true, .progress = &progress};
    enum err e;

    TRY(helper_folder(parent, dir));
    progress_start(&progress);
    e = place_node(&p, dir);
    (void)progress_stop(&progress);
    if (e == OK)
        e = helper_start(&o, out);
    if (e != OK) {
        char text[512];

        snprintf(text, sizeof text, "%s", err_text());
        folder_remove(dir);
        return err_set(e, "%s", text);
    }
    return OK;
}

/* The server's own error does not tell a full disk from other failures of its start. */
static bool may_be_full(const char *folder, enum err e)
{
    enum { START_BYTES = 64 << 20 };
    struct statvfs disk;

    return e == ERR_NO_SPACE || (statvfs(folder, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < START_BYTES);
}

/* Beside the repository, files can be linked instead of copied. But nothing is put there in clear if it is encrypted. */
enum err helper_open_node(const struct helper_data *d, char dir[VFS_PATH_MAX], struct helper **out)
{
    char parent[VFS_PATH_MAX];

    vfs_path(parent, repository_path(d->repository), "unfinished");
    if (repository_is_plain_folder(d->repository)) {
        const enum err e = open_node_in(parent, d, dir, out);

        if (e == OK || !may_be_full(parent, e))
            return e;
        fprintf(stderr, "the repository's disk is full: unpacking in %s\n", scratch_folder());
    }
    return open_node_in(NULL, d, dir, out);
}
