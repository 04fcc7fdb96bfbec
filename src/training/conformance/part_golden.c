/* Known answers: what was frozen with the profile, whatever the reference at hand says. */
#include <stdio.h>

#include "training/conformance/golden.h"
#include "training/conformance/suite.h"

/* Answers that differ leave no values to point at. */
static void compare(struct gm_conformance_result *result, const struct gm_golden *known,
                    const struct gm_golden *golden)
{
    char want[GM_HASH_HEX_SIZE], got[GM_HASH_HEX_SIZE];
    bool drawn = gm_hash_equal(&golden->inputs, &known->inputs);
    if (drawn && gm_hash_equal(&golden->outputs, &known->outputs))
        return;
    result->values_differing = 1;
    (void)snprintf(result->output, sizeof result->output,
                   drawn ? "BLAKE3 of the outputs is %.16s..., expected %.16s..."
                         : "this build draws other cases: BLAKE3 %.16s..., expected %.16s...",
                   gm_hash_hex(got, drawn ? &golden->outputs : &golden->inputs),
                   gm_hash_hex(want, drawn ? &known->outputs : &known->inputs));
}

static enum gm_status check(struct gm_suite *suite, const struct gm_case_op *op,
                            struct gm_error *err)
{
    static const char text[] = "11 frozen cases";
    char name[GM_GOLDEN_NAME_CHARS];
    (void)gm_golden_name(name, op, suite->options->profile);
    struct gm_golden known;
    GM_TRY(gm_golden_known(name, &known, err));
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        if (suite->subjects[i].lost)
            continue;
        struct gm_golden golden;
        struct gm_error fault = {0};
        struct gm_conformance_result result = {.name = name, .text = text};
        if (gm_golden_compute(op, suite->options->profile, suite->subjects[i].device, &golden,
                              &fault) != GM_OK) {
            gm_suite_report_broken(suite, i, name, text, &fault);
            continue;
        }
        compare(&result, &known, &golden);
        gm_suite_report(suite, i, &result);
    }
    return GM_OK;
}

enum gm_status gm_suite_golden(struct gm_suite *suite, struct gm_error *err)
{
    suite->count = 0;
    for (uint32_t i = 0; i < gm_case_op_count; i++)
        suite->count += gm_suite_wants_case(suite, &gm_case_ops[i]);
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        if (!gm_suite_wants_case(suite, &gm_case_ops[i]))
            continue;
        GM_TRY(gm_suite_go_on(suite, err));
        GM_TRY(check(suite, &gm_case_ops[i], err));
        suite->index++;
    }
    return GM_OK;
}
