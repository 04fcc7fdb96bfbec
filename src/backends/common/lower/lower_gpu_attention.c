/* Attention on GPUs: tiles of 64 queries by 64 keys, as kernels/groups/attention.h says, and 64 or
   128 dimensions of a head at a time. On tensor cores, kernels/tensor.def gives the tiles. */
#include "backends/common/lower/lower_gpu.h"

#include "foundations/base/mem.h"
#include "kernels/num/dot.h"
#include "kernels/num/sum.h"

enum {
    HEADS,
    KV_HEADS,
    CAUSAL,
    SCALE,
    TILE = 64,
    FIRSTS_WORDS = TILE + 2, /* of a struct gm_att_firsts */
    ROW_SETS = 8,            /* rows of one group of attention_tile_dots */
    ITEMS = 256,             /* elements of one group of attention_tile_heads */
    BLOCKS_MAX = 32,         /* of the Sum rule along T: one level above the first */
    COUNT_MAX = 1 << 30,
    TENSOR_EIGHT = 8, /* dimensions that are fetched together */
    TENSOR_WARPS = 8,
};

struct shape {
    uint64_t batch, t_count, heads, kv_heads, head_dim;
    uint64_t tiles;
};

/* The dimensions that a group makes, and how many groups make a head. */
struct chunks {
    bool narrow; /* 64 dimensions, else 128 */
    uint64_t count;
};

static struct shape shape_of(const struct gm_lowering *l)
{
    const struct gm_tensor_desc *q = l->inputs[0];
    struct shape s = {.batch = q->dims[0],
                      .t_count = q->dims[1],
                      .heads = l->node->attrs[HEADS],
                      .kv_heads = l->node->attrs[KV_HEADS]};
    s.head_dim = q->dims[2] / s.heads;
    s.tiles = (s.t_count + TILE - 1) / TILE;
    return s;
}

static struct chunks chunks_of(const struct gm_tuning *tuning, enum gm_tuning_attention kernel,
                               const struct shape *s)
{
    bool narrow = s->head_dim <= 64 || tuning->gpu.attention_dims[kernel] == 64;
    uint64_t dims = narrow ? 64 : 128;
    return (struct chunks){narrow, (s->head_dim + dims - 1) / dims};
}

/* Scores are one segment of the dot rule, the denominator at most two levels of the Sum rule; rows
   are moved by fours. */
static bool fits(const struct shape *s)
{
    return s->batch > 0 && s->t_count > 0 && s->head_dim > 0 && s->head_dim % 4 == 0 &&
           s->head_dim <= GM_DOT_SEGMENT && gm_lower_blocks(s->t_count) <= BLOCKS_MAX &&
           s->heads * s->head_dim <= COUNT_MAX && s->batch * s->tiles <= COUNT_MAX;
}

static void append_shape(struct gm_lowering *l, const struct shape *s)
{
    gm_lower_u32(l, (uint32_t)s->t_count);
    gm_lower_u32(l, (uint32_t)s->heads);
    gm_lower_u32(l, (uint32_t)s->kv_heads);
    gm_lower_u32(l, (uint32_t)s->head_dim);
    gm_lower_attr_u32(l, CAUSAL);
    gm_lower_attr_f32(l, SCALE);
}

/* The operand `first` by tiles; returns where that is. */
static uint64_t lower_firsts(struct gm_lowering *l, const struct shape *s)
{
    if (!gm_node_has_first(l->node))
        return 0;
    uint64_t firsts = gm_lower_scratch_new(l, s->batch * s->tiles * FIRSTS_WORDS);
    gm_lower_launch(l, GM_KERNEL_attention_tile_firsts, s->tiles, s->batch);
    gm_lower_in(l, l->node->input_count - 1);
    gm_lower_scratch(l, firsts);
    gm_lower_u32(l, (uint32_t)s->t_count);
    return firsts;
}

static void append_tile_shape(struct gm_lowering *l, const struct shape *s, uint64_t firsts)
{
    append_shape(l, s);
    gm_lower_u32(l, gm_node_has_first(l->node));
    gm_lower_scratch(l, firsts);
}

bool gm_lower_gpu_attention(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct shape s = shape_of(l);
    if (!fits(&s))
        return false;
    struct chunks chunks = chunks_of(tuning, GM_TUNING_ATTENTION, &s);
    uint64_t planes = s.batch * s.heads;
    uint64_t blocks = gm_lower_blocks(s.t_count);
    uint64_t part =
        gm_lower_scratch_new(l, blocks > 1 ? planes * chunks.count * s.t_count * blocks : 1);
    uint64_t firsts = lower_firsts(l, &s);

    gm_lower_launch(l, GM_KERNEL_attention_tile_max, s.tiles, planes);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 1);
    append_tile_shape(l, &s, firsts);

    gm_lower_launch(l, chunks.narrow ? GM_KERNEL_attention_tile_64 : GM_KERNEL_attention_tile_128,
                    s.tiles, planes * chunks.count);
    for (uint32_t i = 0; i < 3; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 1);
    gm_lower_out(l, 2);
    gm_lower_out(l, 0);
    gm_lower_scratch(l, part);
    append_tile_shape(l, &s, firsts);
    return true;
}

static void lower_dots(struct gm_lowering *l, const struct shape *s, uint64_t dots)
{
    uint64_t rows = s->batch * s->t_count * s->heads;
    gm_lower_launch(l, GM_KERNEL_attention_tile_dots, (rows + ROW_SETS - 1) / ROW_SETS, 1);
    gm_lower_in(l, 3);
    gm_lower_in(l, 6);
    gm_lower_scratch(l, dots);
    gm_lower_u64(l, rows);
    gm_lower_u32(l, (uint32_t)s->t_count);
    gm_lower_u32(l, (uint32_t)s->heads);
    gm_lower_u32(l, (uint32_t)s->head_dim);
}

/* Where dk and dv of every query head go: to the outputs, or to parts that are added up where heads
   share keys and values. */
struct heads {
    bool shared;
    uint64_t part[2];
};

static struct heads heads_new(struct gm_lowering *l, const struct shape *s)
{
    struct heads h = {.shared = s->heads != s->kv_heads};
    const uint64_t count = h.shared ? s->batch * s->heads * s->t_count * s->head_dim : 0;
    h.part[0] = gm_lower_scratch_new(l, count);
    h.part[1] = gm_lower_scratch_new(l, count);
    return h;
}

static struct gm_launch_arg heads_arg(const struct heads *h, uint32_t i)
{
    return h->shared ? gm_arg_scratch(h->part[i]) : gm_arg_output(1 + i);
}

static void lower_heads(struct gm_lowering *l, const struct shape *s, const struct heads *h)
{
    const uint64_t count = gm_tensor_count(&l->outputs[1]);
    for (uint32_t i = 0; h->shared && i < 2; i++) {
        gm_lower_launch(l, GM_KERNEL_attention_tile_heads, (count + ITEMS - 1) / ITEMS, 1);
        gm_lower_scratch(l, h->part[i]);
        gm_lower_out(l, 1 + i);
        gm_lower_u64(l, count);
        gm_lower_u32(l, (uint32_t)(s->heads / s->kv_heads));
        gm_lower_u32(l, (uint32_t)s->head_dim);
    }
}

static void lower_grad_q(struct gm_lowering *l, const struct shape *s, struct chunks chunks,
                         uint64_t dots, uint64_t firsts)
{
    gm_lower_launch(
        l, chunks.narrow ? GM_KERNEL_attention_tile_grad_q_64 : GM_KERNEL_attention_tile_grad_q_128,
        s->tiles, s->batch * s->heads * chunks.count);
    gm_lower_attention_grad_inputs(l, dots);
    gm_lower_out(l, 0);
    append_tile_shape(l, s, firsts);
}

static void lower_grad_kv(struct gm_lowering *l, const struct shape *s, struct chunks chunks,
                          uint64_t dots, uint64_t firsts)
{
    const struct heads heads = heads_new(l, s);
    gm_lower_launch(l,
                    chunks.narrow ? GM_KERNEL_attention_tile_grad_kv_64
                                  : GM_KERNEL_attention_tile_grad_kv_128,
                    s->tiles, s->batch * s->heads * chunks.count);
    const struct gm_launch_arg results[] = {heads_arg(&heads, 0), heads_arg(&heads, 1)};
    gm_lower_attention_grad_inputs(l, dots);
    gm_lower_fields(l, results, sizeof results);
    append_tile_shape(l, s, firsts);
    lower_heads(l, s, &heads);
}

bool gm_lower_gpu_attention_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct shape s = shape_of(l);
    if (!fits(&s))
        return false;
    uint64_t dots = gm_lower_scratch_new(l, s.batch * s.heads * s.t_count);
    uint64_t firsts = lower_firsts(l, &s);
    lower_dots(l, &s, dots);
    lower_grad_q(l, &s, chunks_of(tuning, GM_TUNING_ATTENTION_GRAD_Q, &s), dots, firsts);
    lower_grad_kv(l, &s, chunks_of(tuning, GM_TUNING_ATTENTION_GRAD_KV, &s), dots, firsts);
    return true;
}

/* ---- on tensor cores ---- */

/* Returns the role's kernel for the narrowest heads that hold these, and of several the fastest. It
   returns 0 if there is none. The denominator is at most two levels of the Sum rule. */
static enum gm_kernel tensor_choose(const struct gm_tuning *tuning, enum gm_kernel_role role,
                                    const struct shape *s)
{
    enum gm_kernel best = 0;
    if (s->batch == 0 || s->t_count == 0 || s->head_dim == 0 || s->head_dim % TENSOR_EIGHT != 0 ||
        gm_lower_blocks(s->t_count) > GM_SUM_BLOCK || s->heads * s->head_dim > COUNT_MAX ||
        s->batch * s->t_count > COUNT_MAX)
        return 0;
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        const struct gm_kernel_row *row = gm_kernel_row(kernel), *old = gm_kernel_row(best);
        if (row->role != role || row->dims < s->head_dim || !gm_kernel_is_for(kernel, tuning))
            continue;
        if (kernel == tuning->preferred)
            return kernel;
        if (best == 0 || row->dims < old->dims || (row->dims == old->dims && row->rate > old->rate))
            best = kernel;
    }
    return best;
}

static struct gm_launch_arg lower_rows(struct gm_lowering *l, const struct shape *s, uint32_t input)
{
    const uint64_t cols = gm_tensor_cols(l->inputs[input]);
    const struct gm_lower_gpu_operand rows = {input, cols, 1, s->batch * s->t_count, cols, 0, cols};
    return gm_arg_scratch(gm_lower_gpu_operand(l, &rows));
}

/* Packs q, k and v, and returns the arguments that all passes have. */
static struct gm_attention_args tensor_args_lower(struct gm_lowering *l, const struct shape *s)
{
    struct gm_attention_args args = {.t_count = gm_arg_u32(s->t_count),
                                     .heads = gm_arg_u32(s->heads),
                                     .kv_heads = gm_arg_u32(s->kv_heads),
                                     .dims = gm_arg_u32(s->head_dim),
                                     .causal = gm_arg_u32(l->node->attrs[CAUSAL] != 0),
                                     .scale = gm_arg_f32(gm_attr_to_f32(l->node->attrs[SCALE]))};
    args.q = lower_rows(l, s, 0);
    args.k = lower_rows(l, s, 1);
    args.v = lower_rows(l, s, 2);
    if (gm_node_has_first(l->node))
        args.first = gm_lower_input(l, l->node->input_count - 1);
    return args;
}

static void tensor_launch(struct gm_lowering *l, const struct shape *s, enum gm_kernel kernel,
                          const struct gm_attention_args *args)
{
    const struct gm_kernel_row *row = gm_kernel_row(kernel);
    gm_lower_launch(l, kernel, gm_u64_divide_up(s->t_count, row->rows),
                    s->batch * s->heads * gm_u64_divide_up(s->head_dim, row->cols) * row->passes);
    gm_lower_fields(l, args, sizeof *args);
}

bool gm_lower_gpu_tensor_attention(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct shape s = shape_of(l);
    const enum gm_kernel kernel = tensor_choose(tuning, GM_ROLE_ATTENTION, &s);
    if (kernel == 0)
        return false;
    struct gm_attention_args args = tensor_args_lower(l, &s);
    args.end.y = gm_arg_output(0);
    args.m = gm_arg_output(1);
    args.l = gm_arg_output(2);
    tensor_launch(l, &s, kernel, &args);
    return true;
}

/* Finds where the queries that see each block of keys end. */
static struct gm_launch_arg lower_tensor_ends(struct gm_lowering *l, const struct shape *s)
{
    const enum gm_kernel kernel = GM_KERNEL_tensor_attention_ends;
    const uint64_t blocks = gm_u64_divide_up(s->t_count, gm_kernel_row(kernel)->rows);
    const uint64_t ends = gm_lower_scratch_new(l, s->batch * blocks);
    gm_lower_launch(l, kernel, gm_u64_divide_up(blocks, TENSOR_WARPS), s->batch);
    gm_lower_in(l, l->node->input_count - 1);
    gm_lower_scratch(l, ends);
    gm_lower_u32(l, (uint32_t)s->t_count);
    return gm_arg_scratch(ends);
}

bool gm_lower_gpu_tensor_attention_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    enum { M = 4, L, D_O }; /* among the inputs */
    const struct shape s = shape_of(l);
    const enum gm_kernel grad_q = tensor_choose(tuning, GM_ROLE_GRAD_Q, &s);
    const enum gm_kernel grad_kv = tensor_choose(tuning, GM_ROLE_GRAD_KV, &s);
    if (grad_q == 0 || grad_kv == 0)
        return false;
    const uint64_t dots = gm_lower_scratch_new(l, s.batch * s.heads * s.t_count);
    lower_dots(l, &s, dots);
    struct gm_attention_args args = tensor_args_lower(l, &s);
    args.d_o = lower_rows(l, &s, D_O);
    args.m = gm_lower_input(l, M);
    args.l = gm_lower_input(l, L);
    args.dots = gm_arg_scratch(dots);
    args.end.y = gm_arg_output(0);
    tensor_launch(l, &s, grad_q, &args);
    if (gm_node_has_first(l->node))
        args.ends = lower_tensor_ends(l, &s);
    const struct heads heads = heads_new(l, &s);
    args.end.y = heads_arg(&heads, 0);
    args.dv = heads_arg(&heads, 1);
    tensor_launch(l, &s, grad_kv, &args);
    lower_heads(l, &s, &heads);
    return true;
}
