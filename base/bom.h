/*
 * bom.h - text files that begin with a byte-order mark, as Windows editors and PowerShell write them.
 */
#ifndef CAIRN_BASE_BOM_H
#define CAIRN_BASE_BOM_H

#include "base/buf.h"

/*
 * Appends a file's text to *out, without its byte-order mark. UTF-16 becomes UTF-8; a file without a mark stays as it is. Returns false if
 * the UTF-16 is malformed. *out grows at most once, so no stray copy of a secret is left in freed memory.
 */
bool bom_decode(struct slice file, struct buf *out);

#endif
