/*
 * needs.c - derives needs from a path. It must name all that path_find.c looks at. The limits of paths and values bound the recursion.
 */
#include "engine/json/needs.h"

#include "base/hash.h"
#include "engine/json/path_priv.h"

/* NOLINTBEGIN(misc-no-recursion) */

void json_needs_add(struct buf *needs, struct json_need need)
{
    if (need.depth <= JSON_DEPTH_MAX)
        buf_append(needs, &need, sizeof need);
}

static void add_kind(struct buf *needs, unsigned depth, enum json_need_kind kind)
{
    json_needs_add(needs, (struct json_need){.depth = depth, .kind = kind});
}

static void add_elements(struct buf *needs, unsigned depth, int64_t from, int64_t to)
{
    json_needs_add(needs, (struct json_need){depth, JSON_NEED_ELEMENTS, from, to});
}

void json_needs_add_member(struct buf *needs, unsigned depth, const uint8_t *name)
{
    json_needs_add(needs, (struct json_need){.depth = depth, .kind = JSON_NEED_MEMBER, .from = hash_name(json_string(name))});
}

static void add_patch(struct buf *needs, unsigned depth, const uint8_t *patch)
{
    if (*patch != JSON_OBJECT)
        return;
    for (const uint8_t *name = json_first(patch); name < json_end(patch); name = json_end(json_end(name))) {
        json_needs_add_member(needs, depth, name);
        add_patch(needs, depth + 1, json_end(name));
    }
}

void json_needs_add_use(struct buf *needs, unsigned depth, const struct json_use *use)
{
    switch (use->kind) {
    case JSON_USE_WHOLE:
        add_kind(needs, depth, JSON_NEED_WHOLE);
        break;
    case JSON_USE_HEAD:
        break;
    case JSON_USE_CHILDREN:
        add_kind(needs, depth, JSON_NEED_CHILDREN);
        break;
    case JSON_USE_CUTS:
        add_elements(needs, depth, use->from, use->from);
        add_elements(needs, depth, use->to, use->to);
        break;
    case JSON_USE_ELEMENT:
        add_elements(needs, depth, use->from, use->from);
        add_kind(needs, depth + 1, JSON_NEED_WHOLE);
        break;
    case JSON_USE_MERGE:
        add_patch(needs, depth, use->patch);
        break;
    }
}

static unsigned add_steps(struct buf *needs, const struct json_path *p, uint32_t step, unsigned depth);

static unsigned add_term(struct buf *needs, const struct json_path *p, const struct path_node *term, unsigned depth)
{
    return add_steps(needs, p, term->left, term->kind == PATH_ROOT ? 0 : depth);
}

/* Arrays and objects are compared only for equality, and no literal is one. */
static void add_comparison(struct buf *needs, const struct json_path *p, const struct path_node *n, unsigned depth)
{
    const struct path_node *terms[] = {path_node(p, n->left), path_node(p, n->right)};
    bool is_deep = n->kind == PATH_EQUAL && terms[0]->kind != PATH_LITERAL && terms[1]->kind != PATH_LITERAL;

    for (size_t i = 0; i < 2; i++)
        if (terms[i]->kind != PATH_LITERAL)
            add_kind(needs, add_term(needs, p, terms[i], depth), is_deep ? JSON_NEED_WHOLE : JSON_NEED_TEXT);
}

static void add_condition(struct buf *needs, const struct json_path *p, const struct path_node *n, unsigned depth)
{
    if (n->kind == PATH_OR || n->kind == PATH_AND) {
        for (uint32_t part = n->left; part != 0; part = path_node(p, part)->next)
            add_condition(needs, p, path_node(p, part), depth);
    } else if (n->kind == PATH_NOT) {
        add_condition(needs, p, path_node(p, n->left), depth);
    } else if (n->kind != PATH_EXISTS) {
        add_comparison(needs, p, n, depth);
    } else if (path_node(p, n->left)->kind != PATH_LITERAL) {
        (void)add_term(needs, p, path_node(p, n->left), depth);
    }
}

static void add_selector(struct buf *needs, const struct json_path *p, const struct path_node *n, unsigned depth)
{
    int64_t start = n->step < 0 ? -1 : 0, end = n->step < 0 ? 0 : -1;

    if (n->kind == PATH_NAME)
        json_needs_add_member(needs, depth, p->literals.data + n->literal);
    else if (n->kind == PATH_INDEX)
        add_elements(needs, depth, n->from, n->from);
    else if (n->kind == PATH_SLICE)
        add_elements(needs, depth, n->has_from ? n->from : start, n->has_to ? n->to : end);
    else
        add_kind(needs, depth, JSON_NEED_CHILDREN);
    if (n->kind == PATH_FILTER)
        add_condition(needs, p, path_node(p, n->left), depth + 1);
}

/* Returns the least depth of what the steps select. */
static unsigned add_steps(struct buf *needs, const struct json_path *p, uint32_t step, unsigned depth)
{
    for (; step != 0; step = path_node(p, step)->next, depth++) {
        if (path_node(p, step)->kind == PATH_DESCENT)
            add_kind(needs, depth, JSON_NEED_WHOLE);
        for (uint32_t selector = path_node(p, step)->left; selector != 0; selector = path_node(p, selector)->next)
            add_selector(needs, p, path_node(p, selector), depth);
    }
    return depth;
}

void json_needs_add_path(struct buf *needs, const struct json_path *path, const struct json_use *use)
{
    json_needs_add_use(needs, add_steps(needs, path, path->first, 0), use);
}

/* NOLINTEND(misc-no-recursion) */
