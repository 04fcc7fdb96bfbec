/* A program made ready: its memory in one piece, its launches, and how they end. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "backends/cuda/prepared.h"
#include "foundations/base/mem.h"

/* ---- how much memory, and where ---- */

struct layout {
    uint64_t scratch, faults, roots; /* offsets; the arena stands at 0 */
    uint64_t size_bytes;
};

static uint64_t arena_bytes_of(const struct gm_cuda_fused *fused, const struct gm_steps *steps)
{
    return gm_plan_aligned_bytes(fused->offsets != NULL ? fused->arena_bytes
                                                        : steps->plan->arena_bytes);
}

/* Arena and scratch memory take `least_bytes` at least. */
static struct layout layout_of(const struct gm_cuda_fused *fused, const struct gm_steps *steps,
                               uint64_t least_bytes)
{
    struct layout l = {.scratch = arena_bytes_of(fused, steps)};
    l.faults = gm_plan_aligned_bytes(gm_u64_max(least_bytes, l.scratch + steps->scratch_bytes));
    l.roots = l.faults + gm_plan_aligned_bytes(steps->check_count * sizeof(uint32_t));
    l.size_bytes = l.roots + gm_plan_aligned_bytes(steps->roots_bytes + fused->late_bytes);
    return l;
}

/* fast/1 needs no particular bits, so it takes tensor cores that add in another way too. */
static struct gm_tuning tuning_for(const struct gm_cuda_device *device, const struct gm_plan *plan,
                                   enum gm_profile profile, bool library)
{
    struct gm_tuning tuning = gm_device_tuning(&device->base);
    if (profile == GM_PROFILE_FAST && gm_program_suits(plan->program, profile))
        tuning.tensor = tuning.rounds = gm_profile_tc(device->base.cores);
    tuning.library = library && tuning.rounds != 0;
    return tuning;
}

static enum gm_status steps_plan(const struct gm_plan *plan, struct gm_tuning tuning, bool tapped,
                                 struct gm_steps *steps, struct gm_cuda_fused *fused,
                                 struct gm_error *err)
{
    GM_TRY(gm_steps_init(steps, plan, &tuning, err));
    return gm_cuda_fuse(steps, &tuning, tapped, fused, err);
}

/* Arena and scratch memory of the steps for a tap; 0 where `quick` are the same. */
static enum gm_status tapped_measure(const struct gm_cuda_device *device,
                                     const struct gm_plan *plan, const struct gm_cuda_fused *quick,
                                     uint64_t *out_bytes, struct gm_error *err)
{
    struct gm_steps steps;
    struct gm_cuda_fused fused = {0};
    *out_bytes = 0;
    if (quick->late_roots == NULL)
        return GM_OK;
    const enum gm_status status =
        steps_plan(plan, gm_device_tuning(&device->base), true, &steps, &fused, err);
    *out_bytes = layout_of(&fused, &steps, 0).faults;
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    return status;
}

/* Beyond the plan's arena, of which fused steps may need less. UINT64_MAX: the host has no memory
   to find out. */
static uint64_t measure(const struct gm_cuda_device *device, const struct gm_plan *plan,
                        struct gm_tuning tuning)
{
    struct gm_steps steps;
    struct gm_cuda_fused fused = {0};
    uint64_t tapped_bytes = 0, bytes = UINT64_MAX;
    if (steps_plan(plan, tuning, false, &steps, &fused, NULL) == GM_OK &&
        tapped_measure(device, plan, &fused, &tapped_bytes, NULL) == GM_OK)
        bytes = gm_u64_saturating_sub(layout_of(&fused, &steps, tapped_bytes).size_bytes,
                                      plan->arena_bytes);
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    return bytes;
}

/* Whether cuBLASLt is there is found out when the first program is prepared for fast/1; until then
   the answer counts with it. */
uint64_t gm_cuda_overhead_bytes(const struct gm_device *base, const struct gm_plan *plan,
                                enum gm_profile profile)
{
    const struct gm_cuda_device *device = gm_cuda_device_of(base);
    const uint64_t own = measure(device, plan, tuning_for(device, plan, profile, false));
    if (profile != GM_PROFILE_FAST || gm_cuda_fast_absent(device))
        return own;
    const uint64_t most =
        gm_u64_max(own, measure(device, plan, tuning_for(device, plan, profile, true)));
    return most == UINT64_MAX ? most : most + GM_CUDA_WORKSPACE_BYTES;
}

uint64_t gm_cuda_unshared_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                enum gm_profile profile)
{
    (void)plan;
    return profile == GM_PROFILE_FAST && !gm_cuda_fast_absent(gm_cuda_device_of(device))
               ? GM_CUDA_WORKSPACE_BYTES
               : 0;
}

/* ---- life ---- */

/* Products go to the library if the profile allows it and it can do all of them. */
static enum gm_status steps_make(struct gm_cuda_prepared *p, enum gm_profile profile,
                                 struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    if (profile == GM_PROFILE_FAST) {
        enum gm_status status = gm_cuda_fast_need(device, err);
        if (status == GM_OK) {
            GM_TRY(steps_plan(p->plan, tuning_for(device, p->plan, profile, true), false, &p->steps,
                              &p->fused, err));
            status = gm_cuda_products_new(device, &p->steps, &p->products, err);
        }
        if (status != GM_UNAVAILABLE && status != GM_UNSUPPORTED)
            return status;
        gm_cuda_fused_fini(&p->fused);
        gm_steps_fini(&p->steps);
    }
    return steps_plan(p->plan, tuning_for(device, p->plan, profile, false), false, &p->steps,
                      &p->fused, err);
}

static enum gm_status memory_make(struct gm_cuda_prepared *p, struct gm_buffer *workspace,
                                  struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    uint64_t tapped_bytes;
    GM_TRY(tapped_measure(device, p->plan, &p->fused, &tapped_bytes, err));
    p->list = tapped_bytes != 0 ? GM_CUDA_LIST_QUICK : GM_CUDA_LIST_ONLY;
    struct layout l = layout_of(&p->fused, &p->steps, tapped_bytes);
    p->in_workspace = workspace != NULL && workspace->size_bytes >= l.size_bytes;
    if (p->in_workspace) {
        const struct gm_cuda_buffer *block = gm_cuda_buffer_of(workspace);
        p->memory = block->address;
        GM_TRY(gm_cuda_await(device, &device->compute, &device->copies, block->written, err));
    } else {
        GM_TRY(gm_cuda_memory_new(device, l.size_bytes, "program's arena and scratch memory",
                                  &p->memory, err));
    }
    p->memory_bytes = l.size_bytes;
    p->scratch = p->memory + l.scratch;
    p->faults = p->memory + l.faults;
    p->roots = p->memory + l.roots;
    p->fault_words = gm_mem_new(p->steps.check_count, sizeof *p->fault_words);
    p->root_words =
        gm_mem_new(p->plan->record_count + (size_t)p->fused.late_count, sizeof(struct gm_hash));
    if (p->fault_words == NULL || p->root_words == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for what a program reports");
    return GM_OK;
}

static enum gm_status make(struct gm_cuda_prepared *p, enum gm_profile profile,
                           struct gm_buffer *workspace, struct gm_error *err)
{
    GM_TRY(steps_make(p, profile, err));
    GM_TRY(memory_make(p, workspace, err));
    if (p->products != NULL)
        GM_TRY(gm_cuda_products_time(gm_cuda_prepared_device(p), p->products, p->memory,
                                     p->memory_bytes, err));
    GM_TRY(gm_cuda_parameters_init(p, err));
    return gm_cuda_graphs_init(p, err);
}

enum gm_status gm_cuda_list_choose(struct gm_cuda_prepared *p, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    const bool tapped = device->base.watch != NULL && device->base.watch->operation != NULL;
    const enum gm_cuda_list wanted = tapped ? GM_CUDA_LIST_TAPPED : GM_CUDA_LIST_QUICK;
    struct gm_steps steps;
    struct gm_cuda_fused fused = {0};
    if (p->list == GM_CUDA_LIST_ONLY || p->list == wanted)
        return GM_OK;
    GM_CU_TRY(err, device, cuStreamSynchronize, device->compute.stream);
    const enum gm_status status =
        steps_plan(p->plan, gm_device_tuning(&device->base), tapped, &steps, &fused, err);
    gm_cuda_fused_fini(status == GM_OK ? &p->fused : &fused);
    gm_steps_fini(status == GM_OK ? &p->steps : &steps);
    GM_TRY(status);
    p->list = GM_CUDA_LIST_LOST;
    p->steps = steps;
    p->fused = fused;
    p->scratch = p->memory + arena_bytes_of(&fused, &steps);
    /* Graphs stay valid: they hold copies of the quick list's parameters, and taps replay none. */
    gm_cuda_parameters_fini(p);
    GM_TRY(gm_cuda_parameters_init(p, err));
    p->list = wanted;
    return GM_OK;
}

enum gm_status gm_cuda_prepare(struct gm_device *base, const struct gm_plan *plan,
                               enum gm_profile profile, struct gm_buffer *workspace,
                               struct gm_prepared **out, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(base);
    if (profile == GM_PROFILE_FAST && plan->trace != GM_TRACE_NONE)
        return gm_error_set(err, GM_UNSUPPORTED, "cuda: profile %s has no trace",
                            gm_profile_name(profile));
    GM_TRY(gm_cuda_enter(device, err));
    struct gm_cuda_prepared *p = gm_mem_new(1, sizeof *p);
    if (p == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for a program's record");
    p->base.device = base;
    p->plan = plan;
    device->object_count++;
    enum gm_status status = make(p, profile, workspace, err);
    if (status != GM_OK) {
        gm_cuda_prepared_free(&p->base);
        return status;
    }
    *out = &p->base;
    return GM_OK;
}

void gm_cuda_prepared_free(struct gm_prepared *prepared)
{
    if (prepared == NULL)
        return;
    struct gm_cuda_prepared *p = (struct gm_cuda_prepared *)prepared;
    struct gm_cuda_device *device = gm_cuda_device_of(prepared->device);
    if (gm_cuda_enter(device, NULL) == GM_OK)
        (void)device->driver.cuStreamSynchronize(device->compute.stream);
    gm_cuda_forget(p);
    gm_cuda_graphs_fini(p);
    gm_cuda_parameters_fini(p);
    gm_cuda_products_free(device, p->products);
    gm_cuda_fused_fini(&p->fused);
    if (!p->in_workspace)
        gm_cuda_memory_free(device, p->memory, p->memory_bytes);
    gm_mem_free(p->fault_words);
    gm_mem_free(p->root_words);
    gm_steps_fini(&p->steps);
    device->object_count--;
    gm_mem_free(p);
}
