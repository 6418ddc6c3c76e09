/*
 * fuzz_repl.c - what a primary answers, what a replica acknowledges and asks for: the first byte says which text the rest is.
 */
#include "server/replication/wire/repl_text.h"

#include <string.h>

#include "base/check.h"
#include "server/net/node_id.h"
#include "server/replication/sync/sync_pair.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void history(struct slice text)
{
    struct repl_peer_history h;
    struct history own = {.replid = "0123456789012345678901234567890123456789"};
    lsn_t branch;

    check(repl_text_keys(text) == 0 || slice_contains(text, ":keys="));
    check(repl_text_history(text, &h) == h.known);
    if (!h.known)
        return;
    check(history_id_valid(h.history.replid));
    check(h.history.ancestors_count <= HISTORY_ANCESTORS_MAX);
    for (uint32_t i = 0; i < h.history.ancestors_count; i++)
        check(history_id_valid(h.history.ancestors[i].replid));
    if (history_branch(&own, 1000, &h.history, h.tail, &branch))
        check(branch <= 1000 && branch <= h.tail);
}

/* Words are cut at zero bytes. */
static void words(struct slice text)
{
    struct slice words[16] = {SLICE_LITERAL("REPLCONF")};
    struct repl_tail tail;
    struct repl_ack a;
    size_t count = 1;

    while (text.size > 0 && count < sizeof words / sizeof *words) {
        const uint8_t *end = memchr(text.data, 0, text.size);
        size_t n = end != NULL ? (size_t)(end - text.data) : text.size;

        words[count++] = slice_of(text.data, n);
        text = n < text.size ? slice_of(text.data + n + 1, text.size - n - 1) : (struct slice){0};
    }
    if (repl_text_ack(words, count, &a))
        check(count >= 3 && a.acked <= INT64_MAX && a.fsynced <= INT64_MAX && a.beat >= 0 && a.lease_ms >= 0);
    if (repl_text_tail(words, count, &tail))
        check(count >= 6 && tail.from <= INT64_MAX);
}

static void backups(struct slice text)
{
    msec_t unix_ms[BACKUP_TIMES];

    if (repl_text_backups(text, unix_ms))
        check(unix_ms[BACKUP_SAVED] >= 0 && unix_ms[BACKUP_VERIFIED] >= 0);
}

static void sync_answer(struct slice text)
{
    struct sync_record record;
    bool synchronous;

    if (repl_text_sync_answer(text, &synchronous, &record))
        check(!synchronous || (record.term != 0 && record.member_count > 0));
}

/* What was read is written in a form that gives the same again. */
static void syncset_file(struct slice text)
{
    struct sync_pair pair = {.is_master = true}, again = {0};
    struct sync_view view;
    struct buf printed = {0};

    if (!sync_pair_parse(text, &pair))
        return;
    sync_pair_view(&pair, &view);
    sync_pair_print(&pair, &printed);
    check(printed.size <= SYNC_PAIR_TEXT_MAX && sync_pair_parse(buf_slice(&printed), &again));
    check(sync_member_equal(&pair.self, &again.self) && sync_record_compare(&pair.record, &again.record) == 0);
    buf_free(&printed);
}

static enum err take_line(void *context, struct slice *line)
{
    struct slice *rest = context;
    const uint8_t *end = memchr(rest->data, '\n', rest->size);

    if (end == NULL)
        return ERR_IO;
    *line = slice_of(rest->data, (size_t)(end - rest->data));
    *rest = slice_of(end + 1, rest->size - line->size - 1);
    return OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char replid[HISTORY_ID_BYTES + 1];
    struct slice text;
    lsn_t offset = 0;

    if (size < 1)
        return 0;
    text = slice_of(data + 1, size - 1);
    switch (data[0] % 7) {
    case 0:
        if (repl_text_continue(text, replid))
            check(replid[0] == '\0' || history_id_valid(replid));
        break;
    case 1:
        if (repl_text_fullresync(text, replid, &offset))
            check(history_id_valid(replid) && offset <= INT64_MAX);
        break;
    case 2:
        history(text);
        break;
    case 3:
        words(text);
        break;
    case 4:
        sync_answer(text);
    backups(text);
        break;
    case 5:
        syncset_file(text);
        break;
    case 6:
        if (node_id_read(replid, &text, take_line) == OK)
            check(strlen(replid) <= NODE_ID_BYTES);
        break;
    }
    return 0;
}
