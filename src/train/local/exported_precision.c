#include "train/local/exported_precision.h"

#include <math.h>

#include "backend/registry.h"
#include "base/mem.h"
#include "model/families/exported.h"
#include "train/local/exported_run.h"

enum { SAMPLES = 4 };
/* This is a share of the gradient's length. bench/results/accuracy.md has what published models
   give. */
static const double ERROR_MAX = 0.1;

/* Gives `tc` to the matmuls with an operand that depends on no weight, sample or draw. */
static enum gm_status products_round(struct gm_program *program, const struct gm_exported *graph,
                                     uint8_t tc, uint32_t *count, struct gm_error *err)
{
    bool *constant = gm_mem_new(program->value_count, sizeof *constant);
    if (constant == NULL)
        return gm_error_no_memory(err);
    for (uint32_t i = graph->tensor_count - graph->constant_count; i < graph->tensor_count; i++)
        constant[i] = true;
    *count = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        struct gm_node *node = &program->nodes[n];
        bool all = true;
        for (uint32_t i = 0; i < node->input_count; i++)
            all = all && constant[node->inputs[i]];
        constant[node->output_first] = all;
        if (node->op == GM_OP_MATMUL && (constant[node->inputs[0]] || constant[node->inputs[1]])) {
            node->tc = tc;
            ++*count;
        }
    }
    gm_mem_free(constant);
    return GM_OK;
}

/* Reads the gradients of the last run into `values`, one tensor after the other. */
static enum gm_status gradients_read(const struct gm_exported_run *run, float *values,
                                     struct gm_error *err)
{
    const struct gm_model *model = run->composed->model;
    for (uint32_t i = 0; i < model->param_count; i++) {
        GM_TRY(gm_exported_run_read(run, GM_OUTPUT_GRADIENTS + i, values, err));
        values += gm_tensor_count(&model->params[i].desc);
    }
    return GM_OK;
}

/* `values` has room for two gradients. */
static enum gm_status error_measure(struct gm_exported_run *run, uint8_t tc, float *values,
                                    double *out, struct gm_error *err)
{
    const struct gm_composed *composed = run->composed;
    const uint64_t count = gm_model_element_count(composed->model);
    const float *exact = values, *rounded = values + count;
    double length = 0, distance = 0;
    uint32_t products;
    GM_TRY(gm_exported_run_do(run, composed->recipe.train, 0, err));
    GM_TRY(gradients_read(run, values, err));
    gm_exported_run_unprepare(run);
    GM_TRY(products_round(run->program, gm_exported_of(composed->model), tc, &products, err));
    GM_TRY(gm_exported_run_do(run, composed->recipe.train, 0, err));
    GM_TRY(gradients_read(run, values + count, err));
    for (uint64_t i = 0; i < count; i++) {
        const double off = (double)rounded[i] - (double)exact[i];
        length += (double)exact[i] * (double)exact[i];
        distance += off * off;
    }
    *out = distance > 0 ? sqrt(distance / length) : 0;
    return GM_OK;
}

/* Takes the program. */
static enum gm_status error_find(const struct gm_composed *composed, struct gm_program *program,
                                 uint8_t tc, double *out, struct gm_error *err)
{
    const struct gm_device_options options = {.thread_count = composed->job->source.thread_count};
    struct gm_exported_run run = {.program = program};
    struct gm_device *device = NULL;
    float *values = gm_mem_new(2, gm_model_size_bytes(composed->model));
    enum gm_status status = values != NULL ? gm_device_open("cpu", &options, &device, err)
                                           : gm_error_no_memory_for(err, "comparing gradients");
    if (status == GM_OK)
        status = gm_exported_run_init(&run, composed, device, program, err);
    if (status == GM_OK)
        status = error_measure(&run, tc, values, out, err);
    gm_exported_run_fini(&run);
    if (device != NULL)
        device->ops->close(device);
    gm_mem_free(values);
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "comparing gradients in bf16 and f32");
}

enum gm_status gm_exported_precision_check(const struct gm_composed *composed, struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const struct gm_exported *graph = gm_exported_of(composed->model);
    /* Under fast/1 a GPU rounds to bf16 too. int8/1 leaves constants alone. */
    const uint8_t tc =
        gm_profile_tc(job->profile == GM_PROFILE_FAST ? GM_PROFILE_TENSOR24 : job->profile);
    const uint64_t samples = gm_u64_min(SAMPLES, job->train.batch / job->train.shards);
    struct gm_program *program;
    uint32_t products = 0;
    double error = 0;
    if (graph == NULL || tc == 0)
        return GM_OK;
    GM_TRY(gm_train_grad_program(composed->model, samples, 0, &program, err));
    const enum gm_status status = products_round(program, graph, 0, &products, err);
    if (products == 0) {
        gm_program_free(program);
        return status;
    }
    GM_TRY(error_find(composed, program, tc, &error, err));
    if (error <= ERROR_MAX)
        return GM_OK;
    return gm_json_fail(
        job->doc, json_object_get(job->doc->root, "precision") != NULL ? "precision" : "profile",
        GM_UNSUPPORTED, err,
        "%s would spoil this model: its graph transposes, sums or broadcasts by matrix products, "
        "and rounding those to bf16 changes the gradient by %.0f %%; leave this out to train in "
        "f32",
        gm_profile_name(job->profile), 100 * error);
}
