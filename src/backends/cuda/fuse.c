#include "backends/cuda/fuse.h"

#include <string.h>

#include "backend/lower_gpu.h"
#include "backends/cuda/tensor_map.h"
#include "base/mem.h"

/* Places among the arguments of kernels. */
enum { PRODUCT_ADDEND = 3, PRODUCT_Y };
enum {
    OPERAND_X,
    OPERAND_Y,
    OPERAND_ROWS,
    OPERAND_TERMS,
    OPERAND_RUN,
    OPERAND_FIRST,
    OPERAND_COUNT
};
enum { MAP_ARGS = 13 };

enum { NEAR_NODES = 24 }; /* so much longer a value may live to save a pass over memory */
static const uint64_t COLS_MAX = UINT64_C(1) << 30;              /* they travel as u32 */
static const struct gm_step_arg NOTHING = {.kind = GM_STEP_U64}; /* a null pointer */

/* A step on single elements as gm_k_tensor_map would run it. */
struct chain {
    uint32_t count; /* of stages; 0: the step is of another kind */
    enum gm_tm_stage stages[GM_TM_STAGES];
    struct gm_step_arg with[GM_TM_STAGES];
    gm_value x, y;
    uint64_t x_first;
    bool scales; /* a stage does, by `factor` */
    float factor;
};

struct step {
    struct chain chain;
    bool longer; /* its chain has taken in others */
    bool copies; /* it writes the copy of its result */
    bool gone;
};

struct value {
    uint32_t reads, writes; /* arguments that name it in f32 */
    uint32_t writer;        /* the last step to write it */
    uint32_t last_node;     /* to read it */
    bool copied;
    uint32_t copy_node; /* the last so far to use the copy */
};

struct work {
    struct gm_steps list; /* with steps and arguments of its own */
    const struct gm_program *program;
    bool far; /* copies live as long as anybody can use them */
    struct step *steps;
    struct value *values;
};

static struct gm_step_arg *args_of(const struct work *w, uint32_t s)
{
    return &w->list.args[w->list.steps[s].arg_first];
}

static struct gm_step_arg value_arg(uint64_t value)
{
    return (struct gm_step_arg){.kind = GM_STEP_VALUE, .number = value};
}

static bool in_arena(const struct work *w, uint64_t value)
{
    return gm_cuda_in_arena(w->list.plan, value);
}

static uint64_t cols_of(const struct work *w, uint64_t value)
{
    return gm_tensor_cols(&w->program->values[value]);
}

/* A tap (backend/tap.h) may read it after the last step of the operation that writes it. */
static bool is_tapped(const struct work *w, gm_value value)
{
    return w->list.plan->trace != GM_TRACE_NONE &&
           w->list.plan->values[value].origin != GM_VALUE_NONE;
}

/* ---- what there is ---- */

static enum gm_tm_stage stage_of(const struct gm_step *step, enum gm_op op)
{
    switch (step->kernel) {
    case GM_KERNEL_copy_cols:
        return op == GM_OP_SLICE_COLS ? GM_TM_COPY : GM_TM_NONE;
    case GM_KERNEL_scale_fours:
        return GM_TM_SCALE;
    case GM_KERNEL_gelu_fours:
        return GM_TM_GELU;
    case GM_KERNEL_gelu_tanh_fours:
        return GM_TM_GELU_TANH;
    case GM_KERNEL_silu_fours:
        return GM_TM_SILU;
    case GM_KERNEL_add_fours:
        return GM_TM_ADD;
    case GM_KERNEL_mul_fours:
        return GM_TM_MUL;
    case GM_KERNEL_gelu_grad_fours:
        return GM_TM_GELU_GRAD;
    case GM_KERNEL_gelu_tanh_grad_fours:
        return GM_TM_GELU_TANH_GRAD;
    case GM_KERNEL_silu_grad_fours:
        return GM_TM_SILU_GRAD;
    case GM_KERNEL_cross_entropy_grad_lanes:
        return op == GM_OP_TOKEN_LOSSES_GRAD ? GM_TM_TOKEN_LOSSES_GRAD : GM_TM_CROSS_ENTROPY_GRAD;
    default:
        return GM_TM_NONE;
    }
}

/* Outputs of the program are left alone: they may lie where its inputs do. */
static struct chain chain_of(const struct work *w, uint32_t s)
{
    const struct gm_node *node = &w->program->nodes[w->list.steps[s].node];
    const enum gm_tm_stage stage = stage_of(&w->list.steps[s], node->op);
    const struct gm_step_arg *args = args_of(w, s);
    if (stage == GM_TM_NONE || !in_arena(w, node->output_first) ||
        cols_of(w, node->inputs[0]) > COLS_MAX)
        return (struct chain){0};
    struct chain c = {.count = 1,
                      .stages = {stage},
                      .with = {NOTHING, NOTHING, NOTHING, NOTHING},
                      .x = node->inputs[0],
                      .y = node->output_first};
    if (stage >= GM_TM_CROSS_ENTROPY_GRAD) {
        c.count = GM_TM_STAGES;
        memcpy(c.with, args + 1, sizeof c.with);
    } else if (stage >= GM_TM_ADD) {
        c.x = node->inputs[1];
        c.with[0] = args[0];
    } else if (stage == GM_TM_SCALE) {
        c.scales = true;
        c.factor = gm_attr_to_f32(node->attrs[0]);
    } else if (stage == GM_TM_COPY) {
        c.x_first = node->attrs[0];
    }
    return c;
}

static void survey(struct work *w)
{
    for (gm_value v = 0; v < w->program->value_count; v++)
        w->values[v].reads = is_tapped(w, v);
    for (uint32_t s = 0; s < w->list.count; s++) {
        const struct gm_step *step = &w->list.steps[s];
        const struct gm_step_arg *args = args_of(w, s);
        w->steps[s].chain = chain_of(w, s);
        for (uint32_t i = 0; i < step->arg_count; i++) {
            if (args[i].kind != GM_STEP_VALUE)
                continue;
            struct value *v = &w->values[args[i].number];
            if (!step->root && args[i].number >= w->program->nodes[step->node].output_first)
                v->writes++, v->writer = s;
            else
                v->reads++, v->last_node = step->node;
        }
    }
}

/* The step that writes it, if that has a chain; or NULL. */
static struct step *chained_writer(const struct work *w, uint64_t value)
{
    struct step *writer = &w->steps[w->values[value].writer];
    return w->values[value].writes == 1 && writer->chain.count > 0 ? writer : NULL;
}

/* ---- sums in products ---- */

static bool is_product(enum gm_kernel kernel)
{
    return kernel == GM_KERNEL_tensor_matmul_128 || kernel == GM_KERNEL_tensor_matmul_64 ||
           kernel == GM_KERNEL_tensor_matmul_warpgroups;
}

/* Whether the step that writes `product` now writes y = product + addend instead. */
static bool sum_move(struct work *w, gm_value product, gm_value addend, gm_value y)
{
    const struct value *p = &w->values[product], *a = &w->values[addend];
    const struct gm_step *step = &w->list.steps[p->writer];
    struct gm_step_arg *args = args_of(w, p->writer);
    if (p->writes != 1 || p->reads != 1 || !in_arena(w, product) || !is_product(step->kernel) ||
        w->program->nodes[step->node].op != GM_OP_MATMUL ||
        args[PRODUCT_ADDEND].kind == GM_STEP_VALUE || (a->writes > 0 && a->writer >= p->writer))
        return false;
    args[PRODUCT_ADDEND] = value_arg(addend);
    args[PRODUCT_Y] = value_arg(y);
    w->values[y].writer = p->writer;
    return true;
}

static void sums_move(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count; s++) {
        const struct chain *c = &w->steps[s].chain;
        if (c->stages[0] != GM_TM_ADD || is_tapped(w, c->y))
            continue;
        const gm_value other = (gm_value)c->with[0].number;
        w->steps[s].gone = sum_move(w, c->x, other, c->y) || sum_move(w, other, c->x, c->y);
    }
}

/* ---- copies in bf16 ---- */

/* Whether the step lays a whole value of the arena down as it lies. */
static bool is_plain_copy(const struct work *w, uint32_t s)
{
    const struct gm_step *step = &w->list.steps[s];
    const struct gm_step_arg *args = args_of(w, s);
    const enum gm_op op = w->program->nodes[step->node].op;
    if (step->kernel != GM_KERNEL_tensor_operand || args[OPERAND_X].kind != GM_STEP_VALUE ||
        (op != GM_OP_MATMUL && op != GM_OP_ATTENTION && op != GM_OP_ATTENTION_GRAD))
        return false;
    const uint64_t x = args[OPERAND_X].number, cols = cols_of(w, x);
    return in_arena(w, x) && args[OPERAND_TERMS].number == cols &&
           args[OPERAND_RUN].number == cols && args[OPERAND_COUNT].number == cols;
}

/* The steps of an operation read `copy` for what step s wrote, and their scratch memory closes up.
 */
static void copy_use(struct work *w, uint32_t first, uint32_t end, uint32_t s, uint64_t copy)
{
    const uint64_t at = args_of(w, s)[OPERAND_Y].number, align = GM_PLAN_ALIGN_BYTES;
    const uint64_t size_bytes =
        (gm_cuda_fused_size_bytes(w->program, copy) + align - 1) / align * align;
    for (uint32_t t = first; t < end; t++) {
        struct gm_step_arg *args = args_of(w, t);
        w->list.steps[t].scratch_bytes -= size_bytes;
        for (uint32_t i = 0; i < w->list.steps[t].arg_count; i++) {
            if (args[i].kind == GM_STEP_SCRATCH && args[i].number == at)
                args[i] = value_arg(copy);
            else if (args[i].kind == GM_STEP_SCRATCH && args[i].number > at)
                args[i].number -= size_bytes;
        }
    }
}

static void copy_share(struct work *w, uint32_t first, uint32_t end, uint32_t s)
{
    const uint64_t x = args_of(w, s)[OPERAND_X].number;
    const uint32_t node = w->list.steps[s].node;
    struct value *v = &w->values[x];
    struct step *writer = chained_writer(w, x);
    if (!w->far && node - (v->copied ? v->copy_node : w->list.steps[v->writer].node) > NEAR_NODES) {
        if (v->copied)
            return;
        writer = NULL;
    }
    copy_use(w, first, end, s, w->program->value_count + x);
    w->steps[s].gone = v->copied || writer != NULL;
    v->reads -= w->steps[s].gone;
    if (writer != NULL && !v->copied)
        writer->copies = true;
    v->copied = true;
    v->copy_node = node;
}

/* A product in slices (backend/lower_slices.h) uses its scratch memory several times over. */
static void copies_share(struct work *w)
{
    const struct gm_step *steps = w->list.steps;
    for (uint32_t first = 0, end = 0; first<w->list.count; first = end> first ? end : first + 1) {
        bool sliced = false;
        for (end = first;
             end < w->list.count && steps[end].node == steps[first].node && !steps[end].root; end++)
            sliced = sliced || steps[end].kernel == GM_KERNEL_copy_cols;
        for (uint32_t s = first; s < end && !sliced; s++) {
            if (is_plain_copy(w, s))
                copy_share(w, first, end, s);
        }
    }
}

/* ---- chains ---- */

static void reads_add(struct work *w, const struct chain *c, int change)
{
    w->values[c->x].reads += (uint32_t)change;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->with[i].kind == GM_STEP_VALUE)
            w->values[c->with[i].number].reads += (uint32_t)change;
    }
}

static bool reads_arena_alone(const struct work *w, const struct chain *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->with[i].kind == GM_STEP_VALUE && !in_arena(w, c->with[i].number))
            return false;
    }
    return in_arena(w, c->x);
}

/* The chain of `value`, if step s does well to run it before its own stage; or NULL. An activation
   is computed again by each of its readers, who read no more for that. */
static const struct chain *head_of(const struct work *w, uint32_t s, uint64_t value)
{
    const struct step *writer = chained_writer(w, value);
    if (writer == NULL)
        return NULL;
    const struct chain *head = &writer->chain;
    const struct value *v = &w->values[value];
    const uint32_t node = w->list.steps[s].node;
    const bool near = node - w->list.steps[v->writer].node <= NEAR_NODES;
    const bool unary = head->count == 1 && head->stages[0] < GM_TM_ADD;
    const bool gains =
        unary ? near || w->values[head->x].last_node >= node : near && v->reads == 1 && !v->copied;
    const bool fits = head->count < GM_TM_STAGES && !(head->scales && w->steps[s].chain.scales);
    return gains && fits && reads_arena_alone(w, head) ? head : NULL;
}

static void chain_extend(struct work *w, uint32_t s)
{
    struct chain *c = &w->steps[s].chain;
    if (c->count != 1 || c->stages[0] == GM_TM_COPY || w->steps[s].gone)
        return;
    struct gm_step_arg with = c->with[0];
    const struct chain *head = head_of(w, s, c->x);
    if (head == NULL && (c->stages[0] == GM_TM_ADD || c->stages[0] == GM_TM_MUL)) {
        head = head_of(w, s, with.number);
        with = value_arg(c->x);
    }
    if (head == NULL)
        return;
    struct chain longer = *head;
    longer.stages[longer.count] = c->stages[0];
    longer.with[longer.count++] = with;
    longer.y = c->y;
    if (c->scales)
        longer.scales = true, longer.factor = c->factor;
    reads_add(w, c, -1);
    reads_add(w, &longer, 1);
    *c = longer;
    w->steps[s].longer = true;
}

static void idle_drop(struct work *w)
{
    for (uint32_t s = w->list.count; s-- > 0;) {
        struct step *step = &w->steps[s];
        if (step->chain.count == 0 || step->gone || step->copies ||
            w->values[step->chain.y].reads > 0)
            continue;
        step->gone = true;
        reads_add(w, &step->chain, -1);
    }
}

/* ---- the new list ---- */

static struct gm_step_arg u32_arg(uint64_t number)
{
    return (struct gm_step_arg){.kind = GM_STEP_U32, .number = number};
}

static void chain_write(struct work *w, uint32_t s)
{
    const struct chain *c = &w->steps[s].chain;
    const uint64_t rows = gm_tensor_rows(&w->program->values[c->y]), cols = cols_of(w, c->y);
    uint32_t stages = 0;
    for (uint32_t i = 0; i < c->count; i++)
        stages |= (uint32_t)c->stages[i] << GM_TM_STAGE_BITS * i;
    const struct gm_step_arg args[MAP_ARGS] = {
        value_arg(c->x),
        c->with[0],
        c->with[1],
        c->with[2],
        c->with[3],
        w->values[c->y].reads > 0 ? value_arg(c->y) : NOTHING,
        w->steps[s].copies ? value_arg((uint64_t)w->program->value_count + c->y) : NOTHING,
        {.kind = GM_STEP_U64, .number = rows},
        u32_arg(cols),
        u32_arg(cols_of(w, c->x)),
        u32_arg(c->x_first),
        u32_arg(stages),
        {.kind = GM_STEP_F32, .f32 = c->factor}};
    struct gm_step *step = &w->list.steps[s];
    step->kernel = GM_KERNEL_tensor_map;
    step->count = (rows * gm_lower_gpu_words(cols) + GM_TM_GROUP_WORDS - 1) / GM_TM_GROUP_WORDS;
    step->rows = 1;
    step->arg_first = w->list.arg_total;
    step->arg_count = MAP_ARGS;
    memcpy(args_of(w, s), args, sizeof args);
    w->list.arg_total += MAP_ARGS;
}

static void rewrite(struct work *w)
{
    survey(w);
    sums_move(w);
    copies_share(w);
    for (uint32_t s = 0; s < w->list.count; s++)
        chain_extend(w, s);
    idle_drop(w);
    uint32_t count = 0;
    w->list.scratch_bytes = 0;
    for (uint32_t s = 0; s < w->list.count; s++) {
        if (w->steps[s].gone)
            continue;
        if (w->steps[s].longer || w->steps[s].copies)
            chain_write(w, s);
        if (w->list.scratch_bytes < w->list.steps[s].scratch_bytes)
            w->list.scratch_bytes = w->list.steps[s].scratch_bytes;
        w->list.steps[count++] = w->list.steps[s];
    }
    w->list.count = count;
}

/* Where the result takes no more memory it becomes `steps`, and `w` is left with the old arrays. */
static enum gm_status work_try(struct work *w, struct gm_steps *steps, struct gm_cuda_fused *out)
{
    if (w->list.steps == NULL || w->list.args == NULL || w->steps == NULL || w->values == NULL)
        return GM_NO_MEMORY;
    memcpy(w->list.steps, steps->steps, steps->count * sizeof *steps->steps);
    memcpy(w->list.args, steps->args, steps->arg_total * sizeof *steps->args);
    rewrite(w);
    GM_TRY(gm_cuda_fused_place(&w->list, out));
    if (out->arena_bytes + w->list.scratch_bytes >
        steps->plan->arena_bytes + steps->scratch_bytes + GM_CUDA_FUSE_SLACK_BYTES) {
        gm_cuda_fused_fini(out);
        return GM_OK;
    }
    const struct gm_steps old = *steps;
    *steps = w->list;
    w->list = old;
    return GM_OK;
}

static enum gm_status fuse(struct gm_steps *steps, bool far, struct gm_cuda_fused *out)
{
    struct work w = {.list = *steps, .program = steps->program, .far = far};
    w.list.steps = gm_mem_new(steps->count, sizeof *w.list.steps);
    w.list.args =
        gm_mem_new(steps->arg_total + (size_t)MAP_ARGS * steps->count, sizeof *w.list.args);
    w.steps = gm_mem_new(steps->count, sizeof *w.steps);
    w.values = gm_mem_new(steps->program->value_count, sizeof *w.values);
    const enum gm_status status = work_try(&w, steps, out);
    gm_mem_free(w.list.steps);
    gm_mem_free(w.list.args);
    gm_mem_free(w.steps);
    gm_mem_free(w.values);
    return status;
}

enum gm_status gm_cuda_fuse(struct gm_steps *steps, struct gm_cuda_fused *out, struct gm_error *err)
{
    bool on_cores = false;
    *out = (struct gm_cuda_fused){0};
    for (uint32_t s = 0; s < steps->count; s++)
        on_cores = on_cores || steps->steps[s].kernel == GM_KERNEL_tensor_operand;
    if (!on_cores || steps->transfer_count > 0 || steps->plan->trace == GM_TRACE_KEPT)
        return GM_OK;
    enum gm_status status = fuse(steps, true, out);
    if (status == GM_OK && out->offsets == NULL)
        status = fuse(steps, false, out);
    if (status != GM_OK)
        return gm_error_set(err, status, "cuda: no memory to fuse the launches of a program");
    return GM_OK;
}
