/*
 * file_order.c - see file_order.h.
 *
 * A record of the manifest (RocksDB's VersionEdit) is a sequence of fields. Each has a tag, which numbers and strings follow. Tags and
 * numbers are varints, and a string begins with its size. A record names its family after its files.
 *
 *   new file       level, file number, bytes, first key, last key, smallest and largest sequence number, (tag, string)..., PROPERTY_END
 *   deleted file   level, file number
 */
#include "engine/store/rocksdb/file_order.h"

#include "engine/store/rocksdb/varint.h"

enum { TAG_DELETED_FILE = 6, TAG_NEW_FILE = 103, TAG_FAMILY = 200, TAG_FAMILY_DROP = 202, TAG_OPTIONAL_BIT = 1 << 13 };
enum { PROPERTY_END = 1, PROPERTY_EPOCH = 13 };
enum { NUMBERS_MAX = 5 };

#define FAMILY_PENDING UINT64_MAX

/* In a shape, "n" is a number and "s" is a string. */
static const struct field {
    uint64_t tag;
    const char *shape;
} fields[] = {
    {1, "s"},   /* comparator */
    {2, "n"},   /* log number */
    {3, "n"},   /* next file number */
    {4, "n"},   /* last sequence number */
    {5, "ns"},  /* compaction cursor */
    {9, "n"},   /* previous log number */
    {10, "n"},  /* oldest log to keep */
    {201, "s"}, /* new family */
    {203, "n"}, /* highest family */
    {300, "n"}, /* atomic group */
    {TAG_DELETED_FILE, "nn"},
    {TAG_NEW_FILE, "nnnssnn"},
    {TAG_FAMILY, "n"},
    {TAG_FAMILY_DROP, ""},
};

struct entry {
    uint64_t family, number, epoch;
    struct store_file file;
};

/*
 * An older file with the larger sequence number would be read first. That is harmless if all its sequence numbers are larger, because the
 * two files then have no key in common.
 */
static bool would_hide(const struct store_file *older, const struct store_file *newer)
{
    return older->smallest_seqno < newer->largest_seqno && newer->largest_seqno < older->largest_seqno;
}

bool file_order_list_needs_epochs(const struct store_files *list)
{
    for (size_t older = 0; older < list->count && list->files[older].level == 0; older++)
        for (size_t newer = 0; newer < older; newer++)
            if (would_hide(&list->files[older], &list->files[newer]))
                return true;
    return false;
}

/* ---- Fields ---- */

static bool string_take(struct slice *rest, struct slice *out)
{
    uint32_t size;

    if (!varint_take(rest, &size) || size > rest->size)
        return false;
    *out = slice_of(rest->data, size);
    *rest = slice_of(rest->data + size, rest->size - size);
    return true;
}

static const char *shape_of(uint64_t tag)
{
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (fields[i].tag == tag)
            return fields[i].shape;
    return (tag & TAG_OPTIONAL_BIT) != 0 ? "s" : NULL;
}

static bool field_take(struct slice *rest, uint64_t *tag, uint64_t numbers[NUMBERS_MAX])
{
    const char *shape = varint_take_64(rest, tag) ? shape_of(*tag) : NULL;
    struct slice skipped;

    for (; shape != NULL && *shape != '\0'; shape++)
        if (!(*shape == 'n' ? varint_take_64(rest, numbers++) : string_take(rest, &skipped)))
            return false;
    return shape != NULL;
}

static bool properties_take(struct slice *rest, uint64_t *epoch)
{
    struct slice value;
    uint32_t tag;

    while (varint_take(rest, &tag)) {
        if (tag == PROPERTY_END)
            return true;
        if (!string_take(rest, &value) || (tag == PROPERTY_EPOCH && !varint_take_64(&value, epoch)))
            return false;
    }
    return false;
}

/* ---- The files of a manifest ---- */

static size_t count_of(const struct file_order *o)
{
    return o->files.size / sizeof(struct entry);
}

static struct entry *entry_at(const struct file_order *o, size_t i)
{
    return (struct entry *)(void *)o->files.data + i;
}

static void entry_remove(struct file_order *o, size_t i)
{
    *entry_at(o, i) = *entry_at(o, count_of(o) - 1);
    o->files.size -= sizeof(struct entry);
}

static bool file_add(struct file_order *o, const uint64_t numbers[NUMBERS_MAX], struct slice *rest)
{
    struct entry e = {.family = FAMILY_PENDING, .number = numbers[1], .file = {.smallest_seqno = numbers[3], .largest_seqno = numbers[4]}};

    if (!properties_take(rest, &e.epoch))
        return false;
    if (numbers[0] == 0 && e.epoch != 0 && count_of(o) < STORE_FILES_MAX)
        buf_append(&o->files, &e, sizeof e);
    return true;
}

static void file_delete(struct file_order *o, uint64_t number)
{
    for (size_t i = count_of(o); i-- > 0;)
        if (entry_at(o, i)->number == number)
            entry_remove(o, i);
}

void file_order_apply(struct file_order *o, struct slice record)
{
    uint64_t tag, numbers[NUMBERS_MAX] = {0}, family = 0;
    bool is_dropped = false;

    while (field_take(&record, &tag, numbers) && (tag != TAG_NEW_FILE || file_add(o, numbers, &record))) {
        if (tag == TAG_DELETED_FILE && numbers[0] == 0)
            file_delete(o, numbers[1]);
        if (tag == TAG_FAMILY)
            family = numbers[0];
        is_dropped |= tag == TAG_FAMILY_DROP;
    }
    for (size_t i = count_of(o); i-- > 0;) {
        if (entry_at(o, i)->family == FAMILY_PENDING)
            entry_at(o, i)->family = family;
        if (is_dropped && entry_at(o, i)->family == family)
            entry_remove(o, i);
    }
}

bool file_order_needs_epochs(const struct file_order *o)
{
    for (size_t i = 0; i < count_of(o); i++)
        for (size_t k = 0; k < count_of(o); k++) {
            const struct entry *older = entry_at(o, i), *newer = entry_at(o, k);

            if (older->family == newer->family && older->epoch < newer->epoch && would_hide(&older->file, &newer->file))
                return true;
        }
    return false;
}

void file_order_fini(struct file_order *o)
{
    buf_free(&o->files);
}
