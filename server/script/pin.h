/*
 * pin.h - keeps the scripts and functions of an EXEC as they were at its start.
 *
 * Other clients may flush scripts or replace a library meanwhile. The second half of the transaction would then fail, or run another
 * version than the first half. So its interpreter compiles what it needs at the start, and ignores their changes until the end.
 */
#ifndef CAIRN_SERVER_SCRIPT_PIN_H
#define CAIRN_SERVER_SCRIPT_PIN_H

#include "base/err.h"

struct executor;
struct multi;

/*
 * ERR_BUSY: the transaction was admitted as one that only reads, but one of its functions has since been replaced by one that may write.
 * Nothing is pinned then, and EXEC must start again.
 */
enum err pin_begin(struct executor *x, const struct multi *m) WARN_UNUSED;
void pin_end(struct executor *x);

/* A transaction does see its own changes. Call these after SCRIPT FLUSH and after a change of the libraries, with no lock of those held. */
void pin_note_flush(struct executor *x);
void pin_note_libraries(struct executor *x);

#endif
