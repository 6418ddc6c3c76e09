/*
 * fuzz_archive_notes.c - any bytes as the notes of an archived run, as its record of the standby, and as a mark of holdings in its log.
 *
 * The checksum is made to fit, or nothing would get past it. What is read can be applied, and prints to a text that is read the same.
 */
#include "base/check.h"
#include "base/hash.h"
#include "persistence/archive_notes.h"
#include "persistence/timeline/inherited.h"
#include "persistence/timeline/standby_record.h"

#include <inttypes.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void standby_record_try(struct slice text)
{
    struct standby_record record, again;
    struct buf printed = {}, reprinted = {};

    if (standby_record_parse(text, &record) != OK)
        return;
    standby_record_format(&record, &printed);
    check(standby_record_parse(buf_slice(&printed), &again) == OK);
    standby_record_format(&again, &reprinted);
    check(again.nodes.count == record.nodes.count && slice_equal(buf_slice(&printed), buf_slice(&reprinted)));
    buf_free(&reprinted);
    standby_record_fini(&again);
    standby_record_fini(&record);
    buf_free(&printed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0}, first = {0}, second = {0};
    struct archive_notes notes, again;
    uint8_t states[SLOTS];
    struct slice served;

    if (inherited_parse_holdings(slice_of(data, size), &(uint64_t){0}, &served))
        check(served.data >= data && served.data + served.size <= data + size);
    buf_append(&text, data, size);
    buf_append_format(&text, "sum %016" PRIx64 "\n", hash_sum(slice_of(data, size)));
    standby_record_try(buf_slice(&text));
    if (archive_notes_parse(buf_slice(&text), &notes) == OK) {
        for (size_t i = 0; i < notes.changes.count; i++)
            archive_change_apply(&notes.changes.all[i], states);
        archive_notes_format(&notes, &first);
        check(archive_notes_parse(buf_slice(&first), &again) == OK);
        archive_notes_format(&again, &second);
        check(slice_equal(buf_slice(&first), buf_slice(&second)));
        archive_notes_free(&again);
        archive_notes_free(&notes);
    }
    buf_free(&text);
    buf_free(&first);
    buf_free(&second);
    return 0;
}
