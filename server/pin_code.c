/*
 * pin_code.c - locks the read-only segments of the program, then those of its libraries.
 */
#include "server/pin_code.h"

#include <link.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static int pin_segments(struct dl_phdr_info *file, size_t size, void *context)
{
    const unsigned *flags = context;

    (void)size;
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &file->dlpi_phdr[i];

        if (segment->p_type == PT_LOAD && segment->p_flags == *flags) /* the loader gives addresses as numbers */
            (void)syscall(SYS_mlock2, file->dlpi_addr + segment->p_vaddr, segment->p_memsz, MLOCK_ONFAULT);
    }
    return 0;
}

void pin_code(void)
{
    /* Code first: the usual limit of 8 MB is too small for everything. */
    dl_iterate_phdr(pin_segments, &(unsigned){PF_R | PF_X});
    dl_iterate_phdr(pin_segments, &(unsigned){PF_R});
}
