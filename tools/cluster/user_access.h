/*
 * user_access.h - predicts whether ACL rules let one password log in, and run the commands that links and this tool depend on.
 *
 * It accepts any words, because the server decides which rules are valid. It ignores selectors, which can only allow more.
 */
#ifndef CAIRN_TOOLS_CLUSTER_USER_ACCESS_H
#define CAIRN_TOOLS_CLUSTER_USER_ACCESS_H

#include "base/slice.h"

enum { USER_ACCESS_HASH_SIZE = 65 };

enum user_duty { USER_REPLICATES = 1, USER_SERVES_CLUSTER = 2, USER_SERVES_GROUP = 4, USER_ADMINISTERS = 8 };

struct user_access {
    char hash[USER_ACCESS_HASH_SIZE]; /* of the password in question */
    bool is_on, needs_no_password, has_password, in_selector;
    uint32_t allowed; /* a bit for each command that has a duty */
};

/* A new user, who may do nothing. */
struct user_access user_access_new(struct slice password);

/* The same for the password that a rule adds or removes. */
struct user_access user_access_for_rule(struct slice rule);
bool user_access_is_password_rule(struct slice rule);

void user_access_apply(struct user_access *u, struct slice rule);
void user_access_apply_line(struct user_access *u, struct slice rules); /* separated by spaces, as in ACL LIST */

static inline bool user_access_logs_in(const struct user_access *u)
{
    return u->is_on && (u->needs_no_password || u->has_password);
}

/* The name of a command of these duties that only `before` allows, or NULL. */
const char *user_access_lost_command(const struct user_access *before, const struct user_access *after, unsigned duties);

#endif
