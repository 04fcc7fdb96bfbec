/* Operations on all kinds of values (type, truth, equality, order, length and iteration), and
   dicts. */
#include "foundations/text/jinja/value.h"

#include <math.h>

const char *gm_jj_type_name(struct value v)
{
    static const char *const names[] = {
        "nothing", "Undefined", "NoneType",    "bool",  "int",       "float",
        "str",     "list",      "tuple",       "range", "dict view", "generator",
        "dict",    "Namespace", "LoopContext", "Macro", "function"};
    return names[v.kind];
}

struct value gm_jj_undefined(enum kind owner, struct value name)
{
    return (struct value){.kind = UNDEFINED, .owner = owner, .size = name.size, .text = name.text};
}

struct value gm_jj_defined_require(struct machine *m, struct value v)
{
    if (v.kind != UNDEFINED)
        return v;
    if (v.owner == MISSING)
        gm_jj_raise(m, "'%.*s' is undefined", SHOWN(v));
    const char *owner = gm_jj_type_name((struct value){.kind = v.owner});
    if (v.size == 0)
        gm_jj_raise(m, "'%s object' has no such element", owner);
    gm_jj_raise(m, "'%s object' has no attribute '%.*s'", owner, SHOWN(v));
}

struct value gm_jj_string_require(struct machine *m, struct value v)
{
    if (gm_jj_defined_require(m, v).kind != STRING)
        gm_jj_raise(m, "expected a string, not '%s'", gm_jj_type_name(v));
    return v;
}

int64_t gm_jj_integer_require(struct machine *m, struct value v)
{
    if (!gm_jj_is_integer(gm_jj_defined_require(m, v)))
        gm_jj_raise(m, "expected an integer, not '%s'", gm_jj_type_name(v));
    return v.integer;
}

double gm_jj_as_double(struct machine *m, struct value v)
{
    if (v.kind == FLOAT)
        return v.real;
    if (gm_jj_integer_require(m, v) > 1LL << 53 || v.integer < -(1LL << 53))
        gm_jj_refuse(m, "floating-point arithmetic on an integer beyond 2**53");
    return (double)v.integer;
}

bool gm_jj_is_truthy(struct value v)
{
    if (v.kind <= NONE)
        return false;
    if (gm_jj_is_number(v))
        return v.kind == FLOAT ? v.real != 0 : v.integer != 0;
    if (v.kind <= VIEW)
        return v.size > 0;
    return v.kind != DICT || v.dict->count > 0;
}

/* ---- dicts ---- */

bool gm_jj_is_hashable(struct machine *m, struct value key)
{
    if (key.kind > TUPLE && key.kind != DICT)
        gm_jj_refuse(m, "a %s as a key", gm_jj_type_name(key));
    if (key.kind != TUPLE)
        return key.kind < LIST;
    size_t i = 0;
    gm_jj_depth_enter(m);
    gm_jj_steps_charge(m, key.size);
    while (i < key.size && gm_jj_is_hashable(m, key.items[i]))
        i++;
    m->depth--;
    return i == key.size;
}

static void require_hashable(struct machine *m, struct value key)
{
    if (!gm_jj_is_hashable(m, key))
        gm_jj_raise(m, "unhashable type: '%s'", gm_jj_type_name(key));
}

static struct value *dict_pair_find(struct machine *m, const struct dict *dict, struct value key)
{
    require_hashable(m, key);
    gm_jj_steps_charge(m, dict->count / 2);
    for (size_t i = 0; i < dict->count; i++) {
        struct value *pair = &dict->pairs[2 * i];
        if ((key.kind != STRING || pair->size == key.size) && gm_jj_equal(m, *pair, key))
            return pair;
    }
    return NULL;
}

struct value gm_jj_dict_new(struct machine *m, enum kind kind, size_t capacity)
{
    struct value *pairs = gm_jj_alloc(m, 2 * capacity * sizeof *pairs);
    return (struct value){.kind = kind,
                          .dict = NEW(m, struct dict, .pairs = pairs, .capacity = capacity)};
}

void gm_jj_dict_set(struct machine *m, struct dict *dict, struct value key, struct value value)
{
    struct value *pair = dict_pair_find(m, dict, key);
    if (!pair) {
        if (dict->count == dict->capacity) {
            dict->capacity = 2 * dict->capacity + 4;
            dict->pairs = memcpy(gm_jj_alloc(m, 2 * dict->capacity * sizeof *pair), dict->pairs,
                                 2 * dict->count * sizeof *pair);
        }
        pair = &dict->pairs[2 * dict->count++];
        pair[0] = key;
    }
    pair[1] = value;
}

static void report_key_read(struct machine *m, const struct dict *dict, const char *key)
{
    if (dict->origin && m->out->on_read)
        m->out->on_read(m->out->ctx, dict->origin, key);
}

struct value gm_jj_dict_get(struct machine *m, const struct dict *dict, struct value key)
{
    const struct value *pair = dict_pair_find(m, dict, key);
    if (!pair)
        return NOTHING;
    report_key_read(m, dict, pair[0].text);
    return pair[1];
}

const struct value *gm_jj_dict_pairs(struct machine *m, const struct dict *dict)
{
    report_key_read(m, dict, NULL);
    return dict->pairs;
}

/* ---- comparisons ---- */

static int order_numbers(struct machine *m, struct value a, struct value b)
{
    if (a.kind != FLOAT && b.kind != FLOAT)
        return (a.integer > b.integer) - (a.integer < b.integer);
    double x = gm_jj_as_double(m, a), y = gm_jj_as_double(m, b);
    if (isnan(x) || isnan(y))
        gm_jj_refuse(m, "comparing NaN");
    return (x > y) - (x < y);
}

static size_t equal_prefix_length(struct machine *m, struct value a, struct value b)
{
    size_t i = 0;
    gm_jj_depth_enter(m);
    while (i < a.size && i < b.size && gm_jj_equal(m, a.items[i], b.items[i]))
        i++;
    m->depth--;
    return i;
}

static bool dicts_equal(struct machine *m, const struct dict *a, const struct dict *b)
{
    bool equal = a->count == b->count;
    gm_jj_depth_enter(m);
    for (size_t i = 0; equal && a != b && i < a->count; i++) {
        const struct value *pair = dict_pair_find(m, b, a->pairs[2 * i]);
        equal = pair && gm_jj_equal(m, a->pairs[2 * i + 1], pair[1]);
    }
    m->depth--;
    return equal;
}

bool gm_jj_equal(struct machine *m, struct value a, struct value b)
{
    gm_jj_steps_charge(m, 1);
    if (gm_jj_is_number(a) && gm_jj_is_number(b))
        return order_numbers(m, a, b) == 0;
    if (a.kind != b.kind)
        return false;
    switch (a.kind) {
    case UNDEFINED:
    case NONE:
        return true;
    case STRING:
        gm_jj_steps_charge(m, a.size == b.size ? a.size / BYTES_PER_STEP : 0);
        return gm_jj_same_text(a, b);
    case LIST:
    case TUPLE:
        return a.size == b.size && equal_prefix_length(m, a, b) == a.size;
    case DICT:
        return dicts_equal(m, a.dict, b.dict);
    case RANGE:
    case VIEW:
    case FUNCTION:
        gm_jj_refuse(m, "comparing a %s with another", gm_jj_type_name(a));
    default:
        return a.address == b.address;
    }
}

int gm_jj_three_way_compare(struct machine *m, struct value a, struct value b)
{
    gm_jj_steps_charge(m, 1);
    if (gm_jj_is_number(gm_jj_defined_require(m, a)) &&
        gm_jj_is_number(gm_jj_defined_require(m, b)))
        return order_numbers(m, a, b);
    if (a.kind == VIEW && b.kind == VIEW)
        gm_jj_refuse(m, "comparing a dict view with another");
    if (a.kind != b.kind || a.kind < STRING || a.kind > TUPLE)
        gm_jj_raise(m, "'%s' and '%s' cannot be ordered", gm_jj_type_name(a), gm_jj_type_name(b));
    size_t shorter = a.size < b.size ? a.size : b.size;
    int order = 0;
    if (a.kind == STRING) { /* UTF-8 sorts as its code points do */
        gm_jj_steps_charge(m, shorter / BYTES_PER_STEP);
        order = memcmp(a.text, b.text, shorter);
    } else {
        size_t i = equal_prefix_length(m, a, b);
        gm_jj_depth_enter(m);
        order = i < shorter ? gm_jj_three_way_compare(m, a.items[i], b.items[i]) : 0;
        m->depth--;
    }
    return order ? (order > 0) - (order < 0) : (a.size > b.size) - (a.size < b.size);
}

void gm_jj_sort(struct machine *m, struct value *pairs, size_t count, bool reverse)
{
    size_t size_bytes = 2 * count * sizeof *pairs;
    struct value *from = gm_jj_alloc(m, size_bytes);
    for (size_t width = 1; width < count; width *= 2) {
        memcpy(from, pairs, size_bytes);
        for (size_t to = 0; to < count;) {
            size_t left = to, middle = to + width < count ? to + width : count;
            size_t right = middle, end = middle + width < count ? middle + width : count;
            for (; to < end; to++) {
                bool swap = left == middle;
                if (!swap && right < end)
                    swap = gm_jj_three_way_compare(m, from[2 * right], from[2 * left]) ==
                           (reverse ? 1 : -1);
                memcpy(&pairs[2 * to], &from[2 * (swap ? right++ : left++)], 2 * sizeof *pairs);
            }
        }
    }
}

/* ---- containers ---- */

bool gm_jj_contains(struct machine *m, struct value container, struct value item)
{
    if (container.kind == STRING)
        return gm_jj_find(m, container, gm_jj_string_require(m, item), LEFT) >= 0;
    if (container.kind == DICT)
        return dict_pair_find(m, container.dict, item) != NULL;
    if (container.kind == VIEW && container.of_keys)
        require_hashable(m, item);
    struct value list = gm_jj_items_partial(m, container);
    for (size_t i = 0; i < list.size; i++)
        if (gm_jj_equal(m, list.items[i], item))
            return true;
    return false;
}

size_t gm_jj_length(struct machine *m, struct value v)
{
    if (v.kind == UNDEFINED)
        return 0;
    if (v.kind == STRING)
        return gm_jj_char_count(m, v);
    if (v.kind >= LIST && v.kind <= VIEW)
        return v.size;
    if (v.kind == LOOP)
        return (size_t)gm_jj_loop_attribute(m, v.loop, TEXT("length")).integer;
    if (v.kind != DICT)
        gm_jj_raise(m, "object of type '%s' has no len()", gm_jj_type_name(v));
    return v.dict->count;
}

struct value gm_jj_item_at(struct value sequence, size_t index)
{
    if (sequence.kind == RANGE)
        return INT_OF(sequence.range->start + (int64_t)index * sequence.range->step);
    return sequence.items[index];
}

struct value gm_jj_generator_new(struct machine *m, struct value list)
{
    return (struct value){.kind = GENERATOR, .generator = NEW(m, struct generator, list)};
}

struct value gm_jj_to_list(struct machine *m, struct value v)
{
    size_t mark = gm_jj_stack_mark(m);
    switch (v.kind) {
    case LIST:
    case TUPLE:
    case VIEW:
        v.kind = LIST;
        return v;
    case GENERATOR: {
        struct value rest = v.generator->rest;
        if (rest.kind == MISSING)
            gm_jj_refuse(m, "going on with a generator that is partly consumed");
        v.generator->rest = gm_jj_stack_take(m, mark, LIST);
        return rest;
    }
    case STRING:
        gm_jj_check_sequence(m, v);
        for (size_t at = 0, width; at < v.size; at += width) {
            uint32_t code;
            width = gm_jj_char_decode(v, at, &code);
            gm_jj_push(m, SPAN(v.text + at, width));
        }
        break;
    case RANGE:
        for (size_t i = 0; i < v.size; i++)
            gm_jj_push(m, gm_jj_item_at(v, i));
        break;
    case DICT:
        return gm_jj_to_list(m, gm_jj_dict_view(m, v.dict, LEFT));
    case UNDEFINED:
        break;
    case LOOP:
        gm_jj_refuse(m, "iterating over 'loop'");
    default:
        gm_jj_raise(m, "'%s' object is not iterable", gm_jj_type_name(v));
    }
    return gm_jj_stack_take(m, mark, LIST);
}

struct value gm_jj_items_partial(struct machine *m, struct value v)
{
    struct value list = gm_jj_to_list(m, v);
    if (v.kind == GENERATOR && list.size > 0)
        v.generator->rest = NOTHING;
    return list;
}
