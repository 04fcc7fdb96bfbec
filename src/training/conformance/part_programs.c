/* Random programs, every operation in any neighbourhood: what shares memory by the plan, or is
   written in place, must not change a bit. The reference shares nothing. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"
#include "training/conformance/program_gen.h"
#include "training/conformance/suite.h"

enum { PROGRAMS_QUICK = 40, PROGRAMS_FULL = 400, ITERATIONS = 3 };

/* One program with its inputs and what the reference makes of them. */
struct trial {
    uint64_t seed;
    char text[96];
    struct gm_program *program;
    struct gm_program all; /* the same with every value an output; `outputs` is its own */
    uint32_t input_count;
    struct gm_tensor *inputs;
    struct gm_tensor *want; /* of `all`, whose first outputs are the program's */
    struct gm_tensor *got;
};

static enum gm_status room_make(struct trial *t, struct gm_error *err)
{
    const struct gm_program *program = t->program;
    uint32_t all_count = program->output_count + program->value_count;
    t->all = *program;
    t->all.outputs = gm_mem_new(all_count, sizeof *t->all.outputs);
    t->inputs = gm_mem_new(program->input_count, sizeof *t->inputs);
    t->want = gm_mem_new(all_count, sizeof *t->want);
    t->got = gm_mem_new(program->output_count, sizeof *t->got);
    if (t->all.outputs == NULL || t->inputs == NULL || t->want == NULL || t->got == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a random program's tensors");
    memcpy(t->all.outputs, program->outputs, program->output_count * sizeof *t->all.outputs);
    for (uint32_t v = 0; v < program->value_count; v++)
        t->all.outputs[t->all.output_count++].value = v;
    return GM_OK;
}

static enum gm_status inputs_fill(struct trial *t, struct gm_error *err)
{
    for (uint32_t i = 0; i < t->program->input_count; i++) {
        const struct gm_input *input = &t->program->inputs[i];
        if (input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA)
            continue;
        struct gm_tensor *tensor = &t->inputs[t->input_count++];
        GM_TRY(gm_host_tensor_new(&input->desc, tensor, err));
        gm_program_gen_fill(t->program, i, t->seed, tensor->data);
    }
    return GM_OK;
}

static void trial_fini(struct trial *t)
{
    if (t->inputs != NULL)
        gm_host_tensors_fini(t->inputs, t->input_count);
    if (t->want != NULL)
        gm_host_tensors_fini(t->want, t->all.output_count);
    gm_mem_free(t->inputs);
    gm_mem_free(t->want);
    gm_mem_free(t->got);
    gm_mem_free(t->all.outputs);
    gm_program_free(t->program);
}

static enum gm_status trial_init(struct trial *t, uint64_t seed, uint32_t op_count,
                                 enum gm_profile profile, struct gm_error *err)
{
    *t = (struct trial){.seed = seed};
    struct gm_program_gen_options options = {
        .seed = seed, .op_count = op_count, .elements_max = 300};
    GM_TRY(gm_program_gen(&options, &t->program, err));
    gm_program_profile_set(t->program, profile);
    (void)snprintf(t->text, sizeof t->text,
                   "seed %" PRIu64 ", %" PRIu32 " operations, %d iterations", seed,
                   t->program->node_count, ITERATIONS);
    GM_TRY(room_make(t, err));
    return inputs_fill(t, err);
}

static void compare(struct gm_suite *suite, uint32_t subject, struct trial *t)
{
    const struct gm_exec_args args = {.iterations = ITERATIONS, .step = 2, .seed = t->seed};
    struct gm_conformance_result result = {.name = "random program", .text = t->text};
    struct gm_error fault = {0};
    enum gm_status status = gm_host_run(suite->subjects[subject].device, t->program,
                                        suite->options->profile, &args, t->inputs, t->got, &fault);
    if (status != GM_OK && status != GM_DIVERGED) {
        gm_suite_report_broken(suite, subject, result.name, t->text, &fault);
        return;
    }
    gm_suite_compare_all(&result, t->program, t->want, t->got);
    gm_suite_report(suite, subject, &result);
    gm_host_tensors_fini(t->got, t->program->output_count);
}

static enum gm_status trial_run(struct gm_suite *suite, struct trial *t, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = ITERATIONS, .step = 2, .seed = t->seed};
    enum gm_status status =
        gm_host_run(suite->reference, &t->all, GM_PROFILE_EXACT, &args, t->inputs, t->want, err);
    if (status != GM_OK && status != GM_DIVERGED)
        return gm_error_at(err, status, "random program %" PRIu64 " on the reference", t->seed);
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            compare(suite, i, t);
    }
    return GM_OK;
}

enum gm_status gm_suite_programs(struct gm_suite *suite, struct gm_error *err)
{
    if (suite->options->only != NULL)
        return GM_OK;
    suite->count = suite->options->scale == GM_CONFORMANCE_QUICK ? PROGRAMS_QUICK : PROGRAMS_FULL;
    for (; suite->index < suite->count; suite->index++) {
        GM_TRY(gm_suite_go_on(suite, err));
        struct trial t;
        enum gm_status status = trial_init(&t, suite->options->seed * 1000 + suite->index,
                                           12 + suite->index % 120, suite->options->profile, err);
        if (status == GM_OK)
            status = trial_run(suite, &t, err);
        trial_fini(&t);
        GM_TRY(status);
    }
    return GM_OK;
}
