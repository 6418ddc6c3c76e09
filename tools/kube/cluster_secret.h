/*
 * cluster_secret.h - the cluster-secret of a release.
 */
#ifndef CAIRN_TOOLS_KUBE_CLUSTER_SECRET_H
#define CAIRN_TOOLS_KUBE_CLUSTER_SECRET_H

#include "tools/kube/release.h"

/* Appends the values of cluster-secret and cluster-secret-accept with which this pod must start, without terminators. */
enum err cluster_secret_for_pod(const struct kube_options *o, struct buf *secret, struct buf *accepted) WARN_UNUSED;

/* The stage that gives all pods the secret which the release asks for. */
enum err cluster_secret_apply(struct release *r) WARN_UNUSED;

#endif
