/* Fuses elementwise kernel launches into chains of operations, which the kernels of tensor_map.cu
   run. */
#include <string.h>

#include "backend/lower/lower_gpu.h"
#include "backends/cuda/fuse/fuse_work.h"

enum { COPY_X_FIRST = 3, COPY_Y_FIRST = 5 };        /* argument positions of gm_k_copy_cols */
enum { ROPE_ROWS = 4, ROPE_DIMS = 6, ROPE_SIGN };   /* argument positions of gm_k_rope */
enum { ROPE_COUNT_MAX = (1 << 24) - 1 };            /* RoPE's sizes must fit in 24 bits */
static const uint64_t COLS_MAX = UINT64_C(1) << 30; /* kernels take column counts as u32 */

static enum gm_tm_stage stage_of(const struct gm_step *step, enum gm_op op)
{
    switch (step->kernel) {
    case GM_KERNEL_copy_cols:
        return op == GM_OP_SLICE_COLS || op == GM_OP_CONCAT_COLS ? GM_TM_COPY : GM_TM_NONE;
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
    case GM_KERNEL_rope:
        return GM_TM_ROPE;
    default:
        return GM_TM_NONE;
    }
}

/* Steps that write a program's output get no chain, because that output may share its memory with
   an input. */
struct chain gm_cuda_elementwise_chain_of(const struct work *w, uint32_t s)
{
    const struct gm_node *node = &w->program->nodes[w->list.steps[s].node];
    const enum gm_tm_stage stage = stage_of(&w->list.steps[s], node->op);
    const struct gm_step_arg *args = args_of(w, s);
    if (stage == GM_TM_NONE || !in_arena(w, node->output_first) ||
        cols_of(w, node->inputs[0]) > COLS_MAX || cols_of(w, node->output_first) > COLS_MAX)
        return (struct chain){0};
    struct chain c = {.count = 1,
                      .stages = {stage},
                      .with = {null_arg(), null_arg(), null_arg(), null_arg()},
                      .x = node->inputs[0],
                      .y = node->output_first,
                      .cols = cols_of(w, node->output_first)};
    if (stage == GM_TM_ROPE) {
        const uint64_t dims = args[ROPE_DIMS].number, rows = w->list.steps[s].rows;
        c.count = dims % 8 == 0 && (dims | rows) <= ROPE_COUNT_MAX ? GM_TM_STAGES : 0;
        memcpy(c.with, args + 1, 2 * sizeof *c.with);
        c.positions = (uint32_t)args[ROPE_ROWS].number;
        c.factor = gm_attr_to_f32(dims | (uint64_t)(args[ROPE_SIGN].f32 < 0) << 31);
    } else if (stage >= GM_TM_CROSS_ENTROPY_GRAD) {
        c.count = GM_TM_STAGES;
        memcpy(c.with, args + 1, sizeof c.with);
    } else if (stage >= GM_TM_ADD) {
        c.x = node->inputs[1];
        c.with[0] = args[0];
    } else if (stage == GM_TM_SCALE) {
        c.scales = true;
        c.factor = gm_attr_to_f32(node->attrs[0]);
    } else if (stage == GM_TM_COPY) {
        c.x = (gm_value)args[0].number;
        c.cols = w->list.steps[s].count;
        c.x_first = args[COPY_X_FIRST].number;
        c.y_first = args[COPY_Y_FIRST].number;
    }
    if (node->op == GM_OP_CONCAT_COLS && !needs_no_padding(c.cols))
        return (struct chain){0};
    return c;
}

/* ---- merging chains ---- */

/* Returns the only step that writes `value`, if that step is elementwise, and otherwise NULL. */
static struct step *sole_elementwise_writer(const struct work *w, uint64_t value)
{
    struct step *writer = &w->steps[w->values[value].writer];
    return w->values[value].writes == 1 && writer->chain.count > 0 ? writer : NULL;
}

static void read_counts_adjust(struct work *w, const struct chain *c, int change)
{
    w->values[c->x].reads += (uint32_t)change;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->with[i].kind == GM_STEP_VALUE)
            w->values[c->with[i].number].reads += (uint32_t)change;
    }
}

static bool reads_only_arena_values(const struct work *w, const struct chain *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->with[i].kind == GM_STEP_VALUE && !in_arena(w, c->with[i].number))
            return false;
    }
    return in_arena(w, c->x);
}

/* Returns the chain that computes `value`, if it pays for step s to run that chain before its own
   stage, and otherwise NULL. An activation may be recomputed by each of its readers, since that
   costs them no extra memory traffic. */
static const struct chain *mergeable_chain_of(const struct work *w, uint32_t s, uint64_t value)
{
    const struct step *writer = sole_elementwise_writer(w, value);
    if (writer == NULL)
        return NULL;
    const struct chain *head = &writer->chain;
    const struct value *v = &w->values[value];
    const uint32_t node = w->list.steps[s].node;
    const bool near = node - w->list.steps[v->writer].node <= NEAR_NODES;
    const bool unary = head->count == 1 && head->stages[0] < GM_TM_ADD;
    const bool gains =
        unary ? near || w->values[head->x].last_node >= node
              : near && v->reads == 1 && !v->copied && !writer->sums && writer->root == 0;
    const bool fits = head->count < GM_TM_STAGES && !(head->scales && w->steps[s].chain.scales);
    return gains && fits && reads_only_arena_values(w, head) ? head : NULL;
}

static void chain_extend(struct work *w, uint32_t s)
{
    struct chain *c = &w->steps[s].chain;
    if (c->count != 1 || c->stages[0] == GM_TM_COPY || w->steps[s].gone)
        return;
    struct gm_step_arg with = c->with[0];
    const struct chain *head = mergeable_chain_of(w, s, c->x);
    if (head == NULL && (c->stages[0] == GM_TM_ADD || c->stages[0] == GM_TM_MUL)) {
        head = mergeable_chain_of(w, s, with.number);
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
    read_counts_adjust(w, c, -1);
    read_counts_adjust(w, &longer, 1);
    *c = longer;
    w->steps[s].longer = true;
}

static void unread_chains_drop(struct work *w)
{
    for (uint32_t s = w->list.count; s-- > 0;) {
        struct step *step = &w->steps[s];
        if (step->chain.count == 0 || step->gone || step->copies || step->sums || step->root != 0 ||
            w->values[step->chain.y].reads > 0)
            continue;
        step->gone = true;
        read_counts_adjust(w, &step->chain, -1);
    }
}

/* ---- turning chains into launches ---- */

/* Moves the chain of step s into the following step, which hashes its result. That kernel always
   writes all of y, so the arguments that select columns are left out. */
static void hashing_launch_write(struct work *w, uint32_t s, const struct gm_step_arg *chain)
{
    enum { WITH = 1, Y_COLS = 11, STAGES = 13, FACTOR };
    const struct gm_step_arg *hash = args_of(w, w->steps[s].root);
    struct gm_step_arg args[ARGS_MAX] = {chain[0],         hash[HASH_NODES], hash[HASH_FIRST],
                                         hash[HASH_FLAGS], chain[STAGES],    chain[FACTOR]};
    memcpy(args + ARGS_MAX - (Y_COLS - WITH), chain + WITH, (Y_COLS - WITH) * sizeof *args);
    step_replace(w, w->steps[s].root,
                 w->steps[s].copies && is_int8(w) ? GM_KERNEL_tensor_map_hashes_codes
                                                  : GM_KERNEL_tensor_map_hashes,
                 args, ARGS_MAX);
    w->steps[s].gone = true;
}

static void chain_launch_write(struct work *w, uint32_t s)
{
    const struct step *step = &w->steps[s];
    const struct chain *c = &step->chain;
    const uint64_t rows = gm_tensor_rows(&w->program->values[c->y]);
    const uint64_t words = rows * gm_lower_gpu_words(c->cols);
    uint32_t stages = c->positions << GM_TM_STAGE_BITS;
    for (uint32_t i = 0; i < c->count; i++)
        stages |= (uint32_t)c->stages[i] << GM_TM_STAGE_BITS * i;
    const struct gm_step_arg args[ARGS_MAX] = {
        value_arg(c->x),
        c->with[0],
        c->with[1],
        c->with[2],
        c->with[3],
        w->values[c->y].reads > 0 ? value_arg(c->y) : null_arg(),
        step->copies ? value_form_arg(w, GM_CUDA_FORM_COPY, c->y) : null_arg(),
        {.kind = GM_STEP_U64, .number = rows},
        u32_arg(c->cols),
        u32_arg(cols_of(w, c->x)),
        u32_arg(c->x_first),
        u32_arg(cols_of(w, c->y)),
        u32_arg(c->y_first),
        u32_arg(stages),
        {.kind = GM_STEP_F32, .f32 = c->factor},
        value_form_arg(w, GM_CUDA_FORM_SUMS, c->y)};
    struct gm_step *launch = &w->list.steps[s];
    if (step->root != 0) {
        hashing_launch_write(w, s, args);
    } else if (step->sums) {
        step_replace(w, s, GM_KERNEL_tensor_map_sums, args, ARGS_MAX);
        launch->count = (c->cols + GM_TM_SUMS_COLS - 1) / GM_TM_SUMS_COLS;
        launch->rows = gm_lower_segments(rows);
    } else {
        step_replace(w, s,
                     step->copies && is_int8(w) ? GM_KERNEL_tensor_map_codes : GM_KERNEL_tensor_map,
                     args, ARGS_MAX - 1);
        launch->count = (words + GM_TM_GROUP_WORDS - 1) / GM_TM_GROUP_WORDS;
        launch->rows = 1;
    }
}

void gm_cuda_chains_fuse(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count; s++)
        chain_extend(w, s);
    unread_chains_drop(w);
    for (uint32_t s = 0; s < w->list.count; s++) {
        const struct step *step = &w->steps[s];
        if (step->chain.count > 0 && !step->gone &&
            (step->longer || step->copies || step->sums || step->root != 0))
            chain_launch_write(w, s);
    }
}
