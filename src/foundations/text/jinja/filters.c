/* Jinja's filters. Those that return a generator compute its items at once. */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "foundations/text/jinja/value.h"
#include "foundations/text/unicode.h"

static struct value argument_or_default(struct value argument, struct value fallback)
{
    return argument.kind == MISSING ? fallback : argument;
}

static struct value default_filter(struct machine *m, const struct call *c)
{
    (void)m;
    bool lacking =
        c->self.kind == UNDEFINED || (gm_jj_is_truthy(c->arg[1]) && !gm_jj_is_truthy(c->self));
    return lacking ? argument_or_default(c->arg[0], TEXT("")) : c->self;
}

/* ---- strings ---- */

static struct value to_string(struct machine *m, const struct call *c)
{
    struct value string = gm_jj_str(m, c->self);
    string.markup |= c->variant;
    return string;
}

static struct value escape(struct machine *m, const struct call *c)
{
    return gm_jj_escape(m, c->self);
}

static struct value trim(struct machine *m, const struct call *c)
{
    struct value string = gm_jj_strip(m, gm_jj_str(m, c->self), c->arg[0], BOTH);
    string.markup = c->self.markup;
    return string;
}

static struct value change_case(struct machine *m, const struct call *c)
{
    struct value string = gm_jj_recase(m, gm_jj_str(m, c->self), c->variant);
    string.markup = c->self.markup && c->variant != TITLE_FILTER;
    return string;
}

static struct value replace(struct machine *m, const struct call *c)
{
    return gm_jj_replace(m, gm_jj_str(m, c->self), gm_jj_str(m, c->arg[0]), gm_jj_str(m, c->arg[1]),
                         c->arg[2]);
}

static struct value format(struct machine *m, const struct call *c)
{
    if (c->all.named > 0)
        gm_jj_refuse(m, "the filter 'format' with named arguments");
    struct value tuple = {
        .kind = TUPLE, .size = (uint32_t)c->all.positional, .items = c->all.values};
    return gm_jj_percent_format(m, gm_jj_str(m, c->self), tuple);
}

static struct value indent(struct machine *m, const struct call *c)
{
    struct value margin = argument_or_default(c->arg[0], INT_OF(4));
    if (margin.kind != STRING)
        margin = gm_jj_operate(m, OP_MULTIPLY, TEXT(" "), margin);
    if (margin.markup)
        gm_jj_refuse(m, "indenting by a safe string");
    struct value lines = gm_jj_lines_split(
        m, gm_jj_concatenate(m, gm_jj_string_require(m, c->self), TEXT("\n")), false);
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < lines.size; i++) {
        gm_jj_puts(m, i > 0 ? "\n" : "");
        if (i == 0 ? gm_jj_is_truthy(c->arg[1])
                   : lines.items[i].size > 0 || gm_jj_is_truthy(c->arg[2]))
            gm_jj_print(m, margin);
        gm_jj_print(m, lines.items[i]);
    }
    struct value string = gm_jj_stack_take(m, mark, STRING);
    string.markup = c->self.markup;
    return string;
}

/* ---- numbers ---- */

/* Parses a string as a number, and returns MISSING if it is not one. */
static struct value number_parse(struct machine *m, struct value string)
{
    string = gm_jj_strip(m, string, NOTHING, BOTH);
    bool digits = false, unusual = false;
    gm_jj_steps_charge(m, 16 + string.size);
    for (size_t at = 0; at < string.size;) {
        uint32_t code;
        at += gm_jj_char_decode(string, at, &code);
        bool digit = gm_char_class(code) == GM_CHAR_NUMBER;
        if (!digit && (code == 0 || code >= 0x80 || !strchr("+-._eEinfatyINFATY", (int)code)))
            return NOTHING;
        digits |= digit;
        unusual |= code == '_' || code >= 0x80;
    }
    if (digits && unusual)
        gm_jj_refuse(m, "reading the number '%.*s'", SHOWN(string));
    if (string.size == 0)
        return NOTHING;
    const char *text = gm_jj_concatenate(m, string, SPAN("", 1)).text;
    char *end;
    errno = 0;
    long long integer = strtoll(text, &end, 10);
    /* Zero is parsed as a float, so that "-0" keeps its sign. */
    if (*end == '\0' && errno == 0 && integer != 0)
        return INT_OF(integer);
    double real = strtod(text, &end);
    return *end == '\0' ? FLOAT_OF(real) : NOTHING;
}

static struct value to_number(struct machine *m, const struct call *c)
{
    struct value v = gm_jj_defined_require(m, c->self);
    if (c->arg[1].kind != MISSING && !gm_jj_equal(m, c->arg[1], INT_OF(10)))
        gm_jj_refuse(m, "the filter 'int' with a base");
    if (v.kind == STRING)
        v = number_parse(m, v);
    if (!gm_jj_is_number(v))
        return argument_or_default(c->arg[0], c->variant == INT ? INT_OF(0) : FLOAT_OF(0));
    if (c->variant == FLOAT)
        return v.kind == FLOAT ? v : FLOAT_OF((double)v.integer);
    if (v.kind == FLOAT && !(fabs(v.real) < 0x1p63))
        gm_jj_refuse(m, "an integer beyond 64 bits");
    return INT_OF(v.kind == FLOAT ? (int64_t)v.real : v.integer);
}

static struct value absolute(struct machine *m, const struct call *c)
{
    if (c->self.kind == FLOAT)
        return FLOAT_OF(fabs(c->self.real));
    return gm_jj_integer_require(m, c->self) < 0 ? gm_jj_negate(m, c->self)
                                                 : INT_OF(c->self.integer);
}

static struct value round_number(struct machine *m, const struct call *c)
{
    struct value precision = argument_or_default(c->arg[0], INT_OF(0));
    if (!gm_jj_is_integer(precision) || precision.integer < 0 || precision.integer > 30 ||
        !gm_jj_equal(m, argument_or_default(c->arg[1], TEXT("common")), TEXT("common")))
        gm_jj_refuse(m, "the filter 'round' with this precision or method");
    if (c->self.kind != FLOAT)
        return INT_OF(gm_jj_integer_require(m, c->self));
    char text[400];
    gm_jj_steps_charge(m, 400);
    (void)snprintf(text, sizeof text, "%.*f", (int)precision.integer, c->self.real);
    return FLOAT_OF(strtod(text, NULL));
}

/* ---- sequences ---- */

/* Follows an `attribute` argument such as "function.name" or "parts.0". */
static struct value attribute_path_follow(struct machine *m, struct value item, struct value path,
                                          struct value fallback)
{
    while (gm_jj_is_given(path)) {
        struct value key = path;
        path = NOTHING;
        if (key.kind == STRING) {
            int64_t dot = gm_jj_find(m, key, TEXT("."), LEFT);
            if (dot >= 0) {
                path = SPAN(key.text + dot + 1, key.size - dot - 1);
                key = SPAN(key.text, dot);
            }
            if (key.size > 0 && gm_jj_strip(m, key, TEXT("0123456789"), LEFT).size == 0)
                key = to_number(m, &(struct call){.self = key, .variant = INT});
        }
        item = gm_jj_subscript(m, item, key);
        if (item.kind == UNDEFINED && gm_jj_is_given(fallback))
            item = fallback;
    }
    return item;
}

static struct value sort_key(struct machine *m, struct value item, struct value path,
                             struct value case_sensitive)
{
    item = attribute_path_follow(m, item, path, NOTHING);
    return item.kind == STRING && !gm_jj_is_truthy(case_sensitive) ? gm_jj_recase(m, item, LOWER)
                                                                   : item;
}

static struct value length(struct machine *m, const struct call *c)
{
    return INT_OF(gm_jj_length(m, c->self));
}

static struct value to_list(struct machine *m, const struct call *c)
{
    return gm_jj_to_list(m, c->self);
}

static struct value first_or_last(struct machine *m, const struct call *c)
{
    if (c->variant == RIGHT && c->self.kind == GENERATOR)
        gm_jj_raise(m, "'generator' object is not reversible");
    struct value list = gm_jj_items_partial(m, c->self);
    if (list.size == 0)
        return gm_jj_undefined(LIST, TEXT(""));
    struct value item = list.items[c->variant == LEFT ? 0 : list.size - 1];
    /* Python's reversed() indexes a safe string and so keeps it safe, while iter() does not. */
    item.markup |= c->self.markup && c->variant == RIGHT;
    return item;
}

static struct value reverse(struct machine *m, const struct call *c)
{
    struct value v = c->self.kind == STRING ? c->self : gm_jj_to_list(m, c->self);
    v = gm_jj_slice(m, v, (struct value[]){NOTHING, NOTHING, INT_OF(-1)});
    return v.kind == STRING || c->self.kind == GENERATOR ? v : gm_jj_generator_new(m, v);
}

static struct value dict_items(struct machine *m, const struct call *c)
{
    if (c->self.kind != DICT && c->self.kind != UNDEFINED)
        gm_jj_raise(m, "Can only get item pairs from a mapping.");
    return gm_jj_generator_new(
        m,
        gm_jj_to_list(m, c->self.kind == DICT ? gm_jj_dict_view(m, c->self.dict, BOTH) : c->self));
}

static struct value join(struct machine *m, const struct call *c)
{
    struct value list = gm_jj_to_list(m, c->self),
                 separator = gm_jj_str(m, argument_or_default(c->arg[0], TEXT("")));
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < list.size; i++) {
        gm_jj_print(m, i > 0 ? separator : TEXT(""));
        gm_jj_print(m, attribute_path_follow(m, list.items[i], c->arg[1], NOTHING));
    }
    return gm_jj_stack_take(m, mark, STRING);
}

static struct value sum(struct machine *m, const struct call *c)
{
    struct value list = gm_jj_to_list(m, c->self),
                 total = argument_or_default(c->arg[1], INT_OF(0));
    if (total.kind == STRING)
        gm_jj_raise(m, "sum() can't sum strings");
    for (size_t i = 0; i < list.size; i++) {
        gm_jj_steps_charge(m, 2);
        total = gm_jj_operate(m, OP_ADD, total,
                              attribute_path_follow(m, list.items[i], c->arg[0], NOTHING));
        if (total.kind == FLOAT) /* Python 3.12 changed how sum() rounds floats. */
            gm_jj_refuse(m, "the filter 'sum' on floating-point numbers");
    }
    return total;
}

static struct value min_or_max(struct machine *m, const struct call *c)
{
    struct value list = gm_jj_to_list(m, c->self), best = gm_jj_undefined(LIST, TEXT("")),
                 best_key = NOTHING;
    for (size_t i = 0; i < list.size; i++) {
        struct value key = sort_key(m, list.items[i], c->arg[1], c->arg[0]);
        if (i == 0 || gm_jj_three_way_compare(m, key, best_key) == c->variant) {
            best = list.items[i];
            best_key = key;
        }
    }
    return best;
}

static struct value unique(struct machine *m, const struct call *c)
{
    struct value list = gm_jj_to_list(m, c->self);
    struct dict *seen = gm_jj_dict_new(m, DICT, list.size).dict;
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < list.size; i++) {
        size_t before = seen->count;
        gm_jj_dict_set(m, seen, sort_key(m, list.items[i], c->arg[1], c->arg[0]), NONE_VALUE);
        if (seen->count > before)
            gm_jj_push(m, list.items[i]);
    }
    return gm_jj_generator_new(m, gm_jj_stack_take(m, mark, LIST));
}

static struct value sorted(struct machine *m, struct value list, struct value path,
                           struct value case_sensitive, struct value backward)
{
    struct value *pairs = gm_jj_alloc(m, 2 * (size_t)list.size * sizeof *pairs);
    for (size_t i = 0; i < list.size; i++) {
        /* Jinja wraps each sort key in a list, so equal keys need not support "<". */
        struct value *key = gm_jj_alloc(m, sizeof *key);
        *key = sort_key(m, list.items[i], path, case_sensitive);
        pairs[2 * i] = (struct value){.kind = LIST, .size = 1, .items = key};
        pairs[2 * i + 1] = list.items[i];
    }
    gm_jj_sort(m, pairs, list.size,
               gm_jj_integer_require(m, argument_or_default(backward, INT_OF(0))));
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < list.size; i++)
        gm_jj_push(m, pairs[2 * i + 1]);
    return gm_jj_stack_take(m, mark, LIST);
}

static struct value sort(struct machine *m, const struct call *c)
{
    if (c->arg[2].kind == STRING && gm_jj_contains(m, c->arg[2], TEXT(",")))
        gm_jj_refuse(m, "sorting by several attributes");
    return sorted(m, gm_jj_to_list(m, c->self), c->arg[2], c->arg[1], c->arg[0]);
}

static struct value dictsort(struct machine *m, const struct call *c)
{
    struct value by = gm_jj_string_require(m, argument_or_default(c->arg[1], TEXT("key")));
    if (!gm_jj_string_equals(by, "key") && !gm_jj_string_equals(by, "value"))
        gm_jj_raise(m, "You can only sort by either \"key\" or \"value\"");
    if (gm_jj_defined_require(m, c->self).kind != DICT)
        gm_jj_raise(m, "'%s' object has no attribute 'items'", gm_jj_type_name(c->self));
    return sorted(m, gm_jj_dict_view(m, c->self.dict, BOTH),
                  INT_OF(gm_jj_string_equals(by, "value")), c->arg[0], c->arg[2]);
}

static struct value first_argument_take(struct machine *m, struct arguments *arguments)
{
    if (arguments->positional == 0)
        gm_jj_raise(m, "a filter was given too few arguments");
    arguments->positional--;
    return *arguments->values++;
}

/* Applies the filter or test that the first argument names. */
static struct value named_builtin_apply(struct machine *m, const struct builtin *table,
                                        struct value item, struct arguments arguments)
{
    struct value name = gm_jj_string_require(m, first_argument_take(m, &arguments));
    const struct builtin *builtin = gm_jj_builtin_find(table, name);
    if (!builtin)
        gm_jj_refuse(m, "the %s '%.*s'", table == gm_jj_tests ? "test" : "filter", SHOWN(name));
    gm_jj_steps_charge(m, 4);
    gm_jj_depth_enter(m);
    item = gm_jj_call(m, builtin, item, arguments);
    m->depth--;
    return item;
}

/* Returns the items of `v`. Jinja's map and select treat any false value as an empty sequence. */
static struct value items_or_empty(struct machine *m, struct value v)
{
    return gm_jj_to_list(m, gm_jj_is_truthy(v) ? v : TEXT(""));
}

static struct value map(struct machine *m, const struct call *c)
{
    struct value list = items_or_empty(m, c->self), path = NOTHING, fallback = NOTHING;
    for (size_t i = 0; i < c->all.named && c->all.positional == 0 && list.size > 0; i++) {
        if (gm_jj_string_equals(c->all.names[i], "attribute"))
            path = c->all.values[i];
        else if (gm_jj_string_equals(c->all.names[i], "default"))
            fallback = c->all.values[i];
        else
            gm_jj_raise(m, "Unexpected keyword argument '%.*s'", SHOWN(c->all.names[i]));
    }
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < list.size; i++)
        gm_jj_push(m, path.kind == MISSING
                          ? named_builtin_apply(m, gm_jj_filters, list.items[i], c->all)
                          : attribute_path_follow(m, list.items[i], path, fallback));
    return gm_jj_generator_new(m, gm_jj_stack_take(m, mark, LIST));
}

enum { REJECT = 0, SELECT = 1, BY_ATTRIBUTE = 2 };

static struct value select_items(struct machine *m, const struct call *c)
{
    struct arguments test = c->all;
    struct value list = items_or_empty(m, c->self);
    struct value path =
        (c->variant & BY_ATTRIBUTE) && list.size > 0 ? first_argument_take(m, &test) : NOTHING;
    size_t mark = gm_jj_stack_mark(m);
    gm_jj_steps_charge(m, list.size);
    for (size_t i = 0; i < list.size; i++) {
        struct value v = attribute_path_follow(m, list.items[i], path, NOTHING);
        if (gm_jj_is_truthy(test.positional > 0 ? named_builtin_apply(m, gm_jj_tests, v, test)
                                                : v) == (c->variant & SELECT))
            gm_jj_push(m, list.items[i]);
    }
    return gm_jj_generator_new(m, gm_jj_stack_take(m, mark, LIST));
}

const struct builtin gm_jj_filters[] = {
    {"abs", absolute, "", 0, 0},
    {"capitalize", change_case, "", 0, CAPITALIZE},
    {"count", length, "", 0, 0},
    {"d", default_filter, "default_value boolean", 0, 0},
    {"default", default_filter, "default_value boolean", 0, 0},
    {"dictsort", dictsort, "case_sensitive by reverse", 0, 0},
    {"e", escape, "", 0, 0},
    {"escape", escape, "", 0, 0},
    {"first", first_or_last, "", 0, LEFT},
    {"float", to_number, "default", 0, FLOAT},
    {"format", format, NULL, 0, 0},
    {"indent", indent, "width first blank", 0, 0},
    {"int", to_number, "default base", 0, INT},
    {"items", dict_items, "", 0, 0},
    {"join", join, "d attribute", 0, 0},
    {"last", first_or_last, "", 0, RIGHT},
    {"length", length, "", 0, 0},
    {"list", to_list, "", 0, 0},
    {"lower", change_case, "", 0, LOWER},
    {"map", map, NULL, 0, 0},
    {"max", min_or_max, "case_sensitive attribute", 0, 1},
    {"min", min_or_max, "case_sensitive attribute", 0, -1},
    {"reject", select_items, NULL, 0, REJECT},
    {"rejectattr", select_items, NULL, 0, REJECT | BY_ATTRIBUTE},
    {"replace", replace, "old new count", 2, 0},
    {"reverse", reverse, "", 0, 0},
    {"round", round_number, "precision method", 0, 0},
    {"safe", to_string, "", 0, true},
    {"select", select_items, NULL, 0, SELECT},
    {"selectattr", select_items, NULL, 0, SELECT | BY_ATTRIBUTE},
    {"sort", sort, "reverse case_sensitive attribute", 0, 0},
    {"string", to_string, "", 0, false},
    {"sum", sum, "attribute start", 0, 0},
    {"title", change_case, "", 0, TITLE_FILTER},
    {"tojson", gm_jj_tojson, "ensure_ascii indent separators sort_keys", 0, 0},
    {"trim", trim, "chars", 0, 0},
    {"unique", unique, "case_sensitive attribute", 0, 0},
    {"upper", change_case, "", 0, UPPER},
    {0},
};
