/*
 * lack.h - which slots a repository cannot restore for a moment, and why.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_LACK_H
#define CAIRN_PERSISTENCE_TIMELINE_LACK_H

#include "base/types.h"

enum lack {
    LACK_NONE,
    LACK_NOT_YET,  /* the archive ends before the moment, which is normal for the last moments */
    LACK_TAKEOVER, /* it ends before the moment, and the next master may not have received the rest */
    LACK_GAP,      /* a part of the log is missing */
    LACK_NO_OWNER, /* the owner of the slot did not archive, or is not known */
    LACK_HANDOVER, /* the archive holds the moment, but a master that has not archived here has gone on with its data */
};

enum { LACK_REASON_MAX = 512 };

/* Zeroed: nothing is missing. Outside a cluster, all slots have the same entry. */
struct lacks {
    uint8_t of_slot[SLOTS]; /* enum lack */
    enum lack first;        /* the one that `reason` describes */
    char reason[LACK_REASON_MAX];
};

/* A slot keeps its first lack. LACK_ALL_SLOTS stands for every slot. */
enum { LACK_ALL_SLOTS = SLOTS };
void lack_add(struct lacks *l, unsigned slot, enum lack lack, const char *format, ...) __attribute__((format(printf, 4, 5)));

#define LACK_CONTEST_TEXT "two masters served one shard at that time, and each may lack writes of the other"

/* Whether a log merely ends early. An earlier moment may then be restored without skipping any archived write of that log. */
static inline bool lack_is_early_end(enum lack lack)
{
    return lack == LACK_NOT_YET || lack == LACK_TAKEOVER;
}

#endif
