/*
 * relaunch.h - starts this program again in the same process, so that a supervisor does not notice.
 */
#ifndef CAIRN_SERVER_RELAUNCH_H
#define CAIRN_SERVER_RELAUNCH_H

#include "base/err.h"

struct relaunch {
    char **argv;
    char *program, *folder;
    bool is_possible; /* false if the configuration comes from standard input or a pipe */
};

/* Call this before the arguments or the working directory change. */
void relaunch_init(struct relaunch *r, int argc, char **argv);
void relaunch_fini(struct relaunch *r);

/* Returns only if it fails. */
enum err relaunch_run(const struct relaunch *r) WARN_UNUSED;

#endif
