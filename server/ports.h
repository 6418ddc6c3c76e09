/*
 * ports.h - the listener as the settings want it: at the start, and after CONFIG SET of port or bind.
 *
 * All functions are the main thread's.
 */
#ifndef CAIRN_SERVER_PORTS_H
#define CAIRN_SERVER_PORTS_H

#include "base/err.h"

struct node;
struct ports;
struct uv_loop_s;
struct workers;

struct ports *ports_new(struct node *n, struct uv_loop_s *loop);
enum err ports_open(struct ports *p, struct workers *workers) WARN_UNUSED;
void ports_close(struct ports *p); /* also if it was not opened; the loop must run once more */
void ports_free(struct ports *p);  /* when all connections have ended */

#endif
