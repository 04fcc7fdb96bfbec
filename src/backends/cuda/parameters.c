/* Parameters of every launch, laid out once, so that a run only writes the addresses that changed.
 */
#include <assert.h>

#include "backends/cuda/prepared.h"
#include "foundations/base/mem.h"

enum { SUM_PARAMS = 2 }; /* as in halves.def */

/* A plain kernel's count comes first, and the first row of the part last. */
static uint32_t params_of(const struct gm_step *step)
{
    if (step->library)
        return GM_CUDA_PRODUCT_PARAMS;
    return step->arg_count + SUM_PARAMS + (gm_kernel_group_items(step->kernel) == 0) + 1;
}

static enum gm_status tables_new(struct gm_cuda_prepared *p)
{
    const struct gm_program *program = p->plan->program;
    uint64_t total = 0;
    uint64_t work = 0;
    for (uint32_t s = 0; s < p->steps.count; s++) {
        total += params_of(&p->steps.steps[s]);
        work += p->steps.steps[s].library ? GM_CUDA_PRODUCT_WORK : 1;
    }
    for (uint32_t n = 0; p->fast && n < program->node_count; n++) {
        bool served =
            gm_cuda_attention_serves(gm_cuda_prepared_device(p), program, &program->nodes[n]);
        total += served ? GM_CUDA_ATTENTION_PARAMS : 0;
        work += served ? GM_CUDA_ATTENTION_WORK : 0;
    }
    if (total > UINT32_MAX)
        return GM_NO_MEMORY;
    p->params = gm_mem_new(total, sizeof *p->params);
    p->param_pointers = gm_mem_new(total, sizeof *p->param_pointers);
    p->patches = gm_mem_new(total, sizeof *p->patches);
    p->work = gm_mem_new(work, sizeof *p->work);
    p->addresses =
        gm_mem_new((size_t)program->input_count + program->output_count, sizeof *p->addresses);
    bool whole = p->params != NULL && p->param_pointers != NULL && p->patches != NULL &&
                 p->work != NULL && p->addresses != NULL;
    return whole ? GM_OK : GM_NO_MEMORY;
}

static uint32_t param_next(struct gm_cuda_prepared *p, union gm_cuda_param param)
{
    uint32_t at = p->param_count++;
    p->params[at] = param;
    p->param_pointers[at] = &p->params[at];
    return at;
}

void gm_cuda_param_value(struct gm_cuda_prepared *p, gm_value value)
{
    const struct gm_cuda_value *placed = p->values.plan == NULL ? NULL : &p->values.values[value];
    const struct gm_plan_value *at = &p->plan->values[placed == NULL ? value : placed->in];
    uint64_t offset_bytes = placed == NULL ? at->offset_bytes : placed->offset_bytes;
    uint32_t param = param_next(p, (union gm_cuda_param){.address = p->memory + offset_bytes});
    if (at->place != GM_PLACE_INPUT && at->place != GM_PLACE_OUTPUT)
        return;
    uint32_t first = at->place == GM_PLACE_INPUT ? 0 : p->plan->program->input_count;
    p->patches[p->patch_count++] = (struct gm_cuda_patch){param, first + at->index};
}

static void arg_add(struct gm_cuda_prepared *p, const struct gm_step_arg *arg)
{
    switch (arg->kind) {
    case GM_STEP_VALUE:
        if (gm_cuda_fused_holds(&p->fused, p->plan, arg->number))
            param_next(p,
                       (union gm_cuda_param){.address = p->memory + p->fused.offsets[arg->number]});
        else
            gm_cuda_param_value(p, (gm_value)arg->number);
        break;
    case GM_STEP_SCRATCH:
        param_next(p, (union gm_cuda_param){.address = p->scratch + arg->number});
        break;
    case GM_STEP_FAULTS:
        param_next(p, (union gm_cuda_param){.address = p->faults});
        break;
    case GM_STEP_ROOTS:
        param_next(p, (union gm_cuda_param){.address = p->roots + arg->number});
        break;
    case GM_STEP_U64:
        param_next(p, (union gm_cuda_param){.u64 = arg->number});
        break;
    case GM_STEP_U32:
        param_next(p, (union gm_cuda_param){.u64 = (uint32_t)arg->number});
        break;
    case GM_STEP_F32:
        param_next(p, (union gm_cuda_param){.u64 = gm_attr_from_f32(arg->f32)});
        break;
    }
}

void gm_cuda_param_add(struct gm_cuda_prepared *p, union gm_cuda_param param)
{
    (void)param_next(p, param);
}

struct gm_cuda_launch *gm_cuda_launch_begin(struct gm_cuda_prepared *p)
{
    return &p->work[p->work_count++].launch;
}

void gm_cuda_launch_end(struct gm_cuda_prepared *p, struct gm_cuda_launch *launch)
{
    launch->row_first = &p->params[param_next(p, (union gm_cuda_param){.u64 = 0})].u64;
}

/* The kernel for bf16 in the place of the step's, or NULL. */
static const struct gm_cuda_half_kernel *kernel_for_halves(const struct gm_cuda_prepared *p,
                                                           const struct gm_step *step)
{
    bool half = gm_cuda_runs_halves(&p->values, step->node) ||
                (p->values.plan != NULL && p->values.nodes[step->node].reads_copy);
    return half ? gm_cuda_half_kernel_find(step->kernel) : NULL;
}

static void launch_init(const struct gm_cuda_prepared *p, const struct gm_step *step,
                        const struct gm_cuda_half_kernel *half, struct gm_cuda_launch *launch)
{
    const struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    const struct gm_program *program = p->plan->program;
    if (half == NULL)
        gm_cuda_launch_init(device, step->kernel, step->count, step->rows, launch);
    else if (half->kind == GM_CUDA_HALF_ROWS)
        gm_cuda_launch_special(
            device, half->special,
            gm_tensor_rows(&program->values[program->nodes[step->node].inputs[0]]), 1, launch);
    else
        gm_cuda_launch_special(device, half->special, step->count, step->rows, launch);
}

/* What the gradient of a norm is added to, and where its copy goes. */
static void sum_add(struct gm_cuda_prepared *p, uint32_t node)
{
    gm_value sum = p->values.nodes[node].sum;
    gm_value y = p->values.values[p->plan->program->nodes[node].output_first].in;
    const struct gm_cuda_value *at = &p->values.values[y];
    bool copies = at->copied && at->copy_node == node;
    if (sum == GM_VALUE_NONE)
        gm_cuda_param_add(p, (union gm_cuda_param){.address = 0});
    else
        gm_cuda_param_value(p, sum);
    gm_cuda_param_add(p, (union gm_cuda_param){.address = copies ? gm_cuda_copy_at(p, y) : 0});
}

static void launch_add(struct gm_cuda_prepared *p, const struct gm_step *step)
{
    const struct gm_cuda_half_kernel *half = kernel_for_halves(p, step);
    const bool reads_copy = half != NULL && p->values.nodes[step->node].reads_copy;
    p->work[p->work_count].aside = step->aside;
    struct gm_cuda_launch *launch = gm_cuda_launch_begin(p);
    const struct gm_tuning tuning = gm_cuda_tuning_of(gm_cuda_prepared_device(p));
    launch_init(p, step, half, launch);
    if (half == NULL)
        launch->rows_max = gm_u64_min(launch->rows_max, gm_step_rows_max(&p->steps, step, &tuning));
    launch->params = &p->param_pointers[p->param_count];
    if (gm_kernel_group_items(step->kernel) == 0)
        gm_cuda_param_add(p, (union gm_cuda_param){.u64 = step->count});
    for (uint32_t i = 0; i < step->arg_count; i++) {
        const struct gm_step_arg *arg = &p->steps.args[step->arg_first + i];
        if (reads_copy && arg->kind == GM_STEP_VALUE)
            gm_cuda_param_add(
                p, (union gm_cuda_param){.address = gm_cuda_copy_at(p, (gm_value)arg->number)});
        else
            arg_add(p, arg);
    }
    if (half != NULL && half->kind == GM_CUDA_HALF_ADDS)
        sum_add(p, step->node);
    gm_cuda_launch_end(p, launch);
}

/* The steps of an operation stand together: after a product that has its bias nothing is left to
 * do.
 */
static bool is_done(const struct gm_cuda_prepared *p, uint32_t s)
{
    const struct gm_step *step = &p->steps.steps[s];
    if (p->values.plan != NULL && p->values.nodes[step->node].done)
        return true;
    return p->work_count > 0 && p->work[p->work_count - 1].bias && s > 0 &&
           p->steps.steps[s - 1].node == step->node;
}

/* The first step of an operation is replaced, the others are left out. */
static bool attention_add(struct gm_cuda_prepared *p, uint32_t s)
{
    const struct gm_program *program = p->plan->program;
    const struct gm_step *step = &p->steps.steps[s];
    const struct gm_node *node = &program->nodes[step->node];
    if (!p->fast || !gm_cuda_attention_serves(gm_cuda_prepared_device(p), program, node))
        return false;
    if (s == 0 || p->steps.steps[s - 1].node != step->node)
        gm_cuda_attention_add(p, step->node);
    return true;
}

enum gm_status gm_cuda_parameters_init(struct gm_cuda_prepared *p, struct gm_error *err)
{
    if (tables_new(p) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for the parameters of a program");
    uint32_t product = 0;
    for (uint32_t s = 0, w = 0; s < p->steps.count; s++) {
        const struct gm_step *step = &p->steps.steps[s];
        if (step->library)
            gm_cuda_product_add(p, step->node, product++);
        else if (!is_done(p, s) && !attention_add(p, s))
            launch_add(p, step);
        for (; w < p->work_count; w++)
            p->work[w].node = step->node;
    }
    return GM_OK;
}

void gm_cuda_parameters_fini(struct gm_cuda_prepared *p)
{
    gm_mem_free(p->params);
    gm_mem_free(p->param_pointers);
    gm_mem_free(p->patches);
    gm_mem_free(p->work);
    gm_mem_free(p->addresses);
    p->params = NULL, p->param_pointers = NULL, p->patches = NULL, p->work = NULL;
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
