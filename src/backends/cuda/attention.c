/* Where the kernels of attention.cu take the place of those of kernels/. */
#include "backends/cuda/prepared.h"

enum { HEADS, KV_HEADS, CAUSAL, SCALE }; /* attributes */
enum { Q, K, V, O, M, L, D_O };          /* inputs of the gradient, of which attention has three */
enum { HEAD_DIM = 64, BLOCK_ROWS = 128, STATS_ROWS = 32 };

static const struct gm_tensor_desc *q_of(const struct gm_program *program,
                                         const struct gm_node *node)
{
    return &program->values[node->inputs[Q]];
}

bool gm_cuda_attention_serves(const struct gm_cuda_device *device, const struct gm_program *program,
                              const struct gm_node *node)
{
    return (node->op == GM_OP_ATTENTION || node->op == GM_OP_ATTENTION_GRAD) &&
           device->tuning.kind == GM_TUNING_GPU &&
           q_of(program, node)->dims[2] == HEAD_DIM * node->attrs[HEADS];
}

/* What the gradient knows of queries, two f32 of each (B, H, T). */
uint64_t gm_cuda_attention_scratch_bytes(const struct gm_cuda_device *device,
                                         const struct gm_program *program)
{
    uint64_t most = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        if (node->op != GM_OP_ATTENTION_GRAD || !gm_cuda_attention_serves(device, program, node))
            continue;
        uint64_t size_bytes = 2 * gm_tensor_size_bytes(&program->values[node->inputs[M]]);
        most = size_bytes > most ? size_bytes : most;
    }
    return most;
}

/* One launch that is being written. */
struct adding {
    struct gm_cuda_prepared *prepared;
    const struct gm_node *node;
    bool half; /* its tensors are in bf16 */
    struct gm_cuda_launch *launch;
};

enum kernel { FORWARD, STATS, GRAD_Q, GRAD_KV, KERNELS };

static const enum gm_cuda_special SPECIALS[2][KERNELS] = {
    {GM_CUDA_SPECIAL_fast_attention, GM_CUDA_SPECIAL_fast_attention_stats,
     GM_CUDA_SPECIAL_fast_attention_grad_q, GM_CUDA_SPECIAL_fast_attention_grad_kv},
    {GM_CUDA_SPECIAL_half_attention, GM_CUDA_SPECIAL_half_attention_stats,
     GM_CUDA_SPECIAL_half_attention_grad_q, GM_CUDA_SPECIAL_half_attention_grad_kv},
};

static void begin(struct adding *a, enum kernel kernel, uint64_t columns, uint64_t rows)
{
    a->launch = gm_cuda_launch_begin(a->prepared);
    gm_cuda_launch_special(gm_cuda_prepared_device(a->prepared), SPECIALS[a->half][kernel], columns,
                           rows, a->launch);
    a->launch->params = &a->prepared->param_pointers[a->prepared->param_count];
}

static void add_u64(struct adding *a, uint64_t value)
{
    gm_cuda_param_add(a->prepared, (union gm_cuda_param){.u64 = value});
}

/* Elements from one row to the next, which are more than the tensor has where it is columns of
   another. */
static void add_step(struct adding *a, gm_value value)
{
    const struct gm_cuda_values *values = &a->prepared->values;
    add_u64(a, values->plan != NULL ? gm_cuda_value_step(values, value)
                                    : gm_tensor_cols(&a->prepared->plan->program->values[value]));
}

static void add_stats(struct adding *a)
{
    gm_cuda_param_add(a->prepared, (union gm_cuda_param){.address = a->prepared->scratch});
}

/* The shape and the mask, by which every parameter list ends. */
static void end(struct adding *a)
{
    const uint64_t *attrs = a->node->attrs;
    add_u64(a, q_of(a->prepared->plan->program, a->node)->dims[1]);
    add_u64(a, attrs[HEADS]);
    add_u64(a, attrs[KV_HEADS]);
    gm_cuda_param_add(a->prepared, (union gm_cuda_param){.u32 = (uint32_t)attrs[CAUSAL]});
    gm_cuda_param_add(a->prepared, (union gm_cuda_param){.f32 = gm_attr_to_f32(attrs[SCALE])});
    if (gm_node_has_first(a->node))
        gm_cuda_param_value(a->prepared, a->node->inputs[a->node->input_count - 1]);
    else
        gm_cuda_param_add(a->prepared, (union gm_cuda_param){.address = 0});
    gm_cuda_launch_end(a->prepared, a->launch);
}

/* Blocks of rows for each of so many heads. */
static void begin_heads(struct adding *a, enum kernel kernel, uint64_t heads)
{
    const struct gm_tensor_desc *q = q_of(a->prepared->plan->program, a->node);
    begin(a, kernel, (q->dims[1] + BLOCK_ROWS - 1) / BLOCK_ROWS, q->dims[0] * heads);
}

static void forward_add(struct adding *a)
{
    const gm_value *in = a->node->inputs;
    const gm_value out = a->node->output_first;
    begin_heads(a, FORWARD, a->node->attrs[HEADS]);
    for (uint32_t i = 0; i < 3; i++)
        gm_cuda_param_value(a->prepared, in[i]);
    for (uint32_t j = 0; j < 3; j++)
        gm_cuda_param_value(a->prepared, out + j);
    for (uint32_t i = 0; i < 3; i++)
        add_step(a, in[i]);
    add_step(a, out);
    end(a);
}

static void stats_add(struct adding *a)
{
    const gm_value *in = a->node->inputs;
    const struct gm_tensor_desc *q = q_of(a->prepared->plan->program, a->node);
    uint64_t planes = q->dims[0] * a->node->attrs[HEADS];
    begin(a, STATS, (planes * q->dims[1] + STATS_ROWS - 1) / STATS_ROWS, 1);
    gm_cuda_param_value(a->prepared, in[O]);
    gm_cuda_param_value(a->prepared, in[D_O]);
    gm_cuda_param_value(a->prepared, in[M]);
    gm_cuda_param_value(a->prepared, in[L]);
    add_stats(a);
    add_step(a, in[O]);
    add_step(a, in[D_O]);
    add_u64(a, planes);
    add_u64(a, q->dims[1]);
    add_u64(a, a->node->attrs[HEADS]);
    gm_cuda_launch_end(a->prepared, a->launch);
}

/* With `count` outputs from `first` on. */
static void grad_part_add(struct adding *a, enum kernel kernel, uint64_t heads, uint32_t first,
                          uint32_t count)
{
    static const uint32_t inputs[] = {Q, K, V, D_O};
    const gm_value *in = a->node->inputs;
    const gm_value out = a->node->output_first + first;
    begin_heads(a, kernel, heads);
    for (uint32_t i = 0; i < 3; i++)
        gm_cuda_param_value(a->prepared, in[i]);
    add_stats(a);
    gm_cuda_param_value(a->prepared, in[D_O]);
    for (uint32_t j = 0; j < count; j++)
        gm_cuda_param_value(a->prepared, out + j);
    for (uint32_t i = 0; i < sizeof inputs / sizeof *inputs; i++)
        add_step(a, in[inputs[i]]);
    for (uint32_t j = 0; j < count; j++)
        add_step(a, out + j);
    end(a);
}

void gm_cuda_attention_add(struct gm_cuda_prepared *prepared, uint32_t index)
{
    const struct gm_node *node = &prepared->plan->program->nodes[index];
    struct adding a = {
        .prepared = prepared, .node = node, .half = gm_cuda_runs_halves(&prepared->values, index)};
    if (node->op == GM_OP_ATTENTION) {
        forward_add(&a);
        return;
    }
    stats_add(&a);
    grad_part_add(&a, GRAD_Q, node->attrs[HEADS], 0, 1);
    grad_part_add(&a, GRAD_KV, node->attrs[KV_HEADS], 1, 2);
}
