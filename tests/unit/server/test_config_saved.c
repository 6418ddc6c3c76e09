/*
 * test_config_saved.c - settings as editors, other programs and other servers write them: read right, or refused with the cause.
 */
#include "tests/unit/server/config_harness.h"
#include "tests/unit/suite.h"

#include <check.h>
#include <stdio.h>

typedef enum err reader(struct config *c, const char *name, struct slice bytes);

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

static struct config *read_as(reader *read, struct slice bytes)
{
    struct config *c = config_new();

    ck_assert_msg(read(c, "saved", bytes) == OK, "%s", err_text());
    return c;
}

/* One setting from a file of one line or a few. */
static void gives(reader *read, struct slice bytes, const char *name, const char *value)
{
    struct config *c = read_as(read, bytes);

    ck_assert_str_eq(setting(c, name), value);
    config_free(c);
}

static void refused(reader *read, struct slice bytes, const char *cause)
{
    struct config *c = config_new();

    ck_assert_int_eq(read(c, "saved", bytes), ERR_INVALID);
    ck_assert_msg(strstr(err_text(), cause) != NULL, "%s", err_text());
    config_free(c);
}

/* ---- Bytes ---- */

START_TEST(a_byte_order_mark_is_no_part_of_the_text)
{
    gives(config_read_redis, BYTES("\xef\xbb\xbftimeout 7\n"), "timeout", "7");
    gives(config_read_toml, BYTES("\xef\xbb\xbf[server]\r\ntimeout = 7\r\n"), "timeout", "7");
    refused(config_read_redis, BYTES("timeout 7\n\xef\xbb\xbfport 1\n"), "an invisible byte-order mark");
}
END_TEST

START_TEST(utf16_is_read_in_both_byte_orders_with_and_without_a_mark)
{
    gives(config_read_redis, BYTES("\xff\xfeh\0z\0 \0\x32\0\x30\0\r\0\n\0"), "hz", "20");
    gives(config_read_redis, BYTES("\xfe\xff\0h\0z\0 \0\x32\0\x30"), "hz", "20");
    gives(config_read_redis, BYTES("h\0z\0 \0\x32\0\x30\0"), "hz", "20");
    gives(config_read_toml, BYTES("\0h\0z\0=\0\x32\0\x30"), "hz", "20");
    gives(config_read_redis, BYTES("\xff\xfem\0a\0s\0t\0e\0r\0u\0s\0e\0r\0 \0\x3d\xd8\x00\xde"), "masteruser", "\xf0\x9f\x98\x80");
    refused(config_read_redis, BYTES("\xff\xfeh\0z"), "odd number of bytes: save it as UTF-8");
    refused(config_read_redis, BYTES("\xff\xfe\0\0h\0\0\0"), "UTF-32");
    refused(config_read_redis, BYTES("hz 20\nport \0 7\n"), "zero byte");
}
END_TEST

START_TEST(lines_may_end_as_on_old_macs)
{
    gives(config_read_redis, BYTES("timeout 7\rhz 20\r"), "hz", "20");
    gives(config_read_toml, BYTES("timeout = 7\rhz = 20\r"), "hz", "20");
}
END_TEST

START_TEST(characters_of_word_processors_are_named)
{
    refused(config_read_redis, BYTES("requirepass \xe2\x80\x9csecret\xe2\x80\x9d\n"), "a typographic quote (U+201C) where \" belongs");
    refused(config_read_redis, BYTES("timeout\xc2\xa0 7\n"), "a no-break space (U+00A0) where a space belongs");
    refused(config_read_toml, BYTES("dir = \xe2\x80\x9c/data\xe2\x80\x9d\n"), "a typographic quote (U+201C)");
    refused(config_read_redis, BYTES("\x1b[32mtimeout 7\x1b[0m\n"), "an escape character (U+001B)");
    gives(config_read_redis, BYTES("requirepass \"\xe2\x80\x9csecret\xe2\x80\x9d\"\n"), "requirepass", "\xe2\x80\x9csecret\xe2\x80\x9d");
}
END_TEST

/* ---- Lines ---- */

START_TEST(a_comment_may_stand_behind_a_value)
{
    gives(config_read_redis, BYTES("timeout 7 # it's short\n"), "timeout", "7");
    gives(config_read_redis, BYTES("bind 127.0.0.1 #only here\n"), "bind", "127.0.0.1");
    gives(config_read_redis, BYTES("requirepass #7 # begins with a #\n"), "requirepass", "#7");
    gives(config_read_redis, BYTES("requirepass \"a # b\"\n"), "requirepass", "a # b");
    gives(config_read_redis, BYTES("masterauth a#b\n"), "masterauth", "a#b");
}
END_TEST

START_TEST(words_of_a_list_may_come_as_one)
{
    gives(config_read_redis, BYTES("save \"900 1 300 10\"\n"), "save", "900 1 300 10");
    gives(config_read_redis, BYTES("bind \" 127.0.0.1  ::1 \"\n"), "bind", "127.0.0.1 ::1");
    gives(config_read_redis, BYTES("replicaof '10.0.0.1 6379'\n"), "replicaof", "10.0.0.1 6379");
    gives(config_read_toml, BYTES("save = \"900 1\"\n"), "save", "900 1");
    gives(config_read_toml, BYTES("save = [\"900 1\", \"300 10\"]\n"), "save", "900 1 300 10");
    gives(config_read_toml, BYTES("save = [[900, 1], [300, 10]]\n"), "save", "900 1 300 10");
    refused(config_read_redis, BYTES("timeout \"7 8\"\n"), "integer");
    gives(config_read_redis, BYTES("cluster-secret-accept none 'a secret of five words'\n"), "cluster-secret-accept",
          "none \"a secret of five words\"");
    gives(config_read_toml, BYTES("cluster-secret-accept = [\"a secret of five words\"]\n"), "cluster-secret-accept",
          "\"a secret of five words\"");
}
END_TEST

static const char *argument(int argc, char **argv, const char *name)
{
    static char text[256];
    struct config *c = config_new();

    ck_assert_msg(config_load(c, argc, argv) == OK, "%s", err_text());
    snprintf(text, sizeof text, "%s", setting(c, name));
    config_free(c);
    return text;
}

START_TEST(an_option_and_its_value_may_be_one_argument)
{
    ck_assert_str_eq(argument(2, (char *[]){"x", "--timeout 7"}, "timeout"), "7");
    ck_assert_str_eq(argument(2, (char *[]){"x", "--timeout=7"}, "timeout"), "7");
    ck_assert_str_eq(argument(3, (char *[]){"x", "--save 900 1", "--hz 20"}, "save"), "900 1");
    ck_assert_str_eq(argument(3, (char *[]){"x", "--client-output-buffer-limit", "pubsub 1mb 0 0"}, "client-output-buffer-limit"),
                     "normal 0 0 0 slave 268435456 67108864 60 pubsub 1048576 0 0");
    ck_assert_str_eq(argument(3, (char *[]){"x", "--masterauth", "--x7"}, "masterauth"), "--x7");
}
END_TEST

/* ---- TOML ---- */

START_TEST(toml_has_four_kinds_of_strings)
{
    gives(config_read_toml, BYTES("requirepass = \"a\\u00e9\\U0001F600\\\"\"\n"), "requirepass", "a\xc3\xa9\xf0\x9f\x98\x80\"");
    gives(config_read_toml, BYTES("requirepass = 'C:\\x'\n"), "requirepass", "C:\\x");
    gives(config_read_toml, BYTES("requirepass = \"\"\"\na \\\n   b\"\"\"\n"), "requirepass", "a b");
    gives(config_read_toml, BYTES("requirepass = '''\na\\b'''\n"), "requirepass", "a\\b");
    refused(config_read_toml, BYTES("requirepass = \"\\ud800\"\n"), "U+D800");
}
END_TEST

START_TEST(toml_has_numbers_of_several_bases)
{
    gives(config_read_toml, BYTES("timeout = 0x1F\n"), "timeout", "31");
    gives(config_read_toml, BYTES("timeout = 0b11\n"), "timeout", "3");
    gives(config_read_toml, BYTES("timeout = 1_000\n"), "timeout", "1000");
    gives(config_read_toml, BYTES("timeout = 30.0\n"), "timeout", "30");
    gives(config_read_toml, BYTES("latency_tracking_info_percentiles = [50, 99.9]\n"), "latency-tracking-info-percentiles", "50 99.9");
    refused(config_read_toml, BYTES("timeout = 030\n"), "begin with 0");
    refused(config_read_toml, BYTES("timeout = 1__0\n"), "not a valid value");
    refused(config_read_toml, BYTES("timeout = 2024-01-01\n"), "not a valid value");
    refused(config_read_toml, BYTES("daemonize = True\n"),
            "daemonize = True'\nthis is not a valid value: strings need quotes, and booleans");
}
END_TEST

START_TEST(toml_keys_may_be_dotted_quoted_or_in_an_inline_table)
{
    gives(config_read_toml, BYTES("cluster.node_timeout = 7\n"), "cluster-node-timeout", "7");
    gives(config_read_toml, BYTES("[\"cluster\"]\n\"node-timeout\" = 7\n"), "cluster-node-timeout", "7");
    gives(config_read_toml, BYTES("cluster = { enabled = true, node_timeout = 7 }\n"), "cluster-node-timeout", "7");
    gives(config_read_toml, BYTES("[ server ]\ntls . port = 7443\n"), "tls-port", "7443");
    gives(config_read_toml, BYTES("[tls]\nauth_clients = \"optional\"\n"), "tls-auth-clients", "optional");
    refused(config_read_toml, BYTES("[[server]]\nport = 1\n"), "an array of tables");
    refused(config_read_toml, BYTES("a = {a={a={a={a={a={a={a={a={a=1}}}}}}}}}}\n"), "nested too deeply");
}
END_TEST

START_TEST(toml_node_addr_may_be_ipv6)
{
    struct config *c = read_as(config_read_toml, BYTES("[cluster]\nnode_addr = \"[fd00::7]:7010\"\n"));

    ck_assert_str_eq(setting(c, "cluster-announce-ip"), "fd00::7");
    ck_assert_int_eq(config_int(c, "cluster-announce-port"), 7010);
    config_free(c);
    gives(config_read_toml, BYTES("[cluster]\nnode_addr = \"fd00::7\"\n"), "cluster-announce-ip", "fd00::7");
    gives(config_read_toml, BYTES("[cluster]\nnode_addr = \"[::1]\"\n"), "cluster-announce-ip", "::1");
}
END_TEST

/* ---- Other versions ---- */

START_TEST(settings_of_other_versions_are_accepted_under_their_names)
{
    struct config *c = read_as(config_read_redis, BYTES("list-max-ziplist-entries 512\nlua-replicate-commands yes\n"
                                                        "hide-user-data-from-log yes\nprimaryauth geheim\n"
                                                        "max-new-connections-per-cycle 20\nserver-cpulist 0-3\n"
                                                        "commandlog-execution-slower-than 500\n"));

    ck_assert_str_eq(setting(c, "masterauth"), "geheim");
    ck_assert_str_eq(setting(c, "server_cpulist"), "0-3");
    ck_assert_int_eq(config_int(c, "slowlog-log-slower-than"), 500);
    config_free(c);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, a_byte_order_mark_is_no_part_of_the_text);
    tcase_add_test(tests, utf16_is_read_in_both_byte_orders_with_and_without_a_mark);
    tcase_add_test(tests, lines_may_end_as_on_old_macs);
    tcase_add_test(tests, characters_of_word_processors_are_named);
    tcase_add_test(tests, a_comment_may_stand_behind_a_value);
    tcase_add_test(tests, words_of_a_list_may_come_as_one);
    tcase_add_test(tests, an_option_and_its_value_may_be_one_argument);
    tcase_add_test(tests, toml_has_four_kinds_of_strings);
    tcase_add_test(tests, toml_has_numbers_of_several_bases);
    tcase_add_test(tests, toml_keys_may_be_dotted_quoted_or_in_an_inline_table);
    tcase_add_test(tests, toml_node_addr_may_be_ipv6);
    tcase_add_test(tests, settings_of_other_versions_are_accepted_under_their_names);
    return suite_run("config_saved", tests);
}
