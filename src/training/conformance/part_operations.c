/* Every operation by itself. Profile exact-f32/1: the reference's bits. fast/1: near double
   precision, with ordinary values. */
#include <string.h>

#include "training/conformance/doubles.h"
#include "training/conformance/suite.h"

struct counts {
    uint32_t exact[2]; /* cases per operation, by scale */
    uint32_t fast[2];
};

static const struct counts COUNTS[GM_CASE_FLAVOUR_COUNT] = {
    [GM_CASE_PLAIN] = {{3, 12}, {3, 12}},       [GM_CASE_LARGE] = {{1, 4}, {1, 4}},
    [GM_CASE_HOSTILE] = {{5, 40}, {0, 0}},      [GM_CASE_EDGE] = {{28, 112}, {28, 112}},
    [GM_CASE_EDGE_HOSTILE] = {{6, 56}, {0, 0}},
};

static uint32_t count_of(const struct gm_suite *suite, int flavour)
{
    /* Each transposition in f32 has kernels of its own, and only all edges have each for each size.
     */
    const bool full = suite->options->scale == GM_CONFORMANCE_FULL ||
                      (suite->options->products_only && flavour == GM_CASE_EDGE &&
                       suite->options->profile == GM_PROFILE_EXACT);
    const struct counts *counts = &COUNTS[flavour];
    const uint32_t all =
        gm_profile_is_exact(suite->options->profile) ? counts->exact[full] : counts->fast[full];
    return (all + suite->options->skip) / (suite->options->skip + 1);
}

/* ---- one case on one device; `c` has the same inputs as what it is compared with ---- */

static void report(struct gm_suite *suite, uint32_t subject, const struct gm_case *c,
                   struct gm_conformance_result *result, enum gm_status status,
                   const struct gm_error *fault)
{
    char text[GM_CASE_TEXT_CHARS];
    result->name = gm_op_find(c->op)->name;
    result->text = gm_case_text(text, c);
    result->status = status;
    result->error = fault->text;
    gm_suite_report(suite, subject, result);
}

static void check_exact(struct gm_suite *suite, uint32_t subject, struct gm_case *c,
                        const struct gm_tensor *want)
{
    struct gm_conformance_result result = {0};
    struct gm_error fault = {0};
    enum gm_status status =
        gm_case_run(c, suite->subjects[subject].device, GM_PROFILE_EXACT, &fault);
    if (status == GM_OK)
        gm_suite_compare_all(&result, c->program, want, c->outputs);
    report(suite, subject, c, &result, status, &fault);
}

static void check_fast(struct gm_suite *suite, uint32_t subject, struct gm_case *c,
                       const struct gm_case_op *op, const struct gm_doubles *d)
{
    struct gm_conformance_result result = {0};
    struct gm_error fault = {0};
    enum gm_status status =
        gm_case_run(c, suite->subjects[subject].device, GM_PROFILE_FAST, &fault);
    if (status == GM_OK)
        gm_doubles_compare(&result, c, d, gm_case_fast_tolerance(op), GM_DOUBLES_TERMS);
    report(suite, subject, c, &result, status, &fault);
}

/* ---- one case on all of them ---- */

static enum gm_status compare_exact(struct gm_suite *suite, struct gm_case *c, struct gm_error *err)
{
    struct gm_tensor want[GM_OP_OUTPUTS_MAX];
    GM_TRY(gm_case_run(c, suite->reference, GM_PROFILE_EXACT, err));
    memcpy(want, c->outputs, sizeof want);
    memset(c->outputs, 0, sizeof c->outputs); /* they are in `want` now */
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            check_exact(suite, i, c, want);
    }
    gm_host_tensors_fini(want, c->output_count);
    return GM_OK;
}

static enum gm_status compare_fast(struct gm_suite *suite, struct gm_case *c,
                                   const struct gm_case_op *op, struct gm_error *err)
{
    struct gm_doubles d;
    enum gm_status status = gm_doubles_init(&d, c, err);
    if (status == GM_OK)
        op->reference(c, d.in, d.out);
    for (uint32_t i = 0; status == GM_OK && i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            check_fast(suite, i, c, op, &d);
    }
    gm_doubles_fini(&d);
    return status;
}

static enum gm_status compare(struct gm_suite *suite, const struct gm_case_op *op, int flavour,
                              uint64_t seed, struct gm_error *err)
{
    struct gm_case c;
    GM_TRY(gm_suite_go_on(suite, err));
    enum gm_status status = gm_case_init(&c, op, (enum gm_case_flavour)flavour, seed, err);
    if (status == GM_OK)
        gm_case_profile_set(&c, suite->options->profile);
    if (status == GM_OK && gm_profile_is_exact(suite->options->profile))
        status = compare_exact(suite, &c, err);
    else if (status == GM_OK)
        status = compare_fast(suite, &c, op, err);
    gm_case_fini(&c);
    suite->index++;
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "%s", gm_case_op_name(op));
}

static enum gm_status operation_check(struct gm_suite *suite, const struct gm_case_op *op,
                                      struct gm_error *err)
{
    for (int flavour = 0; flavour < GM_CASE_FLAVOUR_COUNT; flavour++) {
        const uint32_t count = count_of(suite, flavour), stride = suite->options->skip + 1;
        for (uint64_t i = 0; i < count; i++)
            GM_TRY(compare(suite, op, flavour, suite->options->seed * 1000 + i * stride, err));
    }
    return GM_OK;
}

enum gm_status gm_suite_operations(struct gm_suite *suite, struct gm_error *err)
{
    uint32_t per_operation = 0;
    for (int flavour = 0; flavour < GM_CASE_FLAVOUR_COUNT; flavour++)
        per_operation += count_of(suite, flavour);
    suite->count = 0;
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        if (gm_suite_wants_case(suite, &gm_case_ops[i]))
            suite->count += per_operation;
    }
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        if (gm_suite_wants_case(suite, &gm_case_ops[i]))
            GM_TRY(operation_check(suite, &gm_case_ops[i], err));
    }
    return GM_OK;
}
