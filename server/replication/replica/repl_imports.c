/*
 * repl_imports.c - the slots that a Redis or Valkey master is importing.
 *
 * Such a master reports them by commands of its own (slot_imports.h), which lead to the same mark as a Cairn master's PING.
 */
#include <stdlib.h>

#include "base/log.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_slot_marks.h"

static void report_imports(struct repl *r)
{
    uint8_t slots[SLOTS / 8];
    struct buf text = {0};

    slot_imports_slots(&r->replica->imports, slots);
    for (unsigned last = 0; last < SLOTS; last++) {
        unsigned first = last;

        if (!slot_bit(slots, first))
            continue;
        while (last + 1 < SLOTS && slot_bit(slots, last + 1))
            last++;
        buf_append_format(&text, "%s%u-%u", text.size > 0 ? "," : "", first, last);
    }
    repl_note_mark(r, REPL_MARK_ARRIVING, buf_slice(&text));
    buf_free(&text);
}

enum err repl_imports_recall(struct repl *r, bool master_is_cairn)
{
    TRY(slot_imports_load(&r->replica->imports, node_dir(r->node)));
    if (r->replica->imports.jobs.size == 0)
        return OK;
    if (!master_is_cairn) {
        report_imports(r);
        return OK;
    }
    /* The new master drops what had arrived, and reports the slots that have keys by marks of its own. */
    slot_imports_fail_all(&r->replica->imports);
    (void)slot_imports_forget_empty(&r->replica->imports, node_set(r->node));
    report_imports(r);
    slot_imports_fini(&r->replica->imports);
    return slot_imports_save(&r->replica->imports, node_dir(r->node));
}

void repl_imports_changed(struct repl *r)
{
    if (slot_imports_save(&r->replica->imports, node_dir(r->node)) != OK) {
        log_event(LOG_WARNING, "stream_apply_failed command=cluster error=\"%s\"", err_text());
        abort(); /* the log ends before the command, which comes again */
    }
    report_imports(r);
}

void repl_imports_tidy(struct repl *r)
{
    if (slot_imports_forget_empty(&r->replica->imports, node_set(r->node)))
        repl_imports_changed(r);
}
