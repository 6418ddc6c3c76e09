/*
 * fuzz_users.c - hostile rules. The first byte chooses:
 *
 *   0  lines are the words of ACL SETUSER
 *   1  the rest is an ACL file, and also a change of the users of a group
 *
 * Whatever is accepted must be accepted again as it is written down, and give the same text; and commands can be checked by it.
 */
#include <stdlib.h>

#include "base/log.h"
#include "server/acl/acl_priv.h"
#include "server/run/registry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void line_add(struct buf *out, struct slice name, const struct rules *r)
{
    buf_append_str(out, "user ");
    buf_append_slice(out, name);
    buf_append_byte(out, ' ');
    rules_text(r, out);
    buf_append_byte(out, '\n');
}

/* As ACL SAVE and ACL LOAD do it. */
static void write_and_read(const struct users *t)
{
    struct buf text = {0}, again = {0}, why = {0};
    struct users read = {0};

    for (size_t i = 0; i < t->count; i++)
        line_add(&text, acl_user_name(t->all[i]), atomic_load(&t->all[i]->rules));
    if (acl_file_parse("again", buf_slice(&text), false, &read, &why) != OK)
        abort();
    for (size_t i = 0; i < read.count; i++)
        line_add(&again, acl_user_name(read.all[i]), atomic_load(&read.all[i]->rules));
    if (!slice_equal(buf_slice(&text), buf_slice(&again)))
        abort();
    buf_clear(&text);
    buf_clear(&again);
    users_print(t, &text); /* as a group replicates them */
    if (users_change(&read, buf_slice(&text)) != OK && users_find(t, ACL_DEFAULT_USER) != NULL)
        abort();
    users_print(&read, &again);
    if (!slice_equal(buf_slice(&text), buf_slice(&again)))
        abort();
    users_free(&read);
    buf_free(&text);
    buf_free(&again);
    buf_free(&why);
}

static void ask(const struct rules *r)
{
    const struct slice argv[] = {SLICE_LITERAL("mset"), SLICE_LITERAL("a"), SLICE_LITERAL("1"), SLICE_LITERAL("b"), SLICE_LITERAL("2")};
    const struct command_facts *facts = registry_facts(argv[0]);
    struct command command = {.name = facts->name, .facts = facts, .flags = facts->flags};

    if (rules_allow_everything(r) && rules_check(r, &command, argv, sizeof argv / sizeof *argv, NULL) != DENIED_NOTHING)
        abort();
}

static void set_user(struct slice text)
{
    enum { WORDS_MAX = 256 };
    struct slice words[WORDS_MAX];
    size_t count = 0;
    struct rules *r = rules_new(false);
    struct users t = {0};

    for (size_t at = 0; at <= text.size && count < WORDS_MAX; at += words[count++].size + 1) {
        const uint8_t *end = at < text.size ? memchr(text.data + at, '\n', text.size - at) : NULL;

        words[count] = slice_of(text.data + at, end != NULL ? (size_t)(end - text.data) - at : text.size - at);
    }
    (void)!rules_change_all(r, words, count, false, NULL);
    ask(r);
    if (users_add(&t, acl_user_new(SLICE_LITERAL("u"), r)) != OK)
        abort();
    write_and_read(&t);
    users_free(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct users t = {0};
    struct buf why = {0};

    if (size == 0)
        return 0;
    log_level_set(LOG_NOTHING);
    if (data[0] % 2 == 0)
        set_user(slice_of(data + 1, size - 1));
    else if (acl_file_parse("f", slice_of(data + 1, size - 1), false, &t, &why) == OK)
        write_and_read(&t);
    if (data[0] % 2 == 1)
        (void)!users_change(&t, slice_of(data + 1, size - 1));
    users_free(&t);
    buf_free(&why);
    return 0;
}
