/*
 * inherited.h - reads what the notes of a run cannot say, above all what happened in the part of its log that earlier masters wrote.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_INHERITED_H
#define CAIRN_PERSISTENCE_TIMELINE_INHERITED_H

#include "persistence/timeline/catalog.h"

/*
 * Fills in the times around the fork of each history, and moved_ms of each run. Damaged frames leave the times unknown and make every slot
 * count as moved, so they spoil only the restores that need them. ERR_IO: the repository cannot be read.
 */
enum err inherited_read(struct catalog *c) WARN_UNUSED;

/* Whether a command of the log is a mark of holdings. *served: the text of the slots that its master served, borrowed. */
bool inherited_parse_holdings(struct slice command, uint64_t *generation, struct slice *served);

#endif
