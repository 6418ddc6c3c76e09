/*
 * fuzz_operator_input.c - times, log entries, URLs and text files that people give cairn-snapshot, and the effects that its search prints.
 */
#include "base/bom.h"
#include "base/check.h"
#include "tools/cli/link_url.h"
#include "tools/snapshot/common/moment.h"
#include "tools/snapshot/timeline/entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_words(const char *text)
{
    struct link_options link = {.host = "host", .port = "1"};
    char strings[LINK_URL_BYTES_MAX], again[MOMENT_TEXT_MAX];
    struct moment_entry entry;
    struct moment m, same;

    if (moment_parse(text, INT64_C(1800000000000), &m) && m.time_ms < INT64_C(253402300800000)) /* before the year 10000 */
        check(moment_parse(moment_format(m.time_ms, again), 0, &same) && same.time_ms == m.time_ms);
    if (moment_entry_parse(text, &entry))
        check(strcmp(moment_entry_format(entry, again), text) == 0);
    if (link_url_parse(text, strings, &link) == OK)
        check(link.host[0] != '\0' && link.port[0] != '\0');
}

static void read_effect(struct slice text, struct buf *line)
{
    const struct entry_filter filter = {.commands = "DEL,XGROUP,SWAPDB", .keys = "k*", .db = 0};

    for (uint16_t kind = JOURNAL_KEY; kind <= JOURNAL_SWAP; kind++)
        (void)entry_matches(&filter, &(struct journal_effect){.kind = kind}, text);
    entry_format(text, text.size % 2 == 0, line);
    for (size_t i = 0; i < line->size; i++)
        check(line->data[i] >= ' ' && line->data[i] < 0x7f);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0};

    read_effect(slice_of(data, size), &text);
    buf_clear(&text);
    if (bom_decode(slice_of(data, size), &text)) {
        buf_append_byte(&text, '\0');
        read_words((const char *)text.data);
    }
    buf_free(&text);
    return 0;
}
