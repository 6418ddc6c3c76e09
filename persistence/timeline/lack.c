/*
 * lack.c - only the first reason is put into words, because thousands of slots usually share it. A gap replaces an early end as the
 * reason, because waiting does not close it.
 */
#include "persistence/timeline/lack.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void lack_add(struct lacks *l, unsigned slot, enum lack lack, const char *format, ...)
{
    va_list arguments;

    if (slot == LACK_ALL_SLOTS)
        memset(l->of_slot, (int)lack, sizeof l->of_slot);
    else if (l->of_slot[slot] == LACK_NONE)
        l->of_slot[slot] = (uint8_t)lack;
    if (l->first != LACK_NONE && !(lack_is_early_end(l->first) && lack == LACK_GAP && l->of_slot[slot % SLOTS] == LACK_GAP))
        return;
    l->first = lack;
    va_start(arguments, format);
    vsnprintf(l->reason, sizeof l->reason, format, arguments);
    va_end(arguments);
}
