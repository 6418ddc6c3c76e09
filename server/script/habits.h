/*
 * habits.h - what earlier runs have shown about a script or function. It takes the place of a command's access pattern.
 *
 * A script that has written cannot leave its thread, and a worker serves no other client meanwhile. What may take long therefore runs on
 * pool threads until it has been quick a few times: a script with a loop, and one that names a large key that is not wholly in memory.
 * Threads: any. A lost update only changes where a later run takes place.
 */
#ifndef CAIRN_SERVER_SCRIPT_HABITS_H
#define CAIRN_SERVER_SCRIPT_HABITS_H

#include <stdatomic.h>

#include "base/err.h"

struct run;

struct habits { /* all zero for a new script; the counts stop at a small number */
    atomic_uint writing_runs;
    atomic_uint quick_runs;          /* in a row, of a script with a loop */
    atomic_uint quick_runs_on_large; /* in a row, of those with a large key */
    atomic_bool loads_first;         /* the records of its keys are always loaded before its first write */
};

/* Before the script begins. ERR_COLD: it belongs on a pool thread. */
enum err habits_check_start(struct run *run, struct habits *h, bool loops) WARN_UNUSED;

/* Before its first write. May load the records of its declared keys. ERR_COLD: as above. */
enum err habits_check_first_write(struct run *run) WARN_UNUSED;

/* After its end, while its transaction is open. */
void habits_note(const struct run *run);

#endif
