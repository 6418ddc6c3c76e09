/*
 * modules.h - the modules that come with Redis 8 and Valkey, as they appear in configuration files.
 */
#ifndef CAIRN_SERVER_CONF_MODULES_H
#define CAIRN_SERVER_CONF_MODULES_H

#include "server/conf/config.h"

/* Applies the words of a loadmodule line while the configuration is read. ERR_INVALID: it is not one of these modules. */
enum err modules_load(struct config *c, char **words, size_t count) WARN_UNUSED;

/* Returns true and notes a warning if the name is a setting of one of these modules. For names that are not in the table of directives. */
bool modules_ignore_setting(struct config *c, struct slice name);

/* The directive that an argument of RedisBloom's loadmodule line stands for, or NULL. */
const char *modules_directive_of_argument(struct slice argument);

/* The error rate of a Bloom filter. Returns false unless it is between 0 and 1. As in RedisBloom, it is lowered to 0.25. */
bool modules_parse_error_rate(struct slice text, double *out);

/* For bf-error-rate. Its number has the bits of the rate, so that commands can read it without a lock. */
option_shape modules_shape_error_rate;
double modules_error_rate_of(int64_t number);

#endif
