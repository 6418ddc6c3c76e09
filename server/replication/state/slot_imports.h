/*
 * slot_imports.h - the slots that a Redis or Valkey master is importing by atomic migration. Their keys are incomplete copies of keys that
 * another node still serves, so whoever takes over from that master has to drop them.
 *
 * A slot stays listed until its import succeeds, or until the import has failed and the slot is empty.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_SLOT_IMPORTS_H
#define CAIRN_SERVER_REPLICATION_STATE_SLOT_IMPORTS_H

#include "base/buf.h"
#include "base/err.h"
#include "server/replication/wire/slot_command.h"

struct set;

enum { SLOT_IMPORTS_MAX = 1024 };

struct slot_imports { /* zeroed is empty */
    struct buf jobs;
};

void slot_imports_fini(struct slot_imports *s);

/* Follows the start or the end of an import, and ignores other actions. ERR_INVALID: malformed, or more than SLOT_IMPORTS_MAX imports. */
enum err slot_imports_apply(struct slot_imports *s, const struct slot_command *c) WARN_UNUSED;

/* The master that ran the imports is gone. */
void slot_imports_fail_all(struct slot_imports *s);

/* Removes the slots of failed imports that have no keys in database 0 any more. Returns whether there were any. */
bool slot_imports_forget_empty(struct slot_imports *s, struct set *set);

/* All listed slots, one bit for each. */
void slot_imports_slots(const struct slot_imports *s, uint8_t slots[SLOTS / 8]);

/* The list as a file in the data directory. An empty list has no file. ERR_CORRUPT, ERR_IO. */
enum err slot_imports_load(struct slot_imports *s, const char *dir) WARN_UNUSED;
enum err slot_imports_save(const struct slot_imports *s, const char *dir) WARN_UNUSED;

#endif
