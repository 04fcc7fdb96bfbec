/* Python's operators, and attributes and subscripts as Jinja's sandbox looks them up. */
#include <math.h>
#include <stdckdint.h>

#include "foundations/text/jinja/value.h"

bool gm_jj_compare(struct machine *m, enum op op, struct value a, struct value b)
{
    if (op == OP_EQUAL || op == OP_UNEQUAL)
        return gm_jj_equal(m, a, b) == (op == OP_EQUAL);
    if (op == OP_IN || op == OP_NOT_IN)
        return gm_jj_contains(m, b, a) == (op == OP_IN);
    int order = gm_jj_three_way_compare(m, a, b);
    if (order == 0)
        return op == OP_AT_MOST || op == OP_AT_LEAST;
    return (order < 0) == (op == OP_LESS || op == OP_AT_MOST);
}

/* ---- arithmetic ---- */

static struct value operate_on_integers(struct machine *m, enum op op, int64_t a, int64_t b)
{
    int64_t result = 1;
    bool overflow = false;
    if (op == OP_ADD) {
        overflow = ckd_add(&result, a, b);
    } else if (op == OP_SUBTRACT) {
        overflow = ckd_sub(&result, a, b);
    } else if (op == OP_MULTIPLY) {
        overflow = ckd_mul(&result, a, b);
    } else if (op == OP_POWER) {
        gm_jj_steps_charge(m, b < 64 ? (size_t)b : 64);
        for (int64_t i = 0; i < b && i < 64 && !overflow; i++)
            overflow = ckd_mul(&result, result, a);
    } else if (a == INT64_MIN && b == -1) {
        overflow = true;
    } else {
        bool down = a % b != 0 && (a < 0) != (b < 0);
        result = op == OP_MODULO ? a % b + (down ? b : 0) : a / b - down;
    }
    if (overflow)
        gm_jj_refuse(m, "an integer beyond 64 bits");
    return INT_OF(result);
}

static double operate_on_reals(enum op op, double a, double b)
{
    if (op == OP_ADD || op == OP_SUBTRACT)
        return op == OP_ADD ? a + b : a - b;
    if (op == OP_MULTIPLY || op == OP_DIVIDE)
        return op == OP_MULTIPLY ? a * b : a / b;
    double rest = fmod(a, b), quotient = (a - rest) / b;
    if (rest != 0 && (rest < 0) != (b < 0)) {
        rest += b;
        quotient -= 1;
    }
    if (op == OP_MODULO)
        return copysign(rest, b);
    double whole = floor(quotient);
    return quotient == 0 ? copysign(0, a / b) : whole + (quotient - whole > 0.5);
}

static struct value operate_on_numbers(struct machine *m, enum op op, struct value a,
                                       struct value b)
{
    bool whole = a.kind != FLOAT && b.kind != FLOAT;
    if (op >= OP_DIVIDE && op <= OP_MODULO && !gm_jj_is_truthy(b))
        gm_jj_raise(m, "division by zero");
    if (op == OP_POWER && (!whole || a.integer < 0 || b.integer < 0))
        gm_jj_refuse(m, "** with a negative or floating-point number");
    if (whole && op != OP_DIVIDE)
        return operate_on_integers(m, op, a.integer, b.integer);
    /* fmod is slow, with one iteration for each bit of the quotient. */
    gm_jj_steps_charge(m, op > OP_DIVIDE ? 200 : 0);
    return FLOAT_OF(operate_on_reals(op, gm_jj_as_double(m, a), gm_jj_as_double(m, b)));
}

static bool is_repeatable(struct value v)
{
    return v.kind >= STRING && v.kind <= TUPLE;
}

static struct value repeat(struct machine *m, struct value v, int64_t times)
{
    size_t mark = gm_jj_stack_mark(m);
    for (int64_t i = 0; i < times && v.size > 0; i++)
        gm_jj_put_bytes(m, v.address, v.size * (v.kind == STRING ? 1 : sizeof v));
    struct value result = gm_jj_stack_take(m, mark, v.kind);
    result.markup = v.markup;
    return result;
}

struct value gm_jj_operate(struct machine *m, enum op op, struct value a, struct value b)
{
    static const char *const signs[] = {"+", "-", "~", "*", "/", "//", "%", "**"};
    if (op == OP_CONCAT)
        return gm_jj_concatenate(m, gm_jj_str(m, a), gm_jj_str(m, b));
    if (op == OP_MODULO && a.kind == STRING)
        return gm_jj_percent_format(m, a, b);
    gm_jj_defined_require(m, a);
    gm_jj_defined_require(m, b);
    if (gm_jj_is_number(a) && gm_jj_is_number(b))
        return operate_on_numbers(m, op, a, b);
    if (op == OP_ADD && a.kind == b.kind && is_repeatable(a)) {
        if (!a.markup && !b.markup)
            return gm_jj_concatenate(m, a, b);
        struct value sum = gm_jj_concatenate(m, gm_jj_escape(m, a), gm_jj_escape(m, b));
        sum.markup = true;
        return sum;
    }
    if (op == OP_MULTIPLY && is_repeatable(a) && gm_jj_is_integer(b))
        return repeat(m, a, b.integer);
    if (op == OP_MULTIPLY && is_repeatable(b) && gm_jj_is_integer(a))
        return repeat(m, b, a.integer);
    if (op == OP_SUBTRACT && (a.kind == VIEW || b.kind == VIEW))
        gm_jj_refuse(m, "a difference of sets");
    gm_jj_raise(m, "unsupported operand types for %s: '%s' and '%s'", signs[op - OP_ADD],
                gm_jj_type_name(a), gm_jj_type_name(b));
}

struct value gm_jj_negate(struct machine *m, struct value v)
{
    if (v.kind == FLOAT)
        return FLOAT_OF(-v.real);
    return operate_on_integers(m, OP_SUBTRACT, 0, gm_jj_integer_require(m, v));
}

/* ---- attributes and subscripts ---- */

/* Implements Python's getattr. Returns MISSING if there is no such attribute, and an undefined
   value if the sandbox hides it. */
static struct value python_attribute(struct machine *m, struct value object, struct value name)
{
    const struct builtin *method = gm_jj_method_find(m, object, name);
    if (method && !method->run && method->variant)
        return gm_jj_undefined(object.kind, name);
    if (method)
        return (struct value){.kind = FUNCTION,
                              .function = NEW(m, struct function, method, object)};
    if (object.kind == NAMESPACE)
        return gm_jj_dict_get(m, object.dict, name);
    return object.kind == LOOP ? gm_jj_loop_attribute(m, object.loop, name) : NOTHING;
}

struct value gm_jj_attribute(struct machine *m, struct value object, struct value name)
{
    struct value found = python_attribute(m, gm_jj_defined_require(m, object), name);
    if (found.kind == MISSING && object.kind == DICT)
        found = gm_jj_dict_get(m, object.dict, name);
    return found.kind == MISSING ? gm_jj_undefined(object.kind, name) : found;
}

static struct value substring_keeping_markup(struct machine *m, struct value string, int64_t begin,
                                             int64_t end)
{
    struct value part = gm_jj_substring(m, string, (size_t)begin, (size_t)end);
    part.markup = string.markup;
    return part;
}

struct value gm_jj_subscript(struct machine *m, struct value object, struct value key)
{
    struct value found = NOTHING;
    if (gm_jj_defined_require(m, object).kind == DICT && gm_jj_is_hashable(m, key)) {
        found = gm_jj_dict_get(m, object.dict, key);
    } else if (object.kind >= STRING && object.kind <= RANGE && gm_jj_is_integer(key)) {
        int64_t length = (int64_t)gm_jj_length(m, object);
        int64_t i = key.integer < 0 ? key.integer + length : key.integer;
        if (i >= 0 && i < length)
            return object.kind == STRING ? substring_keeping_markup(m, object, i, i + 1)
                                         : gm_jj_item_at(object, (size_t)i);
    }
    if (found.kind == MISSING && key.kind == STRING)
        found = python_attribute(m, object, key);
    if (found.kind != MISSING)
        return found;
    return gm_jj_undefined(object.kind, key.kind == STRING ? key : TEXT(""));
}

static int64_t clamp(int64_t v, int64_t low, int64_t high)
{
    return v < low ? low : v > high ? high : v;
}

static int64_t slice_index(struct machine *m, struct value v)
{
    if (!gm_jj_is_integer(v))
        gm_jj_raise(m, "cannot slice with '%s'", gm_jj_type_name(v));
    return v.integer;
}

static int64_t slice_bound(struct machine *m, struct value bound, int64_t length, bool backward,
                           bool is_start)
{
    int64_t low = backward ? -1 : 0, high = low + length;
    if (!gm_jj_is_given(bound))
        return is_start == backward ? high : low;
    int64_t i = slice_index(m, bound);
    return clamp(i < 0 ? i + length : i, low, high);
}

struct value gm_jj_slice(struct machine *m, struct value v, const struct value bounds[static 3])
{
    if (gm_jj_defined_require(m, v).kind < STRING || v.kind > RANGE)
        gm_jj_raise(m, "cannot slice '%s'", gm_jj_type_name(v));
    int64_t length = (int64_t)gm_jj_length(m, v);
    int64_t step = gm_jj_is_given(bounds[2]) ? slice_index(m, bounds[2]) : 1;
    if (step == 0)
        gm_jj_raise(m, "slice step cannot be zero");
    step = clamp(step, -length - 1, length + 1);
    int64_t start = slice_bound(m, bounds[0], length, step < 0, true);
    int64_t stop = slice_bound(m, bounds[1], length, step < 0, false);
    int64_t count = clamp((stop - start + step - (step < 0 ? -1 : 1)) / step, 0, length);
    if (step == 1 && v.kind == STRING)
        return substring_keeping_markup(m, v, start, start + count);
    if (step == 1 && v.kind != RANGE)
        return (struct value){.kind = v.kind, .size = (uint32_t)count, .items = v.items + start};
    if (v.kind == RANGE) {
        v.range = NEW(m, struct range, v.range->start + start * v.range->step,
                      count > 1 ? step * v.range->step : 1);
        v.size = (uint32_t)count;
        return v;
    }
    size_t mark = gm_jj_stack_mark(m);
    for (int64_t i = 0, at = start; i < count; i++, at += step)
        if (v.kind == STRING)
            gm_jj_print(m, substring_keeping_markup(m, v, at, at + 1));
        else
            gm_jj_push(m, v.items[at]);
    struct value result = gm_jj_stack_take(m, mark, v.kind);
    result.markup = v.markup;
    return result;
}
