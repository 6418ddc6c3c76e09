/*
 * parts.h - the commands of cairn-snapshot. argv[0] is the command's name; each returns the exit status.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_PARTS_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_PARTS_H

#include "tools/snapshot/client/options.h"

int part_backup(int argc, char **argv);
int part_list(int argc, char **argv);
int part_log(int argc, char **argv);
int part_show(int argc, char **argv);
int part_verify(int argc, char **argv);
int part_prune(int argc, char **argv);
int part_restore(int argc, char **argv);
int part_export(int argc, char **argv);
int part_import(int argc, char **argv);
int part_inspect(int argc, char **argv);
int part_push(int argc, char **argv);
int part_pull(int argc, char **argv);

#endif
