/* Measuring one program: buffers, warming up, samples. */
#include <string.h>

#include "foundations/base/mem.h"
#include "training/hw/bench/bench_impl.h"

enum gm_status gm_bench_fill(struct gm_device *device, struct gm_buffer *buffer,
                             const struct gm_tensor_desc *desc, struct gm_error *err)
{
    enum { CHUNK = 1 << 18 };
    uint64_t size = gm_tensor_size_bytes(desc);
    if (desc->dtype != GM_DTYPE_F32)
        return GM_OK;
    float *chunk = gm_mem_new(CHUNK, sizeof *chunk);
    if (chunk == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to fill a tensor");
    for (uint32_t k = 0; k < CHUNK; k++)
        chunk[k] = (float)((k * 2654435761u >> 20) + 1) * 0x1p-13f;
    enum gm_status status = GM_OK;
    for (uint64_t at = 0; status == GM_OK && at < size; at += CHUNK * sizeof *chunk) {
        uint64_t part = size - at < CHUNK * sizeof *chunk ? size - at : CHUNK * sizeof *chunk;
        status = device->ops->write(buffer, at, chunk, part, err);
    }
    gm_mem_free(chunk);
    return status;
}

static enum gm_status subject_make(struct gm_bench_subject *s, enum gm_profile profile,
                                   enum gm_trace trace, struct gm_error *err)
{
    const struct gm_program *program = s->program;
    struct gm_device *device = s->state->device;
    s->in = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    s->out = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    if (s->in == NULL || s->out == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to measure a program");
    GM_TRY(gm_exec_new(device, program, profile, trace, &s->exec, err));
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        if (input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA)
            continue;
        GM_TRY(device->ops->buffer_new(device, gm_tensor_size_bytes(&input->desc), &s->in[i], err));
        GM_TRY(gm_bench_fill(device, s->in[i], &input->desc, err));
    }
    for (uint32_t j = 0; j < program->output_count; j++) {
        uint64_t size = gm_tensor_size_bytes(&program->values[program->outputs[j].value]);
        GM_TRY(device->ops->buffer_new(device, size, &s->out[j], err));
    }
    return GM_OK;
}

enum gm_status gm_bench_subject_init(struct gm_bench_subject *subject, struct gm_bench_state *state,
                                     struct gm_program *program, enum gm_profile profile,
                                     enum gm_trace trace, struct gm_error *err)
{
    *subject = (struct gm_bench_subject){.state = state, .program = program};
    gm_program_profile_set(program, profile);
    enum gm_status status = subject_make(subject, profile, trace, err);
    if (status != GM_OK)
        gm_bench_subject_fini(subject);
    return status;
}

void gm_bench_subject_fini(struct gm_bench_subject *s)
{
    const struct gm_device_ops *ops = s->state->device->ops;
    for (uint32_t i = 0; s->in != NULL && i < s->program->input_count; i++)
        ops->buffer_free(s->in[i]);
    for (uint32_t j = 0; s->out != NULL && j < s->program->output_count; j++)
        ops->buffer_free(s->out[j]);
    gm_mem_free(s->in);
    gm_mem_free(s->out);
    gm_exec_free(s->exec);
    gm_program_free(s->program);
}

enum gm_status gm_bench_subject_run(struct gm_bench_subject *subject, uint32_t iterations,
                                    double *seconds, struct gm_error *err)
{
    const struct gm_exec_args args = {.seed = 1, .iterations = iterations};
    uint32_t bad;
    double start = gm_bench_now_s();
    GM_TRY(gm_exec_run(subject->exec, &args, subject->in, subject->out, &bad, err));
    *seconds = gm_bench_now_s() - start;
    return GM_OK;
}

/* The first run builds kernels and warms up; the second says how many iterations make a sample. */
static enum gm_status subject_measure(struct gm_bench_subject *subject, struct gm_figure *figure,
                                      struct gm_error *err)
{
    char label[GM_FIGURE_LABEL_SIZE];
    double seconds;
    GM_TRY(gm_bench_subject_run(subject, 1, &seconds, err));
    GM_TRY(gm_bench_subject_run(subject, 1, &seconds, err));
    uint32_t iterations = gm_bench_repeats(subject->state, seconds);
    figure->work *= iterations;
    figure->flops *= iterations;
    figure->bytes *= iterations;
    figure->sample_count = gm_bench_sample_count(subject->state);
    gm_figure_label(label, figure);
    for (uint32_t i = 0; i < figure->sample_count; i++) {
        GM_TRY(gm_bench_next(subject->state->calls, label, err));
        GM_TRY(gm_bench_subject_run(subject, iterations, &seconds, err));
        figure->samples_ns[i] = gm_bench_ns(seconds);
    }
    return GM_OK;
}

enum gm_status gm_bench_program(struct gm_bench_state *state, struct gm_program *program,
                                enum gm_trace trace, const struct gm_figure *figure,
                                struct gm_error *err)
{
    struct gm_bench_subject subject;
    struct gm_figure measured = *figure;
    enum gm_status status = gm_bench_subject_init(
        &subject, state, program,
        figure->profile < GM_PROFILE_END ? figure->profile : GM_PROFILE_EXACT, trace, err);
    if (status == GM_OK) {
        status = subject_measure(&subject, &measured, err);
        gm_bench_subject_fini(&subject);
    }
    if (gm_bench_too_large(status))
        return GM_OK;
    GM_TRY(status);
    struct gm_figure *place = gm_report_figure_add(&state->out->figures);
    if (place != NULL)
        *place = measured;
    return GM_OK;
}

enum gm_status gm_bench_product(uint64_t m, uint64_t n, uint64_t k, struct gm_program **out,
                                struct gm_error *err)
{
    struct gm_builder *b = gm_builder_new();
    if (b == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    const uint64_t a_dims[2] = {m, k}, b_dims[2] = {k, n}, attrs[3] = {0, 0, 0};
    gm_value in[2] = {
        gm_builder_input(b, GM_SOURCE_TENSOR, "a", gm_tensor_desc_make(GM_DTYPE_F32, 2, a_dims)),
        gm_builder_input(b, GM_SOURCE_FROZEN, "b", gm_tensor_desc_make(GM_DTYPE_F32, 2, b_dims))};
    gm_builder_output(b, "y", gm_builder_node(b, GM_OP_MATMUL, 2, in, attrs, 0, NULL));
    return gm_builder_finish(b, out, err);
}
