/* Fuses elementwise kernel launches into chains of operations, which the kernels of tensor_map.cu
   run. */
#include <string.h>

#include "backends/common/lower/lower_gpu.h"
#include "backends/cuda/fuse/fuse_work.h"
#include "kernels/num/broadcast.h"

enum { COPY_X_FIRST = 3, COPY_Y_FIRST = 5 };        /* argument positions of gm_k_copy_cols */
enum { ROPE_ROWS = 4, ROPE_DIMS = 6, ROPE_SIGN };   /* argument positions of gm_k_rope */
enum { ROPE_COUNT_MAX = (1 << 24) - 1 };            /* RoPE's sizes must fit in 24 bits */
static const uint64_t COLS_MAX = UINT64_C(1) << 30; /* kernels take column counts as u32 */

static enum gm_tm_stage stage_of(const struct gm_step *step, const struct gm_node *node)
{
    static const enum gm_tm_stage COMBINED[] = {[GM_COMBINE_ADD] = GM_TM_ADD,
                                                [GM_COMBINE_MUL] = GM_TM_MUL,
                                                [GM_COMBINE_DIV] = GM_TM_DIV,
                                                [GM_COMBINE_KEEP] = GM_TM_RELU_GRAD};
    const enum gm_op op = node->op;
    switch (step->kernel) {
    case GM_KERNEL_copy_cols:
        return op == GM_OP_SLICE_COLS || op == GM_OP_CONCAT_COLS ? GM_TM_COPY : GM_TM_NONE;
    case GM_KERNEL_scale_fours:
        return GM_TM_SCALE;
    case GM_KERNEL_relu_fours:
        return GM_TM_RELU;
    case GM_KERNEL_gelu_fours:
        return GM_TM_GELU;
    case GM_KERNEL_gelu_tanh_fours:
        return GM_TM_GELU_TANH;
    case GM_KERNEL_silu_fours:
        return GM_TM_SILU;
    case GM_KERNEL_add_fours:
        return GM_TM_ADD;
    case GM_KERNEL_add_row: /* A matmul may add its bias with this kernel too. */
        return op == GM_OP_ADD_ROW ? GM_TM_ADD : GM_TM_NONE;
    case GM_KERNEL_mul_fours:
    case GM_KERNEL_scale_by_fours:
        return GM_TM_MUL;
    case GM_KERNEL_sub_fours:
        return GM_TM_SUB_FROM;
    case GM_KERNEL_combine:
        return COMBINED[node->attrs[GM_BROADCAST_HOW]];
    case GM_KERNEL_compare:
        return GM_TM_COMPARE;
    case GM_KERNEL_repeat:
        return GM_TM_REPEAT;
    case GM_KERNEL_relu_grad_fours:
        return GM_TM_RELU_GRAD;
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

static bool broadcasts(enum gm_op op)
{
    return op == GM_OP_ADD_ROW || op == GM_OP_SCALE_BY || op == GM_OP_COMBINE ||
           op == GM_OP_COMPARE || op == GM_OP_REPEAT;
}

/* Completes the chain of an operation that broadcasts its last input. Returns false if the rows of
   that input repeat in a way for which the kernels have no bits. */
static bool broadcast_complete(const struct work *w, const struct gm_node *node, struct chain *c)
{
    const gm_value v = node->inputs[node->input_count - 1];
    const bool narrow = node->op == GM_OP_SCALE_BY ||
                        (node->op != GM_OP_ADD_ROW && node->attrs[GM_BROADCAST_NARROW] != 0);
    const uint64_t rows = gm_tensor_rows(&w->program->values[c->y]);
    const uint64_t v_rows = gm_tensor_count(&w->program->values[v]) / (narrow ? 1 : c->cols);
    const bool compares = node->op == GM_OP_COMPARE, fewer = v_rows > 1 && v_rows < rows;
    c->with[0] = value_arg(v);
    c->stages[0] |= (narrow ? GM_TM_ONE_COLUMN : 0) | (v_rows == 1 ? GM_TM_ONE_ROW : 0) |
                    (fewer ? GM_TM_FEWER_ROWS : 0);
    c->has_factor = compares || fewer;
    c->factor = gm_attr_to_f32(compares ? node->attrs[GM_BROADCAST_HOW]
                               : fewer  ? rows / v_rows
                                        : 0);
    if (v_rows == 1 || !(narrow || fewer))
        return v_rows == 1 || cols_of(w, v) == c->cols;
    return node->attrs[GM_BROADCAST_INNER] == 1 &&
           node->attrs[GM_BROADCAST_COUNT] * v_rows == rows && rows < COLS_MAX &&
           !(compares && fewer);
}

/* Steps that write a program's output get no chain, because that output may share its memory with
   an input. */
struct chain gm_cuda_elementwise_chain_of(const struct work *w, uint32_t s)
{
    const struct gm_node *node = &w->program->nodes[w->list.steps[s].node];
    const enum gm_tm_stage stage = stage_of(&w->list.steps[s], node);
    const struct gm_launch_arg *args = args_of(w, s);
    if (stage == GM_TM_NONE || !has_kernel(w, GM_KERNEL_tensor_map) ||
        !in_arena(w, node->output_first) || cols_of(w, node->inputs[0]) > COLS_MAX ||
        cols_of(w, node->output_first) > COLS_MAX)
        return (struct chain){0};
    struct chain c = {.count = 1,
                      .stages = {stage},
                      .with = {null_arg(), null_arg(), null_arg(), null_arg()},
                      .x = node->inputs[0],
                      .y = node->output_first,
                      .cols = cols_of(w, node->output_first)};
    if (broadcasts(node->op))
        return broadcast_complete(w, node, &c) ? c : (struct chain){0};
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
        c.has_factor = true;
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

static bool is_repeat(const struct chain *c)
{
    return (c->stages[0] & GM_TM_KIND) == GM_TM_REPEAT;
}

static void read_counts_adjust(struct work *w, const struct chain *c, int change)
{
    w->values[c->x].reads += is_repeat(c) ? 0 : (uint32_t)change;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->with[i].kind == GM_ARG_VALUE)
            w->values[c->with[i].number].reads += (uint32_t)change;
    }
}

/* Returns a chain of one stage with its two operands exchanged, or as it is if no stage can take
   them that way. */
static struct chain chain_mirrored(struct chain c)
{
    const uint32_t stage = c.stages[0];
    const gm_value x = c.x;
    if (stage != GM_TM_ADD && stage != GM_TM_MUL && stage != GM_TM_SUB_FROM)
        return c;
    c.stages[0] = stage == GM_TM_SUB_FROM ? GM_TM_SUB : stage;
    c.x = (gm_value)c.with[0].number;
    c.with[0] = value_arg(x);
    return c;
}

static bool may_follow(const struct step *step)
{
    const struct chain *c = &step->chain;
    return c->count == 1 && c->stages[0] != GM_TM_COPY && !is_repeat(c) && !step->gone;
}

/* Returns the chain that computes `value`, if it pays for step s to run that chain before its own
   stage, and otherwise NULL. An activation or a repetition may be recomputed by each of its
   readers, since that costs them no extra memory traffic. The chain may read a program's input
   later than it did, because only an input's sole reader can write over it (gm_plan_overwrites). */
static const struct chain *mergeable_chain_of(const struct work *w, uint32_t s, uint64_t value)
{
    const struct step *writer = sole_elementwise_writer(w, value);
    if (writer == NULL)
        return NULL;
    const struct chain *head = &writer->chain;
    const struct value *v = &w->values[value];
    const uint32_t node = w->list.steps[s].node;
    const bool near = node - w->list.steps[v->writer].node <= NEAR_NODES;
    const bool unary = head->count == 1 && (head->stages[0] < GM_TM_ADD || is_repeat(head));
    const bool gains =
        unary ? near || w->values[head->x].last_node >= node
              : near && v->reads == 1 && !v->copied && !writer->sums && writer->root == 0;
    const bool fits =
        head->count < GM_TM_STAGES && !(head->has_factor && w->steps[s].chain.has_factor);
    return gains && fits ? head : NULL;
}

static void chain_extend(struct work *w, uint32_t s)
{
    struct chain *c = &w->steps[s].chain;
    if (!may_follow(&w->steps[s]))
        return;
    const struct chain last = mergeable_chain_of(w, s, c->x) != NULL ? *c : chain_mirrored(*c);
    const struct chain *head = mergeable_chain_of(w, s, last.x);
    if (head == NULL)
        return;
    struct chain longer = *head;
    longer.stages[longer.count] = last.stages[0];
    longer.with[longer.count++] = last.with[0];
    longer.y = c->y;
    if (c->has_factor)
        longer.has_factor = true, longer.factor = c->factor;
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

/* ---- branches ---- */

/* Whether the step's outputs are ones that gm_k_tensor_map_sums can write. */
static bool suits_sums(const struct work *w, const struct step *step)
{
    return step->root == 0 && !(step->copies && is_int8(w));
}

/* Tries to make step s, as the chain c, a branch of the step that computes c's input. That moves it
   forward, so its other operand must exist by then. Returns whether it did. */
static bool branch_try_add(struct work *w, uint32_t s, struct chain c)
{
    struct step *trunk = sole_elementwise_writer(w, c.x), *step = &w->steps[s];
    const uint32_t at = w->values[c.x].writer;
    const bool squares = c.stages[0] == GM_TM_MUL && c.with[0].number == c.x;
    const struct value *with = &w->values[c.with[0].number];
    if (trunk == NULL || trunk->gone || trunk->branch_count == GM_TM_BRANCHES ||
        !(trunk->sums || step->sums) || !suits_sums(w, trunk) ||
        w->list.steps[s].node - w->list.steps[at].node > NEAR_NODES ||
        (c.with[0].kind == GM_ARG_VALUE && !squares && with->writes > 0 && with->writer >= at))
        return false;
    w->values[c.x].reads -= 1 + squares;
    c.with[0] = squares ? null_arg() : c.with[0];
    trunk->branches[trunk->branch_count++] = s;
    step->chain = c;
    step->gone = true;
    return true;
}

static void branches_find(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count; s++) {
        const struct step *step = &w->steps[s];
        if (may_follow(step) && suits_sums(w, step) && !step->chain.has_factor &&
            !is_tapped(w, step->chain.y) && !branch_try_add(w, s, step->chain))
            (void)branch_try_add(w, s, chain_mirrored(step->chain));
    }
}

/* ---- turning chains into launches ---- */

/* The number of arguments that describe a chain, and that of the kernels which hash it. */
enum { CHAIN_ARGS = 15, HASHING_ARGS = 16 };

/* Returns the argument for one form of a step's result, which is null if nobody needs that form. */
static struct gm_launch_arg result_arg(const struct work *w, const struct step *step,
                                       enum gm_cuda_form form)
{
    const bool needed = form == GM_CUDA_FORM_COPY   ? step->copies
                        : form == GM_CUDA_FORM_SUMS ? step->sums
                                                    : w->values[step->chain.y].reads > 0;
    return needed ? value_form_arg(w, form, step->chain.y) : null_arg();
}

/* Writes the arguments that gm_k_tensor_map_sums has after those of its chain. */
static void sums_args_write(const struct work *w, const struct step *step,
                            struct gm_launch_arg *args)
{
    enum { PART, STAGES, BRANCHES, BRANCH_ARGS = 1 + GM_CUDA_FORM_COUNT };
    args[PART] = result_arg(w, step, GM_CUDA_FORM_SUMS);
    args[STAGES] = gm_arg_u32(0);
    for (uint32_t i = 0; i < GM_TM_BRANCHES; i++) {
        const struct step *branch = i < step->branch_count ? &w->steps[step->branches[i]] : NULL;
        struct gm_launch_arg *own = args + BRANCHES + i * BRANCH_ARGS;
        own[0] = branch != NULL ? branch->chain.with[0] : null_arg();
        for (enum gm_cuda_form form = 0; form < GM_CUDA_FORM_COUNT; form++)
            own[1 + form] = branch != NULL ? result_arg(w, branch, form) : null_arg();
        args[STAGES].number |= branch != NULL ? branch->chain.stages[0] << GM_TM_STAGE_BITS * i : 0;
    }
}

/* Moves the chain of step s into the following step, which hashes its result. That kernel always
   writes all of y, so the arguments that select columns are left out. */
static void hashing_launch_write(struct work *w, uint32_t s, const struct gm_launch_arg *chain)
{
    enum { WITH = 1, Y_COLS = 11, STAGES = 13, FACTOR };
    const struct gm_launch_arg *hash = args_of(w, w->steps[s].root);
    struct gm_launch_arg args[HASHING_ARGS] = {chain[0],         hash[HASH_NODES], hash[HASH_FIRST],
                                               hash[HASH_FLAGS], chain[STAGES],    chain[FACTOR]};
    memcpy(args + HASHING_ARGS - (Y_COLS - WITH), chain + WITH, (Y_COLS - WITH) * sizeof *args);
    step_replace(w, w->steps[s].root, hashing_kernel(w, &w->steps[s]), args, sizeof args);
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
        stages |= c->stages[i] << GM_TM_STAGE_BITS * i;
    struct gm_launch_arg args[ARGS_MAX] = {is_repeat(c) ? null_arg() : value_arg(c->x),
                                           c->with[0],
                                           c->with[1],
                                           c->with[2],
                                           c->with[3],
                                           result_arg(w, step, GM_CUDA_FORM_ITSELF),
                                           result_arg(w, step, GM_CUDA_FORM_COPY),
                                           {.kind = GM_ARG_U64, .number = rows},
                                           gm_arg_u32(c->cols),
                                           gm_arg_u32(cols_of(w, c->x)),
                                           gm_arg_u32(c->x_first),
                                           gm_arg_u32(cols_of(w, c->y)),
                                           gm_arg_u32(c->y_first),
                                           gm_arg_u32(stages),
                                           {.kind = GM_ARG_F32, .f32 = c->factor}};
    struct gm_step *launch = &w->list.steps[s];
    if (step->root != 0) {
        hashing_launch_write(w, s, args);
    } else if (step->sums || step->branch_count > 0) {
        sums_args_write(w, step, args + CHAIN_ARGS);
        step_replace(w, s, GM_KERNEL_tensor_map_sums, args, sizeof args);
        launch->count = (c->cols + GM_TM_SUMS_COLS - 1) / GM_TM_SUMS_COLS;
        launch->rows = gm_lower_segments(rows);
    } else {
        step_replace(w, s,
                     step->copies && is_int8(w) ? GM_KERNEL_tensor_map_codes : GM_KERNEL_tensor_map,
                     args, CHAIN_ARGS * sizeof *args);
        launch->count = (words + GM_TM_GROUP_WORDS - 1) / GM_TM_GROUP_WORDS;
        launch->rows = 1;
    }
}

void gm_cuda_chains_fuse(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count; s++)
        chain_extend(w, s);
    unread_chains_drop(w);
    branches_find(w);
    for (uint32_t s = 0; s < w->list.count; s++) {
        const struct step *step = &w->steps[s];
        /* The plain kernels that broadcast load single elements. */
        const bool widens =
            step->chain.stages[0] > GM_TM_KIND && needs_no_padding(step->chain.cols);
        if (step->chain.count > 0 && !step->gone &&
            (step->longer || step->copies || step->sums || step->root != 0 ||
             step->branch_count > 0 || widens))
            chain_launch_write(w, s);
    }
}
