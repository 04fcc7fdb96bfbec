/* The start-up test finds what it is for: a device is made to break one rule of arithmetic at a
   time, and must lose the profile for just that reason. */
#include <stdio.h>
#include <string.h>

#include "backends/common/selftest/selftest.h"
#include "backends/common/selftest/selftest_answers.h"
#include "backends/registry.h"
#include "devices.h"
#include "foundations/base/mem.h"
#include "gm_test.h"

/* The processor's device with other words for some of its operations. */
static struct {
    struct gm_device_ops ops; /* what the device is given instead of its own */
    const struct gm_device_ops *honest;
    const struct gm_program *program;
    enum gm_op op; /* whose outputs are spoilt; 0: all */
    void (*spoil)(uint32_t *word);
    enum gm_status fault; /* of every run */
    bool fast_alone;      /* the truth is told under exact-f32/1 */
    enum gm_profile profile;
} liar;

static enum gm_status liar_prepare(struct gm_device *device, const struct gm_plan *plan,
                                   enum gm_profile profile, struct gm_buffer *workspace,
                                   struct gm_prepared **out, struct gm_error *err)
{
    liar.program = plan->program;
    liar.profile = profile;
    return liar.honest->prepare(device, plan, profile, workspace, out, err);
}

static enum gm_op op_of(const struct gm_program *program, gm_value value)
{
    uint32_t n = 0;
    while (n + 1 < program->node_count && program->nodes[n + 1].output_first <= value)
        n++;
    return program->nodes[n].op;
}

static void spoil_buffer(struct gm_buffer *buffer)
{
    struct gm_error err = {0};
    uint32_t *words = gm_mem_new(buffer->size_bytes, 1);
    cr_assert_not_null(words);
    cr_assert_eq(liar.honest->read(buffer, 0, words, buffer->size_bytes, &err), GM_OK);
    for (uint64_t i = 0; i < buffer->size_bytes / sizeof *words; i++)
        liar.spoil(&words[i]);
    cr_assert_eq(liar.honest->write(buffer, 0, words, buffer->size_bytes, &err), GM_OK);
    gm_mem_free(words);
}

static enum gm_status liar_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                               struct gm_buffer *const *outputs, struct gm_error *err)
{
    if (liar.fault != GM_OK)
        return gm_error_set(err, liar.fault, "the device is gone");
    enum gm_status status = liar.honest->run(prepared, inputs, outputs, err);
    const bool lies = liar.spoil != NULL && (liar.profile == GM_PROFILE_FAST || !liar.fast_alone);
    for (uint32_t j = 0; lies && j < liar.program->output_count; j++) {
        if (liar.op == 0 || op_of(liar.program, liar.program->outputs[j].value) == liar.op)
            spoil_buffer(outputs[j]);
    }
    return status;
}

static struct gm_device *liar_open(enum gm_op op, void (*spoil)(uint32_t *word))
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    liar.honest = device->ops;
    liar.ops = *device->ops;
    liar.ops.prepare = liar_prepare;
    liar.ops.run = liar_run;
    liar.op = op;
    liar.spoil = spoil;
    liar.fault = GM_OK;
    liar.fast_alone = false;
    device->ops = &liar.ops;
    return device;
}

/* What an approximate operation does: the last bit is wrong in one result of some hundred. */
static void last_bit(uint32_t *word)
{
    if (*word % 251 == 0)
        *word ^= 1;
}

static void flush(uint32_t *word)
{
    if ((*word & 0x7f800000u) == 0)
        *word &= 0x80000000u;
}

static void nan_for_zero(uint32_t *word)
{
    if ((*word & 0x7fffffffu) == 0)
        *word = 0x7fc00000u;
}

/* Applies the test to a device that lies about `op`; its reason is in `reason`. */
static void reason_of(enum gm_op op, void (*spoil)(uint32_t *word),
                      char reason[GM_DEVICE_REASON_SIZE])
{
    struct gm_device *device = liar_open(op, spoil);
    struct gm_error err = {0};
    cr_assert(device->profiles[GM_PROFILE_EXACT]);
    cr_assert_eq(gm_selftest_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert(!device->profiles[GM_PROFILE_EXACT]);
    cr_assert(!device->profiles[GM_PROFILE_FAST], "a job under fast/1 has exact tasks, too");
    memcpy(reason, device->reason, GM_DEVICE_REASON_SIZE);
    device->ops->close(device);
}

Test(selftest, this_processor_passes_at_every_level)
{
    struct test_devices list;
    test_devices_cpu(&list);
    for (uint32_t i = 0; i < list.count; i++) {
        struct gm_device *device = test_device_open(&list.devices[i]);
        struct gm_selftest_report report;
        struct gm_error err = {0};
        cr_assert(device->profiles[GM_PROFILE_EXACT], "%s", device->reason);
        cr_assert_str_eq(device->reason, "");
        cr_assert_eq(gm_selftest_run(device, &report, &err), GM_OK, "%s", err.text);
        cr_assert_ge(report.answer_count, 23);
        cr_assert_eq(report.failed_count, 0);
        device->ops->close(device);
    }
}

Test(selftest, the_reason_names_the_answer_that_was_wrong)
{
    static const struct {
        enum gm_op op;
        const char *names;
    } cases[] = {
        {GM_OP_DIV, "division"},
        {GM_OP_RMSNORM, "square root"},
        {GM_OP_MATMUL,
         "fma, dot of 5000 elements, matmuls of tensor24/1, f16 weights, matmuls of int8/1, "
         "tiled matmuls"},
        {GM_OP_SILU, "exp"},
        {GM_OP_GELU, "erf"},
        {GM_OP_GELU_TANH, "tanh"},
        {GM_OP_ROPE_TABLE, "sin and cos, pow"},
        {GM_OP_RANDOM_NORMAL, "log"},
        {GM_OP_ADAMW, "adamw"},
        {GM_OP_SILU_GRAD, "gradient of silu"},
        {GM_OP_MERGE_LORA, "merging an adapter, merging into subnormal f16"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char reason[GM_DEVICE_REASON_SIZE];
        char expected[GM_DEVICE_REASON_SIZE];
        snprintf(expected, sizeof expected,
                 "exact-f32/1: the start-up test of %s gave different bits", cases[i].names);
        reason_of(cases[i].op, last_bit, reason);
        cr_assert_str_eq(reason, expected);
    }
}

Test(selftest, a_device_that_flushes_subnormals_is_found)
{
    char reason[GM_DEVICE_REASON_SIZE];
    reason_of(0, flush, reason);
    cr_assert_not_null(strstr(reason, "test of subnormal results, subnormal operands"), "%s",
                       reason);
}

static uint32_t words_seen, word_spoilt;

static void one_word(uint32_t *word)
{
    *word ^= words_seen++ == word_spoilt;
}

Test(selftest, each_of_16_clipping_factors_is_compared)
{
    for (word_spoilt = 0; word_spoilt < 16; word_spoilt++) {
        char reason[GM_DEVICE_REASON_SIZE];
        words_seen = 0;
        reason_of(GM_OP_CLIP_FACTOR, one_word, reason);
        cr_assert_str_eq(reason, "exact-f32/1: the start-up test of clipping gave different bits");
    }
}

Test(selftest, the_answers_that_run_with_every_tile_are_the_tiled_matmuls)
{
    for (uint32_t i = 0; i < gm_selftest_answer_count; i++)
        cr_assert_eq(strcmp(gm_selftest_answers[i].name, "tiled matmuls") == 0,
                     i >= GM_SELFTEST_TILED_FIRST && i < GM_SELFTEST_TILED_END, "answer %u", i);
}

/* Mesa's Rusticl is such a driver, and was once offered for fast/1 without running a kernel. */
Test(selftest, a_device_whose_driver_promises_no_exact_arithmetic_is_offered_for_nothing)
{
    struct gm_device *device = liar_open(0, NULL);
    device->profiles[GM_PROFILE_EXACT] = false;
    cr_assert_eq(gm_selftest_apply(device, NULL), GM_OK);
    cr_assert(!device->profiles[GM_PROFILE_FAST]);
    device->ops->close(device);
}

/* The run then ends as diverged, which is an answer like any other. */
Test(selftest, a_nan_is_a_wrong_answer_and_no_fault)
{
    char reason[GM_DEVICE_REASON_SIZE];
    reason_of(GM_OP_RELU, nan_for_zero, reason);
    cr_assert_str_eq(reason, "exact-f32/1: the start-up test of comparison gave different bits");
}

static enum gm_status wrong_roots(struct gm_prepared *prepared, struct gm_hash *out,
                                  struct gm_error *err)
{
    GM_TRY(liar.honest->roots(prepared, out, err));
    out->bytes[GM_HASH_SIZE - 1] ^= 1;
    return GM_OK;
}

static enum gm_status wrong_value(struct gm_prepared *prepared, gm_value value,
                                  uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                  struct gm_error *err)
{
    GM_TRY(liar.honest->value_read(prepared, value, offset_bytes, target, size_bytes, err));
    ((uint8_t *)target)[size_bytes - 1] ^= 1;
    return GM_OK;
}

static enum gm_status always_finite(struct gm_buffer *const *buffers, uint32_t count, bool *finite,
                                    struct gm_error *err)
{
    (void)buffers, (void)count, (void)err;
    *finite = true;
    return GM_OK;
}

static void refusal_expect(struct gm_device *device, const char *text)
{
    struct gm_error err = {0};
    cr_assert_eq(gm_selftest_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert(!device->profiles[GM_PROFILE_EXACT], "%s", text);
    cr_assert_not_null(strstr(device->reason, text), "%s", device->reason);
    device->ops->close(device);
}

Test(selftest, whatever_a_worker_signs_is_tested)
{
    struct gm_device *device = liar_open(0, NULL);
    liar.ops.roots = wrong_roots;
    refusal_expect(device, "test of hashing gave");
    device = liar_open(0, NULL);
    liar.ops.value_read = wrong_value;
    refusal_expect(device, "test of reading for audits gave");
    device = liar_open(0, NULL);
    liar.ops.finite = always_finite;
    refusal_expect(device, "test of the check for NaN gave");
    refusal_expect(liar_open(GM_OP_ATTENTION_GRAD, last_bit), "test of gradient of attention gave");
}

static void zero(uint32_t *word)
{
    *word = 0;
}

static void only_nan(uint32_t *word)
{
    *word = 0x7fc00000u;
}

/* As GPUs without bf16 did: they trained, and learned nothing. */
Test(selftest, kernels_for_fast_alone_are_tested_where_there_are_some)
{
    void (*const spoils[])(uint32_t * word) = {last_bit, zero, only_nan};
    for (size_t i = 0; i < sizeof spoils / sizeof *spoils; i++) {
        struct gm_device *device = liar_open(0, spoils[i]);
        struct gm_error err = {0};
        const bool wrong = spoils[i] != last_bit;
        liar.fast_alone = true;
        cr_assert_eq(gm_selftest_apply(device, &err), GM_OK, "%s", err.text);
        cr_assert(device->profiles[GM_PROFILE_FAST], "there are none, and nothing is tested");
        device->fast_apart = true;
        cr_assert_eq(gm_selftest_apply(device, &err), GM_OK, "%s", err.text);
        cr_assert_eq(device->profiles[GM_PROFILE_FAST], !wrong, "%s", device->reason);
        cr_assert(device->profiles[GM_PROFILE_EXACT], "%s", device->reason);
        cr_assert_eq(strstr(device->reason, "fast/1: in the start-up test") != NULL, wrong, "%s",
                     device->reason);
        device->ops->close(device);
    }
}

Test(selftest, a_device_that_is_offered_for_nothing_exact_runs_nothing_exact)
{
    struct gm_device *device = liar_open(GM_OP_DIV, last_bit);
    struct gm_error err = {0};
    cr_assert_eq(gm_selftest_apply(device, &err), GM_OK, "%s", err.text);
    struct gm_selftest_report report;
    cr_assert_eq(gm_selftest_run(device, &report, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "division"), "%s", err.text);
    device->ops->close(device);
}

Test(selftest, a_device_that_is_lost_in_its_test_is_an_error)
{
    struct gm_device *device = liar_open(0, NULL);
    liar.fault = GM_UNAVAILABLE;
    struct gm_error err = {0};
    cr_assert_eq(gm_selftest_apply(device, &err), GM_UNAVAILABLE);
    cr_assert_str_eq(err.text, "the start-up test cannot be run: the device is gone");
    device->ops->close(device);
}

/* A limit below what the test takes is kept, and the device is tested all the same. */
Test(selftest, a_small_limit_is_no_way_around_it)
{
    for (uint64_t bytes = 100; bytes <= GM_SELFTEST_BYTES; bytes = bytes * 50) {
        struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = bytes};
        struct gm_device *device = NULL;
        struct gm_buffer *buffer = NULL;
        struct gm_error err = {0};
        cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
        cr_assert(device->profiles[GM_PROFILE_EXACT]);
        cr_assert_eq(device->ops->buffer_new(device, bytes + 1, &buffer, &err), GM_LIMIT);
        device->ops->close(device);
    }
    struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = GM_SELFTEST_BYTES};
    struct gm_device *device = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
    device->ops->close(device);
}
