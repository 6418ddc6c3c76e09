/*
 * entry.c - the log holds effects, not the clients' commands: one command about one key each, which gives the same result whenever it is
 * replayed. So a search for a command must know what that command is logged as.
 */
#include "tools/snapshot/timeline/entry.h"

#include "base/glob.h"
#include "base/num.h"
#include "base/words.h"

enum { SHOWN_WORDS = 12, SHOWN_BYTES = 64, SHOWN_KEY_BYTES = 1024 };

/* `effects` is NULL if they are too general to search for. */
static const struct logged_as {
    const char *commands, *effects;
} logged_as[] = {
    {"FLUSHALL", "FLUSHDB"},
    {"UNLINK,GETDEL,DELEX,DELIFEQ,RENAME,RENAMENX,MOVE,MIGRATE", "DEL"},
    {"MSET,MSETNX,MSETEX,SETNX,SETEX,PSETEX,GETSET,INCRBYFLOAT,BITOP,PFMERGE", "SET"},
    {"EXPIRE,PEXPIRE,EXPIREAT", "PEXPIREAT,DEL"},
    {"GETEX", "PEXPIREAT,PERSIST,DEL"},
    {"HINCRBYFLOAT,HSETEX", "HSET"},
    {"HGETDEL", "HDEL"},
    {"HEXPIRE,HPEXPIRE,HEXPIREAT", "HPEXPIREAT,HDEL"},
    {"HGETEX", "HPEXPIREAT,HPERSIST,HDEL"},
    {"BLPOP", "LPOP"},
    {"BRPOP,RPOPLPUSH,BRPOPLPUSH", "RPOP"},
    {"LMPOP,BLMPOP,LMOVE,BLMOVE", "LPOP,RPOP"},
    {"SPOP,SMOVE", "SREM,DEL"},
    {"ZINCRBY", "ZADD"},
    {"BZPOPMIN", "ZPOPMIN"},
    {"BZPOPMAX", "ZPOPMAX"},
    {"ZMPOP,BZMPOP", "ZPOPMIN,ZPOPMAX"},
    {"XREADGROUP,XAUTOCLAIM", "XCLAIM,XGROUP"},
    {"XDELEX,XACKDEL", "XDEL,XACK"},
    {"SUNIONSTORE,SINTERSTORE,SDIFFSTORE", "SADD,DEL"},
    {"ZUNIONSTORE,ZINTERSTORE,ZDIFFSTORE,ZRANGESTORE,GEOSEARCHSTORE,GEORADIUS,GEORADIUSBYMEMBER", "ZADD,DEL"},
    {"SORT", "RPUSH,DEL"},
    {"EVAL,EVALSHA,FCALL,MULTI,EXEC,COPY,RESTORE", NULL},
};

/* ---- Words ---- */

/* The next name of a list like "DEL,SET"; false at its end. */
static bool name_take(const char **list, struct slice *out)
{
    *list += strspn(*list, ", ");
    *out = slice_of(*list, strcspn(*list, ", "));
    *list += out->size;
    return out->size > 0;
}

static bool list_has(const char *list, struct slice name)
{
    for (struct slice one; list != NULL && name_take(&list, &one);)
        if (one.size == name.size && strncasecmp((const char *)one.data, (const char *)name.data, name.size) == 0)
            return true;
    return false;
}

/* ---- Selecting ---- */

static const struct logged_as *logged_as_of(struct slice command)
{
    for (size_t i = 0; i < sizeof logged_as / sizeof *logged_as; i++)
        if (list_has(logged_as[i].commands, command))
            return &logged_as[i];
    return NULL;
}

void entry_filter_expand(const char *commands, struct buf *effects, struct buf *notes)
{
    buf_append_str(effects, commands);
    for (struct slice name; name_take(&commands, &name);) {
        const struct logged_as *as = logged_as_of(name);

        if (as != NULL && as->effects != NULL) {
            buf_append_format(effects, ",%s", as->effects);
            buf_append_format(notes, "%.*s is logged as %s, so the search includes that\n", (int)name.size, name.data, as->effects);
        } else if (as != NULL) {
            buf_append_format(notes, "%.*s may be logged as the changes that it makes: search for those, or by --keys\n", (int)name.size,
                              name.data);
        }
    }
    buf_append_byte(effects, '\0');
}

/* The key is the first argument, or the second one after a subcommand. RENAME has two keys. */
static bool key_matches(const char *pattern, struct slice command, struct slice arguments)
{
    struct slice key;

    if ((slice_is(command, "XGROUP") || slice_is(command, "PFDEBUG")) && !words_take(&arguments, &key))
        return false;
    if (slice_is(command, "RENAME") && words_take(&arguments, &key) && glob_match(slice_str(pattern), key, false))
        return true;
    return words_take(&arguments, &key) && glob_match(slice_str(pattern), key, false);
}

static bool swaps(struct slice arguments, long db)
{
    uint64_t number;

    for (struct slice word; words_take(&arguments, &word);)
        if (num_parse_u64(word, &number) && number == (uint64_t)db)
            return true;
    return false;
}

bool entry_matches(const struct entry_filter *f, const struct journal_effect *effect, struct slice text)
{
    enum journal_kind kind = journal_kind_of(effect);
    struct slice command;
    uint64_t count;

    if (!words_take_head(&text, &count) || !words_take(&text, &command))
        return false;
    if (kind == JOURNAL_MARK && !slice_is(command, "FUNCTION"))
        return false;
    if (f->commands != NULL && !list_has(f->commands, command))
        return false;
    if (f->db >= 0 && !(kind == JOURNAL_SWAP ? swaps(text, f->db) : effect->db == f->db))
        return false;
    if (f->keys == NULL || kind == JOURNAL_FLUSH || kind == JOURNAL_SWAP)
        return true;
    return effect->slot < SLOTS && !slice_is(command, "FUNCTION") && key_matches(f->keys, command, text);
}

/* ---- Printing ---- */

static void word_format(struct slice word, size_t bytes_max, struct buf *out)
{
    size_t shown = word.size < bytes_max ? word.size : bytes_max;
    bool plain = word.size > 0 && shown == word.size;

    for (size_t i = 0; i < shown && plain; i++)
        plain = word.data[i] > ' ' && word.data[i] < 0x7f && strchr("\"'\\", word.data[i]) == NULL;
    if (plain) {
        buf_append_slice(out, word);
        return;
    }
    buf_append_byte(out, '"');
    for (size_t i = 0; i < shown; i++)
        if (word.data[i] < ' ' || word.data[i] >= 0x7f)
            buf_append_format(out, "\\x%02x", word.data[i]);
        else
            buf_append_format(out, word.data[i] == '"' || word.data[i] == '\\' ? "\\%c" : "%c", word.data[i]);
    buf_append_byte(out, '"');
    if (shown < word.size)
        buf_append_format(out, "...(%zu bytes)", word.size);
}

void entry_format(struct slice text, bool whole, struct buf *out)
{
    uint64_t count = 0, shown = 0;
    struct slice word;

    (void)words_take_head(&text, &count);
    for (; shown < count && (whole || shown < SHOWN_WORDS) && words_take(&text, &word); shown++) {
        if (shown > 0)
            buf_append_byte(out, ' ');
        word_format(word, whole ? SIZE_MAX : shown == 1 ? SHOWN_KEY_BYTES : SHOWN_BYTES, out);
    }
    if (shown < count)
        buf_append_format(out, " ...(%llu more)", (unsigned long long)(count - shown));
}
