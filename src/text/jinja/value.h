/* Python's values as far as templates see them, and the machine that holds them. Private to this
   folder.

   A parse or a render owns one machine. All that it makes lives in the machine's arena until the
   end, so a failure simply jumps out (gm_jj_fail), and no function here returns a status. Strings
   are valid UTF-8. Nothing but a namespace ever changes, so values share their bytes freely. */
#ifndef GM_TEXT_JINJA_VALUE_H
#define GM_TEXT_JINJA_VALUE_H

#include <setjmp.h>
#include <string.h>

#include "text/jinja/jinja.h"

enum kind {
    MISSING, /* an argument that was not given, or a variable that was not looked up yet */
    UNDEFINED,
    NONE,
    BOOL,
    INT,
    FLOAT,
    STRING,
    LIST,
    TUPLE,
    RANGE,
    VIEW, /* of a dict's keys, values or items */
    GENERATOR,
    DICT,
    NAMESPACE,
    LOOP,
    MACRO,
    FUNCTION,
};

struct value {
    uint8_t kind;
    uint8_t owner; /* UNDEFINED: the kind that lacks the attribute `text`; MISSING for a variable */
    bool markup : 1;  /* STRING: went through `safe`, so that + escapes the other operand */
    bool of_keys : 1; /* VIEW */
    bool growable;    /* STRING, LIST, TUPLE: was made by gm_jj_append */
    uint32_t size;    /* bytes of `text`, or items of a list, tuple, range or view */
    union {
        int64_t integer; /* also BOOL */
        double real;
        const char *text;
        const struct value *items;
        const struct range *range;
        struct generator *generator;
        struct dict *dict; /* also NAMESPACE */
        struct loop *loop;
        const struct macro *macro;
        const struct function *function;
        const void *address;
    };
};

struct range {
    int64_t start, step;
};

struct generator {
    struct value rest; /* a list; MISSING once an unknown part of it was consumed */
};

struct dict {
    struct value *pairs; /* key, value, key, value, in the order of insertion */
    size_t count, capacity;
    const json_t *origin; /* NULL unless it is part of the variables */
};

struct machine {
    jmp_buf exit;
    struct gm_error error;
    unsigned line, depth;
    int64_t steps_left, bytes_left;
    struct block *blocks;
    char *room;
    size_t room_bytes;
    /* The output, and on top of it the strings and lists that are being built. */
    struct gm_buf stack;
    /* The string that was indexed last, so that a walk through it takes linear time. */
    struct {
        struct value string;
        size_t length, index, offset;
    } cursor;
    const struct gm_jinja_output *out;
};

/* ---- machine.c ---- */

/* Runs `work`; what it allocated stays in m->blocks, also after a failure. */
enum gm_status gm_jj_run(struct machine *m, void (*work)(void *), void *ctx, struct gm_error *err);
void gm_jj_free(struct block *blocks);
_Noreturn void gm_jj_fail(struct machine *m, enum gm_status status, const char *format, ...)
    GM_PRINTF(3, 4);
#define gm_jj_raise(m, ...) gm_jj_fail(m, GM_INVALID, __VA_ARGS__)
#define gm_jj_refuse(m, ...)                                                                       \
    gm_jj_fail(m, GM_UNSUPPORTED, __VA_ARGS__) /* " is not supported" follows                      \
                                                */
/* The arguments of "%.*s" for a string in a message. */
#define SHOWN(string) (int)((string).size < 400 ? (string).size : 400), (string).text

void *gm_jj_alloc(struct machine *m, size_t size_bytes); /* not cleared */
#define NEW(m, type, ...)                                                                          \
    ((type *)memcpy(gm_jj_alloc(m, sizeof(type)), &(type){__VA_ARGS__}, sizeof(type)))
/* Two strings, lists or tuples in a row. Appending to the result again and again is linear. */
struct value gm_jj_append(struct machine *m, struct value a, struct value b);

void gm_jj_put(struct machine *m, const void *data, size_t size_bytes);
/* Moves what was put since gm_jj_mark from the stack into a string, list, tuple or view. */
struct value gm_jj_take(struct machine *m, size_t mark, enum kind kind);

enum { MAX_DEPTH = 1000, BYTES_PER_STEP = 8 };

static inline void gm_jj_charge(struct machine *m, size_t steps)
{
    m->steps_left -= (int64_t)steps;
    if (m->steps_left < 0)
        gm_jj_fail(m, GM_LIMIT, "the template exceeds the limit on steps");
}

/* Guards a recursion; m->depth-- ends it. */
static inline void gm_jj_descend(struct machine *m)
{
    gm_jj_charge(m, 1);
    if (++m->depth > MAX_DEPTH)
        gm_jj_fail(m, GM_LIMIT, "the template exceeds the limit on nesting");
}

/* The parser's machine has no output. */
static inline bool gm_jj_is_strict(const struct machine *m)
{
    return m->out && m->out->strict;
}

static inline size_t gm_jj_mark(const struct machine *m)
{
    return m->stack.size_bytes;
}

static inline void gm_jj_puts(struct machine *m, const char *text)
{
    gm_jj_put(m, text, strlen(text));
}

static inline void gm_jj_push(struct machine *m, struct value item)
{
    gm_jj_put(m, &item, sizeof item);
}

/* ---- value.c ---- */

#define NOTHING          ((struct value){.kind = MISSING})
#define NONE_VALUE       ((struct value){.kind = NONE})
#define BOOL_OF(truth)   ((struct value){.kind = BOOL, .integer = (truth) ? 1 : 0})
#define INT_OF(number)   ((struct value){.kind = INT, .integer = (int64_t)(number)})
#define FLOAT_OF(number) ((struct value){.kind = FLOAT, .real = (number)})
#define SPAN(start, size_bytes)                                                                    \
    ((struct value){.kind = STRING, .size = (uint32_t)(size_bytes), .text = (start)})
#define TEXT(literal) SPAN(literal, sizeof(literal) - 1)

static inline bool gm_jj_is_integer(struct value v)
{
    return v.kind == BOOL || v.kind == INT;
}

static inline bool gm_jj_is_number(struct value v)
{
    return v.kind >= BOOL && v.kind <= FLOAT;
}

/* Whether an argument was given and is not None. */
static inline bool gm_jj_given(struct value v)
{
    return v.kind != MISSING && v.kind != NONE;
}

static inline bool gm_jj_same_text(struct value a, struct value b)
{
    return a.size == b.size && memcmp(a.text, b.text, a.size) == 0;
}

static inline bool gm_jj_spells(struct value string, const char *word)
{
    return string.size > 0 && string.text[0] == word[0] &&
           gm_jj_same_text(string, SPAN(word, strlen(word)));
}

const char *gm_jj_type_name(struct value v);
struct value gm_jj_undefined(enum kind owner, struct value name);
/* These raise what Python would if the value is undefined or of another type. */
struct value gm_jj_defined(struct machine *m, struct value v);
struct value gm_jj_string(struct machine *m, struct value v);
int64_t gm_jj_integer(struct machine *m, struct value v);
double gm_jj_real(struct machine *m, struct value v);

bool gm_jj_truth(struct value v);
bool gm_jj_equal(struct machine *m, struct value a, struct value b);
int gm_jj_order(struct machine *m, struct value a, struct value b); /* -1, 0 or 1 */
bool gm_jj_contains(struct machine *m, struct value container, struct value item);
size_t gm_jj_length(struct machine *m, struct value v);
/* What iterating over it gives, as a list. It exhausts a generator. */
struct value gm_jj_items(struct machine *m, struct value v);
/* The same for a caller that may stop early. */
struct value gm_jj_some_items(struct machine *m, struct value v);
struct value gm_jj_at(struct value sequence, size_t index); /* of a list, tuple or range */
struct value gm_jj_generator(struct machine *m, struct value list);
/* Sorts pairs of a key and a value by their keys, stably and in place. */
void gm_jj_sort(struct machine *m, struct value *pairs, size_t count, bool reverse);

bool gm_jj_is_hashable(struct machine *m, struct value key);
struct value gm_jj_dict(struct machine *m, enum kind kind, size_t capacity);
void gm_jj_dict_set(struct machine *m, struct dict *dict, struct value key, struct value value);
struct value gm_jj_dict_get(struct machine *m, const struct dict *dict,
                            struct value key); /* or MISSING */
/* The pairs, for a caller that takes all the values. */
const struct value *gm_jj_dict_pairs(struct machine *m, const struct dict *dict);

/* ---- operators.c ---- */

enum op {
    OP_EQUAL,
    OP_UNEQUAL,
    OP_LESS,
    OP_AT_MOST,
    OP_GREATER,
    OP_AT_LEAST,
    OP_IN,
    OP_NOT_IN,
    OP_ADD,
    OP_SUBTRACT,
    OP_CONCAT,
    OP_MULTIPLY,
    OP_DIVIDE,
    OP_FLOOR_DIVIDE,
    OP_MODULO,
    OP_POWER,
};

bool gm_jj_compare(struct machine *m, enum op op, struct value a, struct value b);
struct value gm_jj_operate(struct machine *m, enum op op, struct value a, struct value b);
struct value gm_jj_negate(struct machine *m, struct value v);
struct value gm_jj_attribute(struct machine *m, struct value object, struct value name); /* a.b */
struct value gm_jj_subscript(struct machine *m, struct value object, struct value key);  /* a[b] */
struct value gm_jj_slice(struct machine *m, struct value v, const struct value bounds[static 3]);

/* ---- print.c ---- */

void gm_jj_print(struct machine *m, struct value v); /* puts str(v) */
struct value gm_jj_str(struct machine *m, struct value v);
struct value gm_jj_escape(struct machine *m, struct value v);
struct value gm_jj_percent(struct machine *m, struct value format, struct value arguments);

/* ---- strings.c ---- */

enum side { LEFT = 1, RIGHT = 2, BOTH = 3 };
enum casing { LOWER, UPPER, CAPITALIZE, TITLE_METHOD, TITLE_FILTER };

size_t gm_jj_read(struct value string, size_t offset, uint32_t *code); /* returns its bytes */
void gm_jj_put_char(struct machine *m, uint32_t code);
size_t gm_jj_char_count(struct machine *m, struct value string);
struct value gm_jj_chars(struct machine *m, struct value string, size_t begin, size_t end);
/* The byte offset of the first match from that side, or -1. */
int64_t gm_jj_find(struct machine *m, struct value string, struct value part, enum side from);
/* Strips whitespace unless `chars` is given. */
struct value gm_jj_strip(struct machine *m, struct value string, struct value chars,
                         enum side side);
struct value gm_jj_recase(struct machine *m, struct value string, enum casing casing);
struct value gm_jj_replace(struct machine *m, struct value string, struct value old,
                           struct value new, struct value count);
struct value gm_jj_lines(struct machine *m, struct value string, bool keep_ends);

/* ---- builtins.c: filters, tests, methods and global functions ---- */

enum { MAX_ARGUMENTS = 64, MAX_PARAMETERS = 4 };

struct arguments {
    const struct value *values; /* the positional ones, then the named ones */
    const struct value *names;  /* of the named ones */
    size_t positional, named;
};

struct call {
    struct value self; /* what is filtered or tested, or whose method is called */
    struct value arg[MAX_PARAMETERS];
    struct arguments all;
    int variant;
};

struct builtin {
    const char *name;                                             /* NULL ends a table */
    struct value (*run)(struct machine *m, const struct call *c); /* NULL: it is refused */
    /* The names of c->arg, between spaces; "_" has no name. NULL takes anything, in c->all. */
    const char *parameters;
    unsigned required;
    int variant;
};

struct function {
    const struct builtin *builtin;
    struct value self;
};

extern const struct builtin gm_jj_filters[], gm_jj_tests[], gm_jj_globals[], gm_jj_string_methods[];

const struct builtin *gm_jj_builtin(const struct builtin *table, struct value name); /* or NULL */
const struct builtin *gm_jj_method(struct machine *m, struct value object, struct value name);
struct value gm_jj_call(struct machine *m, const struct builtin *builtin, struct value self,
                        struct arguments arguments);
struct value gm_jj_dict_view(struct machine *m, const struct dict *dict, enum side side);
void gm_jj_check_attribute(struct machine *m, struct value name); /* of a namespace */
struct value gm_jj_tojson(struct machine *m, const struct call *c);
struct value gm_jj_format(struct machine *m, const struct call *c);

/* ---- strict.c: each of these raises only in a strict render ---- */

void gm_jj_check_printed(struct machine *m, struct value v);
void gm_jj_check_sequence(struct machine *m, struct value v);
struct value gm_jj_check_condition(struct machine *m, struct value v);

/* ---- variables.c ---- */

/* Also sets the machine's limits, and initializes its stack. */
struct value gm_jj_variables(struct machine *m, const json_t *object);

/* ---- render.c ---- */

struct value gm_jj_loop_attribute(struct machine *m, struct loop *loop, struct value name);

#endif
