/*
 * access.h - who may ask the HTTP port for what not everybody may see.
 */
#ifndef CAIRN_SERVER_HTTP_ACCESS_H
#define CAIRN_SERVER_HTTP_ACCESS_H

struct http_request;

/* 0, or the status to refuse with. */
unsigned access_refusal(const struct http_request *r);
const char *access_refusal_text(unsigned status);

/*
 * Whether a request with commands may come from a foreign web page: it names a host that is not this node's (host.h), and nothing that
 * such a page cannot know will be checked before its commands run. For a request that has passed access_refusal or names a user.
 */
bool access_is_foreign(const struct http_request *r);
extern const char access_foreign_text[];

#endif
