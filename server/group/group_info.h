/*
 * group_info.h - the section "group" of INFO. docs/monitoring.md explains its fields.
 */
#ifndef CAIRN_SERVER_GROUP_GROUP_INFO_H
#define CAIRN_SERVER_GROUP_GROUP_INFO_H

struct buf;

/* A watch_section_write (server/stat/watch.h). It reads only the view, so it does not wait for the disk. */
void group_info_write(void *node, struct buf *out);

#endif
