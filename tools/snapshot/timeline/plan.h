/*
 * plan.h - turns what the operator asked for into a backup and its sources. Where that would be a guess, it refuses and lists the choices.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_PLAN_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_PLAN_H

#include "persistence/timeline/sources.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/timeline/owner_names.h"
#include "tools/snapshot/timeline/running.h"
#include "tools/snapshot/timeline/until_option.h"

#define PLAN_ADDED_ROW(flag) \
    {"--added-masters", NULL, OPTION_FLAG, flag, NULL, "for a log that older versions archived: also the masters that the backup lacks"}
#define PLAN_ABANDONED_ROW(flag) \
    {"--abandoned-moves", NULL, OPTION_FLAG, flag, NULL, "with --until: also the keys that an abandoned slot move had left on its target"}
#define PLAN_INCOMPLETE_ROW(flag) \
    {"--allow-incomplete", NULL, OPTION_FLAG, flag, NULL, "if writes may be missing, restore each slot to its last complete moment"}
#define PLAN_GENERATION_ROW(number) \
    {"--ignore-generation", NULL, OPTION_NUMBER, number, "N", "treat the promotion that began this generation as discarded"}

struct plan_options {
    const char *name;                  /* of a backup, or "latest" */
    const char *until;                 /* as until_parse takes it; NULL: the backup as it is */
    const char *owner;                 /* NULL: the backup's, or the target's, or the only one */
    const struct link_options *target; /* the running node that is restored into; NULL: none */
    struct running_access access;      /* to the owner's nodes, if its archive is overdue */
    size_t node;                       /* 1 to N: only this master is restored; 0: all */
    bool added_masters, abandoned_moves, allow_incomplete;
    bool is_inspection;          /* nobody will use the data, so it may be that of a copy (originals.h) */
    uint64_t ignored_generation; /* struct catalog_options */
};

struct plan {
    const struct manifest *backup;
    struct sources sources;
    struct until until; /* "latest" has become a time */
    /* Private */
    struct catalog *catalog;
    size_t owner; /* in the catalog, if that was read */
    struct manifest named;
};

/* Prints the moment that it chose for "latest". After OK the caller frees the plan, which must not be moved. */
enum err plan_make(const struct repository *r, const struct plan_options *o, struct plan *out) WARN_UNUSED;
void plan_free(struct plan *p);

/* Whether the repository knows a running node as one of the server or cluster that the plan restores. */
enum err plan_is_of_node(const struct repository *r, struct plan *p, const struct link_options *node, bool *out) WARN_UNUSED;

/* Fills in the sources' settings. A master that is in no backup counts as synchronous if any other one was. */
enum err plan_read_settings(const struct repository *r, struct plan *p) WARN_UNUSED;

#endif
