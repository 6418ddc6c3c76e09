/*
 * incomplete.h - tells the operator which slots a moment lacks, and from which moments they can be restored instead.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_INCOMPLETE_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_INCOMPLETE_H

#include "persistence/timeline/verdict.h"

/* Before a refusal: prints what --allow-incomplete would restore. */
void incomplete_explain(const struct catalog *c, size_t owner, const struct question *q);

/* Finds the sources for --allow-incomplete, and prints what they lack. one_node: --node will choose one of them. */
enum err incomplete_salvage(const struct catalog *c, size_t owner, const struct question *q, bool one_node,
                            struct sources *out) WARN_UNUSED;

#endif
