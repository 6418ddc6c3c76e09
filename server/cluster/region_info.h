/*
 * region_info.h - the region section of INFO, with the lag of the standby.
 */
#ifndef CAIRN_SERVER_CLUSTER_REGION_INFO_H
#define CAIRN_SERVER_CLUSTER_REGION_INFO_H

#include "base/buf.h"
#include "base/types.h"

/* What outlasts the links between the regions. Zeroed: this node has no lag to report. */
struct region_lag {
    uint64_t generation;
    msec_t since_ms;     /* Unix time from which this node has had its role */
    msec_t data_time_ms; /* on a master: the last report of its standby copies; 0: none */
};

/* For node_add_tick and watch_section_add. The section is empty on a node without a region. */
void region_info_tick(void *node, msec_t now_ms);
void region_info_write(void *node, struct buf *out);

/* INFO removed. Unlike CLUSTER REGION STATUS, it needs no permission that could change the active region. */
void region_info_write_removed(void *node, struct buf *out);

#endif
