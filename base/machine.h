/*
 * machine.h - what this process may use of its machine: memory and cores. Every default that goes by the machine's size asks here.
 */
#ifndef CAIRN_BASE_MACHINE_H
#define CAIRN_BASE_MACHINE_H

#include <stddef.h>
#include <stdint.h>

struct machine {
    uint64_t memory_bytes; /* the least of the machine's and of the limits of its control groups (containers, services) */
    size_t cores;          /* those that it may run on (taskset, cpuset), or as many as its quota is worth; at least 1 */
};

/* Reads it anew: limits may change while the process runs. */
struct machine machine_here(void);

/* Lowers *m to what the control groups allow whose files are below root ("" is the system's). Versions 1 and 2, also mixed. */
void machine_limit(const char *root, struct machine *m);

/* The memory that this process has now. Both are 0 if the system does not say. */
struct machine_resident {
    uint64_t bytes;
    uint64_t anonymous_bytes; /* without mapped files, which the kernel can reclaim */
};
struct machine_resident machine_resident(void);

/* The same in two steps, for a thread that asks very often. The caller closes the descriptor, which is -1 if the system does not say. */
int machine_resident_open(void);
struct machine_resident machine_resident_read(int fd);

#endif
