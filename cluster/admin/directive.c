/*
 * directive.c - the patterns of the secret, the local and the regional directives.
 */
#include "cluster/admin/directive.h"

#include "base/glob.h"

static bool matches(struct slice name, const char *patterns)
{
    for (struct slice rest = slice_str(patterns); rest.size > 0;)
        if (glob_match(slice_take(&rest, ' '), name, true))
            return true;
    return false;
}

bool directive_is_secret(struct slice name)
{
    return matches(name, "requirepass *-pass *password *auth *-token *secret* masteruser primaryuser *-repair-user user rename-command");
}

bool directive_is_local(struct slice name)
{
    return matches(name,
                   "port *-port bind *-bind bind-source-addr unixsocket *-announce-* availability-zone region syslog-ident *cpulist "
                   "dir *-dir aclfile pidfile logfile dbfilename cluster-config-file tls-*-file tls-*-pass import replicaof slaveof");
}

bool directive_is_regional(struct slice name)
{
    return matches(name, "archive-* cluster-seeds sync-min-copies");
}
