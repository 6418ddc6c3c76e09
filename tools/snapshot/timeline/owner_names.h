/*
 * owner_names.h - how operators and running nodes name the owners of a repository.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_OWNER_NAMES_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_OWNER_NAMES_H

#include "persistence/timeline/owners.h"
#include "tools/snapshot/client/link.h"

#define OWNER_ROW(text)                                                                                                                    \
    {                                                                                                                                      \
        "--owner", NULL, OPTION_TEXT, text, "ID", "the server or cluster to use, as \"list\" shows it"                                     \
    }

/* By its id, or the beginning of one of its replication ids, or an address in its backups. The error lists the owners. */
enum err owners_find(const struct catalog *c, const char *name, size_t *out) WARN_UNUSED;

/* The owner that a running node belongs to; *out is CATALOG_NONE if the repository does not know it. */
enum err owners_of_node(const struct catalog *c, const struct link_options *node, size_t *out) WARN_UNUSED;
enum err owners_of_link(const struct catalog *c, struct link *l, size_t *out) WARN_UNUSED; /* the same, for an open connection */

/* "cluster at 10.0.0.1:6379, restored from 0a1b2c3d" */
enum { OWNERS_TEXT_MAX = MANIFEST_ADDRESS_MAX + 100 };
const char *owners_describe(const struct catalog *c, size_t owner, char out[OWNERS_TEXT_MAX]);

/* Writes a line for each owner to standard error, before an error that asks for --owner. */
void owners_print_choices(const struct catalog *c);

#endif
