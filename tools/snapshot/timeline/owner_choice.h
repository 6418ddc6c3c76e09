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

/*
 * Whether an owner has only backups of a single shard, and had ended before the oldest backup of a whole cluster. A removed shard becomes
 * such an owner when prune has deleted what related it to its cluster. It may even have the id that the cluster had.
 */
bool owner_choice_is_leftover(const struct catalog *c, size_t owner);

/* The owner of the backup "latest". */
enum err owner_choice_make(const struct owner_request *q, size_t *out) WARN_UNUSED;

/* For a restore from the archive: fails if another server may have gone on from the same data by that moment. */
enum err owner_choice_check_rivals(const struct owner_request *q, size_t owner) WARN_UNUSED;

/* Fails or warns if a later owner, whose past the repository does not know, may be the same server or cluster. */
enum err owner_choice_check_unrelated(const struct owner_request *q, size_t owner) WARN_UNUSED;

/* Fails if a promotion that counts as discarded may have been real, unless the operator has chosen. */
enum err owner_choice_check_promotions(const struct owner_request *q, size_t owner) WARN_UNUSED;

/* For a restore of the latest data: fails if a replaced region has outlived the promoted one. */
enum err owner_choice_check_regions(const struct owner_request *q, size_t owner) WARN_UNUSED;

#endif
