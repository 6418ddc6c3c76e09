/*
 * fuzz_control.c - the input is read as a block of the control file with a correct checksum, and as each state file of older versions.
 */
#include "base/check.h"
#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "persistence/control_legacy.h"
#include "tests/unit/persistence/fake_vfs.h"

#include <stdio.h>

enum { SUM_BYTES = 21 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_can_be_saved(const struct control_state *state)
{
    uint8_t block[CONTROL_BLOCK_BYTES];
    struct control_state back;
    uint64_t sequence;

    control_state_encode(state, 1, block);
    check(control_state_decode(slice_of(block, sizeof block), &back, &sequence) == OK);
    check(back.copy_id == state->copy_id && back.needs_slot_ledger == state->needs_slot_ledger);
}

static void try_block(struct slice text)
{
    char block[CONTROL_BLOCK_BYTES] = "";
    const size_t room = sizeof block - SUM_BYTES;
    struct control_state state;
    uint64_t sequence;

    memcpy(block + SUM_BYTES, text.data, text.size < room ? text.size : room);
    snprintf(block, SUM_BYTES, "sum %016llx", (unsigned long long)hash_sum(slice_of(block + SUM_BYTES, room)));
    block[SUM_BYTES - 1] = '\n';
    if (control_state_decode(slice_of(block, sizeof block), &state, &sequence) == OK)
        check_can_be_saved(&state);
}

static void try_old_files(struct slice text)
{
    static const char *const names[] = {"replica", "refused-master", "unapplied", "log/copy-id", "log/lost-end", "log/home"};
    struct fake *disk = fake_new(1);
    struct control_state state;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        check(atomic_file_write(&disk->vfs, "d", names[i], text) == OK);
    check(control_legacy_read(&disk->vfs, "d/log", "0123456789abcdef0123456789abcdef01234567", &state) == OK);
    check_can_be_saved(&state);
    fake_free(disk);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        try_block(slice_of(data, size));
        try_old_files(slice_of(data, size));
    }
    return 0;
}
