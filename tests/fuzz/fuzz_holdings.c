/*
 * fuzz_holdings.c - holdings in a mark, an announcement or their file: any bytes are refused, or survive printing and parsing unchanged.
 */
#include "base/hash.h"
#include "server/replication/wire/holdings_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_holdings(struct slice input)
{
    static struct holdings first, second;
    struct buf command = {0};

    (void)holdings_mark_find(input, &input);
    if (!holdings_parse(input, &first))
        return;
    holdings_mark_print(&first, &command);
    check(holdings_mark_find(buf_slice(&command), &input) && holdings_parse(input, &second));
    check(holdings_same_slots(&first, &second) && !holdings_gives_up(&first, &second) && !holdings_gives_up(&second, &first));
    buf_free(&command);
}

static void try_note(struct slice input)
{
    static struct release_note first, second;
    static struct release_decision decision;
    const struct release_node nodes[] = {{.note = &first, .owned = first.next.parts[0].slots}, {.note = &second}};
    struct buf text = {0};

    if (!release_note_parse(input, &first))
        return;
    release_note_print(&first, &text);
    check(release_note_parse(buf_slice(&text), &second) && second.id == first.id && second.partners.count == first.partners.count);
    if (first.wait != RELEASE_NONE)
        release_decide(&(struct release_region){.nodes = nodes, .count = 2, .is_overdue = true}, &decision);
    buf_free(&text);
}

/* The fuzzer would not find the checksum, so it is added here. */
static void try_file(struct slice input)
{
    static struct holdings_file first, second;
    struct buf text = {0};

    buf_append_slice(&text, input);
    buf_append_format(&text, "%llu\n", (unsigned long long)hash_sum(input));
    if (holdings_file_parse(input, &first) || holdings_file_parse(buf_slice(&text), &first)) {
        buf_clear(&text);
        holdings_file_print(&first, &text);
        check(holdings_file_parse(buf_slice(&text), &second));
        check(second.base.position == first.base.position && second.staged.prepared_id == first.staged.prepared_id);
    }
    buf_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_holdings(slice_of(data, size));
    try_note(slice_of(data, size));
    try_file(slice_of(data, size));
    return 0;
}
