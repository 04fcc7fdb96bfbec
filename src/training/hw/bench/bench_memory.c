/* Bytes: copied on the device, across the bus, through kernels that wait for memory, and hashed. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/hw/bench/bench_impl.h"

/* As much as no cache holds, where there is room. */
static uint64_t tensor_bytes(const struct gm_bench_state *state)
{
    uint64_t wanted = UINT64_C(256) << 20;
    if (state->options->quick)
        wanted /= 4;
    return state->info.memory_bytes / 16 < wanted ? state->info.memory_bytes / 16 / 4096 * 4096
                                                  : wanted;
}

/* ---- copies ---- */

static enum gm_status move_once(struct gm_device *device, enum gm_figure_kind kind,
                                struct gm_buffer *const pair[2], void *host, struct gm_error *err)
{
    uint64_t size = pair[0]->size_bytes;
    if (kind == GM_FIGURE_UPLOAD)
        return device->ops->write(pair[0], 0, host, size, err);
    if (kind == GM_FIGURE_DOWNLOAD)
        return device->ops->read(pair[0], 0, host, size, err);
    return device->ops->copy(pair[1], 0, pair[0], size, err);
}

static enum gm_status move_time(struct gm_device *device, enum gm_figure_kind kind,
                                struct gm_buffer *const pair[2], void *host, uint32_t times,
                                double *seconds, struct gm_error *err)
{
    double start = gm_bench_now_s();
    for (uint32_t i = 0; i < times; i++)
        GM_TRY(move_once(device, kind, pair, host, err));
    GM_TRY(device->ops->wait(device, err));
    *seconds = gm_bench_now_s() - start;
    return GM_OK;
}

static enum gm_status move_bench(struct gm_bench_state *state, enum gm_figure_kind kind,
                                 struct gm_buffer *const pair[2], void *host, struct gm_error *err)
{
    double seconds;
    struct gm_figure figure = {.kind = kind, .profile = GM_PROFILE_END};
    GM_TRY(gm_bench_next(state->calls, gm_figure_kind_name(kind), err));
    GM_TRY(move_time(state->device, kind, pair, host, 1, &seconds, err));
    GM_TRY(move_time(state->device, kind, pair, host, 1, &seconds, err));
    uint32_t times = gm_bench_repeats(state, seconds);
    figure.work = pair[0]->size_bytes * (kind == GM_FIGURE_COPY ? 2 : 1) * times;
    figure.sample_count = gm_bench_sample_count(state);
    (void)snprintf(figure.name, sizeof figure.name, "%" PRIu64 " MiB", pair[0]->size_bytes >> 20);
    for (uint32_t i = 0; i < figure.sample_count; i++) {
        GM_TRY(gm_bench_next(state->calls, gm_figure_kind_name(kind), err));
        GM_TRY(move_time(state->device, kind, pair, host, times, &seconds, err));
        figure.samples_ns[i] = gm_bench_ns(seconds);
    }
    struct gm_figure *place = gm_report_figure_add(&state->out->figures);
    if (place != NULL)
        *place = figure;
    return GM_OK;
}

enum gm_status gm_bench_moves(struct gm_bench_state *state, struct gm_error *err)
{
    static const enum gm_figure_kind kinds[] = {GM_FIGURE_COPY, GM_FIGURE_UPLOAD,
                                                GM_FIGURE_DOWNLOAD};
    struct gm_device *device = state->device;
    struct gm_buffer *pair[2] = {NULL, NULL};
    uint64_t size = tensor_bytes(state);
    void *host = gm_mem_new((size_t)size, 1);
    enum gm_status status =
        host == NULL ? gm_error_set(err, GM_NO_MEMORY, "no memory to copy from") : GM_OK;
    for (int i = 0; status == GM_OK && i < 2; i++)
        status = device->ops->buffer_new(device, size, &pair[i], err);
    if (host != NULL)
        memset(host, 1, (size_t)size);
    for (size_t i = 0; status == GM_OK && i < sizeof kinds / sizeof *kinds; i++)
        status = move_bench(state, kinds[i], pair, host, err);
    device->ops->buffer_free(pair[0]);
    device->ops->buffer_free(pair[1]);
    gm_mem_free(host);
    return gm_bench_too_large(status) ? GM_OK : status;
}

/* ---- kernels that wait for memory, and the root of what they write ---- */

enum { WIDTH = 1024, VOCAB = 50257, INPUTS_MAX = 6 };

struct stream {
    const char *name;
    enum gm_op op;
    /* Letters: x all of the numbers, w one row, r one number a row, s one number, t one u32 a row,
       n one u32. */
    const char *inputs;
    uint64_t width; /* of a row */
    uint32_t moved; /* whole tensors read and written */
    bool hashed;    /* the figure is of the root's bytes */
    uint64_t attrs[4];
};

static struct gm_tensor_desc input_desc(char letter, uint64_t rows, uint64_t width)
{
    const uint64_t whole[2] = {rows, width}, one = 1;
    bool number = letter == 't' || letter == 'n';
    const uint64_t *dims = letter == 'x' || letter == 'r' || letter == 't' ? whole
                           : letter == 'w'                                 ? &whole[1]
                                                                           : &one;
    return gm_tensor_desc_make(number ? GM_DTYPE_U32 : GM_DTYPE_F32, letter == 'x' ? 2 : 1, dims);
}

static enum gm_status stream_program(const struct stream *stream, uint64_t rows,
                                     struct gm_program **out, struct gm_error *err)
{
    gm_value in[INPUTS_MAX];
    uint32_t count = 0;
    struct gm_builder *b = gm_builder_new();
    if (b == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    for (; stream->inputs[count] != '\0'; count++) {
        char name[8];
        (void)snprintf(name, sizeof name, "in%" PRIu32, count);
        in[count] = gm_builder_input(b, GM_SOURCE_TENSOR, name,
                                     input_desc(stream->inputs[count], rows, stream->width));
    }
    gm_builder_output(b, "y", gm_builder_node(b, stream->op, count, in, stream->attrs, 0, NULL));
    return gm_builder_finish(b, out, err);
}

static enum gm_status stream_bench(struct gm_bench_state *state, const struct stream *stream,
                                   enum gm_profile profile, struct gm_error *err)
{
    struct gm_program *program = NULL;
    uint64_t rows = tensor_bytes(state) / sizeof(float) / stream->width;
    uint64_t size = rows * stream->width * sizeof(float);
    if (rows == 0 || (stream->hashed && profile != GM_PROFILE_EXACT)) /* others have no trace */
        return GM_OK;
    GM_TRY(stream_program(stream, rows, &program, err));
    struct gm_figure figure = {
        .kind = stream->hashed ? GM_FIGURE_HASH : GM_FIGURE_STREAM,
        .profile = profile,
        .flops = stream->hashed ? 0 : gm_program_flops(program),
        .bytes = stream->hashed ? 0 : stream->moved * size,
        .work = (stream->hashed ? 1 : stream->moved) * size,
    };
    (void)snprintf(figure.name, sizeof figure.name, "%s", stream->name);
    return gm_bench_program(state, program, stream->hashed ? GM_TRACE_ROOTS : GM_TRACE_NONE,
                            &figure, err);
}

enum gm_status gm_bench_streams(struct gm_bench_state *state, enum gm_profile profile,
                                struct gm_error *err)
{
    const uint64_t eps = gm_attr_from_f32(1e-5f), beta = gm_attr_from_f32(0.9f);
    const struct stream streams[] = {
        {"add", GM_OP_ADD, "xx", WIDTH, 3, false, {0}},
        {"gelu_tanh", GM_OP_GELU_TANH, "x", WIDTH, 2, false, {0}},
        {"gelu_tanh_grad", GM_OP_GELU_TANH_GRAD, "xx", WIDTH, 3, false, {0}},
        {"layernorm", GM_OP_LAYERNORM, "xww", WIDTH, 2, false, {eps}},
        {"layernorm_grad_x", GM_OP_LAYERNORM_GRAD_X, "xwrrx", WIDTH, 3, false, {0}},
        {"layernorm_grad_w", GM_OP_LAYERNORM_GRAD_W, "xrrx", WIDTH, 2, false, {0}},
        {"cross_entropy", GM_OP_CROSS_ENTROPY, "xt", VOCAB, 1, false, {0}},
        {"cross_entropy_grad", GM_OP_CROSS_ENTROPY_GRAD, "xtrrs", VOCAB, 2, false, {0}},
        {"adamw", GM_OP_ADAMW, "xxxxsn", WIDTH, 7, false, {beta, beta, eps, eps}},
        {"of relu's output", GM_OP_RELU, "x", WIDTH, 2, true, {0}},
    };
    for (size_t i = 0; i < sizeof streams / sizeof *streams; i++)
        GM_TRY(stream_bench(state, &streams[i], profile, err));
    return GM_OK;
}
