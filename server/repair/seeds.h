/*
 * seeds.h - the thread that brings a node to the cluster of its seeds.
 */
#ifndef CAIRN_SERVER_REPAIR_SEEDS_H
#define CAIRN_SERVER_REPAIR_SEEDS_H

/* The context is a struct task. */
void seeds_run(void *context);

#endif
