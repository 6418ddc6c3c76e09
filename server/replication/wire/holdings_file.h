/*
 * holdings_file.h - the text of the file `holdings`, and of the mark that carries holdings in the log (tests/fuzz/fuzz_holdings.c).
 *
 *     cairn-holdings 1
 *     copy-id log-generation replid position holdings   the last mark before that position of the log
 *     prepared-id is-rewind replid position holdings    the copy on the stage; an empty line if there is none
 *     partner ...
 *     XXH3 of the lines above
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_HOLDINGS_FILE_H
#define CAIRN_SERVER_REPLICATION_WIRE_HOLDINGS_FILE_H

#include "cluster/region/release.h"
#include "persistence/history.h"

#define HOLDINGS_FILE "holdings"
#define HOLDINGS_CAPA "cairn-holdings"
#define HOLDINGS_MARK "cairn-holds " /* PING "cairn-holds holdings" */
#define HOLDINGS_LINE "$HOLDINGS:"   /* after +FULLRESYNC: this, a length, CRLF, and the holdings of the copy */

enum { HOLDINGS_FILE_BYTES_MAX = 2 * HOLDINGS_TEXT_MAX + 21 * RELEASE_PARTNERS_MAX + 512 };

struct holdings_at {
    char replid[HISTORY_ID_BYTES + 1];
    lsn_t position;
    struct holdings holdings;
};

/* A full sync or a rewind that is complete on the stage. */
struct staged_copy {
    struct holdings_at at; /* there is no copy if the replid is empty */
    uint64_t prepared_id;  /* not 0: the stage is durable, and other nodes may rely on it */
    bool is_rewind;
};

struct holdings_file {
    uint64_t copy_id;        /* of the control file; it changes when synced writes may have been lost */
    uint64_t log_generation; /* it changes when the staged copy takes the place of the data */
    struct holdings_at base;
    struct staged_copy staged;
    struct release_partners partners;
};

void holdings_file_print(const struct holdings_file *f, struct buf *out);

/* Reads outside bytes. False if they are damaged; then *out holds nothing of use. */
bool holdings_file_parse(struct slice text, struct holdings_file *out) WARN_UNUSED;

/* Appends the mark as a RESP command. */
void holdings_mark_print(const struct holdings *h, struct buf *out);

/* False if the RESP command is not such a mark. Otherwise *text is the text of its holdings, which has not been checked. */
bool holdings_mark_find(struct slice command, struct slice *text);

#endif
