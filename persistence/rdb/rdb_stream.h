/*
 * rdb_stream.h - the layout of a stream in RDB files and DUMP payloads. (2) to (5) mark what exists from that version of the layout on.
 *
 *   nodes, each: id of its master entry (16 bytes, most significant first), listpack:
 *       live, deleted, count of the master's fields, their names, 0
 *       each entry: flags, ms and seq beyond the master's, [count of fields, if not the master's], [name] value ..., elements of this entry
 *   length, last id, (2) first id, highest deleted id, entries added
 *   groups, each: name, last id, (2) entries read, pending: id, delivered ms, deliveries
 *       consumers, each: name, seen ms, (3) active ms, pending: id
 *       (5) released entries: id
 *   (4) idempotent producers: duration, most records; producers, each: name, records, each: idempotent id, id; messages added, duplicates
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_STREAM_H
#define CAIRN_PERSISTENCE_RDB_RDB_STREAM_H

enum rdb_entry_flag { RDB_ENTRY_DELETED = 1, RDB_ENTRY_SAME_FIELDS = 2 }; /* never renumber */

#endif
