/*
 * stream_commands.c - the parts of a stream as the commands that make it.
 */
#include "engine/type/stream/stream_commands.h"

#include "base/num.h"
#include "engine/type/common/packed.h"
#include "engine/type/stream/stream_group.h"
#include "engine/type/stream/stream_idmp.h"
#include "engine/type/stream/stream_part.h"

struct words { /* numbers need a place while the command is handed on */
    struct slice list[16];
    char text[8][STREAM_ID_TEXT + NUM_TEXT_MAX];
    size_t count, texts;
};

static void word(struct words *w, struct slice text)
{
    w->list[w->count++] = text;
}

static void word_id(struct words *w, struct stream_id id)
{
    word(w, stream_id_format(w->text[w->texts++], id));
}

static void word_number(struct words *w, int64_t number)
{
    char *text = w->text[w->texts++];

    word(w, slice_of(text, num_format_i64(text, number)));
}

static void command_entry(struct effect_run *run, const struct value_part *part)
{
    struct packed p = packed_begin(part->value);
    struct buf words = {0};
    char text[STREAM_ID_TEXT];
    struct slice head[] = {SLICE_LITERAL("XADD"), run->key, stream_id_format(text, stream_id_of_name(part->name))};

    buf_append(&words, head, sizeof head);
    while (packed_next(&p))
        buf_append(&words, &p.entry, sizeof p.entry);
    effect_run_whole(run, (const struct slice *)(const void *)words.data, words.size / sizeof(struct slice));
    buf_free(&words);
}

static void command_head(struct effect_run *run, const struct value_part *part)
{
    struct stream_part_head from;
    struct words w = {0};

    memcpy(&from, part->value.data, sizeof from);
    if (from.count == 0) /* makes the key */
        effect_run_whole(run,
                         (const struct slice[]){SLICE_LITERAL("XADD"), run->key, SLICE_LITERAL("MAXLEN"), SLICE_LITERAL("0"),
                                                SLICE_LITERAL("0-1"), SLICE_LITERAL("x"), SLICE_LITERAL("y")},
                         7);
    word(&w, SLICE_LITERAL("XSETID"));
    word(&w, run->key);
    word_id(&w, from.head.last);
    word(&w, SLICE_LITERAL("ENTRIESADDED"));
    word_number(&w, (int64_t)from.head.added);
    word(&w, SLICE_LITERAL("MAXDELETEDID"));
    word_id(&w, from.head.deleted);
    effect_run_whole(run, w.list, w.count);
}

static void command_group(struct effect_run *run, const struct value_part *part, struct slice verb)
{
    struct stream_group_row row;
    struct words w = {0};

    memcpy(&row, part->value.data, sizeof row);
    buf_clear(&run->group);
    buf_append_slice(&run->group, part->name);
    word(&w, SLICE_LITERAL("XGROUP"));
    word(&w, verb);
    word(&w, run->key);
    word(&w, part->name);
    word_id(&w, row.last);
    word(&w, SLICE_LITERAL("ENTRIESREAD"));
    word_number(&w, row.read);
    effect_run_whole(run, w.list, w.count);
}

static void command_consumer(struct effect_run *run, const struct value_part *part)
{
    struct stream_times_command times;
    struct stream_consumer_row row;

    buf_clear(&run->consumer);
    buf_append_slice(&run->consumer, part->name);
    effect_run_whole(
        run, (const struct slice[]){SLICE_LITERAL("XGROUP"), SLICE_LITERAL("CREATECONSUMER"), run->key, buf_slice(&run->group), part->name},
        5);
    memcpy(&row, part->value.data, sizeof row);
    stream_consumer_times(&row, run->key, buf_slice(&run->group), part->name, &times);
    effect_run_whole(run, times.words, STREAM_TIMES_WORDS);
}

static void command_pending(struct effect_run *run, const struct value_part *part)
{
    struct stream_pending_row row;
    struct words w = {0};

    memcpy(&row, part->value.data, sizeof row);
    word(&w, SLICE_LITERAL("XCLAIM"));
    word(&w, run->key);
    word(&w, buf_slice(&run->group));
    word(&w, buf_slice(&run->consumer));
    word(&w, SLICE_LITERAL("0"));
    word_id(&w, stream_id_of_name(part->name));
    word(&w, SLICE_LITERAL("TIME"));
    word_number(&w, row.delivered_ms);
    word(&w, SLICE_LITERAL("RETRYCOUNT"));
    word_number(&w, (int64_t)row.deliveries);
    word(&w, SLICE_LITERAL("JUSTID"));
    word(&w, SLICE_LITERAL("FORCE"));
    word(&w, SLICE_LITERAL("FORCE")); /* twice: also if the entry was deleted (cmd_stream_claim.c) */
    effect_run_whole(run, w.list, w.count);
}

static void command_released(struct effect_run *run, const struct value_part *part)
{
    const struct stream_consumer_row nobody = {.active_ms = -1};

    command_consumer(run, &(struct value_part){.name = SLICE_LITERAL(""), .value = slice_of(&nobody, sizeof nobody)});
    command_pending(run, part);
}

static void command_idmp(struct effect_run *run, const struct value_part *part)
{
    struct stream_idmp_record record;
    struct stream_idmp_row settings;
    struct words w = {0};

    word(&w, part->kind == STREAM_PART_IDMP ? SLICE_LITERAL("XCFGSET") : SLICE_LITERAL("XIDMPRECORD"));
    word(&w, run->key);
    if (part->kind == STREAM_PART_IDMP) {
        memcpy(&settings, part->value.data, sizeof settings);
        word(&w, SLICE_LITERAL("IDMP-DURATION"));
        word_number(&w, settings.duration_s);
        word(&w, SLICE_LITERAL("IDMP-MAXSIZE"));
        word_number(&w, settings.size_max);
    } else if (stream_idmp_parse(part->name, &record)) {
        word(&w, record.producer);
        word(&w, record.message);
        word_id(&w, record.id);
    }
    effect_run_whole(run, w.list, w.count);
}

void stream_command(struct effect_run *run, const struct value_part *part)
{
    switch (part->kind) {
    case STREAM_PART_ENTRY:
        command_entry(run, part);
        break;
    case STREAM_PART_HEAD:
        command_head(run, part);
        break;
    case STREAM_PART_GROUP:
        command_group(run, part, SLICE_LITERAL("CREATE"));
        break;
    case STREAM_PART_CONSUMER:
        command_consumer(run, part);
        break;
    case STREAM_PART_PENDING:
        command_pending(run, part);
        break;
    case STREAM_PART_RELEASED:
        command_released(run, part);
        break;
    case STREAM_PART_IDMP:
    case STREAM_PART_IDMP_RECORD:
        command_idmp(run, part);
        break;
    default:
        break;
    }
}

enum err stream_log_beyond_payload(struct txn *t, struct obj *o, bool *has_producers)
{
    struct value_part part = {0};
    struct effect_run run;
    struct value_walk w;
    enum err e;

    TRY(value_walk_object(t, o, &w));
    *has_producers = false;
    effect_run_begin(&run, t, o, NULL);
    while ((e = value_next(&w, &part)) == OK) {
        if (part.kind == STREAM_PART_GROUP) {
            buf_clear(&run.group);
            buf_append_slice(&run.group, part.name);
        } else if (part.kind == STREAM_PART_CONSUMER) {
            command_consumer(&run, &part);
        } else if (part.kind == STREAM_PART_IDMP) {
            *has_producers = true;
        }
    }
    effect_run_end(&run);
    value_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- A copy ---- */

/* Empties the stream, and lets its IDs begin anew. Unlike XDEL, XTRIM leaves no trace that XSETID could not remove. */
static void drop_placeholders(struct effect_run *run)
{
    effect_run_whole(run, (const struct slice[]){SLICE_LITERAL("XTRIM"), run->key, SLICE_LITERAL("MAXLEN"), SLICE_LITERAL("0")}, 4);
    effect_run_whole(run, (const struct slice[]){SLICE_LITERAL("XSETID"), run->key, SLICE_LITERAL("0-0")}, 3);
}

/* *last is the ID of the last placeholder, or 0-0. */
static void add_placeholder(struct effect_run *run, struct stream_id id, struct stream_id *last)
{
    char text[STREAM_ID_TEXT];
    const struct slice words[] = {SLICE_LITERAL("XADD"), run->key, stream_id_format(text, id), SLICE_LITERAL("x"), SLICE_LITERAL("y")};

    if (stream_id_compare(id, *last) <= 0)
        drop_placeholders(run);
    effect_run_whole(run, words, sizeof words / sizeof *words);
    *last = id;
}

static enum err copy_groups(struct effect_run *run, struct txn *t, struct obj *from)
{
    struct value_part part = {0};
    struct stream_id last = {0};
    struct value_walk w;
    enum err e;

    TRY(value_walk_object(t, from, &w));
    while ((e = value_next(&w, &part)) == OK) {
        if (part.kind == STREAM_PART_GROUP) {
            buf_clear(&run->group);
            buf_append_slice(&run->group, part.name);
            effect_run_whole(run,
                             (const struct slice[]){SLICE_LITERAL("XGROUP"), SLICE_LITERAL("CREATE"), run->key, part.name,
                                                    SLICE_LITERAL("0"), SLICE_LITERAL("MKSTREAM")},
                             6);
        } else if (part.kind == STREAM_PART_CONSUMER) {
            command_consumer(run, &part);
        } else if (part.kind == STREAM_PART_PENDING) {
            add_placeholder(run, stream_id_of_name(part.name), &last);
            command_pending(run, &part);
        }
    }
    value_walk_end(&w);
    if (!stream_id_is_zero(last))
        drop_placeholders(run);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* A group's position is set after the entries, because Redis limits the count of entries read to the count of those added. */
enum err stream_copy_commands(struct effect_run *run, struct txn *t, struct obj *from)
{
    struct value_part part = {0};
    struct value_walk w;
    enum err e;

    if (stream_head_get(from).groups > 0)
        TRY(copy_groups(run, t, from));
    TRY(value_walk_object(t, from, &w));
    while ((e = value_next(&w, &part)) == OK) {
        if (part.kind == STREAM_PART_GROUP)
            command_group(run, &part, SLICE_LITERAL("SETID"));
        else if (part.kind != STREAM_PART_CONSUMER && part.kind != STREAM_PART_PENDING)
            stream_command(run, &part);
    }
    value_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}
