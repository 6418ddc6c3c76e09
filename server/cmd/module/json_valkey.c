/*
 * json_valkey.c - the JSON writes of a Valkey master or of its append-only file (server/run/dialect.h).
 *
 * The log gets a command that has the same result in Cairn's own dialect, or else the whole new document.
 */
#include "server/cmd/module/json_call.h"

#include "base/array.h"
#include "engine/json/valkey_write.h"
#include "engine/set/txn/frame_limit.h"
#include "server/run/dialect.h"
#include "server/run/registry.h"
#include "server/run/session.h"

enum {
    LEADING_WORDS_MAX = 6, /* the command, the key, the path, two numbers and a value */
    TEXT_PER_BYTE_MAX = 6, /* of a document, when it is printed */
};

static void log_equivalent(struct json_call *j, const struct valkey_equivalent *same)
{
    struct slice *words = array_grow(NULL, LEADING_WORDS_MAX + same->value_count, sizeof *words);
    char numbers[2][NUM_TEXT_MAX];
    size_t count = 0;

    words[count++] = slice_str(same->command);
    words[count++] = obj_key(j->document.o);
    words[count++] = buf_slice(&same->path);
    for (size_t i = 0; i < same->number_count; i++)
        words[count++] = slice_of(numbers[i], num_format_i64(numbers[i], same->numbers[i]));
    if (same->value.size > 0)
        words[count++] = buf_slice(&same->value);
    for (size_t i = 0; i < same->value_count; i++)
        words[count++] = same->values[i];
    txn_effect(j->c->txn, j->document.o, words, count);
    array_free(words);
}

static enum err read_excerpt(struct json_call *j, const struct valkey_request *request)
{
    struct buf needs = {0};
    enum err e;

    valkey_write_needs(request, &needs);
    e = json_document_read(&j->document, &needs);
    buf_free(&needs);
    return e;
}

static enum err change_document(struct json_call *j, const struct valkey_request *request, const char *event)
{
    struct valkey_equivalent same;
    const uint8_t *root = json_call_document(j);
    enum err e = valkey_write_plan(request, root, json_document_size(&j->document, root), &j->edits, &same);

    if (e == OK)
        e = json_document_prepare(&j->document, &j->edits);
    if (e == OK)
        e = txn_frame_check(j->c->txn, same.command != NULL ? same.path.size + same.value.size : TEXT_PER_BYTE_MAX * j->edits.size);
    if (e == OK && j->edits.count > 0)
        e = same.command != NULL ? json_call_apply(j, event) : json_call_apply_and_log(j, event);
    if (e == OK && j->edits.count > 0 && same.command != NULL)
        log_equivalent(j, &same);
    buf_free(&same.path);
    buf_free(&same.value);
    return e;
}

/* valkey-json replaces the whole key, so the key loses its expiry. */
static enum err set_root(struct json_call *j, struct slice key, struct slice text, const char *event)
{
    struct txn *t = j->c->txn;
    struct json_run value = {0};

    TRY(json_call_parse(j, text, &value));
    if (j->document.o == NULL) {
        TRY(json_document_format(t, value.size));
        TRY(json_call_create(j, key, value, event));
    } else {
        json_edit_replace(&j->edits, json_call_document(j), json_call_document(j), value);
        TRY(json_document_prepare(&j->document, &j->edits));
        TRY(json_call_apply(j, event));
    }
    TXN_EFFECT(t, j->document.o, SLICE_LITERAL("JSON.SET"), key, SLICE_LITERAL("$"), text);
    if (j->document.o->expire_ms != 0) {
        txn_expire(t, j->document.o, 0);
        TXN_EFFECT(t, j->document.o, SLICE_LITERAL("PERSIST"), key);
    }
    return OK;
}

static enum err write_key(struct json_call *j, struct slice key, const struct valkey_request *request, const char *event)
{
    struct slice path = slice_of(request->path.data, strnlen((const char *)request->path.data, request->path.size));
    bool is_root = slice_is(path, "$") || slice_is(path, ".");

    TRY(json_call_write(j, key));
    if (j->document.o != NULL && json_document_is_paged(&j->document))
        TRY(read_excerpt(j, request));
    if (is_root && strcmp(request->command, "json.set") == 0)
        return set_root(j, key, request->words[0], event);
    if (j->document.o == NULL)
        return err_set(ERR_INVALID, JSON_NO_KEY);
    if (!is_root || strcmp(request->command, "json.del") != 0)
        return change_document(j, request, event);
    json_call_delete(j, key);
    return OK;
}

/* valkey-json leaves out a change whose path no longer fits after the earlier ones. */
static enum err write_several(struct json_call *j)
{
    const struct call *c = j->c;

    for (size_t i = 1; i + 2 < c->argc; i += 3) {
        enum err e = write_key(j, c->argv[i], &(struct valkey_request){"json.set", c->argv[i + 1], &c->argv[i + 2], 1}, "json.mset");

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
    }
    return OK;
}

static enum err write_one(struct json_call *j)
{
    const struct call *c = j->c;
    const char *name = strcmp(c->command->name, "json.forget") == 0 ? "json.del" : c->command->name;
    bool has_path = c->argc > (strcmp(name, "json.strappend") == 0 ? 3U : 2U);
    size_t first = has_path ? 3 : 2;
    const struct valkey_request request = {name, has_path ? c->argv[2] : SLICE_LITERAL("."), c->argv + first, c->argc - first};

    return write_key(j, c->argv[1], &request, name);
}

enum err json_valkey_write(struct json_call *j)
{
    enum err e = strcmp(j->c->command->name, "json.mset") == 0 ? write_several(j) : write_one(j);

    if (e != ERR_SYNTAX && e != ERR_NOT_FOUND)
        return e == OK ? reply_ok(j->c) : e;
    j->c->session->dialect_notes |= DIALECT_UNCLEAR;
    return err_context(ERR_INVALID, "ERR cannot repeat a write of valkey-json");
}
