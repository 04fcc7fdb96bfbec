#include "backends/cuda/fuse/fuse.h"

#include <string.h>

#include "backends/cuda/fuse/fuse_work.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"
#include "kernels/num/int8.h"

/* The positions of the arguments of the kernels that pack or quantize a matmul's operand. */
enum {
    OPERAND_X,
    OPERAND_Y,
    OPERAND_ROWS,
    OPERAND_TERMS,
    OPERAND_RUN,
    OPERAND_FIRST,
    OPERAND_COUNT
};
enum { CODES_TURNED = 6 };

/* A convolution's matmuls see their operands and their result in other shapes than the values'. */
static bool is_convolution(enum gm_op op)
{
    return gm_op_convolves(op) || op == GM_OP_CONV2D || op == GM_OP_CONV2D_GRAD_X ||
           op == GM_OP_CONV2D_GRAD_W;
}

/* ---- analysing the original steps ---- */

/* Switches a norm or its gradient to the kernels of tensor_norm.cu, which have an epilogue. */
static void norm_kernel_replace(struct work *w, uint32_t s)
{
    const struct gm_step *step = &w->list.steps[s];
    const struct gm_node *node = &w->program->nodes[step->node];
    const enum gm_kernel old = step->kernel;
    const bool back =
        old == GM_KERNEL_layernorm_grad_x_lanes || old == GM_KERNEL_rmsnorm_grad_x_lanes;
    const bool layer = old == GM_KERNEL_layernorm_lanes || old == GM_KERNEL_layernorm_grad_x_lanes;
    const enum gm_kernel kernel = back ? GM_KERNEL_tensor_norm_grad : GM_KERNEL_tensor_norm;
    if ((!back && !layer && old != GM_KERNEL_rmsnorm_lanes) || !has_kernel(w, kernel))
        return;
    /* A norm writes y, a layer norm's mean, and rstd. The gradient reads x, w, those two, and dy.
     */
    const gm_value y = node->output_first, *in = node->inputs;
    struct gm_norm_args args = {.end.y = value_arg(y),
                                .x = value_arg(in[0]),
                                .w = value_arg(in[1]),
                                .rstd = value_arg(back ? in[2 + layer] : y + 1 + layer),
                                .rows = {.number = gm_tensor_rows(&w->program->values[y])},
                                .n = gm_arg_u32(cols_of(w, y))};
    if (layer)
        args.mean = value_arg(back ? in[2] : y + 1);
    if (back)
        args.dy = value_arg(in[3 + layer]);
    else
        args.eps = gm_arg_f32(gm_attr_to_f32(node->attrs[0]));
    if (layer && !back)
        args.end.bias = value_arg(in[2]);
    step_replace(w, s, kernel, &args, sizeof args);
}

/* In an int8 program, switches an f32 matmul with a wide result and a short K to the kernel of
   tensor_thin.cu. */
static void thin_matmul_replace(struct work *w, uint32_t s)
{
    enum { TERMS_MAX = 128 };
    const struct gm_kernel_row *thin = gm_kernel_row(GM_KERNEL_tensor_thin);
    struct gm_step *step = &w->list.steps[s];
    const struct gm_node *node = &w->program->nodes[step->node];
    if (!is_int8(w) || !has_kernel(w, GM_KERNEL_tensor_thin) || node->op != GM_OP_MATMUL ||
        node->int8 || node->attrs[0] != 0 || step->rows != 1 ||
        step->kernel < GM_KERNEL_matmul_128_nn || step->kernel > GM_KERNEL_matmul_32_tt ||
        w->program->values[node->inputs[1]].dtype != GM_DTYPE_F32)
        return;
    const gm_value y = node->output_first;
    const uint64_t m = gm_tensor_rows(&w->program->values[y]), n = cols_of(w, y);
    const uint64_t k = cols_of(w, node->inputs[0]);
    if (k > TERMS_MAX || n < thin->cols)
        return;
    const struct gm_matmul_args args = {
        .end = {.y = value_arg(y),
                .bias = node->input_count == 3 ? value_arg(node->inputs[2]) : null_arg()},
        .a = value_arg(node->inputs[0]),
        .b = value_arg(node->inputs[1]),
        .m = gm_arg_u32(m),
        .n = gm_arg_u32(n),
        .k = gm_arg_u32(k),
        .flags = gm_arg_u32(node->attrs[1] == 0 ? GM_MATMUL_TURNED_RIGHT : 0)};
    step->count = gm_u64_divide_up(m, thin->rows) * gm_u64_divide_up(n, thin->cols);
    step_replace(w, s, GM_KERNEL_tensor_thin, &args, sizeof args);
}

/* Lets relu's gradient read relu's result instead of its input, since both are positive in the same
   places. An input that an elementwise step computes then need not be written. */
static void relu_input_replace(struct work *w, uint32_t s)
{
    const enum gm_kernel kernel = w->list.steps[s].kernel;
    struct gm_launch_arg *args = args_of(w, s);
    if (kernel != GM_KERNEL_relu_fours && kernel != GM_KERNEL_relu_grad_fours)
        return;
    struct value *x = &w->values[args[0].number];
    if (kernel == GM_KERNEL_relu_grad_fours && x->rectified != 0)
        args[0] = value_arg(x->rectified);
    if (kernel == GM_KERNEL_relu_fours && x->writes == 1 && w->steps[x->writer].chain.count > 0)
        x->rectified = (gm_value)args[1].number;
}

static void uses_count(struct work *w)
{
    for (gm_value v = 0; v < w->program->value_count; v++)
        w->values[v].reads = is_tapped(w, v);
    for (uint32_t s = 0; s < w->list.count; s++) {
        norm_kernel_replace(w, s);
        thin_matmul_replace(w, s);
        relu_input_replace(w, s);
        const struct gm_step *step = &w->list.steps[s];
        const struct gm_launch_arg *args = args_of(w, s);
        w->steps[s].chain = gm_cuda_elementwise_chain_of(w, s);
        for (uint32_t i = 0; i < step->arg_count; i++) {
            if (args[i].kind != GM_ARG_VALUE)
                continue;
            struct value *v = &w->values[args[i].number];
            if (!step->root && args[i].number >= w->program->nodes[step->node].output_first)
                v->writes++, v->writer = s;
            else
                v->reads++, v->last_node = step->node;
        }
    }
}

struct gm_epilogue *gm_cuda_epilogue_of(const struct work *w, uint64_t value, unsigned can)
{
    const struct value *v = &w->values[value];
    const struct gm_step *step = &w->list.steps[v->writer];
    if (v->writes != 1 || !in_arena(w, value) || !gm_kernel_can(step->kernel, can) ||
        is_convolution(w->program->nodes[step->node].op))
        return NULL;
    struct gm_epilogue *end = fields_of(w, v->writer);
    return end->y.kind == GM_ARG_VALUE && end->y.number == value ? end : NULL;
}

static bool is_written_by_matmul(const struct work *w, uint64_t value)
{
    return gm_kernel_row(w->list.steps[w->values[value].writer].kernel)->role == GM_ROLE_MATMUL;
}

/* If only elementwise steps write the value, returns how many (a concatenation has several), and
   otherwise 0. They are consecutive, and the last is the value's `writer`. */
static uint32_t chain_writer_count(const struct work *w, uint64_t value)
{
    const struct value *v = &w->values[value];
    for (uint32_t i = 0; i < v->writes; i++) {
        const struct chain *c = &w->steps[v->writer - i].chain;
        if (c->count == 0 || c->y != value)
            return 0;
    }
    return v->writes;
}

/* ---- fusing additions into the kernel before them ---- */

/* Tries to make the step that writes `term` write y = term + addend instead. Returns whether it
   did. */
static bool addition_try_fuse(struct work *w, gm_value term, gm_value addend, gm_value y)
{
    const struct value *t = &w->values[term], *a = &w->values[addend];
    struct gm_epilogue *end = gm_cuda_epilogue_of(w, term, GM_CAN_ADD);
    if (end == NULL || t->reads != 1 || !gm_arg_is_null(end->addend) ||
        (a->writes > 0 && a->writer >= t->writer))
        return false;
    end->addend = value_arg(addend);
    end->y = value_arg(y);
    w->values[y].writer = t->writer;
    return true;
}

/* Fuses additions into the kernels that compute their operands. A tap is notified after an
   operation's last step, so a tapped addition is removed only if its hashing step remains. */
static void additions_fuse(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count; s++) {
        const struct chain *c = &w->steps[s].chain;
        const bool has_root = s + 1 < w->list.count && w->list.steps[s + 1].root;
        if (c->stages[0] != GM_TM_ADD || (is_tapped(w, c->y) && !has_root))
            continue;
        const gm_value other = (gm_value)c->with[0].number;
        w->steps[s].gone =
            addition_try_fuse(w, c->x, other, c->y) || addition_try_fuse(w, other, c->x, c->y);
    }
}

/* ---- fusing column sums ---- */

/* Lets elementwise kernels compute the column sums of their result, for each segment of rows. The
   step after the removed one adds up these partial sums, which are its first argument. */
static void column_sums_fuse(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count && has_kernel(w, GM_KERNEL_tensor_map_sums); s++) {
        if (w->list.steps[s].kernel != GM_KERNEL_sum_rows_columns)
            continue;
        const uint64_t x = args_of(w, s)[0].number;
        const uint32_t count = chain_writer_count(w, x);
        if (count == 0)
            continue;
        for (uint32_t i = 0; i < count; i++)
            w->steps[w->values[x].writer - i].sums = true;
        w->values[x].reads--;
        w->steps[s].gone = true;
        args_of(w, s + 1)[0] = value_form_arg(w, GM_CUDA_FORM_SUMS, x);
    }
}

/* ---- sharing bf16 and int8 copies of matmul operands ---- */

/* Whether step s converts a whole arena value to a matmul operand, without transposing it. */
static bool is_plain_copy(const struct work *w, uint32_t s)
{
    const struct gm_step *step = &w->list.steps[s];
    const struct gm_launch_arg *args = args_of(w, s);
    const enum gm_op op = w->program->nodes[step->node].op;
    /* Weights are excluded, since they are program inputs and so not in the arena. */
    if (step->kernel == GM_KERNEL_int8_codes_tile)
        return !is_convolution(op) && in_arena(w, args[OPERAND_X].number) &&
               args[CODES_TURNED].number == 0 &&
               args[OPERAND_ROWS].number ==
                   gm_tensor_rows(&w->program->values[args[OPERAND_X].number]);
    if (step->kernel != GM_KERNEL_tensor_operand || args[OPERAND_X].kind != GM_ARG_VALUE ||
        (op != GM_OP_MATMUL && op != GM_OP_ATTENTION && op != GM_OP_ATTENTION_GRAD))
        return false;
    const uint64_t x = args[OPERAND_X].number, cols = cols_of(w, x);
    return in_arena(w, x) && args[OPERAND_TERMS].number == cols &&
           args[OPERAND_RUN].number == cols && args[OPERAND_COUNT].number == cols;
}

/* Makes an operation's steps [first, end) use the value `copy` instead of the scratch memory that
   step s wrote, and closes the gap in their scratch memory. */
static void scratch_replace_by_copy(struct work *w, uint32_t first, uint32_t end, uint32_t s,
                                    uint64_t copy)
{
    const uint64_t at = args_of(w, s)[OPERAND_Y].number, align = GM_PLAN_ALIGN_BYTES;
    const uint64_t size_bytes =
        (gm_cuda_fused_size_bytes(w->program, copy) + align - 1) / align * align;
    for (uint32_t t = first; t < end; t++) {
        struct gm_launch_arg *args = args_of(w, t);
        w->list.steps[t].scratch_bytes -= size_bytes;
        for (uint32_t i = 0; i < w->list.steps[t].arg_count; i++) {
            if (args[i].kind == GM_ARG_SCRATCH && args[i].number == at)
                args[i] = value_arg(copy);
            else if (args[i].kind == GM_ARG_SCRATCH && args[i].number > at)
                args[i].number -= size_bytes;
        }
    }
}

/* Tries to make the step that writes x also write its int8 copy, and returns whether it did. That
   requires one warp to hold whole rows, or whole quantization blocks of them. */
static bool int8_copy_try_fuse(struct work *w, uint64_t x)
{
    const uint32_t writer = w->values[x].writer;
    struct gm_epilogue *end = gm_cuda_epilogue_of(w, x, GM_CAN_PAD);
    struct gm_step *step = &w->list.steps[writer];
    if (end == NULL)
        return w->steps[writer].copies = chain_writer_count(w, x) == 1 && !w->steps[writer].sums &&
                                         cols_of(w, x) % GM_INT8_BLOCK == 0 &&
                                         has_kernel(w, GM_KERNEL_tensor_map_codes);
    const enum gm_kernel kernel = step->kernel == GM_KERNEL_tensor_norm
                                      ? GM_KERNEL_tensor_norm_codes
                                      : GM_KERNEL_tensor_norm_grad_codes;
    if (!has_kernel(w, kernel))
        return false;
    end->copy = value_form_arg(w, GM_CUDA_FORM_COPY, x);
    step->kernel = kernel;
    return true;
}

/* Tries to make the steps that write x also write its bf16 copy. Returns whether they do. */
static bool bf16_copy_try_fuse(struct work *w, uint64_t x)
{
    const uint32_t writer = w->values[x].writer, count = chain_writer_count(w, x);
    struct gm_epilogue *end =
        gm_cuda_epilogue_of(w, x, GM_CAN_COPY | (needs_no_padding(cols_of(w, x)) ? 0 : GM_CAN_PAD));
    for (uint32_t i = 0; i < count; i++)
        w->steps[writer - i].copies = true;
    if (end == NULL || (is_written_by_matmul(w, x) && w->list.steps[writer].rows != 1))
        return count > 0;
    end->copy = value_form_arg(w, GM_CUDA_FORM_COPY, x);
    return true;
}

static void operand_copy_share(struct work *w, uint32_t first, uint32_t end, uint32_t s)
{
    const uint64_t x = args_of(w, s)[OPERAND_X].number;
    const uint32_t node = w->list.steps[s].node;
    struct value *v = &w->values[x];
    const bool near =
        w->far || node - (v->copied ? v->copy_node : w->list.steps[v->writer].node) <= NEAR_NODES;
    if (v->copied && !near)
        return;
    scratch_replace_by_copy(w, first, end, s, value_form_arg(w, GM_CUDA_FORM_COPY, x).number);
    w->steps[s].gone =
        v->copied || (near && (is_int8(w) ? int8_copy_try_fuse : bf16_copy_try_fuse)(w, x));
    v->reads -= w->steps[s].gone;
    v->copied = true;
    v->copy_node = node;
}

/* Lets operations share the copies of their operands. A sliced matmul
   (backends/common/lower/lower_slices.h) is skipped, because it reuses its scratch memory for each
   slice. */
static void operand_copies_share(struct work *w)
{
    const struct gm_step *steps = w->list.steps;
    for (uint32_t first = 0, end = 0; first<w->list.count; first = end> first ? end : first + 1) {
        bool sliced = false;
        for (end = first;
             end < w->list.count && steps[end].node == steps[first].node && !steps[end].root; end++)
            sliced = sliced || steps[end].kernel == GM_KERNEL_copy_cols;
        for (uint32_t s = first; s < end && !sliced; s++) {
            if (is_plain_copy(w, s))
                operand_copy_share(w, first, end, s);
        }
    }
}

/* ---- building the fused list of steps ---- */

/* Stops writing the f32 form of a value whose readers all use its copy. A matmul with several
   segments of K must still write it, if it keeps its running totals there. */
static void unread_f32_drop(struct work *w, gm_value value)
{
    const struct value *v = &w->values[value];
    struct gm_epilogue *end =
        v->copied && v->reads == 0 ? gm_cuda_epilogue_of(w, value, GM_CAN_COPY) : NULL;
    if (end != NULL && (!is_written_by_matmul(w, value) ||
                        gm_kernel_can(w->list.steps[v->writer].kernel, GM_CAN_TOTAL) ||
                        ((struct gm_matmul_args *)end)->k.number <= GM_DOT_SEGMENT))
        end->y = null_arg();
}

static void steps_compact(struct work *w)
{
    uint32_t count = 0;
    w->list.scratch_bytes = 0;
    for (uint32_t s = 0; s < w->list.count; s++) {
        if (w->steps[s].gone)
            continue;
        if (w->list.scratch_bytes < w->list.steps[s].scratch_bytes)
            w->list.scratch_bytes = w->list.steps[s].scratch_bytes;
        w->list.steps[count++] = w->list.steps[s];
    }
    w->list.count = count;
}

static void passes_run(struct work *w)
{
    uses_count(w);
    gm_cuda_matmul_hashing_mark(w);
    additions_fuse(w);
    column_sums_fuse(w);
    operand_copies_share(w);
    gm_cuda_matmul_hashing_apply(w);
    gm_cuda_chain_hashing_mark(w);
    gm_cuda_chains_fuse(w);
    for (gm_value v = 0; v < w->program->value_count; v++)
        unread_f32_drop(w, v);
}

/* Fuses a copy of the steps. If the result fits the memory allowed, it replaces `steps`, and `w` is
   left with the old arrays. */
static enum gm_status fusion_try(struct work *w, struct gm_steps *steps, struct gm_cuda_fused *out)
{
    if (w->list.steps == NULL || w->list.args == NULL || w->steps == NULL || w->values == NULL)
        return GM_NO_MEMORY;
    memcpy(w->list.steps, steps->steps, steps->count * sizeof *steps->steps);
    memcpy(w->list.args, steps->args, steps->arg_total * sizeof *steps->args);
    passes_run(w);
    if (!w->tapped)
        GM_TRY(gm_cuda_roots_defer(w, out));
    steps_compact(w);
    GM_TRY(gm_cuda_fused_offsets_assign(w, out));
    if (out->arena_bytes + w->list.scratch_bytes + out->late_bytes >
        steps->plan->arena_bytes + steps->scratch_bytes + GM_CUDA_FUSE_SLACK_BYTES +
            steps->plan->spare_bytes) {
        gm_cuda_fused_fini(out);
        return GM_OK;
    }
    const struct gm_steps old = *steps;
    *steps = w->list;
    w->list = old;
    return GM_OK;
}

static enum gm_status steps_fuse(struct gm_steps *steps, const struct gm_tuning *tuning,
                                 bool tapped, bool far, struct gm_cuda_fused *out)
{
    const size_t most = steps->count + (size_t)steps->plan->record_count;
    struct work w = {
        .list = *steps, .program = steps->program, .tuning = tuning, .tapped = tapped, .far = far};
    w.list.steps = gm_mem_new(most, sizeof *w.list.steps);
    w.list.args =
        gm_mem_new(steps->arg_total + (size_t)ARGS_MAX * steps->count, sizeof *w.list.args);
    w.steps = gm_mem_new(most, sizeof *w.steps);
    w.values = gm_mem_new(steps->program->value_count, sizeof *w.values);
    const enum gm_status status = fusion_try(&w, steps, out);
    gm_mem_free(w.list.steps);
    gm_mem_free(w.list.args);
    gm_mem_free(w.steps);
    gm_mem_free(w.values);
    return status;
}

/* Other matmuls than those on tensor cores are fused too, if the device has passed the start-up
   test of the fused kernels. That test's reference has `int8` off, and so stays unfused. A program
   without any product, such as an update, gains more from batches. */
static bool is_fusable(const struct gm_steps *steps, const struct gm_tuning *tuning)
{
    bool found = false;
    for (const struct gm_step *step = steps->steps; step < steps->steps + steps->count; step++)
        found =
            found || step->kernel == GM_KERNEL_tensor_operand ||
            (tuning->int8 == GM_INT8_MMA && gm_op_multiplies(steps->program->nodes[step->node].op));
    return found && steps->transfer_count == 0 && steps->plan->trace != GM_TRACE_KEPT;
}

/* Tries up to four fusions, each needing less memory than the one before. The last two fuse as for
   a tapped run, which is valid for any run. */
enum gm_status gm_cuda_fuse(struct gm_steps *steps, const struct gm_tuning *tuning, bool tapped,
                            struct gm_cuda_fused *out, struct gm_error *err)
{
    *out = (struct gm_cuda_fused){0};
    if (!is_fusable(steps, tuning))
        return gm_cuda_turns_make(steps, &out->turns, err);
    for (int attempt = tapped || steps->plan->record_count == 0 ? 2 : 0;
         attempt < 4 && out->offsets == NULL; attempt++) {
        if (steps_fuse(steps, tuning, attempt >= 2, attempt % 2 == 0, out) != GM_OK)
            return gm_error_set(err, GM_NO_MEMORY,
                                "cuda: no memory to fuse the launches of a program");
    }
    return GM_OK;
}
