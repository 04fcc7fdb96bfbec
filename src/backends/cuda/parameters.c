/* Parameters of every launch, laid out once, so that a run only writes the addresses that changed.
 */
#include <assert.h>

#include "backends/cuda/prepared.h"
#include "foundations/base/mem.h"

static enum gm_status tables_new(struct gm_cuda_prepared *p)
{
    const struct gm_program *program = p->plan->program;
    uint64_t total = 0;
    for (uint32_t s = 0; s < p->steps.count; s++)
        total += p->steps.steps[s].arg_count + 1;
    if (total > UINT32_MAX)
        return GM_NO_MEMORY;
    p->params = gm_mem_new(total, sizeof *p->params);
    p->patches = gm_mem_new(total, sizeof *p->patches);
    p->work = gm_mem_new(p->steps.count, sizeof *p->work);
    p->addresses =
        gm_mem_new((size_t)program->input_count + program->output_count, sizeof *p->addresses);
    bool whole = p->params != NULL && p->patches != NULL && p->work != NULL && p->addresses != NULL;
    return whole ? GM_OK : GM_NO_MEMORY;
}

/* An input or an output of the program gets its address in each run. */
static uint64_t value_address(struct gm_cuda_prepared *p, uint64_t value)
{
    if (gm_cuda_fused_holds(&p->fused, p->plan, value))
        return p->memory + p->fused.offsets[value];
    const struct gm_plan_value *at = &p->plan->values[value];
    const uint32_t first = at->place == GM_PLACE_INPUT ? 0 : p->plan->program->input_count;
    if (at->place == GM_PLACE_INPUT || at->place == GM_PLACE_OUTPUT)
        p->patches[p->patch_count++] = (struct gm_cuda_patch){p->param_count, first + at->index};
    return p->memory + at->offset_bytes;
}

static uint64_t param_of(struct gm_cuda_prepared *p, const struct gm_launch_arg *arg)
{
    switch (arg->kind) {
    case GM_ARG_VALUE:
        return value_address(p, arg->number);
    case GM_ARG_SCRATCH:
        return p->scratch + arg->number;
    case GM_ARG_FAULTS:
        return p->faults;
    case GM_ARG_ROOTS:
        return p->roots + arg->number;
    case GM_ARG_F32:
        return gm_attr_from_f32(arg->f32);
    default:
        return arg->number;
    }
}

enum gm_status gm_cuda_parameters_init(struct gm_cuda_prepared *p, struct gm_error *err)
{
    const struct gm_tuning *tuning = &gm_cuda_prepared_device(p)->tuning;
    if (tables_new(p) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for the parameters of a program");
    for (const struct gm_step *step = p->steps.steps; p->work_count < p->steps.count; step++) {
        p->work[p->work_count++] = (struct gm_cuda_work){
            .node = step->node,
            .launch = gm_cuda_launch_of(tuning, step, &p->params[p->param_count]),
            .product = gm_cuda_product_find(p->products, &p->steps, step),
            .aside = step->aside};
        if (gm_kernel_group_items(step->kernel) == 0)
            p->params[p->param_count++].u64 = step->count;
        for (uint32_t i = 0; i < step->arg_count; i++, p->param_count++)
            p->params[p->param_count].u64 = param_of(p, &p->steps.args[step->arg_first + i]);
    }
    return GM_OK;
}

void gm_cuda_parameters_fini(struct gm_cuda_prepared *p)
{
    gm_mem_free(p->params);
    gm_mem_free(p->patches);
    gm_mem_free(p->work);
    gm_mem_free(p->addresses);
    p->params = NULL, p->patches = NULL, p->work = NULL;
    p->addresses = NULL;
    p->param_count = p->patch_count = p->work_count = 0;
}

void gm_cuda_parameters_patch(struct gm_cuda_prepared *p)
{
    for (uint32_t i = 0; i < p->patch_count; i++) {
        unsigned long long address = p->addresses[p->patches[i].place];
        assert(address != 0);
        p->params[p->patches[i].param].address = address;
    }
}
