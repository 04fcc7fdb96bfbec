#include "backends/common/lower/lower_rules.h"

#include "kernels/attention.cl"

enum { HEADS, KV_HEADS, CAUSAL, SCALE };

struct shape {
    uint64_t batch, t_count, heads, kv_heads, head_dim, chunks;
};

static struct shape shape(const struct gm_lowering *l)
{
    const struct gm_tensor_desc *q = l->inputs[0];
    struct shape s = {q->dims[0], q->dims[1], l->node->attrs[HEADS], l->node->attrs[KV_HEADS],
                      0,          0};
    s.head_dim = q->dims[2] / s.heads;
    s.chunks = (s.head_dim + GM_ATTENTION_CHUNK - 1) / GM_ATTENTION_CHUNK;
    return s;
}

/* Where an optional last operand is absent the kernels do not read it, and are given another. */
static void append_last_input(struct gm_lowering *l)
{
    gm_lower_in(l, l->node->input_count - 1);
}

static void append_next_first(struct gm_lowering *l)
{
    append_last_input(l);
    gm_lower_u32(l, gm_node_has_first(l->node) ? GM_ATTENTION_FROM_FIRST : 1);
}

static void append_shape(struct gm_lowering *l, const struct shape *s)
{
    const uint32_t causal = (uint32_t)l->node->attrs[CAUSAL];
    gm_lower_u64(l, s->t_count);
    gm_lower_u64(l, s->heads);
    gm_lower_u64(l, s->kv_heads);
    gm_lower_u64(l, s->head_dim);
    gm_lower_u32(l, causal | (gm_node_has_first(l->node) ? GM_ATTENTION_FROM_FIRST : 0));
    gm_lower_attr_f32(l, SCALE);
    append_last_input(l);
}

static void append_next_shape(struct gm_lowering *l, const struct shape *s, uint64_t room)
{
    gm_lower_u64(l, room);
    gm_lower_u64(l, s->t_count);
    gm_lower_u64(l, s->heads);
    gm_lower_u64(l, s->kv_heads);
    gm_lower_u64(l, s->head_dim);
}

void gm_lower_attention(struct gm_lowering *l)
{
    struct shape s = shape(l);
    gm_lower_launch(l, GM_KERNEL_attention_stats, s.t_count, s.batch * s.heads);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 1);
    gm_lower_out(l, 2);
    append_shape(l, &s);
    gm_lower_launch(l, GM_KERNEL_attention, s.t_count, s.batch * s.heads * s.chunks);
    for (uint32_t i = 0; i < 3; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 1);
    gm_lower_out(l, 2);
    gm_lower_out(l, 0);
    append_shape(l, &s);
}

void gm_lower_attention_grad(struct gm_lowering *l)
{
    struct shape s = shape(l);
    uint64_t dots = gm_lower_scratch_new(l, s.batch * s.heads * s.t_count);
    gm_lower_launch(l, GM_KERNEL_attention_grad_stats, s.t_count, s.batch * s.heads);
    gm_lower_in(l, 3);
    gm_lower_in(l, 6);
    gm_lower_scratch(l, dots);
    gm_lower_u64(l, s.t_count);
    gm_lower_u64(l, s.heads);
    gm_lower_u64(l, s.head_dim);

    gm_lower_launch(l, GM_KERNEL_attention_grad_q, s.t_count, s.batch * s.heads * s.chunks);
    gm_lower_attention_grad_inputs(l, dots);
    gm_lower_out(l, 0);
    append_shape(l, &s);

    gm_lower_launch(l, GM_KERNEL_attention_grad_kv, s.t_count, s.batch * s.kv_heads * s.chunks);
    gm_lower_attention_grad_inputs(l, dots);
    gm_lower_out(l, 1);
    gm_lower_out(l, 2);
    append_shape(l, &s);
}

void gm_lower_attention_next(struct gm_lowering *l)
{
    enum { Q, K, V, PAST_K, PAST_V, POSITIONS };
    struct shape s = shape(l);
    const uint64_t room = l->inputs[PAST_K]->dims[1];
    const uint64_t queries = s.batch * s.heads * s.t_count;
    const uint64_t weights = gm_lower_scratch_new(l, queries * (room + s.t_count));
    const uint64_t sums = gm_lower_scratch_new(l, queries);
    gm_lower_launch(l, GM_KERNEL_attention_next_scores, room + s.t_count, queries);
    gm_lower_in(l, Q);
    gm_lower_in(l, K);
    gm_lower_in(l, PAST_K);
    gm_lower_in(l, POSITIONS);
    gm_lower_scratch(l, weights);
    append_next_shape(l, &s, room);
    gm_lower_attr_f32(l, 2);
    append_next_first(l);
    gm_lower_launch(l, GM_KERNEL_attention_next_weights, queries, 1);
    gm_lower_in(l, POSITIONS);
    gm_lower_scratch(l, weights);
    gm_lower_scratch(l, sums);
    gm_lower_u64(l, room);
    gm_lower_u64(l, s.t_count);
    gm_lower_u64(l, s.heads);
    append_next_first(l);
    gm_lower_launch(l, GM_KERNEL_attention_next, s.chunks, queries);
    gm_lower_in(l, V);
    gm_lower_in(l, PAST_V);
    gm_lower_in(l, POSITIONS);
    gm_lower_scratch(l, weights);
    gm_lower_scratch(l, sums);
    gm_lower_out(l, 0);
    append_next_shape(l, &s, room);
    append_next_first(l);
}

void gm_lower_rope_angles(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_rope_angles, l->outputs[0].dims[1], l->outputs[0].dims[0]);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_out(l, 1);
    gm_lower_attr_u64(l, 0);
    for (uint32_t attr = 1; attr < 6; attr++)
        gm_lower_attr_f32(l, attr);
}

void gm_lower_rope_table(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_rope_table, l->outputs[0].dims[1], l->outputs[0].dims[0]);
    gm_lower_out(l, 0);
    gm_lower_out(l, 1);
    gm_lower_attr_u64(l, 1);
    gm_lower_attr_f32(l, 2);
}

void gm_lower_rope(struct gm_lowering *l)
{
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    gm_lower_launch(l, GM_KERNEL_rope, n / 2, gm_tensor_rows(l->inputs[0]));
    for (uint32_t i = 0; i < 3; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
    gm_lower_u64(l, l->inputs[0]->dims[1]);
    gm_lower_u64(l, n);
    gm_lower_attr_u64(l, 0);
    gm_lower_f32(l, l->node->attrs[1] != 0 ? -1.0f : 1.0f);
}

void gm_lower_attention_grad_inputs(struct gm_lowering *l, uint64_t dots)
{
    static const uint32_t inputs[] = {0, 1, 2, 4, 5, 6};
    for (uint32_t i = 0; i < sizeof inputs / sizeof *inputs; i++)
        gm_lower_in(l, inputs[i]);
    gm_lower_scratch(l, dots);
}
