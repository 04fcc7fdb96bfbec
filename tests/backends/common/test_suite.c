/* The conformance suite itself: it finds a single wrong bit and says where, outlives devices that
   run out of memory or are lost, and its cases are what they claim to be. */
#include <stddef.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kit.h"
#include "meddler.h"
#include "training/conformance/conformance.h"

struct outcome {
    struct gm_conformance_subject subject;
    uint32_t reports;
    char first_failure[GM_CONFORMANCE_TEXT_CHARS];
    struct gm_conformance_result first; /* without its texts */
    uint32_t stop_after;                /* 0: never */
};

static void report(void *ctx, uint32_t subject, const struct gm_conformance_result *result)
{
    struct outcome *outcome = ctx;
    cr_assert_eq(subject, 0);
    cr_assert_lt(result->index, result->count);
    outcome->reports++;
    if (result->passed || outcome->first_failure[0] != '\0')
        return;
    gm_conformance_result_text(outcome->first_failure, result);
    outcome->first = *result;
}

static bool stop(void *ctx)
{
    const struct outcome *outcome = ctx;
    return outcome->stop_after != 0 && outcome->reports >= outcome->stop_after;
}

/* Runs on the CPU with these faults. */
static enum gm_status suite_run(struct outcome *outcome, const struct meddler_faults *faults,
                                struct gm_conformance_options options)
{
    struct gm_device *reference = test_reference_open();
    struct gm_device *device = test_cpu_open(NULL, 1);
    const struct gm_conformance_calls calls = {report, stop, outcome};
    struct gm_error err = {0};
    options.seed = 1;
    outcome->subject.device = device;
    if (faults != NULL)
        meddler_start(device, faults);
    enum gm_status status =
        gm_conformance_run(reference, &outcome->subject, 1, &options, &calls, &err);
    if (faults != NULL)
        meddler_stop();
    device->ops->close(device); /* nothing is left behind, or this asserts */
    reference->ops->close(reference);
    return status;
}

static uint64_t sum_of(const struct outcome *outcome, size_t offset)
{
    uint64_t sum = 0;
    for (int part = 0; part < GM_CONFORMANCE_PART_COUNT; part++) {
        uint64_t value;
        memcpy(&value, (const char *)&outcome->subject.totals[part] + offset, sizeof value);
        sum += value;
    }
    return sum;
}

#define SUM(outcome, field) sum_of(outcome, offsetof(struct gm_conformance_totals, field))

static void flip_last_bit(uint32_t *words, uint64_t count)
{
    words[count - 1] ^= 1;
}

Test(suite, one_wrong_bit_in_an_output_fails_its_case_and_is_named)
{
    struct outcome outcome = {0};
    struct gm_conformance_options options = {.only = "scale",
                                             .part_set = 1u << GM_CONFORMANCE_OPERATIONS};
    struct meddler_faults faults = {.on_read = flip_last_bit};
    cr_assert_eq(suite_run(&outcome, &faults, options), GM_OK);
    const struct gm_conformance_totals *totals = &outcome.subject.totals[GM_CONFORMANCE_OPERATIONS];
    cr_assert_gt(totals->cases, 30);
    cr_assert_eq(totals->cases_failed, totals->cases);
    cr_assert_eq(totals->cases_broken, 0);
    cr_assert_eq(totals->values_differing, totals->cases);
    cr_assert_eq(totals->bits_differing, totals->cases);
    cr_assert(!gm_conformance_passed(&outcome.subject));
    cr_assert_eq(outcome.first.got ^ outcome.first.want, 1);
    cr_assert_eq(outcome.first.element, outcome.first.values - 1);
    cr_assert_not_null(strstr(outcome.first_failure, "operations: scale, plain, seed 1000: f32 ("),
                       "%s", outcome.first_failure);
    cr_assert_not_null(strstr(outcome.first_failure, "; 1 of "), "%s", outcome.first_failure);
}

/* Short runs that together have every part. */
static const struct gm_conformance_options SHORT[] = {
    {.only = "rope"},
    {.part_set = 1u << GM_CONFORMANCE_PROGRAMS},
    {.only = "mlp"},
    {.only = "decoding"},
};
enum { SHORT_COUNT = sizeof SHORT / sizeof *SHORT };

Test(suite, a_wrong_bit_shows_in_every_part)
{
    uint64_t cases[GM_CONFORMANCE_PART_COUNT] = {0};
    for (int i = 0; i < SHORT_COUNT; i++) {
        struct outcome outcome = {0};
        struct meddler_faults faults = {.on_read = flip_last_bit};
        cr_assert_eq(suite_run(&outcome, &faults, SHORT[i]), GM_OK);
        for (int part = 0; part < GM_CONFORMANCE_PART_COUNT; part++) {
            const struct gm_conformance_totals *totals = &outcome.subject.totals[part];
            cr_assert_eq(totals->cases_failed, totals->cases, "%s",
                         gm_conformance_part_name((enum gm_conformance_part)part));
            cases[part] += totals->cases;
        }
    }
    /* Only tensor cores have fusions: tests/cli/report_cuda.sh plants faults in those. */
    for (int part = 0; part < GM_CONFORMANCE_PART_COUNT; part++)
        cr_assert_eq(cases[part] > 0, part != GM_CONFORMANCE_FUSIONS);
}

Test(suite, a_wrong_root_and_a_kept_value_that_is_another_show)
{
    const struct gm_conformance_options options = {.part_set = 1u << GM_CONFORMANCE_ROOTS};
    const struct meddler_faults faults[] = {{.wrong_root = true}, {.wrong_kept = true}};
    static const char *const said[] = {"another record of operation", "other bytes read back"};
    for (int i = 0; i < 2; i++) {
        struct outcome outcome = {0};
        cr_assert_eq(suite_run(&outcome, &faults[i], options), GM_OK);
        const struct gm_conformance_totals *totals = &outcome.subject.totals[GM_CONFORMANCE_ROOTS];
        cr_assert_gt(totals->cases, 40);
        if (i == 0)
            cr_assert_eq(totals->cases_failed, totals->cases);
        cr_assert_gt(totals->cases_failed, 20); /* where the device keeps values */
        cr_assert_eq(totals->cases_broken, 0);
        cr_assert_not_null(strstr(outcome.first_failure, said[i]), "%s", outcome.first_failure);
    }
}

Test(suite, a_device_without_memory_for_a_case_goes_on_with_the_next)
{
    static const uint32_t every[SHORT_COUNT] = {7, 90, 90, 15};
    for (int i = 0; i < SHORT_COUNT; i++) {
        struct outcome outcome = {0};
        struct meddler_faults faults = {.memory_every = every[i]};
        cr_assert_eq(suite_run(&outcome, &faults, SHORT[i]), GM_OK);
        cr_assert_gt(SUM(&outcome, cases_broken), 0);
        cr_assert_gt(SUM(&outcome, cases), SUM(&outcome, cases_broken));
        cr_assert_eq(SUM(&outcome, cases_failed), 0);
        cr_assert(!outcome.subject.lost);
        cr_assert_eq(outcome.first.status, GM_NO_MEMORY);
        cr_assert(!gm_conformance_passed(&outcome.subject));
    }
}

/* Wherever it is lost, everything can be freed; after that nothing more is asked of it. */
Test(suite, a_lost_device_is_left_alone_and_can_be_closed)
{
    struct gm_conformance_options options = {.only = "rope"};
    for (uint32_t at = 1; at < 60; at++) {
        struct outcome outcome = {0};
        struct meddler_faults faults = {.lost_at = at};
        cr_assert_eq(suite_run(&outcome, &faults, options), GM_OK);
        cr_assert(outcome.subject.lost);
        cr_assert_eq(SUM(&outcome, cases_broken), 1);
        cr_assert_eq(outcome.first.status, GM_UNAVAILABLE);
        cr_assert(!gm_conformance_passed(&outcome.subject));
    }
}

static void ignore(void *ctx, uint32_t subject, const struct gm_conformance_result *result)
{
    (void)ctx;
    (void)subject;
    (void)result;
}

Test(suite, a_lost_device_does_not_disturb_the_others)
{
    struct gm_device *reference = test_reference_open();
    struct gm_conformance_subject subjects[2] = {{.device = test_cpu_open(NULL, 1)},
                                                 {.device = test_cpu_open(NULL, 2)}};
    struct gm_conformance_options options = {.only = "layernorm"};
    struct meddler_faults faults = {.lost_at = 100};
    meddler_start(subjects[0].device, &faults);
    struct gm_error err = {0};
    const struct gm_conformance_calls calls = {.report = ignore};
    cr_assert_eq(gm_conformance_run(reference, subjects, 2, &options, &calls, &err), GM_OK, "%s",
                 err.text);
    meddler_stop();
    cr_assert(subjects[0].lost && !gm_conformance_passed(&subjects[0]));
    cr_assert(!subjects[1].lost && gm_conformance_passed(&subjects[1]));
    for (int i = 0; i < 2; i++)
        subjects[i].device->ops->close(subjects[i].device);
    reference->ops->close(reference);
}

Test(suite, stops_when_it_is_told_to)
{
    struct outcome outcome = {.stop_after = 5};
    cr_assert_eq(suite_run(&outcome, NULL, (struct gm_conformance_options){.scale = 0}),
                 GM_CANCELLED);
    cr_assert_eq(outcome.reports, 5);
}

/* ---- the bounds of fast/1 ---- */

static void round_to_bf16(uint32_t *words, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++)
        words[i] = (words[i] + 0x7fff + (words[i] >> 16 & 1)) & 0xffff0000u;
}

static void drop_bits(uint32_t *words, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++)
        words[i] &= 0xfff00000u; /* 3 bits of 23: eight times as coarse as bf16 */
}

static void lose_last_value(uint32_t *words, uint64_t count)
{
    words[count - 1] = 0;
}

static void expect_fast(void (*on_write)(uint32_t *, uint64_t),
                        void (*on_read)(uint32_t *, uint64_t), bool passes)
{
    static const char *const names[] = {"matmul", "attention", "conv2d"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct outcome outcome = {0};
        struct gm_conformance_options options = {.only = names[i], .profile = GM_PROFILE_FAST};
        struct meddler_faults faults = {.on_write = on_write, .on_read = on_read};
        cr_assert_eq(suite_run(&outcome, &faults, options), GM_OK);
        cr_assert_eq(gm_conformance_passed(&outcome.subject), passes, "%s: %s", names[i],
                     outcome.first_failure);
    }
}

Test(suite, operands_in_bf16_stay_inside_the_bounds_of_fast)
{
    expect_fast(round_to_bf16, NULL, true);
}

Test(suite, coarser_operands_and_lost_values_do_not)
{
    expect_fast(drop_bits, NULL, false);
    expect_fast(NULL, lose_last_value, false);
}

/* ---- cases ---- */

/* NaN has one form: 0x7fc00000. */
static void expect_one_nan(const struct gm_case *c)
{
    for (uint32_t j = 0; j < c->output_count; j++) {
        const uint32_t *words = c->outputs[j].data;
        uint64_t count = gm_tensor_count(&c->outputs[j].desc);
        for (uint64_t i = 0; c->outputs[j].desc.dtype == GM_DTYPE_F32 && i < count; i++)
            cr_assert((words[i] & 0x7fffffff) <= 0x7f800000 || words[i] == 0x7fc00000,
                      "%s: output %u element %llu is the NaN %x", test_case_text(c), j,
                      (unsigned long long)i, words[i]);
    }
}

Test(cases, the_reference_knows_one_nan_alone)
{
    struct gm_device *reference = test_reference_open();
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        for (uint64_t seed = 0; seed < 6; seed++) {
            struct gm_case c;
            test_case_init(&c, &gm_case_ops[i], GM_CASE_HOSTILE, seed);
            test_case_run(&c, reference);
            expect_one_nan(&c);
            gm_case_fini(&c);
        }
    }
    reference->ops->close(reference);
}

Test(cases, every_operation_has_a_description)
{
    for (uint64_t number = 0; number < GM_OP_LIMIT; number++) {
        const struct gm_op_desc *desc = gm_op_find(number);
        uint32_t found = 0;
        for (uint32_t i = 0; i < gm_case_op_count; i++)
            found += desc != NULL && gm_case_ops[i].op == desc->op && gm_case_ops[i].name == NULL;
        cr_assert_eq(found, desc == NULL || desc->planned ? 0u : 1u, "%s",
                     desc == NULL ? "?" : desc->name);
    }
}

/* The greatest dimension of any tensor, over the seeds of a short run. */
static uint64_t greatest_dim(const struct gm_case_op *op)
{
    uint64_t greatest = 0;
    for (uint64_t seed = 1000; seed < 1028; seed++) {
        struct gm_case c;
        test_case_init(&c, op, GM_CASE_EDGE, seed);
        for (uint32_t v = 0; v < c.program->value_count; v++) {
            for (uint32_t d = 0; d < c.program->values[v].rank; d++) {
                uint64_t dim = c.program->values[v].dims[d];
                greatest = dim > greatest ? dim : greatest;
            }
        }
        gm_case_fini(&c);
    }
    return greatest;
}

/* A block of the Sum rule is 4096, and so is what a table may need more than. */
Test(cases, edges_go_beyond_a_block_wherever_an_operation_has_rows)
{
    static const enum gm_op ops[] = {GM_OP_MATMUL,        GM_OP_LAYERNORM,
                                     GM_OP_RMSNORM,       GM_OP_LAYERNORM_GRAD_W,
                                     GM_OP_CROSS_ENTROPY, GM_OP_CROSS_ENTROPY_GRAD,
                                     GM_OP_ATTENTION,     GM_OP_ATTENTION_GRAD,
                                     GM_OP_EMBEDDING,     GM_OP_EMBEDDING_GRAD,
                                     GM_OP_SUM,           GM_OP_SUM_ROWS,
                                     GM_OP_ADD_ROW,       GM_OP_MSE,
                                     GM_OP_SOFTMAX,       GM_OP_SOFTMAX_GRAD};
    for (size_t n = 0; n < sizeof ops / sizeof *ops; n++) {
        for (uint32_t i = 0; i < gm_case_op_count; i++) {
            if (gm_case_ops[i].op == ops[n])
                cr_assert_gt(greatest_dim(&gm_case_ops[i]), 4096, "%s", gm_op_find(ops[n])->name);
        }
    }
}
