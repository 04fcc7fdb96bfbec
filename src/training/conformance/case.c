#include "training/conformance/case.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"
#include "foundations/tensors/quant.h"
#include "training/conformance/host_run.h"

const char *gm_case_op_name(const struct gm_case_op *op)
{
    return op->name != NULL ? op->name : gm_op_find(op->op)->name;
}

static bool is_matmul(enum gm_op op)
{
    return op == GM_OP_MATMUL || op == GM_OP_EXPERT_MATMUL;
}

bool gm_case_is_of(const struct gm_case_op *op, enum gm_profile profile)
{
    if (gm_profile_is_int8(profile))
        return is_matmul(op->op) || (profile == GM_PROFILE_INT8_2 && gm_op_convolves(op->op));
    return profile < GM_PROFILE_COUNT || gm_op_multiplies(op->op);
}

void gm_case_profile_set(struct gm_case *c, enum gm_profile profile)
{
    if (profile == GM_PROFILE_INT8 && is_matmul(c->op))
        c->program->inputs[1].frozen = true;
    gm_program_profile_set(c->program, profile);
    if (profile == GM_PROFILE_INT8_2)
        c->program->nodes[0].int8 = gm_node_takes_int8(&c->program->nodes[0]);
}

bool gm_case_is_edge(const struct gm_case *c)
{
    return c->flavour == GM_CASE_EDGE || c->flavour == GM_CASE_EDGE_HOSTILE;
}

/* Walks through the list as the seed goes up, every dimension of a case at a pace of its own. */
static uint64_t edge_dim(struct gm_case *c, uint64_t max)
{
    static const uint64_t sizes[] = {1,    2,    3,    7,    8,    9,    15,   16,   17,
                                     31,   32,   33,   63,   64,   65,   127,  128,  129,
                                     255,  256,  257,  512,  513,  700,  1023, 1024, 1025,
                                     2048, 3000, 4095, 4096, 4097, 5000, 8193};
    uint64_t count = 0;
    while (count < sizeof sizes / sizeof *sizes && sizes[count] <= max)
        count++;
    uint64_t taken = c->edge_count++;
    /* From the largest down, so that a short run sees what small shapes do not. */
    return sizes[count - 1 - (c->seed * (2 * taken + 1) + taken * 5) % count];
}

uint64_t gm_case_dim(struct gm_case *c, uint64_t small, uint64_t large)
{
    if (gm_case_is_edge(c))
        return edge_dim(c, small > large ? small : large);
    if (c->flavour == GM_CASE_LARGE)
        return gm_draw_range(&c->draw, small, large);
    if (c->flavour == GM_CASE_HOSTILE && gm_draw_u32(&c->draw) % 4 == 0)
        return 1;
    return gm_draw_range(&c->draw, 1, small);
}

void gm_case_input(struct gm_case *c, enum gm_fill fill, uint64_t limit, uint32_t rank,
                   const uint64_t *dims)
{
    bool whole = fill == GM_FILL_INDEX || fill == GM_FILL_TARGET || fill == GM_FILL_SMALL_U32;
    struct gm_tensor_desc desc =
        gm_tensor_desc_make(whole ? GM_DTYPE_U32 : GM_DTYPE_F32, rank, dims);
    struct gm_tensor *tensor = &c->inputs[c->input_count++];
    struct gm_error err = {0};
    if (gm_host_tensor_new(&desc, tensor, &err) != GM_OK) {
        c->fault = err;
        return;
    }
    gm_draw_fill(&c->draw, tensor, fill, limit);
    if (!whole && (c->flavour == GM_CASE_HOSTILE || c->flavour == GM_CASE_EDGE_HOSTILE))
        gm_draw_spoil(&c->draw, tensor);
}

static uint16_t halved(float value, enum gm_dtype dtype)
{
    const uint32_t bits = (uint32_t)gm_attr_from_f32(value), rest = bits & 0x7fffffff;
    const uint32_t sign = bits >> 16 & 0x8000;
    if (dtype == GM_DTYPE_BF16)
        return (uint16_t)(bits >> 16);
    if (rest >= 0x47800000) /* 65536 and more, infinity and NaN */
        return (uint16_t)(sign | (rest > 0x7f800000 ? 0x7e00 : 0x7c00));
    if (rest < 0x38800000) /* below 2^-14 */
        return (uint16_t)(sign | (uint32_t)(fabsf(value) * 0x1p24f));
    return (uint16_t)(sign | (rest - 0x38000000) >> 13);
}

void gm_case_halve(struct gm_case *c, uint32_t input, enum gm_dtype dtype)
{
    struct gm_tensor *tensor = &c->inputs[input];
    uint8_t *data = tensor->data;
    if (c->fault.status != GM_OK)
        return;
    for (uint64_t i = 0; i < gm_tensor_count(&tensor->desc); i++) {
        float value; /* read before its place is written over */
        memcpy(&value, data + 4 * i, sizeof value);
        const uint16_t half = halved(value, dtype);
        memcpy(data + 2 * i, &half, sizeof half);
    }
    tensor->desc.dtype = dtype;
}

void gm_case_quantize(struct gm_case *c, uint32_t input, enum gm_dtype dtype)
{
    struct gm_tensor *tensor = &c->inputs[input];
    const uint32_t block = gm_quant_block(dtype);
    if (c->fault.status != GM_OK)
        return;
    for (uint64_t i = 0; i < gm_tensor_count(&tensor->desc); i += block) {
        float weights[64]; /* read before their place is written over */
        uint8_t *to = (uint8_t *)tensor->data + gm_quant_size_bytes(dtype, i);
        memcpy(weights, (const uint8_t *)tensor->data + 4 * i, sizeof *weights * block);
        const bool hostile = c->flavour == GM_CASE_HOSTILE || c->flavour == GM_CASE_EDGE_HOSTILE;
        if (!hostile && gm_quant_encode(dtype, weights, block, to))
            continue;
        memcpy(to, weights, gm_quant_block_bytes(dtype));
        if (dtype == GM_DTYPE_Q8)
            memcpy(to, &(uint16_t){halved(weights[0], GM_DTYPE_F16)}, sizeof(uint16_t));
    }
    tensor->desc.dtype = dtype;
}

void gm_case_attr(struct gm_case *c, uint64_t value)
{
    c->attrs[c->attr_count++] = value;
}

void gm_case_attr_f32(struct gm_case *c, float value)
{
    gm_case_attr(c, gm_attr_from_f32(value));
}

gm_value gm_case_build(const struct gm_case *c, struct gm_builder *builder,
                       gm_value values[GM_OP_INPUTS_MAX])
{
    for (uint32_t i = 0; i < c->input_count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "in%u", i);
        values[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, name, c->inputs[i].desc);
    }
    return gm_builder_node(builder, c->op, c->input_count, values, c->attrs, c->dim_count, c->dims);
}

static enum gm_status program_make(struct gm_case *c, struct gm_error *err)
{
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    gm_value values[GM_OP_INPUTS_MAX];
    gm_value first = gm_case_build(c, builder, values);
    for (uint32_t j = 0; j < c->output_count; j++) {
        char name[16];
        (void)snprintf(name, sizeof name, "out%u", j);
        gm_builder_output(builder, name, first + j);
    }
    return gm_builder_finish(builder, &c->program, err);
}

enum gm_status gm_case_init(struct gm_case *c, const struct gm_case_op *op,
                            enum gm_case_flavour flavour, uint64_t seed, struct gm_error *err)
{
    memset(c, 0, sizeof *c);
    c->op = op->op;
    c->flavour = flavour;
    c->seed = seed;
    c->draw.seed = seed * 131 + (uint64_t)op->op * 7919 + (uint64_t)flavour;
    c->output_count = gm_op_find(c->op)->output_count;
    op->make(c);
    if (c->fault.status != GM_OK)
        return gm_error_set(err, c->fault.status, "%s", c->fault.text);
    return program_make(c, err);
}

void gm_case_fini(struct gm_case *c)
{
    gm_host_tensors_fini(c->inputs, c->input_count);
    gm_host_tensors_fini(c->outputs, c->output_count);
    gm_program_free(c->program);
}

enum gm_status gm_case_run(struct gm_case *c, struct gm_device *device, enum gm_profile profile,
                           struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = 1};
    gm_host_tensors_fini(c->outputs, c->output_count);
    enum gm_status status =
        gm_host_run(device, c->program, profile, &args, c->inputs, c->outputs, err);
    return status == GM_DIVERGED ? GM_OK : status;
}

const struct gm_tensor_desc *gm_case_output_desc(const struct gm_case *c, uint32_t j)
{
    return &c->program->values[c->program->nodes[0].output_first + j];
}

/* Appends what fits. */
static size_t append(char *out, size_t used, const char *text)
{
    size_t length = strlen(text);
    if (used + length >= GM_CASE_TEXT_CHARS)
        return used;
    memcpy(out + used, text, length + 1);
    return used + length;
}

char *gm_case_text(char out[GM_CASE_TEXT_CHARS], const struct gm_case *c)
{
    static const char *const flavours[] = {"plain", "large", "hostile", "edge", "hostile edge"};
    char part[GM_TENSOR_TEXT_CHARS + 2];
    (void)snprintf(part, sizeof part, "%s, seed %" PRIu64 ":", flavours[c->flavour], c->seed);
    size_t used = append(out, 0, part);
    for (uint32_t i = 0; i < c->input_count; i++) {
        char desc[GM_TENSOR_TEXT_CHARS];
        (void)snprintf(part, sizeof part, " %s", gm_tensor_desc_text(desc, &c->inputs[i].desc));
        used = append(out, used, part);
    }
    for (uint32_t i = 0; i < c->attr_count; i++) {
        (void)snprintf(part, sizeof part, "%s %" PRIx64, i == 0 ? ";" : "", c->attrs[i]);
        used = append(out, used, part);
    }
    return out;
}
