/*
 * config_priv.h - the settings from inside, for the files of this room.
 */
#ifndef CAIRN_SERVER_CONF_CONFIG_PRIV_H
#define CAIRN_SERVER_CONF_CONFIG_PRIV_H

#include "server/conf/config.h"

#include <pthread.h>
#include <stdatomic.h>

struct value {
    struct buf text; /* Under lock: canonical */
    struct buf included; /* Set once: of an OPTION_MANY option, the lines of `text` that came from included files */
    atomic_int_fast64_t number;
    atomic_bool set; /* by a file, the command line or CONFIG SET */
    atomic_uint live_sets; /* by CONFIG SET */
    bool is_argument; /* Set once: the command line has a value for it */
    bool is_module_argument; /* Set once: a loadmodule line has a value for it, which only a line of its own overrides */
    bool has_other_default; /* Under change: the default in the table does not apply (group_directives.c) */
    bool differs; /* Under change: the last config_set of this option gave it another value */
    atomic_bool changed; /* after the files were read: by the command line, or while the server runs */
};

struct listener {
    size_t option;
    enum config_stage stage;
    config_changed *fn;
    void *context;
    struct listener *next;
};

struct config {
    pthread_mutex_t change; /* one config_set or config_rewrite at a time; before lock */
    pthread_mutex_t lock;
    struct listener *listeners; /* Set once */
    size_t lines_option;        /* Set once, as the next two: config_on_rewrite */
    config_lines *lines;        /* NULL: none */
    void *lines_context;
    char *file;                 /* Set once: absolute, or NULL */
    char *named;                /* Set once: the same without following symbolic links */
    int depth;                  /* While loading: of the include that is being read */
    struct buf notes;           /* While loading: lines for the log, which is not open yet */
    unsigned noted_modules;     /* While loading: a bit for each module whose settings have a note (modules.c) */
    int64_t bus_port_offset, bus_port; /* While loading: TOML's; the port that it gave. 0: not said */
    bool tls_enabled, tls_disabled; /* While loading: what TOML said; both false: nothing */
    struct value values[];      /* by option */
};

size_t config_index(const char *name);

/* Checks the words and appends their canonical text. old: see option_shape. ERR_INVALID with the reason. */
enum err value_take(const struct option *o, struct slice old, char *const *words, size_t count, struct buf *text,
                    int64_t *number) WARN_UNUSED;
/* The same for a value in one piece, as CONFIG SET and the table's defaults have it. */
enum err value_parse(const struct option *o, struct slice old, struct slice value, struct buf *text,
                     int64_t *number) WARN_UNUSED;
void value_store(struct config *c, size_t option, struct slice text, int64_t number);

/* Something to be logged when the log is open. */
void config_note(struct config *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

bool config_is_default(struct config *c, size_t option);
/* Logs it if it is set to what has no effect. */
void config_report_idle(struct config *c, size_t option);

/* The bytes of a settings file as text (text.h). ERR_INVALID: the message that ends a start. */
enum err config_text_of(struct config *c, const char *name, struct slice bytes, struct buf *out) WARN_UNUSED;

/* The second word of a line that config_split takes, for OPTION_BYTES: its words end at a zero byte. */
void config_second_word(struct slice line, struct buf *out);

/* A line of a redis.conf without a comment behind its value. */
struct slice config_line(struct slice line);

/* One file of either dialect; all that match a pattern, which may be none. depth: of includes. */
enum err config_read_path(struct config *c, const char *path, int depth) WARN_UNUSED;
enum err config_include(struct config *c, const char *pattern, int depth) WARN_UNUSED;

/* The message that ends a start: where, the line, and why (err_text). */
enum err config_fatal(const char *where, struct slice line);

#endif
