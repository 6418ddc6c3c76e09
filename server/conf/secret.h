/*
 * secret.h - keeps the values of directives with OPTION_SECRET out of logs, messages and the list of processes.
 */
#ifndef CAIRN_SERVER_CONF_SECRET_H
#define CAIRN_SERVER_CONF_SECRET_H

#include "base/slice.h"

/* Whether the directive with this name or alias is secret. */
bool secret_is_directive(struct slice name);

/* How many bytes at the start of a configuration line may be shown. The line may be malformed. */
size_t secret_visible_bytes(struct slice line);

/* Overwrites the secrets in the arguments of main with asterisks. Call it after config_load. */
void secret_erase_arguments(int argc, char **argv);

#endif
