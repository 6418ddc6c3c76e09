/*
 * lockout.h - refuses a change after which the nodes could not log in to each other, or the tool could not finish its work.
 */
#ifndef CAIRN_TOOLS_CLUSTER_LOCKOUT_H
#define CAIRN_TOOLS_CLUSTER_LOCKOUT_H

#include "tools/cluster/settings.h"
#include "tools/cluster/user_access.h"

struct user_edit {
    struct slice name;
    bool deletes;
    struct slice *rules;
    size_t rule_count;
};

/* The logins that nodes use: masteruser with masterauth, and cluster-repair-user with cluster-repair-auth. */
enum node_login { LOGIN_LINK, LOGIN_REPAIR, NODE_LOGINS };

struct login_change {
    const struct user_edit *edits; /* on every node */
    size_t edit_count;
    const char *users[NODE_LOGINS], *passwords[NODE_LOGINS]; /* NULL if they stay */
};

/* Records the value and returns true if the directive is a part of one of those logins. */
bool lockout_note_directive(struct login_change *change, struct setting directive);

/* Call this before connecting. An interrupted run may have replaced the tool's own password on some nodes already. */
void lockout_learn_passwords(struct session *s, const struct user_edit *edit);

/* What does not work now is no reason to refuse, so that it can be repaired step by step. */
enum err lockout_check(const struct session *s, const struct settings *all, const struct login_change *change) WARN_UNUSED;

/* An empty name stands for the default user. */
static inline struct slice lockout_user_or_default(struct slice name)
{
    return name.size > 0 ? name : SLICE_LITERAL("default");
}

#endif
