/*
 * acl.h - the users of this node: who they are, what they may do, and what they were refused.
 *
 * Threads: every function from any thread; a session's user is changed by the thread that has the session. The lock inside is
 * described in server/README.md.
 */
#ifndef CAIRN_SERVER_ACL_ACL_H
#define CAIRN_SERVER_ACL_ACL_H

#include "base/buf.h"
#include "base/err.h"
#include "server/acl/rules.h"

struct acl;
struct acl_user;
struct config;
struct node;
struct session;
struct denials;

enum { ACL_NAME_BYTES_MAX = 1024, ACL_USERS_MAX = 100000, ACL_FILE_BYTES_MAX = 64 << 20 };

/*
 * Takes the users from the settings (requirepass, user) or from aclfile, and hooks itself into the node: permissions,
 * authentication, figures for INFO. ERR_INVALID with a text: the settings or the file have a mistake; the server must not start.
 */
enum err acl_open(struct node *n, struct acl **out) WARN_UNUSED;
/* Reads the users in the same way, with the same errors, and keeps nothing. */
enum err acl_check_settings(struct config *c) WARN_UNUSED;
void acl_free(struct acl *a); /* no session is left; accepts NULL */

/* ---- Changing ---- */

/*
 * ACL SETUSER: all words or none. ERR_INVALID with a text that has no code: the name is none, a rule is wrong. Subscribers
 * who may no longer listen are closed, that of `caller` (may be NULL) behind the reply; so are replicas and monitors without the right.
 */
enum err acl_set(struct acl *a, struct slice name, const struct slice *words, size_t count, struct session *caller) WARN_UNUSED;

/* Connections of the user are closed; that of `caller` (may be NULL) behind the reply. ERR_NOT_FOUND: no such user. */
enum err acl_delete(struct acl *a, struct slice name, struct session *caller) WARN_UNUSED;

/* ACL LOAD: the file's users take the place of all. ERR_INVALID: why has what is wrong with it, in one line; nothing was changed. */
enum err acl_load(struct acl *a, struct session *caller, struct buf *why) WARN_UNUSED;
enum err acl_save(struct acl *a) WARN_UNUSED;
bool acl_has_file(const struct acl *a);

/* ---- Looking ---- */

/* A reference; NULL: no such user. */
struct rules *acl_find(struct acl *a, struct slice name);
/* In the order of their bytes, under the lock: be quick. */
typedef void acl_each_user(void *context, struct slice name, const struct rules *r);
void acl_each(struct acl *a, acl_each_user *each, void *context);

/* The name of the session's user; valid until it logs in again. */
struct slice acl_name(const struct session *s);

/* ---- Asking for a session, beside what the node's hook asks for every command; a may be NULL: everything is allowed ---- */

bool acl_allows(struct acl *a, struct session *s, const struct command *command, const struct slice *argv, size_t argc);
bool acl_reads_all_keys(struct acl *a, struct session *s, const struct command *command, const struct slice *argv, size_t argc);

/* What users were refused: ACL LOG. */
struct denials *acl_denials(struct acl *a);
/* A login was refused; word: the command as the client wrote it. */
void acl_login_denied(struct acl *a, const struct session *s, struct slice word, struct slice name);

/*
 * Called after every change of rules that do not allow all channels, with the lock held, which sessions need to change their
 * user: acl_session_has tells whose they are.
 */
typedef void acl_rules_changed(void *context, const struct acl_user *user, const struct rules *before, const struct rules *now,
                               struct session *caller);
void acl_on_change(struct acl *a, acl_rules_changed *fn, void *context); /* one; before commands run */
bool acl_session_has(const struct session *s, const struct acl_user *user);

#endif
