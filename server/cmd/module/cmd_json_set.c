/*
 * cmd_json_set.c - JSON.SET, MSET, MERGE, DEL and CLEAR (docs/json.md).
 */
#include "base/array.h"
#include "server/cmd/module/json_call.h"
#include "server/run/command.h"
#include "server/run/oversize.h"
#include "server/run/session.h"

enum condition { ALWAYS, IF_ABSENT, IF_PRESENT };

/* Putting one value at one path. */
struct putting {
    struct slice key, path, text;
    enum condition condition;
    bool merges;
    struct json_run value; /* set by put_plan */
    bool creates;
};

static const uint8_t *run_bytes(const struct json_call *j, struct json_run run)
{
    return j->edits.bytes.data + run.at;
}

/* The path selects nothing. If it names a member that an object lacks, that member is added. */
static enum err plan_member(struct json_call *j, const struct putting *p, unsigned depth)
{
    const uint8_t *name = NULL, *document = json_call_document(j), *object;
    enum json_path_end end = json_path_cut(&j->path, &name);
    size_t before = j->edits.bytes.size;

    if (end == JSON_PATH_NOT_DEFINITE)
        return err_set(ERR_INVALID, "Err wrong static path");
    if (json_call_count(j) > 0)
        return OK;
    if (end == JSON_PATH_ENDS_IN_INDEX)
        return err_set(ERR_INVALID, "ERR array index out of range");
    TRY(json_call_match(j));
    if (json_call_count(j) == 0 || *(object = json_call_value(j, 0)) != JSON_OBJECT)
        return OK;
    TRY(json_call_check_depth(json_matches_at(&j->matches, 0)->depth + 1, depth));
    buf_append_slice(&j->edits.bytes, json_bytes(name));
    (void)buf_reserve(&j->edits.bytes, p->value.size);
    buf_append(&j->edits.bytes, run_bytes(j, p->value), p->value.size);
    json_edit_splice(&j->edits, document, object, json_end(object), json_end(object), json_edits_since(&j->edits, before), 1);
    return OK;
}

static enum err plan_matches(struct json_call *j, const struct putting *p, unsigned depth)
{
    struct buf *patch = j->c->scratch;

    for (size_t i = 0; i < json_call_count(j); i++) {
        TRY(json_call_check_depth(json_matches_at(&j->matches, i)->depth, depth));
        if (!p->merges)
            json_edit_replace(&j->edits, json_call_document(j), json_call_value(j, i), p->value);
    }
    if (!p->merges)
        return OK;
    buf_clear(patch);
    buf_append(patch, run_bytes(j, p->value), p->value.size);
    return json_edit_merge(&j->edits, json_call_document(j), &j->matches, patch->data);
}

/* Finds what would change, and every reason against it. Nothing is changed yet. */
static enum err put_plan(struct json_call *j, struct putting *p)
{
    unsigned depth;

    TRY(json_call_write(j, p->key));
    TRY(json_call_parse(j, p->text, &p->value));
    j->use = (struct json_use){.kind = p->merges ? JSON_USE_MERGE : JSON_USE_HEAD, .patch = run_bytes(j, p->value)};
    TRY(json_call_find(j, p->path));
    p->creates = j->document.o == NULL && p->condition != IF_PRESENT;
    if (p->creates && !j->path.is_root)
        return err_set(ERR_INVALID, "ERR new objects must be created at the root");
    if (p->creates)
        return json_document_format(j->c->txn, p->value.size);
    if (j->document.o == NULL || (j->path.is_root && p->condition == IF_ABSENT))
        return OK;
    depth = j->path.is_root ? 0 : json_depth(run_bytes(j, p->value));
    if (p->condition != IF_ABSENT && json_call_count(j) > 0)
        TRY(plan_matches(j, p, depth));
    else if (p->condition != IF_PRESENT)
        TRY(plan_member(j, p, depth));
    return json_document_prepare(&j->document, &j->edits);
}

static enum err put_apply(struct json_call *j, const struct putting *p, const char *event, bool *done)
{
    *done = p->creates || j->edits.count > 0;
    return p->creates ? json_call_create(j, p->key, p->value, event) : json_call_apply(j, event);
}

/* FPHA asks RedisJSON to store arrays of numbers with less precision. Here they keep all of it. */
static bool is_storage_option(const struct call *c, size_t i, bool merges)
{
    struct slice value = i + 1 < c->argc ? c->argv[i + 1] : SLICE_LITERAL("");

    if (slice_is(c->argv[i], "FORMAT"))
        return slice_is(value, "JSON") || slice_is(value, "STRING");
    return !merges && slice_is(c->argv[i], "FPHA") &&
           (slice_is(value, "BF16") || slice_is(value, "FP16") || slice_is(value, "FP32") || slice_is(value, "FP64"));
}

static enum err put(struct json_call *j, bool merges)
{
    struct call *c = j->c;
    struct putting p = {.key = c->argv[1], .path = c->argv[2], .text = c->argv[3], .merges = merges};
    bool done;

    for (size_t i = 4; i < c->argc; i++) {
        if (!merges && p.condition == ALWAYS && (slice_is(c->argv[i], "NX") || slice_is(c->argv[i], "XX")))
            p.condition = slice_is(c->argv[i], "NX") ? IF_ABSENT : IF_PRESENT;
        else if (!is_storage_option(c, i++, merges))
            return ERR_SYNTAX;
    }
    TRY(put_plan(j, &p));
    TRY(put_apply(j, &p, merges ? "json.merge" : "json.set", &done));
    return done ? reply_ok(c) : reply_null(c);
}

static enum err set(struct json_call *j) /* JSON.SET key path value [NX | XX] */
{
    return put(j, false);
}

static enum err merge(struct json_call *j) /* JSON.MERGE key path value */
{
    return put(j, true);
}

/* ---- JSON.MSET ---- */

struct mset_change {
    const struct slice *words; /* the key, the path and the value */
    uint64_t growth;           /* the bytes that it takes beyond its text and the old document */
};

static int compare_by_key_and_position(const void *a, const void *b)
{
    const struct mset_change *x = a, *y = b;
    int order = slice_compare(x->words[0], y->words[0]);

    return order != 0 ? order : (x->words > y->words) - (x->words < y->words);
}

static enum err mset_plan(struct json_call *j, struct mset_change *change)
{
    struct putting p = {.key = change->words[0], .path = change->words[1], .text = change->words[2]};
    size_t planned;

    change->growth = 0;
    TRY(put_plan(j, &p));
    planned = p.creates ? p.value.size : json_document_growth(&j->document, &j->edits);
    change->growth = planned > p.text.size ? planned - p.text.size : 0;
    return OK;
}

/*
 * A change can give the path of a later one more matches, or make it fail. So several changes of one key are tried on a draft first.
 * A replica cannot refuse the command: it leaves out a change that fails, as its RedisJSON master has done.
 */
static enum err mset_rehearse(struct json_call *j, struct mset_change *changes, size_t count, uint64_t *growth)
{
    for (size_t i = 0; i < count; i++) {
        bool has_next = i + 1 < count && slice_equal(changes[i].words[0], changes[i + 1].words[0]);
        enum err e = has_next || j->document.has_draft ? mset_plan(j, &changes[i]) : OK;

        if (e != OK && (e != ERR_INVALID || !txn_is_replay(j->c->txn)))
            return e;
        *growth += changes[i].growth;
        if (!has_next) {
            json_document_fini(&j->document);
        } else if (e == OK) {
            TRY(oversize_check_growth(j->c, *growth));
            json_document_apply_to_draft(&j->document, &j->edits);
        }
    }
    return OK;
}

static enum err mset_check(struct json_call *j)
{
    size_t count = j->c->argc / 3;
    struct mset_change *changes = array_grow(NULL, count, sizeof *changes);
    uint64_t growth = 0;
    enum err e = OK;

    for (size_t i = 0; i < count && e == OK; i++) {
        changes[i].words = &j->c->argv[1 + 3 * i];
        e = mset_plan(j, &changes[i]);
    }
    if (e == OK) {
        array_sort(changes, count, sizeof *changes, compare_by_key_and_position);
        e = mset_rehearse(j, changes, count, &growth);
    }
    array_free(changes);
    json_document_fini(&j->document);
    TRY(e);
    TRY(oversize_check_growth(j->c, growth));
    return txn_permit(j->c->txn, growth);
}

/* Every error is found before the first change. As in JSON.SET, a path that selects nothing is no error, and makes the reply null. */
static enum err mset(struct json_call *j) /* JSON.MSET key path value [key path value ...] */
{
    struct call *c = j->c;
    bool all = true;

    if (c->argc % 3 != 1)
        return reply_arity(c);
    TRY(mset_check(j));
    for (size_t i = 1; i < c->argc; i += 3) {
        struct putting p = {.key = c->argv[i], .path = c->argv[i + 1], .text = c->argv[i + 2]};
        enum err e = put_plan(j, &p);
        bool done = false;

        if (e != ERR_INVALID)
            TRY(e == OK ? put_apply(j, &p, "json.mset", &done) : e);
        if (done)
            TXN_EFFECT(c->txn, j->document.o, SLICE_LITERAL("JSON.SET"), p.key, p.path, p.text);
        all &= done;
    }
    return all ? reply_ok(c) : reply_null(c);
}

/* ---- Taking out ---- */

/* As in RedisJSON, a document goes when its root is deleted or loses its last child. RedisJSON 2 keeps the empty document. */
static enum err del(struct json_call *j) /* JSON.DEL key [path] */
{
    struct call *c = j->c;
    const uint8_t *document;
    bool is_emptied;

    if (c->argc > 3)
        return reply_arity(c);
    TRY(json_call_write(j, c->argv[1]));
    if (j->document.o == NULL)
        return reply_int(c, 0);
    j->use.kind = JSON_USE_HEAD;
    TRY(json_call_find(j, json_call_path_word(j, 2)));
    document = json_call_document(j);
    for (size_t i = 0; i < json_call_count(j) && !j->path.is_root; i++) {
        const struct json_match *m = json_matches_at(&j->matches, i);

        json_edit_splice(&j->edits, document, document + m->parent, document + m->start, json_end(document + m->value),
                         (struct json_run){0}, -1);
    }
    TRY(json_document_prepare(&j->document, &j->edits));
    is_emptied = j->edits.count > 0 && j->edits.size == JSON_HEAD_BYTES;
    if (j->path.is_root || (is_emptied && j->dialect != JSON_DIALECT_REDIS_STACK))
        json_call_delete(j, c->argv[1]);
    else
        TRY(is_emptied ? json_call_apply_and_log(j, "json.del") : json_call_apply(j, "json.del"));
    return reply_int(c, j->path.is_root ? 1 : (int64_t)j->edits.count);
}

static bool is_nonzero_number(const uint8_t *v)
{
    return json_is_number(v) && json_double(v) != 0;
}

/* Whether the match is an array that begins with a nonzero number which is selected too. The matches are sorted and distinct. */
static bool begins_with_selected_number(const struct json_call *j, size_t match)
{
    const uint8_t *v = json_call_value(j, match);

    return *v == JSON_ARRAY && json_first(v) < json_end(v) && match + 1 < json_call_count(j) &&
           json_call_value(j, match + 1) == json_first(v) && is_nonzero_number(json_first(v));
}

static bool repeats_own_log(const struct call *c)
{
    return txn_is_replay(c->txn) && !c->session->is_loader && (c->session->dialect == NULL || !c->session->dialect->is_foreign);
}

/*
 * Versions up to 0.8.1 did not empty an array that begins with a selected number, and later commands in their logs depend on that. So the
 * command keeps that meaning in Cairn's log. Where the two meanings may differ, the new document is logged instead.
 */
static enum err clear(struct json_call *j) /* JSON.CLEAR key [path] */
{
    const struct json_run zero = {0, JSON_HEAD_BYTES};
    const uint8_t *document;
    bool is_ambiguous = false;

    if (j->c->argc > 3)
        return reply_arity(j->c);
    TRY(json_call_write(j, j->c->argv[1]));
    if (j->document.o == NULL)
        return err_set(ERR_INVALID, JSON_NO_KEY);
    j->use.kind = JSON_USE_CHILDREN;
    TRY(json_call_find(j, json_call_path_word(j, 2)));
    document = json_call_document(j);
    json_put_integer(&j->edits.bytes, 0);
    json_matches_sort(&j->matches);
    for (size_t i = 0; i < json_call_count(j); i++) {
        const uint8_t *v = json_call_value(j, i);

        if (begins_with_selected_number(j, i)) {
            if (repeats_own_log(j->c))
                continue;
            is_ambiguous = true;
        }
        if (json_is_container(v))
            json_edit_splice(&j->edits, document, v, json_first(v), json_end(v), (struct json_run){0}, -(int64_t)json_count(v));
        else if (is_nonzero_number(v))
            json_edit_replace(&j->edits, document, v, zero);
    }
    TRY(json_document_prepare(&j->document, &j->edits));
    TRY(is_ambiguous ? json_call_apply_and_log(j, "json.clear") : json_call_apply(j, "json.clear"));
    return reply_int(j->c, (int64_t)j->edits.count);
}

JSON_COMMAND(clear)
JSON_COMMAND(del)
JSON_COMMAND(merge)
JSON_COMMAND(mset)
JSON_COMMAND(set)

static const struct command_binding rows[] = {
    {"json.clear", clear_command, ACCESS_ANY},
    {"json.del", del_command, ACCESS_ANY},
    {"json.forget", del_command, ACCESS_ANY},
    {"json.merge", merge_command, ACCESS_ANY},
    {"json.mset", mset_command, ACCESS_ANY},
    {"json.set", set_command, ACCESS_ANY},
};

const struct command_table cmd_json_set_table = COMMAND_TABLE(rows);
