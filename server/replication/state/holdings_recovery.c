/*
 * holdings_recovery.c - reads the file `holdings`, and then the log from the position that it names.
 *
 * The file is saved with the holdings of a staged copy before that copy takes the place of the data. The generation of the log shows
 * whether it has done so.
 */
#include "server/replication/state/holdings_recovery.h"

#include "persistence/atomic_file.h"
#include "persistence/control.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"

static void read_frame(const struct frame *f, struct holdings *last)
{
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;
    struct slice text;

    while (frame_walk_next(&walk, &effect))
        if (effect.kind == JOURNAL_MARK && holdings_mark_find(walk.text, &text) && !holdings_parse(text, last))
            memset(last, 0, sizeof *last);
}

/* If a part of the log is gone, as after damage, only a later mark counts. */
static enum err find_last_mark(struct wal *wal, const struct holdings_at *base, struct holdings *last)
{
    struct wal_reader *reader;
    struct wal_figures log;
    struct frame f;
    enum err e;

    wal_figures(wal, &log);
    *last = base->position >= log.first ? base->holdings : (struct holdings){0};
    TRY(wal_reader_open(wal, base->position >= log.first ? base->position : log.first, &reader));
    while ((e = wal_reader_next(reader, &f)) == OK)
        read_frame(&f, last);
    wal_reader_close(reader);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err holdings_recover(struct wal *wal, const char *dir, struct holdings_file *file, struct holdings *last)
{
    struct buf text = {0};
    struct history history;
    bool has_switched;
    enum err e = atomic_file_read(vfs_posix(), dir, HOLDINGS_FILE, HOLDINGS_FILE_BYTES_MAX, &text);

    if (e == ERR_TOO_BIG || (e == OK && !holdings_file_parse(buf_slice(&text), file)))
        e = err_set(ERR_CORRUPT, "the file " HOLDINGS_FILE " is damaged");
    buf_free(&text);
    TRY(e);
    if (file->copy_id != control_get(wal_control(wal)).copy_id)
        return err_set(ERR_CORRUPT, "the data was restored, or has lost writes");
    wal_history(wal, &history);
    has_switched = history.generation != file->log_generation;
    if (has_switched)
        file->base = file->staged.at;
    if (has_switched || file->staged.prepared_id == 0 || file->base.position != wal_tail(wal))
        memset(&file->staged, 0, sizeof file->staged);
    if (!history_holds(&history, file->base.replid, file->base.position, wal_tail(wal)))
        return err_set(ERR_CORRUPT, "the file " HOLDINGS_FILE " belongs to another log");
    return find_last_mark(wal, &file->base, last);
}
