/*
 * repair_pause.h - the pause and the hold of self-repair, which every node keeps and passes on (docs/internals/self-repair.md).
 */
#ifndef CAIRN_CLUSTER_PLACEMENT_REPAIR_PAUSE_H
#define CAIRN_CLUSTER_PLACEMENT_REPAIR_PAUSE_H

#include "cluster/model/core.h"

enum { REPAIR_HOLD_SECONDS_MAX = 86400 };

void repair_pause_set(struct cluster *c, bool paused);
bool repair_pause_is_on(const struct cluster *c);

/* A hold ends by itself. A new one never shortens the present one. */
void repair_pause_hold(struct cluster *c, msec_t duration_ms);
msec_t repair_pause_hold_left_ms(const struct cluster *c);

struct codec_repair repair_pause_note(const struct cluster *c);
void repair_pause_on_note(struct cluster *c, const struct codec_repair *note);

/* The variables of nodes.conf. Loading returns false for any other name. */
void repair_pause_print(const struct cluster *c, struct buf *out);
bool repair_pause_load(struct cluster *c, struct slice name, uint64_t value);

#endif
