/* Compares the gradients of an exported ResNet, and their trace, with the reference's. */
#include "training/conformance/resnet/resnet.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"
#include "training/conformance/suite.h"
#include "training/conformance/trace_run.h"
#include "training/model/programs/train_programs.h"

enum { SAMPLES = 2 };

enum gm_status gm_resnet_program(uint64_t samples, struct gm_program **out, struct gm_error *err)
{
    const struct gm_bytes text = {(const uint8_t *)gm_resnet_graph, strlen(gm_resnet_graph)};
    struct gm_json *doc;
    struct gm_model *model = nullptr;
    GM_TRY(gm_json_parse(GM_RESNET_NAME, text, &doc, err));
    enum gm_status status = gm_model_new(doc, true, &model, err);
    if (status == GM_OK)
        status = gm_train_grad_program(model, samples, 1, out, err);
    gm_model_free(model);
    gm_json_free(doc);
    return status;
}

/* A run without a trace is fused further than one with it, so both are compared. */
static enum gm_status runs_compare(struct gm_suite *suite, const struct gm_trace_case *c,
                                   struct gm_tensor *want, struct gm_tensor *got,
                                   struct gm_error *err)
{
    GM_TRY(gm_host_run(suite->reference, c->program, GM_PROFILE_EXACT, &c->args, c->inputs, want,
                       err));
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        struct gm_conformance_result result = {.name = GM_RESNET_NAME, .text = "gradients"};
        struct gm_error fault = {};
        if (suite->subjects[i].lost)
            continue;
        if (gm_host_run(suite->subjects[i].device, c->program, GM_PROFILE_EXACT, &c->args,
                        c->inputs, got, &fault) == GM_OK) {
            gm_suite_compare_all(&result, c->program, want, got);
            gm_suite_report(suite, i, &result);
        } else {
            gm_suite_report_broken(suite, i, result.name, result.text, &fault);
        }
        gm_host_tensors_fini(got, c->program->output_count);
    }
    suite->index++;
    GM_TRY(gm_suite_go_on(suite, err));
    return gm_suite_trace_check(suite, GM_RESNET_NAME, "the trace", c, err);
}

/* `tensors` has room for the inputs, and twice for the outputs. */
static enum gm_status program_check(struct gm_suite *suite, const struct gm_program *program,
                                    struct gm_tensor *tensors, struct gm_error *err)
{
    struct gm_draw draw = {.seed = suite->options->seed};
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_tensor_desc *desc = &program->inputs[i].desc;
        GM_TRY(gm_host_tensor_new(desc, &tensors[i], err));
        gm_draw_fill(&draw, &tensors[i],
                     desc->dtype == GM_DTYPE_U32 ? GM_FILL_INDEX : GM_FILL_NORMAL,
                     GM_RESNET_CLASSES);
    }
    const struct gm_trace_case c = {.program = program, .inputs = tensors, .args.iterations = 1};
    struct gm_tensor *want = tensors + program->input_count;
    return runs_compare(suite, &c, want, want + program->output_count, err);
}

enum gm_status gm_suite_resnet(struct gm_suite *suite, struct gm_error *err)
{
    struct gm_program *program;
    GM_TRY(gm_suite_go_on(suite, err));
    GM_TRY(gm_resnet_program(SAMPLES, &program, err));
    gm_program_profile_set(program, suite->options->profile);
    const uint32_t count = program->input_count + 2 * program->output_count;
    struct gm_tensor *tensors = gm_mem_new(count, sizeof *tensors);
    const enum gm_status status =
        tensors == nullptr ? gm_error_set(err, GM_NO_MEMORY, "no memory for a ResNet's tensors")
                           : program_check(suite, program, tensors, err);
    gm_host_tensors_fini(tensors, tensors == nullptr ? 0 : count);
    gm_mem_free(tensors);
    gm_program_free(program);
    return status;
}
