/* Tensor cores beside integers: one program, run in both ways. Nobody who makes them says how
   they add, so a device shows that it adds as kernels/num/tc.h does before anything relies on it.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backend/exec.h"
#include "backend/selftest.h"
#include "backend/tc_vectors.h"
#include "base/mem.h"
#include "kernels/num/philox.h"
#include "trust/blake3.h"
#include "trust/random.h"

/* Sizes for which lower_gpu_tensor.c chooses another kernel, or the same in another way. */
struct product {
    uint64_t batch; /* 0: as many as the device has compute units */
    uint64_t m, n, k;
    bool trans_a, trans_b, bias;
    uint32_t odd; /* as in drawn() */
};

static const struct product PRODUCTS[] = {
    {.batch = 0, .m = 100, .n = 121, .k = 40, .odd = 12},                     /* large tiles */
    {.batch = 2, .m = 60, .n = 70, .k = 1100, .trans_b = true},               /* segments in turn */
    {.batch = 1, .m = 60, .n = 63, .k = 2090, .trans_a = true, .bias = true}, /* side by side */
    {.batch = 1, .m = 33, .n = 70, .k = 17, .trans_a = true, .trans_b = true, .odd = 2},
    {.batch = 1, .m = 130, .n = 198, .k = 70, .bias = true}, /* beyond the largest tile */
};

/* The first of the program: each known answer's left row by every right one. */
static const struct product VECTORS = {.batch = 1,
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
   goes beyond a segment is added up in f32 there as anywhere, and tried by products. */
static const struct attention ATTENTIONS[] = {
    {.t_count = 150, .heads = 2, .kv_heads = 1, .head_dim = 64},
    {.t_count = 70, .heads = 1, .kv_heads = 1, .head_dim = 64, .infinite = true},
    {.t_count = 70, .heads = 1, .kv_heads = 1, .head_dim = 104}, /* two panels */
    {.t_count = 66, .heads = 1, .kv_heads = 1, .head_dim = 136}, /* three, in two tiles */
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
    PRODUCT_COUNT = sizeof PRODUCTS / sizeof *PRODUCTS,
    ATTENTION_COUNT = sizeof ATTENTIONS / sizeof *ATTENTIONS,
    CONVOLUTION_COUNT = sizeof CONVOLUTIONS / sizeof *CONVOLUTIONS,
    VECTOR_INPUTS = 2,
    NEIGHBOUR_INPUTS = 21,
    TRACED_NODES = 7,
    INPUTS_MAX = VECTOR_INPUTS + NEIGHBOUR_INPUTS + 3 * PRODUCT_COUNT + 5 * ATTENTION_COUNT +
                 3 * CONVOLUTION_COUNT,
    COPY_COUNT = 3, /* of attention */
    /* The first case of each kind. */
    CASE_PRODUCTS = 1,
    CASE_ATTENTIONS = CASE_PRODUCTS + PRODUCT_COUNT,
    CASE_CONVOLUTIONS = CASE_ATTENTIONS + ATTENTION_COUNT,
    CASE_NEIGHBOURS = CASE_CONVOLUTIONS + CONVOLUTION_COUNT,
    CASE_NORMS,
    CASE_ROPE,
    CASE_NF4,
    CASE_COPIES,
    CASE_LARGE_TILES = CASE_COPIES + COPY_COUNT,
    CASE_COUNT,
    WINDOW_MAX = 40, /* so that whole tiles are masked */
    ORDINARY = 131,  /* `top` of products */
    MODERATE = 129,  /* of the others, where the softmax is to have more than one term */
};

/* About one in `odd` is out of the ordinary: any bits, zero, subnormal or tiny, or a significand
   that leaves no room. 0: none. The others are below 2^(top - 127), the least 2^-16 of that. */
static uint32_t drawn(uint64_t seed, uint64_t stream, uint64_t index, uint32_t odd, uint32_t top)
{
    const struct gm_philox random = gm_philox(seed, stream, index);
    const uint32_t word = random.word[0];
    switch (odd == 0 ? 0 : random.word[1] % (4 * odd)) {
    case 1:
        return word;
    case 2:
        return 0;
    case 3:
        return (word & 0x807fffff) | (word >> 8 & 31) << 23;
    case 4:
        return (word & 0x80000000) | 0x3fff0000;
    default:
        return (word & 0x807fffff) | (top - 1 - random.word[2] % 16) << 23;
    }
}

struct trial {
    struct gm_device *device;
    uint64_t seed; /* another at every start: all starts together try more than any one could */
    struct gm_program *program;
    struct gm_builder *builder; /* until there is the program */
    uint32_t first, end;        /* of the cases that it is made of */
    uint32_t count;             /* of its inputs, so far */
    struct {
        uint32_t odd, top;
        bool infinite; /* the last one */
    } values[INPUTS_MAX];
    struct gm_buffer **inputs;
    struct gm_buffer **outputs;
    uint64_t output_bytes; /* of all */
    char *want, *got;      /* all outputs, one after the other, and a hash of the trace */
};

static gm_value typed_add(struct trial *t, struct gm_tensor_desc desc, uint32_t odd, uint32_t top)
{
    char name[16];
    (void)snprintf(name, sizeof name, "x%u", t->count);
    t->values[t->count].odd = odd;
    t->values[t->count++].top = top;
    return gm_builder_input(t->builder, GM_SOURCE_TENSOR, name, desc);
}

static gm_value input_add(struct trial *t, uint32_t rank, const uint64_t *dims, uint32_t odd,
                          uint32_t top)
{
    return typed_add(t, gm_tensor_desc_make(GM_DTYPE_F32, rank, dims), odd, top);
}

static void outputs_add(struct trial *t, gm_value first, uint32_t count)
{
    char name[24];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "y%u", first + i);
        gm_builder_output(t->builder, name, first + i);
    }
}

static void product_add(struct trial *t, const struct product *p, uint64_t units)
{
    const uint64_t batch = p->batch == 0 ? units : p->batch;
    const uint64_t a[3] = {batch, p->trans_a ? p->k : p->m, p->trans_a ? p->m : p->k};
    const uint64_t b[3] = {batch, p->trans_b ? p->n : p->k, p->trans_b ? p->k : p->n};
    const uint64_t attrs[3] = {p->trans_a, p->trans_b, batch > 1};
    const uint32_t flat = batch == 1; /* without the first dimension */
    gm_value in[3];
    in[0] = input_add(t, 3 - flat, a + flat, p->odd, ORDINARY);
    in[1] = input_add(t, 3 - flat, b + flat, p->odd, ORDINARY);
    if (p->bias)
        in[2] = input_add(t, 1, &p->n, p->odd, ORDINARY);
    outputs_add(t, gm_builder_node(t->builder, GM_OP_MATMUL, 2 + p->bias, in, attrs, 0, NULL), 1);
}

static gm_value pair_add(struct trial *t, enum gm_op op, gm_value a, gm_value b)
{
    const uint64_t plain[3] = {0};
    return gm_builder_node(t->builder, op, 2, (gm_value[]){a, b}, op == GM_OP_MATMUL ? plain : NULL,
                           0, NULL);
}

/* What a device may fuse with products: weights of 16 bits, a sum, an activation with a gate, and
   the copy in bf16 that the next product reads. */
static void neighbours_add(struct trial *t)
{
    const uint64_t wide[2] = {38, 64}, narrow[2] = {64, 38}, square[2] = {38, 38};
    const gm_value x = input_add(t, 2, square, 0, MODERATE);
    const gm_value addend = input_add(t, 2, wide, 0, MODERATE);
    const gm_value up = typed_add(t, gm_tensor_desc_make(GM_DTYPE_BF16, 2, wide), 0, MODERATE);
    const gm_value down = typed_add(t, gm_tensor_desc_make(GM_DTYPE_F16, 2, narrow), 0, MODERATE);
    const gm_value sum = pair_add(t, GM_OP_ADD, pair_add(t, GM_OP_MATMUL, x, up), addend);
    const gm_value gate = gm_builder_node(t->builder, GM_OP_SILU, 1, &sum, NULL, 0, NULL);
    outputs_add(t, pair_add(t, GM_OP_MATMUL, pair_add(t, GM_OP_MUL, gate, sum), down), 1);
    outputs_add(t, pair_add(t, GM_OP_MATMUL, pair_add(t, GM_OP_MATMUL, x, up), down), 1);
}

/* And a norm, its gradient with a sum, and a bias's gradient. */
static void norms_add(struct trial *t)
{
    const uint64_t tall[2] = {100, 8}, flat[2] = {8, 100}, turned[3] = {1, 0, 0};
    const uint64_t eps = gm_attr_from_f32(1e-5f);
    const gm_value left = input_add(t, 2, tall, 0, MODERATE);
    const gm_value x = pair_add(t, GM_OP_MATMUL, left, input_add(t, 2, flat, 0, MODERATE));
    const gm_value w = input_add(t, 1, flat + 1, 0, MODERATE);
    const gm_value forward[3] = {x, w, input_add(t, 1, flat + 1, 0, MODERATE)};
    const gm_value y = gm_builder_node(t->builder, GM_OP_LAYERNORM, 3, forward, &eps, 0, NULL);
    const gm_value back[5] = {x, w, y + 1, y + 2, y};
    const gm_value dx = gm_builder_node(t->builder, GM_OP_LAYERNORM_GRAD_X, 5, back, NULL, 0, NULL);
    const gm_value sum = pair_add(t, GM_OP_ADD, dx, x), gated = pair_add(t, GM_OP_MUL, sum, y);
    const gm_value factors[2] = {left, sum};
    outputs_add(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &gated, NULL, 0, NULL), 1);
    outputs_add(t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, factors, turned, 0, NULL), 1);
}

/* And the copy that RoPE writes. */
static void rope_add(struct trial *t)
{
    const uint64_t angles[2] = {5, 8}, attrs[2] = {16, 0}, turned[3] = {0, 1, 0};
    const gm_value x = input_add(t, 3, (uint64_t[]){2, 5, 48}, 0, MODERATE);
    const gm_value cosines = input_add(t, 2, angles, 0, MODERATE);
    const gm_value in[3] = {x, cosines, input_add(t, 2, angles, 0, MODERATE)};
    const gm_value y = gm_builder_node(t->builder, GM_OP_ROPE, 3, in, attrs, 0, NULL);
    outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){y, y}, turned, 0, NULL), 1);
}

/* And weights in NF4, whose columns and whose rows are the terms. */
static void nf4_add(struct trial *t)
{
    const uint64_t turned[3] = {0, 1, 0};
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_NF4, 2, (uint64_t[]){38, 64});
    const gm_value w = typed_add(t, desc, 0, MODERATE);
    const gm_value y =
        pair_add(t, GM_OP_MATMUL, input_add(t, 2, (uint64_t[]){20, 38}, 0, MODERATE), w);
    outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){y, w}, turned, 0, NULL), 1);
}

/* And the copy that attention writes for a product. */
static void attention_copy_add(struct trial *t, uint64_t head_dim)
{
    const uint64_t attrs[4] = {1, 1, 1, gm_attr_from_f32(0.125f)}, turned[3] = {0, 1, 0};
    const gm_value x = input_add(t, 3, (uint64_t[]){1, 20, head_dim}, 0, MODERATE);
    const gm_value o =
        gm_builder_node(t->builder, GM_OP_ATTENTION, 3, (gm_value[]){x, x, x}, attrs, 0, NULL);
    outputs_add(
        t, gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){o, o}, turned, 0, NULL), 1);
}

/* And the copy of one product of large tiles. The TRACED_NODES after that are hashed: by a product,
   by one that adds something afterwards, by a kernel on single elements, and at the run's end. */
static void large_tiles_add(struct trial *t, uint64_t units)
{
    const gm_value tall = input_add(t, 2, (uint64_t[]){100 * units, 8}, 0, MODERATE);
    const gm_value wide = input_add(t, 2, (uint64_t[]){8, 128}, 0, MODERATE);
    const gm_value narrow = input_add(t, 2, (uint64_t[]){128, 8}, 0, MODERATE);
    outputs_add(t, pair_add(t, GM_OP_MATMUL, pair_add(t, GM_OP_MATMUL, tall, wide), narrow), 1);
    const gm_value ragged =
        pair_add(t, GM_OP_MATMUL, tall, input_add(t, 2, (uint64_t[]){8, 100}, 0, MODERATE));
    outputs_add(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &ragged, NULL, 0, NULL), 1);
    const gm_value term = pair_add(t, GM_OP_MATMUL, tall, wide);
    const gm_value other =
        pair_add(t, GM_OP_MATMUL, tall, input_add(t, 2, (uint64_t[]){8, 128}, 0, MODERATE));
    const gm_value sum = pair_add(t, GM_OP_ADD, term, other);
    outputs_add(t, pair_add(t, GM_OP_MATMUL, pair_add(t, GM_OP_MUL, sum, term), narrow), 1);
}

static gm_value first_add(struct trial *t, uint64_t t_count)
{
    char name[16];
    (void)snprintf(name, sizeof name, "x%u", t->count++);
    return gm_builder_input(t->builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){1, t_count}));
}

static void attention_add(struct trial *t, const struct attention *a)
{
    const uint64_t wide[3] = {1, a->t_count, a->heads * a->head_dim};
    const uint64_t narrow[3] = {1, a->t_count, a->kv_heads * a->head_dim};
    const uint64_t attrs[4] = {a->heads, a->kv_heads, 1, gm_attr_from_f32(0.125f)};
    gm_value in[8]; /* q, k, v; o, m, l; what comes back to o; first */
    in[0] = input_add(t, 3, wide, 0, MODERATE);
    in[1] = input_add(t, 3, narrow, 0, MODERATE);
    in[2] = input_add(t, 3, narrow, 0, MODERATE);
    t->values[t->count - 1].infinite = a->infinite;
    in[6] = input_add(t, 3, wide, 0, MODERATE);
    if (a->first)
        in[3] = in[7] = first_add(t, a->t_count);
    in[3] = gm_builder_node(t->builder, GM_OP_ATTENTION, 3 + a->first, in, attrs, 0, NULL);
    in[4] = in[3] + 1;
    in[5] = in[3] + 2;
    outputs_add(t, in[3], 3);
    outputs_add(
        t, gm_builder_node(t->builder, GM_OP_ATTENTION_GRAD, 7 + a->first, in, attrs, 0, NULL), 3);
}

static void convolution_add(struct trial *t, const struct convolution *c)
{
    enum { IMAGES = 2, CHANNELS = 5, RESULTS = 20, WINDOW = 3 };
    const uint64_t places = (c->side + 2 - WINDOW) / c->stride + 1;
    const uint64_t x[4] = {IMAGES, CHANNELS, c->side, c->side};
    const uint64_t w[4] = {RESULTS, CHANNELS, WINDOW, WINDOW};
    const uint64_t y[4] = {IMAGES, RESULTS, places, places};
    const uint64_t attrs[6] = {c->stride, c->stride, 1, 1, c->side, c->side};
    const uint64_t attrs_w[6] = {c->stride, c->stride, 1, 1, WINDOW, WINDOW};
    const gm_value image = input_add(t, 4, x, 0, MODERATE);
    const gm_value weights = input_add(t, 4, w, 0, MODERATE);
    t->values[t->count - 1].infinite = c->infinite;
    const gm_value dy = input_add(t, 4, y, 0, MODERATE);
    const gm_value forward[2] = {image, weights}, back[2] = {weights, dy}, of_w[2] = {image, dy};
    outputs_add(t, gm_builder_node(t->builder, GM_OP_CONV2D, 2, forward, attrs, 0, NULL), 1);
    outputs_add(t, gm_builder_node(t->builder, GM_OP_CONV2D_GRAD_X, 2, back, attrs, 0, NULL), 1);
    outputs_add(t, gm_builder_node(t->builder, GM_OP_CONV2D_GRAD_W, 2, of_w, attrs_w, 0, NULL), 1);
}

const uint32_t gm_selftest_tensor_case_count = CASE_COUNT;

static void case_add(struct trial *t, uint32_t index, uint64_t units)
{
    if (index < CASE_ATTENTIONS)
        product_add(t, index == 0 ? &VECTORS : &PRODUCTS[index - CASE_PRODUCTS], units);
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
    else if (index < CASE_LARGE_TILES)
        attention_copy_add(t, UINT64_C(64) * (index - CASE_COPIES + 1));
    else
        large_tiles_add(t, units);
}

static enum gm_status program_build(struct trial *t, enum gm_profile profile, uint64_t units,
                                    struct gm_error *err)
{
    t->builder = gm_builder_new();
    if (t->builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = t->first; i < t->end; i++)
        case_add(t, i, units);
    GM_TRY(gm_builder_finish(t->builder, &t->program, err));
    for (uint32_t n = 0; n < t->program->node_count; n++)
        t->program->nodes[n].commit =
            t->end == CASE_COUNT && n + TRACED_NODES >= t->program->node_count;
    gm_program_profile_set(t->program, profile);
    return GM_OK;
}

enum gm_status gm_selftest_tensor_program(enum gm_profile profile, uint32_t compute_units,
                                          struct gm_program **out, struct gm_error *err)
{
    struct trial t = {.end = CASE_COUNT};
    GM_TRY(program_build(&t, profile, compute_units, err));
    *out = t.program;
    return GM_OK;
}

static void input_fill(const struct trial *t, uint32_t index, uint32_t *words, uint64_t count)
{
    if (t->program->inputs[index].desc.dtype == GM_DTYPE_U32) {
        for (uint64_t i = 0; i < count; i++) {
            const uint64_t window = gm_philox(t->seed, index, i).word[0] % WINDOW_MAX;
            words[i] = (uint32_t)(i > window ? i - window : 0);
        }
        return;
    }
    if (t->program->inputs[index].desc.dtype != GM_DTYPE_F32) { /* pairs of 16 bits, below 2 */
        for (uint64_t i = 0; i < count; i++)
            words[i] = (gm_philox(t->seed, index, i).word[0] & 0x83ff83ff) | 0x3c003c00;
        return;
    }
    if (index >= VECTOR_INPUTS || t->first > 0) {
        for (uint64_t i = 0; i < count; i++)
            words[i] = drawn(t->seed, index, i, t->values[index].odd, t->values[index].top);
        if (t->values[index].infinite)
            words[count - 1] = 0x7f800000;
        return;
    }
    for (size_t i = 0; i < GM_TC_VECTOR_COUNT; i++) {
        float rows[VECTOR_INPUTS][GM_TC_VECTOR_TERMS];
        gm_tc_vector_rows(&gm_tc_vectors[i], rows);
        memcpy(words + i * GM_TC_VECTOR_TERMS, rows[index], sizeof rows[index]);
    }
}

static enum gm_status input_make(struct trial *t, uint32_t index, struct gm_error *err)
{
    const uint64_t count = gm_tensor_size_bytes(&t->program->inputs[index].desc) / 4;
    uint32_t *words = gm_mem_new(count, sizeof *words);
    if (words == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    input_fill(t, index, words, count);
    enum gm_status status =
        t->device->ops->buffer_new(t->device, 4 * count, &t->inputs[index], err);
    if (status == GM_OK)
        status = t->device->ops->write(t->inputs[index], 0, words, 4 * count, err);
    gm_mem_free(words);
    return status;
}

static enum gm_status trial_make(struct trial *t, struct gm_error *err)
{
    struct gm_device_info info;
    t->device->ops->info(t->device, &info);
    GM_TRY(program_build(t, t->device->native, info.thread_count, err));
    assert(t->program != NULL);
    t->inputs = gm_mem_new(t->program->input_count, sizeof(struct gm_buffer *));
    t->outputs = gm_mem_new(t->program->output_count, sizeof(struct gm_buffer *));
    if (t->inputs == NULL || t->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < t->program->input_count; i++)
        GM_TRY(input_make(t, i, err));
    for (uint32_t j = 0; j < t->program->output_count; j++) {
        uint64_t size = gm_tensor_size_bytes(&t->program->values[t->program->outputs[j].value]);
        GM_TRY(t->device->ops->buffer_new(t->device, size, &t->outputs[j], err));
        t->output_bytes += size;
    }
    t->output_bytes += sizeof(struct gm_hash);
    t->want = gm_mem_new(t->output_bytes, 1);
    t->got = gm_mem_new(t->output_bytes, 1);
    if (t->want == NULL || t->got == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    return GM_OK;
}

static void trial_fini(struct trial *t)
{
    for (uint32_t i = 0; t->inputs != NULL && i < t->program->input_count; i++)
        t->device->ops->buffer_free(t->inputs[i]);
    for (uint32_t j = 0; t->outputs != NULL && j < t->program->output_count; j++)
        t->device->ops->buffer_free(t->outputs[j]);
    gm_mem_free(t->inputs);
    gm_mem_free(t->outputs);
    gm_mem_free(t->want);
    gm_mem_free(t->got);
    gm_program_free(t->program);
}

/* So that a kernel which writes nothing is not taken for right by what the last run left. */
static enum gm_status outputs_spoil(struct trial *t, struct gm_error *err)
{
    memset(t->got, 0xa5, t->output_bytes);
    for (uint32_t j = 0; j < t->program->output_count; j++)
        GM_TRY(t->device->ops->write(t->outputs[j], 0, t->got, t->outputs[j]->size_bytes, err));
    return GM_OK;
}

static enum gm_status trial_run(struct trial *t, char *out, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_exec *exec = NULL;
    GM_TRY(outputs_spoil(t, err));
    GM_TRY(gm_exec_new(t->device, t->program, GM_PROFILE_EXACT, GM_TRACE_ROOTS, &exec, err));
    enum gm_status status = gm_exec_run(exec, &args, t->inputs, t->outputs, NULL, err);
    if (status == GM_DIVERGED) /* as it should with such inputs */
        status = GM_OK;
    for (uint32_t j = 0; status == GM_OK && j < t->program->output_count; j++) {
        status = t->device->ops->read(t->outputs[j], 0, out, t->outputs[j]->size_bytes, err);
        out += t->outputs[j]->size_bytes;
    }
    if (status == GM_OK) {
        uint64_t count;
        const struct gm_record *records = gm_exec_records(exec, &count);
        struct gm_blake3 hasher;
        gm_blake3_init(&hasher);
        for (uint64_t i = 0; i < count; i++)
            gm_blake3_update(&hasher, records[i].root.bytes, GM_HASH_SIZE);
        memcpy(out, gm_blake3_final(&hasher).bytes, GM_HASH_SIZE);
    }
    gm_exec_free(exec);
    return status;
}

/* The trace's root follows the outputs. */
static void output_name(const struct trial *t, uint64_t word, struct gm_selftest_difference *out)
{
    const struct gm_program *program = t->program;
    uint32_t j = 0, n = 0;
    for (; j < program->output_count && word >= t->outputs[j]->size_bytes / 4; j++)
        word -= t->outputs[j]->size_bytes / 4;
    out->element = word;
    if (j == program->output_count) {
        (void)snprintf(out->output, sizeof out->output, "hash of the trace");
        return;
    }
    while (n + 1 < program->node_count &&
           program->nodes[n + 1].output_first <= program->outputs[j].value)
        n++;
    (void)snprintf(out->output, sizeof out->output, "%u (%s)", j,
                   gm_op_find(program->nodes[n].op)->name);
}

static enum gm_status cores_try(struct trial *t, struct gm_selftest_difference *out,
                                struct gm_error *err)
{
    *out = (struct gm_selftest_difference){.word_count = t->output_bytes / 4};
    GM_TRY(trial_run(t, t->got, err));
    for (uint64_t i = 0; i < out->word_count; i++) {
        uint32_t got, want;
        memcpy(&got, t->got + 4 * i, sizeof got);
        memcpy(&want, t->want + 4 * i, sizeof want);
        out->bit_count += (uint64_t)__builtin_popcount(got ^ want);
        if (got == want || out->differing_count++ > 0)
            continue;
        output_name(t, i, out);
        out->got = got;
        out->want = want;
    }
    return GM_OK;
}

/* Makes the program, and what integers give. */
static enum gm_status trial_begin(struct trial *t, struct gm_error *err)
{
    const enum gm_profile native = t->device->native;
    GM_TRY(trial_make(t, err));
    t->device->native = GM_PROFILE_EXACT;
    const enum gm_status status = trial_run(t, t->want, err);
    t->device->native = native;
    return status;
}

enum gm_status gm_selftest_tensor_case(struct gm_device *device, uint32_t index, uint64_t seed,
                                       struct gm_selftest_difference *out, struct gm_error *err)
{
    struct trial t = {.device = device, .seed = seed, .first = index, .end = index + 1};
    enum gm_status status = trial_begin(&t, err);
    if (status == GM_OK)
        status = cores_try(&t, out, err);
    trial_fini(&t);
    return status;
}

/* GM_UNTRUSTED: other bits than integers give. */
static enum gm_status cores_check(struct trial *t, enum gm_warpgroups warpgroups,
                                  struct gm_error *err)
{
    struct gm_selftest_difference found;
    t->device->warpgroups = warpgroups;
    GM_TRY(cores_try(t, &found, err));
    if (found.differing_count == 0)
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED, "output %s, element %" PRIu64 ", seed %" PRIu64,
                        found.output, found.element, t->seed);
}

/* Where they fail, the device loses some of its speed and not all. */
static enum gm_status warpgroups_try(struct trial *t, struct gm_error *err)
{
    const enum gm_status status = cores_check(t, GM_WARPGROUPS_ALWAYS, err);
    t->device->warpgroups = status == GM_OK ? GM_WARPGROUPS_WHERE_FASTER : GM_WARPGROUPS_NEVER;
    if (status != GM_OK)
        gm_device_reason_add(t->device, "%s: without wgmma, which failed the start-up test: %s%s",
                             gm_profile_name(t->device->native),
                             status == GM_UNTRUSTED ? "different bits in " : "", err->text);
    return status == GM_UNAVAILABLE ? status : GM_OK;
}

static enum gm_status trial_compare(struct trial *t, struct gm_error *err)
{
    const bool has_warpgroups = t->device->warpgroups != GM_WARPGROUPS_NEVER;
    GM_TRY(trial_begin(t, err));
    GM_TRY(cores_check(t, GM_WARPGROUPS_NEVER, err));
    return has_warpgroups ? warpgroups_try(t, err) : GM_OK;
}

enum gm_status gm_selftest_tensor_apply(struct gm_device *device, struct gm_error *err)
{
    struct trial t = {.device = device, .end = CASE_COUNT};
    struct gm_error fault = {0};
    const char *name = gm_profile_name(device->native);
    if (device->native == GM_PROFILE_EXACT)
        return GM_OK;
    gm_random_fill(&t.seed, sizeof t.seed);
    const enum gm_status status = trial_compare(&t, &fault);
    trial_fini(&t);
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
