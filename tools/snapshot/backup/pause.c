/*
 * pause.c - SNAPSHOT PAUSE belongs to the connection. CLIENT UNPAUSE is never sent, because it would end an operator's own pause too.
 *
 * A node of an older version lacks SNAPSHOT PAUSE. It gets a short CLIENT PAUSE that runs out by itself, and a longer one if the work did
 * not fit into that.
 */
#include "tools/snapshot/backup/pause.h"

#include "base/alloc.h"
#include "base/clock.h"

#include <stdio.h>
#include <stdlib.h>

/* The last is also the longest that writes wait if this program is killed. */
static const int pause_lengths_ms[] = {100, 500, 5000};

enum { LENGTHS = sizeof pause_lengths_ms / sizeof *pause_lengths_ms };

struct pause {
    struct link **masters;
    size_t count;
    bool *old; /* by master: it lacks SNAPSHOT PAUSE, or the user may not run it */
    bool any_old;
};

static enum err send_to(struct link *l, bool old, int ms)
{
    struct buf request = {0};
    char text[16];
    enum err e;

    snprintf(text, sizeof text, "%d", ms);
    if (old)
        WORDS_STR(&request, "CLIENT", "PAUSE", text, "WRITE");
    else
        WORDS_STR(&request, "SNAPSHOT", "PAUSE", text);
    e = link_send(l, &request);
    buf_free(&request);
    return e;
}

static enum err probe(struct pause *p)
{
    for (size_t i = 0; i < p->count; i++) {
        struct answer r;

        TRY(send_to(p->masters[i], false, 0));
        TRY(link_read_any(p->masters[i], &r));
        p->old[i] = r.kind == ANSWER_ERROR;
        p->any_old = p->any_old || p->old[i];
        answer_free(&r);
    }
    return OK;
}

/* Asks all masters at the same time. 0 ends the pause where that is possible. */
static enum err pause_set(const struct pause *p, int ms)
{
    for (size_t i = 0; i < p->count; i++)
        if (ms > 0 || !p->old[i])
            TRY(send_to(p->masters[i], p->old[i], ms));
    for (size_t i = 0; i < p->count; i++)
        if (ms > 0 || !p->old[i]) {
            struct answer r;

            TRY(link_read(p->masters[i], &r));
            answer_free(&r);
        }
    return OK;
}

/* After an error: ends the pause wherever the request still arrives, and does not wait for replies. */
static enum err abandon(const struct pause *p, enum err e)
{
    char text[512];

    snprintf(text, sizeof text, "%s", err_text());
    for (size_t i = 0; i < p->count; i++)
        if (!p->old[i] && send_to(p->masters[i], false, 0) != OK)
            err_clear();
    return err_set(e, "%s", text);
}

static enum err attempts(struct pause *p, int64_t *paused_us, enum err (*work)(void *context), void *context)
{
    TRY(probe(p));
    *paused_us = 0;
    for (size_t i = p->any_old ? 0 : LENGTHS - 1; i < LENGTHS; i++) {
        int64_t began_us = clock_us(CLOCK_MONOTONIC), length_us = pause_lengths_ms[i] * INT64_C(1000);
        enum err e = pause_set(p, pause_lengths_ms[i]);
        bool in_time;

        if (e == OK)
            e = work(context);
        if (e != OK)
            return abandon(p, e);
        in_time = clock_us(CLOCK_MONOTONIC) - began_us < length_us - 1000; /* nodes count in whole milliseconds */
        TRY(pause_set(p, 0));
        *paused_us += p->any_old ? length_us : clock_us(CLOCK_MONOTONIC) - began_us;
        if (in_time)
            return OK;
    }
    return err_set(ERR_BUSY, "a node replied only after the write pause had ended, so the backup would not be consistent: run it again");
}

enum err pause_during(struct link **masters, size_t count, int64_t *paused_us, enum err (*work)(void *context), void *context)
{
    struct pause p = {.masters = masters, .count = count, .old = xcalloc(count, sizeof *p.old)};
    enum err e;

    e = attempts(&p, paused_us, work, context);
    free(p.old);
    return e;
}
