/* Whatever the memory limit, a program gives the same outputs and the same trace, on every device.
 */
#include <stdio.h>
#include <string.h>

#include "backends/common/exec.h"
#include "backends/registry.h"
#include "devices.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "shapes.h"
#include "subject.h"
#include "training/conformance/program_gen.h"

enum { HOST_BYTES = 1 << 30, LIMIT_COUNT = 4 };

/* Counts how many of the tested plans used each way of saving memory. */
struct seen {
    uint32_t bands, sums, recomputed, host_inputs, host_outputs;
};

/* ---- running a program under many memory limits ---- */

static struct gm_plan *plan_of(const struct gm_program *program, enum gm_trace trace,
                               uint64_t device_bytes, uint64_t host_bytes)
{
    struct gm_plan *plan;
    const struct gm_plan_limits limits = {device_bytes, host_bytes, 0};
    cr_assert_eq(gm_plan_nearest(program, trace, limits, &plan, NULL), GM_OK);
    cr_assert_leq(plan->host_bytes, host_bytes);
    cr_assert_leq((double)plan->recompute_flops,
                  0.351 * (double)gm_program_operations(program) + 64,
                  "%llu operations beside %llu", (unsigned long long)plan->recompute_flops,
                  (unsigned long long)gm_program_operations(program));
    return plan;
}

static uint64_t plan_device_bytes(const struct gm_program *program, enum gm_trace trace,
                                  uint64_t device_bytes, uint64_t host_bytes)
{
    struct gm_plan *plan = plan_of(program, trace, device_bytes, host_bytes);
    const uint64_t bytes = gm_plan_device_bytes(plan);
    gm_plan_free(plan);
    return bytes;
}

static void plan_features_count(const struct gm_plan *plan, struct seen *seen)
{
    const struct gm_program *program = plan->program;
    bool bands = false, host_inputs = false, host_outputs = false, sums = false;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        bands = bands || node->op == GM_OP_ROW_LOSSES;
        sums = sums || (node->op == GM_OP_ROW_LOSSES &&
                        gm_tensor_rows(&program->values[node->inputs[0]]) == 1024);
    }
    for (uint32_t v = 0; v < program->value_count; v++)
        *(v < program->input_count ? &host_inputs : &host_outputs) |= plan->values[v].host;
    seen->bands += bands;
    seen->sums += sums;
    seen->recomputed += plan->recompute_flops > 0;
    seen->host_inputs += host_inputs;
    seen->host_outputs += host_outputs;
}

/* Compares the device with the reference under memory limits from the smallest possible, with
   offloading, up towards that of an unconstrained plan. Every second limit also runs without a
   trace, and so with fused operations. */
static void memory_limits_check(struct gm_device *device, struct gm_device *reference,
                                const struct subject *s, struct seen *seen)
{
    const enum gm_trace traces[] = {GM_TRACE_ROOTS, GM_TRACE_NONE};
    for (uint32_t t = 0; t < 2; t++) {
        const struct gm_hash want =
            subject_run(reference, s, plan_of(s->program, traces[t], UINT64_MAX, 0));
        const uint64_t plain = plan_device_bytes(s->program, traces[t], UINT64_MAX, 0);
        const uint64_t alone = plan_device_bytes(s->program, traces[t], 0, 0);
        const uint64_t least = plan_device_bytes(s->program, traces[t], 0, HOST_BYTES);
        const uint64_t limits[LIMIT_COUNT] = {least, alone, (alone + plain) / 2,
                                              (least + alone) / 2};
        for (uint32_t i = 0; i < LIMIT_COUNT && least < plain; i += gm_trials(1, 1, 2) * (1 + t)) {
            struct gm_plan *plan = plan_of(s->program, traces[t], limits[i], HOST_BYTES);
            cr_assert_leq(gm_plan_device_bytes(plan), limits[i]);
            cr_assert(limits[i] < alone || plan->host_bytes == 0);
            plan_features_count(plan, seen);
            const struct gm_hash got = subject_run(device, s, plan);
            cr_assert(gm_hash_equal(&got, &want), "trace %u, limit %u", t, i);
        }
    }
}

/* ---- programs ---- */

static void random_programs_check(struct gm_device *device, struct gm_device *reference,
                                  struct seen *seen, uint64_t seeds)
{
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const struct gm_program_gen_options options = {seed, 10 + (uint32_t)seed % 30, 600};
        struct gm_program *program;
        cr_assert_eq(gm_program_gen(&options, &program, NULL), GM_OK);
        const struct subject s = {program, GM_PROFILE_EXACT, 0, 1 + (uint32_t)seed % 2, false,
                                  false};
        memory_limits_check(device, reference, &s, seen);
        gm_program_free(program);
    }
}

/* Builds a random output head and loss. `wide` values have a column for each class. */
struct head {
    struct gm_builder *builder;
    uint64_t state;
    gm_value wide[16], narrow[16];
    uint32_t wide_count, narrow_count, output_count;
    gm_value weight, bias, target, one, loss;
};

static uint32_t random_below(struct head *h, uint32_t below)
{
    h->state = h->state * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(h->state >> 33) % below;
}

static gm_value head_node(struct head *h, enum gm_op op, uint32_t count, const gm_value *inputs)
{
    return gm_builder_node(h->builder, op, count, inputs, NULL, 0, NULL);
}

static gm_value head_matmul(struct head *h, gm_value a, gm_value b, bool trans_a, bool trans_b)
{
    return gm_builder_node(h->builder, GM_OP_MATMUL, 2, (gm_value[]){a, b},
                           (uint64_t[]){trans_a, trans_b, 0}, 0, NULL);
}

static void head_output(struct head *h, gm_value value)
{
    char name[16];
    (void)snprintf(name, sizeof name, "o%u", h->output_count++);
    gm_builder_output(h->builder, name, value);
}

static void head_random_node_add(struct head *h, uint32_t kind, bool sums)
{
    const gm_value a = h->wide[random_below(h, h->wide_count)],
                   b = h->wide[random_below(h, h->wide_count)];
    const gm_value x = h->narrow[random_below(h, h->narrow_count)];
    gm_value wide = GM_VALUE_NONE;
    if (kind == 0) {
        h->loss = head_node(h, GM_OP_CROSS_ENTROPY, 2, (gm_value[]){a, h->target});
        for (uint32_t j = 0; j < 4; j += 1 + random_below(h, 3))
            head_output(h, h->loss + j);
    } else if (kind == 1) {
        wide = head_node(h, GM_OP_CROSS_ENTROPY_GRAD, 5,
                         (gm_value[]){a, h->target, h->loss + 2, h->loss + 3, h->one});
    } else if (kind == 2) {
        wide = head_node(h, random_below(h, 2) ? GM_OP_ADD : GM_OP_MUL, 2, (gm_value[]){a, b});
    } else if (kind == 3) {
        wide = random_below(h, 2) ? head_node(h, GM_OP_ADD_ROW, 2, (gm_value[]){a, h->bias})
                                  : head_node(h, GM_OP_SCALE_BY, 2, (gm_value[]){a, h->one});
    } else if (kind == 4) {
        wide = head_matmul(h, x, h->weight, false, true);
    } else if (kind == 5) {
        const gm_value narrow = head_matmul(h, a, h->weight, false, false);
        h->narrow[h->narrow_count++] = narrow;
        head_output(h, random_below(h, 2) ? narrow : head_node(h, GM_OP_SILU, 1, &narrow));
    } else if (kind == 6 || !sums) {
        wide = head_node(h, random_below(h, 2) ? GM_OP_COPY : GM_OP_GELU, 1, &a);
    } else {
        head_output(h, kind == 7   ? head_node(h, GM_OP_SUM_ROWS, 1, &a)
                       : kind == 8 ? head_matmul(h, a, x, true, false)
                                   : head_matmul(h, x, a, true, false));
    }
    if (wide != GM_VALUE_NONE)
        h->wide[h->wide_count++] = wide;
}

static gm_value head_input(struct head *h, enum gm_source source, const char *name,
                           enum gm_dtype dtype, uint32_t rank, const uint64_t *dims)
{
    return gm_builder_input(h->builder, source, name, gm_tensor_desc_make(dtype, rank, dims));
}

static struct gm_program *head_program(uint64_t seed, uint32_t classes)
{
    static const enum gm_dtype TYPES[] = {GM_DTYPE_F32, GM_DTYPE_BF16, GM_DTYPE_NF4, GM_DTYPE_Q8};
    enum { WIDTH = 64 };
    struct head h = {.builder = gm_builder_new(), .state = seed * 0x9e3779b97f4a7c15U};
    const bool sums = random_below(&h, 6) == 0;
    const uint64_t rows = sums ? 1020 + random_below(&h, 1100) : 1 + random_below(&h, 140);
    struct gm_error err = {.text = ""};
    struct gm_program *program;
    h.narrow[h.narrow_count++] =
        head_input(&h, GM_SOURCE_TENSOR, "x", GM_DTYPE_F32, 2, (uint64_t[]){rows, WIDTH});
    h.weight = head_input(&h, GM_SOURCE_FROZEN, "w", TYPES[random_below(&h, 4)], 2,
                          (uint64_t[]){classes, WIDTH});
    h.bias = head_input(&h, GM_SOURCE_FROZEN, "b", GM_DTYPE_F32, 1, (uint64_t[]){classes});
    h.one = head_input(&h, GM_SOURCE_TENSOR, "s", GM_DTYPE_F32, 1, (uint64_t[]){1});
    h.target = head_input(&h, GM_SOURCE_TENSOR, "y", GM_DTYPE_U32, 1, &rows);
    h.wide[h.wide_count++] = head_matmul(&h, h.narrow[0], h.weight, false, true);
    head_random_node_add(&h, 0, sums);
    for (uint32_t i = 0; i < 10; i++)
        head_random_node_add(&h, random_below(&h, 10), sums);
    head_output(&h, head_matmul(&h, h.wide[h.wide_count - 1], h.weight, false, false));
    cr_assert_eq(gm_builder_finish(h.builder, &program, &err), GM_OK, "%s", err.text);
    /* Mark more values for hashing, as a program received from elsewhere may do. */
    for (uint32_t n = 0; n < program->node_count; n++)
        program->nodes[n].commit |=
            (uint8_t)random_below(&h, 1U << gm_op_find(program->nodes[n].op)->output_count);
    return program;
}

static void random_heads_check(struct gm_device *device, struct gm_device *reference,
                               uint64_t seeds)
{
    struct seen seen = {0};
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const uint32_t classes = 14 + (uint32_t)(seed * 37 % 150);
        const enum gm_profile profile = seed % 7 == 0 ? GM_PROFILE_TENSOR25 : GM_PROFILE_EXACT;
        struct gm_program *program = head_program(seed, classes);
        gm_program_profile_set(program, profile);
        memory_limits_check(device, reference,
                            &(struct subject){program, profile, classes, 1, seed % 3 == 0, false},
                            &seen);
        gm_program_free(program);
    }
    cr_assert(seen.bands > 0 && seen.host_inputs > 0);
}

Test(memory_plan, any_head_gives_the_same_bits_when_it_is_quantized_or_diverges)
{
    const struct gm_device_options options = {.thread_count = 1, .host_memory_bytes = HOST_BYTES};
    struct gm_device *device;
    cr_assert_eq(gm_device_open("cpu", &options, &device, NULL), GM_OK);
    random_heads_check(device, device, gm_trials(60, 20, 7));
    device->ops->close(device);
}

#define DECODER(type, more)                                                                        \
    "{\"model_type\":\"" type "\",\"vocab_size\":83,\"max_position_embeddings\":64,"               \
    "\"hidden_size\":16,\"intermediate_size\":40,\"num_hidden_layers\":3,"                         \
    "\"num_attention_heads\":2,\"num_key_value_heads\":1" more "}"
#define GPT2(layers)                                                                               \
    "{\"model_type\":\"gpt2\",\"vocab_size\":83,\"n_positions\":32,\"n_embd\":8,\"n_head\":2,"     \
    "\"n_layer\":" layers "}"
#define WIDE_GPT2                                                                                  \
    "{\"model_type\":\"gpt2\",\"vocab_size\":1000,\"n_positions\":32,\"n_embd\":8,\"n_head\":2,"   \
    "\"n_layer\":1}"

/* The first three shapes also run on slow devices. A trained head is split into bands of rows only
   if it has more than 1,024 rows. */
static const struct shape SHAPES[] = {
    {DECODER("llama", ",\"tie_word_embeddings\":false"), 2, 21, 2, GM_DTYPE_BF16},
    {GPT2("3"), 1, 32, 2, GM_DTYPE_BF16},
    {"{\"model_type\":\"gradmill-mlp\",\"inputs\":4,\"hidden\":[8,8],\"outputs\":83}", 2100, 0, 0,
     0},
    {GPT2("1"), 70, 31, 0, 0},
    {DECODER("llama", ",\"tie_word_embeddings\":true"), 300, 16, 2, GM_DTYPE_F32},
    {DECODER("llama", ""), 2, 21, 0, 0},
    {DECODER("mistral", ""), 1, 40, 4, GM_DTYPE_BF16},
    {DECODER("qwen2", ""), 1, 40, 4, GM_DTYPE_BF16},
    {DECODER("qwen3", ",\"head_dim\":8"), 1, 40, 4, GM_DTYPE_BF16},
    {DECODER("smollm3", ""), 1, 40, 4, GM_DTYPE_BF16},
    {"{\"model_type\":\"gradmill-convnet\",\"input\":[1,16,16],\"channels\":[4,4],\"kernel\":3,"
     "\"pool\":2,\"hidden\":[16],\"outputs\":83,\"activation\":\"relu\"}",
     8, 0, 0, 0},
};

static void shape_plans_check(struct gm_device *device, struct gm_device *reference,
                              const struct shape *shape, enum gm_profile profile, struct seen *seen)
{
    struct gm_program *program = shape_program(shape);
    gm_program_profile_set(program, profile);
    memory_limits_check(device, reference, &(struct subject){program, profile, 83, 1, false, false},
                        seen);
    gm_program_free(program);
}

/* The bands of a trained head end where the segments of its gradient do. */
Test(memory_plan, a_head_that_is_trained_in_int8_keeps_its_bits_in_bands)
{
    static const struct shape shape = {
        "{\"model_type\":\"gradmill-mlp\",\"inputs\":4,\"hidden\":[40],\"outputs\":83}", 2100, 0, 0,
        0};
    const struct gm_device_options options = {.thread_count = 1, .host_memory_bytes = HOST_BYTES};
    struct gm_device *device;
    struct seen seen = {};
    cr_assert_eq(gm_device_open("cpu", &options, &device, nullptr), GM_OK);
    shape_plans_check(device, device, &shape, GM_PROFILE_INT8_2, &seen);
    cr_assert_gt(seen.sums, 0);
    device->ops->close(device);
}

static const char SOFT_CAPPED[] =
    "{\"model_type\":\"gemma4_text\",\"vocab_size\":1000,\"hidden_size\":16,\"head_dim\":8,"
    "\"intermediate_size\":24,\"num_hidden_layers\":2,\"global_head_dim\":8,"
    "\"hidden_size_per_layer_input\":0,\"final_logit_softcapping\":3}";

/* Checks that a DPO plan never holds a full tensor of logits, whether for the reference model, the
   losses or their gradient. */
static void dpo_plans_check(struct gm_device *device, struct gm_device *reference,
                            const struct shape *shape)
{
    struct seen seen = {0};
    struct gm_program *program = shape_dpo_program(shape);
    struct gm_plan *plan = plan_of(program, GM_TRACE_ROOTS, 0, 0);
    const uint64_t logits = 2 * shape->batch * shape->seq * 1000;
    for (uint32_t v = program->input_count; v < plan->program->value_count; v++)
        cr_assert_neq(gm_tensor_count(&plan->program->values[v]), logits, "value %u", v);
    gm_plan_free(plan);
    memory_limits_check(device, reference,
                        &(struct subject){program, GM_PROFILE_EXACT, 1000, 1, false, false}, &seen);
    gm_program_free(program);
}

/* Under DPO, splitting the logits into bands runs the head twice. That counts towards the limit on
   recomputation that plan_of checks. */
Test(memory_plan, a_large_head_under_dpo_leaves_less_to_recompute)
{
    static const char qwen3[] =
        "{\"model_type\":\"qwen3\",\"vocab_size\":151936,\"hidden_size\":1024,"
        "\"intermediate_size\":3072,\"num_hidden_layers\":28,\"num_attention_heads\":16,"
        "\"num_key_value_heads\":8,\"head_dim\":128,\"max_position_embeddings\":4096,"
        "\"tie_word_embeddings\":true}";
    struct gm_program *program =
        shape_dpo_program(&(struct shape){qwen3, 2, 1024, 16, GM_DTYPE_BF16});
    cr_assert_lt(plan_device_bytes(program, GM_TRACE_ROOTS, 0, 0), 2500000000);
    gm_program_free(program);
}

static void device_plans_check(const struct test_device *which, bool all)
{
    const struct gm_device_options options = {.thread_count = which->thread_count,
                                              .host_memory_bytes = HOST_BYTES};
    struct gm_device *device, *reference = test_cpu_open(NULL, 1);
    struct gm_error err = {.text = ""};
    struct seen random = {0}, models = {0};
    (void)fprintf(stderr, "on %s\n", test_device_text(which));
    cr_assert_eq(gm_device_open_info(&which->info, &options, &device, &err), GM_OK, "%s", err.text);
    random_programs_check(device, reference, &random, all && !gm_trials_few() ? 300 : 20);
    for (size_t i = 0; i < (all ? sizeof SHAPES / sizeof *SHAPES : 3); i++)
        shape_plans_check(device, reference, &SHAPES[i], GM_PROFILE_EXACT, &models);
    shape_plans_check(device, reference, &SHAPES[0], GM_PROFILE_TENSOR24, &models);
    shape_plans_check(device, reference, &(struct shape){WIDE_GPT2, 2, 21, 2, GM_DTYPE_BF16},
                      GM_PROFILE_INT8, &models);
    dpo_plans_check(device, reference, &(struct shape){WIDE_GPT2, 2, 21, 2, GM_DTYPE_BF16});
    if (all) {
        dpo_plans_check(device, reference, &(struct shape){WIDE_GPT2, 18, 31, 0, 0});
        dpo_plans_check(device, reference, &(struct shape){SOFT_CAPPED, 2, 21, 2, GM_DTYPE_BF16});
    }
    cr_assert(random.recomputed > 0 && random.host_outputs > 0);
    cr_assert(models.bands > 0 && models.sums > 0 && models.recomputed > 0);
    cr_assert(models.host_inputs > 0 && models.host_outputs > 0);
    device->ops->close(device);
    reference->ops->close(reference);
}

Test(memory_plan, every_limit_gives_the_same_outputs_and_trace)
{
    struct test_devices devices;
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        const struct test_device *device = &devices.devices[i];
        device_plans_check(device,
                           strcmp(device->info.backend, "cpu") == 0 && device->thread_count == 2);
    }
}
