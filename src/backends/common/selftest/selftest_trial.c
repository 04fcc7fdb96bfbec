#include "backends/common/selftest/selftest_trial.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/exec.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "kernels/num/broadcast.h"
#include "kernels/num/philox.h"

/* Random attention windows are shorter than this, so that some tiles are masked entirely. */
enum { WINDOW_MAX = 40 };

/* ---- building the test program ---- */

gm_value gm_trial_typed_input(struct gm_trial *t, struct gm_tensor_desc desc, uint32_t odd,
                              uint32_t top)
{
    char name[16];
    assert(t->count < GM_TRIAL_INPUTS_MAX);
    (void)snprintf(name, sizeof name, "x%u", t->count);
    t->values[t->count].odd = odd;
    t->values[t->count++].top = top;
    return gm_builder_input(t->builder, GM_SOURCE_FROZEN, name, desc);
}

gm_value gm_trial_input_add(struct gm_trial *t, uint32_t rank, const uint64_t *dims, uint32_t odd,
                            uint32_t top)
{
    return gm_trial_typed_input(t, gm_tensor_desc_make(GM_DTYPE_F32, rank, dims), odd, top);
}

void gm_trial_outputs_add(struct gm_trial *t, gm_value first, uint32_t count)
{
    char name[24];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "y%u", first + i);
        gm_builder_output(t->builder, name, first + i);
    }
}

gm_value gm_trial_binary_op(struct gm_trial *t, enum gm_op op, gm_value a, gm_value b)
{
    const uint64_t plain[3] = {0};
    return gm_builder_node(t->builder, op, 2, (gm_value[]){a, b}, op == GM_OP_MATMUL ? plain : NULL,
                           0, NULL);
}

void gm_trial_experts_add(struct gm_trial *t)
{
    const uint64_t experts = 3, chosen[2] = {19, 2};
    const struct gm_tensor_desc desc =
        gm_tensor_desc_make(GM_DTYPE_NF4, 2, (uint64_t[]){experts * 38, 64});
    gm_value in[3];
    in[0] = gm_trial_input_add(t, 2, (uint64_t[]){chosen[0], 64}, 0, GM_TRIAL_MODERATE);
    in[1] = gm_trial_typed_input(t, desc, 0, GM_TRIAL_MODERATE);
    in[2] = gm_builder_node(t->builder, GM_OP_IOTA, 0, NULL, &experts, 2, chosen);
    in[0] =
        gm_builder_node(t->builder, GM_OP_EXPERT_MATMUL, 3, in, (uint64_t[]){experts, 1}, 0, NULL);
    gm_trial_outputs_add(
        t,
        gm_builder_node(t->builder, GM_OP_EXPERT_MATMUL, 3, in, (uint64_t[]){experts, 0}, 0, NULL),
        1);
}

static gm_value unary_op(struct gm_trial *t, enum gm_op op, gm_value x)
{
    return gm_builder_node(t->builder, op, 1, &x, NULL, 0, NULL);
}

/* Each row of v serves `count` rows of x. */
static gm_value broadcast_op(struct gm_trial *t, enum gm_op op, gm_value x, gm_value v,
                             uint64_t count, bool narrow, uint64_t how)
{
    const uint64_t attrs[GM_OP_ATTRS_MAX] = {[GM_BROADCAST_COUNT] = count,
                                             [GM_BROADCAST_INNER] = 1,
                                             [GM_BROADCAST_NARROW] = narrow,
                                             [GM_BROADCAST_HOW] = how};
    return gm_builder_node(t->builder, op, 2, (gm_value[]){x, v}, attrs, 0, NULL);
}

void gm_trial_batch_norm_add(struct gm_trial *t)
{
    enum { ROWS = 38, COLS = 36, GREATER = 4 };
    const uint64_t dims[2] = {ROWS, COLS};
    const uint64_t halves[GM_OP_ATTRS_MAX] = {
        [GM_BROADCAST_COUNT] = ROWS / 2, [GM_BROADCAST_INNER] = 1};
    const gm_value x = gm_trial_input_add(t, 2, dims, 40, GM_TRIAL_MODERATE);
    const gm_value dy = gm_trial_input_add(t, 2, dims, 0, GM_TRIAL_MODERATE);
    const gm_value row = gm_trial_input_add(t, 1, dims + 1, 0, GM_TRIAL_MODERATE);
    const gm_value column = gm_trial_input_add(t, 1, dims, 0, GM_TRIAL_MODERATE);
    const gm_value pair = gm_trial_input_add(t, 2, (uint64_t[]){2, COLS}, 0, GM_TRIAL_MODERATE);
    const gm_value scaled = broadcast_op(t, GM_OP_COMBINE, x, row, ROWS, false, GM_COMBINE_MUL);
    const gm_value shifted = gm_trial_binary_op(t, GM_OP_ADD_ROW, scaled, row);
    const gm_value sum = gm_trial_binary_op(t, GM_OP_SUB, shifted, dy);
    const gm_value y = unary_op(t, GM_OP_RELU, sum);
    const gm_value repeated = gm_builder_node(t->builder, GM_OP_REPEAT, 1, &pair, halves, 2, dims);
    const gm_value g =
        gm_trial_binary_op(t, GM_OP_RELU_GRAD, sum, gm_trial_binary_op(t, GM_OP_SUB, dy, repeated));
    gm_trial_outputs_add(t, unary_op(t, GM_OP_SUM_ROWS, g), 1);
    const gm_value dx = broadcast_op(t, GM_OP_COMBINE, g, row, ROWS, false, GM_COMBINE_MUL);
    gm_trial_outputs_add(t, unary_op(t, GM_OP_SUM_ROWS, gm_trial_binary_op(t, GM_OP_MUL, g, dy)),
                         1);
    const gm_value part = broadcast_op(t, GM_OP_COMBINE, y, column, 1, true, GM_COMBINE_DIV);
    const gm_value mask = broadcast_op(t, GM_OP_COMPARE, part, row, ROWS, false, GREATER);
    gm_trial_outputs_add(t,
                         gm_builder_node(t->builder, GM_OP_MATMUL, 2, (gm_value[]){mask, dx},
                                         (uint64_t[]){1, 0, 0}, 0, NULL),
                         1);
}

static const struct gm_trial_cases *trial_cases_of(enum gm_profile profile)
{
    return gm_profile_is_int8(profile) ? &gm_trial_int8_cases : &gm_trial_tensor_cases;
}

/* Builds the trial's program, but allocates no buffers. */
static enum gm_status trial_build(struct gm_trial *t, uint64_t units, struct gm_error *err)
{
    const struct gm_trial_cases *cases = t->cases != NULL ? t->cases : trial_cases_of(t->profile);
    t->cases = cases;
    t->builder = gm_builder_new();
    if (t->builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = t->first; i < t->end; i++)
        cases->add(t, i, units);
    GM_TRY(gm_builder_finish(t->builder, &t->program, err));
    for (uint32_t n = 0; n < t->program->node_count; n++)
        t->program->nodes[n].commit =
            t->end == cases->count && n + cases->traced_count >= t->program->node_count;
    gm_program_profile_set(t->program, t->profile);
    return GM_OK;
}

/* ---- filling the inputs, and running ---- */

static uint32_t random_f32_bits(uint64_t seed, uint64_t stream, uint64_t index, uint32_t odd,
                                uint32_t top)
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

static void input_fill(const struct gm_trial *t, uint32_t index, uint32_t *words, uint64_t count)
{
    if (t->cases->fill != NULL && t->cases->fill(t, index, words))
        return;
    if (t->program->inputs[index].desc.dtype == GM_DTYPE_U32) {
        for (uint64_t i = 0; i < count; i++) {
            const uint64_t window = gm_philox(t->seed, index, i).word[0] % WINDOW_MAX;
            words[i] = (uint32_t)(i > window ? i - window : 0);
        }
        return;
    }
    /* two 16-bit floats below 2 per word */
    if (t->program->inputs[index].desc.dtype != GM_DTYPE_F32) {
        for (uint64_t i = 0; i < count; i++)
            words[i] = (gm_philox(t->seed, index, i).word[0] & 0x83ff83ff) | 0x3c003c00;
        return;
    }
    for (uint64_t i = 0; i < count; i++)
        words[i] = random_f32_bits(t->seed, index, i, t->values[index].odd, t->values[index].top);
    if (t->values[index].infinite)
        words[count - 1] = 0x7f800000;
}

static enum gm_status input_make(struct gm_trial *t, uint32_t index, struct gm_error *err)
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

enum gm_status gm_trial_make(struct gm_trial *t, struct gm_error *err)
{
    struct gm_device_info info;
    t->device->ops->info(t->device, &info);
    GM_TRY(trial_build(t, info.thread_count, err));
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

void gm_trial_fini(struct gm_trial *t)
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

/* Overwrites the outputs with garbage, so that a kernel that writes nothing cannot pass with the
   previous run's results. */
static enum gm_status outputs_poison(struct gm_trial *t, struct gm_error *err)
{
    memset(t->got, 0xa5, t->output_bytes);
    for (uint32_t j = 0; j < t->program->output_count; j++)
        GM_TRY(t->device->ops->write(t->outputs[j], 0, t->got, t->outputs[j]->size_bytes, err));
    return GM_OK;
}

static enum gm_status trial_run(struct gm_trial *t, char *out, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_exec *exec = NULL;
    GM_TRY(outputs_poison(t, err));
    GM_TRY(gm_exec_new(t->device, t->program, GM_PROFILE_EXACT, GM_TRACE_ROOTS, &exec, err));
    enum gm_status status = gm_exec_run(exec, &args, t->inputs, t->outputs, NULL, err);
    if (status == GM_DIVERGED) /* These inputs are meant to produce infinities and NaN. */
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

/* Records in `out` which output and element hold word `word` of the concatenated results. Words
   after the last output belong to the hash of the trace. */
static void differing_output_locate(const struct gm_trial *t, uint64_t word,
                                    struct gm_selftest_difference *out)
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

static enum gm_status difference_find(struct gm_trial *t, struct gm_selftest_difference *out,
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
        differing_output_locate(t, i, out);
        out->got = got;
        out->want = want;
    }
    return GM_OK;
}

enum gm_status gm_trial_expect(struct gm_trial *t, struct gm_error *err)
{
    return trial_run(t, t->want, err);
}

enum gm_status gm_trial_begin(struct gm_trial *t, struct gm_error *err)
{
    const enum gm_profile native = t->device->native;
    const enum gm_int8_way int8 = t->device->int8;
    GM_TRY(gm_trial_make(t, err));
    t->device->native = GM_PROFILE_EXACT;
    t->device->int8 = GM_INT8_FLOATS;
    const enum gm_status status = gm_trial_expect(t, err);
    t->device->native = native;
    t->device->int8 = int8;
    return status;
}

enum gm_status gm_trial_check(struct gm_trial *t, struct gm_error *err)
{
    struct gm_selftest_difference found;
    GM_TRY(difference_find(t, &found, err));
    if (found.differing_count == 0)
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED, "output %s, element %" PRIu64 ", seed %" PRIu64,
                        found.output, found.element, t->seed);
}

/* ---- running single cases ---- */

uint32_t gm_selftest_case_count(enum gm_profile profile)
{
    return trial_cases_of(profile)->count;
}

enum gm_status gm_selftest_case(struct gm_device *device, enum gm_profile profile, uint32_t index,
                                uint64_t seed, struct gm_selftest_difference *out,
                                struct gm_error *err)
{
    struct gm_trial t = {
        .device = device, .profile = profile, .seed = seed, .first = index, .end = index + 1};
    enum gm_status status = gm_trial_begin(&t, err);
    if (status == GM_OK)
        status = difference_find(&t, out, err);
    gm_trial_fini(&t);
    return status;
}

enum gm_status gm_selftest_program(enum gm_profile profile, uint32_t compute_units,
                                   struct gm_program **out, struct gm_error *err)
{
    struct gm_trial t = {.profile = profile, .end = gm_selftest_case_count(profile)};
    GM_TRY(trial_build(&t, compute_units, err));
    *out = t.program;
    return GM_OK;
}
