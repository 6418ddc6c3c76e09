/*
 * fuzz_slot_command.c - commands about slot migrations in the stream of Redis or Valkey: one command a line, with words that end at commas.
 */
#include "server/replication/state/slot_imports.h"

#include "base/check.h"

enum { WORDS_MAX = 32 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void follow(struct slot_imports *imports, const struct slice *words, size_t count)
{
    uint8_t listed[SLOTS / 8];
    struct slot_command c;

    if (slot_command_is(words, count))
        slot_command_parse(words, count, &c);
    else
        slot_command_of_aux(words[0], words[count - 1], &c);
    if (slot_imports_apply(imports, &c) != OK)
        return;
    check(c.action != SLOT_MALFORMED);
    slot_imports_slots(imports, listed);
    for (size_t i = 0; i < sizeof listed; i++) {
        check(c.action != SLOT_IMPORT_RUNS || (listed[i] & c.slots[i]) == c.slots[i]);
        check(c.action != SLOT_IMPORT_DONE || (listed[i] & c.slots[i]) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slot_imports imports = {0};
    struct slice words[WORDS_MAX];
    size_t count = 0, from = 0;

    for (size_t i = 0; i < size; i++) {
        if (data[i] != ',' && data[i] != '\n')
            continue;
        words[count++] = slice_of(data + from, i - from);
        from = i + 1;
        if (data[i] == '\n' || count == WORDS_MAX) {
            follow(&imports, words, count);
            count = 0;
        }
    }
    slot_imports_fini(&imports);
    return 0;
}
