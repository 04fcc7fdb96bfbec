#include "traffic.h"

#include <stdlib.h>
#include <string.h>

#include "backends/common/exec.h"
#include "backends/common/lower/lower_gpu.h"
#include "backends/common/lower/lower_int8.h"
#include "backends/cuda/device.h"
#include "backends/cuda/fuse/fuse.h"
#include "backends/cuda/launch.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"
#include "foundations/tensors/profile.h"
#include "kernels/num/dot.h"
#include "kernels/num/int8.h"

enum { HASH_BYTES = 32 }; /* the size of the hash of one 16 x 16 chunk */

struct launch {
    const struct gm_program *program;
    const struct gm_node *node;
    const struct gm_step *step;
    const struct gm_launch_arg *args;
};

static uint64_t value_bytes(const struct launch *l, struct gm_launch_arg arg)
{
    return arg.kind == GM_ARG_VALUE ? gm_cuda_fused_size_bytes(l->program, arg.number) : 0;
}

static uint64_t argument_bytes(const struct launch *l, uint32_t arg)
{
    return value_bytes(l, l->args[arg]);
}

static const struct gm_matmul_args *matmul_of(const struct launch *l)
{
    return (const struct gm_matmul_args *)l->args;
}

/* Returns the traffic of a kernel that reads or writes each tensor among its arguments from `first`
   on exactly once. Such kernels' scratch memory is negligible. */
static uint64_t tensors_bytes(const struct launch *l, uint32_t first)
{
    uint64_t bytes = 0;
    for (uint32_t i = first; i < l->step->arg_count; i++) {
        bool again = false;
        for (uint32_t j = first; j < i; j++)
            again = again ||
                    (l->args[j].kind == GM_ARG_VALUE && l->args[j].number == l->args[i].number);
        bytes += again ? 0 : argument_bytes(l, i);
    }
    return bytes;
}

static uint64_t operand_bytes(uint64_t rows, uint64_t cols)
{
    return 4 * rows * gm_lower_gpu_words(cols);
}

struct product {
    uint64_t m, n, terms, matrices, flags, segments;
};

static struct product product_of(const struct launch *l)
{
    const struct gm_matmul_args *x = matmul_of(l);
    const uint64_t segments = x->segments.number;
    uint64_t terms = x->k.number;
    if (segments > 0)
        terms = gm_u64_min(terms - x->first.number * GM_DOT_SEGMENT, segments * GM_DOT_SEGMENT);
    return (struct product){x->m.number,     x->n.number, terms, segments > 0 ? 1 : l->step->rows,
                            x->flags.number, segments};
}

/* Returns the bytes that a matmul's epilogue reads and writes, apart from the result. */
static uint64_t epilogue_bytes(const struct launch *l, uint64_t m, uint64_t n)
{
    const struct gm_epilogue *end = &matmul_of(l)->end;
    const uint64_t chunks = gm_arg_is_null(end->hashes) ? 0 : (m + 15) / 16 * ((n + 15) / 16);
    return value_bytes(l, end->addend) + value_bytes(l, end->copy) + HASH_BYTES * chunks;
}

static uint64_t tensor_matmul_bytes(const struct launch *l)
{
    const struct product p = product_of(l);
    const uint64_t m = p.m, n = p.n, terms = p.terms, flags = p.flags;
    const bool totals_in_y =
        p.segments == 0 && terms > GM_DOT_SEGMENT && !gm_kernel_can(l->step->kernel, GM_CAN_TOTAL);
    const uint64_t a =
        flags & GM_MATMUL_TURNED_LEFT ? operand_bytes(terms, m) : operand_bytes(m, terms);
    const uint64_t b =
        flags & GM_MATMUL_TURNED_RIGHT ? operand_bytes(terms, n) : operand_bytes(n, terms);
    const bool has_y = !gm_arg_is_null(matmul_of(l)->end.y);
    return p.matrices * (a + b) + 4 * l->step->rows * m * n * (has_y + totals_in_y) +
           epilogue_bytes(l, m, n);
}

/* Returns the size of the table by which a convolution's windows find their blocks of codes. */
static uint64_t int8_table_bytes(uint64_t rows, uint64_t terms)
{
    return 8 * rows * terms / GM_INT8_BLOCK;
}

static uint64_t int8_terms(const struct launch *l)
{
    return gm_u64_divide_up(matmul_of(l)->k.number, GM_INT8_BLOCK) * GM_INT8_BLOCK;
}

/* Returns the traffic of one int8 matmul launch, which covers a slice of the columns. If K is
   split, each row of the grid writes a result, and a later launch reads them all. */
static uint64_t int8_matmul_bytes(const struct launch *l)
{
    const struct gm_tensor_desc *image = &l->program->values[l->node->inputs[0]];
    const uint64_t m = matmul_of(l)->m.number, n = matmul_of(l)->columns.number;
    const uint64_t terms = int8_terms(l), flags = matmul_of(l)->flags.number;
    const uint64_t left =
        flags & GM_INT8_INDIRECT
            ? 4 * gm_lower_int8_operand_words(gm_tensor_rows(image), gm_tensor_cols(image)) +
                  int8_table_bytes(m, terms)
            : 4 * gm_lower_int8_operand_words(m, terms);
    const uint64_t results = flags & GM_INT8_SPLIT ? 2 * l->step->rows : 1;
    return left + 4 * (gm_lower_int8_operand_words(n, terms) + results * m * n) +
           epilogue_bytes(l, m, n);
}

static uint64_t int8_quantize_bytes(const struct launch *l)
{
    const uint64_t lines = l->args[2].number, terms = l->args[3].number;
    return argument_bytes(l, 0) * lines /
               (gm_tensor_count(&l->program->values[l->args[0].number]) / terms) +
           4 * gm_lower_int8_operand_words(lines, terms);
}

/* Returns the traffic of a kernel that prepares an operand of a convolution. Each slice is taken to
   read all of its input. */
static uint64_t int8_window_bytes(const struct launch *l)
{
    enum { LINES = 17, TERMS };
    const struct gm_step *step = l->step;
    const uint64_t channels = gm_tensor_cols(&l->program->values[l->node->inputs[0]]);
    if (step->kernel == GM_KERNEL_int8_window_table)
        return int8_table_bytes(step->count * step->rows,
                                gm_u64_divide_up(channels, GM_INT8_BLOCK) * GM_INT8_BLOCK);
    return argument_bytes(l, 0) +
           4 * (step->kernel == GM_KERNEL_int8_window_weights
                    ? gm_lower_int8_operand_words(step->count, step->rows * GM_INT8_BLOCK)
                    : gm_lower_int8_operand_words(l->args[LINES].number, l->args[TERMS].number));
}

/* ---- matmuls in f32 ---- */

/* Returns the tile size of an f32 matmul kernel, or 0 for any other kernel. */
static uint64_t f32_tile_side(enum gm_kernel kernel)
{
    static const char PREFIX[] = "gm_k_matmul_";
    const char *name = gm_kernel_name(kernel);
    return strncmp(name, PREFIX, strlen(PREFIX)) == 0 ? strtoull(name + strlen(PREFIX), NULL, 10)
                                                      : 0;
}

static struct product f32_product_of(const struct launch *l)
{
    const struct gm_launch_arg *shape = l->args + l->step->arg_count - 6;
    const uint64_t segments = shape[4].number;
    uint64_t terms = shape[2].number;
    if (segments > 0)
        terms = gm_u64_min(terms - shape[5].number * GM_DOT_SEGMENT, segments * GM_DOT_SEGMENT);
    return (struct product){
        shape[0].number, shape[1].number, terms, segments > 0 ? 1 : l->step->rows, 0, segments};
}

static uint64_t f32_matmul_bytes(const struct launch *l)
{
    const struct product p = f32_product_of(l);
    const bool totals_in_y = p.segments == 0 && p.terms > GM_DOT_SEGMENT;
    return 4 * (p.matrices * (p.m + p.n) * p.terms + l->step->rows * p.m * p.n * (1 + totals_in_y));
}

/* ---- any launch ---- */

/* Returns an attention kernel's traffic, given its bytes per element of q, per element of k, and
   per query and head. The gradients of k and v count under q, since they are written for each query
   head. */
static uint64_t attention_bytes(const struct launch *l, uint64_t per_q, uint64_t per_k,
                                uint64_t per_row)
{
    const struct gm_tensor_desc *q = &l->program->values[l->node->inputs[0]];
    return per_q * gm_tensor_count(q) +
           per_k * gm_tensor_count(&l->program->values[l->node->inputs[1]]) +
           per_row * gm_tensor_rows(q) * l->node->attrs[0];
}

/* Returns the traffic of attention over a KV cache, in the worst case: every token sees the most
   keys that the program allows, and shares none with another token. */
static uint64_t cached_attention_bytes(const struct launch *l)
{
    const bool reads_cache = l->step->kernel != GM_KERNEL_cached_weights_lanes;
    const struct gm_tensor_desc *q = &l->program->values[l->node->inputs[0]];
    const uint64_t keys = gm_tensor_rows(q) * l->node->attrs[GM_CACHED_KEYS];
    const uint64_t half_row_bytes = 2 * gm_tensor_cols(&l->program->values[l->node->inputs[1]]);
    return keys * l->node->attrs[GM_CACHED_HEADS] * (reads_cache ? 4 : 8) +
           (reads_cache ? keys * half_row_bytes + gm_tensor_size_bytes(q) : 0);
}

/* Returns how many terms the results of a convolution with the channels last have. Of a strided
   gradient of x, that is the sum over its phases. */
static uint64_t window_terms(const struct launch *l)
{
    const struct gm_tensor_desc *values = l->program->values, *right = &values[l->node->inputs[1]];
    const struct gm_window s =
        gm_node_window(l->node, &values[l->node->inputs[0]], right, &values[l->node->output_first]);
    if (l->node->op == GM_OP_CONV_GRAD_W)
        return gm_tensor_rows(right);
    return (uint64_t)s.kh * s.kw * (l->node->op == GM_OP_CONV ? s.c : s.o) / s.groups;
}

/* A weight's gradient writes a chain for each segment, and a later launch reads them all. The other
   passes keep the total of their segments in the result, which they therefore read too. */
static uint64_t window_bytes(const struct launch *l)
{
    const uint64_t segments = gm_lower_segments(window_terms(l));
    const uint64_t result = gm_tensor_size_bytes(&l->program->values[l->node->output_first]);
    if (l->step->kernel == GM_KERNEL_total_segments)
        return (segments + 1) * result;
    if (l->step->kernel == GM_KERNEL_permute_tiles)
        return 2 * argument_bytes(l, 0);
    const bool splits = l->node->op == GM_OP_CONV_GRAD_W;
    const uint64_t turned = gm_tensor_size_bytes(&l->program->values[l->node->inputs[1]]);
    return tensors_bytes(l, 0) + (l->args[1].kind == GM_ARG_SCRATCH ? turned : 0) +
           (segments == 1 ? 0
            : splits      ? segments * result
                          : result);
}

/* A partial tile of 128 x 64 costs as much as a whole one, and so does a partial step of terms. */
static uint64_t window_flops(const struct launch *l, uint64_t step_terms)
{
    enum { GROUPS = 18 };
    return 2 * l->step->count * l->args[GROUPS].number * 128 * 64 *
           gm_u64_divide_up(window_terms(l), step_terms) * step_terms;
}

/* Returns the FLOPs of a launch of a convolution with the channels first. It may have only some
   segments of the terms. */
static uint64_t conv2d_flops(const struct launch *l)
{
    const struct gm_launch_arg *segments = l->args + l->step->arg_count - 2;
    const uint64_t all = gm_node_flops(l->program, l->node);
    const uint64_t terms = all / 2 / gm_tensor_count(&l->program->values[l->node->output_first]);
    const uint64_t own = gm_u64_saturating_sub(terms, segments[1].number * GM_DOT_SEGMENT);
    return segments->number == 0
               ? all
               : all / gm_u64_max(terms, 1) * gm_u64_min(own, segments->number * GM_DOT_SEGMENT);
}

/* Returns what a fused elementwise kernel reads of its input, if it has one. Argument `rows` and
   the next one give the size. */
static uint64_t chain_input_bytes(const struct launch *l, uint32_t rows)
{
    return l->args->kind == GM_ARG_VALUE ? 4 * l->args[rows].number * l->args[rows + 1].number : 0;
}

static uint64_t role_or_other_bytes(const struct launch *l)
{
    const struct gm_matmul_args *x = matmul_of(l);
    switch (gm_kernel_row(l->step->kernel)->role) {
    case GM_ROLE_MATMUL:
        return tensor_matmul_bytes(l);
    case GM_ROLE_INT8_MATMUL:
        return int8_matmul_bytes(l);
    case GM_ROLE_THIN_MATMUL:
        return value_bytes(l, x->a) + value_bytes(l, x->b) + value_bytes(l, x->end.y) +
               epilogue_bytes(l, x->m.number, x->n.number);
    case GM_ROLE_ATTENTION:
        return attention_bytes(l, 2, 4, 8) + value_bytes(l, x->end.y) + value_bytes(l, x->end.copy);
    case GM_ROLE_GRAD_Q:
        return attention_bytes(l, 8, 4, 12);
    case GM_ROLE_GRAD_KV:
        return attention_bytes(l, 12, 4, 12);
    default:
        break;
    }
    switch (l->step->kernel) {
    case GM_KERNEL_attention_tile_heads:
        return attention_bytes(l, 4, 4, 0);
    case GM_KERNEL_attention_tile_grad_kv_64:
    case GM_KERNEL_attention_tile_grad_kv_128:
        return attention_bytes(l, 16, 8, 12);
    default:
        return f32_tile_side(l->step->kernel) != 0 ? f32_matmul_bytes(l) : tensors_bytes(l, 0);
    }
}

static uint64_t launch_traffic_bytes(const struct launch *l)
{
    const struct gm_launch_arg *a = l->args;
    const uint64_t items = l->step->count * l->step->rows;
    switch (l->step->kernel) {
    case GM_KERNEL_tensor_operand:
        return l->step->rows *
               (4 * a[2].number * a[6].number + operand_bytes(a[2].number, a[6].number));
    case GM_KERNEL_tensor_windows: /* Each part is taken to read the whole image. */
        return argument_bytes(l, 0) + operand_bytes(a[17].number, a[19].number);
    case GM_KERNEL_tensor_weights:
        return argument_bytes(l, 0) + operand_bytes(a[2].number, a[3].number);
    case GM_KERNEL_tensor_weights_turned:
        return argument_bytes(l, 0) + operand_bytes(a[3].number, a[2].number);
    case GM_KERNEL_tensor_map: /* These kernels may read and write only some of the columns. */
    case GM_KERNEL_tensor_map_codes:
    case GM_KERNEL_tensor_map_sums:
        return chain_input_bytes(l, 7) + tensors_bytes(l, 1) * a[8].number / a[11].number;
    case GM_KERNEL_tensor_map_hashes:
    case GM_KERNEL_tensor_map_hashes_codes:
        return chain_input_bytes(l, 12) + tensors_bytes(l, 1) + HASH_BYTES * l->step->count;
    case GM_KERNEL_hash_chunks_tree:
        return l->step->rows * (argument_bytes(l, 0) + HASH_BYTES * l->step->count);
    case GM_KERNEL_hash_parents_tree:
        return l->step->rows * HASH_BYTES * (a[3].number + l->step->count);
    case GM_KERNEL_int8_codes_tile:
        return int8_quantize_bytes(l);
    case GM_KERNEL_int8_window_table:
    case GM_KERNEL_int8_window_weights:
    case GM_KERNEL_int8_window_codes_tile:
        return int8_window_bytes(l);
    case GM_KERNEL_tensor_chunks_tree:
        return HASH_BYTES * a[3].number;
    case GM_KERNEL_matmul_totals:
        return 4 * a[3].number * (a[5].number + 2 - a[6].number % 2);
    case GM_KERNEL_widen:
        return 4 * items +
               items * argument_bytes(l, 0) / gm_tensor_count(&l->program->values[a[0].number]);
    case GM_KERNEL_cache_write:
    case GM_KERNEL_copy_cols:
    case GM_KERNEL_copy_words:
    case GM_KERNEL_embedding:
    case GM_KERNEL_embedding_halves:
        return 8 * items;
    default:
        return role_or_other_bytes(l);
    }
}

static uint64_t hashed_bytes_of(const struct launch *l)
{
    const struct gm_launch_arg *a = l->args;
    switch (l->step->kernel) {
    case GM_KERNEL_hash_chunks_tree:
        return l->step->rows * a[4].number;
    case GM_KERNEL_tensor_map_hashes:
    case GM_KERNEL_tensor_map_hashes_codes:
        return 4 * a[12].number * a[13].number;
    default:
        return gm_kernel_can(l->step->kernel, GM_CAN_HASH) &&
                       !gm_arg_is_null(matmul_of(l)->end.hashes)
                   ? 4 * matmul_of(l)->m.number * matmul_of(l)->n.number
                   : 0;
    }
}

/* Returns the FLOPs of `products` matmuls of the size of Q . K^T. Under a causal mask, a warp skips
   the tiles of 64 keys that are entirely masked. */
static uint64_t attention_flops(const struct launch *l, uint64_t products)
{
    const struct gm_tensor_desc *q = &l->program->values[l->node->inputs[0]];
    const uint64_t keys = l->node->attrs[2] != 0 ? (q->dims[1] + 64) / 2 : q->dims[1];
    return products * 2 * gm_tensor_count(q) * keys;
}

static uint64_t flops_of(const struct launch *l)
{
    const struct gm_kernel_row *row = gm_kernel_row(l->step->kernel);
    if (row->products != 0)
        return attention_flops(l, row->products);
    if (row->role == GM_ROLE_INT8_MATMUL)
        return 2 * matmul_of(l)->m.number * matmul_of(l)->columns.number * int8_terms(l);
    if (row->role == GM_ROLE_MATMUL || row->role == GM_ROLE_THIN_MATMUL) {
        const struct product p = product_of(l);
        return 2 * p.matrices * p.m * p.n * p.terms;
    }
    switch (l->step->kernel) {
    case GM_KERNEL_conv_64:
        return conv2d_flops(l);
    case GM_KERNEL_window_tiles:
        return window_flops(l, 16);
    case GM_KERNEL_tensor_window_tiles:
        return window_flops(l, 32);
    case GM_KERNEL_window_depthwise:
    case GM_KERNEL_conv:
    case GM_KERNEL_conv_grad_x:
    case GM_KERNEL_conv_grad_w:
    case GM_KERNEL_tensor_experts:
        return gm_node_flops(l->program, l->node);
    case GM_KERNEL_attention_tile_max:
        return attention_flops(l, 1);
    case GM_KERNEL_attention_tile_64:
    case GM_KERNEL_attention_tile_128:
        return attention_flops(l, 2);
    case GM_KERNEL_attention_tile_grad_q_64:
    case GM_KERNEL_attention_tile_grad_q_128:
        return attention_flops(l, 3);
    case GM_KERNEL_attention_tile_grad_kv_64:
    case GM_KERNEL_attention_tile_grad_kv_128:
        return attention_flops(l, 4);
    default: {
        /* Partial tiles cost as much as whole ones. */
        const uint64_t side = f32_tile_side(l->step->kernel);
        if (side == 0)
            return 0;
        const struct product p = f32_product_of(l);
        return 2 * p.matrices * l->step->count * side * side * p.terms;
    }
    }
}

static void launch_add(struct traffic *traffic, const struct launch *l, uint64_t launches,
                       const struct traffic_options *options)
{
    const enum gm_op op = l->node->op;
    const bool convolves = gm_op_convolves(op) && !l->step->root && !l->node->int8;
    const uint64_t bytes = op == GM_OP_ATTENTION_CACHED ? cached_attention_bytes(l)
                           : convolves                  ? window_bytes(l)
                                                        : launch_traffic_bytes(l);
    const struct traffic_launch one = {l->step, bytes, hashed_bytes_of(l), flops_of(l), launches};
    traffic->launches += launches;
    traffic->bytes += one.bytes;
    if (options->each != NULL)
        options->each(&one);
}

struct traffic traffic_of(const struct gm_plan *plan, const struct gm_tuning *tuning,
                          const struct traffic_options *options)
{
    struct gm_steps steps;
    struct gm_cuda_fused fused;
    if (gm_steps_init(&steps, plan, tuning, NULL) != GM_OK ||
        gm_cuda_fuse(&steps, tuning, options->tapped, &fused, NULL) != GM_OK)
        abort();
    struct traffic traffic = {.fused = fused.offsets != NULL,
                              .memory_bytes =
                                  steps.scratch_bytes + fused.late_bytes +
                                  (fused.offsets != NULL ? fused.arena_bytes : plan->arena_bytes)};
    for (uint32_t i = 0; i < steps.count; i++) {
        const struct gm_step *step = &steps.steps[fused.turns != NULL ? fused.turns[i].step : i];
        const bool joins = fused.turns != NULL && fused.turns[i].joins;
        const struct gm_cuda_launch launch = gm_cuda_launch_of(tuning, step, NULL);
        launch_add(&traffic,
                   &(struct launch){plan->program, &plan->program->nodes[step->node], step,
                                    &steps.args[step->arg_first]},
                   joins ? 0 : gm_cuda_launch_count(&launch), options);
    }
    /* Further batches scan the f32 outputs for NaN. */
    for (uint32_t j = 0, members = 0; j < plan->task->output_count; j++) {
        const struct gm_tensor_desc *desc = &plan->task->values[plan->task->outputs[j].value];
        if (desc->dtype != GM_DTYPE_F32)
            continue;
        members = gm_cuda_batch_has_room(members, 4) ? members + 1 : 1;
        traffic.launches += members == 1;
        traffic.bytes += gm_tensor_size_bytes(desc);
    }
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    return traffic;
}

/* ---- a GPU that exists only as a description ---- */

struct gm_tuning traffic_tuning(enum gm_profile profile)
{
    const bool hopper = profile == GM_PROFILE_TENSOR25;
    return (struct gm_tuning){.kind = GM_TUNING_GPU,
                              .compute_units = hopper ? 132 : 128,
                              .tensor = gm_profile_tc(profile),
                              .architecture = hopper ? 90 : 89,
                              .int8 = GM_INT8_MMA};
}

static void card_info(const struct gm_device *device, struct gm_device_info *out)
{
    (void)device;
    *out = (struct gm_device_info){0};
}

static uint64_t card_overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                    enum gm_profile profile)
{
    const struct gm_tuning tuning = traffic_tuning(profile);
    uint64_t bytes = plan->arena_bytes;
    (void)device;
    for (int tapped = 0; tapped < 2; tapped++)
        bytes = gm_u64_max(
            bytes,
            traffic_of(plan, &tuning, &(struct traffic_options){.tapped = tapped}).memory_bytes);
    return bytes - plan->arena_bytes;
}

struct gm_plan *traffic_plan(struct gm_program *program, enum gm_profile profile,
                             enum gm_trace trace, struct gm_plan_limits limits,
                             uint64_t *needed_bytes)
{
    static const struct gm_device_ops ops = {.info = card_info,
                                             .overhead_bytes = card_overhead_bytes,
                                             .unshared_bytes = gm_cuda_unshared_bytes};
    const struct gm_device card = {.ops = &ops, .native = profile, .int8 = GM_INT8_MMA};
    struct gm_plan *plan;
    struct gm_exec_memory memory;
    gm_program_profile_set(program, profile);
    if (gm_exec_plan_within(&card, program, profile, trace, limits, &plan, &memory, NULL) != GM_OK)
        abort();
    *needed_bytes = gm_exec_device_bytes(memory);
    return plan;
}
