/*
 * start_check.h - cairn-server --check-config: whether a start with these settings would be refused, for this user on this machine.
 *
 * The check must work beside a running server. So it neither opens the data nor listens, and a port that is in use is no error.
 */
#ifndef CAIRN_SERVER_START_CHECK_H
#define CAIRN_SERVER_START_CHECK_H

#include "base/err.h"

struct options;

/* Changes the working directory, as a start does. An error has a text for the operator. */
enum err start_check(const struct options *o) WARN_UNUSED;

#endif
