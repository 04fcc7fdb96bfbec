#include "training/hw/lora.h"

#include <stdio.h>
#include <string.h>

#include "training/hw/bench/bench_impl.h"
#include "training/hw/train_step.h"
#include "training/model/programs/train_programs.h"

enum { VOCAB_UNIT = 64 };

const struct gm_lora_job gm_lora_jobs[GM_LORA_KIND_COUNT] = {
    [GM_LORA] = {"LoRA", "lora", "LoRA 135M, 2 x 512", GM_SHAPE_135M, GM_DTYPE_BF16, 2, 512, 128},
    [GM_QLORA] = {"QLoRA", "qlora", "QLoRA 8B, 1 x 2048", GM_SHAPE_8B, GM_DTYPE_NF4, 1, 2048, 2048},
};

/* ---- scaling a job down ---- */

/* Counts two operations per weight in the forward pass and two in the backward pass, since the
   frozen base needs no weight gradients, plus attention. */
double gm_lora_cut_flops(const struct gm_lora_cut *cut)
{
    const double attention = 7.0 * cut->shape.layers * cut->shape.hidden * cut->seq;
    return (4.0 * (double)gm_shape_weight_count(&cut->shape) + attention) * cut->batch * cut->seq;
}

bool gm_lora_cut_choose(const struct gm_lora_job *job, double flops_max, struct gm_lora_cut *out)
{
    const struct gm_shape *whole = &gm_shapes[job->shape];
    *out = (struct gm_lora_cut){*whole, job->batch, job->seq};
    while (gm_lora_cut_flops(out) > flops_max) {
        if (out->shape.layers > 1) {
            out->shape.layers--;
            out->shape.vocab =
                whole->vocab * out->shape.layers / whole->layers / VOCAB_UNIT * VOCAB_UNIT;
        } else if (out->batch * out->seq <= job->cut_tokens_min) {
            return false;
        } else if (out->batch > 1) {
            out->batch /= 2;
        } else {
            out->seq /= 2;
        }
    }
    return true;
}

/* ---- measuring ---- */

struct run {
    struct gm_device *device;
    const struct gm_lora_job *job;
    const struct gm_lora_effort *effort;
    struct gm_figure *figure;
};

enum gm_profile gm_lora_profile(const struct gm_device *device)
{
    if (!device->profiles[GM_PROFILE_EXACT])
        return GM_PROFILE_FAST;
    return gm_profile_is_tensor(device->native) ? device->native : GM_PROFILE_EXACT;
}

/* Under an exact profile, intermediate tensors are hashed, as they are in paid tasks. */
static enum gm_trace trace_mode_for(enum gm_profile profile)
{
    return gm_profile_is_exact(profile) ? GM_TRACE_ROOTS : GM_TRACE_NONE;
}

/* Plans the full job on this device, and counts its operations, including recomputation. Returns
   GM_LIMIT if it does not fit. */
static enum gm_status full_job_plan(const struct run *run, struct gm_program *program,
                                    uint64_t limit_bytes, struct gm_error *err)
{
    const enum gm_profile profile = run->figure->profile;
    struct gm_exec_memory memory;
    struct gm_plan *plan;
    gm_program_profile_set(program, profile);
    GM_TRY(gm_exec_plan(run->device, program, profile, trace_mode_for(profile), limit_bytes, &plan,
                        &memory, err));
    gm_plan_free(plan);
    run->figure->flops = gm_program_flops(program) + memory.recompute_flops;
    run->figure->bytes = gm_bench_traffic_bytes(program);
    return gm_exec_device_bytes(memory) <= limit_bytes && memory.host_bytes == 0 ? GM_OK : GM_LIMIT;
}

static uint64_t frozen_bytes(const struct gm_model *base)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < base->param_count; i++)
        sum += gm_tensor_size_bytes(&base->params[i].desc);
    return sum;
}

static enum gm_status full_job_flops_count(const struct run *run, struct gm_error *err)
{
    const struct gm_lora_job *job = run->job;
    struct gm_device_info info;
    struct gm_model *model;
    struct gm_program *program = NULL;
    run->device->ops->info(run->device, &info);
    GM_TRY(gm_shape_model_new(&gm_shapes[job->shape], job->base, &model, err));
    enum gm_status status = GM_LIMIT;
    /* Skip planning if the weights cannot fit. */
    if (frozen_bytes(model->base) < info.memory_bytes)
        status = gm_train_grad_program(model, job->batch, job->seq, &program, err);
    gm_model_free(model);
    if (status == GM_OK)
        status = full_job_plan(run, program, info.memory_bytes, err);
    gm_program_free(program);
    return status;
}

/* Times the scaled-down step and extrapolates: the gradients by the number of operations, and the
   update by the number of layers. The first step is a warm-up. */
static enum gm_status step_times_measure(const struct run *run, struct gm_train_step *step,
                                         double layers_scale, struct gm_error *err)
{
    struct gm_figure *figure = run->figure;
    const double scale =
        (double)figure->flops / (double)gm_program_flops(step->programs[GM_TRAIN_GRADIENTS]);
    (void)snprintf(figure->name, sizeof figure->name, "%s%s", run->job->name,
                   scale > 1 ? ", scaled" : "");
    for (uint32_t i = 0; i <= run->effort->sample_count; i++) {
        GM_TRY(gm_bench_next(run->effort->calls, figure->name, err));
        const double start_s = gm_bench_now_s();
        GM_TRY(gm_train_step_run(step, GM_TRAIN_GRADIENTS, err));
        const double middle_s = gm_bench_now_s();
        GM_TRY(gm_train_step_run(step, GM_TRAIN_UPDATE, err));
        const double update_s = gm_bench_now_s() - middle_s;
        if (i > 0)
            figure->samples_ns[i - 1] =
                gm_bench_ns((middle_s - start_s) * scale + update_s * layers_scale);
    }
    figure->sample_count = run->effort->sample_count;
    return GM_OK;
}

static enum gm_status scaled_job_measure(const struct run *run, const struct gm_lora_cut *cut,
                                         struct gm_error *err)
{
    const enum gm_profile profile = run->figure->profile;
    struct gm_train_step step = {.device = run->device, .trace = trace_mode_for(profile)};
    enum gm_status status = gm_shape_model_new(&cut->shape, run->job->base, &step.model, err);
    if (status == GM_OK)
        status = gm_train_step_prepare(&step, cut->batch, cut->seq, profile, err);
    if (status == GM_OK)
        status = step_times_measure(
            run, &step, (double)gm_shapes[run->job->shape].layers / cut->shape.layers, err);
    gm_train_step_fini(&step);
    return status;
}

/* Measures the largest scaled-down job that fits. It runs without recomputation, so memory may
   force it to be smaller than the time allows. */
static enum gm_status largest_fitting_job_measure(const struct run *run, struct gm_error *err)
{
    struct gm_lora_cut cut;
    if (!gm_lora_cut_choose(run->job, run->effort->flops_max, &cut))
        return GM_LIMIT;
    GM_TRY(full_job_flops_count(run, err));
    enum gm_status status;
    do
        status = scaled_job_measure(run, &cut, err);
    while (gm_bench_too_large(status) &&
           gm_lora_cut_choose(run->job, 0.6 * gm_lora_cut_flops(&cut), &cut));
    return status;
}

enum gm_status gm_lora_measure(struct gm_device *device, enum gm_lora_kind kind,
                               const struct gm_lora_effort *effort, struct gm_figure *out,
                               struct gm_error *err)
{
    const struct gm_lora_job *job = &gm_lora_jobs[kind];
    *out = (struct gm_figure){.kind = GM_FIGURE_TOKENS,
                              .profile = gm_lora_profile(device),
                              .work = (uint64_t)job->batch * job->seq};
    const enum gm_status status =
        largest_fitting_job_measure(&(struct run){device, job, effort, out}, err);
    return gm_bench_too_large(status) ? GM_OK : status;
}

enum gm_status gm_lora_measure_briefly(struct gm_device *device, enum gm_lora_kind kind,
                                       uint64_t flops_per_s, uint64_t *step_us,
                                       struct gm_error *err)
{
    struct gm_device_info info;
    struct gm_figure figure;
    device->ops->info(device, &info);
    const struct gm_lora_effort effort = {.flops_max =
                                              (double)flops_per_s * (info.discrete ? 0.5 : 0.05),
                                          .sample_count = info.discrete ? 3 : 1,
                                          .calls = &(struct gm_bench_calls){.stop = NULL}};
    *step_us = 0;
    GM_TRY(gm_lora_measure(device, kind, &effort, &figure, err));
    if (figure.sample_count > 0)
        *step_us = (uint64_t)((double)figure.work * 1e6 / gm_figure_spread(&figure).median);
    return GM_OK;
}

enum gm_status gm_bench_lora(struct gm_bench_state *state, struct gm_error *err)
{
    const double step_s = state->options->quick ? 0.2 : 2.0;
    const struct gm_lora_effort effort = {
        .flops_max = state->flops_per_s[gm_lora_profile(state->device)] * step_s,
        .sample_count = gm_bench_sample_count(state),
        .calls = state->calls};
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++) {
        struct gm_figure figure;
        GM_TRY(gm_lora_measure(state->device, kind, &effort, &figure, err));
        struct gm_figure *place =
            figure.sample_count > 0 ? gm_report_figure_add(&state->out->figures) : NULL;
        if (place != NULL)
            *place = figure;
    }
    return GM_OK;
}

/* ---- reading results ---- */

double gm_lora_tokens_per_s(enum gm_lora_kind kind, uint64_t step_us)
{
    const struct gm_lora_job *job = &gm_lora_jobs[kind];
    return step_us > 0 ? 1e6 * job->batch * job->seq / (double)step_us : 0;
}

const struct gm_figure *gm_lora_measurement_find(const struct gm_report_figures *figures,
                                                 enum gm_lora_kind kind)
{
    const char *name = gm_lora_jobs[kind].name;
    for (uint32_t i = 0; i < figures->count; i++) {
        const struct gm_figure *figure = &figures->list[i];
        if (figure->kind == GM_FIGURE_TOKENS && strncmp(figure->name, name, strlen(name)) == 0)
            return figure;
    }
    return NULL;
}
