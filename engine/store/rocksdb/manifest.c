/*
 * manifest.c - see manifest.h.
 *
 * A record has a masked CRC32C of its type and payload (u32), the payload's size (u16), the type (u8) and the payload. No record crosses
 * the end of a block. RocksDB verifies the checksums of the records that it reads, so they are needed here only behind a bad header,
 * and for the records whose content is used. A long record is split into fragments, which the types tell apart.
 */
#include "engine/store/rocksdb/manifest.h"

#include "base/folder.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { SIZE_AT = 4, TYPE_AT = 6, HEADER_BYTES = 7, TYPE_MIN = 1, TYPE_MAX = 4 };
enum { TYPE_WHOLE = 1, TYPE_FIRST = 2, TYPE_LAST = 4 };

/* ---- Records ---- */

static uint32_t crc32c_add(uint32_t crc, uint8_t byte)
{
    crc ^= byte;
    for (int bit = 0; bit < 8; bit++)
        crc = crc >> 1 ^ (crc & 1) * 0x82f63b78U;
    return crc;
}

static bool checksum_matches(struct slice record, uint8_t type)
{
    uint32_t crc = crc32c_add(UINT32_MAX, type), stored;

    for (size_t i = HEADER_BYTES; i < record.size; i++)
        crc = crc32c_add(crc, record.data[i]);
    crc = ~crc;
    memcpy(&stored, record.data, sizeof stored);
    return stored == (crc >> 15 | crc << 17) + 0xa282ead8U;
}

/* The size of the record at that place with its header, or 0 if the header cannot be right. */
static size_t record_size(struct slice block, size_t at)
{
    const uint8_t *header = block.data + at;
    size_t size = HEADER_BYTES + (header[SIZE_AT] | (size_t)header[SIZE_AT + 1] << 8);

    return header[TYPE_AT] >= TYPE_MIN && header[TYPE_AT] <= TYPE_MAX && size <= block.size - at ? size : 0;
}

/* Whether these bytes are one complete record, apart from the size or the type in its header. */
static bool is_record_with_bad_header(struct slice rest)
{
    for (unsigned type = TYPE_MIN; type <= TYPE_MAX; type++)
        if (checksum_matches(rest, (uint8_t)type))
            return true;
    return false;
}

static void fragment_add(struct manifest_scan *scan, struct slice fragment)
{
    uint8_t type = fragment.data[TYPE_AT];

    if (!checksum_matches(fragment, type)) { /* RocksDB reads no further either */
        scan->order = NULL;
        return;
    }
    if (type == TYPE_WHOLE || type == TYPE_FIRST)
        buf_clear(&scan->record);
    buf_append(&scan->record, fragment.data + HEADER_BYTES, fragment.size - HEADER_BYTES);
    if (type == TYPE_WHOLE || type == TYPE_LAST)
        file_order_apply(scan->order, buf_slice(&scan->record));
}

void manifest_scan_block(struct manifest_scan *scan, struct slice block)
{
    for (size_t at = 0; at + HEADER_BYTES <= block.size && !scan->damaged;) {
        size_t size = record_size(block, at);

        if (scan->broken) {
            scan->damaged = size > 0 && checksum_matches(slice_of(block.data + at, size), block.data[at + TYPE_AT]);
        } else if (size == 0) {
            scan->broken = true;
            scan->offset += at;
            scan->damaged = is_record_with_bad_header(slice_of(block.data + at, block.size - at));
        } else if (scan->order != NULL) {
            fragment_add(scan, slice_of(block.data + at, size));
        }
        at += scan->broken ? 1 : size;
    }
    if (!scan->broken)
        scan->offset += block.size;
}

/* ---- Files ---- */

static enum err cannot_read(const char *path)
{
    return err_set(errno == ENOENT ? ERR_CORRUPT : ERR_IO, "cannot read %s: %s", path, strerror(errno));
}

static enum err check_records(const char *path, struct file_order *order)
{
    struct manifest_scan scan = {.order = order};
    uint8_t block[MANIFEST_BLOCK_BYTES];
    FILE *file = fopen(path, "re");
    enum err e = OK;

    if (file == NULL)
        return cannot_read(path);
    while (!feof(file) && !ferror(file))
        manifest_scan_block(&scan, slice_of(block, fread(block, 1, sizeof block, file)));
    if (ferror(file))
        e = cannot_read(path);
    else if (ftell(file) == 0)
        e = err_set(ERR_CORRUPT, "%s is empty", path);
    else if (scan.damaged)
        e = err_set(ERR_CORRUPT, "%s has a damaged record near offset %" PRIu64, path, scan.offset);
    buf_free(&scan.record);
    (void)fclose(file);
    return e;
}

static enum err find_data_file(void *context, const char *path, const char *name)
{
    (void)context;
    (void)path;
    return fnmatch(STORE_SORTED_PATTERN, name, 0) == 0 ? ERR_EXISTS : OK;
}

static enum err check_is_new(const char *dir)
{
    enum err e = folder_list(dir, NULL, find_data_file);

    if (e == ERR_EXISTS)
        return err_set(ERR_CORRUPT, "%s/CURRENT is missing, but the directory has data files", dir);
    return e == OK ? ERR_NOT_FOUND : e;
}

enum err manifest_check(const char *dir, struct file_order *order)
{
    char path[STORE_PATH_BYTES], name[STORE_FILE_NAME_BYTES] = "";
    FILE *current;
    enum err e = OK;

    (void)snprintf(path, sizeof path, "%s/" STORE_CURRENT_FILE, dir);
    if ((current = fopen(path, "re")) == NULL)
        return errno == ENOENT ? check_is_new(dir) : cannot_read(path);
    if (fgets(name, sizeof name, current) == NULL && ferror(current))
        e = cannot_read(path);
    else if (fnmatch(STORE_MANIFEST_PREFIX "*[0-9]\n", name, FNM_PATHNAME) != 0)
        e = err_set(ERR_CORRUPT, "%s must contain the name of the MANIFEST file and a line feed", path);
    (void)fclose(current);
    TRY(e);
    (void)snprintf(path, sizeof path, "%s/%.*s", dir, (int)strlen(name) - 1, name);
    return check_records(path, order);
}

enum err manifest_make_current(const char *dir, const char *name)
{
    char path[STORE_PATH_BYTES];
    FILE *current;
    int error;

    (void)snprintf(path, sizeof path, "%s/" STORE_CURRENT_FILE, dir);
    current = fopen(path, "we");
    error = current == NULL || fprintf(current, "%s\n", name) < 0 ? errno : 0;
    if (current != NULL && fclose(current) != 0 && error == 0)
        error = errno;
    return error == 0 ? OK : err_set(error == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", path, strerror(error));
}
