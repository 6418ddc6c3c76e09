/*
 * log.c - writes the server log to a file or to standard output. log_line.c formats the lines.
 *
 * A file that was renamed or removed (logrotate) is noticed at the next event, which begins a new one under the old name.
 */
#include "base/log.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/log_listener.h"
#include "base/log_queue.h"
#include "base/syslog.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static FILE *file; /* Under lock; NULL is stdout */
static char *file_path;      /* Under lock; of file */
static struct stat file_was; /* Under lock; when it was opened */
static _Atomic enum log_level threshold = LOG_NOTICE;
static pthread_mutex_t listener_lock = PTHREAD_MUTEX_INITIALIZER; /* never held while the file is written */
static log_listener *listening;                                   /* Under listener_lock */
static void *listening_context;                                   /* Under listener_lock */

void log_level_set(enum log_level level)
{
    atomic_store(&threshold, level);
}

/* Under lock. */
static void file_take(FILE *opened)
{
    if (file != NULL)
        fclose(file);
    file = opened;
    if (file == NULL || fstat(fileno(file), &file_was) != 0)
        file_was = (struct stat){0};
}

bool log_file_set(const char *path)
{
    bool is_stdout = path == NULL || path[0] == '\0';
    FILE *opened = NULL;

    if (!is_stdout && (opened = fopen(path, "ae")) == NULL)
        return false;
    pthread_mutex_lock(&lock);
    file_take(opened);
    free(file_path);
    file_path = is_stdout ? NULL : strdup(path);
    pthread_mutex_unlock(&lock);
    return true;
}

/* Under lock. When no new file can be made, the old one goes on. */
static void file_follow(void)
{
    struct stat now;
    FILE *opened;

    if (file == NULL || file_path == NULL)
        return;
    if (stat(file_path, &now) == 0 && now.st_ino == file_was.st_ino && now.st_dev == file_was.st_dev)
        return;
    if ((opened = fopen(file_path, "ae")) != NULL)
        file_take(opened);
}

void log_listener_set(void *context, log_listener *listener)
{
    pthread_mutex_lock(&listener_lock);
    listening = listener;
    listening_context = context;
    pthread_mutex_unlock(&listener_lock);
}

void log_listener_remove(const void *context)
{
    pthread_mutex_lock(&listener_lock);
    if (listening_context == context)
        listening = NULL;
    pthread_mutex_unlock(&listener_lock);
}

static void listener_call(const char *text)
{
    pthread_mutex_lock(&listener_lock);
    if (listening != NULL)
        listening(listening_context, text);
    pthread_mutex_unlock(&listener_lock);
}

void log_write(enum log_level level, msec_t unix_ms, const char *text)
{
    FILE *out;

    syslog_put((int)level, text);
    pthread_mutex_lock(&lock);
    file_follow();
    out = file != NULL ? file : stdout;
    log_line_write(out, level, unix_ms, text);
    fflush(out);
    pthread_mutex_unlock(&lock);
}

void log_event(enum log_level level, const char *format, ...)
{
    char text[LOG_TEXT_BYTES];
    va_list args;
    bool written = level >= atomic_load(&threshold);

    if (!written && level < LOG_NOTICE)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (level >= LOG_NOTICE)
        listener_call(text);
    if (written && !log_queue_add(level, text))
        log_write(level, clock_ms(CLOCK_REALTIME), text);
}
