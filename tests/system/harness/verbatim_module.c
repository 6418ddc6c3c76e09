/*
 * verbatim_module.c - a stand-in for the JSON and filter modules of Redis and Valkey. It stores nothing, and replicates each command as it
 * was typed, as they do. Its arguments are its name, its version, and then commands, or settings in the form name=default.
 */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

enum { INTERFACE = 1, UNPREFIXED = 1 << 9, WORDS_MAX = 64 };

static void (*set_attributes)(void *context, const char *name, int version, int interface);
static int (*create_command)(void *context, const char *name, int (*run)(void *, void **, int), const char *flags, int first, int last,
                             int step);
static int (*create_setting)(void *context, const char *name, const char *standard, unsigned flags, void *(*get)(const char *, void *),
                             int (*set)(const char *, void *, void *, void **), void *apply, void *place);
static int (*load_settings)(void *context);
static const char *(*text_of)(void *string, size_t *size);
static void *(*copy_string)(void *context, void *string);
static int (*reply_text)(void *context, const char *text);
static int (*replicate)(void *context);

static int run(void *context, void **words, int count)
{
    (void)words;
    (void)count;
    (void)replicate(context);
    return reply_text(context, "OK");
}

static void *get_setting(const char *name, void *place)
{
    (void)name;
    return *(void **)place;
}

static int set_setting(const char *name, void *value, void *place, void **error)
{
    (void)name;
    (void)error;
    *(void **)place = copy_string(NULL, value);
    return 0;
}

int RedisModule_OnLoad(void *context, void **words, int count);
int RedisModule_OnLoad(void *context, void **words, int count)
{
    int (*get)(const char *name, void *function) = ((int (**)(const char *, void *))context)[0];
    static void *values[WORDS_MAX];
    static char *names[WORDS_MAX];
    int failed = count > WORDS_MAX;

    get("RedisModule_SetModuleAttribs", &set_attributes);
    get("RedisModule_CreateCommand", &create_command);
    get("RedisModule_RegisterStringConfig", &create_setting);
    get("RedisModule_LoadConfigs", &load_settings);
    get("RedisModule_StringPtrLen", &text_of);
    get("RedisModule_CreateStringFromString", &copy_string);
    get("RedisModule_ReplyWithSimpleString", &reply_text);
    get("RedisModule_ReplicateVerbatim", &replicate);
    set_attributes(context, text_of(words[0], NULL), (int)strtol(text_of(words[1], NULL), NULL, 10), INTERFACE);
    for (int i = 2; i < count && !failed; i++) {
        char *standard = strchr(names[i] = strdup(text_of(words[i], NULL)), '=');

        if (standard != NULL)
            *standard++ = '\0';
        failed = standard != NULL ? create_setting(context, names[i], standard, UNPREFIXED, get_setting, set_setting, NULL, &values[i])
                                  : create_command(context, names[i], run, "write", 1, 1, 1);
    }
    return failed || load_settings(context);
}
