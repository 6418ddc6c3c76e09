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

/* Why a moment cannot be restored. */
enum sources_failure {
    SOURCES_NOT_YET,  /* the archive ends before it, which is normal for the last moments */
    SOURCES_GAP,      /* a part of the log is missing */
    SOURCES_NO_OWNER, /* the owner of a slot did not archive, or is not known */
};

/* Finds sources in the archive of one owner. Asking for ascending moments is cheap. */
struct source_finder;
struct source_finder *source_finder_new(const struct catalog *c, size_t owner);
void source_finder_free(struct source_finder *f);

/*
 * The sources of a moment at or after the backup. They are in the order of the backup's nodes, and masters that were added follow. It
 * reads no frames. ERR_NOT_FOUND: the text says what is missing, and sources_failure of what kind that is.
 */
enum err sources_find(struct source_finder *f, const struct catalog_backup *b, const struct until *u, struct sources *out) WARN_UNUSED;
enum sources_failure sources_failure(const struct source_finder *f);

/* The same for one node of the backup alone, whatever has happened to the other nodes. */
enum err sources_find_node(struct source_finder *f, const struct catalog_backup *b, size_t node, const struct until *u,
                           struct sources *out) WARN_UNUSED;

/* Whether the archive of every master of a cluster reaches a moment, with the errors of sources_find. b: NULL if there is no backup. */
enum err sources_check_archived(struct source_finder *f, const struct catalog_backup *b, msec_t time_ms) WARN_UNUSED;

/* Whether the archive says which node had which slot after this backup. Older versions did not record that. */
bool sources_know_slots(const struct source_finder *f, const struct catalog_backup *b);

#endif
