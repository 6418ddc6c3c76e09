/*
 * slot_imports.c - an array of jobs. The file `slot-imports` is that array as it is in memory:
 *
 *     0   name, 40 bytes      40   1 if the import has failed, else 0      41   one bit for each slot, 2048 bytes
 *
 * A restarted replica needs the file because Valkey names the slots only at the start of an import.
 */
#include "server/replication/state/slot_imports.h"

#include <errno.h>
#include <unistd.h>

#include "engine/set/set.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

#define IMPORTS_FILE "slot-imports"

struct job {
    uint8_t name[SLOT_JOB_NAME_BYTES];
    uint8_t failed;
    uint8_t slots[SLOTS / 8];
};

static struct job *job_at(const struct slot_imports *s, size_t index)
{
    return (struct job *)s->jobs.data + index;
}

static size_t job_count(const struct slot_imports *s)
{
    return s->jobs.size / sizeof(struct job);
}

static void remove_jobs_without_slots(struct slot_imports *s)
{
    static const uint8_t none[SLOTS / 8];
    size_t kept = 0;

    for (size_t i = 0; i < job_count(s); i++)
        if (memcmp(job_at(s, i)->slots, none, sizeof none) != 0)
            memmove(job_at(s, kept++), job_at(s, i), sizeof(struct job));
    s->jobs.size = kept * sizeof(struct job);
}

void slot_imports_fini(struct slot_imports *s)
{
    buf_free(&s->jobs);
}

/* A slot belongs to the import that named it last. */
static enum err add_job(struct slot_imports *s, const struct slot_command *c)
{
    struct job job = {.failed = c->action == SLOT_IMPORT_FAILED};

    memcpy(job.name, c->job, sizeof job.name);
    memcpy(job.slots, c->slots, sizeof job.slots);
    for (size_t i = 0; i < job_count(s); i++)
        for (size_t k = 0; k < sizeof job.slots; k++)
            job_at(s, i)->slots[k] &= (uint8_t)~job.slots[k];
    remove_jobs_without_slots(s);
    if (job_count(s) == SLOT_IMPORTS_MAX)
        return err_set(ERR_INVALID, "more than %d slot imports at once", SLOT_IMPORTS_MAX);
    buf_append(&s->jobs, &job, sizeof job);
    return OK;
}

enum err slot_imports_apply(struct slot_imports *s, const struct slot_command *c)
{
    if (c->action == SLOT_MALFORMED)
        return err_set(ERR_INVALID, "a slot migration command in an unknown form");
    if (c->action == SLOT_NO_ACTION || c->action == SLOT_DELETE_KEYS)
        return OK;
    TRY(add_job(s, c)); /* Redis names the slots with every state */
    for (size_t i = 0; i < job_count(s) && c->action != SLOT_IMPORT_RUNS; i++) {
        struct job *job = job_at(s, i);

        if (memcmp(job->name, c->job, sizeof job->name) != 0)
            continue;
        job->failed = c->action == SLOT_IMPORT_FAILED;
        if (!job->failed)
            memset(job->slots, 0, sizeof job->slots);
    }
    remove_jobs_without_slots(s);
    return OK;
}

void slot_imports_fail_all(struct slot_imports *s)
{
    for (size_t i = 0; i < job_count(s); i++)
        job_at(s, i)->failed = 1;
}

bool slot_imports_forget_empty(struct slot_imports *s, struct set *set)
{
    bool any = false;

    for (size_t i = 0; i < job_count(s); i++) {
        struct job *job = job_at(s, i);

        for (unsigned slot = 0; job->failed && slot < SLOTS; slot++) {
            if (!slot_bit(job->slots, slot) || set_slot_keys(set, 0, (slot_t)slot) > 0)
                continue;
            job->slots[slot / 8] &= (uint8_t)~(1U << slot % 8);
            any = true;
        }
    }
    remove_jobs_without_slots(s);
    return any;
}

void slot_imports_slots(const struct slot_imports *s, uint8_t slots[SLOTS / 8])
{
    memset(slots, 0, SLOTS / 8);
    for (size_t i = 0; i < job_count(s); i++)
        for (size_t k = 0; k < SLOTS / 8; k++)
            slots[k] |= job_at(s, i)->slots[k];
}

enum err slot_imports_load(struct slot_imports *s, const char *dir)
{
    enum err e;

    buf_clear(&s->jobs);
    e = atomic_file_read(vfs_posix(), dir, IMPORTS_FILE, SLOT_IMPORTS_MAX * sizeof(struct job), &s->jobs);
    if (e == OK && s->jobs.size % sizeof(struct job) != 0)
        e = err_set(ERR_CORRUPT, "%s/" IMPORTS_FILE " is damaged", dir);
    if (e != OK)
        buf_clear(&s->jobs);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err slot_imports_save(const struct slot_imports *s, const char *dir)
{
    char path[VFS_PATH_MAX];

    if (job_count(s) > 0)
        return atomic_file_write(vfs_posix(), dir, IMPORTS_FILE, buf_slice(&s->jobs));
    vfs_path(path, dir, IMPORTS_FILE);
    if (unlink(path) == 0)
        return vfs_posix()->sync_dir(vfs_posix()->context, dir);
    return errno == ENOENT ? OK : err_set(ERR_IO, "cannot remove %s: %s", path, strerror(errno));
}
