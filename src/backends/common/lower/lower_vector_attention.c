/* Attention by strips: kernels/vector/attention.cl and attention_grad.cl. */
#include "backends/common/lower/lower_vector.h"
#include "foundations/base/mem.h"

enum {
    PACK_TERMS = 256, /* as in kernels/vector/pack.cl */
    LANES = 32,       /* of the Sum rule: a strip has whole blocks of them */
    /* Added to a strip's rows, so that they do not all meet in one set of the first cache. */
    STRIP_SHIFT = 48,
    ITEMS_PER_UNIT = 16,
};

enum { HEADS, KV_HEADS, CAUSAL, SCALE };

struct attention {
    const struct gm_tuning_vector *tuning;
    struct gm_lowering *l;
    uint64_t batch, t_count, heads, kv_heads, head_dim;
    uint64_t tiles;   /* of a head's rows */
    uint64_t columns; /* of a panel */
    uint64_t strip;   /* floats from a strip's row to the next */
    uint64_t items_max;
};

static struct attention attention(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct gm_tensor_desc *q = l->inputs[0];
    struct attention s = {.tuning = &tuning->vector,
                          .l = l,
                          .batch = q->dims[0],
                          .t_count = q->dims[1],
                          .heads = l->node->attrs[HEADS],
                          .kv_heads = l->node->attrs[KV_HEADS]};
    s.head_dim = q->dims[2] / s.heads;
    s.tiles = gm_u64_divide_up(s.t_count, tuning->vector.rows);
    s.columns = (uint64_t)tuning->vector.width * tuning->vector.count;
    s.strip = gm_u64_max(gm_u64_divide_up(s.t_count, LANES) * LANES,
                         gm_u64_divide_up(s.t_count, s.columns) * s.columns) +
              STRIP_SHIFT;
    s.items_max = (uint64_t)ITEMS_PER_UNIT * tuning->compute_units;
    return s;
}

/* A tile must be whole, in queries and in dimensions. */
static bool fits(const struct attention *s)
{
    return s->batch > 0 && s->t_count >= s->tuning->rows && s->head_dim >= s->columns &&
           s->head_dim % s->tuning->width == 0;
}

static uint64_t items(const struct attention *s, uint64_t planes)
{
    uint64_t work = planes * s->tiles;
    return work < s->items_max ? work : s->items_max;
}

static uint64_t strips_new(const struct attention *s, uint64_t planes, uint64_t count)
{
    return gm_lower_scratch_new(s->l, items(s, planes) * count * s->tuning->rows * s->strip);
}

/* Input `input`, (B, T, heads * D), as panels by head; returns where they are. */
static uint64_t pack(const struct attention *s, uint32_t input, uint64_t heads)
{
    uint64_t panels = gm_u64_divide_up(s->t_count, s->columns);
    uint64_t planes = s->batch * heads;
    uint64_t at = gm_lower_scratch_new(s->l, planes * panels * s->columns * s->head_dim);
    gm_lower_launch(s->l, GM_KERNEL_vector_pack_lines, panels,
                    gm_u64_divide_up(s->head_dim, PACK_TERMS) * planes);
    gm_lower_in(s->l, input);
    gm_lower_scratch(s->l, at);
    gm_lower_u64(s->l, 0);
    gm_lower_u64(s->l, s->t_count);
    gm_lower_u64(s->l, s->head_dim);
    gm_lower_u64(s->l, heads * s->head_dim);
    gm_lower_u64(s->l, heads);
    gm_lower_u64(s->l, s->head_dim);
    gm_lower_u64(s->l, s->t_count * heads * s->head_dim);
    gm_lower_u64(s->l, s->columns);
    return at;
}

/* The arguments that every kernel ends with. */
static void append_shape(const struct attention *s, uint64_t planes)
{
    gm_lower_u64(s->l, s->strip);
    gm_lower_u64(s->l, planes * s->tiles);
    gm_lower_u64(s->l, s->t_count);
    gm_lower_u64(s->l, s->heads);
    gm_lower_u64(s->l, s->kv_heads);
    gm_lower_u64(s->l, s->head_dim);
    gm_lower_attr_u32(s->l, CAUSAL);
    gm_lower_attr_f32(s->l, SCALE);
    gm_lower_u32(s->l, gm_node_has_first(s->l->node));
    gm_lower_in(s->l, s->l->node->input_count - 1); /* not read unless it is `first` */
}

bool gm_lower_vector_attention(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct attention s = attention(tuning, l);
    if (!fits(&s))
        return false;
    uint64_t planes = s.batch * s.heads;
    uint64_t k_panels = pack(&s, 1, s.kv_heads);
    uint64_t strips = strips_new(&s, planes, 1);
    gm_lower_launch(l, GM_KERNEL_vector_attention, items(&s, planes), 1);
    gm_lower_in(l, 0);
    gm_lower_scratch(l, k_panels);
    gm_lower_in(l, 2);
    gm_lower_out(l, 0);
    gm_lower_out(l, 1);
    gm_lower_out(l, 2);
    gm_lower_scratch(l, strips);
    append_shape(&s, planes);
    return true;
}

enum { Q, K, V, O, M, L, D_O }; /* the gradient's inputs */

static uint64_t lower_dots(const struct attention *s)
{
    uint64_t dots = gm_lower_scratch_new(s->l, s->batch * s->heads * s->t_count);
    gm_lower_launch(s->l, GM_KERNEL_attention_grad_stats, s->t_count, s->batch * s->heads);
    gm_lower_in(s->l, O);
    gm_lower_in(s->l, D_O);
    gm_lower_scratch(s->l, dots);
    gm_lower_u64(s->l, s->t_count);
    gm_lower_u64(s->l, s->heads);
    gm_lower_u64(s->l, s->head_dim);
    return dots;
}

static void lower_grad_q(const struct attention *s, uint64_t dots)
{
    uint64_t planes = s->batch * s->heads;
    uint64_t k_panels = pack(s, K, s->kv_heads);
    uint64_t v_panels = pack(s, V, s->kv_heads);
    uint64_t strips = strips_new(s, planes, 2);
    gm_lower_launch(s->l, GM_KERNEL_vector_attention_grad_q, items(s, planes), 1);
    gm_lower_in(s->l, Q);
    gm_lower_in(s->l, K);
    gm_lower_in(s->l, D_O);
    gm_lower_scratch(s->l, k_panels);
    gm_lower_scratch(s->l, v_panels);
    gm_lower_in(s->l, M);
    gm_lower_in(s->l, L);
    gm_lower_scratch(s->l, dots);
    gm_lower_out(s->l, 0);
    gm_lower_scratch(s->l, strips);
    append_shape(s, planes);
}

static void lower_grad_kv(const struct attention *s, uint64_t dots)
{
    uint64_t planes = s->batch * s->kv_heads;
    uint64_t q_panels = pack(s, Q, s->heads);
    uint64_t do_panels = pack(s, D_O, s->heads);
    uint64_t strips = strips_new(s, planes, 2);
    gm_lower_launch(s->l, GM_KERNEL_vector_attention_grad_kv, items(s, planes), 1);
    gm_lower_in(s->l, Q);
    gm_lower_in(s->l, K);
    gm_lower_in(s->l, V);
    gm_lower_in(s->l, D_O);
    gm_lower_scratch(s->l, q_panels);
    gm_lower_scratch(s->l, do_panels);
    gm_lower_in(s->l, M);
    gm_lower_in(s->l, L);
    gm_lower_scratch(s->l, dots);
    gm_lower_out(s->l, 1);
    gm_lower_out(s->l, 2);
    gm_lower_scratch(s->l, strips);
    append_shape(s, planes);
}

bool gm_lower_vector_attention_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct attention s = attention(tuning, l);
    if (!fits(&s))
        return false;
    uint64_t dots = lower_dots(&s);
    lower_grad_q(&s, dots);
    lower_grad_kv(&s, dots);
    return true;
}
