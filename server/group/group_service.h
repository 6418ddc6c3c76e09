/*
 * group_service.h - connects the cluster core of a replica group to the rest of the server.
 */
#ifndef CAIRN_SERVER_GROUP_GROUP_SERVICE_H
#define CAIRN_SERVER_GROUP_GROUP_SERVICE_H

#include "base/err.h"

struct call;
struct cluster_service_options;
struct group_service;
struct node;

/* After recovery. Adds the group's hooks to the options of the cluster service, which must be closed before this service is freed. */
struct group_service *group_service_new(struct node *n, struct cluster_service_options *options);
void group_service_free(struct group_service *s);

/* The FAILOVER command. It replies when the failover has begun. */
enum err group_service_failover(struct call *c) WARN_UNUSED;

#endif
