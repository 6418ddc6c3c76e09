/*
 * peer_watermarks.h - saves what this node has heard of its peers' progress, in a file beside nodes.conf.
 *
 * These watermarks reveal that a peer has been rolled back (docs/internals/identity.md), also after all nodes were killed together. They
 * grow with every write. A thread of their own therefore saves them, and the bus never waits for that.
 */
#ifndef CAIRN_SERVER_CLUSTER_PEER_WATERMARKS_H
#define CAIRN_SERVER_CLUSTER_PEER_WATERMARKS_H

struct cluster_service;

/* Before the core's first step. A file that is missing or damaged only means that the core knows no more than nodes.conf has. */
void peer_watermarks_load(struct cluster_service *s);

/* Starts s->watermark_saver. Stopping that thread saves the file once more. */
void peer_watermarks_start(struct cluster_service *s);

#endif
