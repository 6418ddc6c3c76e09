/*
 * log_queue.c - a ring of lines, and the thread that empties it.
 *
 * (1) A caller waits until its line is written, so the line is normally in the file before anything that follows from the event.
 * (2) If that takes longer than WAIT_MS, no caller waits until the writer has emptied the ring and its last write was fast.
 * (3) Slow waits may add up to WAIT_MS in each PERIOD_MS, so a writer that lacks processor time does not hold up an election.
 * (4) Lines that do not fit into the ring are dropped, and the log says how many.
 */
#include "base/log_queue.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"

enum { WAIT_MS = 100, FAST_MS = WAIT_MS / 10, PERIOD_MS = 1000, EXIT_WAIT_MS = 3000 };

struct line {
    enum log_level level;
    msec_t unix_ms;
    char text[LOG_TEXT_BYTES];
};

static struct background writer;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t advanced;
static struct line ring[LOG_QUEUE_LINES]; /* the lines from `written` to `added` belong to the writer */
static _Atomic uint64_t added, written;   /* changed under lock */
static _Atomic uint64_t dropped;
static bool is_behind; /* under lock */

static void write_next(void)
{
    const struct line *line = &ring[atomic_load(&written) % LOG_QUEUE_LINES];
    const msec_t began_ms = clock_steady_ms();

    log_write(line->level, line->unix_ms, line->text);
    pthread_mutex_lock(&lock);
    if (atomic_fetch_add(&written, 1) + 1 == atomic_load(&added) && clock_steady_ms() - began_ms <= FAST_MS)
        is_behind = false;
    pthread_cond_broadcast(&advanced);
    pthread_mutex_unlock(&lock);
}

static void report_dropped(void)
{
    const unsigned long long count = atomic_exchange(&dropped, 0);
    char text[LOG_TEXT_BYTES];

    if (count == 0)
        return;
    (void)snprintf(text, sizeof text, "log_lines_dropped count=%llu: the server log could not be written fast enough", count);
    log_write(LOG_WARNING, clock_ms(CLOCK_REALTIME), text);
}

static void run(void *context)
{
    (void)context;
    while (background_wait(&writer, BACKGROUND_FOREVER)) {
        for (const uint64_t end = atomic_load(&added); atomic_load(&written) < end;)
            write_next();
        report_dropped();
    }
}

/* Under lock. */
static void await_line(uint64_t number)
{
    static msec_t period_began_ms, spent_ms;
    const msec_t began_ms = clock_steady_ms();
    msec_t waited_ms;

    if (began_ms - period_began_ms >= PERIOD_MS) {
        period_began_ms = began_ms;
        spent_ms = 0;
    }
    while (!is_behind && spent_ms < WAIT_MS && atomic_load(&written) <= number)
        if (!thread_wait_until(&advanced, &lock, began_ms + WAIT_MS))
            is_behind = true;
    waited_ms = clock_steady_ms() - began_ms;
    if (waited_ms > FAST_MS)
        spent_ms += waited_ms;
}

bool log_queue_add(enum log_level level, const char *text)
{
    uint64_t number;

    if (!background_is_running(&writer))
        return false;
    pthread_mutex_lock(&lock);
    number = atomic_load(&added);
    if (number - atomic_load(&written) == LOG_QUEUE_LINES) {
        atomic_fetch_add(&dropped, 1);
    } else {
        struct line *line = &ring[number % LOG_QUEUE_LINES];

        line->level = level;
        line->unix_ms = clock_ms(CLOCK_REALTIME);
        (void)snprintf(line->text, sizeof line->text, "%s", text);
        atomic_store(&added, number + 1);
        background_wake(&writer);
        await_line(number);
    }
    pthread_mutex_unlock(&lock);
    return true;
}

/* It takes no lock, so a signal handler may call it. */
void log_queue_flush(void)
{
    const uint64_t end = atomic_load(&added);

    for (int waited_ms = 0; waited_ms < EXIT_WAIT_MS && atomic_load(&written) < end; waited_ms++)
        clock_nap_ms(1);
}

/* The last line usually says why the process ends. */
static void on_abort(int number)
{
    log_queue_flush();
    (void)raise(number);
}

void log_queue_start(void)
{
    const struct sigaction action = {.sa_handler = on_abort, .sa_flags = (int)SA_RESETHAND};

    thread_cond_init(&advanced);
    check(background_start(&writer, "server-log", run, NULL) == OK);
    check(sigaction(SIGABRT, &action, NULL) == 0 && atexit(log_queue_flush) == 0);
}

void log_queue_stop(void)
{
    log_queue_flush();
    if (atomic_load(&written) == atomic_load(&added))
        background_stop(&writer);
}
