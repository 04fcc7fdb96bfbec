/* Runs one program on tensor cores and again with their integer emulation, and compares the bits.
   No vendor documents how tensor cores add, so a device must show that it adds as kernels/num/tc.h
   does before anything relies on it. */
#include <stdio.h>
#include <string.h>

#include "backends/common/selftest/selftest_trial.h"
#include "backends/common/selftest/tc_vectors.h"
#include "foundations/trust/random.h"
#include "kernels/num/span.h"

/* A matmul test case. The sizes are chosen so that each case makes lower_gpu_tensor.c pick a
   different kernel, or use one in a different way. */
struct matmul {
    uint64_t batch; /* 0: as many as the device has compute units */
    uint64_t m, n, k;
    bool trans_a, trans_b, bias;
    uint32_t odd; /* about one element in `odd` is an edge case, as in gm_trial_input_add */
};

static const struct matmul MATMULS[] = {
    {.batch = 0, .m = 100, .n = 121, .k = 40, .odd = 12}, /* large tiles */
    /* each thread block sums several segments of K */
    {.batch = 2, .m = 60, .n = 70, .k = 1100, .trans_b = true},
    /* the segments of K run in parallel (split-K) */
    {.batch = 1, .m = 60, .n = 63, .k = 2090, .trans_a = true, .bias = true},
    {.batch = 1, .m = 33, .n = 70, .k = 17, .trans_a = true, .trans_b = true, .odd = 2},
    {.batch = 1, .m = 130, .n = 198, .k = 70, .bias = true}, /* larger than the largest tile */
};

/* The first matmul multiplies the left row of each test vector (tc_vectors.h) by the
   right row of every test vector. */
static const struct matmul VECTORS = {.batch = 1,
                                      .m = GM_TC_VECTOR_COUNT,
                                      .n = GM_TC_VECTOR_COUNT,
                                      .k = GM_TC_VECTOR_TERMS,
                                      .trans_b = true};

struct attention {
    uint64_t t_count, heads, kv_heads, head_dim;
    bool infinite; /* whether the last element of V is infinity */
    bool first;    /* whether an extra operand gives each query's first visible key */
};

/* All cases are causal, so the mask cuts through a tensor core step, and a masked infinity needs
   special handling. */
static const struct attention ATTENTIONS[] = {
    {.t_count = 150, .heads = 2, .kv_heads = 1, .head_dim = 64},
    {.t_count = 70, .heads = 1, .kv_heads = 1, .head_dim = 64, .infinite = true},
    {.t_count = 70, .heads = 1, .kv_heads = 1, .head_dim = 104}, /* two panels of 64 dimensions */
    {.t_count = 66, .heads = 1, .kv_heads = 1, .head_dim = 136}, /* three panels, in two tiles */
    {.t_count = 18, .heads = 1, .kv_heads = 1, .head_dim = 264}, /* five panels */
    {.t_count = 200, .heads = 1, .kv_heads = 1, .head_dim = 8, .infinite = true, .first = true},
    /* These have an 8B model's heads, and cross a segment of the dot rule and a block of the sum
       rule. */
    {.t_count = 1100, .heads = 2, .kv_heads = 1, .head_dim = 128},
    {.t_count = 4200, .heads = 2, .kv_heads = 1, .head_dim = 128, .first = true},
};

struct convolution {
    uint64_t side, stride;
    bool infinite; /* whether the last weight is infinity */
};

/* All cases are padded, so windows reach beyond the image, where an infinite weight needs special
   handling. */
static const struct convolution CONVOLUTIONS[] = {
    {.side = 9, .stride = 1},
    {.side = 8, .stride = 2, .infinite = true},
};

enum {
    MATMUL_COUNT = sizeof MATMULS / sizeof *MATMULS,
    ATTENTION_COUNT = sizeof ATTENTIONS / sizeof *ATTENTIONS,
    CONVOLUTION_COUNT = sizeof CONVOLUTIONS / sizeof *CONVOLUTIONS,
    VECTOR_INPUTS = 2,
    TRACED_NODES = 7,
    COPY_COUNT = 4, /* the cases in which attention also writes a bf16 copy of its output */
    /* The index of the first test case of each kind. Attention comes first. */
    CASE_VECTORS = ATTENTION_COUNT,
    CASE_MATMULS,
    CASE_CONVOLUTIONS = CASE_MATMULS + MATMUL_COUNT,
    CASE_NEIGHBOURS = CASE_CONVOLUTIONS + CONVOLUTION_COUNT,
    CASE_NORMS,
    CASE_BATCH_NORM,
    CASE_WINDOWS,
    CASE_ROPE,
    CASE_NF4,
    CASE_EXPERTS,
    CASE_CACHED,
    CASE_WAVES,
    CASE_COPIES,
    CASE_LARGE_TILES = CASE_COPIES + COPY_COUNT,
    CASE_COUNT,
};

static void matmul_add(struct gm_trial *t, const struct matmul *p, uint64_t units)
{
    const uint64_t batch = p->batch == 0 ? units : p->batch;
    const uint64_t a[3] = {batch, p->trans_a ? p->k : p->m, p->trans_a ? p->m : p->k};
    const uint64_t b[3] = {batch, p->trans_b ? p->n : p->k, p->trans_b ? p->k : p->n};
    const uint64_t attrs[3] = {p->trans_a, p->trans_b, batch > 1};
    const uint32_t flat = batch == 1; /* 1 if the batch dimension is left out */
    gm_value in[3];
    in[0] = gm_trial_input_add(t, 3 - flat, a + flat, p->odd, GM_TRIAL_ORDINARY);
    in[1] = gm_trial_input_add(t, 3 - flat, b + flat, p->odd, GM_TRIAL_ORDINARY);
    if (p->bias)
        in[2] = gm_trial_input_add(t, 1, &p->n, p->odd, GM_TRIAL_ORDINARY);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2 + p->bias, in, attrs, 0, NULL), 1);
}

/* Adds operations that a device may fuse with matmuls: reading 16-bit weights, an addition, a gated
   activation, and writing the bf16 copy that the next matmul reads. */
static void fusable_ops_add(struct gm_trial *t)
{
    const uint64_t wide[2] = {38, 64}, narrow[2] = {64, 38}, square[2] = {38, 38};
    const gm_value x = gm_trial_input_add(t, 2, square, 0, GM_TRIAL_MODERATE);
    const gm_value addend = gm_trial_input_add(t, 2, wide, 0, GM_TRIAL_MODERATE);
    const gm_value up =
        gm_trial_typed_input(t, gm_tensor_desc_make(GM_DTYPE_BF16, 2, wide), 0, GM_TRIAL_MODERATE);
    const gm_value down =
        gm_trial_typed_input(t, gm_tensor_desc_make(GM_DTYPE_F16, 2, narrow), 0, GM_TRIAL_MODERATE);
    const gm_value sum =
        gm_trial_binary_op(t, GM_OP_ADD, gm_trial_binary_op(t, GM_OP_MATMUL, x, up), addend);
    const gm_value gate = gm_builder_node(t->builder, GM_OP_SILU, 1, &sum, NULL, 0, NULL);
    gm_trial_outputs_add(
        t, gm_trial_binary_op(t, GM_OP_MATMUL, gm_trial_binary_op(t, GM_OP_MUL, gate, sum), down),
        1);
    gm_trial_outputs_add(
        t, gm_trial_binary_op(t, GM_OP_MATMUL, gm_trial_binary_op(t, GM_OP_MATMUL, x, up), down),
        1);
}

/* Adds more fusable operations: a LayerNorm, its gradient followed by an addition, and a bias's
   gradient. */
static void norms_add(struct gm_trial *t)
{
    const uint64_t tall[2] = {100, 8}, flat[2] = {8, 100}, turned[3] = {1, 0, 0};
    const uint64_t eps = gm_attr_from_f32(1e-5f);
    const gm_value left = gm_trial_input_add(t, 2, tall, 0, GM_TRIAL_MODERATE);
    const gm_value x = gm_trial_binary_op(t, GM_OP_MATMUL, left,
                                          gm_trial_input_add(t, 2, flat, 0, GM_TRIAL_MODERATE));
    const gm_value w = gm_trial_input_add(t, 1, flat + 1, 0, GM_TRIAL_MODERATE);
    const gm_value forward[3] = {x, w, gm_trial_input_add(t, 1, flat + 1, 0, GM_TRIAL_MODERATE)};
    const gm_value y = gm_builder_node(t->builder, GM_OP_LAYERNORM, 3, forward, &eps, 0, NULL);
    const gm_value back[5] = {x, w, y + 1, y + 2, y};
    const gm_value dx = gm_builder_node(t->builder, GM_OP_LAYERNORM_GRAD_X, 5, back, NULL, 0, NULL);
    const gm_value sum = gm_trial_binary_op(t, GM_OP_ADD, dx, x),
                   gated = gm_trial_binary_op(t, GM_OP_MUL, sum, y);
    const gm_value factors[2] = {left, sum};
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &gated, NULL, 0, NULL),
                         1);
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, factors, turned, 0, NULL),
                         1);
}

/* Adds a RoPE that feeds a matmul, to test the bf16 copy that the RoPE kernel writes for it. */
static void rope_add(struct gm_trial *t)
{
    const uint64_t angles[2] = {5, 8}, attrs[2] = {16, 0}, turned[3] = {0, 1, 0};
    const gm_value x = gm_trial_input_add(t, 3, (uint64_t[]){2, 5, 48}, 0, GM_TRIAL_MODERATE);
    const gm_value cosines = gm_trial_input_add(t, 2, angles, 0, GM_TRIAL_MODERATE);
    const gm_value in[3] = {x, cosines, gm_trial_input_add(t, 2, angles, 0, GM_TRIAL_MODERATE)};
    const gm_value y = gm_builder_node(t->builder, GM_OP_ROPE, 3, in, attrs, 0, NULL);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){y, y}, turned, 0, NULL), 1);
}

/* Adds two matmuls with NF4 weights, one of them transposed. They have too many rows for the
   special kernel for few rows. */
static void nf4_add(struct gm_trial *t)
{
    const uint64_t turned[3] = {0, 1, 0};
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_NF4, 2, (uint64_t[]){38, 64});
    const gm_value w = gm_trial_typed_input(t, desc, 0, GM_TRIAL_MODERATE);
    const gm_value y = gm_trial_binary_op(
        t, GM_OP_MATMUL, gm_trial_input_add(t, 2, (uint64_t[]){66, 38}, 0, GM_TRIAL_MODERATE), w);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){y, w}, turned, 0, NULL), 1);
}

/* Adds attention that feeds a matmul, to test the bf16 copy that the attention kernel writes. */
static void attention_copy_add(struct gm_trial *t, uint64_t head_dim)
{
    const uint64_t attrs[4] = {1, 1, 1, gm_attr_from_f32(0.125f)}, turned[3] = {0, 1, 0};
    const gm_value x =
        gm_trial_input_add(t, 3, (uint64_t[]){1, 20, head_dim}, 0, GM_TRIAL_MODERATE);
    const gm_value o =
        gm_builder_node(t->builder, GM_OP_ATTENTION, 3, (gm_value[]){x, x, x}, attrs, 0, NULL);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){o, o}, turned, 0, NULL), 1);
}

/* Adds matmuls that are big enough for the large tiles, one of which writes a bf16 copy. The last
   TRACED_NODES nodes are hashed in every possible way: by a matmul, by a matmul with a fused
   addition, by an elementwise kernel, and at the end of the run. */
static void large_tiles_add(struct gm_trial *t, uint64_t units)
{
    const gm_value tall =
        gm_trial_input_add(t, 2, (uint64_t[]){100 * units, 8}, 0, GM_TRIAL_MODERATE);
    const gm_value wide = gm_trial_input_add(t, 2, (uint64_t[]){8, 128}, 0, GM_TRIAL_MODERATE);
    const gm_value narrow = gm_trial_input_add(t, 2, (uint64_t[]){128, 8}, 0, GM_TRIAL_MODERATE);
    gm_trial_outputs_add(t,
                         gm_trial_binary_op(t, GM_OP_MATMUL,
                                            gm_trial_binary_op(t, GM_OP_MATMUL, tall, wide),
                                            narrow),
                         1);
    const gm_value ragged =
        gm_trial_binary_op(t, GM_OP_MATMUL, tall,
                           gm_trial_input_add(t, 2, (uint64_t[]){8, 100}, 0, GM_TRIAL_MODERATE));
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &ragged, NULL, 0, NULL),
                         1);
    const gm_value term = gm_trial_binary_op(t, GM_OP_MATMUL, tall, wide);
    const gm_value other =
        gm_trial_binary_op(t, GM_OP_MATMUL, tall,
                           gm_trial_input_add(t, 2, (uint64_t[]){8, 128}, 0, GM_TRIAL_MODERATE));
    const gm_value sum = gm_trial_binary_op(t, GM_OP_ADD, term, other);
    gm_trial_outputs_add(
        t, gm_trial_binary_op(t, GM_OP_MATMUL, gm_trial_binary_op(t, GM_OP_MUL, sum, term), narrow),
        1);
}

/* Adds a matmul with more tiles of any size than the device has compute units, so that thread
   blocks follow each other on one unit. */
static void waves_add(struct gm_trial *t, uint64_t units)
{
    const gm_value tall =
        gm_trial_input_add(t, 2, (uint64_t[]){128 * units + 70, 72}, 0, GM_TRIAL_MODERATE);
    const gm_value y =
        gm_trial_binary_op(t, GM_OP_MATMUL, tall,
                           gm_trial_input_add(t, 2, (uint64_t[]){72, 200}, 0, GM_TRIAL_MODERATE));
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &y, NULL, 0, NULL), 1);
}

static gm_value u32_input_add(struct gm_trial *t, uint64_t t_count)
{
    char name[16];
    (void)snprintf(name, sizeof name, "x%u", t->count++);
    return gm_builder_input(t->builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){1, t_count}));
}

/* A device with very few compute units would take too long to emulate long sequences. */
static void attention_add(struct gm_trial *t, const struct attention *a, uint64_t units)
{
    enum { UNITS_MIN = 8, LONG = 1000, SHORT = 20 };
    const uint64_t t_count = units < UNITS_MIN && a->t_count > LONG ? SHORT : a->t_count;
    const uint64_t wide[3] = {1, t_count, a->heads * a->head_dim};
    const uint64_t narrow[3] = {1, t_count, a->kv_heads * a->head_dim};
    const uint64_t attrs[4] = {a->heads, a->kv_heads, 1, gm_attr_from_f32(0.125f)};
    /* The operands are q, k, v, the forward outputs o, m and l, the gradient of o, and each query's
       first visible key. */
    gm_value in[8];
    in[0] = gm_trial_input_add(t, 3, wide, 0, GM_TRIAL_MODERATE);
    in[1] = gm_trial_input_add(t, 3, narrow, 0, GM_TRIAL_MODERATE);
    in[2] = gm_trial_input_add(t, 3, narrow, 0, GM_TRIAL_MODERATE);
    t->values[t->count - 1].infinite = a->infinite;
    in[6] = gm_trial_input_add(t, 3, wide, 0, GM_TRIAL_MODERATE);
    if (a->first)
        in[3] = in[7] = u32_input_add(t, t_count);
    in[3] = gm_builder_node(t->builder, GM_OP_ATTENTION, 3 + a->first, in, attrs, 0, NULL);
    in[4] = in[3] + 1;
    in[5] = in[3] + 2;
    gm_trial_outputs_add(t, in[3], 3);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_ATTENTION_GRAD, 7 + a->first, in, attrs, 0, NULL), 3);
}

/* Adds attention over a KV cache. Word i of the random spans is at most i, and a cache row's index
   is the sum of at most two such words, so 2 * KEYS rows are enough. */
static void cached_attention_add(struct gm_trial *t)
{
    enum { TOKENS = 28, KEYS = TOKENS * GM_SPAN_WORDS, HEADS = 2, HEAD_DIM = 72, WINDOW = 50 };
    const struct gm_tensor_desc q =
        gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){TOKENS, 1, HEADS * HEAD_DIM});
    const struct gm_tensor_desc cache =
        gm_tensor_desc_make(GM_DTYPE_BF16, 2, (uint64_t[]){2 * KEYS, 2 * HEAD_DIM});
    const uint64_t attrs[GM_OP_ATTRS_MAX] = {HEADS, 1, gm_attr_from_f32(0.125f), WINDOW, KEYS};
    gm_value in[3];
    in[0] = gm_trial_typed_input(t, q, 0, GM_TRIAL_MODERATE);
    in[1] = gm_trial_typed_input(t, cache, 0, GM_TRIAL_MODERATE);
    in[2] = u32_input_add(t, KEYS);
    gm_trial_outputs_add(t, gm_builder_planned(t->builder, GM_OP_ATTENTION_CACHED, 3, in, attrs, q),
                         1);
}

static void convolution_add(struct gm_trial *t, const struct convolution *c)
{
    enum { IMAGES = 2, CHANNELS = 5, RESULTS = 20, WINDOW = 3 };
    const uint64_t places = (c->side + 2 - WINDOW) / c->stride + 1;
    const uint64_t x[4] = {IMAGES, CHANNELS, c->side, c->side};
    const uint64_t w[4] = {RESULTS, CHANNELS, WINDOW, WINDOW};
    const uint64_t y[4] = {IMAGES, RESULTS, places, places};
    const uint64_t attrs[6] = {c->stride, c->stride, 1, 1, c->side, c->side};
    const uint64_t attrs_w[6] = {c->stride, c->stride, 1, 1, WINDOW, WINDOW};
    const gm_value image = gm_trial_input_add(t, 4, x, 0, GM_TRIAL_MODERATE);
    const gm_value weights = gm_trial_input_add(t, 4, w, 0, GM_TRIAL_MODERATE);
    t->values[t->count - 1].infinite = c->infinite;
    const gm_value dy = gm_trial_input_add(t, 4, y, 0, GM_TRIAL_MODERATE);
    const gm_value forward[2] = {image, weights}, back[2] = {weights, dy}, of_w[2] = {image, dy};
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_CONV2D, 2, forward, attrs, 0, NULL),
                         1);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_CONV2D_GRAD_X, 2, back, attrs, 0, NULL), 1);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_CONV2D_GRAD_W, 2, of_w, attrs_w, 0, NULL), 1);
}

/* Adds the three passes of a strided and padded convolution with the channels last. */
static void windows_add(struct gm_trial *t)
{
    const uint64_t x[4] = {2, 7, 7, 5}, w[4] = {20, 5, 3, 3}, attrs[7] = {2, 2, 1, 1, 1, 1, 1};
    const gm_value image = gm_trial_input_add(t, 4, x, 0, GM_TRIAL_MODERATE);
    const gm_value weights = gm_trial_input_add(t, 4, w, 0, GM_TRIAL_MODERATE);
    const gm_value y =
        gm_builder_node(t->builder, GM_OP_CONV, 2, (gm_value[]){image, weights}, attrs, 0, NULL);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_CONV_GRAD_X, 2, (gm_value[]){y, weights}, attrs, 4, x),
        1);
    gm_trial_outputs_add(
        t, gm_builder_node(t->builder, GM_OP_CONV_GRAD_W, 2, (gm_value[]){image, y}, attrs, 4, w),
        1);
}

static void case_add(struct gm_trial *t, uint32_t index, uint64_t units)
{
    if (index < CASE_VECTORS)
        attention_add(t, &ATTENTIONS[index], units);
    else if (index < CASE_CONVOLUTIONS)
        matmul_add(t, index == CASE_VECTORS ? &VECTORS : &MATMULS[index - CASE_MATMULS], units);
    else if (index < CASE_NEIGHBOURS)
        convolution_add(t, &CONVOLUTIONS[index - CASE_CONVOLUTIONS]);
    else if (index == CASE_NEIGHBOURS)
        fusable_ops_add(t);
    else if (index == CASE_NORMS)
        norms_add(t);
    else if (index == CASE_BATCH_NORM)
        gm_trial_batch_norm_add(t);
    else if (index == CASE_WINDOWS)
        windows_add(t);
    else if (index == CASE_ROPE)
        rope_add(t);
    else if (index == CASE_NF4)
        nf4_add(t);
    else if (index == CASE_EXPERTS)
        gm_trial_experts_add(t);
    else if (index == CASE_CACHED)
        cached_attention_add(t);
    else if (index == CASE_WAVES)
        waves_add(t, units);
    else if (index < CASE_LARGE_TILES)
        attention_copy_add(t, index - CASE_COPIES < 3 ? 64 * (index - CASE_COPIES + 1) : 288);
    else
        large_tiles_add(t, units);
}

static bool vectors_fill(const struct gm_trial *t, uint32_t index, uint32_t *words)
{
    if (index >= VECTOR_INPUTS || t->first != CASE_VECTORS)
        return false;
    for (size_t i = 0; i < GM_TC_VECTOR_COUNT; i++) {
        float rows[VECTOR_INPUTS][GM_TC_VECTOR_TERMS];
        gm_tc_vector_rows(&gm_tc_vectors[i], rows);
        memcpy(words + i * GM_TC_VECTOR_TERMS, rows[index], sizeof rows[index]);
    }
    return true;
}

const struct gm_trial_cases gm_trial_tensor_cases = {CASE_COUNT, TRACED_NODES, case_add,
                                                     vectors_fill};

enum gm_status gm_selftest_tensor_apply(struct gm_device *device, struct gm_error *err)
{
    struct gm_trial matmuls = {
        .device = device, .profile = device->native, .first = CASE_VECTORS, .end = CASE_COUNT};
    struct gm_trial attention = {.device = device, .profile = device->native, .end = CASE_VECTORS};
    struct gm_error fault = {0};
    const char *name = gm_profile_name(device->native);
    if (device->native == GM_PROFILE_EXACT)
        return GM_OK;
    gm_random_fill(&matmuls.seed, sizeof matmuls.seed);
    attention.seed = matmuls.seed;
    const enum gm_status status = gm_trials_admit(&matmuls, &attention, &fault);
    gm_trial_fini(&matmuls);
    gm_trial_fini(&attention);
    if (status == GM_UNAVAILABLE)
        return gm_error_set(err, status, "the start-up test cannot be run: %s", fault.text);
    if (status == GM_OK)
        return GM_OK;
    device->native = GM_PROFILE_EXACT;
    if (status == GM_UNTRUSTED)
        gm_device_reason_add(device,
                             "%s: its tensor cores gave different bits in the start-up test, so it "
                             "emulates them with integers (%s)",
                             name, fault.text);
    else
        gm_device_reason_add(device,
                             "%s: emulated with integers, as the start-up test of its tensor cores "
                             "cannot be run: %s",
                             name, fault.text);
    return GM_OK;
}
