/* Parses expressions by recursive descent, with Jinja's precedence. */
#include "foundations/text/jinja/syntax.h"

enum precedence { COMPARISON, SUM, CONCATENATION, PRODUCT, POWER, UNARY };

static const struct {
    const char *sign;
    enum precedence precedence;
} operators[] = {
    [OP_EQUAL] = {"==", COMPARISON},
    [OP_UNEQUAL] = {"!=", COMPARISON},
    [OP_LESS] = {"<", COMPARISON},
    [OP_AT_MOST] = {"<=", COMPARISON},
    [OP_GREATER] = {">", COMPARISON},
    [OP_AT_LEAST] = {">=", COMPARISON},
    [OP_IN] = {"in", COMPARISON},
    [OP_NOT_IN] = {"not", COMPARISON},
    [OP_ADD] = {"+", SUM},
    [OP_SUBTRACT] = {"-", SUM},
    [OP_CONCAT] = {"~", CONCATENATION},
    [OP_MULTIPLY] = {"*", PRODUCT},
    [OP_DIVIDE] = {"/", PRODUCT},
    [OP_FLOOR_DIVIDE] = {"//", PRODUCT},
    [OP_MODULO] = {"%", PRODUCT},
    [OP_POWER] = {"**", POWER},
};

/* ---- tokens ---- */

static struct value consume_token(struct parser *p)
{
    const struct token *token = p->token;
    p->m->line = token->line;
    p->token = token->next;
    return token->value;
}

static bool is_word(const struct token *token, const char *word)
{
    return (token->kind == T_NAME || token->kind == T_SIGN) &&
           gm_jj_string_equals(token->value, word);
}

bool gm_jj_next_token_is(const struct parser *p, const char *word)
{
    return is_word(p->token, word);
}

bool gm_jj_accept(struct parser *p, const char *word)
{
    bool seen = gm_jj_next_token_is(p, word);
    if (seen)
        consume_token(p);
    return seen;
}

void gm_jj_raise_unexpected(struct parser *p, const char *expected)
{
    p->m->line = p->token->line;
    struct value found = gm_jj_str(p->m, p->token->value);
    gm_jj_raise(p->m, "expected %s, found %.*s", expected, SHOWN(found));
}

void gm_jj_expect(struct parser *p, const char *word)
{
    if (!gm_jj_accept(p, word))
        gm_jj_raise_unexpected(p, word);
}

struct node *gm_jj_node_new(struct parser *p, enum node_kind kind, struct node *a, struct node *b)
{
    return NEW(p->m, struct node, .kind = kind, .line = p->m->line, .a = a, .b = b);
}

static struct node *constant_node_make(struct parser *p, struct value value)
{
    struct node *node = gm_jj_node_new(p, N_CONSTANT, NULL, NULL);
    node->value = value;
    return node;
}

struct node *gm_jj_parse_name(struct parser *p)
{
    if (p->token->kind != T_NAME)
        gm_jj_raise_unexpected(p, "a name");
    struct node *node = constant_node_make(p, consume_token(p));
    node->kind = N_NAME;
    return node;
}

/* ---- operands ---- */

/* Consumes a comma or the closing bracket `close`, and returns whether another item follows. */
static bool advance_to_next_item(struct parser *p, const struct node *first, const char *close)
{
    if (first && !gm_jj_next_token_is(p, close))
        gm_jj_expect(p, ",");
    return !gm_jj_accept(p, close);
}

/* Makes a list or tuple node. If all items are constants, the value is built once here, and not at
   each evaluation. */
static struct node *sequence_node_make(struct parser *p, enum node_kind kind, struct node *first)
{
    for (const struct node *item = first; item; item = item->next)
        if (item->kind != N_CONSTANT)
            return gm_jj_node_new(p, kind, first, NULL);
    size_t mark = gm_jj_stack_mark(p->m);
    for (const struct node *item = first; item; item = item->next)
        gm_jj_push(p->m, item->value);
    return constant_node_make(p, gm_jj_stack_take(p->m, mark, kind == N_LIST ? LIST : TUPLE));
}

static struct node *parse_list_or_dict(struct parser *p, bool dict)
{
    struct node *first = NULL, **last = &first;
    while (advance_to_next_item(p, first, dict ? "}" : "]")) {
        *last = gm_jj_parse_expression(p);
        last = &(*last)->next;
        if (dict) {
            gm_jj_expect(p, ":");
            *last = gm_jj_parse_expression(p);
            last = &(*last)->next;
        }
    }
    return dict ? gm_jj_node_new(p, N_DICT, first, NULL) : sequence_node_make(p, N_LIST, first);
}

static struct node *parse_primary(struct parser *p)
{
    if (gm_jj_accept(p, "true") || gm_jj_accept(p, "True"))
        return constant_node_make(p, BOOL_OF(true));
    if (gm_jj_accept(p, "false") || gm_jj_accept(p, "False"))
        return constant_node_make(p, BOOL_OF(false));
    if (gm_jj_accept(p, "none") || gm_jj_accept(p, "None"))
        return constant_node_make(p, NONE_VALUE);
    if (gm_jj_accept(p, "["))
        return parse_list_or_dict(p, false);
    if (gm_jj_accept(p, "{"))
        return parse_list_or_dict(p, true);
    struct node *node;
    if (gm_jj_accept(p, "(")) {
        node = gm_jj_next_token_is(p, ")") ? sequence_node_make(p, N_TUPLE, NULL)
                                           : gm_jj_parse_tuple(p, true);
        gm_jj_expect(p, ")");
    } else if (p->token->kind == T_NAME) {
        node = gm_jj_parse_name(p);
        gm_jj_name_use_record(p, node, LOAD);
    } else if (p->token->kind == T_LITERAL) {
        node = constant_node_make(p, consume_token(p));
        while (node->value.kind == STRING && p->token->kind == T_LITERAL &&
               p->token->value.kind == STRING)
            node->value = gm_jj_concatenate(p->m, node->value, consume_token(p));
        /* Renders share the constant, so none may extend it in place. */
        node->value.growable = false;
    } else {
        gm_jj_raise_unexpected(p, "an expression");
    }
    return node;
}

/* Parses a call's arguments, after the opening "(". */
static struct node *parse_arguments(struct parser *p)
{
    struct node *first = NULL, **last = &first;
    bool named = false;
    for (int count = 0; advance_to_next_item(p, first, ")"); count++, last = &(*last)->next) {
        if (count == MAX_ARGUMENTS)
            gm_jj_fail(p->m, GM_LIMIT, "a call exceeds the limit of %d arguments", MAX_ARGUMENTS);
        if (gm_jj_next_token_is(p, "*"))
            gm_jj_refuse(p->m, "unpacking arguments with *");
        if (gm_jj_accept(p, "**")) {
            *last = gm_jj_node_new(p, N_SPREAD, gm_jj_parse_expression(p), NULL);
            gm_jj_accept(p, ",");
            gm_jj_expect(p, ")");
            break;
        }
        if (p->token->kind == T_NAME && is_word(p->token->next, "=")) {
            named = true;
            *last = gm_jj_parse_name(p);
            consume_token(p);
            (*last)->kind = N_KEYWORD;
            (*last)->a = gm_jj_parse_expression(p);
        } else if (named) {
            gm_jj_raise_unexpected(p, "a named argument");
        } else {
            *last = gm_jj_parse_expression(p);
        }
    }
    return first;
}

static struct node *parse_slice_bound(struct parser *p)
{
    return gm_jj_next_token_is(p, ":") || gm_jj_next_token_is(p, "]")
               ? constant_node_make(p, NONE_VALUE)
               : gm_jj_parse_expression(p);
}

/* Parses a subscript or slice, after the opening "[". */
static struct node *parse_subscript(struct parser *p, struct node *object)
{
    struct node *key =
        gm_jj_next_token_is(p, ":") ? parse_slice_bound(p) : gm_jj_parse_expression(p);
    bool slice = gm_jj_accept(p, ":");
    if (slice) {
        key->next = parse_slice_bound(p);
        key->next->next =
            gm_jj_accept(p, ":") ? parse_slice_bound(p) : constant_node_make(p, NONE_VALUE);
    }
    if (gm_jj_next_token_is(p, ","))
        gm_jj_refuse(p->m, "a subscript with a comma");
    gm_jj_expect(p, "]");
    return gm_jj_node_new(p, slice ? N_SLICE : N_SUBSCRIPT, object, key);
}

static struct node *parse_postfix(struct parser *p, struct node *node)
{
    for (;;) {
        if (gm_jj_accept(p, "[")) {
            node = parse_subscript(p, node);
        } else if (gm_jj_accept(p, "(")) {
            node = gm_jj_node_new(p, N_CALL, node, NULL);
            node->b = parse_arguments(p);
        } else if (!gm_jj_accept(p, ".")) {
            return node;
        } else if (p->token->value.kind == INT) {
            node = gm_jj_node_new(p, N_SUBSCRIPT, node, constant_node_make(p, consume_token(p)));
        } else {
            struct node *object = node;
            node = gm_jj_parse_name(p);
            node->kind = N_ATTRIBUTE;
            node->a = object;
        }
    }
}

/* ---- filters and tests ---- */

void gm_jj_refuse_unknown(struct machine *m, const struct node *builtin)
{
    m->line = builtin->line;
    gm_jj_refuse(m, "the filter or test '%.*s'", SHOWN(builtin->value));
}

static struct node *parse_builtin(struct parser *p, const struct builtin *table,
                                  struct node *operand)
{
    struct node *node = gm_jj_parse_name(p);
    node->kind = N_BUILTIN;
    node->a = operand;
    while (gm_jj_accept(p, ".")) /* Jinja allows dots in these names */
        node->value = gm_jj_concatenate(p->m, gm_jj_concatenate(p->m, node->value, TEXT(".")),
                                        gm_jj_parse_name(p)->value);
    node->builtin = gm_jj_builtin_find(table, node->value);
    if (!node->builtin && !p->unknown)
        p->unknown = node;
    bool operand_follows = p->token->kind == T_LITERAL || gm_jj_next_token_is(p, "[") ||
                           gm_jj_next_token_is(p, "{") ||
                           (p->token->kind == T_NAME && !gm_jj_next_token_is(p, "else") &&
                            !gm_jj_next_token_is(p, "or") && !gm_jj_next_token_is(p, "and"));
    if (gm_jj_accept(p, "("))
        node->b = parse_arguments(p);
    else if (table == gm_jj_tests && gm_jj_next_token_is(p, "is"))
        gm_jj_raise(p->m, "tests cannot be chained with 'is'");
    else if (table == gm_jj_tests && operand_follows)
        node->b = parse_postfix(p, parse_primary(p));
    return node;
}

struct node *gm_jj_parse_filter(struct parser *p, struct node *operand)
{
    return parse_builtin(p, gm_jj_filters, operand);
}

static struct node *parse_filters(struct parser *p, struct node *node)
{
    for (;;) {
        if (gm_jj_accept(p, "|")) {
            node = gm_jj_parse_filter(p, node);
        } else if (gm_jj_accept(p, "is")) {
            bool negated = gm_jj_accept(p, "not");
            node = parse_builtin(p, gm_jj_tests, node);
            node = negated ? gm_jj_node_new(p, N_NOT, node, NULL) : node;
        } else if (gm_jj_accept(p, "(")) {
            node = gm_jj_node_new(p, N_CALL, node, parse_arguments(p));
        } else {
            return node;
        }
    }
}

/* ---- operators ---- */

static bool accept_operator(struct parser *p, enum precedence precedence, enum op *op)
{
    for (*op = OP_EQUAL; *op <= OP_POWER; ++*op) {
        if (operators[*op].precedence != precedence || !gm_jj_next_token_is(p, operators[*op].sign))
            continue;
        if (*op == OP_NOT_IN && !is_word(p->token->next, "in"))
            return false;
        consume_token(p);
        return *op != OP_NOT_IN || gm_jj_accept(p, "in");
    }
    return false;
}

static struct node *parse_unary(struct parser *p)
{
    enum op op;
    if (!accept_operator(p, SUM, &op))
        return parse_postfix(p, parse_primary(p));
    gm_jj_depth_enter(p->m);
    struct node *node = gm_jj_node_new(p, N_SIGN, parse_unary(p), NULL);
    node->op = op;
    p->m->depth--;
    return node;
}

static struct node *parse_arithmetic(struct parser *p, enum precedence precedence)
{
    if (precedence == UNARY)
        return parse_filters(p, parse_unary(p));
    struct node *node = parse_arithmetic(p, precedence + 1);
    for (enum op op; accept_operator(p, precedence, &op);) {
        node = gm_jj_node_new(p, N_OPERATOR, node, NULL);
        node->op = op;
        node->b = parse_arithmetic(p, precedence + 1);
    }
    return node;
}

static struct node *parse_comparison(struct parser *p)
{
    struct node *left = parse_arithmetic(p, SUM), *first = NULL, **last = &first;
    for (enum op op; accept_operator(p, COMPARISON, &op); last = &(*last)->next) {
        *last = gm_jj_node_new(p, N_SIGN, parse_arithmetic(p, SUM), NULL);
        (*last)->op = op;
    }
    return first ? gm_jj_node_new(p, N_COMPARE, left, first) : left;
}

static struct node *parse_not(struct parser *p)
{
    /* Every nested bracket passes through here and uses many C stack frames, so it counts as
       several levels. */
    enum { LEVELS = 4 };
    p->m->depth += LEVELS - 1;
    gm_jj_depth_enter(p->m);
    struct node *node =
        gm_jj_accept(p, "not") ? gm_jj_node_new(p, N_NOT, parse_not(p), NULL) : parse_comparison(p);
    p->m->depth -= LEVELS;
    return node;
}

static struct node *parse_and(struct parser *p)
{
    struct node *node = parse_not(p);
    while (gm_jj_accept(p, "and"))
        node = gm_jj_node_new(p, N_AND, node, parse_not(p));
    return node;
}

static struct node *parse_or(struct parser *p)
{
    struct node *node = parse_and(p);
    while (gm_jj_accept(p, "or"))
        node = gm_jj_node_new(p, N_OR, node, parse_and(p));
    return node;
}

struct node *gm_jj_parse_expression(struct parser *p)
{
    const struct node *unknown = p->unknown;
    gm_jj_depth_enter(p->m);
    struct node *node = parse_or(p);
    while (gm_jj_accept(p, "if")) {
        node = gm_jj_node_new(p, N_CHOICE, parse_or(p), node);
        node->c = gm_jj_accept(p, "else")
                      ? gm_jj_parse_expression(p)
                      : constant_node_make(p, gm_jj_undefined(MISSING, TEXT("else")));
        p->unknown = unknown;
    }
    p->m->depth--;
    return node;
}

struct node *gm_jj_parse_tuple(struct parser *p, bool with_choice)
{
    struct node *first = with_choice ? gm_jj_parse_expression(p) : parse_or(p);
    if (!gm_jj_next_token_is(p, ","))
        return first;
    for (struct node *last = first; gm_jj_accept(p, ","); last = last->next) {
        if (gm_jj_next_token_is(p, ")") || gm_jj_next_token_is(p, "}}") ||
            gm_jj_next_token_is(p, "%}"))
            break;
        last->next = with_choice ? gm_jj_parse_expression(p) : parse_or(p);
    }
    return sequence_node_make(p, N_TUPLE, first);
}
