/*
 * repl_slot_marks.h - the slots that a master is importing or has open, as it tells its replicas in the stream.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_SLOT_MARKS_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_SLOT_MARKS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

/*
 * A replica with this capability gets the marks as of the position of a full sync or a rewind before its data, each as the line
 * "$SLOTMARK:<length>\r\n" and the message of the PING. So it knows them even if its master fails before the stream repeats them.
 */
#define SLOT_MARKS_CAPA "cairn-slot-marks"
#define SLOT_MARK_LINE "$SLOTMARK:"

enum { SLOT_MARK_BYTES_MAX = 1 << 20 };

struct repl;

/*
 * What the replicas of a primary must know of its slots when one of them leads: it is said in the stream, in a PING with a message,
 * which does nothing anywhere else. The whole text each time.
 */
enum repl_mark {
    REPL_MARK_ARRIVING, /* "0-5,7-7" or empty: keys arrive there by an atomic migration; said in front of them */
    REPL_MARK_OPEN,     /* slots that SETSLOT opened: cluster/ownership/inherit.h has the text */
    REPL_MARKS,
};
/* needed: also if no replica listens now; one that comes back later finds it in the log. False: nothing was said. */
bool repl_tell_mark(struct repl *r, enum repl_mark which, struct slice text, bool needed) WARN_UNUSED;

/* A change of the master's claim is logged in the same way. But a replica needs each one, in order, and a full sync has none. */
#define REPL_CHANGE_DROPPING "cairn-dropping " /* "0-5": slots that it has given up */
#define REPL_CHANGE_CLAIMING "cairn-claiming " /* "7 0-5": its config epoch, and the slots that it has gained, if any */
/* False: nothing was logged. */
bool repl_tell_change(struct repl *r, struct slice message) WARN_UNUSED;
/* On a replica: moves the messages since the last call into the empty *lines, each ended by a newline. Outside bytes. */
void repl_take_changes(struct repl *r, struct buf *lines);

/* `repeat` is called when a full sync or a rewind begins, which skips earlier marks. Set it before repl_start. */
void repl_on_skipped_marks(struct repl *r, void (*repeat)(void *context), void *context);
/* On a replica: replaces *text by what the primary said last; false: nothing since. Outside bytes. */
bool repl_take_mark(struct repl *r, enum repl_mark which, struct buf *text) WARN_UNUSED;
/* The link thread: the message of a PING in the stream. */
void repl_note_ping(struct repl *r, struct slice message);

/* ---- For replication ---- */

void repl_marks_open(struct repl *r);
void repl_marks_close(struct repl *r);
/* The link thread: keeps the text for repl_take_mark. */
void repl_note_mark(struct repl *r, enum repl_mark which, struct slice text);
/* The link thread: the same for the message of a PING. Other messages are ignored. */
void repl_note_mark_message(struct repl *r, struct slice message);
/* Under link.lock: this node has a new master. The open slots of the former one, and this node's own marks, are not passed on. */
void repl_marks_on_new_master(struct repl *r);
/* Appends a SLOT_MARK_LINE for each mark that this master had said last at that position, unless that is many changes ago. */
void repl_marks_describe(struct repl *r, lsn_t position, struct buf *out);
/* A full sync or a rewind has got its position, and skips the marks before it. No lock may be held. */
void repl_repeat_marks(struct repl *r);

#endif
