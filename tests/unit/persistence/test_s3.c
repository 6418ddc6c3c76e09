/*
 * test_s3.c - the parts of the S3 client that need no service: responses, profiles, addresses. Nothing here opens a connection.
 */
#include "persistence/s3/s3_address.h"
#include "persistence/s3/s3_credentials.h"
#include "persistence/s3/s3_role.h"
#include "persistence/s3/s3_signature.h"
#include "persistence/s3/s3_xml.h"
#include "tests/unit/suite.h"

#define LISTING(inside) "<ListBucketResult>" inside "</ListBucketResult>"
#define LAST "<IsTruncated>false</IsTruncated>"

static const char page[] = " \n<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
                           "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><KeyCount>3</KeyCount>"
                           "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b&#61;</NextContinuationToken>"
                           "<Contents><Key>one</Key><Owner><Key>other</Key></Owner><Size>1</Size></Contents>\n"
                           "<Contents><Size>22</Size><Key><![CDATA[t<o]]></Key></Contents>"
                           "<CommonPrefixes><Prefix>folder/</Prefix></CommonPrefixes></ListBucketResult>";

START_TEST(xml__decodes_the_fields_of_a_listing)
{
    struct s3_document d;

    ck_assert_int_eq(s3_xml_parse(slice_str(page), &d), OK);
    ck_assert_int_eq(s3_xml_check_objects(&d), OK);
    ck_assert(s3_xml_is_truncated(&d));
    ck_assert_str_eq(d.top.field[S3_NEXT_CONTINUATION_TOKEN], "a&b=");
    ck_assert_uint_eq(d.count, 2);
    ck_assert_str_eq(d.entries[0].field[S3_KEY], "one");
    ck_assert_str_eq(d.entries[1].field[S3_KEY], "t<o");
    ck_assert_str_eq(d.entries[1].field[S3_SIZE], "22");
    s3_document_free(&d);
}
END_TEST

START_TEST(xml__refuses_a_response_that_is_cut_off_at_any_byte)
{
    struct s3_document d;

    for (size_t size = 0; size < strlen(page); size++)
        ck_assert_int_eq(s3_xml_parse(slice_of(page, size), &d), ERR_PROTOCOL);
}
END_TEST

START_TEST(xml__refuses_listings_that_may_hide_objects)
{
    static const char *const pages[] = {
        LISTING(""),
        LISTING("<IsTruncated>perhaps</IsTruncated>"),
        LISTING("<IsTruncated>true</IsTruncated>"),
        LISTING("<IsTruncated>true</IsTruncated>" LAST),
        LISTING(LAST "<KeyCount>1</KeyCount>"),
        LISTING(LAST "<Contents><Size>1</Size></Contents>"),
        LISTING(LAST "<Contents><Key>a</Key></Contents>"),
        LISTING(LAST "<Contents><Key>a</Key><Size>-1</Size></Contents>"),
        LISTING(LAST "<Error><Code>InternalError</Code></Error>"),
        LISTING(LAST) "<Error/>",
        "<!DOCTYPE a [<!ENTITY b \"c\">]>" LISTING(LAST),
    };

    for (size_t i = 0; i < sizeof pages / sizeof *pages; i++) {
        struct s3_document d = {.count = 0};

        ck_assert_msg(s3_xml_parse(slice_str(pages[i]), &d) != OK || s3_xml_check_objects(&d) != OK, "%s", pages[i]);
        s3_document_free(&d);
    }
}
END_TEST

START_TEST(profile__reads_its_own_section_with_comments_and_nested_settings)
{
    const char *text = "\xEF\xBB\xBF# comment\r\n[profile other]\r\nregion = wrong\r\n[ profile\tmine ] ; comment\r\n"
                       "Region=old\r\nregion =\xC2\xA0\"eu-west-1\" # comment\r\ns3 =\r\n  addressing_style = virtual\r\n"
                       "token = a#b;c==\r\ncredential_process = echo 'a #b'\r\n[mine]\r\nregion = wrong";
    struct s3_section s = {.found = false};

    ck_assert_int_eq(s3_section_parse(slice_str(text), "profile", "mine", &s), OK);
    ck_assert_str_eq(s3_section_get(&s, "region"), "eu-west-1");
    ck_assert_str_eq(s3_section_get(&s, "s3.addressing_style"), "virtual");
    ck_assert_str_eq(s3_section_get(&s, "token"), "a#b;c==");
    ck_assert_str_eq(s3_section_get(&s, "credential_process"), "echo 'a #b'");
    ck_assert_ptr_null(s3_section_get(&s, "addressing_style"));
    buf_free(&s.pairs);
}
END_TEST

START_TEST(profile__names_a_malformed_line_without_quoting_it)
{
    struct s3_section s = {.found = false};

    ck_assert_int_eq(s3_section_parse(slice_str("[default]\r\n\r\nsecret-text\r\n"), "", "default", &s), ERR_INVALID);
    ck_assert(strstr(err_text(), "line 3") != NULL && strstr(err_text(), "secret-text") == NULL);
    buf_free(&s.pairs);
}
END_TEST

START_TEST(keys__refuse_output_that_is_incomplete_or_would_add_a_header)
{
    static const char *const outputs[] = {
        "",
        "{\"Version\": 1, \"AccessKeyId\": \"a\", \"SecretAccessKey\": \"secret-text",
        "{\"Version\": 2, \"AccessKeyId\": \"a\", \"SecretAccessKey\": \"b\"}",
        "{\"Version\": 1, \"AccessKeyId\": \"a\"}",
        "{\"Version\": 1, \"AccessKeyId\": \"a\", \"SecretAccessKey\": \"b\", \"SessionToken\": \"c\\r\\nd: e\"}",
        "{\"Version\": 1, \"AccessKeyId\": \"a\", \"SecretAccessKey\": \"b\", \"Expiration\": \"soon\"}",
    };
    struct s3_keys keys;

    for (size_t i = 0; i < sizeof outputs / sizeof *outputs; i++) {
        ck_assert_int_eq(s3_keys_parse(slice_str(outputs[i]), &keys), ERR_INVALID);
        ck_assert_ptr_null(strstr(err_text(), "secret-text"));
    }
}
END_TEST

static void forget_environment(void)
{
    static const char *const variables[] = {"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3",
                                            "AWS_S3_ADDRESSING_STYLE", "AWS_MAX_ATTEMPTS"};

    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        unsetenv(variables[i]);
}

START_TEST(address__prefers_the_services_section_to_the_endpoint_of_the_profile)
{
    struct slice text = slice_str("[default]\nendpoint_url = http://localhost:1\n[services x]\ns3 =\n  endpoint_url = http://localhost:2\n");
    const struct s3_options options = {.url = "s3://b-1/x"};
    struct s3_profile profile = {.name = "default"};
    struct s3_address a;

    forget_environment();
    ck_assert_int_eq(s3_section_parse(text, "", "default", &profile.config), OK);
    ck_assert_int_eq(s3_address_resolve(&options, &profile, &a), OK);
    ck_assert_str_eq(a.base, "http://localhost:1/b-1/");
    ck_assert_int_eq(s3_section_parse(text, "services", "x", &profile.services), OK);
    ck_assert_int_eq(s3_address_resolve(&options, &profile, &a), OK);
    ck_assert_str_eq(a.base, "http://localhost:2/b-1/");
    s3_profile_free(&profile);
}
END_TEST

START_TEST(address__puts_the_bucket_into_the_host_name_where_that_works)
{
    static const struct {
        struct s3_options options;
        const char *base; /* NULL: refused */
    } rows[] = {
        {{.url = "s3://b-1/x"}, "https://b-1.s3.us-east-1.amazonaws.com/"},
        {{.url = "s3://b-1/x", .addressing = "path"}, "https://s3.us-east-1.amazonaws.com/b-1/"},
        {{.url = "s3://b.1/x"}, "https://s3.us-east-1.amazonaws.com/b.1/"},
        {{.url = "s3://Old_Name"}, "https://s3.us-east-1.amazonaws.com/Old_Name/"},
        {{.url = "s3://b-1", .region = "cn-north-1"}, "https://b-1.s3.cn-north-1.amazonaws.com.cn/"},
        {{.url = "s3://b-1", .endpoint = "http://localhost:1/"}, "http://localhost:1/b-1/"},
        {{.url = "s3://b-1", .endpoint = "http://localhost:1/", .addressing = "virtual"}, "http://b-1.localhost:1/"},
        {{.url = "s3://b-1", .endpoint = "http://127.0.0.1:1", .addressing = "virtual"}, NULL},
        {{.url = "s3://b-1", .endpoint = "ftp://localhost"}, NULL},
        {{.url = "s3://b-1", .addressing = "host"}, NULL},
        {{.url = "s3://b-1", .region = "a/b"}, NULL},
        {{.url = "s3:///x"}, NULL},
    };
    const struct s3_profile profile = {.name = "default"};
    struct s3_address a;

    forget_environment();
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        ck_assert_int_eq(s3_address_resolve(&rows[i].options, &profile, &a), rows[i].base != NULL ? OK : ERR_INVALID);
        if (rows[i].base != NULL)
            ck_assert_str_eq(a.base, rows[i].base);
    }
}
END_TEST

/* The example "Get Bucket (List Objects)" of Amazon's description of Signature Version 4. A default port is not signed. */
START_TEST(signature__is_that_of_the_published_example)
{
    static const struct s3_keys keys = {.id = "EXAMPLE", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    const struct s3_signing signing = {.method = "GET", .url = "https://examplebucket.s3.amazonaws.com:443/?max-keys=2&prefix=J",
                                       .region = "us-east-1", .keys = &keys, .now = 1369353600};
    struct curl_slist *headers, *last;

    ck_assert_int_eq(s3_signature_headers(&signing, &headers), OK);
    for (last = headers; last->next != NULL;)
        last = last->next;
    ck_assert_str_eq(strrchr(last->data, '=') + 1, "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
    curl_slist_free_all(headers);
}
END_TEST

START_TEST(signature__escapes_all_but_the_unreserved_characters)
{
    struct buf text = {0};

    s3_append_escaped(&text, "aZ0-._~+ /=&%*\xc3\xa4", "");
    ck_assert(slice_equal(buf_slice(&text), slice_str("aZ0-._~%2B%20%2F%3D%26%25%2A%C3%A4")));
    buf_free(&text);
}
END_TEST

START_TEST(role__allows_plain_http_only_for_a_local_agent)
{
    ck_assert(s3_role_is_agent_url("http://127.0.0.2:80/a") && s3_role_is_agent_url("http://[::1]/a"));
    ck_assert(s3_role_is_agent_url("https://agent.invalid/a"));
    ck_assert(!s3_role_is_agent_url("http://agent.invalid/a") && !s3_role_is_agent_url("http://127.0.0.1.invalid/a"));
    ck_assert(!s3_role_is_agent_url("http://localhost@agent.invalid/a") && !s3_role_is_agent_url("localhost/a"));
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("s3");

    tcase_add_test(tests, xml__decodes_the_fields_of_a_listing);
    tcase_add_test(tests, xml__refuses_a_response_that_is_cut_off_at_any_byte);
    tcase_add_test(tests, xml__refuses_listings_that_may_hide_objects);
    tcase_add_test(tests, profile__reads_its_own_section_with_comments_and_nested_settings);
    tcase_add_test(tests, profile__names_a_malformed_line_without_quoting_it);
    tcase_add_test(tests, keys__refuse_output_that_is_incomplete_or_would_add_a_header);
    tcase_add_test(tests, address__prefers_the_services_section_to_the_endpoint_of_the_profile);
    tcase_add_test(tests, address__puts_the_bucket_into_the_host_name_where_that_works);
    tcase_add_test(tests, signature__is_that_of_the_published_example);
    tcase_add_test(tests, signature__escapes_all_but_the_unreserved_characters);
    tcase_add_test(tests, role__allows_plain_http_only_for_a_local_agent);
    return suite_run("s3", tests);
}
