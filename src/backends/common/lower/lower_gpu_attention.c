/* Attention on GPUs: tiles of 64 queries by 64 keys, as kernels/groups/attention.h says, and 64 or
   128 dimensions of a head at a time. On tensor cores 128 queries by 64 keys, heads of up to 512
   dimensions (src/backends/cuda/kernels/tensor_attention.cu). */
#include "backends/common/lower/lower_gpu.h"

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
    TENSOR_DIM = 64, /* of a panel */
    TENSOR_PANELS_MAX = 8,
    TENSOR_EIGHT = 8,  /* dimensions that are fetched together */
    TENSOR_ROWS = 128, /* queries or keys of a group */
    TENSOR_WARPS = 8,
    TENSOR_FIRST = 2, /* GM_TA_FIRST of tensor_attention_tile.h */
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

static void append_heads(struct gm_lowering *l, const struct heads *h)
{
    for (uint32_t i = 0; i < 2; i++) {
        if (h->shared)
            gm_lower_scratch(l, h->part[i]);
        else
            gm_lower_out(l, 1 + i);
    }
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
    gm_lower_attention_grad_inputs(l, dots);
    append_heads(l, &heads);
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

/* The kernels for heads of up to so many panels, of which a group makes some. */
struct tensor_kernels {
    uint64_t panels, made;
    enum gm_kernel forward, grad_q, grad_kv;
};

static const struct tensor_kernels TENSOR_KERNELS[] = {
    {1, 1, GM_KERNEL_tensor_attention, GM_KERNEL_tensor_attention_grad_q,
     GM_KERNEL_tensor_attention_grad_kv},
    {2, 2, GM_KERNEL_tensor_attention_128, GM_KERNEL_tensor_attention_grad_q_128,
     GM_KERNEL_tensor_attention_grad_kv_128},
    {4, 1, GM_KERNEL_tensor_attention_256, GM_KERNEL_tensor_attention_grad_q_256,
     GM_KERNEL_tensor_attention_grad_kv_256},
    {TENSOR_PANELS_MAX, 2, GM_KERNEL_tensor_attention_512, GM_KERNEL_tensor_attention_grad_q_512,
     GM_KERNEL_tensor_attention_grad_kv_512},
};

static uint64_t panels_of(const struct shape *s)
{
    return (s->head_dim + TENSOR_DIM - 1) / TENSOR_DIM;
}

/* The denominator is at most two levels of the Sum rule. */
static bool fits_tensor(const struct shape *s)
{
    return s->batch > 0 && s->t_count > 0 && s->head_dim > 0 && s->head_dim % TENSOR_EIGHT == 0 &&
           panels_of(s) <= TENSOR_PANELS_MAX && gm_lower_blocks(s->t_count) <= GM_SUM_BLOCK &&
           s->heads * s->head_dim <= COUNT_MAX && s->batch * s->t_count <= COUNT_MAX;
}

static const struct tensor_kernels *tensor_kernels_of(const struct shape *s)
{
    const struct tensor_kernels *kernels = TENSOR_KERNELS;
    while (kernels->panels < panels_of(s))
        kernels++;
    return kernels;
}

static uint64_t tensor_blocks(const struct shape *s)
{
    return (s->t_count + TENSOR_ROWS - 1) / TENSOR_ROWS;
}

static uint64_t lower_rows(struct gm_lowering *l, const struct shape *s, uint32_t input)
{
    const uint64_t cols = gm_tensor_cols(l->inputs[input]);
    const struct gm_lower_gpu_operand rows = {input, cols, 1, s->batch * s->t_count, cols, 0, cols};
    return gm_lower_gpu_operand(l, &rows);
}

static void tensor_launch(struct gm_lowering *l, const struct shape *s, enum gm_kernel kernel,
                          uint64_t results)
{
    const uint64_t made = tensor_kernels_of(s)->made, groups = (panels_of(s) + made - 1) / made;
    gm_lower_launch(l, kernel, tensor_blocks(s), s->batch * s->heads * groups * results);
}

/* The operand `first`, null where there is none, and the shape. */
static void append_tensor_shape(struct gm_lowering *l, const struct shape *s)
{
    gm_lower_gpu_optional(l, gm_node_has_first(l->node), l->node->input_count - 1);
    gm_lower_u32(l, (uint32_t)s->t_count);
    gm_lower_u32(l, (uint32_t)s->heads);
    gm_lower_u32(l, (uint32_t)s->kv_heads);
    gm_lower_u32(l, (uint32_t)s->head_dim);
    gm_lower_u32(l,
                 (gm_node_has_first(l->node) ? TENSOR_FIRST : 0) | (l->node->attrs[CAUSAL] != 0));
    gm_lower_attr_f32(l, SCALE);
}

bool gm_lower_gpu_tensor_attention(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct shape s = shape_of(l);
    uint64_t rows[3];
    (void)tuning;
    if (!fits_tensor(&s))
        return false;
    for (uint32_t i = 0; i < 3; i++)
        rows[i] = lower_rows(l, &s, i);
    tensor_launch(l, &s, tensor_kernels_of(&s)->forward, 1);
    for (uint32_t i = 0; i < 3; i++)
        gm_lower_scratch(l, rows[i]);
    gm_lower_out(l, 1);
    gm_lower_out(l, 2);
    gm_lower_out(l, 0);
    gm_lower_u64(l, 0); /* no copy in bf16 */
    append_tensor_shape(l, &s);
    return true;
}

/* q, k, v and do as operands, then m, l and the dots. */
static void append_tensor_inputs(struct gm_lowering *l, const uint64_t rows[4], uint64_t dots)
{
    for (uint32_t i = 0; i < 4; i++)
        gm_lower_scratch(l, rows[i]);
    gm_lower_in(l, 4);
    gm_lower_in(l, 5);
    gm_lower_scratch(l, dots);
}

/* Where the queries that see each block of keys end. Without `first` nothing reads it. */
static uint64_t lower_tensor_ends(struct gm_lowering *l, const struct shape *s)
{
    if (!gm_node_has_first(l->node))
        return 0;
    const uint64_t ends = gm_lower_scratch_new(l, s->batch * tensor_blocks(s));
    gm_lower_launch(l, GM_KERNEL_tensor_attention_ends,
                    (tensor_blocks(s) + TENSOR_WARPS - 1) / TENSOR_WARPS, s->batch);
    gm_lower_in(l, l->node->input_count - 1);
    gm_lower_scratch(l, ends);
    gm_lower_u32(l, (uint32_t)s->t_count);
    return ends;
}

bool gm_lower_gpu_tensor_attention_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    static const uint32_t inputs[4] = {0, 1, 2, 6};
    const struct shape s = shape_of(l);
    uint64_t rows[4];
    (void)tuning;
    if (!fits_tensor(&s))
        return false;
    const struct tensor_kernels *kernels = tensor_kernels_of(&s);
    const uint64_t dots = gm_lower_scratch_new(l, s.batch * s.heads * s.t_count);
    lower_dots(l, &s, dots);
    for (uint32_t i = 0; i < 4; i++)
        rows[i] = lower_rows(l, &s, inputs[i]);
    tensor_launch(l, &s, kernels->grad_q, 1);
    append_tensor_inputs(l, rows, dots);
    gm_lower_out(l, 0);
    append_tensor_shape(l, &s);
    const uint64_t ends = lower_tensor_ends(l, &s);
    const struct heads heads = heads_new(l, &s);
    tensor_launch(l, &s, kernels->grad_kv, kernels->panels > 1 ? 2 : 1); /* dk and dv apart */
    append_tensor_inputs(l, rows, dots);
    gm_lower_scratch(l, ends);
    append_heads(l, &heads);
    append_tensor_shape(l, &s);
    lower_heads(l, &s, &heads);
    return true;
}
