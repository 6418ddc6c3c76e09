/*
 * marker.h - files whose existence is all that counts. The text in one is for a person who finds it.
 */
#ifndef CAIRN_PERSISTENCE_MARKER_H
#define CAIRN_PERSISTENCE_MARKER_H

#include "base/err.h"

struct vfs;

/* OK if it exists, ERR_NOT_FOUND if it does not, or the error that keeps this from being known. */
enum err marker_find(struct vfs *vfs, const char *dir, const char *name) WARN_UNUSED;

/* Creates it durably, unless it exists. One thread at a time. */
enum err marker_set(struct vfs *vfs, const char *dir, const char *name, const char *text) WARN_UNUSED;

/* OK also if there was none. A power cut may bring it back. */
enum err marker_clear(struct vfs *vfs, const char *dir, const char *name) WARN_UNUSED;

#endif
