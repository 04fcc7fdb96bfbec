#include "subject.h"

#include <string.h>

#include "backends/common/tap.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "training/conformance/program_gen.h"

/* Fills an input with generated values. Every seventh target is masked out of the loss. */
static void input_fill(const struct subject *s, uint32_t input, void *data)
{
    const struct gm_input *at = &s->program->inputs[input];
    const uint64_t count = gm_tensor_count(&at->desc);
    float *floats = gm_mem_new(count, sizeof *floats);
    uint32_t *words = data;
    uint16_t *halves = data;
    if (at->desc.dtype == GM_DTYPE_U32) {
        for (uint64_t i = 0; i < count; i++)
            words[i] = i % 7 == 3 && strcmp(at->name, "y") == 0
                           ? UINT32_MAX
                           : (uint32_t)((i + input) * 2654435761U >> 7) % s->classes;
    } else if (at->desc.dtype == GM_DTYPE_F32 && s->classes == 0) {
        gm_program_gen_fill(s->program, input, 5, data);
    } else {
        for (uint64_t i = 0; i < count; i++) {
            uint32_t bits;
            floats[i] =
                (float)((i + 31 * (uint64_t)input) * 2654435761U >> 9 & 1023) / 2048 - 0.25F;
            memcpy(&bits, &floats[i], sizeof bits);
            if (at->desc.dtype == GM_DTYPE_BF16)
                halves[i] = (uint16_t)(bits >> 16);
            else if (at->desc.dtype == GM_DTYPE_F32)
                words[i] = bits;
        }
        if (gm_dtype_is_quant(at->desc.dtype))
            cr_assert(gm_quant_encode(at->desc.dtype, floats, count, data));
        if (s->diverges && input == 0) {
            words[count / 2] = 0xffc12345;
            words[count - 1] = 0x7f800000;
        }
    }
    gm_mem_free(floats);
}

static struct gm_buffer *input_new(struct gm_device *device, const struct subject *s,
                                   uint32_t input, bool host)
{
    const uint64_t size_bytes = gm_tensor_size_bytes(&s->program->inputs[input].desc);
    const enum gm_source source = s->program->inputs[input].source;
    struct gm_error err = {.text = ""};
    struct gm_buffer *buffer;
    if (source != GM_SOURCE_TENSOR && source != GM_SOURCE_DATA)
        return NULL;
    void *data = gm_mem_new(size_bytes, 1);
    input_fill(s, input, data);
    cr_assert_eq((host ? device->ops->host_buffer_new : device->ops->buffer_new)(device, size_bytes,
                                                                                 &buffer, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(device->ops->write(buffer, 0, data, size_bytes, &err), GM_OK, "%s", err.text);
    gm_mem_free(data);
    return buffer;
}

static void output_hash_and_free(struct gm_buffer *buffer, struct gm_blake3 *hasher)
{
    void *data = gm_mem_new(buffer->size_bytes, 1);
    cr_assert_eq(buffer->device->ops->read(buffer, 0, data, buffer->size_bytes, NULL), GM_OK);
    gm_blake3_update(hasher, data, buffer->size_bytes);
    gm_mem_free(data);
    buffer->device->ops->buffer_free(buffer);
}

static bool tap_wants(void *hasher, uint64_t iteration, gm_value value)
{
    (void)hasher;
    (void)iteration;
    (void)value;
    return true;
}

static enum gm_status tap_piece_hash(void *hasher, const struct gm_tap_piece *piece,
                                     struct gm_error *err)
{
    (void)err;
    gm_blake3_update(hasher, piece->bytes.data, piece->bytes.size_bytes);
    return GM_OK;
}

struct gm_hash subject_run(struct gm_device *device, const struct subject *s, struct gm_plan *plan)
{
    const struct gm_program *program = s->program;
    const struct gm_exec_args args = {.seed = 3, .step = 1, .iterations = s->iterations};
    struct gm_buffer **inputs = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    struct gm_buffer **outputs = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    struct gm_error err = {.text = ""};
    struct gm_exec *exec;
    struct gm_blake3 hasher;
    struct gm_hash trace = {{0}};
    uint64_t count;
    cr_assert_eq(gm_exec_planned(device, plan, s->profile, &exec, &err), GM_OK, "%s", err.text);
    for (uint32_t i = 0; i < program->input_count; i++)
        inputs[i] = input_new(device, s, i, gm_exec_input_on_host(exec, i));
    for (uint32_t j = 0; j < program->output_count; j++) {
        const uint64_t size_bytes =
            gm_tensor_size_bytes(&program->values[program->outputs[j].value]);
        cr_assert_eq(device->ops->buffer_new(device, size_bytes, &outputs[j], &err), GM_OK);
    }
    const struct gm_tap tap = {&hasher, tap_wants, tap_piece_hash};
    struct gm_tapping tapping;
    gm_blake3_init(&hasher);
    if (s->tapped)
        gm_tapping_begin(&tapping, &tap, program, exec, device);
    for (int time = 0; time < 2; time++) {
        const enum gm_status status = gm_exec_run(exec, &args, inputs, outputs, NULL, &err);
        cr_assert(status == GM_OK || (status == GM_DIVERGED && (s->classes == 0 || s->diverges)),
                  "%s", err.text);
    }
    if (s->tapped) {
        gm_tapping_end(&tapping);
        cr_assert_eq(tapping.status, GM_OK, "%s", tapping.err.text);
    }
    const struct gm_record *records = gm_exec_records(exec, &count);
    if (count > 0)
        cr_assert_eq(gm_trace_root(records, count, &trace, &err), GM_OK, "%s", err.text);
    gm_blake3_update(&hasher, trace.bytes, sizeof trace.bytes);
    for (uint32_t j = 0; j < program->output_count; j++)
        output_hash_and_free(outputs[j], &hasher);
    for (uint32_t i = 0; i < program->input_count; i++)
        device->ops->buffer_free(inputs[i]);
    gm_exec_free(exec);
    gm_mem_free(inputs);
    gm_mem_free(outputs);
    return gm_blake3_final(&hasher);
}
