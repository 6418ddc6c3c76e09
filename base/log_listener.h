/*
 * log_listener.h - lets one part of the program see the events that are logged.
 */
#ifndef CAIRN_BASE_LOG_LISTENER_H
#define CAIRN_BASE_LOG_LISTENER_H

/* Gets each notice and warning, whatever the log level is. It runs on the logging thread under the log's lock, so it must not log. */
typedef void log_listener(void *context, const char *text);

/* Replaces the listener that there was. */
void log_listener_set(void *context, log_listener *listener);

/* Removes the listener if it has this context. It is not running when this returns. */
void log_listener_remove(const void *context);

#endif
