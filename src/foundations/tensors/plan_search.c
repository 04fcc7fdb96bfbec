/* Searches for a memory plan that fits the device. It tries the cheapest remedies first: computing
   the logits in bands, which is free, then recomputation, then offloading to host memory. Of the
   last remedy that it needs, it uses as little as possible. */
#include <inttypes.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/plan_derive.h"

struct search {
    const struct gm_program *task;
    enum gm_trace trace;
    struct gm_plan_limits limits;
    struct gm_plan *best; /* the latest plan that fitted, or else the smallest so far */
};

typedef struct gm_derived *remedy(const struct gm_derived *from, struct gm_plan_moves moves);

static bool plan_fits(const struct search *s, const struct gm_plan *plan)
{
    return gm_plan_device_bytes(plan) <= s->limits.device_bytes &&
           gm_plan_offloaded_bytes(plan) >= s->limits.offloaded_bytes;
}

static enum gm_status plan_try(struct search *s, struct gm_derived *derived, bool *fit)
{
    struct gm_plan *plan;
    if (derived == NULL)
        return GM_NO_MEMORY;
    GM_TRY(gm_plan_derived(s->task, s->trace, derived, &plan));
    *fit = plan_fits(s, plan);
    const bool better = *fit || (!plan_fits(s, s->best) &&
                                 gm_plan_device_bytes(plan) < gm_plan_device_bytes(s->best));
    gm_plan_free(better ? s->best : plan);
    s->best = better ? plan : s->best;
    return GM_OK;
}

/* If the plan fits with all the values dropped or offloaded, bisects for the fewest that
   suffice. */
static enum gm_status fewest_evictions_search(struct search *s, remedy *apply,
                                              const struct gm_derived *from,
                                              struct gm_plan_moves moves)
{
    bool fit;
    GM_TRY(plan_try(s, apply(from, moves), &fit));
    for (uint32_t low = 0, high = fit ? moves.count : 0; low < high;) {
        const uint32_t middle = low + (high - low) / 2;
        GM_TRY(plan_try(s, apply(from, (struct gm_plan_moves){moves.values, middle}), &fit));
        high = fit ? middle : high;
        low = fit ? low : middle + 1;
    }
    return GM_OK;
}

/* Searches for a plan with recomputation. `from` already computes its logits in bands, so the first
   attempt, with nothing dropped, tests the bands alone. */
static enum gm_status recompute_plan_search(struct search *s, struct gm_derived *from)
{
    struct gm_plan_moves drops;
    bool fit = false;
    enum gm_status status = gm_plan_drops_choose(from, 0, &drops);
    if (status == GM_OK)
        status = plan_try(s, gm_derive_recompute(from, (struct gm_plan_moves){NULL, 0}), &fit);
    if (status == GM_OK && !fit && drops.count > 0)
        status = fewest_evictions_search(s, gm_derive_recompute, from, drops);
    gm_mem_free(drops.values);
    return status;
}

static enum gm_status offloads_search(struct search *s, struct gm_derived *from,
                                      uint64_t host_bytes)
{
    struct gm_plan_moves drops, offloads = {NULL, 0};
    struct gm_derived *recomputing = gm_plan_drops_choose(from, host_bytes, &drops) == GM_OK
                                         ? gm_derive_recompute(from, drops)
                                         : NULL;
    enum gm_status status = recomputing == NULL
                                ? GM_NO_MEMORY
                                : gm_plan_offloads_choose(recomputing, host_bytes, &offloads);
    if (status == GM_OK && offloads.count > 0)
        status = fewest_evictions_search(s, gm_derive_offload, recomputing, offloads);
    gm_mem_free(drops.values);
    gm_mem_free(offloads.values);
    gm_derived_free(recomputing);
    return status;
}

/* Makes the program from which the search starts. Its logits are split into bands unless that
   raises the peak memory, as it can for a classifier with few classes. */
static enum gm_status start_program_derive(const struct search *s, struct gm_derived **out)
{
    struct gm_derived *banded;
    uint64_t plain_bytes, banded_bytes;
    *out = gm_derived_from_program(s->task, s->trace);
    if (*out == NULL)
        return GM_NO_MEMORY;
    GM_TRY(gm_plan_peak_memory_find(s->task, &plain_bytes, &(uint32_t){0}));
    GM_TRY(gm_derive_bands(*out, &banded));
    if (banded == NULL)
        return GM_OK;
    const enum gm_status status =
        gm_plan_peak_memory_find(&banded->program, &banded_bytes, &(uint32_t){0});
    const bool better = status == GM_OK && banded_bytes <= plain_bytes;
    gm_derived_free(better ? *out : banded);
    *out = better ? banded : *out;
    return status;
}

enum gm_status gm_plan_nearest(const struct gm_program *program, enum gm_trace trace,
                               struct gm_plan_limits limits, struct gm_plan **out,
                               struct gm_error *err)
{
    struct search s = {program, trace, limits, NULL};
    struct gm_derived *start = NULL;
    enum gm_status status = GM_OK;
    GM_TRY(gm_plan_new(program, trace, &s.best, err));
    if (!plan_fits(&s, s.best) && trace != GM_TRACE_KEPT) {
        status = start_program_derive(&s, &start);
        if (status == GM_OK)
            status = recompute_plan_search(&s, start);
        if (status == GM_OK && !plan_fits(&s, s.best) && limits.host_bytes > 0)
            status = offloads_search(&s, start, limits.host_bytes);
    }
    gm_derived_free(start);
    *out = status == GM_OK ? s.best : NULL;
    if (status == GM_OK)
        return GM_OK;
    gm_plan_free(s.best);
    (void)gm_error_set(err, status, "no memory to plan %" PRIu32 " values", program->value_count);
    return status;
}

enum gm_status gm_plan_least(const struct gm_program *program, enum gm_trace trace,
                             uint64_t host_bytes, struct gm_plan **out, struct gm_error *err)
{
    return gm_plan_nearest(program, trace, (struct gm_plan_limits){0, host_bytes, 0}, out, err);
}
