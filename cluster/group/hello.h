/*
 * hello.h - what a node of a group tells about itself: the body of the bus extension CODEC_EXT_GROUP.
 */
#ifndef CAIRN_CLUSTER_GROUP_HELLO_H
#define CAIRN_CLUSTER_GROUP_HELLO_H

#include "cluster/group/group.h"
#include "cluster/model/syncset.h"

/* On the wire: never renumber. */
enum hello_flag {
    HELLO_HAS_DATA = 1 << 0,  /* the node has not joined, and has data of its own */
    HELLO_BOOTSTRAP = 1 << 1, /* group-bootstrap */
    HELLO_SERVES = 1 << 2,    /* a master leads, or a replica's link is up */
    HELLO_LONG_LIST = 1 << 3, /* the list has more than GROUP_NODES_MAX nodes */
    HELLO_LISTS_STANDBY = 1 << 4,
    HELLO_KEEPS_STANDBY = 1 << 5,   /* its list lacks the standby, which has remained a member */
    HELLO_EXPECTS_STANDBY = 1 << 6, /* as far as it knows, the standby has not been removed on request */
    HELLO_REMOVED_STANDBY = 1 << 7, /* its region is active, has removed its standby, and has heard no other since */
    HELLO_DISOWNED = 1 << 8,        /* its record is that of removed nodes, and must not spread */
    HELLO_REMOVED_YOU = 1 << 9,     /* only in an answer, whatever its version: the node that has asked was removed */
};

struct hello {
    uint64_t run;                    /* a random number that identifies the process */
    uint64_t version;                /* it grows within a run whenever another field changes */
    uint64_t copy;                   /* the node's copy id */
    uint64_t list;                   /* a digest of group-nodes and group-witnesses */
    uint64_t consent;                /* a digest of the nodes with which it would found a group; 0: it would not */
    uint64_t listed[GROUP_LIST_MAX]; /* a digest of the node id at each listed address; 0: not known */
    unsigned flags;
    enum group_kind kind;
    struct group_server server;
    struct group_address address; /* where the node has found itself; the host is "" if it has not. Only host and ports are sent */
    char name[GROUP_NAME_SIZE];
    char standby[GROUP_REGION_SIZE]; /* with HELLO_EXPECTS_STANDBY: the name of that region, if it is known */
    struct sync_record record;       /* its shard id is the group's id. The term is 0 if and only if the kind is GROUP_KIND_NEW */
};

void hello_write(const struct hello *h, struct buf *out);

/* Reads outside bytes, and ignores what follows the known fields. If it returns false, *out is unchanged. */
bool hello_read(struct slice bytes, struct hello *out) WARN_UNUSED;

#endif
