/*
 * health.c - the names of the causes. INFO, metrics and the log show them, so they never change.
 */
#include "cluster/model/health.h"

#include "base/check.h"

#include <stdio.h>

const char *health_cause_name(unsigned index)
{
    static const char *const names[HEALTH_CAUSE_COUNT] = {
        "log_stalled", "store_stalled", "workers_stalled", "disk_full", "damaged", "crashing", "isolated", "port_blocked",
    };

    check(index < HEALTH_CAUSE_COUNT);
    return names[index];
}

const char *health_causes_text(unsigned causes, char out[HEALTH_TEXT_SIZE])
{
    size_t size = 0;

    snprintf(out, HEALTH_TEXT_SIZE, "%s", causes == 0 ? "ok" : "unknown");
    for (unsigned i = 0; i < HEALTH_CAUSE_COUNT; i++)
        if ((causes >> i & 1) != 0)
            size += (size_t)snprintf(out + size, HEALTH_TEXT_SIZE - size, "%s%s", size > 0 ? "," : "", health_cause_name(i));
    return out;
}
