/*
 * test_http_text.c - what others wrote, inside labels and JSON; INFO as fields.
 */
#include "base/text.h"
#include "server/http/fields.h"
#include "tests/unit/suite.h"

#include <check.h>
#include <stdlib.h>

static struct buf out;

static const char *written(void (*write)(struct buf *out, struct slice text), struct slice text)
{
    buf_clear(&out);
    write(&out, text);
    buf_append_byte(&out, 0);
    return (const char *)out.data;
}

START_TEST(text__nothing_ends_it_early)
{
    ck_assert_str_eq(written(text_label, SLICE_LITERAL("a\"b\\c\nd\te\0f")), "\"a\\\"b\\\\c\\nd\te\xEF\xBF\xBD" "f\"");
    ck_assert_str_eq(written(text_json, SLICE_LITERAL("a\"b\\c\nd\te\0f\x7f")), "\"a\\\"b\\\\c\\u000ad\\u0009e\\u0000f\\u007f\"");
}
END_TEST

START_TEST(text__what_is_not_utf8_is_replaced_and_the_rest_stays)
{
    static const struct {
        const char *text, *written;
    } cases[] = {
        {"\xC3\xA9\xE2\x82\xAC\xF0\x9F\x98\x80", "\"\xC3\xA9\xE2\x82\xAC\xF0\x9F\x98\x80\""},
        {"\xFFx", "\"\xEF\xBF\xBDx\""},
        {"\xC3", "\"\xEF\xBF\xBD\""},                                             /* cut */
        {"\xC3(", "\"\xEF\xBF\xBD(\""},                                           /* what follows is no part of it */
        {"\xC0\xAF", "\"\xEF\xBF\xBD\xEF\xBF\xBD\""},                             /* a longer form of / */
        {"\xED\xA0\x80", "\"\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD\""},             /* half of a pair */
        {"\xF4\x90\x80\x80", "\"\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD\""}, /* beyond the last character */
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ck_assert_str_eq(written(text_json, slice_str(cases[i].text)), cases[i].written);
        ck_assert_str_eq(written(text_label, slice_str(cases[i].text)), cases[i].written);
    }
}
END_TEST

START_TEST(fields__are_found_in_any_order)
{
    struct buf text = {0};
    struct fields f;
    struct slice value;
    double number;

    buf_append_str(&text, "# Server\r\nversion:1\r\n\r\n# Replication\r\nslave0:ip=::1,port=7,state=online\r\nlink:up\r\nlast:a:b");
    fields_parse(&f, &text);
    ck_assert_uint_eq(f.count, 4);
    ck_assert(fields_find(&f, "last", &value) && slice_is(value, "a:b"));
    ck_assert(fields_find(&f, "version", &value) && slice_is(value, "1"));
    ck_assert(!fields_find(&f, "versio", &value));
    ck_assert(fields_find(&f, "slave0", &value));
    ck_assert(slice_is(field_part(value, "ip"), "::1"));
    ck_assert(slice_is(field_part(value, "state"), "online"));
    ck_assert_uint_eq(field_part(value, "por").size, 0);
    ck_assert(fields_find(&f, "link", &value) && field_number(value, &number) && number == 1);
    ck_assert(!field_number(SLICE_LITERAL("7x"), &number));
    fields_free(&f);
}
END_TEST

int main(void)
{
    TCase *t = tcase_create("http_text");

    tcase_add_test(t, text__nothing_ends_it_early);
    tcase_add_test(t, text__what_is_not_utf8_is_replaced_and_the_rest_stays);
    tcase_add_test(t, fields__are_found_in_any_order);
    return suite_run("http_text", t);
}
