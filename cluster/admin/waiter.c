/*
 * waiter.c - pauses begin short, because most waits are, and grow so that a long wait costs the nodes little.
 */
#include "cluster/admin/waiter.h"

#include "cluster/admin/info_text.h"

#include <stdarg.h>
#include <stdio.h>

enum { PAUSE_STEP_MS = 20, PAUSE_STEPS_MAX = 20, LEFT_MAX_MS = INT32_MAX };

void waiter_extend(struct waiter *w)
{
    w->moved_ms = w->admin->now_ms(w->admin->context);
    if (w->admin->has_advanced != NULL)
        *w->admin->has_advanced = true;
}

static msec_t time_left(const struct waiter *w, msec_t now_ms)
{
    double left_ms;

    if (w->done_bytes <= w->first_bytes || w->done_bytes > w->total_bytes)
        return -1;
    left_ms = (double)(now_ms - w->first_ms) * (double)(w->total_bytes - w->done_bytes) / (double)(w->done_bytes - w->first_bytes);
    return left_ms < LEFT_MAX_MS ? (msec_t)left_ms : -1;
}

enum err waiter_pause(struct waiter *w, const char *format, ...)
{
    const struct admin *a = w->admin;
    const msec_t now_ms = a->now_ms(a->context), longest_ms = a->patience_ms != 0 ? a->patience_ms : ADMIN_PATIENCE_MS;
    const msec_t patience_ms = w->patience_ms != 0 && w->patience_ms < longest_ms ? w->patience_ms : longest_ms;
    char what[NET_CALL_PROBLEM_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    info_text_copy(what, sizeof what, slice_str(what));
    if (w->pauses == 0 || w->done_bytes == 0 || w->done_bytes < w->first_bytes) {
        w->first_bytes = w->done_bytes;
        w->first_ms = now_ms;
    }
    if (w->pauses > 0 && w->done_bytes > w->most_bytes)
        waiter_extend(w);
    if (w->pauses == 0 || w->done_bytes > w->most_bytes) {
        w->most_bytes = w->done_bytes;
        w->moved_ms = now_ms;
    }
    if (now_ms - w->moved_ms > patience_ms)
        return err_set(ERR_BUSY, "no progress for %lld seconds: %s", (long long)(patience_ms / 1000), what);
    if (a->progress != NULL)
        a->progress(a->context, &(struct admin_progress){what, w->done_bytes, w->total_bytes, time_left(w, now_ms)});
    w->pauses += w->pauses < PAUSE_STEPS_MAX;
    return a->wait(a->context, (msec_t)w->pauses * PAUSE_STEP_MS);
}
