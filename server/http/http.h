/*
 * http.h - the HTTP port: metrics for Prometheus, health checks, the cluster as JSON.
 *
 * It answers from the start on, also while data are loaded and while the cluster is down.
 */
#ifndef CAIRN_SERVER_HTTP_HTTP_H
#define CAIRN_SERVER_HTTP_HTTP_H

#include "base/err.h"

struct config;
struct http;
struct node;
struct workers;

/* The port that the settings ask for, or 0. */
int http_port(struct config *c);

/* Listens as the metrics- settings say; *out is NULL if they ask for no port. ERR_IO, ERR_INVALID with a text. */
enum err http_open(struct node *n, struct workers *workers, struct http **out) WARN_UNUSED;
/* Waits for answers under way. Before anything that they read is taken apart; accepts NULL. */
void http_stop(struct http *h);
/* After http_stop, when no CONFIG SET can run any more; accepts NULL. */
void http_free(struct http *h);

#endif
