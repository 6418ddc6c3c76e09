/*
 * directive.h - what a client must know to compare the directives of nodes. Patterns also cover Redis, Valkey and later versions.
 */
#ifndef CAIRN_CLUSTER_ADMIN_DIRECTIVE_H
#define CAIRN_CLUSTER_ADMIN_DIRECTIVE_H

#include "base/slice.h"

/* Whether the value must not be printed. */
bool directive_is_secret(struct slice name);

/* Whether it describes a node's own addresses, files or role, and so is expected to differ. */
bool directive_is_local(struct slice name);

/* Whether the two regions may have different values. */
bool directive_is_regional(struct slice name);

#endif
