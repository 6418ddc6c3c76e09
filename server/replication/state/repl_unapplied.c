/*
 * repl_unapplied.c - see repl_unapplied.h. The control file records the missing write until a full sync or a promotion.
 */
#include "server/replication/state/repl_unapplied.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "server/replication/state/repl_state.h"

enum { NAME_BYTES_MAX = 24, REASON_BYTES_MAX = 60 };

static int shown(struct slice text, size_t most)
{
    return (int)(text.size < most ? text.size : most);
}

static void commit_or_abort(struct repl *r, struct slice name)
{
    if (control_commit(r->control) == OK)
        return;
    log_event(LOG_WARNING, "stream_apply_failed command=%.*s error=\"%s\"", shown(name, NAME_BYTES_MAX), (const char *)name.data,
              err_text());
    abort(); /* the log ends before the command, which comes again */
}

void repl_unapplied_note(struct repl *r, struct slice name, struct slice reason)
{
    struct control_state *state = control_edit(r->control);

    state->inexact = true;
    if (state->unapplied[0] == '\0' && !atomic_load(&r->settings.skips_unapplied))
        snprintf(state->unapplied, sizeof state->unapplied, "%.*s (%.*s)", shown(name, NAME_BYTES_MAX), (const char *)name.data,
                 shown(reason, REASON_BYTES_MAX), (const char *)reason.data);
    commit_or_abort(r, name);
}

void repl_unapplied_require_full_sync(struct repl *r)
{
    struct control_state *state = control_edit(r->control);

    state->inexact = state->lacks_change = true;
    atomic_store(&r->unapplied.lacks_change, true);
    commit_or_abort(r, SLICE_LITERAL("exec"));
}

bool repl_lacks_change(struct repl *r)
{
    return atomic_load_explicit(&r->unapplied.lacks_change, memory_order_relaxed);
}

enum err repl_unapplied_replaced(struct repl *r)
{
    struct control_state *state = control_edit(r->control);

    state->lacks_change = state->needs_full_sync = false;
    TRY(control_commit(r->control));
    atomic_store(&r->unapplied.lacks_change, false);
    return OK;
}

enum err repl_unapplied_check(struct repl *r)
{
    const struct control_state state = control_get(r->control);

    if (state.lacks_change || state.needs_full_sync)
        r->unapplied.needs_full_sync = true;
    if (state.unapplied[0] == '\0')
        return OK;
    if (!atomic_load(&r->settings.skips_unapplied))
        return err_set(ERR_INVALID, "stopped, because a write of the master could not be applied: %s; see replica-skip-unapplied",
                       state.unapplied);
    control_edit(r->control)->unapplied[0] = '\0';
    return control_commit(r->control);
}
