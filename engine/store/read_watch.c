/* read_watch.c - see read_watch.h. */
#include "engine/store/read_watch.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

static _Thread_local struct read_watch *watch; /* NULL: no cursor is moving */

void read_watch_begin(struct read_watch *w)
{
    if (w->failure != NULL || w->entered != NULL)
        read_watch_clear(w);
    w->has_entered = false;
    watch = w;
}

void read_watch_end(void)
{
    watch = NULL;
}

void read_watch_clear(struct read_watch *w)
{
    while (w->entered_count > 0)
        free(w->entered[--w->entered_count]);
    free((void *)w->entered);
    free(w->failure);
    w->entered = NULL;
    w->failure = NULL;
}

bool read_watch_refuses(void)
{
    return watch != NULL && watch->refuses;
}

void read_watch_note_open(void)
{
    if (watch != NULL)
        watch->has_entered = true;
}

void read_watch_note_read(const char *path)
{
    char *copy, **entered;

    if (watch == NULL || !watch->notes_files || !watch->has_entered)
        return;
    copy = strdup(path);
    entered = (char **)realloc((void *)watch->entered, (watch->entered_count + 1) * sizeof *entered);
    check(copy != NULL && entered != NULL);
    entered[watch->entered_count++] = copy;
    watch->entered = entered;
    watch->has_entered = false;
}

bool read_watch_wants_failure(void)
{
    return watch != NULL && watch->failure == NULL;
}

void read_watch_note_failure(char *take_text)
{
    watch->failure = take_text;
}
