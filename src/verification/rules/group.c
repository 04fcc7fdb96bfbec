#include "verification/rules/group.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/job/diloco.h"
#include "verification/rules/speed.h"

/* More devices are used only if they are at least this much faster. */
static const double WORTH_TIMES = 1.05;
/* A twin (the second worker that repeats the steps) neither hashes its tensors nor answers audits,
   so it keeps up with a first worker that is this much faster. */
static const double TWIN_TIMES = 1.25;

struct gm_group_step gm_group_step_make(const struct gm_recipe *recipe,
                                        const struct gm_job_sizes *sizes, double flops_per_s)
{
    const uint32_t shards = (uint32_t)gm_u64_max(1, gm_diloco_inner(recipe).shard_count);
    const double ms_per_flop = flops_per_s > 0 ? 1000 / flops_per_s : 1;
    const double shard_flops = fmax(1, (double)sizes->flops[GM_TASK_GRADIENT]);
    return (struct gm_group_step){
        .shard_count = shards,
        .shard_ms = shard_flops * ms_per_flop,
        .rest_ms = fmax(0, (double)sizes->cost.step_flops - shards * shard_flops) * ms_per_flop,
        .copy_ms = flops_per_s > 0 ? gm_speed_copy_ms(sizes->upload_bytes[GM_TASK_GRADIENT]) : 0};
}

static uint32_t divide_up(uint32_t a, uint32_t b)
{
    return a > b && b > 0 ? (a + b - 1) / b : 1;
}

uint32_t gm_group_devices_needed(uint32_t shard_count, uint32_t devices)
{
    return devices < 2 ? 1 : divide_up(shard_count, divide_up(shard_count, devices));
}

/* In this model of a step, the parameters travel through the host to the other devices, and the
   last round's gradients come back the same way, one after the other. Earlier gradients are copied
   during the next round, which they may prolong. */
double gm_group_speedup(const struct gm_group_step *step, uint32_t devices)
{
    const uint32_t used = gm_group_devices_needed(step->shard_count, devices);
    if (used == 1)
        return 1;
    const double results_ms = (used - 1) * step->copy_ms;
    const double ms = (divide_up(step->shard_count, used) - 1) * fmax(step->shard_ms, results_ms) +
                      step->shard_ms + 3 * step->copy_ms + results_ms + step->rest_ms;
    return fmax(1, (step->shard_count * step->shard_ms + step->rest_ms) / ms);
}

uint32_t gm_group_size(const struct gm_group_step *step, uint32_t devices, double gain_max)
{
    uint32_t best = 1;
    double best_gain = 1;
    for (uint32_t count = 2; count <= devices; count++) {
        const double gain = gm_group_speedup(step, count);
        if (gain >= WORTH_TIMES * best_gain && gain <= gain_max) {
            best = count;
            best_gain = gain;
        }
    }
    return best;
}

double gm_group_speedup_max_with_twin(double flops_per_s, double twin_flops_per_s)
{
    return flops_per_s > 0 ? TWIN_TIMES * twin_flops_per_s / flops_per_s : 1;
}

struct gm_group_use gm_group_device_usage_estimate(const struct gm_recipe *recipe,
                                                   const struct gm_group_step *step,
                                                   uint32_t offered, double gain_max)
{
    const uint32_t devices = offered > 0 ? offered : 1;
    const uint32_t shards = divide_up(step->shard_count, devices) * devices;
    return (struct gm_group_use){
        .offered = devices,
        .useful = gm_group_size(step, devices, INFINITY),
        .used = gm_group_size(step, devices, gain_max),
        .shard_count = step->shard_count,
        .shards_for_all = shards * (uint32_t)gm_u64_max(1, recipe->diloco.replicas),
        .batch_suffices = gm_diloco_inner(recipe).samples_per_step % shards == 0};
}

void gm_group_advice_append(const struct gm_group_use *use, char out[static GM_WIRE_TEXT_MAX])
{
    if (use->used < use->useful)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; with a faster second key it would use %u",
                       use->useful);
    else if (use->useful < gm_group_devices_needed(use->shard_count, use->offered))
        gm_text_append(
            out, GM_WIRE_TEXT_MAX,
            "; its shards are too short for more, but a larger \"batch\" would use them");
    else if (use->useful < use->offered)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; \"shards\": %u in \"train\" would use all%s",
                       use->shards_for_all,
                       use->batch_suffices ? "" : ", and may need a larger \"batch\"");
}
