/* Parses Jinja statements and whole templates. Expressions are parsed in expression.c. */
#include "foundations/base/mem.h"
#include "foundations/text/jinja/syntax.h"

enum { MAX_SOURCE_BYTES = 512 << 10, MAX_PARSE_STEPS = 10000000, MAX_TREE_BYTES = 64 << 20 };

static struct node *parse_body(struct parser *p);

/* Parses the end of an opening tag and the statements after it. It stops at the first word of a tag
   that starts no statement, such as endif. */
static struct node *parse_block(struct parser *p)
{
    gm_jj_accept(p, ":");
    gm_jj_expect(p, "%}");
    return parse_body(p);
}

static void close_scope(struct parser *p)
{
    p->scope = p->scope->parent;
}

/* Parses an assignment's target: a name, a namespace's attribute, or a tuple of these. */
static struct node *parse_targets(struct parser *p, bool with_attributes)
{
    struct node *first = NULL, **last = &first;
    bool tuple = false;
    gm_jj_depth_enter(p->m);
    for (;; last = &(*last)->next) {
        if (gm_jj_accept(p, "(")) {
            *last = parse_targets(p, false);
            gm_jj_expect(p, ")");
        } else {
            *last = gm_jj_parse_name(p);
        }
        if (with_attributes && (*last)->kind == N_NAME && gm_jj_accept(p, ".")) {
            *last = gm_jj_node_new(p, N_ATTRIBUTE, *last, NULL);
            (*last)->value = gm_jj_parse_name(p)->value;
        }
        if (!gm_jj_accept(p, ","))
            break;
        tuple = true;
        if (gm_jj_next_token_is(p, ")"))
            break;
    }
    p->m->depth--;
    return tuple ? gm_jj_node_new(p, N_TUPLE, first, NULL) : first;
}

static void record_target_uses(struct parser *p, struct node *target, enum use use)
{
    if (target->kind == N_TUPLE) {
        for (struct node *item = target->a; item; item = item->next)
            record_target_uses(p, item, use);
    } else if (target->kind == N_ATTRIBUTE) {
        gm_jj_name_use_record(p, target->a, LOAD);
    } else if (p->scope->in_loop && gm_jj_string_equals(target->value, "loop")) {
        gm_jj_raise(p->m, "the variable 'loop' cannot be assigned in a loop");
    } else {
        gm_jj_name_use_record(p, target, use);
    }
}

static void parse_if(struct parser *p, struct node *node)
{
    const struct node *unknown = p->unknown;
    struct node **last = &node->a;
    p->scope->open_branches++;
    do {
        *last = gm_jj_node_new(p, N_CHOICE, gm_jj_parse_tuple(p, false), NULL);
        (*last)->b = parse_block(p);
        last = &(*last)->next;
    } while (gm_jj_accept(p, "elif"));
    if (gm_jj_accept(p, "else"))
        *last = gm_jj_node_new(p, N_CHOICE, NULL, parse_block(p));
    gm_jj_expect(p, "endif");
    p->scope->open_branches--;
    p->unknown = unknown;
}

static struct node *open_block(struct parser *p)
{
    struct node *block = gm_jj_node_new(p, N_BLOCK, NULL, NULL);
    block->scope = gm_jj_scope_open(p);
    return block;
}

/* Opens a scope for a loop's condition or body. Each needs its own copy of the loop's targets, so
   they are parsed again from `token`. */
static struct node *open_loop_block(struct parser *p, const struct token *token)
{
    struct node *block = open_block(p);
    struct parser again = *p;
    again.token = token;
    block->scope->in_loop = true;
    block->a = parse_targets(&again, false);
    record_target_uses(p, block->a, PARAMETER);
    return block;
}

static void parse_for(struct parser *p, struct node *node)
{
    const struct token *targets = p->token;
    parse_targets(p, false);
    gm_jj_expect(p, "in");
    node->a = gm_jj_parse_tuple(p, false);
    if (gm_jj_accept(p, "if")) {
        node->c = open_loop_block(p, targets);
        node->c->b = gm_jj_parse_expression(p);
        close_scope(p);
    }
    if (gm_jj_next_token_is(p, "recursive"))
        gm_jj_refuse(p->m, "a recursive loop");
    node->b = open_loop_block(p, targets);
    node->b->c = gm_jj_node_new(p, N_NAME, NULL, NULL);
    node->b->c->value = TEXT("loop");
    gm_jj_name_use_record(p, node->b->c, PARAMETER);
    node->b->b = parse_block(p);
    close_scope(p);
    if (gm_jj_accept(p, "else")) {
        node->d = open_block(p);
        node->d->b = parse_block(p);
        close_scope(p);
    }
    gm_jj_expect(p, "endfor");
}

/* Parses a block {% set a | filters %} or {% filter filters %}, starting at the filters. */
static void parse_capture(struct parser *p, struct node *node)
{
    node->kind = N_CAPTURE;
    node->scope = gm_jj_scope_open(p);
    node->c = gm_jj_node_new(p, N_CAPTURED, NULL, NULL);
    if (!node->a)
        node->c = gm_jj_parse_filter(p, node->c);
    while (gm_jj_accept(p, "|"))
        node->c = gm_jj_parse_filter(p, node->c);
    node->b = parse_block(p);
    close_scope(p);
    gm_jj_expect(p, node->a ? "endset" : "endfilter");
}

static void parse_set(struct parser *p, struct node *node)
{
    node->a = parse_targets(p, true);
    if (gm_jj_accept(p, "="))
        node->b = gm_jj_parse_tuple(p, true);
    else
        parse_capture(p, node);
    record_target_uses(p, node->a, STORE);
}

static void open_macro_scope(struct parser *p, struct node *node)
{
    node->scope = gm_jj_scope_open(p);
    node->scope->in_loop = false;
    node->scope->in_macro = true;
}

static void parse_macro(struct parser *p, struct node *node)
{
    node->a = gm_jj_parse_name(p);
    gm_jj_name_use_record(p, node->a, STORE);
    p->scope->defines_macro = true;
    open_macro_scope(p, node);
    gm_jj_expect(p, "(");
    for (struct node **last = &node->c; !gm_jj_accept(p, ")"); last = &(*last)->next) {
        if (node->c)
            gm_jj_expect(p, ",");
        *last = gm_jj_node_new(p, N_KEYWORD, NULL, gm_jj_parse_name(p));
        gm_jj_name_use_record(p, (*last)->b, PARAMETER);
        if (gm_jj_accept(p, "="))
            (*last)->a = gm_jj_parse_expression(p);
    }
    node->b = parse_block(p);
    close_scope(p);
    gm_jj_expect(p, "endmacro");
}

static void parse_generation(struct parser *p, struct node *node)
{
    p->template->has_generation = true;
    open_macro_scope(p, node);
    node->b = parse_block(p);
    close_scope(p);
    gm_jj_expect(p, "endgeneration");
}

static void parse_break_or_continue(struct parser *p, struct node *node)
{
    if (!p->scope->in_loop)
        gm_jj_raise(p->m, "'%s' is outside a loop", node->kind == N_BREAK ? "break" : "continue");
}

/* Parses one statement. Returns NULL if the tag does not begin one, such as {% else %}. */
static struct node *parse_statement(struct parser *p)
{
    static const struct {
        const char *word;
        enum node_kind kind;
        void (*parse)(struct parser *p, struct node *node);
    } statements[] = {
        {"if", N_IF, parse_if},
        {"for", N_FOR, parse_for},
        {"set", N_SET, parse_set},
        {"filter", N_CAPTURE, parse_capture},
        {"macro", N_MACRO, parse_macro},
        {"generation", N_GENERATION, parse_generation},
        {"break", N_BREAK, parse_break_or_continue},
        {"continue", N_CONTINUE, parse_break_or_continue},
    };
    static const char *const lacking[] = {"autoescape", "block",   "call",  "extends", "from",
                                          "import",     "include", "print", "with"};
    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
        if (gm_jj_accept(p, statements[i].word)) {
            struct node *node = gm_jj_node_new(p, statements[i].kind, NULL, NULL);
            statements[i].parse(p, node);
            gm_jj_expect(p, "%}");
            return node;
        }
    }
    for (size_t i = 0; i < sizeof lacking / sizeof *lacking; i++)
        if (gm_jj_accept(p, lacking[i]))
            gm_jj_refuse(p->m, "the tag '%s'", lacking[i]);
    return NULL;
}

static struct node *parse_body(struct parser *p)
{
    struct node *first = NULL;
    gm_jj_depth_enter(p->m);
    for (struct node **last = &first; p->token->kind != T_END; last = &(*last)->next) {
        if (p->token->kind == T_TEXT) {
            *last = gm_jj_node_new(p, N_PRINT, gm_jj_node_new(p, N_CONSTANT, NULL, NULL), NULL);
            (*last)->a->value = p->token->value;
            p->token = p->token->next;
        } else if (gm_jj_accept(p, "{{")) {
            *last = gm_jj_node_new(p, N_PRINT, gm_jj_parse_tuple(p, true), NULL);
            gm_jj_expect(p, "}}");
        } else {
            gm_jj_expect(p, "{%");
            *last = parse_statement(p);
            if (!*last)
                break;
        }
    }
    p->m->depth--;
    return first;
}

static void parse_template(void *ctx)
{
    struct parser *p = ctx;
    struct node *root = &p->template->root;
    p->token = gm_jj_lex(p->m, p->source);
    root->scope = gm_jj_scope_open(p);
    root->b = parse_body(p);
    if (p->token->kind != T_END)
        gm_jj_raise_unexpected(p, "a statement");
    if (p->unknown)
        gm_jj_refuse_unknown(p->m, p->unknown);
    gm_jj_names_bind(p->m, root->scope);
}

enum gm_status gm_jinja_parse(struct gm_bytes source, struct gm_jinja **out, struct gm_error *err)
{
    *out = NULL;
    if (source.size_bytes > MAX_SOURCE_BYTES)
        return gm_error_set(err, GM_LIMIT, "the template exceeds the limit of %d KiB",
                            MAX_SOURCE_BYTES >> 10);
    struct gm_jinja *template = gm_mem_new(1, sizeof *template);
    if (!template)
        return gm_error_set(err, GM_NO_MEMORY, "there is no memory for the template");
    struct machine m = {.steps_left = MAX_PARSE_STEPS, .bytes_left = MAX_TREE_BYTES};
    struct parser p = {.m = &m, .template = template, .source = source};
    gm_buf_init(&m.stack, MAX_TREE_BYTES);
    enum gm_status status = gm_jj_run_catching_errors(&m, parse_template, &p, err);
    gm_buf_fini(&m.stack);
    template->blocks = m.blocks;
    if (status == GM_OK)
        *out = template;
    else
        gm_jinja_free(template);
    return status;
}

void gm_jinja_free(struct gm_jinja *template)
{
    if (template)
        gm_jj_free(template->blocks);
    gm_mem_free(template);
}

bool gm_jinja_has_generation(const struct gm_jinja *template)
{
    return template->has_generation;
}
