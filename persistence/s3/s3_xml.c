/*
 * s3_xml.c - finds elements by their tags alone.
 */
#include "persistence/s3/s3_xml.h"

#include <stdio.h>
#include <stdlib.h>

enum { ENTRY_BYTES_MAX = 16 << 10 }; /* a name has up to 1024 bytes, each of which may be written as an entity */

bool s3_xml_element(const char **at, const char *tag, char *out, size_t room)
{
    char open[64], close[64];
    const char *from, *to;

    snprintf(open, sizeof open, "<%s>", tag);
    snprintf(close, sizeof close, "</%s>", tag);
    from = strstr(*at, open);
    to = from != NULL ? strstr(from, close) : NULL;
    if (to == NULL || (size_t)(to - from) - strlen(open) >= room)
        return false;
    from += strlen(open);
    memcpy(out, from, (size_t)(to - from));
    out[to - from] = '\0';
    *at = to + strlen(close);
    return true;
}

void s3_xml_objects(const char *page, const char *prefix, s3_each *each, void *context)
{
    char entry[ENTRY_BYTES_MAX], name[ENTRY_BYTES_MAX], size[32];

    while (s3_xml_element(&page, "Contents", entry, sizeof entry)) {
        const char *name_at = entry, *size_at = entry;

        if (s3_xml_element(&name_at, "Key", name, sizeof name) && s3_xml_element(&size_at, "Size", size, sizeof size) &&
            strncmp(name, prefix, strlen(prefix)) == 0)
            each(context, name + strlen(prefix), strtoull(size, NULL, 10));
    }
}
