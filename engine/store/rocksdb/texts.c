/*
 * texts.c - see texts.h.
 */
#include "engine/store/rocksdb/texts.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static const struct wording {
    const char *words;
    bool is_anywhere; /* otherwise the error begins with them */
} wordings[] = {
    [CAUSE_INCOMPLETE] = {TEXTS_INCOMPLETE, false},
    [CAUSE_ABORTED] = {"Operation aborted", false},
    [CAUSE_INVALID] = {"Invalid argument", false},
    [CAUSE_CORRUPTION] = {"Corruption", false},
    [CAUSE_IO] = {"IO error", false},
    [CAUSE_FAILED_READ] = {"IO error: read ", false}, /* TableFile::Read in file_system_rocksdb.cc */
    [CAUSE_NO_SPACE] = {"No space left", true},
    [CAUSE_NEEDS_FLUSH] = {"External file requires flush", true},
};

bool texts_has_cause(const char *error, enum texts_cause cause)
{
    const struct wording *w = &wordings[cause];

    return w->is_anywhere ? strstr(error, w->words) != NULL : strncmp(error, w->words, strlen(w->words)) == 0;
}

uint64_t texts_file_number(const char *text)
{
    for (const char *end = strstr(text, ".sst"); end != NULL; end = strstr(end + 1, ".sst")) {
        const char *at = end;

        while (at > text && isdigit((unsigned char)at[-1]))
            at--;
        if (at < end && (at == text || at[-1] == '/') && end[4] != '/')
            return strtoull(at, NULL, 10);
    }
    return 0;
}

/* "block checksum mismatch: ... in PATH offset N size M" */
bool texts_damaged_block(const char *error, uint64_t *offset, size_t *size)
{
    const char *at = strstr(error, ".sst offset ");
    char *end;

    if (at == NULL || strstr(error, "block checksum mismatch") == NULL)
        return false;
    *offset = strtoull(at + strlen(".sst offset "), &end, 10);
    *size = strncmp(end, " size ", 6) == 0 ? strtoull(end + 6, NULL, 10) : 0;
    return *size > 0;
}

static uint64_t number_after(const char *text, const char *name)
{
    const char *at = text != NULL ? strstr(text, name) : NULL;

    return at != NULL ? strtoull(at + strlen(name), NULL, 10) : 0;
}

struct texts_totals texts_totals(const char *property)
{
    return (struct texts_totals){.entries = number_after(property, "# entries="),
                                 .deletions = number_after(property, "# deletions="),
                                 .raw_bytes = number_after(property, "raw key size=") + number_after(property, "raw value size=")};
}
