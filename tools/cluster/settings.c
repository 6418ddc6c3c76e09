/*
 * settings.c - reads CONFIG GET and ACL LIST from all nodes, and prints them without their secrets.
 */
#include "tools/cluster/settings.h"

#include "base/alloc.h"
#include "cluster/admin/directive.h"
#include "tools/cluster/user_access.h"

#include <stdio.h>

enum { ADDRESSES_SHOWN_MAX = 6 };

/* ---- Lists ---- */

static int compare_names(const void *a, const void *b)
{
    return slice_compare(((const struct setting *)a)->name, ((const struct setting *)b)->name);
}

static void list_add(struct setting_list *list, struct setting setting)
{
    ALLOC_GROW_BY_COUNT(list->items, list->count);
    list->items[list->count++] = setting;
}

static void list_sort(struct setting_list *list)
{
    if (list->count > 0)
        qsort(list->items, list->count, sizeof *list->items, compare_names);
}

static const struct setting *list_find(struct setting_list list, struct slice name)
{
    return list.count > 0 ? bsearch(&(struct setting){.name = name}, list.items, list.count, sizeof *list.items, compare_names) : NULL;
}

struct slice settings_value(const struct node_settings *n, enum setting_kind kind, struct slice name)
{
    const struct setting *found = list_find(n->lists[kind], name);

    return found != NULL ? found->value : (struct slice){0};
}

struct setting_list settings_names(const struct settings *all, enum setting_kind kind)
{
    struct setting_list names = {0};

    for (size_t i = 0; i < all->count; i++) {
        const struct setting_list *own = &all->nodes[i].lists[kind];
        const size_t sorted = names.count;

        for (size_t k = 0; k < own->count; k++)
            if (list_find((struct setting_list){names.items, sorted}, own->items[k].name) == NULL)
                list_add(&names, own->items[k]);
        list_sort(&names);
    }
    return names;
}

/* ---- Reading ---- */

static struct slice text_of(const struct answer *reply)
{
    return slice_of(answer_text(reply), reply->text.size);
}

static void take_replies(struct node_settings *n, struct net_call *call)
{
    const struct answer *directives = net_call_reply(call, SETTING_DIRECTIVE), *users = net_call_reply(call, SETTING_USER);

    for (size_t i = 0; i + 1 < directives->count; i += 2)
        list_add(&n->lists[SETTING_DIRECTIVE], (struct setting){text_of(&directives->items[i]), text_of(&directives->items[i + 1])});
    for (size_t i = 0; i < users->count; i++) {
        struct setting user = {.value = text_of(&users->items[i])};

        (void)slice_skip(&user.value, "user ");
        user.name = slice_take(&user.value, ' ');
        list_add(&n->lists[SETTING_USER], user);
    }
    for (size_t kind = 0; kind < SETTING_KINDS; kind++)
        list_sort(&n->lists[kind]);
    n->replies = call->replies;
    call->replies = (struct answer){0};
}

static void prepare(struct net_call *call, const struct option_list *directives)
{
    struct option_list words = {0};

    option_list_add(&words, "CONFIG");
    option_list_add(&words, "GET");
    option_list_add(&words, "*");
    for (size_t i = 0; i < directives->count; i++)
        option_list_add(&words, directives->items[i]);
    net_call_add_str(call, words.items, words.count);
    NET_CALL_ADD(call, "ACL", "LIST");
    free(words.items);
}

static int compare_addresses(const void *left, const void *right)
{
    const struct node_settings *a = left, *b = right;

    if (a->node->row.is_standby != b->node->row.is_standby)
        return a->node->row.is_standby ? 1 : -1;
    return strverscmp(NET_ENDPOINT_TEXT(&a->node->endpoint), NET_ENDPOINT_TEXT(&b->node->endpoint));
}

enum err settings_read(struct session *s, const char *region, const struct option_list *directives, struct settings *out)
{
    const struct census_options options = {
        .seeds = &s->first, .seed_count = 1, .region = region, .takes_removed_seed = true, .timeout_ms = SESSION_TIMEOUT_MS};
    struct net_call *calls;
    size_t asked = 0;

    *out = (struct settings){0};
    TRY(census_take(&s->admin, &options, &out->census));
    TRY(census_require_region(out->census, region));
    out->nodes = xcalloc(out->census->count, sizeof *out->nodes);
    calls = xcalloc(out->census->count, sizeof *calls);
    for (size_t i = 0; i < out->census->count; i++) {
        const struct census_node *node = &out->census->nodes[i];

        if (!census_node_is_in(node, region))
            continue;
        out->wanted++;
        if (!node->answered) {
            session_complain("%s: %s", node->endpoint.port != 0 ? NET_ENDPOINT_TEXT(&node->endpoint) : node->row.id, node->problem);
            continue;
        }
        out->nodes[asked].node = node;
        calls[asked].to = node->endpoint;
        prepare(&calls[asked++], directives);
    }
    s->admin.call(s->admin.context, calls, asked);
    for (size_t i = 0; i < asked; i++) {
        if (net_call_result(&calls[i]) == OK) {
            out->nodes[out->count].node = out->nodes[i].node;
            take_replies(&out->nodes[out->count++], &calls[i]);
        } else if (calls[i].error != ERR_CLOSED) {
            session_complain("%s", err_text());
        }
        net_call_fini(&calls[i]);
    }
    free(calls);
    qsort(out->nodes, out->count, sizeof *out->nodes, compare_addresses);
    return out->count > 0 ? OK : ERR_REPLIED;
}

struct settings settings_of_region(const struct settings *all, bool standby)
{
    size_t active = 0;

    while (active < all->count && !all->nodes[active].node->row.is_standby)
        active++;
    return (struct settings){
        .census = all->census, .nodes = all->nodes + (standby ? active : 0), .count = standby ? all->count - active : active};
}

void settings_fini(struct settings *all)
{
    for (size_t i = 0; i < all->count; i++) {
        for (size_t kind = 0; kind < SETTING_KINDS; kind++)
            free(all->nodes[i].lists[kind].items);
        answer_free(&all->nodes[i].replies);
    }
    free(all->nodes);
    census_free(all->census);
}

/* ---- Printing ---- */

static bool is_same(struct slice a, struct slice b)
{
    return a.data != NULL && b.data != NULL ? slice_equal(a, b) : a.data == b.data;
}

struct slice settings_any_value(const struct settings *all, enum setting_kind kind, struct slice name)
{
    struct slice value = {0};

    for (size_t i = 0; i < all->count && value.data == NULL; i++)
        value = settings_value(&all->nodes[i], kind, name);
    return value;
}

bool settings_differ(const struct settings *all, enum setting_kind kind, struct slice name)
{
    const struct slice first = settings_any_value(all, kind, name);

    for (size_t i = 0; i < all->count; i++) {
        const struct slice value = settings_value(&all->nodes[i], kind, name);

        if ((value.data != NULL || kind == SETTING_USER) && !is_same(first, value))
            return true;
    }
    return false;
}

static void print_word(struct slice word)
{
    bool is_plain = word.size > 0;

    for (size_t i = 0; i < word.size; i++)
        is_plain = is_plain && word.data[i] > ' ' && word.data[i] != 0x7f && word.data[i] != '"';
    if (is_plain)
        (void)fwrite(word.data, 1, word.size, stdout);
    else
        session_print_quoted(word);
}

void settings_print_rule(struct slice rule)
{
    if (user_access_is_password_rule(rule))
        printf("%c(hidden)", rule.data[0]);
    else
        print_word(rule);
}

void settings_print_value(enum setting_kind kind, struct setting setting)
{
    if (setting.value.data == NULL) {
        printf("(missing)");
    } else if (kind == SETTING_USER) {
        for (const char *space = ""; setting.value.size > 0; space = " ") {
            printf("%s", space);
            settings_print_rule(slice_take(&setting.value, ' '));
        }
    } else if (setting.value.size > 0 && directive_is_secret(setting.name)) {
        printf("(hidden)");
    } else {
        print_word(setting.value);
    }
}

static void print_variants(const struct settings *all, enum setting_kind kind, struct slice name)
{
    bool *is_listed = xcalloc(all->count, sizeof *is_listed);

    for (size_t i = 0; i < all->count; i++) {
        const struct slice value = settings_value(&all->nodes[i], kind, name);
        size_t count = 0;

        if (is_listed[i])
            continue;
        printf("    ");
        settings_print_value(kind, (struct setting){name, value});
        printf("  on");
        for (size_t k = i; k < all->count; k++) {
            if (!is_same(value, settings_value(&all->nodes[k], kind, name)))
                continue;
            is_listed[k] = true;
            if (count++ < ADDRESSES_SHOWN_MAX)
                printf(" %s", NET_ENDPOINT_TEXT(&all->nodes[k].node->endpoint));
        }
        if (count > ADDRESSES_SHOWN_MAX)
            printf(" and %zu more", count - ADDRESSES_SHOWN_MAX);
        putchar('\n');
    }
    free(is_listed);
}

void settings_print(const struct settings *all, enum setting_kind kind, struct slice name)
{
    printf("%s", kind == SETTING_USER ? "user " : "");
    print_word(name);
    if (settings_differ(all, kind, name)) {
        puts(" differs:");
        print_variants(all, kind, name);
        return;
    }
    putchar(' ');
    settings_print_value(kind, (struct setting){name, settings_any_value(all, kind, name)});
    putchar('\n');
}
