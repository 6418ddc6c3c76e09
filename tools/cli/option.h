/*
 * option.h - reads a command line by tables of options, and prints the help from the same tables.
 */
#ifndef CAIRN_TOOLS_CLI_OPTION_H
#define CAIRN_TOOLS_CLI_OPTION_H

#include "base/err.h"
#include "base/slice.h"

/* The type of the variable that a row points to. */
enum option_kind {
    OPTION_FLAG,    /* bool */
    OPTION_TEXT,    /* const char * */
    OPTION_LIST,    /* struct option_list; the option may be repeated */
    OPTION_NUMBER,  /* long, not negative */
    OPTION_SECONDS, /* msec_t, from a number of seconds that may have a fraction */
    OPTION_BYTES,   /* uint64_t: 100, 100kb, 10mb, 1gb */
    OPTION_URL,     /* struct link_options: redis://... */
};

/* The items are borrowed from the command line. The owner frees the array. */
struct option_list {
    const char **items;
    size_t count;
};

struct option_row {
    const char *name;  /* "--port" */
    const char *alias; /* "-p", or NULL */
    enum option_kind kind;
    void *value;
    const char *word; /* what the help calls the value, or NULL */
    const char *help;
};

struct option_table {
    const struct option_row *rows;
    size_t count;
    bool may_abbreviate; /* a unique prefix stands for a name, and a value may be attached to an alias, as in "-p6379" */
};

struct option_parser {
    const struct option_table *tables;
    size_t table_count;
    char **rest;        /* the words that have not been read, up to a NULL */
    bool guards_values; /* a word that looks like an option is never taken as the value of the option before it */
    bool takes_dashes;  /* a word with a single dash, such as "-1" or "-@all", is an argument unless it is an alias */
    bool options_ended; /* "--" has been read */
};

/* One of `row` and `argument` is set, or neither at the end of the command line. */
struct option_item {
    const struct option_row *row;
    const struct option_table *table; /* of the row */
    const char *argument;
};

/* Reads the next argument or option, and stores the value of an option. It returns ERR_SYNTAX with a text for a usage error. */
enum err option_next(struct option_parser *p, struct option_item *out) WARN_UNUSED;

void option_list_add(struct option_list *list, const char *item);
void option_print_help(const struct option_table *table);

/* Reads a size with the units of a configuration file. */
bool option_parse_bytes(const char *text, uint64_t *out);

#endif
