/*
 * probe.h - tests the disks of the log and of the store by writing, syncing and reading one block of a file without a name.
 */
#ifndef CAIRN_SERVER_WATCHDOG_PROBE_H
#define CAIRN_SERVER_WATCHDOG_PROBE_H

#include <stdint.h>

#include "base/types.h"

struct probe;

struct probe_result {
    msec_t began_ms;     /* of clock_steady_ms(); 0: there has been no probe */
    msec_t slowest_ms;   /* the longest of its operations */
    unsigned failed;     /* a bit for each enum progress_kind that has failed by a fault of the disk */
    bool is_complete;    /* every operation has succeeded */
    uint64_t free_bytes; /* on the fuller of the disks */
};

struct probe *probe_new(const char *data_dir);
void probe_free(struct probe *p);

/* Waits for the disk as long as that takes. Its operations are marked (base/progress.h), so a hang is seen like any other. */
struct probe_result probe_run(struct probe *p);

struct probe_space {
    uint64_t free_bytes, total_bytes; /* both are 0 if they are not known */
};

/* Measures the fuller of the disks without writing to them. It may hang like probe_run. */
struct probe_space probe_space(const char *data_dir);

#endif
