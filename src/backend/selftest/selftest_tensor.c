/* Tensor cores beside integers: one program, run in both ways. Nobody who makes them says how
   they add, so a device shows that it adds as kernels/num/tc.h does before anything relies on it.
 */
#include <stdio.h>
#include <string.h>

#include "backend/selftest/selftest_trial.h"
#include "backend/selftest/tc_vectors.h"
#include "kernels/num/span.h"
#include "trust/random.h"

/* Sizes for which lower_gpu_tensor.c chooses another kernel, or the same in another way. */
struct matmul {
    uint64_t batch; /* 0: as many as the device has compute units */
    uint64_t m, n, k;
    bool trans_a, trans_b, bias;
    uint32_t odd; /* as in gm_trial_input */
};

static const struct matmul MATMULS[] = {
    {.batch = 0, .m = 100, .n = 121, .k = 40, .odd = 12},                     /* large tiles */
    {.batch = 2, .m = 60, .n = 70, .k = 1100, .trans_b = true},               /* segments in turn */
    {.batch = 1, .m = 60, .n = 63, .k = 2090, .trans_a = true, .bias = true}, /* side by side */
    {.batch = 1, .m = 33, .n = 70, .k = 17, .trans_a = true, .trans_b = true, .odd = 2},
    {.batch = 1, .m = 130, .n = 198, .k = 70, .bias = true}, /* beyond the largest tile */
};

/* The first of the program: each known answer's left row by every right one. */
static const struct matmul VECTORS = {.batch = 1,
                                      .m = GM_TC_VECTOR_COUNT,
                                      .n = GM_TC_VECTOR_COUNT,
                                      .k = GM_TC_VECTOR_TERMS,
                                      .trans_b = true};

struct attention {
    uint64_t t_count, heads, kv_heads, head_dim;
    bool infinite; /* the last of its values */
    bool first;    /* it has that operand: each query has a window of its own */
};

/* Causal all: a mask cuts through a step, which an infinity makes a case of its own. What
   goes beyond a segment is added up in f32 there as anywhere, and tried by matmuls. */
static const struct attention ATTENTIONS[] = {
    {.t_count = 150, .heads = 2, .kv_heads = 1, .head_dim = 64},
    {.t_count = 70, .heads = 1, .kv_heads = 1, .head_dim = 64, .infinite = true},
    {.t_count = 70, .heads = 1, .kv_heads = 1, .head_dim = 104}, /* two panels */
    {.t_count = 66, .heads = 1, .kv_heads = 1, .head_dim = 136}, /* three, in two tiles */
    {.t_count = 18, .heads = 1, .kv_heads = 1, .head_dim = 264}, /* five */
    {.t_count = 200, .heads = 1, .kv_heads = 1, .head_dim = 8, .infinite = true, .first = true},
};

struct convolution {
    uint64_t side, stride;
    bool infinite; /* the last of its weights */
};

/* With padding all: windows reach beyond the image, which an infinity makes a case of its own. */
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
    COPY_COUNT = 4, /* of attention */
    /* The first case of each kind. */
    CASE_MATMULS = 1,
    CASE_ATTENTIONS = CASE_MATMULS + MATMUL_COUNT,
    CASE_CONVOLUTIONS = CASE_ATTENTIONS + ATTENTION_COUNT,
    CASE_NEIGHBOURS = CASE_CONVOLUTIONS + CONVOLUTION_COUNT,
    CASE_NORMS,
    CASE_ROPE,
    CASE_NF4,
    CASE_EXPERTS,
    CASE_CACHED,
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
    const uint32_t flat = batch == 1; /* without the first dimension */
    gm_value in[3];
    in[0] = gm_trial_input(t, 3 - flat, a + flat, p->odd, GM_TRIAL_ORDINARY);
    in[1] = gm_trial_input(t, 3 - flat, b + flat, p->odd, GM_TRIAL_ORDINARY);
    if (p->bias)
        in[2] = gm_trial_input(t, 1, &p->n, p->odd, GM_TRIAL_ORDINARY);
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_MATMUL, 2 + p->bias, in, attrs, 0, NULL),
                     1);
}

/* What a device may fuse with matmuls: weights of 16 bits, a sum, an activation with a gate, and
   the copy in bf16 that the next matmul reads. */
static void neighbours_add(struct gm_trial *t)
{
    const uint64_t wide[2] = {38, 64}, narrow[2] = {64, 38}, square[2] = {38, 38};
    const gm_value x = gm_trial_input(t, 2, square, 0, GM_TRIAL_MODERATE);
    const gm_value addend = gm_trial_input(t, 2, wide, 0, GM_TRIAL_MODERATE);
    const gm_value up =
        gm_trial_typed(t, gm_tensor_desc_make(GM_DTYPE_BF16, 2, wide), 0, GM_TRIAL_MODERATE);
    const gm_value down =
        gm_trial_typed(t, gm_tensor_desc_make(GM_DTYPE_F16, 2, narrow), 0, GM_TRIAL_MODERATE);
    const gm_value sum = gm_trial_pair(t, GM_OP_ADD, gm_trial_pair(t, GM_OP_MATMUL, x, up), addend);
    const gm_value gate = gm_builder_node(t->builder, GM_OP_SILU, 1, &sum, NULL, 0, NULL);
    gm_trial_outputs(
        t, gm_trial_pair(t, GM_OP_MATMUL, gm_trial_pair(t, GM_OP_MUL, gate, sum), down), 1);
    gm_trial_outputs(t, gm_trial_pair(t, GM_OP_MATMUL, gm_trial_pair(t, GM_OP_MATMUL, x, up), down),
                     1);
}

/* And a norm, its gradient with a sum, and a bias's gradient. */
static void norms_add(struct gm_trial *t)
{
    const uint64_t tall[2] = {100, 8}, flat[2] = {8, 100}, turned[3] = {1, 0, 0};
    const uint64_t eps = gm_attr_from_f32(1e-5f);
    const gm_value left = gm_trial_input(t, 2, tall, 0, GM_TRIAL_MODERATE);
    const gm_value x =
        gm_trial_pair(t, GM_OP_MATMUL, left, gm_trial_input(t, 2, flat, 0, GM_TRIAL_MODERATE));
    const gm_value w = gm_trial_input(t, 1, flat + 1, 0, GM_TRIAL_MODERATE);
    const gm_value forward[3] = {x, w, gm_trial_input(t, 1, flat + 1, 0, GM_TRIAL_MODERATE)};
    const gm_value y = gm_builder_node(t->builder, GM_OP_LAYERNORM, 3, forward, &eps, 0, NULL);
    const gm_value back[5] = {x, w, y + 1, y + 2, y};
    const gm_value dx = gm_builder_node(t->builder, GM_OP_LAYERNORM_GRAD_X, 5, back, NULL, 0, NULL);
    const gm_value sum = gm_trial_pair(t, GM_OP_ADD, dx, x),
                   gated = gm_trial_pair(t, GM_OP_MUL, sum, y);
    const gm_value factors[2] = {left, sum};
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &gated, NULL, 0, NULL), 1);
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, factors, turned, 0, NULL), 1);
}

/* And the copy that RoPE writes. */
static void rope_add(struct gm_trial *t)
{
    const uint64_t angles[2] = {5, 8}, attrs[2] = {16, 0}, turned[3] = {0, 1, 0};
    const gm_value x = gm_trial_input(t, 3, (uint64_t[]){2, 5, 48}, 0, GM_TRIAL_MODERATE);
    const gm_value cosines = gm_trial_input(t, 2, angles, 0, GM_TRIAL_MODERATE);
    const gm_value in[3] = {x, cosines, gm_trial_input(t, 2, angles, 0, GM_TRIAL_MODERATE)};
    const gm_value y = gm_builder_node(t->builder, GM_OP_ROPE, 3, in, attrs, 0, NULL);
    gm_trial_outputs(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){y, y}, turned, 0, NULL), 1);
}

/* And weights in NF4, whose columns and whose rows are the terms, for more than a few rows. */
static void nf4_add(struct gm_trial *t)
{
    const uint64_t turned[3] = {0, 1, 0};
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_NF4, 2, (uint64_t[]){38, 64});
    const gm_value w = gm_trial_typed(t, desc, 0, GM_TRIAL_MODERATE);
    const gm_value y = gm_trial_pair(
        t, GM_OP_MATMUL, gm_trial_input(t, 2, (uint64_t[]){66, 38}, 0, GM_TRIAL_MODERATE), w);
    gm_trial_outputs(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){y, w}, turned, 0, NULL), 1);
}

/* And the copy that attention writes for a matmul. */
static void attention_copy_add(struct gm_trial *t, uint64_t head_dim)
{
    const uint64_t attrs[4] = {1, 1, 1, gm_attr_from_f32(0.125f)}, turned[3] = {0, 1, 0};
    const gm_value x = gm_trial_input(t, 3, (uint64_t[]){1, 20, head_dim}, 0, GM_TRIAL_MODERATE);
    const gm_value o =
        gm_builder_node(t->builder, GM_OP_ATTENTION, 3, (gm_value[]){x, x, x}, attrs, 0, NULL);
    gm_trial_outputs(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){o, o}, turned, 0, NULL), 1);
}

/* And the copy of one matmul of large tiles. The TRACED_NODES after that are hashed: by a matmul,
   by one that adds something afterwards, by a kernel on single elements, and at the run's end. */
static void large_tiles_add(struct gm_trial *t, uint64_t units)
{
    const gm_value tall = gm_trial_input(t, 2, (uint64_t[]){100 * units, 8}, 0, GM_TRIAL_MODERATE);
    const gm_value wide = gm_trial_input(t, 2, (uint64_t[]){8, 128}, 0, GM_TRIAL_MODERATE);
    const gm_value narrow = gm_trial_input(t, 2, (uint64_t[]){128, 8}, 0, GM_TRIAL_MODERATE);
    gm_trial_outputs(
        t, gm_trial_pair(t, GM_OP_MATMUL, gm_trial_pair(t, GM_OP_MATMUL, tall, wide), narrow), 1);
    const gm_value ragged = gm_trial_pair(
        t, GM_OP_MATMUL, tall, gm_trial_input(t, 2, (uint64_t[]){8, 100}, 0, GM_TRIAL_MODERATE));
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &ragged, NULL, 0, NULL), 1);
    const gm_value term = gm_trial_pair(t, GM_OP_MATMUL, tall, wide);
    const gm_value other = gm_trial_pair(
        t, GM_OP_MATMUL, tall, gm_trial_input(t, 2, (uint64_t[]){8, 128}, 0, GM_TRIAL_MODERATE));
    const gm_value sum = gm_trial_pair(t, GM_OP_ADD, term, other);
    gm_trial_outputs(
        t, gm_trial_pair(t, GM_OP_MATMUL, gm_trial_pair(t, GM_OP_MUL, sum, term), narrow), 1);
}

static gm_value first_add(struct gm_trial *t, uint64_t t_count)
{
    char name[16];
    (void)snprintf(name, sizeof name, "x%u", t->count++);
    return gm_builder_input(t->builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){1, t_count}));
}

static void attention_add(struct gm_trial *t, const struct attention *a)
{
    const uint64_t wide[3] = {1, a->t_count, a->heads * a->head_dim};
    const uint64_t narrow[3] = {1, a->t_count, a->kv_heads * a->head_dim};
    const uint64_t attrs[4] = {a->heads, a->kv_heads, 1, gm_attr_from_f32(0.125f)};
    gm_value in[8]; /* q, k, v; o, m, l; what comes back to o; first */
    in[0] = gm_trial_input(t, 3, wide, 0, GM_TRIAL_MODERATE);
    in[1] = gm_trial_input(t, 3, narrow, 0, GM_TRIAL_MODERATE);
    in[2] = gm_trial_input(t, 3, narrow, 0, GM_TRIAL_MODERATE);
    t->values[t->count - 1].infinite = a->infinite;
    in[6] = gm_trial_input(t, 3, wide, 0, GM_TRIAL_MODERATE);
    if (a->first)
        in[3] = in[7] = first_add(t, a->t_count);
    in[3] = gm_builder_node(t->builder, GM_OP_ATTENTION, 3 + a->first, in, attrs, 0, NULL);
    in[4] = in[3] + 1;
    in[5] = in[3] + 2;
    gm_trial_outputs(t, in[3], 3);
    gm_trial_outputs(
        t, gm_builder_node(t->builder, GM_OP_ATTENTION_GRAD, 7 + a->first, in, attrs, 0, NULL), 3);
}

/* Word i of the spans is drawn up to i, and a row of the cache is the sum of two words at most. */
static void cached_add(struct gm_trial *t)
{
    enum { TOKENS = 28, KEYS = TOKENS * GM_SPAN_WORDS, HEADS = 2, HEAD_DIM = 72, WINDOW = 50 };
    const struct gm_tensor_desc q =
        gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){TOKENS, 1, HEADS * HEAD_DIM});
    const struct gm_tensor_desc cache =
        gm_tensor_desc_make(GM_DTYPE_BF16, 2, (uint64_t[]){2 * KEYS, 2 * HEAD_DIM});
    const uint64_t attrs[GM_OP_ATTRS_MAX] = {HEADS, 1, gm_attr_from_f32(0.125f), WINDOW, KEYS};
    gm_value in[3];
    in[0] = gm_trial_typed(t, q, 0, GM_TRIAL_MODERATE);
    in[1] = gm_trial_typed(t, cache, 0, GM_TRIAL_MODERATE);
    in[2] = first_add(t, KEYS);
    gm_trial_outputs(t, gm_builder_planned(t->builder, GM_OP_ATTENTION_CACHED, 3, in, attrs, q), 1);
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
    const gm_value image = gm_trial_input(t, 4, x, 0, GM_TRIAL_MODERATE);
    const gm_value weights = gm_trial_input(t, 4, w, 0, GM_TRIAL_MODERATE);
    t->values[t->count - 1].infinite = c->infinite;
    const gm_value dy = gm_trial_input(t, 4, y, 0, GM_TRIAL_MODERATE);
    const gm_value forward[2] = {image, weights}, back[2] = {weights, dy}, of_w[2] = {image, dy};
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_CONV2D, 2, forward, attrs, 0, NULL), 1);
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_CONV2D_GRAD_X, 2, back, attrs, 0, NULL),
                     1);
    gm_trial_outputs(t, gm_builder_node(t->builder, GM_OP_CONV2D_GRAD_W, 2, of_w, attrs_w, 0, NULL),
                     1);
}

static void case_add(struct gm_trial *t, uint32_t index, uint64_t units)
{
    if (index < CASE_ATTENTIONS)
        matmul_add(t, index == 0 ? &VECTORS : &MATMULS[index - CASE_MATMULS], units);
    else if (index < CASE_CONVOLUTIONS)
        attention_add(t, &ATTENTIONS[index - CASE_ATTENTIONS]);
    else if (index < CASE_NEIGHBOURS)
        convolution_add(t, &CONVOLUTIONS[index - CASE_CONVOLUTIONS]);
    else if (index == CASE_NEIGHBOURS)
        neighbours_add(t);
    else if (index == CASE_NORMS)
        norms_add(t);
    else if (index == CASE_ROPE)
        rope_add(t);
    else if (index == CASE_NF4)
        nf4_add(t);
    else if (index == CASE_EXPERTS)
        gm_trial_experts_add(t);
    else if (index == CASE_CACHED)
        cached_add(t);
    else if (index < CASE_LARGE_TILES)
        attention_copy_add(t, index - CASE_COPIES < 3 ? 64 * (index - CASE_COPIES + 1) : 288);
    else
        large_tiles_add(t, units);
}

static bool vectors_fill(const struct gm_trial *t, uint32_t index, uint32_t *words)
{
    if (index >= VECTOR_INPUTS || t->first > 0)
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

static enum gm_status cores_check(struct gm_trial *t, enum gm_warpgroups warpgroups,
                                  struct gm_error *err)
{
    t->device->warpgroups = warpgroups;
    return gm_trial_check(t, err);
}

/* Where they fail, the device loses some of its speed and not all. */
static enum gm_status warpgroups_try(struct gm_trial *t, struct gm_error *err)
{
    const enum gm_status status = cores_check(t, GM_WARPGROUPS_ALWAYS, err);
    t->device->warpgroups = status == GM_OK ? GM_WARPGROUPS_WHERE_FASTER : GM_WARPGROUPS_NEVER;
    if (status != GM_OK)
        gm_device_reason_add(t->device, "%s: without wgmma, which failed the start-up test: %s%s",
                             gm_profile_name(t->device->native),
                             status == GM_UNTRUSTED ? "different bits in " : "", err->text);
    return status == GM_UNAVAILABLE ? status : GM_OK;
}

static enum gm_status trial_compare(struct gm_trial *t, struct gm_error *err)
{
    const bool has_warpgroups = t->device->warpgroups != GM_WARPGROUPS_NEVER;
    GM_TRY(gm_trial_begin(t, err));
    GM_TRY(cores_check(t, GM_WARPGROUPS_NEVER, err));
    return has_warpgroups ? warpgroups_try(t, err) : GM_OK;
}

enum gm_status gm_selftest_tensor_apply(struct gm_device *device, struct gm_error *err)
{
    struct gm_trial t = {.device = device, .profile = device->native, .end = CASE_COUNT};
    struct gm_error fault = {0};
    const char *name = gm_profile_name(device->native);
    if (device->native == GM_PROFILE_EXACT)
        return GM_OK;
    gm_random_fill(&t.seed, sizeof t.seed);
    const enum gm_status status = trial_compare(&t, &fault);
    gm_trial_fini(&t);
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
