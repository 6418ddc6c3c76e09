/*
 * peer.h - addresses and options of connected sockets.
 */
#ifndef CAIRN_SERVER_CLIENT_PEER_H
#define CAIRN_SERVER_CLIENT_PEER_H

#include <stdint.h>

#include "base/slice.h"

/* "ip:port", "[v6]:port", or "path:0" for unix sockets; "?:0" if unknown. */
void peer_addresses(int fd, char address[64], char local_address[64]);

/* No delay; keepalive after so many seconds (0: none). */
void peer_options(int fd, int64_t keepalive_s);

bool peer_is_local(int fd); /* loopback or unix */

/* Reads "ip:port" or "[v6]:port", and writes it as peer_addresses does. Returns false for any other text. */
bool peer_parse(struct slice text, char address[64], bool *is_loopback);

/* Closing the socket will discard what has not been sent, and leave neither side in TIME_WAIT. */
void peer_reset_on_close(int fd);
void peer_flush_on_close(int fd); /* undoes that */

/* The time since the last packet of the peer's kernel, other than a reset. It is 0 if the socket does not use TCP. */
int64_t peer_silence_ms(int fd);

/* Drops what a TCP socket has received. Closing it with unread input would reset it, and discard the output that is still queued. */
void peer_discard_input(int fd);

/* Whether the peer's kernel has acknowledged all that was written. */
bool peer_has_all(int fd);

#endif
