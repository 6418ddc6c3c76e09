/*
 * s3_xml.h - elements of the service's answers, which are outside bytes with a terminator. Entities stay as they are: the names that
 * Cairn writes need none.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_XML_H
#define CAIRN_PERSISTENCE_S3_S3_XML_H

#include "persistence/s3/s3.h"

/* The text of the next <tag> from *at on, which moves past it. False: there is none, or it does not fit. */
bool s3_xml_element(const char **at, const char *tag, char *out, size_t room);

/* The objects on a page of a listing whose names begin with `prefix`, without it. */
void s3_xml_objects(const char *page, const char *prefix, s3_each *each, void *context);

#endif
