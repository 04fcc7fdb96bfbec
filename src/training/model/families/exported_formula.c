/* The attributes and dimensions of an exported graph, which may depend on the size of a task. */
#include <math.h>
#include <string.h>

#include "training/model/families/exported.h"

/* [a, b] is a + b * batch, and [a, b, c, d] is (a + b * batch) / (c + d * batch). */
static double ratio_evaluate(const json_t *formula, uint64_t batch)
{
    const size_t count = json_array_size(formula);
    double terms[] = {0, 0, 1, 0};
    if (count != 2 && count != 4)
        return NAN;
    for (size_t i = 0; i < count; i++) {
        const json_t *term = json_array_get(formula, i);
        terms[i] = json_is_number(term) ? json_number_value(term) : (double)NAN;
    }
    return (terms[0] + terms[1] * (double)batch) / (terms[2] + terms[3] * (double)batch);
}

static double tokens_count(const struct gm_exported *graph, double mask,
                           const struct gm_exported_size *size)
{
    if (!(mask >= 0 && mask < graph->mask_count))
        return NAN;
    const uint64_t padded = gm_tensor_count(&graph->fields[graph->masks[(int)mask]].desc);
    return (double)(size->tokens[(int)mask] > 0 ? size->tokens[(int)mask] : padded * size->samples);
}

/* IEEE 754 fixes the result of each of these, so all machines build the same program. */
static double operator_apply(const char *name, double a, double b)
{
    static const char *const names[] = {"+", "*", "/", "min", "max", "floor", "sqrt"};
    const double results[] = {a + b, a * b, a / b, fmin(a, b), fmax(a, b), floor(a), sqrt(a)};
    for (size_t i = 0; !isnan(a) && !isnan(b) && i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0)
            return results[i];
    }
    return NAN;
}

/* The JSON parser limits the depth. */
// NOLINTNEXTLINE(misc-no-recursion)
double gm_exported_formula(const struct gm_exported *graph, const json_t *formula,
                           const struct gm_exported_size *size)
{
    const char *name = json_string_value(json_array_get(formula, 0));
    if (json_is_number(formula))
        return json_number_value(formula);
    if (name == NULL)
        return ratio_evaluate(formula, size->samples);
    const bool unary = strstr("tokens floor sqrt", name) != NULL;
    if (json_array_size(formula) != (unary ? 2 : 3))
        return NAN;
    const double a = gm_exported_formula(graph, json_array_get(formula, 1), size);
    const double b = unary ? 0 : gm_exported_formula(graph, json_array_get(formula, 2), size);
    return strcmp(name, "tokens") == 0 ? tokens_count(graph, a, size) : operator_apply(name, a, b);
}
