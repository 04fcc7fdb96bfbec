/* One function per family of operations: it takes a value from the pool or makes what it needs,
   and keeps the result. */
#include "foundations/tensors/autodiff.h"
#include "kernels/num/prompt_row.h"
#include "training/conformance/program_gen_state.h"

static uint64_t f32(float value)
{
    return gm_attr_from_f32(value);
}

static gm_value fresh_like(struct gm_gen *gen, const struct gm_tensor_desc *desc)
{
    return gm_gen_fresh(gen, desc->rank, desc->dims);
}

static void pair(struct gm_gen *gen)
{
    static const enum gm_op OPS[] = {GM_OP_ADD, GM_OP_SUB, GM_OP_MUL, GM_OP_DIV};
    gm_value a = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, a);
    gm_value b = gm_gen_random(gen, 6) == 0 ? a : fresh_like(gen, &desc);
    enum gm_op op = OPS[gm_gen_random(gen, 4)];
    if (op == GM_OP_DIV) {
        /* b * b + 1 keeps quotients near unit size. */
        uint64_t one = f32(1.0F);
        gm_value square = gm_gen_node(gen, GM_OP_MUL, 2, (gm_value[]){b, b}, NULL);
        gm_value ones =
            gm_builder_node(gen->builder, GM_OP_FILL, 0, NULL, &one, desc.rank, desc.dims);
        b = gm_gen_node(gen, GM_OP_ADD, 2, (gm_value[]){square, ones}, NULL);
    }
    gm_gen_keep(gen, gm_gen_node(gen, op, 2, (gm_value[]){a, b}, NULL));
}

static void scale(struct gm_gen *gen)
{
    uint64_t one = 1;
    uint64_t factor = f32(gm_gen_float(gen, -1.5F, 1.5F));
    gm_value x = gm_gen_pick(gen);
    gm_gen_keep(gen, gm_gen_random(gen, 2) == 0
                         ? gm_gen_node(gen, GM_OP_SCALE, 1, &x, &factor)
                         : gm_gen_node(gen, GM_OP_SCALE_BY, 2,
                                       (gm_value[]){x, gm_gen_fresh(gen, 1, &one)}, NULL));
}

static void move(struct gm_gen *gen)
{
    gm_value x = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, x);
    if (gm_gen_random(gen, 3) == 0) {
        gm_gen_keep(gen, gm_gen_node(gen, GM_OP_COPY, 1, &x, NULL));
        return;
    }
    uint64_t rows = gm_tensor_rows(&desc);
    uint64_t cols = gm_tensor_cols(&desc);
    uint64_t split = cols % 2 == 0 ? 2 : cols % 3 == 0 ? 3 : 1;
    uint64_t dims[] = {rows, cols / split, split};
    const enum gm_op op = rows % 3 == 0 ? GM_OP_RESHAPE : GM_OP_PERMUTE;
    gm_gen_keep(gen, gm_builder_node(gen->builder, op, 1, &x, dims, 3, dims));
}

/* Slices that cover x (kept apart or put together again), or one from the middle. */
static void columns(struct gm_gen *gen)
{
    gm_value x = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, x);
    uint64_t cols = gm_tensor_cols(&desc);
    uint64_t cut = cols > 1 ? 1 + gm_gen_random(gen, cols - 1) : 1;
    if (cols == 1 || gm_gen_random(gen, 4) == 0) {
        uint64_t attrs[] = {cols - cut, cols > 2 ? 1 : cut};
        gm_gen_keep(gen, gm_gen_node(gen, GM_OP_SLICE_COLS, 1, &x, attrs));
        return;
    }
    uint64_t left[] = {0, cut};
    uint64_t right[] = {cut, cols - cut};
    gm_value x0 = gm_gen_node(gen, GM_OP_SLICE_COLS, 1, &x, left);
    gm_value x1 = gm_gen_node(gen, GM_OP_SLICE_COLS, 1, &x, right);
    gm_gen_keep(gen, gm_gen_node(gen, GM_OP_CONCAT_COLS, 3, (gm_value[]){x1, x0, x1}, NULL));
}

/* Each row of x meets one number, a fresh row or a mask, and is then summed or resampled. */
static void axes(struct gm_gen *gen, gm_value x, uint64_t rows, uint64_t cols)
{
    const uint64_t narrow = gm_gen_random(gen, 2), shape[] = {rows, cols}, line[] = {1, cols};
    const uint64_t how[] = {narrow ? 1 : rows, 1, narrow, gm_gen_random(gen, 2)};
    const gm_value v = gm_gen_fresh(gen, 1, narrow ? &rows : &cols);
    const gm_value mask =
        gm_gen_node(gen, GM_OP_COMPARE, 2, (gm_value[]){x, v}, (uint64_t[]){how[0], 1, narrow, 4});
    x = gm_gen_node(gen, GM_OP_COMBINE, 2, (gm_value[]){x, v}, how);
    gm_gen_sink(gen, mask);
    if (narrow) {
        x = gm_gen_tame(gen, gm_gen_node(gen, GM_OP_SUM_COLS, 1, &x, NULL), cols);
        gm_gen_keep(gen, gm_builder_node(gen->builder, GM_OP_REPEAT, 1, &x, how, 2, shape));
        return;
    }
    /* The tables say that every row is the one row of sums. */
    const uint64_t zero = f32(0), tables[][2] = {{rows, 2}, {1, 2}};
    gm_value inputs[] = {gm_builder_node(gen->builder, GM_OP_SUM_AXIS, 1, &x, how, 2, line), 0, 0};
    for (int i = 0; i < 2; i++)
        inputs[1 + i] = gm_builder_node(gen->builder, GM_OP_FILL, 0, NULL, &zero, 2, tables[i]);
    gm_gen_sink(gen, gm_builder_node(gen->builder, GM_OP_RESAMPLE, 3, inputs, &how[1], 2, shape));
    gm_gen_keep(gen, gm_gen_tame(gen, inputs[0], rows));
}

static void rows(struct gm_gen *gen)
{
    gm_value x = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, x);
    uint64_t cols = gm_tensor_cols(&desc);
    if (cols % 3 == 0) {
        axes(gen, x, gm_tensor_rows(&desc), cols);
        return;
    }
    if (gm_gen_random(gen, 2) == 0) {
        gm_gen_keep(gen, gm_gen_node(gen, GM_OP_ADD_ROW, 2,
                                     (gm_value[]){x, gm_gen_fresh(gen, 1, &cols)}, NULL));
        return;
    }
    gm_value sums = gm_gen_node(gen, GM_OP_SUM_ROWS, 1, &x, NULL);
    gm_gen_keep(gen, gm_gen_tame(gen, sums, gm_tensor_rows(&desc)));
}

/* x and y travel as one vector of words, from which y comes back. Nothing here has a gradient. */
static void quantize(struct gm_gen *gen, gm_value x, gm_value y)
{
    const struct gm_tensor_desc before = gm_gen_desc(gen, x), desc = gm_gen_desc(gen, y);
    const uint64_t start = gm_int4_words(gm_tensor_count(&before));
    gm_value parts[2];
    parts[0] = gm_gen_node(gen, GM_OP_PACK_INT4, 1, &x, NULL);
    parts[1] = gm_gen_node(gen, GM_OP_PACK_INT4, 1, &y, NULL);
    const gm_value words = gm_gen_node(gen, GM_OP_CONCAT_COLS, 2, parts, NULL);
    if (start % 2 == 0)
        gm_gen_sink(gen, words);
    gm_gen_sink(gen, gm_builder_node(gen->builder, GM_OP_UNPACK_INT4, 1, &words, &start, desc.rank,
                                     desc.dims));
}

/* The sigmoid keeps the logarithm and the root away from 0. */
static gm_value functions(struct gm_gen *gen, gm_value x)
{
    const uint64_t cosine = gm_gen_random(gen, 2), exponent = f32(cosine ? 0.5F : 1.5F), whole = 1;
    const gm_value floors = gm_gen_node(gen, GM_OP_FLOOR, 1, &x, NULL);
    gm_gen_sink(gen, gm_gen_node(gen, GM_OP_CONVERT, 1, &floors, &whole));
    x = gm_gen_node(gen, GM_OP_SINE, 1, &x, &cosine);
    x = gm_gen_node(gen, GM_OP_SIGMOID, 1, &x, NULL);
    x = gm_gen_node(gen, GM_OP_POWER, 1, &x, &exponent);
    return gm_gen_node(gen, GM_OP_LOG, 1, &x, NULL);
}

static void activation(struct gm_gen *gen)
{
    static const enum gm_op OPS[] = {GM_OP_RELU, GM_OP_GELU, GM_OP_GELU_TANH, GM_OP_SILU};
    gm_value x = gm_gen_pick(gen);
    const uint64_t extra = gm_gen_random(gen, 8);
    if (extra == 1)
        quantize(gen, gen->pool[0], x);
    if (extra == 2)
        x = functions(gen, x);
    if (extra == 0) {
        uint64_t stream = gm_gen_random(gen, 1000);
        gm_value inputs[] = {x, gen->seed};
        gm_gen_sink(gen, gm_gen_node(gen, GM_OP_MIX, 2, inputs, &stream)); /* has no gradient */
    }
    gm_gen_keep(gen, gm_gen_node(gen, OPS[gm_gen_random(gen, 4)], 1, &x, NULL));
}

static void matmul(struct gm_gen *gen)
{
    gm_value a = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, a);
    uint64_t trans_a = gm_gen_random(gen, 2);
    uint64_t trans_b = gm_gen_random(gen, 2);
    uint64_t m = trans_a ? gm_tensor_cols(&desc) : gm_tensor_rows(&desc);
    uint64_t k = trans_a ? gm_tensor_rows(&desc) : gm_tensor_cols(&desc);
    uint64_t n = gm_gen_size(gen, gen->elements_max / m);
    uint64_t dims[] = {trans_b ? n : k, trans_b ? k : n};
    uint64_t attrs[] = {trans_a, trans_b, 0};
    gm_value inputs[] = {a, gm_gen_fresh(gen, 2, dims), gm_gen_fresh(gen, 1, &n)};
    gm_value y = gm_gen_node(gen, GM_OP_MATMUL, 2 + (uint32_t)gm_gen_random(gen, 2), inputs, attrs);
    gm_gen_keep(gen, gm_gen_tame(gen, y, k));
}

/* A layer of k of these experts, each (inner, width) and back. */
static void experts(struct gm_gen *gen, uint64_t count, uint64_t rows, uint64_t width,
                    uint64_t inner)
{
    const uint64_t route[] = {1 + gm_gen_random(gen, count), gm_gen_random(gen, 2)};
    const gm_value logits = gm_gen_fresh(gen, 2, (uint64_t[]){rows, count});
    const gm_value weights = gm_gen_node(gen, GM_OP_ROUTE, 1, &logits, route);
    const gm_value w = gm_gen_frozen(gen, 2, (uint64_t[]){count * inner, width});
    const gm_value rows_in = gm_gen_fresh(gen, 2, (uint64_t[]){rows, width});
    gm_value x = gm_gen_node(gen, GM_OP_EXPERT_MATMUL, 3, (gm_value[]){rows_in, w, weights + 1},
                             (uint64_t[]){count, 1});
    x = gm_gen_node(gen, GM_OP_TANH, 1, &x, NULL);
    x = gm_gen_node(gen, GM_OP_EXPERT_MATMUL, 3, (gm_value[]){x, w, weights + 1},
                    (uint64_t[]){count, 0});
    x = gm_gen_node(gen, GM_OP_WEIGHTED_SUM, 2, (gm_value[]){x, weights}, NULL);
    gm_gen_keep(gen, gm_gen_tame(gen, x, inner));
    /* A program's losses seldom read this layer, so it has one of its own. */
    gm_value gradients[2];
    gm_autodiff(gen->builder, gm_gen_node(gen, GM_OP_SUM, 1, &x, NULL), 2,
                (gm_value[]){rows_in, logits}, gradients);
    gm_gen_sink(gen, gradients[0]);
    gm_gen_sink(gen, gradients[1]);
}

static void matmul_batched(struct gm_gen *gen)
{
    uint64_t batches = gm_gen_size(gen, 5);
    uint64_t m = gm_gen_size(gen, 33);
    uint64_t k = gm_gen_size(gen, 65);
    uint64_t n = gm_gen_size(gen, 33);
    uint64_t attrs[] = {gm_gen_random(gen, 2), gm_gen_random(gen, 2), 1};
    if (attrs[0] != 0 && attrs[1] != 0 && batches > 1)
        experts(gen, batches, m, k, n);
    uint64_t a[] = {batches, 2, attrs[0] ? k : m, attrs[0] ? m : k};
    uint64_t b[] = {batches, 2, attrs[1] ? n : k, attrs[1] ? k : n};
    gm_value inputs[] = {gm_gen_fresh(gen, 4, a), gm_gen_fresh(gen, 4, b),
                         gm_gen_fresh(gen, 1, &n)};
    gm_value y = gm_gen_node(gen, GM_OP_MATMUL, 2 + (uint32_t)gm_gen_random(gen, 2), inputs, attrs);
    gm_gen_keep(gen, gm_gen_tame(gen, y, k));
}

static void reduce(struct gm_gen *gen)
{
    static const enum gm_op OPS[] = {GM_OP_SUM, GM_OP_SUM_SQUARES};
    gm_value x = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, x);
    gm_value y = gm_gen_node(gen, OPS[gm_gen_random(gen, 2)], 1, &x, NULL);
    gm_gen_keep(gen, gm_gen_tame(gen, y, gm_tensor_count(&desc)));
}

static void sampling(struct gm_gen *gen, uint64_t vocab, uint64_t samples, uint64_t seq)
{
    const uint64_t count = samples * seq, limits[] = {vocab, seq}, how[] = {seq, f32(0.7F)};
    const gm_value given[] = {
        gm_gen_index(gen, vocab, 2, (uint64_t[]){samples, GM_PROMPT_HEAD + seq + 1}),
        gm_gen_index(gen, vocab, 1, &count)};
    const gm_value rows = gm_gen_node(gen, GM_OP_ANSWER_ROWS, 2, given, limits);
    const gm_value inputs[] = {gm_gen_frozen(gen, 2, (uint64_t[]){count, vocab}), rows + 2};
    gm_gen_sink(gen, gm_gen_node(gen, GM_OP_SAMPLE, 2, inputs, how));
}

/* Rows by index, or by the argmax of other rows. */
static void embedding(struct gm_gen *gen)
{
    uint64_t vocab = gm_gen_size(gen, 65);
    uint64_t table[] = {vocab, gm_gen_size(gen, 33)};
    uint64_t ids[] = {gm_gen_size(gen, 5), gm_gen_size(gen, 17)};
    gm_value index;
    if (gm_gen_random(gen, 2) == 0) {
        index = gm_gen_index(gen, vocab, 2, ids);
        if (vocab % 2 == 0) {
            index = gm_gen_node(gen, GM_OP_UNPACK, 1, &index, NULL);
            gm_gen_sink(gen,
                        gm_gen_node(gen, GM_OP_FIRST_KEYS, 1, (gm_value[]){index + 1}, &vocab));
        } else {
            sampling(gen, vocab, ids[0], ids[1]);
        }
    } else {
        uint64_t scores[] = {ids[0], ids[1], vocab};
        gm_value x = gm_gen_fresh(gen, 3, scores);
        index = gm_gen_node(gen, GM_OP_ARGMAX, 1, &x, NULL);
        gm_gen_sink(gen, index);
        gm_value both[] = {x, gm_gen_fresh(gen, 1, &vocab)};
        uint64_t percent = 50;
        gm_gen_sink(gen, gm_gen_node(gen, GM_OP_MIDDLE, 2, both, &percent)); /* no gradient */
    }
    gm_value rows = gm_gen_node(gen, GM_OP_EMBEDDING, 2,
                                (gm_value[]){gm_gen_fresh(gen, 2, table), index}, NULL);
    uint64_t padding[] = {gm_gen_random(gen, vocab), gm_gen_random(gen, 2)};
    if (gm_gen_random(gen, 2) == 0)
        rows = gm_gen_node(gen, GM_OP_PADDING, 2, (gm_value[]){rows, index}, padding);
    gm_gen_keep(gen, rows);
}

static void norm(struct gm_gen *gen)
{
    gm_value x = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, x);
    uint64_t cols = gm_tensor_cols(&desc);
    uint64_t eps = f32(1e-3F);
    gm_value w = gm_gen_fresh(gen, 1, &cols);
    const uint64_t choice = gm_tensor_rows(&desc) % 4;
    if (choice < 2)
        x = gm_gen_node(gen, GM_OP_SOFTMAX, 1, &x, &choice);
    gm_gen_keep(gen, gm_gen_random(gen, 2) == 0
                         ? gm_gen_node(gen, GM_OP_RMSNORM, 2, (gm_value[]){x, w}, &eps)
                         : gm_gen_node(gen, GM_OP_LAYERNORM, 3,
                                       (gm_value[]){x, w, gm_gen_fresh(gen, 1, &cols)}, &eps));
}

static void rope(struct gm_gen *gen)
{
    uint64_t head_dim = 2 * gm_gen_size(gen, 16);
    uint64_t dims[] = {gm_gen_size(gen, 3), gm_gen_size(gen, 33), head_dim * gm_gen_size(gen, 3)};
    uint64_t table[] = {dims[1], head_dim, f32(10000.0F)};
    uint64_t angles[] = {head_dim,  f32(10000.0F), f32(gm_gen_random(gen, 2) == 0 ? 1.0F : 8.0F),
                         f32(1.0F), f32(4.0F),     f32(64.0F)};
    gm_value cosines;
    if (gm_gen_random(gen, 2) == 0) {
        gm_value positions = gm_gen_index(gen, 4096, 1, &dims[1]);
        cosines = gm_gen_node(gen, GM_OP_ROPE_ANGLES, 1, &positions, angles);
    } else {
        cosines = gm_gen_node(gen, GM_OP_ROPE_TABLE, 0, NULL, table);
    }
    uint64_t attrs[] = {head_dim, gm_gen_random(gen, 2)};
    gm_value x = gm_gen_fresh(gen, 3, dims);
    gm_gen_keep(gen, gm_gen_node(gen, GM_OP_ROPE, 3, (gm_value[]){x, cosines, cosines + 1}, attrs));
}

/* A linear attention, three times as long as `like`, so that some have a second chunk. */
static void delta_rule(struct gm_gen *gen, gm_value like, uint64_t heads, uint64_t key_heads)
{
    const struct gm_tensor_desc v = gm_gen_desc(gen, like);
    const uint64_t t_count = 3 * v.dims[1], dims[] = {v.dims[0], t_count, v.dims[2]};
    const uint64_t period = 50, taps[] = {v.dims[2], 3}, gate[] = {v.dims[0], t_count, 2 * heads};
    const uint64_t keys[] = {0, v.dims[2] / heads * key_heads}, minus = f32(-1.0F);
    const uint64_t small = f32(0.2F);
    gm_value offsets = gm_builder_node(gen->builder, GM_OP_IOTA, 0, NULL, &period, 2, dims);
    gm_value conv[] = {gm_gen_fresh(gen, 3, dims), gm_gen_fresh(gen, 2, taps), offsets};
    gm_value y = gm_gen_node(gen, GM_OP_CAUSAL_CONV, 3, conv, NULL);
    gm_value q = gm_gen_node(gen, GM_OP_SLICE_COLS, 1, &y, keys);
    gm_value k = gm_gen_node(gen, GM_OP_SIGMOID, 1, &q, NULL);
    k = gm_gen_node(gen, GM_OP_SCALE, 1, &k, &small);
    gm_value gates = gm_gen_fresh(gen, 3, gate);
    gates = gm_gen_node(gen, GM_OP_EXP, 1, &gates, NULL);
    gates = gm_gen_node(gen, GM_OP_SOFTPLUS, 1, &gates, NULL);
    gates = gm_gen_node(gen, GM_OP_SCALE, 1, &gates, &minus);
    gm_gen_keep(gen, gm_gen_node(gen, GM_OP_DELTA_RULE, 5, (gm_value[]){q, k, y, gates, offsets},
                                 (uint64_t[]){heads, key_heads}));
}

static void attention(struct gm_gen *gen)
{
    uint64_t kv_heads = 1 + gm_gen_random(gen, 3);
    uint64_t heads = kv_heads * (1 + gm_gen_random(gen, 3));
    uint64_t head_dim = gm_gen_size(gen, 17);
    uint64_t q[] = {gm_gen_size(gen, 3), gm_gen_size(gen, 48), heads * head_dim};
    uint64_t kv[] = {q[0], q[1], kv_heads * head_dim};
    uint64_t attrs[] = {heads, kv_heads, gm_gen_random(gen, 2), f32(0.3F)};
    gm_value inputs[] = {gm_gen_fresh(gen, 3, q), gm_gen_fresh(gen, 3, kv),
                         gm_gen_fresh(gen, 3, kv), GM_VALUE_NONE};
    if (head_dim == 5 || head_dim == 16)
        delta_rule(gen, inputs[0], heads, kv_heads);
    if (gm_gen_random(gen, 3) != 0) {
        const bool masked = q[1] % 2 != 0;
        if (masked)
            inputs[3] = gm_builder_node(gen->builder, GM_OP_IOTA, 0, NULL, &head_dim, 2, q);
        gm_gen_keep(gen, gm_gen_node(gen, GM_OP_ATTENTION, masked ? 4 : 3, inputs, attrs));
        return;
    }
    uint64_t past[] = {q[0], gm_gen_size(gen, 33), kv[2]};
    uint64_t next[] = {heads, kv_heads, f32(0.3F)};
    gm_value behind[] = {inputs[0],
                         inputs[1],
                         inputs[2],
                         gm_gen_fresh(gen, 3, past),
                         gm_gen_fresh(gen, 3, past),
                         gm_gen_index(gen, past[1] + 1, 1, &q[1])};
    gm_gen_sink(gen, gm_gen_node(gen, GM_OP_ATTENTION_NEXT, 6, behind, next)); /* no gradient */
}

static void channels_last(struct gm_gen *gen, gm_value x, const uint64_t dims[4])
{
    const uint64_t groups = gm_gen_random(gen, 2) == 0 ? 1 : dims[3];
    const uint64_t stride = 1 + gm_gen_random(gen, 2), dilation = 1 + gm_gen_random(gen, 2);
    const uint64_t w[] = {groups * gm_gen_size(gen, 3), dims[3] / groups, 3, 3};
    const uint64_t conv[] = {1, 1, dilation, dilation, dilation, dilation, groups};
    const uint64_t pool[] = {stride, stride, 1, 1, 3, 3};
    const uint64_t y[] = {dims[0], (dims[1] - 1) / stride + 1, (dims[2] - 1) / stride + 1, dims[3]};
    x = gm_builder_node(gen->builder, GM_OP_MAX_POOL, 1, &x, pool, 4, y);
    gm_gen_sink(gen, x + 1);
    const gm_value inputs[] = {x, gm_gen_fresh(gen, 4, w), gm_gen_fresh(gen, 1, w)};
    x = gm_gen_node(gen, GM_OP_CONV, 2 + (uint32_t)gm_gen_random(gen, 2), inputs, conv);
    gm_gen_keep(gen, gm_gen_tame(gen, x, 9 * w[1]));
}

static void image(struct gm_gen *gen)
{
    uint64_t x_dims[] = {gm_gen_size(gen, 3), gm_gen_size(gen, 5), 4 + gm_gen_size(gen, 13),
                         4 + gm_gen_size(gen, 13)};
    gm_value x = gm_gen_fresh(gen, 4, x_dims);
    if (x_dims[2] % 3 == 0) {
        channels_last(gen, x, x_dims);
        return;
    }
    if (gm_gen_random(gen, 2) == 0) {
        uint64_t window[] = {1 + gm_gen_random(gen, 3), 1 + gm_gen_random(gen, 3),
                             1 + gm_gen_random(gen, 3), 1 + gm_gen_random(gen, 3)};
        gm_value pooled = gm_gen_node(gen, GM_OP_MAX_POOL2D, 1, &x, window);
        gm_gen_sink(gen, pooled + 1);
        gm_gen_keep(gen, pooled);
        return;
    }
    uint64_t w_dims[] = {gm_gen_size(gen, 8), x_dims[1], 1 + gm_gen_random(gen, 4),
                         1 + gm_gen_random(gen, 4)};
    uint64_t attrs[] = {1 + gm_gen_random(gen, 3), 1 + gm_gen_random(gen, 3), gm_gen_random(gen, 3),
                        gm_gen_random(gen, 3)};
    gm_value inputs[] = {x, gm_gen_fresh(gen, 4, w_dims), gm_gen_fresh(gen, 1, &w_dims[0])};
    gm_value y = gm_gen_node(gen, GM_OP_CONV2D, 2 + (uint32_t)gm_gen_random(gen, 2), inputs, attrs);
    gm_gen_keep(gen, gm_gen_tame(gen, y, w_dims[1] * w_dims[2] * w_dims[3]));
}

static void channels(struct gm_gen *gen)
{
    gm_value x = gm_gen_pick(gen);
    struct gm_tensor_desc desc = gm_gen_desc(gen, x);
    if (desc.rank < 2)
        return;
    if (gm_gen_random(gen, 2) == 0) {
        gm_value b = gm_gen_fresh(gen, 1, &desc.dims[1]);
        gm_gen_keep(gen, gm_gen_node(gen, GM_OP_ADD_CHANNEL, 2, (gm_value[]){x, b}, NULL));
        return;
    }
    gm_value sums = gm_gen_node(gen, GM_OP_SUM_CHANNELS, 1, &x, NULL);
    gm_gen_keep(gen, gm_gen_tame(gen, sums, gm_tensor_count(&desc) / desc.dims[1]));
}

void gm_gen_any_op(struct gm_gen *gen)
{
    static void (*const FAMILIES[])(struct gm_gen *) = {
        pair,   scale,     move, columns, rows,      activation, matmul,  matmul_batched,
        reduce, embedding, norm, rope,    attention, image,      channels};
    FAMILIES[gm_gen_random(gen, sizeof(FAMILIES) / sizeof(FAMILIES[0]))](gen);
}
