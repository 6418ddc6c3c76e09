/*
 * acl_priv.h - the table of users from inside, for the files of this folder.
 */
#ifndef CAIRN_SERVER_ACL_ACL_PRIV_H
#define CAIRN_SERVER_ACL_ACL_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "server/acl/acl.h"

struct acl_user {
    atomic_bool everything;        /* sessions look at it before each command: session.may_all */
    atomic_int references;         /* the table's, and one for each session */
    _Atomic(struct rules *) rules; /* owned; replaced under the lock */
    size_t name_size;
    char name[];                   /* terminated */
};

struct users { /* by name */
    struct acl_user **all;
    size_t count, capacity;
};

struct acl {
    struct node *node;
    struct denials *denials;
    struct acl_group *group; /* NULL unless this is a data node of a replica group */
    char *file;              /* aclfile; relative to the data folder, where the process runs; NULL: none */
    acl_rules_changed *changed;
    void *changed_context;
    pthread_mutex_t saving;  /* one ACL SAVE writes the file at a time; taken before lock */
    pthread_mutex_t lock;    /* guards the table, the users' rules, and which session has which user */
    struct users users; /* `default` is always there */
};

#define ACL_DEFAULT_USER SLICE_LITERAL("default")

static inline struct slice acl_user_name(const struct acl_user *u)
{
    return slice_of(u->name, u->name_size);
}

/* ---- users.c; nothing here takes a lock ---- */
struct acl_user *acl_user_new(struct slice name, struct rules *take_rules);
struct acl_user *acl_user_ref(struct acl_user *u);
void acl_user_unref(struct acl_user *u); /* accepts NULL */
struct acl_user *users_find(const struct users *t, struct slice name);   /* or NULL */
struct acl_user **users_place(const struct users *t, struct slice name); /* until the table changes; or NULL */
/* ERR_EXISTS; ERR_INVALID with a text: too many. */
enum err users_add(struct users *t, struct acl_user *take_u) WARN_UNUSED;
void users_remove(struct users *t, struct slice name);
void users_free(struct users *t);
/* ERR_INVALID with a text. */
enum err acl_name_check(struct slice name) WARN_UNUSED;

/* ---- users_change.c; nothing here takes a lock ---- */
void users_print(const struct users *t, struct buf *out); /* appends the change that makes any table equal to t */
void users_print_deletion(struct slice name, struct buf *out);
/* ERR_INVALID with a text: the change is malformed, and a part of it may have been applied. */
enum err users_change(struct users *t, struct slice change) WARN_UNUSED;

/* ---- acl_group.c ---- */

/* Replaces the users of the configuration by those of the group, if the store has them. */
enum err acl_group_open(struct acl *a) WARN_UNUSED;
void acl_group_free(struct acl_group *g); /* accepts NULL */

/* ---- acl_file.c ---- */

/* Returns the number of words, which are borrowed from the line. The caller frees the array. */
size_t acl_line_split(struct slice line, struct slice **words);
/* Appends "user NAME RULE ..." and a line feed to the struct buf in `context`. */
void acl_line_write(void *context, struct slice name, const struct rules *r);

/* The users of such a file's text. ERR_INVALID: why has all that is wrong, with the file's name and the lines. */
enum err acl_file_parse(const char *name, struct slice text, bool all_channels, struct users *out, struct buf *why) WARN_UNUSED;
/* What the file says now. */
enum err acl_file_read(const char *file, bool all_channels, struct users *out, struct buf *why) WARN_UNUSED;

/* The users' own settings: the lines of `user`. */
enum err acl_settings_read(struct config *c, bool all_channels, struct users *out) WARN_UNUSED;
/*
 * Lines for CONFIG REWRITE, without the users of included files. standard: the default user's rules without a line. ERR_INVALID: an
 * included user has been changed or deleted. The lines are complete even then.
 */
enum err acl_settings_write(struct acl *a, const struct rules *standard, struct slice included, struct buf *out) WARN_UNUSED;

/* ---- acl.c ---- */

bool acl_channels_default(const struct acl *a);
/* New rules: the words of ACL SETUSER applied to `before`, or to a new user if that is NULL. ERR_INVALID with the text for the client. */
enum err acl_rules_after(const struct rules *before, const struct slice *words, size_t count, bool all_channels,
                         struct rules **out) WARN_UNUSED;
/* The users that ACL LOAD would give. ERR_INVALID: why has the reason. */
enum err acl_read_file(struct acl *a, struct users *out, struct buf *why) WARN_UNUSED;
/* Makes `now` the table and empties it. Users that stay keep their connections. */
void acl_install(struct acl *a, struct users *now, struct session *caller);

#endif
