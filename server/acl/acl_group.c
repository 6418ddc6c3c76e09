/*
 * acl_group.c - saves, logs and applies the changes of a group's users.
 *
 * The store's row "users" has a log position (8 bytes, little endian), and then the whole table as users_print writes it. The table
 * includes all marks before that position. An empty row means that there is no table.
 */
#include "server/acl/acl_group.h"

#include <endian.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/log.h"
#include "base/words.h"
#include "engine/set/slot/journal.h"
#include "engine/store/store.h"
#include "server/acl/acl_priv.h"
#include "server/conf/config.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/execute.h"

#define USERS_ROW SLICE_LITERAL("users")
#define MARK_PREFIX "cairn-users "

struct acl_group {
    acl_log_mark *log_mark;
    void *log_context;

    /* It is held from the first look at the table until a change is in force. Its holder may read the list of users without a->lock. */
    pthread_mutex_t changing;
    struct buf saved; /* the table in the row; empty if there is none */
    lsn_t saved_position;
    bool save_failed; /* the row may have another table than `saved` */
    bool is_restored; /* the log continues a backup, which may be older than the first table */
};

bool acl_is_shared(const struct acl *a)
{
    return a != NULL && a->group != NULL && !node_is_witness(a->node); /* a node learns that only after its start */
}

static struct slice local_name(const struct acl *a, struct buf *storage)
{
    const char *name = config_string(node_config(a->node), "masteruser", storage);

    return name[0] != '\0' ? slice_str(name) : ACL_DEFAULT_USER;
}

static bool is_local(const struct acl *a, struct slice name)
{
    struct buf storage = {0};
    bool result = slice_equal(name, local_name(a, &storage));

    buf_free(&storage);
    return result;
}

/* ---- One change, under `changing` ---- */

static void print(struct acl *a, const struct users *t, struct buf *out)
{
    pthread_mutex_lock(&a->lock); /* CONFIG SET requirepass replaces the rules of the local user */
    users_print(t, out);
    pthread_mutex_unlock(&a->lock);
}

/* The table after the change. It shares the unchanged users with the present one. The caller frees it, also after an error. */
static enum err table_after(const struct acl *a, struct slice change, struct users *out)
{
    for (size_t i = 0; i < a->users.count; i++)
        TRY(users_add(out, acl_user_ref(a->users.all[i])));
    return users_change(out, change);
}

static enum err keep_local_user(const struct acl *a, struct users *next)
{
    struct buf storage = {0};
    struct acl_user *own = users_find(&a->users, local_name(a, &storage));

    buf_free(&storage);
    if (own == NULL)
        return OK;
    users_remove(next, acl_user_name(own));
    return users_add(next, acl_user_ref(own));
}

static lsn_t log_end(const struct acl *a)
{
    return node_journal(a->node)->tail(node_journal(a->node)->context);
}

/* After a full sync or a rewind, the log can end before the saved position. */
static bool is_saved(const struct acl_group *g, struct slice table, lsn_t position)
{
    return !g->save_failed && slice_equal(table, buf_slice(&g->saved)) && g->saved_position <= position;
}

static enum err save(struct acl *a, struct slice table, lsn_t position)
{
    struct acl_group *g = a->group;
    uint64_t head = htole64(position);
    struct buf row = {0};
    enum err e;

    if (is_saved(g, table, position))
        return OK;
    buf_append(&row, &head, sizeof head);
    buf_append_slice(&row, table);
    e = store_meta_put(node_store(a->node), USERS_ROW, buf_slice(&row));
    buf_free(&row);
    g->save_failed = e != OK;
    TRY(e);
    buf_clear(&g->saved);
    buf_append_slice(&g->saved, table);
    g->saved_position = position;
    return OK;
}

static lsn_t log_change(const struct acl_group *g, struct slice change)
{
    struct buf message = {0}, mark = {0};
    lsn_t end;

    buf_append_str(&message, MARK_PREFIX);
    buf_append_slice(&message, change);
    WORDS(&mark, SLICE_LITERAL("PING"), buf_slice(&message));
    end = g->log_mark(g->log_context, buf_slice(&mark));
    buf_free(&message);
    buf_free(&mark);
    return end;
}

/* Puts a change from the log or the row into force. *differs: the table is not what it was. */
static enum err adopt(struct acl *a, struct slice change, lsn_t position, bool *differs)
{
    struct buf before = {0}, after = {0};
    struct users next = {0};
    enum err e = table_after(a, change, &next);

    if (e == OK)
        e = keep_local_user(a, &next);
    if (e == OK) {
        print(a, &a->users, &before);
        print(a, &next, &after);
        e = save(a, buf_slice(&after), position);
    }
    *differs = e == OK && !slice_equal(buf_slice(&before), buf_slice(&after));
    if (*differs)
        acl_install(a, &next, NULL);
    users_free(&next);
    buf_free(&before);
    buf_free(&after);
    return e;
}

static enum err check_size(size_t table_bytes)
{
    return table_bytes <= ACL_GROUP_BYTES_MAX
               ? OK
               : err_set(ERR_INVALID, "The users of a replica group may have at most %d MB of rules", ACL_GROUP_BYTES_MAX >> 20);
}

/* If the node loses its role after the admission, its term has ended, and the client is closed without a reply. */
static enum err share(struct call *c, const struct users *next, struct slice change, struct slice local)
{
    struct acl *a = node_acl(c->node);
    struct buf table = {0};
    enum err e;

    if (!node_is_replica(c->node) && group_view_own_term(c->node) == 0)
        return reply_error(c, "MASTERDOWN This node is waiting for its group. INFO group says why");
    TRY(call_admit_write(c));
    if (users_find(&a->users, local) != NULL && users_find(next, local) == NULL)
        return err_set(ERR_INVALID, "This would delete the masteruser, with which the nodes of the group log in");
    print(a, next, &table);
    e = table.size > a->group->saved.size ? check_size(table.size) : OK;
    if (e == OK)
        e = save(a, buf_slice(&table), log_end(a));
    if (e == OK)
        call_wait_for(c, log_change(a->group, change));
    buf_free(&table);
    return e;
}

/* The row has the local user too. An old version would return from there when masteruser names another user. */
static enum err save_local(struct acl *a, const struct users *next)
{
    struct buf table = {0};
    enum err e;

    if (a->group->saved.size == 0)
        return OK;
    print(a, next, &table);
    e = save(a, buf_slice(&table), a->group->saved_position);
    buf_free(&table);
    return e;
}

/* ---- Commands ---- */

struct request {
    struct buf change;
    bool is_local; /* it names only the local user */
    size_t removed;
};

/* Translates a command into a change. ERR_INVALID with a text, or ERR_REPLIED. */
typedef enum err request_make(struct acl *a, struct call *c, struct request *out);

static enum err run(struct call *c, struct request *request, request_make *make)
{
    struct acl *a = node_acl(c->node);
    struct users next = {0};
    struct buf storage = {0};
    enum err e;

    if (!c->executor->may_wait && !c->session->in_exec)
        return ERR_COLD;
    pthread_mutex_lock(&a->group->changing);
    e = make(a, c, request);
    if (e == OK)
        e = table_after(a, buf_slice(&request->change), &next);
    if (e == OK)
        e = request->is_local ? save_local(a, &next) : share(c, &next, buf_slice(&request->change), local_name(a, &storage));
    if (e == OK) {
        request->removed = a->users.count > next.count ? a->users.count - next.count : 0;
        acl_install(a, &next, c->session);
    }
    pthread_mutex_unlock(&a->group->changing);
    if (e == OK && request->is_local)
        log_event(LOG_NOTICE, "acl: the user with which nodes log in was changed on this node only. Repeat the change on the others");
    users_free(&next);
    buf_free(&storage);
    buf_free(&request->change);
    return e == ERR_INVALID ? reply_error(c, "ERR %s", err_text()) : e;
}

static enum err make_setuser(struct acl *a, struct call *c, struct request *out)
{
    struct rules *before, *after = NULL;
    enum err e;

    TRY(acl_name_check(c->argv[2]));
    before = acl_find(a, c->argv[2]);
    e = acl_rules_after(before, c->argv + 3, c->argc - 3, acl_channels_default(a), &after);
    if (e == OK)
        acl_line_write(&out->change, c->argv[2], after);
    out->is_local = is_local(a, c->argv[2]);
    rules_unref(before);
    rules_unref(after);
    return e;
}

static enum err make_deluser(struct acl *a, struct call *c, struct request *out)
{
    for (size_t i = 2; i < c->argc; i++)
        if (users_find(&a->users, c->argv[i]) != NULL) /* any other word may not be a valid name */
            users_print_deletion(c->argv[i], &out->change);
    out->is_local = c->argc == 3 && is_local(a, c->argv[2]);
    return OK;
}

static enum err make_load(struct acl *a, struct call *c, struct request *out)
{
    struct users read = {0};

    if (acl_read_file(a, &read, c->scratch) != OK)
        return reply_error(c, "ERR %.*s", (int)c->scratch->size, (const char *)c->scratch->data);
    users_print(&read, &out->change);
    users_free(&read);
    return OK;
}

enum err acl_group_setuser(struct call *c)
{
    TRY(run(c, &(struct request){0}, make_setuser));
    return reply_ok(c);
}

enum err acl_group_deluser(struct call *c)
{
    struct request request = {0};

    TRY(run(c, &request, make_deluser));
    return reply_int(c, (int64_t)request.removed);
}

enum err acl_group_load(struct call *c)
{
    TRY(run(c, &(struct request){0}, make_load));
    return reply_ok(c);
}

static enum err check_requirepass(void *context, struct config *c)
{
    (void)c;
    return !acl_is_shared(context) || is_local(context, ACL_DEFAULT_USER)
               ? OK
               : err_set(ERR_INVALID, "the nodes of this group share the default user: use ACL SETUSER default on the master");
}

/* ---- Replication and recovery ---- */

void acl_group_on_mark(struct acl *a, void *context, acl_log_mark *log_mark)
{
    if (!acl_is_shared(a))
        return;
    a->group->log_mark = log_mark;
    a->group->log_context = context;
}

enum err acl_group_repeat(struct acl *a, bool may_wait, lsn_t *end)
{
    struct buf table = {0};
    enum err e;

    if (!acl_is_shared(a) || node_is_replica(a->node))
        return OK;
    if (may_wait)
        pthread_mutex_lock(&a->group->changing);
    else if (pthread_mutex_trylock(&a->group->changing) != 0)
        return ERR_COLD;
    print(a, &a->users, &table);
    e = may_wait || is_saved(a->group, buf_slice(&table), log_end(a)) ? save(a, buf_slice(&table), log_end(a)) : ERR_COLD;
    if (e == OK)
        *end = log_change(a->group, buf_slice(&table));
    pthread_mutex_unlock(&a->group->changing);
    buf_free(&table);
    return e;
}

void acl_group_print(struct acl *a, struct buf *out)
{
    if (!acl_is_shared(a))
        return;
    buf_append_str(out, MARK_PREFIX);
    pthread_mutex_lock(&a->group->changing);
    print(a, &a->users, out);
    pthread_mutex_unlock(&a->group->changing);
}

static void log_overruled_configuration(void)
{
    log_event(LOG_WARNING,
              "acl: the group's users differ from those in this node's configuration, which are ignored. "
              "Change users with ACL SETUSER, ACL DELUSER or ACL LOAD on the master");
}

enum err acl_group_follow(struct acl *a, struct slice message)
{
    bool is_first, differs;
    enum err e;

    if (!acl_is_shared(a) || !slice_skip(&message, MARK_PREFIX))
        return OK;
    pthread_mutex_lock(&a->group->changing);
    is_first = a->group->saved.size == 0;
    e = adopt(a, message, log_end(a), &differs);
    pthread_mutex_unlock(&a->group->changing);
    if (is_first && differs)
        log_overruled_configuration();
    return e;
}

void acl_group_note_restore(struct acl *a)
{
    if (a->group != NULL)
        a->group->is_restored = true;
}

enum err acl_group_replay(struct node *n, lsn_t position, struct slice mark)
{
    struct acl *a = node_acl(n);
    struct slice message;
    bool differs;
    enum err e = OK;

    if (!acl_is_shared(a) || !slice_skip(&mark, "*2\r\n$4\r\nPING\r\n") || !words_take(&mark, &message) ||
        !slice_skip(&message, MARK_PREFIX))
        return OK;
    pthread_mutex_lock(&a->group->changing);
    if (a->group->saved.size > 0 ? position >= a->group->saved_position : a->group->is_restored)
        e = adopt(a, message, position, &differs);
    pthread_mutex_unlock(&a->group->changing);
    return e == ERR_INVALID ? OK : e; /* the replica has reported a malformed change when it logged the mark */
}

/* ---- The start ---- */

static enum err open_shared(struct acl *a, struct slice row)
{
    struct acl_group *g = a->group = xcalloc(1, sizeof *g);
    struct buf seed = {0};
    struct slice table;
    uint64_t head;
    bool differs;
    enum err e;

    pthread_mutex_init(&g->changing, NULL);
    config_on_change(node_config(a->node), "requirepass", CONFIG_CHECK, check_requirepass, a);
    if (row.size == 0) {
        users_print(&a->users, &seed);
        e = check_size(seed.size);
        buf_free(&seed);
        return e;
    }
    if (row.size <= sizeof head)
        return err_set(ERR_CORRUPT, "the store's row of users has only %zu bytes", row.size);
    memcpy(&head, row.data, sizeof head);
    table = slice_of(row.data + sizeof head, row.size - sizeof head);
    buf_append_slice(&g->saved, table);
    g->saved_position = le64toh(head);
    if ((e = adopt(a, table, g->saved_position, &differs)) != OK)
        return err_context(e, "the group's users");
    if (differs)
        log_overruled_configuration();
    return OK;
}

/* The table would be out of date if this server founded a group later. */
static enum err forget_shared(const struct acl *a)
{
    log_event(LOG_WARNING, "acl: this server is no longer a data node of a group, so its configuration replaces the group's users");
    return store_meta_put(node_store(a->node), USERS_ROW, (struct slice){0});
}

enum err acl_group_open(struct acl *a)
{
    struct store_value row = {0};
    enum err e = store_meta_get(node_store(a->node), USERS_ROW, &row);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (node_is_group(a->node))
        e = open_shared(a, row.bytes);
    else
        e = row.bytes.size > 0 ? forget_shared(a) : OK;
    store_value_free(&row);
    return e;
}

void acl_group_free(struct acl_group *g)
{
    if (g == NULL)
        return;
    pthread_mutex_destroy(&g->changing);
    buf_free(&g->saved);
    free(g);
}
