#include "verification/rules/fit.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "training/job/best.h"
#include "verification/rules/length.h"

enum {
    /* The host holds three states: one being uploaded, a step's input, and its output during an
       audit. */
    STATES_HELD = 3,
    /* An upload this short is acceptable even if the task itself is shorter. */
    UPLOAD_MS_FREE = 30000,
    BACKUP_TIMES = 8, /* A backup of a shard starts after this many times the usual duration. */
    BACKUP_LEASE_PART = 4, /* A backup also waits for at least a quarter of the shortest lease. */
    /* This limits a step's time, since a step cannot be cut short and a CPU must not hold a job for
       hours. */
    STEP_S_MAX = 1800,
    /* A device needs a quarter of the speed of the device whose place it takes. */
    SLOWEST_PART = 4,
    HANDOVER_MS = 2000, /* about what it costs to move work to another device */
};

/* ---- shards ---- */

bool gm_fit_offer_can_run_task(const struct gm_job_sizes *sizes, enum gm_task_kind kind,
                               const struct gm_fit_offer *offer)
{
    return gm_task_memory_needed(&sizes->memory[kind], offer->host_bytes) <= offer->memory_bytes;
}

bool gm_fit_upload_is_too_long(double upload_ms, double compute_ms)
{
    return upload_ms > UPLOAD_MS_FREE && upload_ms > compute_ms;
}

double gm_fit_backup_after_ms(double usual_ms, uint64_t lease_ms)
{
    return fmax(BACKUP_TIMES * usual_ms, (double)lease_ms / BACKUP_LEASE_PART);
}

bool gm_fit_is_straggler(double slow_ms, double slow_shards, double fast_ms, double fast_shards)
{
    return fast_ms > 0 && slow_ms > SLOWEST_PART * fast_ms &&
           slow_shards * slow_ms > fast_shards * fast_ms + HANDOVER_MS;
}

const char *gm_fit_native_cards(enum gm_profile profile)
{
    return gm_profile_latest(profile) == GM_PROFILE_TENSOR25
               ? "Hopper or Blackwell cards (H100, H200, B200, RTX 50 series)"
               : "Ampere or Ada cards (A100, L40S, RTX 30 and 40 series)";
}

/* ---- segments ---- */

bool gm_fit_segment_has_task_kind(const struct gm_job_sizes *sizes, enum gm_task_kind kind)
{
    const bool outer_step = kind == GM_TASK_UPDATE && sizes->weights_bytes != 0;
    return kind >= GM_TASK_GRADIENT && sizes->memory[kind].plain_bytes != 0 && !outer_step;
}

/* Returns the memory that stays allocated on the device in addition to a task of this kind. A
   gradient's or an evaluation's own memory already includes the frozen weights, and a reduction's
   its operands. */
static uint64_t resident_bytes(const struct gm_job_sizes *sizes, enum gm_task_kind kind,
                               uint64_t frozen_bytes)
{
    const uint64_t result_bytes = sizes->upload_bytes[GM_TASK_GRADIENT];
    uint64_t bytes = 0;
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++)
        bytes = gm_u64_max(bytes, gm_step_resident_bytes(&sizes->waiting, kind, k,
                                                         sizes->state_bytes, result_bytes));
    return kind == GM_TASK_GRADIENT || kind == GM_TASK_EVALUATE ? bytes : bytes + frozen_bytes;
}

/* Returns the least memory for decoding, which needs all weights on the device. The KV cache
   shrinks to whatever is left. */
static uint64_t decoding_bytes(const struct gm_job_sizes *sizes)
{
    return sizes->memory[GM_TASK_EVALUATE].least_bytes + sizes->state_bytes;
}

bool gm_fit_offer_can_run_segment(const struct gm_job_sizes *sizes,
                                  const struct gm_fit_offer *offer)
{
    /* If the frozen weights fit into host memory, a plan can leave them there. */
    const uint64_t frozen_bytes =
        offer->host_bytes >= sizes->frozen_bytes ? 0 : sizes->frozen_bytes;
    if (offer->segment_bytes == 0 ||
        offer->segment_bytes <
            gm_fit_segment_host_bytes(sizes->state_bytes, sizes->weights_bytes) ||
        (offer->flops_per_s > 0 &&
         (double)sizes->cost.step_flops / offer->flops_per_s > STEP_S_MAX))
        return false;
    if (sizes->cost.fed.decode_flops != 0 && decoding_bytes(sizes) > offer->memory_bytes)
        return false;
    for (enum gm_task_kind kind = 0; kind <= GM_TASK_PACK; kind++) {
        if (gm_fit_segment_has_task_kind(sizes, kind) &&
            gm_task_memory_needed(&sizes->memory[kind], offer->host_bytes) +
                    resident_bytes(sizes, kind, frozen_bytes) >
                offer->memory_bytes)
            return false;
    }
    return true;
}

uint64_t gm_fit_segment_host_bytes(uint64_t state_bytes, uint64_t weights_bytes)
{
    return STATES_HELD * state_bytes + GM_FIT_ROUNDS_HELD * weights_bytes;
}

uint64_t gm_fit_device_bytes(const struct gm_job_sizes *sizes)
{
    uint64_t most = sizes->cost.fed.decode_flops != 0 ? decoding_bytes(sizes) : 0;
    for (enum gm_task_kind kind = 0; kind <= GM_TASK_PACK; kind++) {
        if (gm_fit_segment_has_task_kind(sizes, kind))
            most = gm_u64_max(most, sizes->memory[kind].least_bytes +
                                        resident_bytes(sizes, kind, sizes->frozen_bytes));
    }
    return most;
}

bool gm_fit_is_fast_enough(double flops_per_s, double other_flops_per_s)
{
    return flops_per_s * SLOWEST_PART >= other_flops_per_s;
}

bool gm_fit_is_worth_a_replica(double flops_per_s, double other_flops_per_s, uint32_t replicas)
{
    return flops_per_s * replicas >= other_flops_per_s;
}

uint64_t gm_fit_replay_time_max_ms(uint64_t segment_ms)
{
    return SLOWEST_PART * gm_length_segment_max_ms(segment_ms);
}

bool gm_fit_replay_is_timely(double flops_per_s, double first_flops_per_s, double flops,
                             uint64_t segment_ms)
{
    return flops_per_s == 0 ||
           flops * 1000 / flops_per_s <= (double)gm_fit_replay_time_max_ms(segment_ms) ||
           gm_fit_is_fast_enough(flops_per_s, first_flops_per_s);
}
