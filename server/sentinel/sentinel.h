/*
 * sentinel.h - the Sentinel port, on which a node of a replica group tells clients where the master is.
 */
#ifndef CAIRN_SERVER_SENTINEL_SENTINEL_H
#define CAIRN_SERVER_SENTINEL_SENTINEL_H

#include "base/err.h"

struct node;
struct sentinel;

/*
 * Binds sentinel-port and tls-sentinel-port, and starts the thread that serves them. If both are off, *out is not changed.
 * ERR_IO with a text: a port cannot be bound.
 */
enum err sentinel_open(struct node *n, struct sentinel **out) WARN_UNUSED;

/* Closes the ports and their connections, and joins the thread. Accepts NULL. */
void sentinel_close(struct sentinel *s);

#endif
