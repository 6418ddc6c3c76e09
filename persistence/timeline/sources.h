/*
 * sources.h - where the data of a moment comes from: for each master of that moment a node of a backup, the history whose archived log
 * continues it, and the slots to take from it.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_SOURCES_H
#define CAIRN_PERSISTENCE_TIMELINE_SOURCES_H

#include "persistence/timeline/catalog.h"
#include "persistence/timeline/settings.h"
#include "persistence/timeline/until.h"

struct source {
    const struct manifest_node *node; /* NULL: it began empty after the backup, and its whole log is archived */
    uint64_t databases;
    struct settings settings;         /* filled in by whoever restores */
    struct until until;               /* zeroed: the backup as it is */
    const struct catalog *catalog;    /* with until */
    size_t history;                   /* with until */
    bool cluster;
    bool slots[SLOTS];
    bool slots_known; /* false: they are those of the backup, and others may have moved to it since */
    bool importing;   /* its slots were being moved to it key by key; another source has the rest of their keys, and comes first */
    bool abandoned;   /* importing, but the owner had given up the move. Such sources are the last, and their log may be incomplete */
    bool ends_early;  /* it has the open slots of an earlier source with the same history, as far as their importer has archived */
};

struct sources {
    struct source *all;
    size_t count;
};

/* Adds a source with the node's own slots. It is valid until the next one is added. node: NULL for none. */
struct source *sources_add(struct sources *s, const struct manifest *m, const struct manifest_node *node);
void sources_free(struct sources *s); /* leaves it empty */

/* The newest backup not after the moment that a restore of this owner can begin with, of the whole cluster if possible; NULL: none. */
const struct catalog_backup *sources_backup_before(const struct catalog *c, size_t owner, const struct until *u, size_t node);

/* Whether a backup is not later than the moment. A position is compared with that of this node. */
bool sources_backup_is_before(const struct manifest *m, const struct until *u, size_t node);

/* Takes from each source of a cluster the slots that are not wanted, and removes the sources that have none left. */
void sources_keep(struct sources *s, const bool wanted[SLOTS]);

#endif
