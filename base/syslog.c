/*
 * syslog.c - the levels of the event log as priorities of the system's log.
 */
#include "base/syslog.h"

#include <syslog.h>

static bool is_open; /* Set once */

void syslog_open(const char *ident, int facility)
{
    static const int codes[] = {LOG_USER,   LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3,
                                LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7};

    openlog(ident, LOG_PID | LOG_NDELAY | LOG_NOWAIT, codes[facility]);
    is_open = true;
}

void syslog_put(int level, const char *text)
{
    static const int priorities[] = {LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING};

    if (is_open && level >= 0 && level < 4)
        syslog(priorities[level], "%s", text);
}
