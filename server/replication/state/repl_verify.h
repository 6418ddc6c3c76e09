/*
 * repl_verify.h - a master and its replicas each keep a view of their data at the same position of the log, so that `cairn-cluster verify`
 * can compare them while they serve.
 *
 * The master opens its view and appends PING "cairn-view <id>" to the log while commands are stopped. A replica opens its own when it comes
 * to that mark. A node has one such view at a time, and closes it after a minute without use.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_VERIFY_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_VERIFY_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct call;
struct repl;

void repl_verify_open(struct repl *r);
void repl_verify_close(struct repl *r);
void repl_verify_tick(struct repl *r, msec_t now_ms);

/* The link thread, with no slot locked: the message of a PING in the stream. */
void repl_verify_note_ping(struct repl *r, struct slice message);

/* INTEGRITY VIEW BEGIN | EXISTS id | SUMS id | NAMES id db slot | END id. On a thread that may wait. */
enum err repl_verify_command(struct repl *r, struct call *c);

#endif
