/*
 * checksums.h - checks the checksums in RocksDB's files without opening the store, so that damage does not get into a backup.
 *
 * Both functions return ERR_CORRUPT or ERR_IO with RocksDB's text. Any thread that may wait for the disk.
 */
#ifndef CAIRN_ENGINE_STORE_CHECKSUMS_H
#define CAIRN_ENGINE_STORE_CHECKSUMS_H

#include "base/err.h"

/* Reads every block of a sorted (SST) file. */
enum err store_check_sorted_file(const char *path) WARN_UNUSED;

/* Reads every record of the manifest of the store in this folder. */
enum err store_check_manifest(const char *dir) WARN_UNUSED;

#endif
