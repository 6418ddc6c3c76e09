/*
 * until_option.h - the options --until and --before.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_UNTIL_OPTION_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_UNTIL_OPTION_H

#include "base/err.h"
#include "tools/snapshot/common/moment.h"

#define UNTIL_BEFORE_ROW(text)                                                                                                             \
    {"--before", NULL, OPTION_TEXT, text, "ENTRY", "like --until, but stop just before this entry of \"log\", or before this time"}

/* If --before was given, makes *until_text stand for it. Both together are an error. */
enum err until_merge(const char **until_text, const char *before_text) WARN_UNUSED;

/* A time (moment.h), a position, "latest" or "all". Prints how it has read a time. */
enum err until_parse(const char *text, struct until *out) WARN_UNUSED;

/* The option that leads to this moment, as in "with --until all". The text is the same for all nodes of a cluster. */
enum { UNTIL_TEXT_MAX = MOMENT_TEXT_MAX + 32 };
const char *until_describe(const struct until *u, char out[UNTIL_TEXT_MAX]);

#endif
