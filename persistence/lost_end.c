/*
 * lost_end.c - see lost_end.h.
 */
#include "persistence/lost_end.h"

#include "base/num.h"
#include "persistence/atomic_file.h"

#include <inttypes.h>
#include <stdio.h>

#define LOST_END_FILE "lost-end"

enum { NUMBER_AT = HISTORY_ID_BYTES + 1, FILE_BYTES_MAX = NUMBER_AT + NUM_TEXT_MAX };

enum err lost_end_save(struct vfs *vfs, const char *dir, const char *replid, lsn_t position)
{
    char text[FILE_BYTES_MAX];

    snprintf(text, sizeof text, "%.*s %" PRIu64 "\n", HISTORY_ID_BYTES, replid, position);
    return atomic_file_write(vfs, dir, LOST_END_FILE, slice_str(text));
}

bool lost_end_parse(struct slice text, struct lost_end *out)
{
    struct lost_end found = {0};
    int64_t position;

    if (text.size <= NUMBER_AT || !num_parse_i64(slice_of(text.data + NUMBER_AT, text.size - NUMBER_AT - 1), &position) || position < 0)
        return false;
    memcpy(found.replid, text.data, HISTORY_ID_BYTES);
    found.position = (lsn_t)position;
    if (!history_id_valid(found.replid) || text.data[text.size - 1] != '\n')
        return false;
    *out = found;
    return true;
}

enum err lost_end_load(struct vfs *vfs, const char *dir, struct lost_end *out)
{
    struct buf text = {0};
    enum err e = atomic_file_read(vfs, dir, LOST_END_FILE, FILE_BYTES_MAX, &text);

    if (e == ERR_TOO_BIG || (e == OK && !lost_end_parse(buf_slice(&text), out)))
        e = err_set(ERR_CORRUPT, "%s/" LOST_END_FILE " is damaged", dir);
    buf_free(&text);
    if (e == ERR_NOT_FOUND)
        *out = (struct lost_end){0};
    return e == ERR_NOT_FOUND ? OK : e;
}

bool lost_end_is_on(const struct lost_end *lost, const struct history *h, lsn_t tail)
{
    return lost->replid[0] != '\0' && history_holds(h, lost->replid, lost->position, tail);
}
