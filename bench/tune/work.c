#include "work.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"

/* ---- operations ---- */

static struct gm_tensor_desc matrix(uint64_t rows, uint64_t cols)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, cols});
}

struct work work_product(bool a_transposed, bool b_transposed, uint64_t m, uint64_t n, uint64_t k)
{
    struct work w = {.op = GM_OP_MATMUL, .input_count = 2, .attrs = {a_transposed, b_transposed}};
    w.inputs[0] = a_transposed ? matrix(k, m) : matrix(m, k);
    w.inputs[1] = b_transposed ? matrix(n, k) : matrix(k, n);
    snprintf(w.text, sizeof w.text, "matmul %c%c %" PRIu64 " x %" PRIu64 " x %" PRIu64,
             a_transposed ? 'T' : 'N', b_transposed ? 'T' : 'N', m, n, k);
    return w;
}

struct work work_attention(enum gm_op op, uint64_t t_count, uint64_t heads, uint64_t head_dim)
{
    struct work w = {.op = op, .input_count = op == GM_OP_ATTENTION ? 3 : 7};
    struct gm_tensor_desc qkv =
        gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, t_count, heads * head_dim});
    struct gm_tensor_desc numbers =
        gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, heads, t_count});
    const uint64_t attrs[] = {heads, heads, 1, gm_attr_from_f32(1 / sqrtf((float)head_dim))};
    memcpy(w.attrs, attrs, sizeof attrs);
    for (uint32_t i = 0; i < w.input_count; i++)
        w.inputs[i] = i == 4 || i == 5 ? numbers : qkv; /* q, k, v, o, m, l, do */
    snprintf(w.text, sizeof w.text, "attention%s %" PRIu64 ", %" PRIu64 " heads of %" PRIu64,
             op == GM_OP_ATTENTION ? "" : "_grad", t_count, heads, head_dim);
    return w;
}

/* ---- on a device ---- */

static enum gm_status program_make(const struct work *work, struct gm_program **out,
                                   struct gm_error *err)
{
    static const char *const names[GM_OP_INPUTS_MAX] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    gm_value in[GM_OP_INPUTS_MAX];
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    for (uint32_t i = 0; i < work->input_count; i++)
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, names[i], work->inputs[i]);
    gm_value y = gm_builder_node(builder, work->op, work->input_count, in, work->attrs, 0, NULL);
    for (uint32_t j = 0; j < (work->op == GM_OP_MATMUL ? 1 : 3); j++)
        gm_builder_output(builder, names[j], y + j);
    return gm_builder_finish(builder, out, err);
}

/* In [0.5, 1.5): attention's gradient divides by one of them. */
static float element(uint64_t index, uint32_t input)
{
    uint64_t mixed =
        (index + 1) * UINT64_C(0x9e3779b97f4a7c15) + input * UINT64_C(0x632be59bd9b4e019);
    mixed ^= mixed >> 31;
    return 0.5f + (float)(mixed * UINT64_C(0x94d049bb133111eb) >> 41) * 0x1p-23f;
}

static enum gm_status input_fill(struct running *r, uint32_t input, uint64_t count,
                                 struct gm_error *err)
{
    float *x = gm_mem_new((size_t)count, sizeof *x);
    if (x == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for an operand");
    for (uint64_t i = 0; i < count; i++)
        x[i] = element(i, input);
    enum gm_status status =
        r->device->ops->buffer_new(r->device, count * sizeof *x, &r->in[input], err);
    if (status == GM_OK)
        status = r->device->ops->write(r->in[input], 0, x, count * sizeof *x, err);
    gm_mem_free(x);
    return status;
}

enum gm_status running_init(struct running *r, struct gm_device *device, const struct work *work,
                            struct gm_error *err)
{
    *r = (struct running){.device = device};
    GM_TRY(program_make(work, &r->program, err));
    GM_TRY(gm_exec_new(device, r->program, GM_PROFILE_EXACT, GM_TRACE_NONE, &r->exec, err));
    for (uint32_t i = 0; i < work->input_count; i++)
        GM_TRY(input_fill(r, i, gm_tensor_count(&work->inputs[i]), err));
    for (uint32_t j = 0; j < r->program->output_count; j++) {
        const struct gm_tensor_desc *desc = &r->program->values[r->program->outputs[j].value];
        GM_TRY(device->ops->buffer_new(device, gm_tensor_size_bytes(desc), &r->out[j], err));
    }
    return GM_OK;
}

void running_fini(struct running *r)
{
    if (r->device == NULL)
        return;
    gm_exec_free(r->exec);
    gm_program_free(r->program);
    for (uint32_t i = 0; i < GM_OP_INPUTS_MAX; i++)
        r->device->ops->buffer_free(r->in[i]);
    for (uint32_t j = 0; j < GM_OP_OUTPUTS_MAX; j++)
        r->device->ops->buffer_free(r->out[j]);
}

enum gm_status running_run(struct running *r, uint32_t times, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = times};
    uint32_t bad;
    return gm_exec_run(r->exec, &args, r->in, r->out, &bad, err);
}

static enum gm_status output_compare(struct gm_buffer *a, struct gm_buffer *b, uint64_t *differing,
                                     struct gm_error *err)
{
    uint64_t count = a->size_bytes / sizeof(uint32_t);
    uint32_t *x = gm_mem_new((size_t)count, 2 * sizeof *x);
    if (x == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for results");
    enum gm_status status = a->device->ops->read(a, 0, x, a->size_bytes, err);
    if (status == GM_OK)
        status = b->device->ops->read(b, 0, x + count, b->size_bytes, err);
    for (uint64_t i = 0; status == GM_OK && i < count; i++)
        *differing += x[i] != x[count + i];
    gm_mem_free(x);
    return status;
}

enum gm_status running_compare(struct running *a, struct running *b, uint64_t *differing,
                               struct gm_error *err)
{
    *differing = 0;
    for (uint32_t j = 0; j < a->program->output_count; j++)
        GM_TRY(output_compare(a->out[j], b->out[j], differing, err));
    return GM_OK;
}
