/*
 * debug_keys.h - the subcommands of DEBUG that look at keys or create them. cmd_debug.c has checked the number of words.
 */
#ifndef CAIRN_SERVER_CMD_ADMIN_DEBUG_KEYS_H
#define CAIRN_SERVER_CMD_ADMIN_DEBUG_KEYS_H

#include "server/run/call.h"

enum err debug_object(struct call *c) WARN_UNUSED;
enum err debug_digest(struct call *c) WARN_UNUSED;
enum err debug_digest_value(struct call *c) WARN_UNUSED;
enum err debug_populate(struct call *c) WARN_UNUSED;

#endif
