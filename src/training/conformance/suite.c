#include "training/conformance/suite.h"

#include <stdio.h>
#include <string.h>

bool gm_suite_wants(const struct gm_suite *suite, const char *name)
{
    return suite->options->only == NULL || strcmp(suite->options->only, name) == 0;
}

bool gm_suite_wants_case(const struct gm_suite *suite, const struct gm_case_op *op)
{
    return gm_suite_wants(suite, gm_case_op_name(op)) &&
           gm_case_is_of(op, suite->options->profile) &&
           (!suite->options->products_only || gm_op_multiplies(op->op));
}

enum gm_status gm_suite_go_on(const struct gm_suite *suite, struct gm_error *err)
{
    if (suite->calls->stop != NULL && suite->calls->stop(suite->calls->ctx))
        return gm_error_set(err, GM_CANCELLED, "stopped in the %s",
                            gm_conformance_part_name(suite->part));
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            return GM_OK;
    }
    return GM_UNAVAILABLE;
}

void gm_suite_report(struct gm_suite *suite, uint32_t subject, struct gm_conformance_result *result)
{
    struct gm_conformance_subject *s = &suite->subjects[subject];
    struct gm_conformance_totals *totals = &s->totals[suite->part];
    result->part = suite->part;
    result->index = suite->index;
    result->count = suite->count;
    result->passed = result->status == GM_OK && result->values_differing == 0;
    totals->cases++;
    totals->cases_broken += result->status != GM_OK;
    totals->cases_failed += result->status == GM_OK && !result->passed;
    totals->values += result->values;
    totals->values_differing += result->values_differing;
    totals->bits_differing += result->bits_differing;
    s->lost = s->lost || result->status == GM_UNAVAILABLE;
    suite->calls->report(suite->calls->ctx, subject, result);
}

void gm_suite_report_broken(struct gm_suite *suite, uint32_t subject, const char *name,
                            const char *text, const struct gm_error *err)
{
    struct gm_conformance_result result = {
        .name = name, .text = text, .status = err->status, .error = err->text};
    gm_suite_report(suite, subject, &result);
}

/* Adds the values of one output to the result: 4-byte elements, compared as bits; other types byte
   by byte are not made by any program. */
static void suite_compare(struct gm_conformance_result *result, const char *output,
                          const struct gm_tensor *want, const struct gm_tensor *got)
{
    const uint32_t *expected = want->data;
    const uint32_t *words = got->data;
    uint64_t count = gm_tensor_size_bytes(&want->desc) / sizeof *words;
    result->values += count;
    if (memcmp(words, expected, (size_t)count * sizeof *words) == 0)
        return;
    for (uint64_t i = 0; i < count; i++) {
        if (words[i] == expected[i])
            continue;
        if (result->values_differing == 0) {
            (void)snprintf(result->output, sizeof result->output, "%s", output);
            result->element = i;
            result->got = words[i];
            result->want = expected[i];
        }
        result->values_differing++;
        result->bits_differing += (uint32_t)__builtin_popcountll(words[i] ^ expected[i]);
    }
}

void gm_suite_compare_all(struct gm_conformance_result *result, const struct gm_program *program,
                          const struct gm_tensor *want, const struct gm_tensor *got)
{
    for (uint32_t j = 0; j < program->output_count; j++)
        suite_compare(result, program->outputs[j].name, &want[j], &got[j]);
}
