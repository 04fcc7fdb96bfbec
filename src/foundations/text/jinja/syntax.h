/* A template's tokens, its syntax tree and the scopes of its names. Private to this folder. */
#ifndef GM_TEXT_JINJA_SYNTAX_H
#define GM_TEXT_JINJA_SYNTAX_H

#include "foundations/text/jinja/value.h"

/* T_SIGN is an operator or a bracket, or one of "{{", "}}", "{%" and "%}". */
enum token_kind { T_END, T_TEXT, T_NAME, T_SIGN, T_LITERAL };

struct token {
    enum token_kind kind;
    unsigned line;
    struct value value; /* the literal, or the token's text */
    struct token *next;
};

enum node_kind {
    N_CONSTANT,  /* a literal, held in `value` */
    N_NAME,      /* a variable named `value`, bound to `symbol` */
    N_LIST,      /* [a, ...], with the items linked from `a` */
    N_TUPLE,     /* (a, ...), with the items linked from `a` */
    N_DICT,      /* {key: value, ...}, with keys and values alternating in the list `a` */
    N_ATTRIBUTE, /* the attribute access a.value */
    N_SUBSCRIPT, /* a[b] */
    N_SLICE,     /* a[start:stop:step], with the three bounds linked from `b` */
    N_CALL,      /* a call of `a`, with the arguments linked from `b` */
    /* The filter `a | value(b...)` or the test `a is value(b...)`. `builtin` is NULL if the name is
       unknown. */
    N_BUILTIN,
    N_KEYWORD,  /* the named argument value=a, or a macro's parameter `b` with default `a` */
    N_SPREAD,   /* **a, the last argument */
    N_NOT,      /* not a */
    N_SIGN,     /* the unary `op` applied to `a`, or one link of an N_COMPARE */
    N_AND,      /* a and b */
    N_OR,       /* a or b */
    N_OPERATOR, /* the binary operation a `op` b */
    /* A chained comparison such as x < y < z: `a`, then one N_SIGN in `b` for each operator. */
    N_COMPARE,
    N_CHOICE,   /* b if a else c */
    N_CAPTURED, /* the text of the block that is being filtered */

    N_PRINT, /* {{ a }}, or literal text */
    /* An if statement. `a` lists its branches, each an N_CHOICE with the statements `b`; the else
       branch has no condition. */
    N_IF,
    /* A loop over `a`. The N_BLOCKs `b`, `c` and `d` are its body (with the targets), its `if`
       filter and its `else` part. */
    N_FOR,
    N_BLOCK, /* a scope that binds the targets `a`, around the statements or condition `b` */
    N_SET,   /* a = b */
    /* Renders the statements `b` through the filters `c`, and assigns the text to `a`, or prints it
       if `a` is NULL. */
    N_CAPTURE,
    N_MACRO,      /* the macro `a`, with the parameters `c` and the body `b` */
    N_GENERATION, /* a {% generation %} block with the body `b` */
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

/* A variable of a scope. Jinja binds names at compile time: the template, a loop's body, a macro
   and a block each have their own variables. A variable starts as a copy of `outer` if that is set,
   else as undefined if `starts_undefined`, and else with the value that the caller passed. */
struct symbol {
    struct value name;
    const struct scope *scope;
    size_t slot;
    const struct symbol *outer;
    bool starts_undefined;
    struct symbol *next;
};

/* How one occurrence of a name uses the variable. */
enum use { LOAD, STORE, STORE_IN_BRANCH, PARAMETER };

struct scope {
    struct scope *parent, *next; /* `next` links all scopes in source order. */
    size_t index;
    struct mention *mentions, **last_mention;
    struct symbol *symbols;
    size_t symbol_count;
    unsigned open_branches;
    bool in_loop;  /* break and continue are allowed */
    bool in_macro; /* The scope is in a macro, or in a block that Jinja compiles as one. */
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
    /* The first unknown filter or test, which fails the parse. As in Jinja, one inside a
       conditional is not recorded here, and fails only if it runs. */
    const struct node *unknown;
};

/* lex.c */
const struct token *gm_jj_lex(struct machine *m, struct gm_bytes source);

/* scope.c */
/* Opens a nested scope. Setting p->scope to its parent closes it. */
struct scope *gm_jj_scope_open(struct parser *p);
void gm_jj_name_use_record(struct parser *p, struct node *name, enum use use);
void gm_jj_names_bind(struct machine *m, struct scope *root);

/* expression.c */
struct node *gm_jj_node_new(struct parser *p, enum node_kind kind, struct node *a, struct node *b);
bool gm_jj_next_token_is(const struct parser *p, const char *word);
bool gm_jj_accept(struct parser *p, const char *word);
void gm_jj_expect(struct parser *p, const char *word);
[[noreturn]] void gm_jj_raise_unexpected(struct parser *p, const char *expected);
struct node *gm_jj_parse_name(struct parser *p);
struct node *gm_jj_parse_expression(struct parser *p);
/* Parses one expression, or a tuple of several separated by commas. */
struct node *gm_jj_parse_tuple(struct parser *p, bool with_choice);
struct node *gm_jj_parse_filter(struct parser *p, struct node *operand);
[[noreturn]] void gm_jj_refuse_unknown(struct machine *m, const struct node *builtin);

#endif
