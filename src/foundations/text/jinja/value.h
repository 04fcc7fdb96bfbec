/* The Python values that templates see, and the interpreter state (struct machine) that holds them.
   Private to this folder.

   Each parse or render owns one machine. Everything is allocated in the machine's arena and freed
   at the end, so a failure simply longjmps out (gm_jj_fail), and no function here returns a status.
   Strings are valid UTF-8. Only namespaces are mutable, so values share their bytes freely. */
#ifndef GM_TEXT_JINJA_VALUE_H
#define GM_TEXT_JINJA_VALUE_H

#include <setjmp.h>
#include <string.h>

#include "foundations/text/jinja/jinja.h"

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
    VIEW, /* a view of a dict's keys, values or items */
    GENERATOR,
    DICT,
    NAMESPACE,
    LOOP,
    MACRO,
    FUNCTION,
};

struct value {
    uint8_t kind;
    /* For UNDEFINED: the kind of object that lacks the attribute `text`, or MISSING for a
       variable. */
    uint8_t owner;
    bool markup : 1;  /* For STRING: it is marked `safe`, so + escapes the other operand. */
    bool of_keys : 1; /* For VIEW: it shows the dict's keys. */
    /* For STRING, LIST and TUPLE: gm_jj_concatenate made it, and may extend it in place. */
    bool growable;
    uint32_t size; /* bytes of `text`, or items of a list, tuple, range or view */
    union {
        int64_t integer; /* for INT and BOOL */
        double real;
        const char *text;
        const struct value *items;
        const struct range *range;
        struct generator *generator;
        struct dict *dict; /* for DICT and NAMESPACE */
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
    /* The list of remaining items, or MISSING once an unknown number were consumed. */
    struct value rest;
};

struct dict {
    struct value *pairs; /* key, value, key, value, in the order of insertion */
    size_t count, capacity;
    const json_t *origin; /* the caller's JSON object that the dict was imported from, or NULL */
};

struct machine {
    jmp_buf exit;
    struct gm_error error;
    unsigned line, depth;
    int64_t steps_left, bytes_left;
    struct block *blocks;
    char *room;
    size_t room_bytes;
    /* Holds the output so far, followed by any strings and lists that are being built. */
    struct gm_buf stack;
    /* Caches the position in the string that was indexed last, so that a loop over its characters
       takes linear time. */
    struct {
        struct value string;
        size_t length, index, offset;
    } cursor;
    const struct gm_jinja_output *out;
};

/* ---- machine.c ---- */

/* Runs `work`, and catches gm_jj_fail. Its allocations stay in m->blocks, even after a failure. */
enum gm_status gm_jj_run_catching_errors(struct machine *m, void (*work)(void *), void *ctx,
                                         struct gm_error *err);
void gm_jj_free(struct block *blocks);
[[noreturn]] void gm_jj_fail(struct machine *m, enum gm_status status, const char *format, ...)
    GM_PRINTF(3, 4);
#define gm_jj_raise(m, ...) gm_jj_fail(m, GM_INVALID, __VA_ARGS__)
#define gm_jj_refuse(m, ...)                                                                       \
    gm_jj_fail(m, GM_UNSUPPORTED, __VA_ARGS__) /* appends " is not supported" to the message */
/* Expands to the printf arguments for "%.*s", showing at most 400 bytes of a string value. */
#define SHOWN(string) (int)((string).size < 400 ? (string).size : 400), (string).text

/* Allocates uninitialized memory from the arena. */
void *gm_jj_alloc(struct machine *m, size_t size_bytes);
#define NEW(m, type, ...)                                                                          \
    ((type *)memcpy(gm_jj_alloc(m, sizeof(type)), &(type){__VA_ARGS__}, sizeof(type)))
/* Concatenates two strings, lists or tuples. Repeated appends to the result take linear time. */
struct value gm_jj_concatenate(struct machine *m, struct value a, struct value b);

void gm_jj_put_bytes(struct machine *m, const void *data, size_t size_bytes);
/* Pops everything pushed onto the stack since `mark` (from gm_jj_stack_mark), and returns it as a
   string, list, tuple or view. */
struct value gm_jj_stack_take(struct machine *m, size_t mark, enum kind kind);

enum { MAX_DEPTH = 1000, BYTES_PER_STEP = 8 };

static inline void gm_jj_steps_charge(struct machine *m, size_t steps)
{
    m->steps_left -= (int64_t)steps;
    if (m->steps_left < 0)
        gm_jj_fail(m, GM_LIMIT, "the template exceeds the limit on steps");
}

/* Enters one level of recursion, and enforces the depth limit. The caller leaves with
   m->depth--. */
static inline void gm_jj_depth_enter(struct machine *m)
{
    gm_jj_steps_charge(m, 1);
    if (++m->depth > MAX_DEPTH)
        gm_jj_fail(m, GM_LIMIT, "the template exceeds the limit on nesting");
}

/* Returns whether this is a strict render. During parsing, m->out is NULL. */
static inline bool gm_jj_is_strict(const struct machine *m)
{
    return m->out && m->out->strict;
}

static inline size_t gm_jj_stack_mark(const struct machine *m)
{
    return m->stack.size_bytes;
}

static inline void gm_jj_puts(struct machine *m, const char *text)
{
    gm_jj_put_bytes(m, text, strlen(text));
}

static inline void gm_jj_push(struct machine *m, struct value item)
{
    gm_jj_put_bytes(m, &item, sizeof item);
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
static inline bool gm_jj_is_given(struct value v)
{
    return v.kind != MISSING && v.kind != NONE;
}

static inline bool gm_jj_same_text(struct value a, struct value b)
{
    return a.size == b.size && memcmp(a.text, b.text, a.size) == 0;
}

static inline bool gm_jj_string_equals(struct value string, const char *word)
{
    return string.size > 0 && string.text[0] == word[0] &&
           gm_jj_same_text(string, SPAN(word, strlen(word)));
}

const char *gm_jj_type_name(struct value v);
struct value gm_jj_undefined(enum kind owner, struct value name);
/* These check a value's type, and raise Python's error if it is undefined or of another type. */
struct value gm_jj_defined_require(struct machine *m, struct value v);
struct value gm_jj_string_require(struct machine *m, struct value v);
int64_t gm_jj_integer_require(struct machine *m, struct value v);
double gm_jj_as_double(struct machine *m, struct value v);

bool gm_jj_is_truthy(struct value v);
bool gm_jj_equal(struct machine *m, struct value a, struct value b);
/* Compares two values, and returns -1, 0 or 1. */
int gm_jj_three_way_compare(struct machine *m, struct value a, struct value b);
bool gm_jj_contains(struct machine *m, struct value container, struct value item);
size_t gm_jj_length(struct machine *m, struct value v);
/* Returns the items that iterating over `v` gives, as a list. A generator is exhausted. */
struct value gm_jj_to_list(struct machine *m, struct value v);
/* Like gm_jj_to_list, for a caller that may stop early. A generator is then unusable afterwards. */
struct value gm_jj_items_partial(struct machine *m, struct value v);
/* Returns an item of a list, tuple or range. */
struct value gm_jj_item_at(struct value sequence, size_t index);
struct value gm_jj_generator_new(struct machine *m, struct value list);
/* Sorts pairs of a key and a value by their keys, stably and in place. */
void gm_jj_sort(struct machine *m, struct value *pairs, size_t count, bool reverse);

bool gm_jj_is_hashable(struct machine *m, struct value key);
struct value gm_jj_dict_new(struct machine *m, enum kind kind, size_t capacity);
void gm_jj_dict_set(struct machine *m, struct dict *dict, struct value key, struct value value);
struct value gm_jj_dict_get(struct machine *m, const struct dict *dict,
                            struct value key); /* Returns MISSING if the key is absent. */
/* Returns the dict's key-value pairs, and reports to on_read that all values were read. */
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

void gm_jj_print(struct machine *m, struct value v); /* Writes Python's str(v) to the stack. */
struct value gm_jj_str(struct machine *m, struct value v);
struct value gm_jj_escape(struct machine *m, struct value v);
struct value gm_jj_percent_format(struct machine *m, struct value format, struct value arguments);

/* ---- strings.c ---- */

enum side { LEFT = 1, RIGHT = 2, BOTH = 3 };
enum casing { LOWER, UPPER, CAPITALIZE, TITLE_METHOD, TITLE_FILTER };

/* Decodes the character at a byte offset, and returns its length in bytes. */
size_t gm_jj_char_decode(struct value string, size_t offset, uint32_t *code);
void gm_jj_put_char(struct machine *m, uint32_t code);
size_t gm_jj_char_count(struct machine *m, struct value string);
struct value gm_jj_substring(struct machine *m, struct value string, size_t begin, size_t end);
/* Returns the byte offset of the first match of `part`, searching from the given side, or -1. */
int64_t gm_jj_find(struct machine *m, struct value string, struct value part, enum side from);
/* Strips the characters in `chars`, or whitespace if `chars` is not given. */
struct value gm_jj_strip(struct machine *m, struct value string, struct value chars,
                         enum side side);
struct value gm_jj_recase(struct machine *m, struct value string, enum casing casing);
struct value gm_jj_replace(struct machine *m, struct value string, struct value old,
                           struct value new, struct value count);
struct value gm_jj_lines_split(struct machine *m, struct value string, bool keep_ends);

/* ---- builtins.c: filters, tests, methods and global functions ---- */

enum { MAX_ARGUMENTS = 64, MAX_PARAMETERS = 4 };

struct arguments {
    const struct value *values; /* the positional arguments, then the named ones */
    const struct value *names;  /* the names of the named arguments */
    size_t positional, named;
};

struct call {
    struct value self; /* the value being filtered or tested, or the object of a method call */
    struct value arg[MAX_PARAMETERS];
    struct arguments all;
    int variant;
};

struct builtin {
    const char *name; /* NULL ends a table */
    /* The builtin's implementation, or NULL if calling it is refused. */
    struct value (*run)(struct machine *m, const struct call *c);
    /* The space-separated parameter names for c->arg, with "_" for a positional-only one. If it is
       NULL, any arguments are accepted, and passed in c->all. */
    const char *parameters;
    unsigned required;
    int variant;
};

struct function {
    const struct builtin *builtin;
    struct value self;
};

extern const struct builtin gm_jj_filters[], gm_jj_tests[], gm_jj_globals[], gm_jj_string_methods[];

/* Looks up a builtin by name, and returns NULL if the table has none. */
const struct builtin *gm_jj_builtin_find(const struct builtin *table, struct value name);
const struct builtin *gm_jj_method_find(struct machine *m, struct value object, struct value name);
struct value gm_jj_call(struct machine *m, const struct builtin *builtin, struct value self,
                        struct arguments arguments);
struct value gm_jj_dict_view(struct machine *m, const struct dict *dict, enum side side);
/* Raises an error if `name` is not allowed as a namespace's attribute. */
void gm_jj_check_attribute(struct machine *m, struct value name);
struct value gm_jj_tojson(struct machine *m, const struct call *c);
struct value gm_jj_format(struct machine *m, const struct call *c);

/* ---- strict.c: each of these raises only in a strict render ---- */

void gm_jj_check_printed(struct machine *m, struct value v);
void gm_jj_check_sequence(struct machine *m, struct value v);
struct value gm_jj_check_condition(struct machine *m, struct value v);

/* ---- variables.c ---- */

/* Converts the caller's JSON variables to values. It also sets the machine's limits from their
   size, and initializes its stack. */
struct value gm_jj_variables_import(struct machine *m, const json_t *object);

/* ---- render.c ---- */

struct value gm_jj_loop_attribute(struct machine *m, struct loop *loop, struct value name);

#endif
