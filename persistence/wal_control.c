/*
 * wal_control.c - the log's control file at a start: opening it, creating it, and converting the files of older versions.
 *
 * The format of the history file says where the state is. With format 1 it is in the separate files (control_legacy.h), and any control
 * file is a leftover. Saving the history in format 2 completes the migration. From then on a missing control file is damage, and older
 * versions refuse the directory instead of ignoring the state.
 */
#include "base/log.h"
#include "base/rng.h"
#include "persistence/control.h"
#include "persistence/control_legacy.h"
#include "persistence/wal_priv.h"

struct control *wal_control(struct wal *wal)
{
    return wal->control;
}

enum err wal_history_save(struct wal *wal, const struct history *h)
{
    struct history saved = *h;

    saved.has_control = wal->has_control;
    return history_save(wal->vfs, wal->dir, &saved);
}

/* `salt` distinguishes the ids that are made from one seed. */
static uint64_t new_id(const struct wal *wal, uint64_t salt)
{
    struct rng rng;

    rng_seed(&rng, ~wal->options.seed ^ salt);
    return control_id_of(rng_next(&rng));
}

static enum err create(struct wal *wal, struct control_state *state)
{
    state->directory_id = new_id(wal, 0);
    if (state->copy_id == 0)
        state->copy_id = new_id(wal, state->directory_id);
    TRY(control_create(wal->vfs, wal->dir, state, &wal->control));
    wal->has_control = true;
    return OK;
}

enum err wal_control_create(struct wal *wal)
{
    TRY(control_legacy_remove(wal->vfs, wal->dir));
    return create(wal, &(struct control_state){0});
}

static enum err migrate(struct wal *wal)
{
    struct control_state state;

    TRY(control_legacy_read(wal->vfs, wal->dir, wal->history.replid, &state));
    TRY(create(wal, &state));
    TRY(wal_history_save(wal, &wal->history));
    if (control_legacy_remove(wal->vfs, wal->dir) != OK)
        log_event(LOG_WARNING, "cannot remove a file that the control file has replaced: %s", err_text());
    return OK;
}

/* Assumes the worst that still lets the node start. As a master it begins a new history, and as a replica it takes a full sync. */
static enum err rebuild(struct wal *wal)
{
    log_event(LOG_WARNING, "control_file_rebuilt dir=%s: it is no longer known whether this node's data is complete", wal->dir);
    return create(wal,
                  &(struct control_state){.follows = true, .source = CONTROL_SOURCE_UNKNOWN, .inexact = true, .needs_full_sync = true});
}

enum err wal_control_open(struct wal *wal, bool has_history)
{
    enum err e;

    if (has_history && !wal->has_control)
        return migrate(wal);
    e = control_open(wal->vfs, wal->dir, &wal->control);
    if (e == ERR_NOT_FOUND && !has_history)
        return migrate(wal);
    if (e == ERR_NOT_FOUND || e == ERR_CORRUPT)
        return wal->options.accept_damage ? rebuild(wal) : ERR_CORRUPT;
    wal->has_control = true;
    return e;
}

enum err wal_control_note_start(struct wal *wal, const lsn_t *lost_end, struct wal_found *found)
{
    struct control_state *state = control_edit(wal->control);

    if (lost_end != NULL || wal->options.accept_damage) { /* a cluster master with a new copy id lets a replica with more data take over */
        state->copy_id = new_id(wal, state->copy_id);
        state->inexact = true;
    }
    if (lost_end != NULL) {
        memcpy(state->lost_end_replid, wal->history.replid, sizeof state->lost_end_replid);
        state->lost_end_position = *lost_end;
    }
    /* This open records the current boot. If the start then fails, only this flag tells the next one that the log may have lost its end. */
    state->power_cut = state->power_cut || lost_end != NULL || !found->lossless;
    found->lossless = !state->power_cut;
    return control_commit(wal->control);
}

enum err wal_loss_handled(struct wal *wal)
{
    control_edit(wal->control)->power_cut = false;
    return control_commit(wal->control);
}
