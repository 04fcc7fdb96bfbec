#include "backends/common/selftest/selftest.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/exec.h"
#include "backends/common/selftest/selftest_answers.h"
#include "foundations/base/mem.h"
#include "kernels/num/philox.h"

/* ---- inputs ---- */

void gm_selftest_fill(float *x, uint64_t count, uint64_t stream, uint32_t span, uint32_t centre)
{
    for (uint64_t i = 0; i < count; i++) {
        struct gm_philox random = gm_philox(1, stream, i);
        uint32_t exponent = centre - span + random.word[0] % (2 * span);
        uint32_t bits = exponent << 23 | random.word[1] >> 9 | (random.word[2] & 0x80000000u);
        memcpy(&x[i], &bits, sizeof bits);
    }
}

uint64_t gm_selftest_digest(const void *words, uint64_t count)
{
    const uint8_t *at = words;
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (uint64_t i = 0; i < count; i++) {
        uint32_t word;
        memcpy(&word, at + i * sizeof word, sizeof word);
        hash = (hash ^ word) * UINT64_C(0x100000001b3);
    }
    return hash;
}

static struct gm_tensor_desc input_desc(const struct gm_selftest_input *input)
{
    enum gm_dtype dtype = input->limit > 0 ? GM_DTYPE_U32 : GM_DTYPE_F32;
    return gm_tensor_desc_make(input->weights != 0 ? input->weights : dtype, input->rank,
                               input->dims);
}

static uint32_t input_count(const struct gm_selftest_answer *answer)
{
    uint32_t count = 0;
    while (count < GM_SELFTEST_INPUTS_MAX && answer->inputs[count].rank > 0)
        count++;
    return count;
}

static void input_fill(const struct gm_selftest_input *input, uint64_t stream, uint32_t *words,
                       uint64_t count)
{
    if (input->limit == 0 && input->weights == 0)
        gm_selftest_fill((float *)words, count, stream, input->span, input->centre);
    for (uint64_t i = 0; i < count; i++) {
        if (input->weights != 0) /* finite and of similar size as bf16, as f16 and as a scale */
            words[i] = (gm_philox(1, stream, i).word[0] & 0x87ff87ffu) | 0x38003800u;
        else if (input->limit > 0)
            words[i] = gm_philox(1, stream, i).word[0] % input->limit;
        else if (input->positive)
            words[i] &= 0x7fffffffu;
        else if (input->widened) /* and finite as two bf16 */
            words[i] &= i % 2 == 0 ? 0xe0000000u : 0xffffbfffu;
    }
}

static enum gm_status input_write(struct gm_device *device, const struct gm_selftest_input *input,
                                  uint64_t stream, struct gm_buffer **out, struct gm_error *err)
{
    struct gm_tensor_desc desc = input_desc(input);
    uint64_t count = gm_tensor_size_bytes(&desc) / sizeof(uint32_t);
    uint32_t *words = gm_mem_new(count, sizeof *words);
    if (words == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    input_fill(input, stream, words, count);
    enum gm_status status = device->ops->buffer_new(device, count * sizeof *words, out, err);
    if (status == GM_OK)
        status = device->ops->write(*out, 0, words, count * sizeof *words, err);
    gm_mem_free(words);
    return status;
}

/* ---- one program for all ---- */

static struct gm_tensor_desc planned_desc(const struct gm_selftest_answer *answer)
{
    return answer->dim_count > 0
               ? gm_tensor_desc_make(GM_DTYPE_U32, answer->dim_count, answer->dims)
               : input_desc(&answer->inputs[0]);
}

static enum gm_status program_build(uint32_t from, uint32_t end, struct gm_program **out,
                                    struct gm_error *err)
{
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = from; i < end; i++) {
        const struct gm_selftest_answer *answer = &gm_selftest_answers[i];
        gm_value inputs[GM_SELFTEST_INPUTS_MAX];
        char name[32];
        for (uint32_t k = 0; k < input_count(answer); k++) {
            snprintf(name, sizeof name, "%" PRIu32 ".%" PRIu32, i, k);
            inputs[k] =
                gm_builder_input(builder, GM_SOURCE_TENSOR, name, input_desc(&answer->inputs[k]));
        }
        const gm_value first =
            gm_op_find(answer->op)->planned
                ? gm_builder_planned(builder, answer->op, input_count(answer), inputs,
                                     answer->attrs, planned_desc(answer))
                : gm_builder_node(builder, answer->op, input_count(answer), inputs, answer->attrs,
                                  answer->dim_count, answer->dims);
        for (uint32_t j = 0; j < gm_op_find(answer->op)->output_count; j++) {
            snprintf(name, sizeof name, "%" PRIu32 ".%" PRIu32, i, j);
            gm_builder_output(builder, name, first + j);
        }
    }
    GM_TRY(gm_builder_finish(builder, out, err));
    for (uint32_t i = from; i < end; i++) {
        struct gm_node *node = &(*out)->nodes[i - from];
        node->tc = gm_selftest_answers[i].tc;
        node->int8 = gm_selftest_answers[i].int8;
    }
    return GM_OK;
}

struct run {
    struct gm_device *device;
    uint32_t from, end; /* of the answers that it runs */
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer **inputs;
    struct gm_buffer **outputs;
};

static enum gm_status run_make(struct run *run, struct gm_error *err)
{
    struct gm_device *device = run->device;
    GM_TRY(program_build(run->from, run->end, &run->program, err));
    GM_TRY(gm_exec_new(device, run->program, GM_PROFILE_EXACT, GM_TRACE_NONE, &run->exec, err));
    run->inputs = gm_mem_new(run->program->input_count, sizeof(struct gm_buffer *));
    run->outputs = gm_mem_new(run->program->output_count, sizeof(struct gm_buffer *));
    if (run->inputs == NULL || run->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    uint32_t at = 0;
    for (uint32_t i = run->from; i < run->end; i++) {
        for (uint32_t k = 0; k < input_count(&gm_selftest_answers[i]); k++, at++)
            GM_TRY(input_write(device, &gm_selftest_answers[i].inputs[k], 8 * i + k,
                               &run->inputs[at], err));
    }
    for (uint32_t j = 0; j < run->program->output_count; j++) {
        uint64_t size = gm_tensor_size_bytes(&run->program->values[run->program->outputs[j].value]);
        GM_TRY(device->ops->buffer_new(device, size, &run->outputs[j], err));
    }
    return GM_OK;
}

static void run_fini(struct run *run)
{
    for (uint32_t i = 0; run->inputs != NULL && i < run->program->input_count; i++)
        run->device->ops->buffer_free(run->inputs[i]);
    for (uint32_t j = 0; run->outputs != NULL && j < run->program->output_count; j++)
        run->device->ops->buffer_free(run->outputs[j]);
    gm_mem_free(run->inputs);
    gm_mem_free(run->outputs);
    gm_exec_free(run->exec);
    gm_program_free(run->program);
}

/* ---- answers ---- */

void gm_selftest_report_fail(struct gm_selftest_report *report, const char *name)
{
    for (uint32_t i = 0; i < report->failed_count; i++) {
        if (strcmp(report->failed[i], name) == 0)
            return;
    }
    assert(report->failed_count < GM_SELFTEST_ANSWERS_MAX);
    report->failed[report->failed_count++] = name;
}

/* The digest of `count` outputs of the program from `first`, one after the other. */
static enum gm_status outputs_digest(struct run *run, uint32_t first, uint32_t count,
                                     uint64_t *digest, struct gm_error *err)
{
    uint64_t size_bytes = 0;
    for (uint32_t j = first; j < first + count; j++)
        size_bytes += run->outputs[j]->size_bytes;
    uint8_t *bytes = gm_mem_new(size_bytes, 1);
    if (bytes == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = GM_OK;
    uint64_t at = 0;
    for (uint32_t j = first; status == GM_OK && j < first + count; j++) {
        struct gm_buffer *buffer = run->outputs[j];
        status = run->device->ops->read(buffer, 0, bytes + at, buffer->size_bytes, err);
        at += buffer->size_bytes;
    }
    *digest = gm_selftest_digest(bytes, size_bytes / sizeof(uint32_t));
    gm_mem_free(bytes);
    return status;
}

static enum gm_status answers_compare(struct run *run, struct gm_selftest_report *out,
                                      struct gm_error *err)
{
    uint32_t first = 0;
    for (uint32_t i = run->from; i < run->end; i++) {
        uint32_t count = gm_op_find(gm_selftest_answers[i].op)->output_count;
        uint64_t digest = 0;
        GM_TRY(outputs_digest(run, first, count, &digest, err));
        first += count;
        if (digest != gm_selftest_answers[i].expected)
            gm_selftest_report_fail(out, gm_selftest_answers[i].name);
    }
    out->answer_count = gm_selftest_answer_count;
    return GM_OK;
}

static enum gm_status answers_run(struct gm_device *device, uint32_t from, uint32_t end,
                                  struct gm_selftest_report *out, struct gm_error *err)
{
    struct run run = {.device = device, .from = from, .end = end};
    const struct gm_exec_args args = {.iterations = 1};
    enum gm_status status = run_make(&run, err);
    if (status == GM_OK)
        status = gm_exec_run(run.exec, &args, run.inputs, run.outputs, NULL, err);
    if (status == GM_OK || status == GM_DIVERGED) /* NaN is an answer, and a wrong one */
        status = answers_compare(&run, out, err);
    run_fini(&run);
    return status;
}

/* A GPU takes large tiles only for matmuls that are too large to test here, unless it is told that
   they are much faster. */
static enum gm_status tiles_run(struct gm_device *device, struct gm_selftest_report *out,
                                struct gm_error *err)
{
    if (device->tuning == NULL || device->tuning->kind != GM_TUNING_GPU)
        return GM_OK;
    const struct gm_tuning_gpu own = device->tuning->gpu;
    enum gm_status status = GM_OK;
    for (uint32_t tile = 0; status == GM_OK && tile < GM_TUNING_TILES; tile++) {
        device->tuning->gpu.tile_rate[tile] = UINT32_MAX;
        status = answers_run(device, GM_SELFTEST_TILED_FIRST, GM_SELFTEST_TILED_END, out, err);
        device->tuning->gpu = own;
    }
    return status;
}

enum gm_status gm_selftest_run(struct gm_device *device, struct gm_selftest_report *out,
                               struct gm_error *err)
{
    *out = (struct gm_selftest_report){0};
    /* A device that cannot run a tile turns to its plain kernels, which are then the ones to test.
     */
    GM_TRY(tiles_run(device, out, err));
    GM_TRY(answers_run(device, 0, gm_selftest_answer_count, out, err));
    return gm_selftest_roots_run(device, out, err);
}

void gm_device_reason_add(struct gm_device *device, const char *format, ...)
{
    const size_t at = strlen(device->reason), rest = sizeof device->reason - at;
    int used = snprintf(device->reason + at, rest, "%s", at > 0 ? "; " : "");
    va_list args;
    va_start(args, format);
    if ((size_t)used < rest)
        (void)vsnprintf(device->reason + at + used, rest - (size_t)used, format, args);
    va_end(args);
}

enum gm_status gm_selftest_apply(struct gm_device *device, struct gm_error *err)
{
    struct gm_selftest_report report;
    if (!device->profiles[GM_PROFILE_EXACT]) {
        device->profiles[GM_PROFILE_FAST] = false;
        return GM_OK;
    }
    const size_t reason_length = strlen(device->reason);
    GM_TRY(gm_selftest_tensor_apply(device, err));
    GM_TRY(gm_selftest_int8_apply(device, err));
    GM_TRY(gm_selftest_fast_apply(device, err));
    enum gm_status status = gm_selftest_run(device, &report, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "the start-up test cannot be run");
    if (report.failed_count == 0)
        return GM_OK;
    device->profiles[GM_PROFILE_EXACT] = device->profiles[GM_PROFILE_FAST] = false;
    /* Tensor cores were compared with kernels that are wrong, which says nothing about them. */
    device->reason[reason_length] = '\0';
    char names[GM_DEVICE_REASON_SIZE - 80] = "";
    for (size_t i = 0, at = 0; i < report.failed_count && at < sizeof names; i++)
        at += (size_t)snprintf(names + at, sizeof names - at, "%s%s", i > 0 ? ", " : "",
                               report.failed[i]);
    gm_device_reason_add(device, "%s: the start-up test of %s gave different bits",
                         gm_profile_name(GM_PROFILE_EXACT), names);
    return GM_OK;
}
