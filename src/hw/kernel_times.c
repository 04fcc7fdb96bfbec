#include "hw/kernel_times.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "hw/train_step.h"

enum {
    LAYERS = 2,
    VOCAB = 8192, /* about the share of these layers */
    TOKENS_FEW = 128,
    TOKENS_MIN = 16,
    WARM_UP_RUNS = 2, /* the second one makes a graph of the launches */
};

struct gm_lora_cut gm_kernel_times_cut(double flops_max)
{
    struct gm_lora_cut cut = {gm_shapes[GM_SHAPE_8B], 1, gm_lora_jobs[GM_QLORA].seq};
    struct gm_shape *shape = &cut.shape;
    shape->layers = LAYERS;
    shape->vocab = VOCAB;
    while (gm_lora_cut_flops(&cut) > flops_max && cut.seq > TOKENS_MIN) {
        if (cut.seq > TOKENS_FEW || shape->heads == 1) {
            cut.seq /= 2;
            continue;
        }
        shape->hidden /= 2;
        shape->intermediate /= 2;
        shape->vocab /= 2;
        shape->heads /= 2;
        shape->kv_heads = (shape->kv_heads + 1) / 2;
    }
    return cut;
}

static void launch_note(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns)
{
    struct gm_kernel_times *times = ctx;
    uint32_t at = 0;
    while (at < times->count && strcmp(times->kernels[at].name, name) != 0)
        at++;
    if (at == GM_KERNEL_TIMES_MAX)
        return;
    times->count += at == times->count;
    times->kernels[at].name = name;
    times->kernels[at].launch_count++;
    times->kernels[at].time_ns += end_ns - start_ns;
}

static void operation_note(void *ctx, const struct gm_program *program, uint32_t node,
                           uint64_t start_ns, uint64_t end_ns)
{
    launch_note(ctx, gm_op_find(program->nodes[node].op)->name, start_ns, end_ns);
}

static int longest_first(const void *a, const void *b)
{
    const struct gm_kernel_time *x = a, *y = b;
    return (x->time_ns < y->time_ns) - (x->time_ns > y->time_ns);
}

static enum gm_status step_time(struct gm_train_step *step, struct gm_kernel_times *out,
                                struct gm_error *err)
{
    struct gm_device_watch watch = {.ctx = out, .kernel = launch_note};
    if (step->device->kernel_at == NULL)
        watch.operation = operation_note;
    for (int i = 0; i <= WARM_UP_RUNS; i++) {
        const uint64_t start_ns = gm_clock_monotonic_ns();
        GM_TRY(gm_train_step_run(step, GM_TRAIN_GRADIENTS, err));
        out->step_ns = gm_clock_monotonic_ns() - start_ns;
    }
    step->device->watch = &watch;
    const enum gm_status status = gm_train_step_run(step, GM_TRAIN_GRADIENTS, err);
    step->device->watch = NULL;
    out->flops = gm_program_flops(step->programs[GM_TRAIN_GRADIENTS]);
    qsort(out->kernels, out->count, sizeof *out->kernels, longest_first);
    return status;
}

enum gm_status gm_kernel_times_measure(struct gm_device *device, const struct gm_lora_cut *cut,
                                       enum gm_profile profile, enum gm_trace trace,
                                       struct gm_kernel_times *out, struct gm_error *err)
{
    struct gm_train_step step = {.device = device, .trace = trace};
    memset(out, 0, sizeof *out);
    enum gm_status status =
        gm_shape_model_new(&cut->shape, gm_lora_jobs[GM_QLORA].base, &step.model, err);
    if (status == GM_OK)
        status = gm_train_step_prepare(&step, cut->batch, cut->seq, profile, err);
    if (status == GM_OK)
        status = step_time(&step, out, err);
    gm_train_step_fini(&step);
    return status;
}
