#include "training/trainer/local/exported_precision.h"

#include <math.h>

#include "backends/registry.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/memory.h"
#include "training/model/families/exported.h"
#include "training/trainer/local/exported_run.h"

enum { SAMPLES = 4 };
/* The largest tolerated error, relative to the gradient's norm. bench/results/accuracy.md has the
   errors of published models. */
static const double ERROR_MAX = 0.1;
/* The error of a whole profile is measured only up to this many FLOPs. The CPU emulates tensor
   cores slowly, so theirs suffice for ResNet-50 at 224 pixels, and those of int8 for ViT-large. */
static const double TENSOR_FLOPS_MAX = 1.5e11, INT8_FLOPS_MAX = 1.5e12;

struct comparison {
    enum gm_profile profile;
    bool of_products, of_whole; /* whether to measure each of the two errors below */
    double products_error, whole_error;
};

/* Sets the tensor-core rounding `tc` on each matmul that has a constant operand, one that depends
   on no weight, sample or random number. `count` gets how many there are. */
static enum gm_status constant_matmuls_round(struct gm_program *program,
                                             const struct gm_exported *graph, uint8_t tc,
                                             uint32_t *count, struct gm_error *err)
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

/* Runs the program and writes all gradients into `values`, tensor after tensor. The caller may
   change the program afterwards. */
static enum gm_status gradients_compute(struct gm_exported_run *run, float *values,
                                        struct gm_error *err)
{
    const struct gm_model *model = run->composed->model;
    GM_TRY(gm_exported_run_batch(run, run->composed->recipe.train, 0, err));
    gm_exported_run_unprepare(run);
    for (uint32_t i = 0; i < model->param_count; i++) {
        if (!model->params[i].statistic)
            GM_TRY(gm_exported_run_read(run, GM_OUTPUT_GRADIENTS + i, values, err));
        values += gm_tensor_count(&model->params[i].desc);
    }
    return GM_OK;
}

/* Runs the program with its current rounding, and measures the gradient's relative error. `values`
   has the exact gradient, followed by room for a second one. */
static enum gm_status error_measure(struct gm_exported_run *run, float *values, double *out,
                                    struct gm_error *err)
{
    const uint64_t count = gm_model_element_count(run->composed->model);
    const float *exact = values, *rounded = values + count;
    double length = 0, distance = 0;
    GM_TRY(gradients_compute(run, values + count, err));
    for (uint64_t i = 0; i < count; i++) {
        const double off = (double)rounded[i] - (double)exact[i];
        length += (double)exact[i] * (double)exact[i];
        distance += off * off;
    }
    *out = distance > 0 ? sqrt(distance / length) : 0;
    return GM_OK;
}

static enum gm_status errors_measure(struct gm_exported_run *run, float *values,
                                     struct comparison *c, struct gm_error *err)
{
    uint32_t products;
    GM_TRY(gradients_compute(run, values, err));
    if (c->of_products) {
        GM_TRY(constant_matmuls_round(run->program, gm_exported_of(run->composed->model),
                                      gm_profile_tc(c->profile), &products, err));
        GM_TRY(error_measure(run, values, &c->products_error, err));
    }
    if (!c->of_whole)
        return GM_OK;
    gm_composed_profile_set(run->composed, run->program, c->profile);
    return error_measure(run, values, &c->whole_error, err);
}

/* Measures the errors on the CPU, and frees `program`. */
static enum gm_status gradient_errors_on_cpu(const struct gm_composed *composed,
                                             struct gm_program *program, struct comparison *c,
                                             struct gm_error *err)
{
    const struct gm_device_options options = {.thread_count = composed->job->source.thread_count};
    struct gm_exported_run run = {.program = program};
    struct gm_device *device = NULL;
    /* An allocator could keep this memory throughout the training that follows. */
    const size_t values_bytes = 2 * gm_model_size_bytes(composed->model);
    float *values = gm_pages_new(values_bytes);
    enum gm_status status = values != NULL ? gm_device_open("cpu", &options, &device, err)
                                           : gm_error_no_memory_for(err, "comparing gradients");
    if (status == GM_OK)
        status = gm_exported_run_init(&run, composed, device, program, err);
    if (status == GM_OK)
        status = errors_measure(&run, values, c, err);
    gm_exported_run_fini(&run);
    if (device != NULL)
        device->ops->close(device);
    if (values != NULL)
        gm_pages_free(values, values_bytes);
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "comparing gradients with those in f32");
}

static bool has_weights(const struct gm_job *job)
{
    char *path = gm_job_start_path(job);
    const bool found = path == NULL || gm_path_exists(path);
    gm_mem_free(path);
    return found;
}

enum gm_status gm_exported_precision_check(const struct gm_composed *composed,
                                           bool *needs_f32_forward, struct gm_error *err)
{
    struct gm_job *job = composed->job;
    const struct gm_exported *graph = gm_exported_of(composed->model);
    const bool rounds = job->profile != GM_PROFILE_EXACT && job->profile != GM_PROFILE_PRIVATE;
    if (graph == NULL || !rounds || !has_weights(job))
        return GM_OK;
    /* Under the profile fast/1 a GPU also rounds to bf16, so a tensor-core profile stands in for
       it. The int8 profiles do not round constants. */
    struct comparison c = {.profile = job->profile == GM_PROFILE_FAST ? GM_PROFILE_TENSOR24
                                                                      : job->profile};
    const uint64_t samples = gm_u64_min(gm_u64_max(SAMPLES, graph->training.samples_min),
                                        job->train.batch / job->train.shards);
    struct gm_program *program;
    uint32_t products = 0;
    GM_TRY(gm_train_grad_program(composed->model, samples, 0, &program, err));
    const enum gm_status status = constant_matmuls_round(program, graph, 0, &products, err);
    c.of_products = products > 0 && gm_profile_is_tensor(c.profile);
    c.of_whole = (double)gm_program_flops(program) <=
                 (gm_profile_is_int8(c.profile) ? INT8_FLOPS_MAX : TENSOR_FLOPS_MAX);
    if (status != GM_OK || !(c.of_products || c.of_whole)) {
        gm_program_free(program);
        return status;
    }
    GM_TRY(gradient_errors_on_cpu(composed, program, &c, err));
    const bool is_large = !(c.whole_error <= ERROR_MAX);
    const bool advises = is_large && gm_profile_is_int8(job->profile) && !job->f32_forward;
    if (needs_f32_forward != NULL)
        *needs_f32_forward = advises;
    if (is_large)
        gm_warn(&job->warnings,
                "%s changes the gradient of this model's first samples by %.0f %%, so it may learn "
                "less than in f32; compare a short run in both%s",
                gm_profile_name(job->profile), 100 * c.whole_error,
                advises ? ", or add \"f32_forward\": true" : "");
    if (c.products_error <= ERROR_MAX)
        return GM_OK;
    return gm_json_fail(
        job->doc, json_object_get(job->doc->root, "precision") != NULL ? "precision" : "profile",
        GM_UNSUPPORTED, err,
        "%s would spoil this model: its graph transposes, sums or broadcasts by matrix products, "
        "and rounding those to bf16 changes the gradient by %.0f %%; leave this out to train in "
        "f32, or export it again to keep all but interpolations exact",
        gm_profile_name(job->profile), 100 * c.products_error);
}
