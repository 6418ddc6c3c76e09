/* scratch.c - see scratch.h. */
#include "tools/scratch.h"

#include "base/machine.h"
#include "base/spool.h"
#include "base/spool_block.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BUDGET_BYTES = 32 << 20 };

const char *scratch_folder(void)
{
    const char *of_user = getenv("TMPDIR");

    return of_user != NULL && of_user[0] != '\0' ? of_user : P_tmpdir;
}

int scratch_run(int argc, char **argv, int (*run)(int argc, char **argv))
{
    int status;

    if (access(scratch_folder(), W_OK) != 0 || spool_open(scratch_folder()) != OK)
        return run(argc, argv);
    spool_set_budget(BUDGET_BYTES);
    spool_block_set_limit(machine_here().memory_bytes / 2);
    status = run(argc, argv);
    spool_close();
    return status;
}
