#include "kit.h"

#include <dlfcn.h>
#include <string.h>

#include "gm_test.h"

static struct gm_device *open_with(const char *backend, const struct gm_device_options *options)
{
    struct gm_device_list list = {0};
    struct gm_device *device = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_backend_probe(backend, &list, &err), GM_OK, "%s", err.text);
    cr_assert_ge(list.count, 1);
    cr_assert_eq(gm_backend_find(backend)->open(&list.devices[0], options, &device, &err), GM_OK,
                 "%s", err.text);
    return device;
}

struct gm_device *cuda_open(const char *level)
{
    return open_with("cuda", &(struct gm_device_options){.level = level});
}

struct gm_device *cuda_open_tuned(const struct gm_tuning *tuning)
{
    return open_with("cuda", &(struct gm_device_options){.tuning = tuning});
}

struct gm_device *cuda_open_limited(uint64_t memory_bytes_max)
{
    return open_with("cuda", &(struct gm_device_options){.memory_bytes_max = memory_bytes_max});
}

struct gm_device *reference_open(void)
{
    return open_with("cpu", &(struct gm_device_options){.level = "reference", .thread_count = 1});
}

struct gm_device *processor_open(void)
{
    return open_with("cpu", &(struct gm_device_options){0});
}

uint64_t cuda_counter(const char *name)
{
    void *library = dlopen("libcuda.so.1", RTLD_NOW | RTLD_NOLOAD);
    cr_assert_not_null(library);
    uint64_t (*counter)(const char *);
    void *found = dlsym(library, "gm_fake_cuda_counter");
    cr_assert_not_null(found);
    memcpy(&counter, &found, sizeof found);
    uint64_t value = counter(name);
    dlclose(library);
    return value;
}

struct gm_buffer *buffer_new(struct gm_device *device, uint64_t size_bytes)
{
    struct gm_buffer *buffer = NULL;
    struct gm_error err = {0};
    cr_assert_eq(device->ops->buffer_new(device, size_bytes, &buffer, &err), GM_OK, "%s", err.text);
    return buffer;
}

struct gm_buffer *buffer_of(struct gm_device *device, const float *x, uint64_t count)
{
    struct gm_buffer *buffer = buffer_new(device, 4 * count);
    struct gm_error err = {0};
    cr_assert_eq(device->ops->write(buffer, 0, x, 4 * count, &err), GM_OK, "%s", err.text);
    return buffer;
}

/* ---- programs ---- */

static gm_value input(struct gm_builder *builder, const char *name, enum gm_dtype dtype,
                      uint64_t rows, uint64_t cols)
{
    const uint64_t dims[] = {rows, cols};
    bool line = rows == 0;
    return gm_builder_input(builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(dtype, line ? 1 : 2, line ? &cols : dims));
}

static struct gm_program *finish(struct gm_builder *builder, gm_value y)
{
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    gm_builder_output(builder, "y", y);
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    return program;
}

struct gm_program *program_matmul(uint64_t m, uint64_t k, uint64_t n)
{
    struct gm_builder *builder = gm_builder_new();
    const uint64_t attrs[] = {0, 0, 0};
    const gm_value in[] = {input(builder, "a", GM_DTYPE_F32, m, k),
                           input(builder, "b", GM_DTYPE_F32, k, n)};
    return finish(builder, gm_builder_node(builder, GM_OP_MATMUL, 2, in, attrs, 0, NULL));
}

struct gm_program *program_add(uint64_t rows, uint64_t cols)
{
    struct gm_builder *builder = gm_builder_new();
    const gm_value in[] = {input(builder, "a", GM_DTYPE_F32, rows, cols),
                           input(builder, "b", GM_DTYPE_F32, rows, cols)};
    return finish(builder, gm_builder_node(builder, GM_OP_ADD, 2, in, NULL, 0, NULL));
}

struct gm_program *program_add_twice(uint64_t rows, uint64_t cols)
{
    struct gm_builder *builder = gm_builder_new();
    gm_value in[] = {input(builder, "a", GM_DTYPE_F32, rows, cols),
                     input(builder, "b", GM_DTYPE_F32, rows, cols)};
    in[0] = gm_builder_node(builder, GM_OP_ADD, 2, in, NULL, 0, NULL);
    return finish(builder, gm_builder_node(builder, GM_OP_ADD, 2, in, NULL, 0, NULL));
}

struct gm_program *program_add_row(uint64_t rows, uint64_t cols)
{
    struct gm_builder *builder = gm_builder_new();
    const gm_value in[] = {input(builder, "a", GM_DTYPE_F32, rows, cols),
                           input(builder, "b", GM_DTYPE_F32, 0, cols)};
    return finish(builder, gm_builder_node(builder, GM_OP_ADD_ROW, 2, in, NULL, 0, NULL));
}

struct gm_program *program_attention(const struct attention *s, bool gradients)
{
    static const char *const names[ATTENTION_OUTPUTS] = {"o", "m", "l", "dq", "dk", "dv"};
    const uint64_t wide[] = {s->batch, s->t_count, s->heads * s->head_dim};
    const uint64_t narrow[] = {s->batch, s->t_count, s->kv_heads * s->head_dim};
    const uint64_t attrs[] = {s->heads, s->kv_heads, s->causal, gm_attr_from_f32(0.3f)};
    struct gm_builder *builder = gm_builder_new();
    gm_value in[7];
    for (int i = 0; i < 4; i++) {
        static const char *const inputs[] = {"q", "k", "v", "do"};
        in[i == 3 ? 6 : i] = gm_builder_input(
            builder, GM_SOURCE_TENSOR, inputs[i],
            gm_tensor_desc_make(GM_DTYPE_F32, 3, i == 1 || i == 2 ? narrow : wide));
    }
    in[3] = gm_builder_node(builder, GM_OP_ATTENTION, 3, in, attrs, 0, NULL);
    in[4] = in[3] + 1;
    in[5] = in[3] + 2;
    for (uint32_t j = 0; j < 3; j++)
        gm_builder_output(builder, names[j], in[3] + j);
    gm_value dq =
        gradients ? gm_builder_node(builder, GM_OP_ATTENTION_GRAD, 7, in, attrs, 0, NULL) : 0;
    for (uint32_t j = 3; gradients && j < ATTENTION_OUTPUTS; j++)
        gm_builder_output(builder, names[j], dq + j - 3);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    return program;
}

struct gm_program *program_embedding(void)
{
    struct gm_builder *builder = gm_builder_new();
    const gm_value in[] = {input(builder, "table", GM_DTYPE_F32, 4, 2),
                           input(builder, "ids", GM_DTYPE_U32, 0, 3)};
    return finish(builder, gm_builder_node(builder, GM_OP_EMBEDDING, 2, in, NULL, 0, NULL));
}
