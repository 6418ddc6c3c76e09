/*
 * fuzz_cluster_words.c - the command line of the tools, and the ACL rules that cairn-cluster evaluates. Each line of the input is a word.
 */
#include "base/alloc.h"
#include "base/types.h"
#include "tools/cli/link_options.h"
#include "tools/cluster/user_access.h"

enum { WORDS_MAX = 64 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_options(char **words, bool takes_dashes)
{
    struct link_options link = {0};
    struct option_list list = {0};
    msec_t timeout_ms = 0;
    uint64_t bytes;
    long number;
    const struct option_row own[] = {
        {.name = "--range", .kind = OPTION_LIST, .value = &list},
        {.name = "--timeout", .kind = OPTION_SECONDS, .value = &timeout_ms},
        {.name = "--rate", .kind = OPTION_BYTES, .value = &bytes},
        {.name = "--slots", .kind = OPTION_NUMBER, .value = &number},
    };
    struct option_row access[LINK_OPTION_ROWS];
    const struct option_table tables[] = {{own, sizeof own / sizeof *own, false}, {access, LINK_OPTION_ROWS, true}};
    struct option_parser parser = {.tables = tables, .table_count = 2, .rest = words, .guards_values = true, .takes_dashes = takes_dashes};
    struct option_item item;

    link_options_rows(&link, access);
    while (*parser.rest != NULL && option_next(&parser, &item) == OK)
        check((item.row == NULL || item.argument == NULL) && timeout_ms >= 0);
    free(list.items);
}

/* A second run of the tool relies on getting the same result. */
static void read_rules(struct slice line)
{
    struct user_access once = user_access_new(SLICE_LITERAL("secret")), twice;

    user_access_apply_line(&once, line);
    twice = once;
    user_access_apply_line(&twice, line);
    check(once.in_selector || (user_access_logs_in(&once) == user_access_logs_in(&twice) && once.allowed == twice.allowed));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = xcalloc(size + 1, 1), *rest = text, *words[WORDS_MAX + 1] = {0};

    if (size > 0)
        memcpy(text, data, size);
    for (size_t i = 0; i < WORDS_MAX && rest != NULL; i++) {
        words[i] = strsep(&rest, "\n");
        read_rules(slice_str(words[i]));
    }
    read_options(words, size % 2 == 0);
    free(text);
    return 0;
}
