/*
 * repl_text.c - the short texts of replication, parsed.
 */
#include "server/replication/wire/repl_text.h"

#include <stdio.h>
#include <string.h>

#include "base/num.h"

enum { DIGITS = 20 };

static bool id_take(struct slice text, char out[HISTORY_ID_BYTES + 1])
{
    if (text.size < HISTORY_ID_BYTES)
        return false;
    memcpy(out, text.data, HISTORY_ID_BYTES);
    out[HISTORY_ID_BYTES] = '\0';
    return history_id_valid(out);
}

static bool offset_take(struct slice text, lsn_t *out)
{
    int64_t number;

    if (!num_parse_i64(text, &number) || number < 0)
        return false;
    *out = (lsn_t)number;
    return true;
}

static struct slice behind(struct slice text, size_t size)
{
    return slice_of(text.data + size, text.size - size);
}

/* ---- The answers to PSYNC ---- */

bool repl_text_continue(struct slice line, char replid[HISTORY_ID_BYTES + 1])
{
    const size_t head = strlen("+CONTINUE ");

    replid[0] = '\0';
    if (!slice_starts(line, "+CONTINUE"))
        return false;
    return line.size <= head || id_take(behind(line, head), replid);
}

bool repl_text_fullresync(struct slice line, char replid[HISTORY_ID_BYTES + 1], lsn_t *offset)
{
    const size_t head = strlen("+FULLRESYNC "), size = head + HISTORY_ID_BYTES + 1;

    return slice_starts(line, "+FULLRESYNC ") && line.size > size && id_take(behind(line, head), replid) &&
           line.data[size - 1] == ' ' && offset_take(behind(line, size), offset);
}

/* ---- Acknowledging ---- */

/* Unknown and malformed fields are ignored. */
static void ack_field_take(struct repl_ack *ack, struct slice name, struct slice value)
{
    uint64_t number;

    if (slice_is(name, "datatime") && num_parse_u64(value, &number) && number <= INT64_MAX)
        ack->condition.data_ms = (msec_t)number;
    if (!num_parse_u64(value, &number) || number > UINT32_MAX)
        return;
    if (slice_is(name, "health")) {
        ack->condition.is_known = true;
        ack->condition.health = (uint32_t)number;
    } else if (slice_is(name, "busy")) {
        ack->busy_ms = (uint32_t)number;
    } else if (slice_is(name, "incomplete")) {
        ack->condition.is_incomplete = number != 0;
    }
}

bool repl_text_ack(const struct slice *argv, size_t argc, struct repl_ack *out)
{
    *out = (struct repl_ack){0};
    if (argc < 3 || !slice_is(argv[1], "ack") || !offset_take(argv[2], &out->acked))
        return false;
    out->has_fsynced = argc >= 5 && slice_is(argv[3], "fack") && offset_take(argv[4], &out->fsynced);
    if (argc < 9 || !slice_is(argv[5], "beat") || !num_parse_i64(argv[6], &out->beat) || out->beat < 0 || !slice_is(argv[7], "lease") ||
        !num_parse_i64(argv[8], &out->lease_ms) || out->lease_ms < 0)
        out->beat = out->lease_ms = 0;
    for (size_t i = 5; i + 1 < argc; i += 2)
        ack_field_take(out, argv[i], argv[i + 1]);
    return true;
}

/* ---- The answer to REPLCONF SYNC ---- */

bool repl_text_sync_answer(struct slice line, bool *synchronous, struct sync_record *record)
{
    *record = (struct sync_record){0};
    *synchronous = slice_starts(line, "+SYNC ");
    if (*synchronous)
        return sync_record_parse(behind(line, strlen("+SYNC ")), record);
    if (slice_starts(line, "+ASYNC "))
        return sync_record_parse(behind(line, strlen("+ASYNC ")), record);
    return slice_is(line, "+async") || slice_starts(line, "-ERR Unrecognized REPLCONF option");
}

/* ---- PSYNC's words ---- */

bool repl_text_tail(const struct slice *argv, size_t argc, struct repl_tail *out)
{
    for (size_t i = 3; i + 2 < argc; i++)
        if (slice_is(argv[i], REPL_TAIL))
            return offset_take(argv[i + 1], &out->from) && num_parse_u64(argv[i + 2], &out->sum);
    return false;
}

/* ---- INFO ---- */

/* The text behind "name:" up to the end of its line. */
static bool field(struct slice info, const char *name, struct slice *out)
{
    size_t size = strlen(name);

    for (size_t at = 0; at < info.size;) {
        const uint8_t *end = memchr(info.data + at, '\n', info.size - at);
        size_t line = end != NULL ? (size_t)(end - info.data) - at : info.size - at;

        if (line > size && memcmp(info.data + at, name, size) == 0 && info.data[at + size] == ':') {
            *out = slice_of(info.data + at + size + 1, line - size - 1);
            if (out->size > 0 && out->data[out->size - 1] == '\r')
                out->size--;
            return true;
        }
        at += line + 1;
    }
    return false;
}

static void ancestor_add(struct history *h, struct slice id, struct slice end)
{
    struct history_ancestor a = {0};

    if (h->ancestors_count < HISTORY_ANCESTORS_MAX && id_take(id, a.replid) && offset_take(end, &a.end))
        h->ancestors[h->ancestors_count++] = a;
}

/* "<id>=<end>,<id>=<end> ..." */
static void ancestors_parse(struct history *h, struct slice text)
{
    while (text.size > HISTORY_ID_BYTES + 1) {
        const uint8_t *comma = memchr(text.data, ',', text.size);
        size_t size = comma != NULL ? (size_t)(comma - text.data) : text.size;

        if (size > HISTORY_ID_BYTES + 1)
            ancestor_add(h, text, slice_of(text.data + HISTORY_ID_BYTES + 1, size - HISTORY_ID_BYTES - 1));
        text = size < text.size ? slice_of(text.data + size + 1, text.size - size - 1) : (struct slice){0};
    }
}

bool repl_text_history(struct slice info, struct repl_peer_history *out)
{
    struct slice text, end;
    int64_t number;
    char last[DIGITS + 1];

    *out = (struct repl_peer_history){0};
    if (!field(info, "master_replid", &text) || !id_take(text, out->history.replid) ||
        !field(info, "master_repl_offset", &text) || !offset_take(text, &out->tail))
        return false;
    if (field(info, "master_ancestors", &text)) {
        ancestors_parse(&out->history, text);
    } else if (field(info, "master_replid2", &text) && field(info, "second_repl_offset", &end) &&
               num_parse_i64(end, &number) && number > 0) {
        snprintf(last, sizeof last, "%lld", (long long)number - 1);
        ancestor_add(&out->history, text, slice_str(last));
    }
    out->is_cairn = field(info, "repl_backlog_seconds", &text); /* no Redis says that */
    out->is_replica = field(info, "role", &text) && slice_is(text, "slave");
    out->started_empty = field(info, "started_empty", &text) && slice_is(text, "1");
    out->has_lost_end = field(info, "log_end_lost_offset", &text) && offset_take(text, &out->lost_end);
    if (field(info, "repl_backlog_first_byte_offset", &text) && num_parse_i64(text, &number) && number > 0)
        out->first_offset = (lsn_t)number;
    out->damaged = field(info, "copies_blocked_by_damage", &text) && slice_is(text, "1");
    out->synchronous = field(info, "sync_state", &text) && !slice_is(text, "off");
    if (field(info, "sync_term", &text) && num_parse_i64(text, &number) && number > 0)
        out->sync_term = (uint64_t)number;
    out->awaits_takeover =
        field(info, "data_loss_detected", &text) && slice_is(text, "1") && field(info, "role", &text) && slice_is(text, "master");
    if (field(info, "node_id", &text) && !id_take(text, out->node_id))
        out->node_id[0] = '\0';
    if (field(info, "directory_id", &text) && num_parse_i64(text, &number) && number > 0)
        out->directory_id = (uint64_t)number;
    out->known = true;
    return true;
}

uint64_t repl_text_keys(struct slice info)
{
    static const char name[] = ":keys=";
    uint64_t sum = 0, count;
    const uint8_t *at;

    while (info.size > 0 && (at = memmem(info.data, info.size, name, strlen(name))) != NULL) {
        info = behind(info, (size_t)(at - info.data) + strlen(name));
        at = memchr(info.data, ',', info.size);
        if (at == NULL || !num_parse_u64(slice_of(info.data, (size_t)(at - info.data)), &count) || __builtin_add_overflow(sum, count, &sum))
            return UINT64_MAX;
    }
    return sum;
}

bool repl_text_backups(struct slice text, msec_t out[BACKUP_TIMES])
{
    const uint8_t *space = slice_skip(&text, REPL_BACKUPS) ? memchr(text.data, ' ', text.size) : NULL;
    const size_t size = space != NULL ? (size_t)(space - text.data) : 0;
    uint64_t saved, verified;

    if (size == 0 || !offset_take(slice_of(text.data, size), &saved) || !offset_take(behind(text, size + 1), &verified))
        return false;
    out[BACKUP_SAVED] = (msec_t)saved;
    out[BACKUP_VERIFIED] = (msec_t)verified;
    return true;
}
