/*
 * slot_command.c - parses the commands of slot_command.h.
 */
#include "server/replication/wire/slot_command.h"

#include "base/num.h"

static bool add_range(struct slice first_text, struct slice last_text, struct slot_command *out)
{
    int64_t first, last;

    if (!num_parse_i64(first_text, &first) || !num_parse_i64(last_text, &last) || first < 0 || first > last || last >= SLOTS)
        return false;
    for (int64_t slot = first; slot <= last; slot++)
        out->slots[slot / 8] |= (uint8_t)(1U << slot % 8);
    return true;
}

static bool set_job(struct slice name, struct slot_command *out)
{
    if (name.size != SLOT_JOB_NAME_BYTES)
        return false;
    memcpy(out->job, name.data, name.size);
    return true;
}

/* ---- Redis ---- */

static enum slot_action parse_trimslots(const struct slice *argv, size_t argc, struct slot_command *out)
{
    uint64_t count;

    if (argc < 5 || argc % 2 == 0 || !slice_is(argv[1], "ranges") || !num_parse_u64(argv[2], &count) || count != (argc - 3) / 2)
        return SLOT_MALFORMED;
    for (size_t i = 3; i < argc; i += 2)
        if (!add_range(argv[i], argv[i + 1], out))
            return SLOT_MALFORMED;
    return SLOT_DELETE_KEYS;
}

static enum slot_action parse_task(struct slice text, struct slot_command *out)
{
    struct slice operation, state;

    if (text.size == 0)
        return SLOT_NO_ACTION;
    if (!set_job(slice_take(&text, ':'), out))
        return SLOT_MALFORMED;
    (void)slice_take(&text, ':'); /* source */
    (void)slice_take(&text, ':'); /* target */
    operation = slice_take(&text, ':');
    state = slice_take(&text, ':');
    if (slice_is(operation, "migrate"))
        return SLOT_NO_ACTION;
    if (!slice_is(operation, "import") || text.size == 0)
        return SLOT_MALFORMED;
    for (struct slice ranges = slice_take(&text, ':'); ranges.size > 0;) {
        struct slice last = slice_take(&ranges, ' ');
        struct slice first = slice_take(&last, '-');

        if (!add_range(first, last, out))
            return SLOT_MALFORMED;
    }
    if (slice_is(state, "completed"))
        return SLOT_IMPORT_DONE;
    return slice_is(state, "failed") || slice_is(state, "canceled") ? SLOT_IMPORT_FAILED : SLOT_IMPORT_RUNS;
}

static enum slot_action parse_conf(const struct slice *argv, size_t argc, struct slot_command *out)
{
    for (size_t i = 3; i + 1 < argc; i += 2)
        if (slice_is(argv[i], "asm-task"))
            return parse_task(argv[i + 1], out);
    return SLOT_NO_ACTION;
}

/* ---- Valkey ---- */

static enum slot_action parse_establish(const struct slice *argv, size_t argc, struct slot_command *out)
{
    bool named = false, has_slots = false;
    size_t i = 3;

    while (i + 1 < argc) {
        if (slice_is(argv[i], "slotsrange")) {
            for (i++; i + 1 < argc && add_range(argv[i], argv[i + 1], out); i += 2)
                has_slots = true;
            continue;
        }
        if (slice_is(argv[i], "name"))
            named = set_job(argv[i + 1], out);
        else if (!slice_is(argv[i], "source"))
            return SLOT_MALFORMED;
        i += 2;
    }
    return i == argc && named && has_slots ? SLOT_IMPORT_RUNS : SLOT_MALFORMED;
}

static enum slot_action parse_finish(const struct slice *argv, size_t argc, struct slot_command *out)
{
    enum slot_action action = SLOT_MALFORMED;
    bool named = false;

    for (size_t i = 3; i + 1 < argc; i += 2) {
        if (slice_is(argv[i], "name"))
            named = set_job(argv[i + 1], out);
        else if (slice_is(argv[i], "state"))
            action = slice_is(argv[i + 1], "success") ? SLOT_IMPORT_DONE : SLOT_IMPORT_FAILED;
    }
    return named ? action : SLOT_MALFORMED;
}

/* ---- Both ---- */

bool slot_command_is(const struct slice *argv, size_t argc)
{
    return slice_is(argv[0], "trimslots") ||
           (argc > 2 && slice_is(argv[0], "cluster") &&
            (slice_is(argv[1], "syncslots") || slice_is(argv[1], "flushslot") || slice_is(argv[1], "setslot")));
}

void slot_command_parse(const struct slice *argv, size_t argc, struct slot_command *out)
{
    *out = (struct slot_command){.action = SLOT_NO_ACTION};
    if (slice_is(argv[0], "trimslots"))
        out->action = parse_trimslots(argv, argc, out);
    else if (slice_is(argv[1], "flushslot"))
        out->action = add_range(argv[2], argv[2], out) ? SLOT_DELETE_KEYS : SLOT_MALFORMED;
    else if (slice_is(argv[2], "conf"))
        out->action = parse_conf(argv, argc, out);
    else if (slice_is(argv[2], "establish"))
        out->action = parse_establish(argv, argc, out);
    else if (slice_is(argv[2], "finish"))
        out->action = parse_finish(argv, argc, out);
}

void slot_command_of_aux(struct slice name, struct slice value, struct slot_command *out)
{
    *out = (struct slot_command){.action = SLOT_NO_ACTION};
    if (slice_is(name, "cluster-asm-task"))
        out->action = parse_task(value, out);
}

void slot_command_of_item(struct slice job, struct slice slots, struct slot_command *out)
{
    *out = (struct slot_command){.action = SLOT_MALFORMED};
    if (slots.size != sizeof out->slots || !set_job(job, out))
        return;
    memcpy(out->slots, slots.data, slots.size);
    out->action = SLOT_IMPORT_RUNS;
}
