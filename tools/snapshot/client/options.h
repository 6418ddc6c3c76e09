/*
 * options.h - a command's words: options in any order among the others, and --help from the same rows.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_OPTIONS_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_OPTIONS_H

#include "tools/snapshot/client/link.h"

#include <stdio.h>

struct command_words {
    const char *usage;        /* "backup [OPTIONS] REPOSITORY" */
    const char *about;        /* lines of text */
    const struct option_row *rows;
    size_t count;
    struct link_options *link; /* its options are taken too; NULL: the command speaks to no node */
    size_t least, most;       /* words that are no options */
};

/*
 * Fills the values of the rows, and calls `run` with the words that are not options. Prints any error to standard error. Returns the exit
 * status: 0 on success or after --help, 1 on failure, and 2 for a usage error.
 */
int part_run(const struct command_words *c, int argc, char **argv, enum err (*run)(const char **words, size_t count));

/* Whether the command line has given an address. */
bool part_names_node(const struct link_options *l);

#endif
