/*
 * restart_record.c - the record has the form of INFO, and only grows:
 *
 *     NODE-ID:master=1          one line for each node
 *     command:HASH              after these, so that an incomplete file matches no command
 *     NODE-ID:run_id=RUN-ID     the command is about to run for this process
 *     NODE-ID:failed=1          it has failed
 *
 * A lost record only makes nodes restart once more. A stale one would leave nodes out, so a record expires.
 */
#include "tools/cluster/restart_record.h"

#include "base/hash.h"
#include "cluster/admin/info_text.h"
#include "tools/cluster/session.h"
#include "tools/cluster/state_file.h"

#include <errno.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { RECORD_BYTES_MAX = 1 << 20, RECORD_AGE_MAX_S = 24 * 60 * 60, RUN_ID_SIZE = 41 };

/* A cluster has no ID, so its smallest node ID names it. */
static int open_file(struct restart_record *r, const struct census *c, bool creates)
{
    const char *name = c->nodes[0].row.id;

    for (size_t i = 1; i < c->count; i++)
        if (name[0] == '\0' || (c->nodes[i].row.id[0] != '\0' && strcmp(c->nodes[i].row.id, name) < 0))
            name = c->nodes[i].row.id;
    state_file_path(r->path, "restart-%s", name);
    return state_file_open(r->path, creates);
}

static bool load(struct restart_record *r, uint64_t command)
{
    struct stat status;
    ssize_t size;

    if (fstat(r->fd, &status) != 0 || time(NULL) - status.st_mtime > RECORD_AGE_MAX_S)
        return false;
    size = pread(r->fd, buf_reserve(&r->text, RECORD_BYTES_MAX), RECORD_BYTES_MAX, 0);
    r->text.size = size > 0 ? (size_t)size : 0;
    return info_text_number(buf_slice(&r->text), "command") == command;
}

static void compose(struct restart_record *r, const struct census *c, uint64_t command)
{
    buf_clear(&r->text);
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        buf_append_format(&r->text, "%s:master=%d\n", n->row.id, n->row.slot_count > 0);
    buf_append_format(&r->text, "command:%llu\n", (unsigned long long)command);
}

enum err restart_record_open(struct restart_record *r, const struct arguments *a, const struct census *c)
{
    const uint64_t command = hash_sum(slice_str(a->restart_command != NULL ? a->restart_command : "")) | 1;

    *r = (struct restart_record){0};
    r->fd = open_file(r, c, !a->simulate);
    if (r->fd >= 0 && !a->simulate && flock(r->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return err_set(ERR_BUSY, "another restart of these nodes is running");
    r->continues = r->fd >= 0 && !a->start_over && load(r, command);
    if (r->continues)
        return OK;
    compose(r, c, command);
    if (!a->simulate && (r->fd < 0 || ftruncate(r->fd, 0) != 0 || pwrite(r->fd, r->text.data, r->text.size, 0) != (ssize_t)r->text.size))
        session_complain("warning: after an interruption, all nodes will be restarted again: %s: %s", r->path, strerror(errno));
    return OK;
}

void restart_record_close(struct restart_record *r, bool is_complete)
{
    if (r->fd >= 0 && is_complete && unlink(r->path) != 0)
        session_complain("warning: the next restart needs --start-over: %s: %s", r->path, strerror(errno));
    if (r->fd >= 0)
        close(r->fd);
    buf_free(&r->text);
}

static void append(struct restart_record *r, const struct census_node *n, const char *name, const char *value)
{
    buf_append_format(&r->text, "%s:%s=%s\n", n->row.id, name, value);
    if (r->fd >= 0 && pwrite(r->fd, r->text.data, r->text.size, 0) != (ssize_t)r->text.size)
        session_complain("warning: after an interruption, use --start-over: cannot write %s", r->path);
}

void restart_record_note_start(struct restart_record *r, const struct census_node *n)
{
    char run_id[RUN_ID_SIZE];

    info_text_copy(run_id, sizeof run_id, info_text_field(census_info(n), "run_id"));
    append(r, n, "run_id", n->answered ? run_id : "none");
}

void restart_record_note_failure(struct restart_record *r, const struct census_node *n)
{
    append(r, n, "failed", "1");
}

/* The node's last line counts. */
bool restart_record_is_due(const struct restart_record *r, const struct census_node *n)
{
    struct slice before = {0};

    for (struct slice rest = buf_slice(&r->text); rest.size > 0;) {
        const struct slice line = info_text_field(slice_take(&rest, '\n'), n->row.id);

        if (line.data != NULL)
            before = info_text_item(line, "run_id");
    }
    return before.size == 0 || !n->answered || slice_equal(before, info_text_field(census_info(n), "run_id"));
}

bool restart_record_was_master(const struct restart_record *r, const struct census_node *n)
{
    return info_text_lists(info_text_field(buf_slice(&r->text), n->row.id), "master=1");
}
