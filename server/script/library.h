/*
 * library.h - function libraries: what FUNCTION and FCALL do, and what copies of the data take along.
 *
 * Libraries are no keys. They lie in the store, in a row of their own, and go to replicas as commands in the stream.
 */
#ifndef CAIRN_SERVER_SCRIPT_LIBRARY_H
#define CAIRN_SERVER_SCRIPT_LIBRARY_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct call;
struct node;
struct library_set;
struct store;

enum { LIBRARY_BYTES_MAX = 64 << 20, LIBRARIES_MAX = 10000 }; /* of one library's text; of libraries */

/* ---- Commands ---- */

enum err function_call(struct call *c, bool read_only);                        /* FCALL, FCALL_RO */
enum err function_load(struct call *c, struct slice code, bool replace);       /* FUNCTION LOAD */
enum err function_delete(struct call *c, struct slice library);
enum err function_flush(struct call *c);
enum err function_list(struct call *c, struct slice pattern, bool with_code);  /* pattern.data NULL: all */
enum err function_dump(struct call *c);
enum restore_policy { RESTORE_APPEND, RESTORE_REPLACE, RESTORE_FLUSH };
enum err function_restore(struct call *c, struct slice payload, enum restore_policy policy);
void function_counts(struct node *n, size_t *libraries, size_t *functions);

/* ---- Copies of all data ---- */

/* All libraries of now; any thread. */
struct library_set *libraries_ref(struct node *n);
void libraries_unref(struct library_set *set); /* accepts NULL */
/* For rdb_save_options.function, with the set as context. */
enum err libraries_source(void *set, size_t index, struct slice *source);

/* A copy arrives: the text of each library is added to `list` (empty at first); then they take the place of all that were there. */
void libraries_collect(struct buf *list, struct slice source);
enum err libraries_replace(struct node *n, struct buf *list) WARN_UNUSED;

/* Appends the list that libraries_collect would make of the set. */
void libraries_list(const struct library_set *set, struct buf *out);

/*
 * The steps of libraries_replace for a full sync, in this order. The last two follow the decision of the stage, and a start that finds that
 * decision calls libraries_commit_stage. Staging NULL keeps the present libraries.
 */
enum err libraries_compile(struct node *n, struct buf *list, struct library_set **out) WARN_UNUSED;
enum err libraries_stage(struct node *n, const struct library_set *set) WARN_UNUSED;
enum err libraries_commit_stage(struct store *store) WARN_UNUSED;
void libraries_adopt(struct node *n, struct library_set *take_set, bool confirmed);

/* Compiles what libraries_stage has saved. *out stays untouched if the present libraries are to be kept. */
enum err libraries_recall_stage(struct node *n, struct library_set **out) WARN_UNUSED;

/* Whether a crash may have kept the last change out of the log. A master logs it again, and a replica needs a full sync. */
bool libraries_are_unconfirmed(struct node *n);

/* Puts all libraries into the stream: to a replica whose copy went without them. On a primary, after the copy's position. */
void libraries_announce(struct node *n);

/* Reads them from the store. Before the first command. */
enum err libraries_open(struct node *n) WARN_UNUSED;
/* Tells replicas of a change that a crash may have kept from them. */
void libraries_tick(void *node, msec_t now_ms);

#endif
