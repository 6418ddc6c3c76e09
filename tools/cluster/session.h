/*
 * session.h - the connections of one run of the tool, with their login and TLS. It implements the interface of cluster/admin.
 *
 * After Ctrl-C, calls and waits return ERR_CLOSED. A second Ctrl-C ends the program at once. SIGPIPE is ignored.
 */
#ifndef CAIRN_TOOLS_CLUSTER_SESSION_H
#define CAIRN_TOOLS_CLUSTER_SESSION_H

#include "cluster/admin/admin.h"
#include "tools/cluster/arguments.h"

enum { SESSION_TIMEOUT_MS = 30000, SESSION_SIZE_TEXT_MAX = 32 };

struct session {
    struct admin admin;          /* it prints progress and warnings, and its patience is --timeout */
    struct net_endpoint first;   /* the first HOST:PORT of the command line */
    const char *user, *password; /* empty if there is none */
    bool is_cleaning_up;         /* while a command sets this, its calls work in spite of Ctrl-C */

    /* While this is set, it is called ten times a second during a call. Make only one call at a time then. */
    void (*meanwhile)(void *context);
    void *meanwhile_context;
};

/* Reads the password and the certificates, but does not connect yet. */
enum err session_open(const struct arguments *a, struct session **out) WARN_UNUSED;
void session_close(struct session *s); /* accepts NULL */

/* From now on, a node that refuses the login is also tried with this password, which is copied. */
void session_add_password(struct session *s, struct slice password);

/* Checks that a node accepts a new connection and the login. */
enum err session_probe(struct session *s, const struct net_endpoint *node) WARN_UNUSED;

bool session_is_interrupted(void);

/* Prints "cairn-cluster: ", the text and a newline to the standard error. */
void session_complain(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Prints bytes in quotes, as redis-cli reads them. */
void session_print_quoted(struct slice bytes);

/* Writes a size such as "1250 kB", and returns `out`. The text of the macro lives until the end of the enclosing block. */
const char *session_print_size(double bytes, char out[SESSION_SIZE_TEXT_MAX]);
#define SESSION_SIZE_TEXT(bytes) session_print_size((double)(bytes), (char[SESSION_SIZE_TEXT_MAX]){0})

#endif
