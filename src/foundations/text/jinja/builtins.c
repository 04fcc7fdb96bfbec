/* Looks up and calls builtins, and defines the methods of dicts and lists, the tests and the global
   functions. */
#include "foundations/text/jinja/value.h"

const struct builtin *gm_jj_builtin_find(const struct builtin *table, struct value name)
{
    for (; table->name; table++)
        if (gm_jj_string_equals(name, table->name))
            return table;
    return NULL;
}

/* Returns the index of `name` in the space-separated `words`, or the number of words if it is
   absent. */
static size_t word_index(const char *words, struct value name, bool *found)
{
    size_t index = 0;
    for (*found = false; *words; index++) {
        size_t size = strcspn(words, " ");
        if ((*found = gm_jj_same_text(SPAN(words, size), name)))
            break;
        words += size + (words[size] == ' ');
    }
    return index;
}

struct value gm_jj_call(struct machine *m, const struct builtin *builtin, struct value self,
                        struct arguments arguments)
{
    struct call c = {.self = self, .all = arguments, .variant = builtin->variant};
    if (!builtin->run && builtin->variant)
        gm_jj_raise(m, "access to attribute '%s' of '%s' object is unsafe", builtin->name,
                    gm_jj_type_name(self));
    if (!builtin->run)
        gm_jj_refuse(m, "%s()", builtin->name);
    gm_jj_steps_charge(m, 2 + 4 * arguments.named);
    if (!builtin->parameters)
        return builtin->run(m, &c);
    bool found;
    if (arguments.positional > 0 &&
        arguments.positional > word_index(builtin->parameters, TEXT(""), &found))
        gm_jj_raise(m, "%s() was given too many arguments", builtin->name);
    for (size_t i = 0; i < arguments.positional; i++)
        c.arg[i] = arguments.values[i];
    for (size_t i = 0; i < arguments.named; i++) {
        size_t index = word_index(builtin->parameters, arguments.names[i], &found);
        if (!found || c.arg[index].kind != MISSING)
            gm_jj_raise(m, "%s() got an unexpected keyword argument '%.*s'", builtin->name,
                        SHOWN(arguments.names[i]));
        c.arg[index] = arguments.values[arguments.positional + i];
    }
    for (size_t i = 0; i < builtin->required; i++)
        if (c.arg[i].kind == MISSING)
            gm_jj_raise(m, "%s() was given too few arguments", builtin->name);
    return builtin->run(m, &c);
}

/* ---- methods ---- */

/* Returns a view of the dict: its keys for LEFT, its values for RIGHT, and its items for BOTH. */
struct value gm_jj_dict_view(struct machine *m, const struct dict *dict, enum side side)
{
    const struct value *pair = side == LEFT ? dict->pairs : gm_jj_dict_pairs(m, dict);
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < dict->count; i++, pair += 2)
        gm_jj_push(m, side == BOTH ? (struct value){.kind = TUPLE, .size = 2, .items = pair}
                                   : pair[side == RIGHT]);
    struct value view = gm_jj_stack_take(m, mark, VIEW);
    view.of_keys = side == LEFT;
    return view;
}

static struct value dict_view(struct machine *m, const struct call *c)
{
    return gm_jj_dict_view(m, c->self.dict, c->variant);
}

static struct value dict_get(struct machine *m, const struct call *c)
{
    struct value found = gm_jj_dict_get(m, c->self.dict, c->arg[0]);
    return found.kind != MISSING ? found : c->arg[1].kind != MISSING ? c->arg[1] : NONE_VALUE;
}

static struct value copy_method(struct machine *m, const struct call *c)
{
    (void)m;
    return c->self;
}

static struct value list_index(struct machine *m, const struct call *c)
{
    if (c->arg[1].kind != MISSING)
        gm_jj_refuse(m, "index() of a list with a start");
    for (size_t i = 0; i < c->self.size; i++)
        if (gm_jj_equal(m, c->self.items[i], c->arg[0]))
            return INT_OF(i);
    gm_jj_raise(m, "the value is not in the list");
}

static struct value list_count(struct machine *m, const struct call *c)
{
    size_t count = 0;
    for (size_t i = 0; i < c->self.size; i++)
        count += gm_jj_equal(m, c->self.items[i], c->arg[0]);
    return INT_OF(count);
}

static struct value loop_cycle(struct machine *m, const struct call *c)
{
    if (c->all.positional == 0 || c->all.named > 0)
        gm_jj_raise(m, "no items for cycling given");
    size_t index = (size_t)gm_jj_loop_attribute(m, c->self.loop, TEXT("index0")).integer;
    return c->all.values[index % c->all.positional];
}

/* Declares a mutating method, which Jinja's sandbox forbids. */
#define UNSAFE(method)                                                                             \
    {                                                                                              \
        .name = (method), .variant = 1                                                             \
    }

static const struct builtin dict_methods[] = {
    {"get", dict_get, "_ _", 1, 0},
    {"items", dict_view, "", 0, BOTH},
    {"keys", dict_view, "", 0, LEFT},
    {"values", dict_view, "", 0, RIGHT},
    {"copy", copy_method, "", 0, 0},
    {.name = "fromkeys"},
    UNSAFE("clear"),
    UNSAFE("pop"),
    UNSAFE("popitem"),
    UNSAFE("setdefault"),
    UNSAFE("update"),
    {0},
};

static const struct builtin list_methods[] = {
    {"copy", copy_method, "", 0, 0},
    UNSAFE("append"),
    UNSAFE("clear"),
    UNSAFE("extend"),
    UNSAFE("insert"),
    UNSAFE("pop"),
    UNSAFE("remove"),
    UNSAFE("reverse"),
    UNSAFE("sort"),
    {0},
};

static const struct builtin sequence_methods[] = {
    {"index", list_index, "_ _ _", 1, 0},
    {"count", list_count, "_", 1, 0},
    {0},
};

static const struct builtin loop_methods[] = {
    {"cycle", loop_cycle, NULL, 0, 0},
    {.name = "changed"},
    {0},
};

/* Python attributes that this interpreter lacks. Using one is refused, since treating it as
   undefined would silently differ from Jinja. */
static const char *const lacking[FUNCTION + 1] = {
    [INT] =
        ("as_integer_ratio bit_count bit_length conjugate denominator from_bytes imag is_integer "
         "numerator real to_bytes"),
    [FLOAT] = "as_integer_ratio conjugate fromhex hex imag is_integer real",
    [STRING] =
        ("casefold center encode escape expandtabs format_map isascii isdecimal isidentifier "
         "islower isnumeric isprintable istitle isupper ljust maketrans rjust striptags "
         "swapcase translate unescape zfill"),
    [RANGE] = "count index start step stop",
    [VIEW] = "isdisjoint mapping",
    [GENERATOR] = "close gi_running gi_suspended gi_yieldfrom send throw",
    [MACRO] = "arguments caller catch_kwargs catch_varargs explicit_caller name",
    [FUNCTION] = "fromkeys",
};

const struct builtin *gm_jj_method_find(struct machine *m, struct value object, struct value name)
{
    static const struct builtin *const tables[FUNCTION + 1] = {[STRING] = gm_jj_string_methods,
                                                               [LIST] = list_methods,
                                                               [DICT] = dict_methods,
                                                               [LOOP] = loop_methods};
    const struct builtin *method =
        tables[object.kind] ? gm_jj_builtin_find(tables[object.kind], name) : NULL;
    if (!method && (object.kind == LIST || object.kind == TUPLE))
        method = gm_jj_builtin_find(sequence_methods, name);
    if (method && object.markup)
        gm_jj_refuse(m, "the method %s of a safe string", method->name);
    const char *others = lacking[object.kind == BOOL ? INT : object.kind];
    bool refused = name.size > 4 && name.text[0] == '_' && name.text[1] == '_';
    gm_jj_steps_charge(m, method || !others ? 2 : 24);
    if (!method && !refused && others)
        word_index(others, name, &refused);
    if (refused)
        gm_jj_refuse(m, "the attribute '%.*s' of a %s", SHOWN(name), gm_jj_type_name(object));
    return method;
}

/* ---- tests ---- */

#define IS(kind) (1 << (kind))

enum {
    SEQUENCES = IS(UNDEFINED) | IS(STRING) | IS(LIST) | IS(TUPLE) | IS(RANGE) | IS(DICT),
    ITERABLES = SEQUENCES | IS(VIEW) | IS(GENERATOR) | IS(LOOP),
};

static struct value is_kind(struct machine *m, const struct call *c)
{
    (void)m;
    return BOOL_OF(c->variant & IS(c->self.kind));
}

static struct value is_truth_value(struct machine *m, const struct call *c)
{
    (void)m;
    return BOOL_OF(c->self.kind == BOOL && c->self.integer == c->variant);
}

static struct value has_remainder(struct machine *m, const struct call *c)
{
    struct value divisor = c->arg[0].kind == MISSING ? INT_OF(2) : c->arg[0];
    return BOOL_OF(
        gm_jj_equal(m, gm_jj_operate(m, OP_MODULO, c->self, divisor), INT_OF(c->variant)));
}

static struct value comparison_test(struct machine *m, const struct call *c)
{
    return BOOL_OF(gm_jj_compare(m, c->variant, c->self, c->arg[0]));
}

static struct value is_same(struct machine *m, const struct call *c)
{
    struct value a = c->self, b = c->arg[0];
    if (a.kind != b.kind || !gm_jj_equal(m, a, b))
        return BOOL_OF(false);
    bool unique = a.kind == NONE || a.kind == BOOL || a.kind == NAMESPACE ||
                  (a.kind == INT && a.integer >= -5 && a.integer <= 256);
    if (!unique) /* Whether other equal values are the same object depends on Python's internals. */
        gm_jj_refuse(m, "'sameas' between equal values of type %s", gm_jj_type_name(a));
    return BOOL_OF(true);
}

const struct builtin gm_jj_tests[] = {
    {"defined", is_kind, "", 0, ~IS(UNDEFINED)},
    {"undefined", is_kind, "", 0, IS(UNDEFINED)},
    {"none", is_kind, "", 0, IS(NONE)},
    {"boolean", is_kind, "", 0, IS(BOOL)},
    {"integer", is_kind, "", 0, IS(INT)},
    {"float", is_kind, "", 0, IS(FLOAT)},
    {"number", is_kind, "", 0, IS(BOOL) | IS(INT) | IS(FLOAT)},
    {"string", is_kind, "", 0, IS(STRING)},
    {"mapping", is_kind, "", 0, IS(DICT)},
    {"sequence", is_kind, "", 0, SEQUENCES},
    {"iterable", is_kind, "", 0, ITERABLES},
    {"callable", is_kind, "", 0, IS(UNDEFINED) | IS(LOOP) | IS(MACRO) | IS(FUNCTION)},
    {"true", is_truth_value, "", 0, 1},
    {"false", is_truth_value, "", 0, 0},
    {"odd", has_remainder, "", 0, 1},
    {"even", has_remainder, "", 0, 0},
    {"divisibleby", has_remainder, "num", 1, 0},
    {"sameas", is_same, "other", 1, 0},
    {"in", comparison_test, "seq", 1, OP_IN},
    {"equalto", comparison_test, "_", 1, OP_EQUAL},
    {"eq", comparison_test, "_", 1, OP_EQUAL},
    {"==", comparison_test, "_", 1, OP_EQUAL},
    {"ne", comparison_test, "_", 1, OP_UNEQUAL},
    {"!=", comparison_test, "_", 1, OP_UNEQUAL},
    {"lessthan", comparison_test, "_", 1, OP_LESS},
    {"lt", comparison_test, "_", 1, OP_LESS},
    {"<", comparison_test, "_", 1, OP_LESS},
    {"le", comparison_test, "_", 1, OP_AT_MOST},
    {"<=", comparison_test, "_", 1, OP_AT_MOST},
    {"greaterthan", comparison_test, "_", 1, OP_GREATER},
    {"gt", comparison_test, "_", 1, OP_GREATER},
    {">", comparison_test, "_", 1, OP_GREATER},
    {"ge", comparison_test, "_", 1, OP_AT_LEAST},
    {">=", comparison_test, "_", 1, OP_AT_LEAST},
    {0},
};

/* ---- globals ---- */

static struct value make_range(struct machine *m, const struct call *c)
{
    enum { MAX_RANGE = 100000 }; /* as in Jinja's sandbox */
    int64_t bounds[3] = {0, 0, 1};
    for (size_t i = 0; i < c->all.positional; i++) {
        int64_t bound = gm_jj_integer_require(m, c->arg[i]);
        if (bound > 1LL << 40 || bound < -(1LL << 40))
            gm_jj_refuse(m, "a range beyond 2**40");
        bounds[c->all.positional == 1 ? 1 : i] = bound;
    }
    int64_t step = bounds[2];
    if (step == 0)
        gm_jj_raise(m, "the step of a range cannot be zero");
    int64_t count = (bounds[1] - bounds[0] + step - (step < 0 ? -1 : 1)) / step;
    if (count > MAX_RANGE)
        gm_jj_fail(m, GM_LIMIT, "a range exceeds the limit of %d items", MAX_RANGE);
    return (struct value){.kind = RANGE,
                          .size = count < 0 ? 0 : (uint32_t)count,
                          .range = NEW(m, struct range, bounds[0], step)};
}

void gm_jj_check_attribute(struct machine *m, struct value name)
{
    if (name.kind == STRING && name.size > 0 && name.text[0] == '_')
        gm_jj_raise(m, "the attributes of a namespace cannot begin with an underscore");
}

static struct value make_dict(struct machine *m, const struct call *c)
{
    struct value result = gm_jj_dict_new(m, c->variant, c->all.named);
    if (c->all.positional > 1)
        gm_jj_raise(m, "a dict takes at most 1 positional argument");
    if (c->all.positional == 1) {
        struct value from = gm_jj_defined_require(m, c->all.values[0]);
        from = gm_jj_to_list(m, from.kind == DICT ? gm_jj_dict_view(m, from.dict, BOTH) : from);
        for (size_t i = 0; i < from.size; i++) {
            struct value pair = gm_jj_to_list(m, from.items[i]);
            if (pair.size != 2)
                gm_jj_raise(m, "a dict is made of pairs");
            gm_jj_dict_set(m, result.dict, pair.items[0], pair.items[1]);
        }
    }
    for (size_t i = 0; i < c->all.named; i++)
        gm_jj_dict_set(m, result.dict, c->all.names[i], c->all.values[c->all.positional + i]);
    for (size_t i = 0; c->variant == NAMESPACE && i < result.dict->count; i++)
        gm_jj_check_attribute(m, result.dict->pairs[2 * i]);
    return result;
}

static struct value raise_exception(struct machine *m, const struct call *c)
{
    struct value message = gm_jj_str(m, c->arg[0]);
    m->line = 0; /* Omit the line number, since the message is about the conversation. */
    gm_jj_raise(m, "%.*s", SHOWN(message));
}

/* Formats the fixed date 26 July 2024, 00:00, so that a dataset gives the same tokens every day. It
   is the date that Llama 3's templates fall back on. */
static struct value strftime_now(struct machine *m, const struct call *c)
{
    static const char *const fields[][2] = {{"Y", "2024"},
                                            {"y", "24"},
                                            {"m", "07"},
                                            {"-m", "7"},
                                            {"B", "July"},
                                            {"b", "Jul"},
                                            {"d", "26"},
                                            {"-d", "26"},
                                            {"e", "26"},
                                            {"j", "208"},
                                            {"A", "Friday"},
                                            {"a", "Fri"},
                                            {"H", "00"},
                                            {"-H", "0"},
                                            {"I", "12"},
                                            {"-I", "12"},
                                            {"p", "AM"},
                                            {"M", "00"},
                                            {"S", "00"},
                                            {"f", "000000"},
                                            {"z", ""},
                                            {"Z", ""},
                                            {"F", "2024-07-26"},
                                            {"D", "07/26/24"},
                                            {"x", "07/26/24"},
                                            {"T", "00:00:00"},
                                            {"X", "00:00:00"},
                                            {"R", "00:00"},
                                            {"c", "Fri Jul 26 00:00:00 2024"},
                                            {"%", "%"}};
    struct value format = gm_jj_string_require(m, c->arg[0]);
    size_t mark = gm_jj_stack_mark(m), count = sizeof fields / sizeof *fields;
    for (size_t at = 0; at < format.size; at++) {
        if (format.text[at] != '%') {
            gm_jj_put_bytes(m, format.text + at, 1);
            continue;
        }
        size_t size = at + 2 < format.size && format.text[at + 1] == '-' ? 2 : at + 1 < format.size;
        size_t i = 0;
        while (i < count && !gm_jj_string_equals(SPAN(format.text + at + 1, size), fields[i][0]))
            i++;
        if (i == count)
            gm_jj_refuse(m, "the date format '%.*s'", SHOWN(format));
        gm_jj_steps_charge(m, 4);
        gm_jj_puts(m, fields[i][1]);
        at += size;
    }
    return gm_jj_stack_take(m, mark, STRING);
}

const struct builtin gm_jj_globals[] = {
    {"range", make_range, "_ _ _", 1, 0},
    {"dict", make_dict, NULL, 0, DICT},
    {"namespace", make_dict, NULL, 0, NAMESPACE},
    {"raise_exception", raise_exception, "message", 1, 0},
    {"strftime_now", strftime_now, "format", 1, 0},
    {.name = "cycler"},
    {.name = "joiner"},
    {.name = "lipsum"},
    {0},
};
