/*
 * owner_choice.h - finds the server or cluster that a restore means when the operator has named none, and refuses if that is a guess.
 *
 * A refusal prints the choices.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_OWNER_CHOICE_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_OWNER_CHOICE_H

#include "tools/snapshot/timeline/plan.h"

/* All members are borrowed. */
struct owner_request {
    const struct catalog *catalog;
    const struct plan_options *options;
    const struct until *until;
};

/* The owner of the backup "latest". */
enum err owner_choice_make(const struct owner_request *q, size_t *out) WARN_UNUSED;

/* For a restore from the archive: fails if another server may have gone on from the same data by that moment. */
enum err owner_choice_check_rivals(const struct owner_request *q, size_t owner) WARN_UNUSED;

/* For a restore of the latest data: fails if a region that does not count has outlived the one that does. */
enum err owner_choice_check_regions(const struct owner_request *q, size_t owner) WARN_UNUSED;

#endif
