/* Tests attention on the fake driver's tensor cores. It must match the CPU's emulation bit for bit
   for every head size, length and mask, and must really run on those cores. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "backends/common/selftest/selftest.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kernels/num/philox.h"
#include "kit.h"
#include "training/conformance/host_run.h"

enum mask {
    FULL,
    CAUSAL,
    /* The remaining masks use the operand `first`, which gives each query's first visible key. */
    WINDOW,  /* a sliding window of `span` keys */
    SAMPLES, /* packed samples of `span` tokens, and a few more in each later row */
    ANY,     /* a random first key, even beyond the query or the sequence */
    /* Most queries see three keys. One in `span` sees half of all keys, and the last 16 see nearly
       all. */
    SPARSE,
};

struct shape {
    uint64_t batch, t_count, heads, kv_heads, head_dim;
    enum mask mask;
    uint32_t span;
};

enum { Q, K, V, DO, FIRST, INPUTS, OUTPUTS = 6 };

/* Describes a run's input values, and whether it computes gradients. */
struct trial {
    uint32_t top; /* values are below 2^(top - 127) */
    /* a bit mask of the inputs that contain an infinity, and a NaN if the mask uses `first` */
    uint32_t infinite;
    bool gradients;
};

static const struct trial FINITE = {127, 0, true};
static const struct trial FORWARD = {127, 0, false};

static struct gm_program *program_of(const struct shape *s, bool gradients)
{
    static const char *const names[] = {"q", "k", "v", "do", "o", "m", "l", "dq", "dk", "dv"};
    const uint64_t wide[] = {s->batch, s->t_count, s->heads * s->head_dim};
    const uint64_t narrow[] = {s->batch, s->t_count, s->kv_heads * s->head_dim};
    const uint64_t attrs[] = {s->heads, s->kv_heads, s->mask != FULL, gm_attr_from_f32(0.3f)};
    const uint32_t masked = s->mask > CAUSAL;
    struct gm_builder *b = gm_builder_new();
    gm_value x[INPUTS] = {0};
    for (int i = Q; i <= DO; i++)
        x[i] = gm_builder_input(
            b, GM_SOURCE_TENSOR, names[i],
            gm_tensor_desc_make(GM_DTYPE_F32, 3, i == K || i == V ? narrow : wide));
    if (masked)
        x[FIRST] = gm_builder_input(b, GM_SOURCE_TENSOR, "first",
                                    gm_tensor_desc_make(GM_DTYPE_U32, 2, wide));
    const gm_value forward[] = {x[Q], x[K], x[V], x[FIRST]};
    const gm_value o = gm_builder_node(b, GM_OP_ATTENTION, 3 + masked, forward, attrs, 0, NULL);
    const gm_value back[] = {x[Q], x[K], x[V], o, o + 1, o + 2, x[DO], x[FIRST]};
    const gm_value dq =
        gradients ? gm_builder_node(b, GM_OP_ATTENTION_GRAD, 7 + masked, back, attrs, 0, NULL) : 0;
    for (uint32_t j = 0; j < (gradients ? OUTPUTS : 3); j++)
        gm_builder_output(b, names[FIRST + j], j < 3 ? o + j : dq + j - 3);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

static uint32_t first_visible_key(const struct shape *s, uint32_t row, uint32_t query)
{
    const uint32_t word = gm_philox(s->t_count, row, query).word[0];
    switch (s->mask) {
    case WINDOW:
        return query < s->span ? 0 : query + 1 - s->span;
    case SAMPLES:
        return query - query % (s->span + 7 * row);
    case ANY:
        return word % 8 == 0 ? word : word / 8 % (query + 2);
    default:
        if (query + 16 >= s->t_count)
            return word % (query / 64 + 1);
        if (query % s->span == s->span - 1)
            return query / 2;
        return query < 2 ? 0 : query - 2;
    }
}

static struct gm_tensor first_keys_tensor_new(const struct shape *s,
                                              const struct gm_tensor_desc *desc)
{
    uint32_t *first = gm_mem_new(s->batch * s->t_count, sizeof *first);
    cr_assert_not_null(first);
    for (uint64_t i = 0; i < s->batch * s->t_count; i++)
        first[i] = first_visible_key(s, (uint32_t)(i / s->t_count), (uint32_t)(i % s->t_count));
    return (struct gm_tensor){*desc, first};
}

/* Returns a random input. If the trial asks for it, the first sequence ends in an infinity, and
   under a mask with `first` it also has a NaN a third of the way in. */
static struct gm_tensor values_new(const struct shape *s, const struct gm_tensor_desc *desc,
                                   uint32_t input, struct trial trial)
{
    const uint64_t count = gm_tensor_count(desc);
    float *x = gm_mem_new(count, sizeof *x);
    cr_assert_not_null(x);
    gm_selftest_fill(x, count, 8 * s->t_count + input, 6, trial.top - 6);
    if (trial.infinite >> input & 1) {
        x[s->t_count * desc->dims[2] - 1] = INFINITY;
        if (s->mask > CAUSAL)
            x[s->t_count / 3 * desc->dims[2] + 1] = NAN;
    }
    return (struct gm_tensor){*desc, x};
}

struct devices {
    struct gm_device *cuda, *processor;
};

static struct devices devices_open(const char *capability, enum gm_profile native)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1);
    const struct devices d = {cuda_open(NULL), processor_open()};
    cr_assert_eq(d.cuda->native, native);
    return d;
}

static void devices_close(struct devices d)
{
    d.cuda->ops->close(d.cuda);
    d.processor->ops->close(d.processor);
}

/* Returns how often the three tensor core attention kernels for this head size have been
   launched. */
static uint64_t attention_launch_count(uint64_t head_dim)
{
    static const char *const kinds[] = {"", "_grad_q", "_grad_kv"};
    const char *width = head_dim > 256   ? "_512"
                        : head_dim > 128 ? "_256"
                        : head_dim > 64  ? "_128"
                                         : "";
    uint64_t count = 0;
    for (int i = 0; i < 3; i++) {
        char name[48];
        (void)snprintf(name, sizeof name, "gm_k_tensor_attention%s%s", kinds[i], width);
        count += cuda_counter(name);
    }
    return count;
}

static void expect_exact(struct devices d, const struct shape *s, struct trial trial)
{
    const struct gm_exec_args args = {.iterations = 1};
    const enum gm_status status = trial.infinite != 0 ? GM_DIVERGED : GM_OK;
    const uint64_t before = attention_launch_count(s->head_dim);
    struct gm_program *program = program_of(s, trial.gradients);
    struct gm_tensor in[INPUTS], want[OUTPUTS], got[OUTPUTS];
    struct gm_error err = {0};
    gm_program_profile_set(program, d.cuda->native);
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_tensor_desc *desc = &program->inputs[i].desc;
        in[i] = i == FIRST ? first_keys_tensor_new(s, desc) : values_new(s, desc, i, trial);
    }
    cr_assert_eq(gm_host_run(d.processor, program, GM_PROFILE_EXACT, &args, in, want, &err), status,
                 "%s", err.text);
    cr_assert_eq(gm_host_run(d.cuda, program, GM_PROFILE_EXACT, &args, in, got, &err), status, "%s",
                 err.text);
    cr_assert_eq(attention_launch_count(s->head_dim) - before, trial.gradients ? 3 : 1);
    for (uint32_t j = 0; j < program->output_count; j++) {
        const uint32_t *x = want[j].data, *y = got[j].data;
        uint64_t count = gm_tensor_count(&want[j].desc), differing = 0;
        for (uint64_t i = 0; i < count; i++)
            differing += x[i] != y[i];
        cr_assert_eq(differing, 0,
                     "T %llu, head of %llu, mask %d, infinite %u, %s: %llu of %llu values differ",
                     (unsigned long long)s->t_count, (unsigned long long)s->head_dim, (int)s->mask,
                     trial.infinite, program->outputs[j].name, (unsigned long long)differing,
                     (unsigned long long)count);
        gm_mem_free(want[j].data);
        gm_mem_free(got[j].data);
    }
    for (uint32_t i = 0; i < program->input_count; i++)
        gm_mem_free(in[i].data);
    gm_program_free(program);
}

/* Checks each shape with finite and with infinite inputs. The finite run is needed because an
   infinite query turns dk and dv of every key that it sees into NaN. */
static void expect_all_shapes_exact(const struct shape *shapes, size_t count,
                                    const char *capability, enum gm_profile native)
{
    const struct devices d = devices_open(capability, native);
    for (const struct shape *s = shapes; s < shapes + count; s++) {
        expect_exact(d, s, FINITE);
        if (s->t_count < 1000)
            expect_exact(d, s, (struct trial){130, 1 << Q | 1 << K | 1 << V | 1 << DO, true});
        if (s->t_count < 1000 && s->mask > CAUSAL)
            expect_exact(d, s, (struct trial){127, 1 << V | 1 << DO, true});
    }
    devices_close(d);
}

static const struct shape PLAIN[] = {
    {1, 1, 1, 1, 64, CAUSAL, 0},    {2, 17, 4, 2, 64, CAUSAL, 0},  {1, 64, 1, 1, 64, FULL, 0},
    {1, 65, 2, 1, 64, CAUSAL, 0},   {1, 129, 2, 2, 64, CAUSAL, 0}, {2, 200, 3, 1, 64, FULL, 0},
    {1, 1041, 1, 1, 64, CAUSAL, 0}, {2, 70, 3, 1, 32, CAUSAL, 0},  {1, 130, 3, 3, 40, FULL, 0},
    {1, 140, 2, 1, 80, CAUSAL, 0},  {2, 33, 1, 1, 96, FULL, 0},    {1, 150, 2, 1, 128, CAUSAL, 0},
    {1, 1041, 1, 1, 72, CAUSAL, 0},
};

static const struct shape WIDE[] = {
    {1, 135, 1, 1, 256, CAUSAL, 0},
    {2, 20, 2, 1, 136, CAUSAL, 0},
    {1, 70, 1, 1, 200, FULL, 0},
    {1, 150, 1, 1, 192, WINDOW, 9},
};

static const struct shape STREAMED[] = {
    {1, 135, 1, 1, 512, CAUSAL, 0},
    {2, 20, 2, 1, 264, FULL, 0},
    {1, 70, 1, 1, 328, SAMPLES, 9},
};

static const struct shape MASKED[] = {
    {1, 1, 1, 1, 8, ANY, 0},         {2, 150, 2, 1, 64, ANY, 0},
    {1, 300, 1, 1, 16, WINDOW, 1},   {1, 330, 1, 1, 40, WINDOW, 150},
    {2, 270, 1, 1, 64, SAMPLES, 64}, {1, 200, 2, 1, 104, SAMPLES, 37},
    {1, 2200, 1, 1, 8, WINDOW, 70},  {2, 1200, 1, 1, 8, SPARSE, 500},
};

#define EXPECT_ALL(shapes, ...)                                                                    \
    expect_all_shapes_exact(shapes, sizeof(shapes) / sizeof *(shapes), __VA_ARGS__)

Test(cuda_tensor_attention, of_ampere_and_ada_is_exact)
{
    EXPECT_ALL(PLAIN, "80", GM_PROFILE_TENSOR24);
}

Test(cuda_tensor_attention, of_hopper_and_blackwell_is_exact)
{
    EXPECT_ALL(PLAIN, "90", GM_PROFILE_TENSOR25);
}

Test(cuda_tensor_attention, wide_heads_are_exact)
{
    EXPECT_ALL(WIDE, "80", GM_PROFILE_TENSOR24);
    EXPECT_ALL(WIDE, "90", GM_PROFILE_TENSOR25);
}

Test(cuda_tensor_attention, heads_of_up_to_512_are_exact)
{
    EXPECT_ALL(STREAMED, "89", GM_PROFILE_TENSOR24);
}

Test(cuda_tensor_attention, any_first_keys_are_exact)
{
    EXPECT_ALL(MASKED, "80", GM_PROFILE_TENSOR24);
    EXPECT_ALL(MASKED, "90", GM_PROFILE_TENSOR25);
}

/* The softmax's sums then span two blocks of 4,096 keys. */
Test(cuda_tensor_attention, more_than_4096_keys_are_exact)
{
    const struct devices d = devices_open("90", GM_PROFILE_TENSOR25);
    expect_exact(d, &(struct shape){1, 4130, 1, 1, 64, CAUSAL, 0}, FORWARD);
    devices_close(d);
}

/* Only with three or more blocks of 4,096 keys does the order of adding their sums matter. */
Test(cuda_tensor_attention, more_than_8192_keys_are_exact)
{
    const struct devices d = devices_open("89", GM_PROFILE_TENSOR24);
    expect_exact(d, &(struct shape){1, 12400, 1, 1, 8, SPARSE, 4130}, FINITE);
    devices_close(d);
}

/* With more than 32 blocks of 4,096 keys, several block sums share an accumulator lane. The test
   ends in time only because masked tiles are skipped. */
Test(cuda_tensor_attention, more_than_131072_keys_are_exact)
{
    const struct devices d = devices_open("90", GM_PROFILE_TENSOR25);
    expect_exact(d, &(struct shape){1, 135312, 1, 1, 8, SPARSE, 200000}, FORWARD);
    devices_close(d);
}

/* Scratch memory holds q, k, v and the output's gradient in bf16, dk and dv of every query head,
   and little more. */
Test(cuda_tensor_attention, plans_count_scratch_memory_that_is_linear_in_the_length)
{
    const struct shape s = {1, 131072, 16, 4, 256, WINDOW, 1024};
    const uint64_t q_bytes = 4 * s.t_count * s.heads * s.head_dim;
    const uint64_t scratch_bytes = q_bytes + q_bytes / 4 + 2 * q_bytes;
    const struct devices d = devices_open("89", GM_PROFILE_TENSOR24);
    struct gm_program *program = program_of(&s, true);
    struct gm_plan *plan = NULL;
    struct gm_exec_memory memory;
    struct gm_error err = {0};
    gm_program_profile_set(program, d.cuda->native);
    cr_assert_eq(gm_exec_plan(d.cuda, program, GM_PROFILE_EXACT, GM_TRACE_NONE, UINT64_MAX, &plan,
                              &memory, &err),
                 GM_OK, "%s", err.text);
    cr_assert_gt(memory.overhead_bytes, scratch_bytes);
    cr_assert_lt(memory.overhead_bytes, scratch_bytes + q_bytes / 100);
    gm_plan_free(plan);
    gm_program_free(program);
    devices_close(d);
}
