/*
 * shape.h - makes the wanted pods the only nodes of the group or cluster. Both functions are stages for release_run.
 */
#ifndef CAIRN_TOOLS_KUBE_SHAPE_H
#define CAIRN_TOOLS_KUBE_SHAPE_H

#include "tools/kube/release.h"

/* Removes the nodes that are no longer wanted. If there are none, it needs no node to answer, so an upgrade can repair broken pods. */
enum err shape_prepare(struct release *r) WARN_UNUSED;

/* Founds the group or cluster if it has never existed, and gives each pod its role. */
enum err shape_apply(struct release *r) WARN_UNUSED;

#endif
