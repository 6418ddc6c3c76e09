/*
 * json_call.h - what the JSON commands share: one document, the values that a path selects in it, and the changes to them.
 */
#ifndef CAIRN_SERVER_CMD_MODULE_JSON_CALL_H
#define CAIRN_SERVER_CMD_MODULE_JSON_CALL_H

#include "engine/json/print.h"
#include "engine/type/json/json_document.h"
#include "server/cmd/common/args.h"
#include "server/run/dialect.h"

#define JSON_NO_KEY "ERR could not perform this operation on a key that doesn't exist"
#define JSON_NO_PATH "ERR Path does not exist"

struct json_call {
    struct call *c;
    enum json_dialect dialect;
    struct json_document document; /* its object is NULL if there is no such key */
    struct json_use use;           /* set before json_call_find, if the command needs less than the whole of each match */
    struct json_path path;
    struct buf matches;
    struct json_edits edits;
};

/*
 * Runs a command and frees what it has used. If the command fails, what it had replied is taken back; ERR_INVALID becomes an error reply
 * with err_text as it is.
 */
enum err json_call_run(struct call *c, enum err (*command)(struct json_call *j)) WARN_UNUSED;

/* Defines NAME_command for the table of commands. */
#define JSON_COMMAND(name)                         \
    static enum err name##_command(struct call *c) \
    {                                              \
        return json_call_run(c, name);             \
    }

/* Both forget the earlier matches and changes. A missing key is no error. ERR_COLD also if the work is too long for this thread. */
enum err json_call_read(struct json_call *j, struct slice key) WARN_UNUSED;
enum err json_call_write(struct json_call *j, struct slice key) WARN_UNUSED;

/* Parses a path, and finds its matches if there is a document. */
enum err json_call_find(struct json_call *j, struct slice path) WARN_UNUSED;

/* Finds the matches again, after json_path_cut. */
enum err json_call_match(struct json_call *j) WARN_UNUSED;

/* The word with that number, or the legacy path of the root if the command is shorter. */
struct slice json_call_path_word(const struct json_call *j, size_t word);

/* Appends a value to j->edits.bytes. */
enum err json_call_parse(struct json_call *j, struct slice text, struct json_run *out) WARN_UNUSED;

/* Whether values may be put inside so many arrays and objects. depth: that of the deepest of them. */
enum err json_call_check_depth(unsigned around, unsigned depth) WARN_UNUSED;

/* Applies the changes after json_document_prepare, if there are any, and reports them as a keyspace event. */
enum err json_call_apply(struct json_call *j, const char *event) WARN_UNUSED;

/* Creates the key with a value from j->edits.bytes, after json_document_format. */
enum err json_call_create(struct json_call *j, struct slice key, struct json_run value, const char *event) WARN_UNUSED;
void json_call_delete(struct json_call *j, struct slice key);

/* As json_call_apply, but logs the whole new document instead of the command. */
enum err json_call_apply_and_log(struct json_call *j, const char *event) WARN_UNUSED;

/* Runs any write command as valkey-json does, and replies OK (json_valkey.c). */
enum err json_valkey_write(struct json_call *j) WARN_UNUSED;

static inline const uint8_t *json_call_document(const struct json_call *j)
{
    return json_document_value(&j->document);
}

static inline size_t json_call_count(const struct json_call *j)
{
    return json_matches_count(&j->matches);
}

static inline const uint8_t *json_call_value(const struct json_call *j, size_t match)
{
    return json_call_document(j) + json_matches_at(&j->matches, match)->value;
}

/* ---- Replies ---- */

/* What RESP3 clients may ask for with FORMAT. */
enum json_format {
    JSON_FORMAT_STRING,  /* one text for the whole reply */
    JSON_FORMAT_STRINGS, /* a text for each value */
    JSON_FORMAT_EXPAND1, /* RESP3's own types for null, booleans and numbers */
    JSON_FORMAT_EXPAND,  /* and for everything else */
};

enum err json_format_parse(const struct call *c, struct slice word, enum json_format *out) WARN_UNUSED;

/* layout: of texts; its `out` is not used. NULL: compact. */
enum err json_reply_value(struct call *c, const uint8_t *v, enum json_format format, const struct json_printer *layout) WARN_UNUSED;

/* Replies with what the printer has printed. */
enum err json_reply_printed(struct call *c, const struct json_printer *p) WARN_UNUSED;

/* Whether the reply is still within its limit. */
enum err json_reply_check(const struct call *c, size_t mark) WARN_UNUSED;

#endif
