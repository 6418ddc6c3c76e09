/*
 * fuzz_s3.c - listings from any service: each name that is reported stands in the page. Low bytes stand for whole tags.
 */
#include "persistence/s3/s3_xml.h"

#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void listed(void *page, const char *name, uint64_t bytes)
{
    (void)bytes;
    check(strstr(page, name) != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const tags[] = {"<Contents><Key>a/", "</Key><Size>", "</Size></Contents>", "<Contents>", "</Contents>", "<Key>"};
    struct buf page = {0};

    for (size_t i = 0; i < size; i++)
        buf_append_slice(&page, data[i] < sizeof tags / sizeof *tags ? slice_str(tags[data[i]]) : slice_of(data + i, 1));
    buf_append_byte(&page, '\0');
    s3_xml_objects((const char *)page.data, "a/", listed, page.data);
    buf_free(&page);
    return 0;
}
