/* What all values have in common: type, truth, equality, order, length and iteration; and dicts. */
#include "text/jinja/value.h"

#include <math.h>

const char *jj_type_name(struct value v)
{
    static const char *const names[] = {
        "nothing", "Undefined", "NoneType",    "bool",  "int",       "float",
        "str",     "list",      "tuple",       "range", "dict view", "generator",
        "dict",    "Namespace", "LoopContext", "Macro", "function"};
    return names[v.kind];
}

struct value jj_undefined(enum kind owner, struct value name)
{
    return (struct value){.kind = UNDEFINED, .owner = owner, .size = name.size, .text = name.text};
}

struct value jj_defined(struct machine *m, struct value v)
{
    if (v.kind != UNDEFINED)
        return v;
    if (v.owner == MISSING)
        jj_raise(m, "'%.*s' is undefined", SHOWN(v));
    const char *owner = jj_type_name((struct value){.kind = v.owner});
    if (v.size == 0)
        jj_raise(m, "'%s object' has no such element", owner);
    jj_raise(m, "'%s object' has no attribute '%.*s'", owner, SHOWN(v));
}

struct value jj_string(struct machine *m, struct value v)
{
    if (jj_defined(m, v).kind != STRING)
        jj_raise(m, "expected a string, not '%s'", jj_type_name(v));
    return v;
}

int64_t jj_integer(struct machine *m, struct value v)
{
    if (!jj_is_integer(jj_defined(m, v)))
        jj_raise(m, "expected an integer, not '%s'", jj_type_name(v));
    return v.integer;
}

double jj_real(struct machine *m, struct value v)
{
    if (v.kind == FLOAT)
        return v.real;
    if (jj_integer(m, v) > 1LL << 53 || v.integer < -(1LL << 53))
        jj_refuse(m, "floating-point arithmetic on an integer beyond 2**53");
    return (double)v.integer;
}

bool jj_truth(struct value v)
{
    if (v.kind <= NONE)
        return false;
    if (jj_is_number(v))
        return v.kind == FLOAT ? v.real != 0 : v.integer != 0;
    if (v.kind <= VIEW)
        return v.size > 0;
    return v.kind != DICT || v.dict->count > 0;
}

/* ---- dicts ---- */

bool jj_is_hashable(struct machine *m, struct value key)
{
    if (key.kind > TUPLE && key.kind != DICT)
        jj_refuse(m, "a %s as a key", jj_type_name(key));
    if (key.kind != TUPLE)
        return key.kind < LIST;
    size_t i = 0;
    jj_descend(m);
    jj_charge(m, key.size);
    while (i < key.size && jj_is_hashable(m, key.items[i]))
        i++;
    m->depth--;
    return i == key.size;
}

static struct value *pair_of(struct machine *m, const struct dict *dict, struct value key)
{
    if (!jj_is_hashable(m, key))
        jj_raise(m, "unhashable type: '%s'", jj_type_name(key));
    jj_charge(m, dict->count / 2);
    for (size_t i = 0; i < dict->count; i++) {
        struct value *pair = &dict->pairs[2 * i];
        if ((key.kind != STRING || pair->size == key.size) && jj_equal(m, *pair, key))
            return pair;
    }
    return NULL;
}

struct value jj_dict(struct machine *m, enum kind kind, size_t capacity)
{
    struct value *pairs = jj_alloc(m, 2 * capacity * sizeof *pairs);
    return (struct value){.kind = kind,
                          .dict = NEW(m, struct dict, .pairs = pairs, .capacity = capacity)};
}

void jj_dict_set(struct machine *m, struct dict *dict, struct value key, struct value value)
{
    struct value *pair = pair_of(m, dict, key);
    if (!pair) {
        if (dict->count == dict->capacity) {
            dict->capacity = 2 * dict->capacity + 4;
            dict->pairs = memcpy(jj_alloc(m, 2 * dict->capacity * sizeof *pair), dict->pairs,
                                 2 * dict->count * sizeof *pair);
        }
        pair = &dict->pairs[2 * dict->count++];
        pair[0] = key;
    }
    pair[1] = value;
}

static void report_read(struct machine *m, const struct dict *dict, const char *key)
{
    if (dict->origin && m->out->on_read)
        m->out->on_read(m->out->ctx, dict->origin, key);
}

struct value jj_dict_get(struct machine *m, const struct dict *dict, struct value key)
{
    const struct value *pair = pair_of(m, dict, key);
    if (!pair)
        return NOTHING;
    report_read(m, dict, pair[0].text);
    return pair[1];
}

const struct value *jj_dict_pairs(struct machine *m, const struct dict *dict)
{
    report_read(m, dict, NULL);
    return dict->pairs;
}

/* ---- comparisons ---- */

static int order_numbers(struct machine *m, struct value a, struct value b)
{
    if (a.kind != FLOAT && b.kind != FLOAT)
        return (a.integer > b.integer) - (a.integer < b.integer);
    double x = jj_real(m, a), y = jj_real(m, b);
    if (isnan(x) || isnan(y))
        jj_refuse(m, "comparing NaN");
    return (x > y) - (x < y);
}

static size_t common_items(struct machine *m, struct value a, struct value b)
{
    size_t i = 0;
    jj_descend(m);
    while (i < a.size && i < b.size && jj_equal(m, a.items[i], b.items[i]))
        i++;
    m->depth--;
    return i;
}

static bool dicts_equal(struct machine *m, const struct dict *a, const struct dict *b)
{
    bool equal = a->count == b->count;
    jj_descend(m);
    for (size_t i = 0; equal && a != b && i < a->count; i++) {
        const struct value *pair = pair_of(m, b, a->pairs[2 * i]);
        equal = pair && jj_equal(m, a->pairs[2 * i + 1], pair[1]);
    }
    m->depth--;
    return equal;
}

bool jj_equal(struct machine *m, struct value a, struct value b)
{
    jj_charge(m, 1);
    if (jj_is_number(a) && jj_is_number(b))
        return order_numbers(m, a, b) == 0;
    if (a.kind != b.kind)
        return false;
    switch (a.kind) {
    case UNDEFINED:
    case NONE:
        return true;
    case STRING:
        jj_charge(m, a.size == b.size ? a.size / BYTES_PER_STEP : 0);
        return jj_same_text(a, b);
    case LIST:
    case TUPLE:
        return a.size == b.size && common_items(m, a, b) == a.size;
    case DICT:
        return dicts_equal(m, a.dict, b.dict);
    case RANGE:
    case VIEW:
    case FUNCTION:
        jj_refuse(m, "comparing a %s with another", jj_type_name(a));
    default:
        return a.address == b.address;
    }
}

int jj_order(struct machine *m, struct value a, struct value b)
{
    jj_charge(m, 1);
    if (jj_is_number(jj_defined(m, a)) && jj_is_number(jj_defined(m, b)))
        return order_numbers(m, a, b);
    if (a.kind == VIEW && b.kind == VIEW)
        jj_refuse(m, "comparing a dict view with another");
    if (a.kind != b.kind || a.kind < STRING || a.kind > TUPLE)
        jj_raise(m, "'%s' and '%s' cannot be ordered", jj_type_name(a), jj_type_name(b));
    size_t shorter = a.size < b.size ? a.size : b.size;
    int order = 0;
    if (a.kind == STRING) { /* UTF-8 sorts as its code points do */
        jj_charge(m, shorter / BYTES_PER_STEP);
        order = memcmp(a.text, b.text, shorter);
    } else {
        size_t i = common_items(m, a, b);
        jj_descend(m);
        order = i < shorter ? jj_order(m, a.items[i], b.items[i]) : 0;
        m->depth--;
    }
    return order ? (order > 0) - (order < 0) : (a.size > b.size) - (a.size < b.size);
}

void jj_sort(struct machine *m, struct value *pairs, size_t count, bool reverse)
{
    size_t size_bytes = 2 * count * sizeof *pairs;
    struct value *from = jj_alloc(m, size_bytes);
    for (size_t width = 1; width < count; width *= 2) {
        memcpy(from, pairs, size_bytes);
        for (size_t to = 0; to < count;) {
            size_t left = to, middle = to + width < count ? to + width : count;
            size_t right = middle, end = middle + width < count ? middle + width : count;
            for (; to < end; to++) {
                bool swap = left == middle;
                if (!swap && right < end)
                    swap = jj_order(m, from[2 * right], from[2 * left]) == (reverse ? 1 : -1);
                memcpy(&pairs[2 * to], &from[2 * (swap ? right++ : left++)], 2 * sizeof *pairs);
            }
        }
    }
}

/* ---- containers ---- */

bool jj_contains(struct machine *m, struct value container, struct value item)
{
    if (container.kind == STRING)
        return jj_find(m, container, jj_string(m, item), LEFT) >= 0;
    if (container.kind == DICT)
        return pair_of(m, container.dict, item) != NULL;
    struct value list = jj_some_items(m, container);
    for (size_t i = 0; i < list.size; i++)
        if (jj_equal(m, list.items[i], item))
            return true;
    return false;
}

size_t jj_length(struct machine *m, struct value v)
{
    if (v.kind == UNDEFINED)
        return 0;
    if (v.kind == STRING)
        return jj_char_count(m, v);
    if (v.kind >= LIST && v.kind <= VIEW)
        return v.size;
    if (v.kind == LOOP)
        return (size_t)jj_loop_attribute(m, v.loop, TEXT("length")).integer;
    if (v.kind != DICT)
        jj_raise(m, "object of type '%s' has no len()", jj_type_name(v));
    return v.dict->count;
}

struct value jj_at(struct value sequence, size_t index)
{
    if (sequence.kind == RANGE)
        return INT_OF(sequence.range->start + (int64_t)index * sequence.range->step);
    return sequence.items[index];
}

struct value jj_generator(struct machine *m, struct value list)
{
    return (struct value){.kind = GENERATOR, .generator = NEW(m, struct generator, list)};
}

struct value jj_items(struct machine *m, struct value v)
{
    size_t mark = jj_mark(m);
    switch (v.kind) {
    case LIST:
    case TUPLE:
    case VIEW:
        v.kind = LIST;
        return v;
    case GENERATOR: {
        struct value rest = v.generator->rest;
        if (rest.kind == MISSING)
            jj_refuse(m, "going on with a generator that is partly consumed");
        v.generator->rest = jj_take(m, mark, LIST);
        return rest;
    }
    case STRING:
        for (size_t at = 0, width; at < v.size; at += width) {
            uint32_t code;
            width = jj_read(v, at, &code);
            jj_push(m, SPAN(v.text + at, width));
        }
        break;
    case RANGE:
        for (size_t i = 0; i < v.size; i++)
            jj_push(m, jj_at(v, i));
        break;
    case DICT:
        return jj_items(m, jj_dict_view(m, v.dict, LEFT));
    case UNDEFINED:
        break;
    case LOOP:
        jj_refuse(m, "iterating over 'loop'");
    default:
        jj_raise(m, "'%s' object is not iterable", jj_type_name(v));
    }
    return jj_take(m, mark, LIST);
}

struct value jj_some_items(struct machine *m, struct value v)
{
    struct value list = jj_items(m, v);
    if (v.kind == GENERATOR && list.size > 0)
        v.generator->rest = NOTHING;
    return list;
}
