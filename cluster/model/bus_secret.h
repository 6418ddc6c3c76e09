/*
 * bus_secret.h - what the server and the tools accept as a cluster-secret.
 */
#ifndef CAIRN_CLUSTER_MODEL_BUS_SECRET_H
#define CAIRN_CLUSTER_MODEL_BUS_SECRET_H

#include "base/err.h"

#include <string.h>

enum { BUS_SECRET_BYTES_MIN = 16, BUS_SECRET_BYTES_MAX = 512, BUS_SECRET_ACCEPTED_MAX = 4 };

/* In cluster-secret-accept, this word stands for peers without a secret. It is too short to be a secret. */
#define BUS_SECRET_NONE "none"

/* Returns ERR_INVALID with a text that does not quote the secret. */
static inline enum err bus_secret_check(const char *secret)
{
    const size_t size = strlen(secret);

    if (size < BUS_SECRET_BYTES_MIN || size > BUS_SECRET_BYTES_MAX)
        return err_set(ERR_INVALID, "a secret must have %d to %d bytes; `openssl rand -hex 32` makes a good one", BUS_SECRET_BYTES_MIN,
                       BUS_SECRET_BYTES_MAX);
    if (secret[0] == ' ' || secret[size - 1] == ' ') /* it would be lost when the secret is pasted into a configuration file */
        return err_set(ERR_INVALID, "a secret must not begin or end with a space");
    for (size_t i = 0; i < size; i++)
        if ((unsigned char)secret[i] < ' ' || secret[i] == '\x7f')
            return err_set(ERR_INVALID, "a secret must not contain a line break or another control character");
    return OK;
}

#endif
