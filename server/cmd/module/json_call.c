/*
 * json_call.c - finding a document, and changing it. Commands are logged by their own words, so a small change logs little.
 */
#include "server/cmd/module/json_call.h"

#include "engine/json/parse.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/work_budget.h"
#include "server/run/registry.h"
#include "server/run/session.h"

static void forget(struct json_call *j)
{
    json_path_free(&j->path);
    buf_free(&j->matches);
    json_edits_free(&j->edits);
    j->document.o = NULL;
}

enum err json_call_run(struct call *c, enum err (*command)(struct json_call *j))
{
    struct json_call j = {.c = c, .document.txn = c->txn,
                          .dialect = c->session->dialect != NULL ? c->session->dialect->json : JSON_DIALECT_REDIS};
    size_t mark = reply_mark(c);
    enum err e = j.dialect == JSON_DIALECT_VALKEY && (c->command->flags & FACT_WRITE) != 0 ? json_valkey_write(&j) : command(&j);

    c->session->dialect_notes |= DIALECT_USED_JSON;
    forget(&j);
    json_document_fini(&j.document);
    if (e != OK && e != ERR_REPLIED)
        (void)reply_take_back(c, mark, e);
    return e == ERR_INVALID ? reply_error(c, "%s", err_text()) : e;
}

static enum err found(const struct json_call *j, enum err e)
{
    if (e == OK)
        return work_check(j->c->txn, WORK_BYTE, j->document.o->value_size); /* most paths visit a small part */
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err json_call_read(struct json_call *j, struct slice key)
{
    forget(j);
    return found(j, txn_read(j->c->txn, key, OBJ_JSON, &j->document.o));
}

enum err json_call_write(struct json_call *j, struct slice key)
{
    forget(j);
    TRY(found(j, txn_write(j->c->txn, key, OBJ_JSON, &j->document.o)));
    return j->document.o != NULL ? txn_permit(j->c->txn, j->document.o->value_size) : OK; /* any change makes the whole record dirty */
}

static enum err read_excerpt(struct json_call *j)
{
    struct buf needs = {0};
    enum err e;

    json_needs_add_path(&needs, &j->path, &j->use);
    e = json_document_read(&j->document, &needs);
    buf_free(&needs);
    return e;
}

enum err json_call_match(struct json_call *j)
{
    const uint8_t *root = json_call_document(j);
    const struct json_path_limit limit = {json_document_size(&j->document, root), txn_is_replay(j->c->txn)};

    return json_path_find(&j->path, root, limit, &j->matches);
}

enum err json_call_find(struct json_call *j, struct slice path)
{
    json_path_free(&j->path);
    buf_clear(&j->matches);
    TRY(json_path_parse(path, &j->path));
    if (j->document.o == NULL)
        return OK;
    if (json_document_is_paged(&j->document))
        TRY(read_excerpt(j));
    return json_call_match(j);
}

struct slice json_call_path_word(const struct json_call *j, size_t word)
{
    return word < j->c->argc ? j->c->argv[word] : SLICE_LITERAL(".");
}

enum err json_call_parse(struct json_call *j, struct slice text, struct json_run *out)
{
    size_t before = j->edits.bytes.size;

    TRY(work_charge(j->c->txn, WORK_BYTE, text.size));
    TRY(before <= JSON_BYTES_MAX ? json_parse(text, &j->edits.bytes) : err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE));
    *out = json_edits_since(&j->edits, before);
    return OK;
}

enum err json_call_check_depth(unsigned around, unsigned depth)
{
    return around + depth <= JSON_DEPTH_MAX ? OK : err_set(ERR_INVALID, "ERR " JSON_TOO_DEEP);
}

enum err json_call_apply(struct json_call *j, const char *event)
{
    if (j->edits.count == 0)
        return OK;
    TRY(json_document_apply(&j->document, &j->edits));
    txn_event(j->c->txn, obj_key(j->document.o), EVENT_MODULE, event);
    return OK;
}

enum err json_call_create(struct json_call *j, struct slice key, struct json_run value, const char *event)
{
    TRY(txn_permit(j->c->txn, value.size));
    txn_size_hint(j->c->txn, value.size <= JSON_PACKED_BYTES_MAX ? value.size : 0);
    j->document.o = txn_create(j->c->txn, key, OBJ_JSON);
    json_document_fill(j->c->txn, j->document.o, j->edits.bytes.data + value.at);
    txn_event(j->c->txn, key, EVENT_MODULE, event);
    return OK;
}

void json_call_delete(struct json_call *j, struct slice key)
{
    txn_delete(j->c->txn, j->document.o);
    txn_event_moved(j->c->txn, txn_db(j->c->txn), key, EVENT_MODULE, "json.del");
}

enum err json_call_apply_and_log(struct json_call *j, const char *event)
{
    struct buf value = {0}, text = {0};
    enum err e = json_document_preview(&j->document, &j->edits, &value);

    if (e == OK) {
        json_print(&(struct json_printer){.out = &text}, value.data);
        e = txn_frame_check(j->c->txn, text.size);
    }
    if (e == OK && (e = json_call_apply(j, event)) == OK)
        TXN_EFFECT(j->c->txn, j->document.o, SLICE_LITERAL("JSON.SET"), obj_key(j->document.o), SLICE_LITERAL("$"), buf_slice(&text));
    buf_free(&value);
    buf_free(&text);
    return e;
}

/* ---- Replies ---- */

enum err json_format_parse(const struct call *c, struct slice word, enum json_format *out)
{
    static const char *const names[] = {"STRING", "STRINGS", "EXPAND1", "EXPAND"};

    if (reply_protocol(c) != 3)
        return err_set(ERR_INVALID, "ERR FORMAT argument is not supported on RESP2");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (slice_is(word, names[i])) {
            *out = (enum json_format)i;
            return OK;
        }
    return err_set(ERR_INVALID, "ERR wrong reply format");
}

static enum err reply_too_large(void)
{
    return err_set(ERR_INVALID, "ERR the reply would be larger than 512 MB");
}

enum err json_reply_check(const struct call *c, size_t mark)
{
    return reply_mark(c) - mark <= JSON_TEXT_MAX ? OK : reply_too_large();
}

enum err json_reply_printed(struct call *c, const struct json_printer *p)
{
    if (p->out->starved) { /* the reply is then replaced with an error, and the command goes on */
        c->reply->out->starved = true;
        return OK;
    }
    return json_print_is_full(p) ? reply_too_large() : reply_bulk(c, buf_slice(p->out));
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH_MAX bounds it */
enum err json_reply_value(struct call *c, const uint8_t *v, enum json_format format, const struct json_printer *layout)
{
    struct json_printer p = layout != NULL ? *layout : (struct json_printer){.is_reply = true};

    if (format < JSON_FORMAT_EXPAND1 || (format == JSON_FORMAT_EXPAND1 && json_kind(v) >= JSON_STRING)) {
        p.out = c->scratch;
        buf_clear(p.out);
        json_print(&p, v);
        return json_reply_printed(c, &p);
    }
    if (*v <= JSON_TRUE)
        return *v == JSON_NULL ? reply_null(c) : reply_bool(c, *v == JSON_TRUE);
    if (json_is_number(v))
        return *v == JSON_INTEGER ? reply_int(c, json_integer(v)) : reply_double(c, json_double(v));
    if (!json_is_container(v))
        return reply_bulk(c, json_string(v));
    (void)(*v == JSON_OBJECT ? reply_map(c, json_count(v)) : reply_array(c, json_count(v)));
    for (const uint8_t *child = json_first(v); child < json_end(v); child = json_end(child))
        TRY(json_reply_value(c, child, format, layout));
    return OK;
}
