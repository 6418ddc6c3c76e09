/*
 * host.h - protection against DNS rebinding: the names under which the console takes commands without a password.
 */
#ifndef CAIRN_SERVER_HTTP_HOST_H
#define CAIRN_SERVER_HTTP_HOST_H

struct node;

/*
 * Whether the value of a Host header, with or without a port, names this node in a way that no foreign web page can use: an IP address,
 * localhost, a name that the node announces, or one from metrics-allowed-hosts. NULL (no header) is accepted, as browsers always send one.
 */
bool host_is_own(struct node *n, const char *header);

#endif
