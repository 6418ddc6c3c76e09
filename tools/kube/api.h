/*
 * api.h - the Kubernetes API, as a pod sees it.
 */
#ifndef CAIRN_TOOLS_KUBE_API_H
#define CAIRN_TOOLS_KUBE_API_H

#include "base/err.h"

#include <jansson.h>

enum { API_PATH_SIZE = 1024, API_REPLY_BYTES_MAX = 8 << 20, API_TIMEOUT_S = 30 };

/* Reads an object. If `patch` is not NULL, it is merged into the object first. The caller releases *out. */
enum err api_call(const char *path, const json_t *patch, json_t **out) WARN_UNUSED;

/* Returns object.part.name, or NULL. */
static inline json_t *api_field(const json_t *object, const char *part, const char *name)
{
    return json_object_get(json_object_get(object, part), name);
}

#endif
