/*
 * link_url.h - the option -u, as redis-cli takes it: redis://[[USER]:PASSWORD@]HOST[:PORT][/0], or rediss:// for TLS.
 */
#ifndef CAIRN_TOOLS_CLI_LINK_URL_H
#define CAIRN_TOOLS_CLI_LINK_URL_H

#include "tools/cli/link_options.h"

enum { LINK_URL_BYTES_MAX = 8192 };

/*
 * Sets the options that the URL names. Their strings are stored in `strings`. The text of an error does not quote the URL, because it may
 * hold a password.
 */
enum err link_url_parse(const char *url, char strings[LINK_URL_BYTES_MAX], struct link_options *io) WARN_UNUSED;

#endif
