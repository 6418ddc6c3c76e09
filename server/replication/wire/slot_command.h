/*
 * slot_command.h - what Redis 8 and Valkey 9 write about atomic slot migrations into their replication streams and append-only files.
 *
 *   Redis    TRIMSLOTS RANGES count first last ...
 *            CLUSTER SYNCSLOTS CONF ASM-TASK job:source:target:operation:state:first-last first-last ...
 *   Valkey   CLUSTER FLUSHSLOT slot [SYNC | ASYNC]
 *            CLUSTER SYNCSLOTS ESTABLISH SOURCE node NAME job SLOTSRANGE first last ...
 *            CLUSTER SYNCSLOTS FINISH STATE success|failed|cancelled NAME job [MESSAGE text]
 *            CLUSTER SETSLOT ...
 *
 * Both servers also pass on other SYNCSLOTS commands of the migration's own connection, which change no keys.
 * Pure functions of outside bytes.
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_SLOT_COMMAND_H
#define CAIRN_SERVER_REPLICATION_WIRE_SLOT_COMMAND_H

#include "base/slice.h"
#include "base/types.h"

enum { SLOT_JOB_NAME_BYTES = 40 };

enum slot_action {
    SLOT_MALFORMED,
    SLOT_NO_ACTION,     /* the state of an export, a step of the protocol, SETSLOT: any change of keys is a command of its own */
    SLOT_DELETE_KEYS,   /* slots */
    SLOT_IMPORT_RUNS,   /* job, slots */
    SLOT_IMPORT_DONE,   /* job */
    SLOT_IMPORT_FAILED, /* job */
};

struct slot_command {
    enum slot_action action;
    uint8_t job[SLOT_JOB_NAME_BYTES];
    uint8_t slots[SLOTS / 8]; /* one bit for each */
};

static inline bool slot_bit(const uint8_t slots[SLOTS / 8], unsigned slot)
{
    return (slots[slot / 8] >> slot % 8 & 1) != 0;
}

/* Whether the request is one of the commands above, well formed or not. argc is at least 1. */
bool slot_command_is(const struct slice *argv, size_t argc);

/* For a request that slot_command_is accepts. */
void slot_command_parse(const struct slice *argv, size_t argc, struct slot_command *out);

/* An RDB file has the running import too: that of Redis in an auxiliary field. Other fields give SLOT_NO_ACTION. */
void slot_command_of_aux(struct slice name, struct slice value, struct slot_command *out);
/* Those of Valkey are items of their own (RDB_ITEM_SLOT_IMPORT). */
void slot_command_of_item(struct slice job, struct slice slots, struct slot_command *out);

#endif
