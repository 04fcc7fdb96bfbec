#include "training/conformance/draw.h"

#include <inttypes.h>
#include <math.h>

#include "foundations/base/mem.h"
#include "kernels/num/philox.h"

uint32_t gm_draw_u32(struct gm_draw *draw)
{
    return gm_philox(draw->seed, 0, draw->next++).word[0];
}

uint64_t gm_draw_range(struct gm_draw *draw, uint64_t low, uint64_t high)
{
    return low + gm_draw_u32(draw) % (high - low + 1);
}

/* In [0, 1). */
static float draw_unit(struct gm_draw *draw)
{
    return (float)(gm_draw_u32(draw) >> 8) * 0x1p-24f;
}

static float triangular(struct gm_draw *draw)
{
    float first = draw_unit(draw); /* in two steps: C leaves open which operand is drawn first */
    return 3.0f * (first + draw_unit(draw) - 1.0f);
}

static void shuffle(struct gm_draw *draw, float *x, uint64_t count)
{
    for (uint64_t i = count; i > 1; i--) {
        uint64_t j = gm_draw_range(draw, 0, i - 1);
        float swapped = x[i - 1];
        x[i - 1] = x[j];
        x[j] = swapped;
    }
}

static void fill_f32(struct gm_draw *draw, struct gm_tensor *tensor, enum gm_fill fill)
{
    float *x = tensor->data;
    uint64_t count = gm_tensor_count(&tensor->desc);
    for (uint64_t i = 0; i < count; i++) {
        if (fill == GM_FILL_POSITIVE)
            x[i] = 0.25f + 3.75f * draw_unit(draw);
        else if (fill == GM_FILL_DISTINCT)
            x[i] = (float)i * 0.25f - (float)count / 8.0f;
        else
            x[i] = triangular(draw);
    }
    if (fill == GM_FILL_DISTINCT)
        shuffle(draw, x, count);
}

void gm_draw_fill(struct gm_draw *draw, struct gm_tensor *tensor, enum gm_fill fill, uint64_t limit)
{
    if (tensor->desc.dtype == GM_DTYPE_F32) {
        fill_f32(draw, tensor, fill);
        return;
    }
    uint32_t *x = tensor->data;
    uint64_t count = gm_tensor_count(&tensor->desc);
    for (uint64_t i = 0; i < count; i++) {
        x[i] = (uint32_t)gm_draw_range(draw, 0, limit - 1);
        if (fill == GM_FILL_TARGET && gm_draw_u32(draw) % 5 == 0)
            x[i] = UINT32_MAX;
    }
}

void gm_draw_spoil(struct gm_draw *draw, struct gm_tensor *tensor)
{
    static const float values[] = {NAN,       INFINITY,   -INFINITY, 0.0f,    -0.0f,
                                   0x1p-149f, -0x1p-140f, 3e38f,     -3e38f,  0x1p-126f,
                                   1e-20f,    1e20f,      88.7f,     -103.9f, 1.0f};
    /* One tensor in three has them everywhere, the others here and there. */
    uint64_t rarity = gm_draw_u32(draw) % 3 == 0 ? 2 : 23;
    float *x = tensor->data;
    for (uint64_t i = 0; i < gm_tensor_count(&tensor->desc); i++) {
        if (gm_draw_u32(draw) % rarity == 0)
            x[i] = values[gm_draw_u32(draw) % (sizeof values / sizeof *values)];
    }
}

enum gm_status gm_host_tensor_new(const struct gm_tensor_desc *desc, struct gm_tensor *out,
                                  struct gm_error *err)
{
    *out = (struct gm_tensor){*desc, gm_mem_new((size_t)gm_tensor_size_bytes(desc), 1)};
    if (out->data == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a tensor of %" PRIu64 " bytes",
                            gm_tensor_size_bytes(desc));
    return GM_OK;
}

void gm_host_tensors_fini(struct gm_tensor *tensors, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        gm_mem_free(tensors[i].data);
        tensors[i].data = NULL;
    }
}
