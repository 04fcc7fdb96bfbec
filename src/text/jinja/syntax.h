/* A template's tokens, its syntax tree and the scopes of its names. Private to this folder. */
#ifndef GM_TEXT_JINJA_SYNTAX_H
#define GM_TEXT_JINJA_SYNTAX_H

#include "text/jinja/value.h"

/* T_SIGN is an operator or a bracket, or one of "{{", "}}", "{%" and "%}". */
enum token_kind { T_END, T_TEXT, T_NAME, T_SIGN, T_LITERAL };

struct token {
    enum token_kind kind;
    unsigned line;
    struct value value; /* the literal, or the token's text */
    struct token *next;
};

enum node_kind {
    N_CONSTANT,  /* value */
    N_NAME,      /* value, bound to symbol */
    N_LIST,      /* [a...] */
    N_TUPLE,     /* (a...) */
    N_DICT,      /* {a...}, keys and values in turn */
    N_ATTRIBUTE, /* a.value */
    N_SUBSCRIPT, /* a[b] */
    N_SLICE,     /* a[b...], with three bounds */
    N_CALL,      /* a(b...) */
    N_BUILTIN,   /* a | value(b...), or a is value(b...); builtin is NULL if it is unknown */
    N_KEYWORD,   /* value=a, among arguments; or a macro's parameter b with the default a */
    N_SPREAD,    /* **a, the last argument */
    N_NOT,       /* not a */
    N_SIGN,      /* op a */
    N_AND,       /* a and b */
    N_OR,        /* a or b */
    N_OPERATOR,  /* a op b */
    N_COMPARE,   /* a b..., where each of b is an N_SIGN */
    N_CHOICE,    /* b if a else c */
    N_CAPTURED,  /* the text of the block that is being filtered */

    N_PRINT,      /* a */
    N_IF,         /* a..., each an N_CHOICE with statements b, and without a condition for else */
    N_FOR,        /* for b's targets in a: the N_BLOCK b; if: the N_BLOCK c; else: the N_BLOCK d */
    N_BLOCK,      /* the statements or the condition b, in a scope that binds the targets a */
    N_SET,        /* a = b */
    N_CAPTURE,    /* a = the text of the statements b through the filters c; printed without a */
    N_MACRO,      /* a(c...) with the statements b */
    N_GENERATION, /* the statements b */
    N_BREAK,
    N_CONTINUE,
};

struct node {
    enum node_kind kind;
    enum op op;
    unsigned line;
    struct value value;
    struct node *a, *b, *c, *d, *next;
    const struct builtin *builtin;
    const struct symbol *symbol;
    struct scope *scope;
};

/* Jinja binds names when it compiles: the template, a loop's body, a macro and a block each have
   their own variables. One starts as a copy of `outer`, or undefined, or else as the caller's. */
struct symbol {
    struct value name;
    const struct scope *scope;
    size_t slot;
    const struct symbol *outer;
    bool starts_undefined;
    struct symbol *next;
};

/* How a name is mentioned. */
enum use { LOAD, STORE, STORE_IN_BRANCH, PARAMETER };

struct scope {
    struct scope *parent, *next; /* `next` in the order of the source */
    size_t index;
    struct mention *mentions, **last_mention;
    struct symbol *symbols;
    size_t symbol_count;
    unsigned open_branches;
    bool in_loop;  /* break and continue are allowed */
    bool in_macro; /* or in a block that Jinja compiles as one */
    bool defines_macro;
};

struct gm_jinja {
    struct block *blocks;
    struct node root; /* an N_BLOCK */
    size_t scope_count;
    bool has_generation;
};

struct parser {
    struct machine *m;
    struct gm_jinja *template;
    struct gm_bytes source;
    const struct token *token;
    struct scope *scope, *last_scope;
    /* The first unknown filter or test. As in Jinja, one under a condition fails only if it runs.
     */
    const struct node *unknown;
};

/* lex.c */
const struct token *gm_jj_lex(struct machine *m, struct gm_bytes source);

/* scope.c */
struct scope *gm_jj_scope_open(struct parser *p); /* p->scope = p->scope->parent closes it */
void gm_jj_mention(struct parser *p, struct node *name, enum use use);
void gm_jj_bind(struct machine *m, struct scope *root);

/* expression.c */
struct node *gm_jj_node(struct parser *p, enum node_kind kind, struct node *a, struct node *b);
bool gm_jj_sees(const struct parser *p, const char *word);
bool gm_jj_accept(struct parser *p, const char *word);
void gm_jj_expect(struct parser *p, const char *word);
_Noreturn void gm_jj_unexpected(struct parser *p, const char *expected);
struct node *gm_jj_parse_name(struct parser *p);
struct node *gm_jj_parse_expression(struct parser *p);
/* An expression, or several between commas. */
struct node *gm_jj_parse_tuple(struct parser *p, bool with_choice);
struct node *gm_jj_parse_filter(struct parser *p, struct node *operand);
_Noreturn void gm_jj_refuse_unknown(struct machine *m, const struct node *builtin);

#endif
