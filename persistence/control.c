/*
 * control.c - see control.h. The file is opened for each update, so that no update goes to a file that has been deleted.
 */
#include "persistence/control.h"

#include "base/alloc.h"
#include "base/log.h"
#include "persistence/atomic_file.h"

#include <pthread.h>
#include <stdlib.h>

#define REMEDY "It records whether this node's data is complete. To create a new one, run: cairn-check log --fix"

enum { BLOCKS = 2 };

struct control {
    struct vfs *vfs;
    char dir[VFS_PATH_MAX], path[VFS_PATH_MAX];

    pthread_mutex_t update_lock;
    struct control_state draft;
    uint64_t sequence;   /* the greatest that may be on disk */
    unsigned good_block; /* it holds the state, so it is overwritten last */
    bool has_failed;     /* the other block may hold something else */

    pthread_mutex_t state_lock;
    struct control_state state; /* changed under both locks */
};

/* ---- Reading ---- */

struct found {
    struct control_state state;
    uint64_t sequence;
    unsigned block;
    unsigned copies; /* valid blocks with that sequence number */
};

static enum err read_block(struct vfs *vfs, int handle, unsigned index, struct found *best)
{
    struct found here = {.block = index, .copies = 1};
    uint8_t block[CONTROL_BLOCK_BYTES];
    size_t got;

    TRY(vfs->read_at(vfs->context, handle, block, sizeof block, index * sizeof block, &got));
    TRY(control_state_decode(slice_of(block, got), &here.state, &here.sequence));
    if (best->copies == 0 || here.sequence > best->sequence)
        *best = here;
    else if (here.sequence == best->sequence)
        best->copies++;
    return OK;
}

/* A block that cannot be read may be the newer one, so an I/O error is not taken for damage. */
static enum err read_file(struct vfs *vfs, const char *path, struct found *out)
{
    int handle;
    enum err e = OK;

    *out = (struct found){0};
    TRY(vfs->open(vfs->context, path, VFS_READ, &handle));
    for (unsigned i = 0; i < BLOCKS && (e == OK || e == ERR_CORRUPT); i++)
        e = read_block(vfs, handle, i, out);
    vfs->close(vfs->context, handle);
    return e == ERR_CORRUPT && out->copies > 0 ? OK : e;
}

static enum err load(struct vfs *vfs, const char *dir, struct found *out)
{
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, dir, CONTROL_FILE);
    e = read_file(vfs, path, out);
    if (e == ERR_NOT_FOUND)
        return err_set(e, "%s/control is missing. " REMEDY, dir);
    if (e == ERR_CORRUPT)
        return err_set(e, "%s/control is damaged. " REMEDY, dir);
    return e == OK ? OK : err_context(e, "%s", path);
}

enum err control_read(struct vfs *vfs, const char *log_dir, struct control_state *out)
{
    struct found found;

    TRY(load(vfs, log_dir, &found));
    *out = found.state;
    return OK;
}

/* ---- Writing; under update_lock ---- */

static enum err fill(void *block, struct vfs *vfs, int handle)
{
    if (vfs->no_copy_on_write != NULL)
        vfs->no_copy_on_write(vfs->context, handle);
    for (uint64_t i = 0; i < BLOCKS; i++)
        TRY(vfs->write_at(vfs->context, handle, slice_of(block, CONTROL_BLOCK_BYTES), i * CONTROL_BLOCK_BYTES));
    return OK;
}

static enum err replace(struct control *c, const struct control_state *state)
{
    uint8_t block[CONTROL_BLOCK_BYTES];
    enum err e;

    control_state_encode(state, ++c->sequence, block);
    e = atomic_file_write_by(c->vfs, c->dir, CONTROL_FILE, block, fill);
    c->has_failed = e != OK;
    return e;
}

static enum err overwrite_other_block(struct control *c, int handle, const uint8_t *block)
{
    const unsigned other = 1 - c->good_block;

    TRY(c->vfs->write_at(c->vfs->context, handle, slice_of(block, CONTROL_BLOCK_BYTES), (uint64_t)other * CONTROL_BLOCK_BYTES));
    TRY(c->vfs->sync(c->vfs->context, handle));
    c->good_block = other;
    return OK;
}

static enum err save(struct control *c, const struct control_state *state)
{
    uint8_t block[CONTROL_BLOCK_BYTES];
    int handle;
    enum err e = c->vfs->open(c->vfs->context, c->path, VFS_WRITE, &handle);

    if (e != OK)
        return e == ERR_NOT_FOUND ? replace(c, state) : e;
    control_state_encode(state, ++c->sequence, block);
    e = overwrite_other_block(c, handle, block);
    c->has_failed = e != OK || overwrite_other_block(c, handle, block) != OK; /* the first block has made the update durable */
    c->vfs->close(c->vfs->context, handle);
    return e == OK ? OK : err_context(e, "%s", c->path);
}

/* ---- The open file ---- */

static struct control *control_new(struct vfs *vfs, const char *dir, const struct found *found)
{
    struct control *c = xcalloc(1, sizeof *c);

    c->vfs = vfs;
    vfs_path(c->path, dir, CONTROL_FILE);
    memcpy(c->dir, dir, strlen(dir) + 1);
    c->state = found->state;
    c->sequence = found->sequence;
    c->good_block = found->block;
    pthread_mutex_init(&c->update_lock, NULL);
    pthread_mutex_init(&c->state_lock, NULL);
    return c;
}

static enum err return_or_close(struct control *c, enum err e, struct control **out)
{
    if (e == OK)
        *out = c;
    else
        control_close(c);
    return e;
}

/* The last process may have been killed between a write and its sync. Until that sync, no other block may be overwritten. */
static enum err sync_file(struct control *c)
{
    int handle;
    enum err e;

    TRY(c->vfs->open(c->vfs->context, c->path, VFS_WRITE, &handle));
    e = c->vfs->sync(c->vfs->context, handle);
    c->vfs->close(c->vfs->context, handle);
    return e == OK ? OK : err_context(e, "%s", c->path);
}

enum err control_open(struct vfs *vfs, const char *log_dir, struct control **out)
{
    struct found found;
    struct control *c;
    enum err e;

    TRY(load(vfs, log_dir, &found));
    c = control_new(vfs, log_dir, &found);
    if ((e = sync_file(c)) == OK && found.copies < BLOCKS)
        e = save(c, &c->state);
    return return_or_close(c, e, out);
}

enum err control_create(struct vfs *vfs, const char *log_dir, const struct control_state *state, struct control **out)
{
    struct control *c = control_new(vfs, log_dir, &(struct found){.state = *state});

    return return_or_close(c, replace(c, state), out);
}

void control_close(struct control *c)
{
    if (c == NULL)
        return;
    pthread_mutex_destroy(&c->update_lock);
    pthread_mutex_destroy(&c->state_lock);
    free(c);
}

struct control_state control_get(struct control *c)
{
    struct control_state state;

    pthread_mutex_lock(&c->state_lock);
    state = c->state;
    pthread_mutex_unlock(&c->state_lock);
    return state;
}

struct control_state *control_edit(struct control *c)
{
    pthread_mutex_lock(&c->update_lock);
    c->draft = c->state;
    return &c->draft;
}

enum err control_commit(struct control *c)
{
    enum err e = c->has_failed || !control_state_equal(&c->draft, &c->state) ? save(c, &c->draft) : OK;

    if (e == OK) {
        pthread_mutex_lock(&c->state_lock);
        c->state = c->draft;
        pthread_mutex_unlock(&c->state_lock);
    }
    pthread_mutex_unlock(&c->update_lock);
    return e;
}

/* Under update_lock. */
static enum err repair(struct control *c)
{
    struct found found;
    enum err e = read_file(c->vfs, c->path, &found);

    if (e == ERR_IO || (e == OK && !c->has_failed && found.copies == BLOCKS && found.sequence == c->sequence))
        return e;
    if (e == OK && !c->has_failed)
        c->good_block = found.block;
    if (found.sequence > c->sequence)
        c->sequence = found.sequence;
    TRY(save(c, &c->state));
    log_event(LOG_WARNING, "control_file_rewritten file=%s: it was missing, damaged or out of date", c->path);
    return OK;
}

enum err control_repair(struct control *c)
{
    enum err e;

    pthread_mutex_lock(&c->update_lock);
    e = repair(c);
    pthread_mutex_unlock(&c->update_lock);
    return e;
}
