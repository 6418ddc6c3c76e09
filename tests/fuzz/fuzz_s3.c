/*
 * fuzz_s3.c - whatever the S3 client reads: XML responses, the shared AWS files, credentials from any source, and times.
 *
 * Low bytes stand for whole words, so that the fuzzer gets past the syntax.
 */
#include "base/check.h"
#include "base/timestamp.h"
#include "persistence/s3/s3_credentials.h"
#include "persistence/s3/s3_profile.h"
#include "persistence/s3/s3_xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_response(struct slice text)
{
    struct s3_document d, cut;
    size_t end = text.size;

    if (s3_xml_parse(text, &d) != OK)
        return;
    if (s3_xml_check_objects(&d) == OK) {
        check(!s3_xml_is_truncated(&d) || d.top.field[S3_NEXT_CONTINUATION_TOKEN] != NULL);
        for (size_t i = 0; i < d.count; i++)
            check(d.entries[i].field[S3_KEY] != NULL && d.entries[i].field[S3_SIZE] != NULL);
    }
    if (s3_xml_check_uploads(&d) == OK)
        for (size_t i = 0; i < d.count; i++)
            check(d.entries[i].field[S3_UPLOAD_ID] != NULL);
    while (end > 0 && text.data[end - 1] != '>')
        end--;
    check(end > 0);
    if (s3_xml_parse(slice_of(text.data, end - 1), &cut) == OK) { /* only if nothing of the root element was cut off */
        check(cut.count == d.count);
        s3_document_free(&cut);
    }
    s3_document_free(&d);
}

static void read_profile(struct slice text)
{
    struct s3_section section = {.found = false};

    if (s3_section_parse(text, "profile", "a", &section) == OK) {
        const char *value = s3_section_get(&section, "s3.addressing_style");

        check(value == NULL || (section.found && strpbrk(value, "\r\n") == NULL));
    }
    buf_free(&section.pairs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const words[] = {
        "<R><IsTruncated>false</IsTruncated>", "</R>", "<Contents><Key>a", "</Key><Size>1</Size></Contents>",
        "<Upload><Key>a</Key><UploadId>b</UploadId><Initiated>", "</Initiated></Upload>", "2026-12-31T23:59:59",
        "[profile a]\ns3 =\n addressing_style = ", "{\"Version\":1,\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Expiration\":\"",
    };
    struct buf text = {0};
    struct s3_keys keys;
    msec_t time_ms;

    for (size_t i = 0; i < size; i++)
        buf_append_slice(&text, data[i] < sizeof words / sizeof *words ? slice_str(words[data[i]]) : slice_of(data + i, 1));
    read_response(buf_slice(&text));
    read_profile(buf_slice(&text));
    if (s3_keys_parse(buf_slice(&text), &keys) == OK || s3_keys_parse_agent(buf_slice(&text), &keys) == OK ||
        s3_keys_parse_sts(buf_slice(&text), &keys) == OK)
        check(keys.id[0] != '\0' && strpbrk(keys.token, "\r\n") == NULL);
    buf_append_byte(&text, '\0');
    (void)timestamp_parse((const char *)text.data, &time_ms);
    buf_free(&text);
    return 0;
}
