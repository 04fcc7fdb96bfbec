#include "backends/common/lower/lower_gpu.h"

enum { LINKS_TILE = 256 }; /* as in kernels/groups/embedding.cl */

/* Floats go through a kernel of their own, which writes NaN in its one form. */
void gm_lower_copy(struct gm_lowering *l)
{
    uint64_t size_bytes = gm_tensor_size_bytes(&l->outputs[0]);
    if (l->outputs[0].dtype == GM_DTYPE_F32)
        gm_lower_launch(l, GM_KERNEL_copy_f32, size_bytes / 4, 1);
    else if (size_bytes % 4 == 0)
        gm_lower_launch(l, GM_KERNEL_copy_u32, size_bytes / 4, 1);
    else
        gm_lower_launch(l, GM_KERNEL_copy_u8, size_bytes, 1);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
}

void gm_lower_reshape(struct gm_lowering *l)
{
    gm_lower_copy(l);
}

void gm_lower_permute(struct gm_lowering *l)
{
    const uint64_t width = l->node->attrs[GM_PERMUTE_ROWS] * l->node->attrs[GM_PERMUTE_INNER];
    gm_lower_launch(l, GM_KERNEL_permute, width, gm_tensor_count(l->outputs) / width);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    for (uint32_t attr = GM_PERMUTE_ROWS; attr <= GM_PERMUTE_INNER; attr++)
        gm_lower_attr_u64(l, attr);
}

void gm_lower_words_copy(struct gm_lowering *l, uint32_t input, uint64_t count, uint64_t from,
                         uint64_t to)
{
    gm_lower_launch(l, GM_KERNEL_copy_words, count, 1);
    gm_lower_in(l, input);
    gm_lower_out(l, 0);
    gm_lower_u64(l, from);
    gm_lower_u64(l, to);
}

void gm_lower_slice_cols(struct gm_lowering *l)
{
    uint64_t count = gm_tensor_cols(&l->outputs[0]);
    if (l->outputs[0].dtype == GM_DTYPE_U32) {
        gm_lower_words_copy(l, 0, count, l->node->attrs[0], 0);
        return;
    }
    gm_lower_launch(l, GM_KERNEL_copy_cols, count, gm_tensor_rows(&l->outputs[0]));
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_u64(l, gm_tensor_cols(l->inputs[0]));
    gm_lower_attr_u64(l, 0);
    gm_lower_u64(l, count);
    gm_lower_u64(l, 0);
}

static void concat_words(struct gm_lowering *l)
{
    uint64_t first = 0;
    for (uint32_t i = 0; i < l->node->input_count; i++) {
        uint64_t count = gm_tensor_count(l->inputs[i]);
        gm_lower_words_copy(l, i, count, 0, first);
        first += count;
    }
}

void gm_lower_concat_cols(struct gm_lowering *l)
{
    if (l->outputs[0].dtype == GM_DTYPE_U32) {
        concat_words(l);
        return;
    }
    uint64_t first = 0;
    for (uint32_t i = 0; i < l->node->input_count; i++) {
        uint64_t count = gm_tensor_cols(l->inputs[i]);
        gm_lower_launch(l, GM_KERNEL_copy_cols, count, gm_tensor_rows(&l->outputs[0]));
        gm_lower_in(l, i);
        gm_lower_out(l, 0);
        gm_lower_u64(l, count);
        gm_lower_u64(l, 0);
        gm_lower_u64(l, gm_tensor_cols(&l->outputs[0]));
        gm_lower_u64(l, first);
        first += count;
    }
}

void gm_lower_pack_int4(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_pack_int4, 1);
    gm_lower_u64(l, gm_tensor_count(l->inputs[0]));
}

void gm_lower_unpack_int4(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_unpack_int4, 1);
    gm_lower_attr_u64(l, 0);
}

void gm_lower_embedding(struct gm_lowering *l)
{
    uint64_t n = gm_tensor_cols(&l->outputs[0]);
    const bool halves = gm_dtype_is_half(l->inputs[0]->dtype);
    gm_lower_launch(l, halves ? GM_KERNEL_embedding_halves : GM_KERNEL_embedding, n,
                    gm_tensor_rows(&l->outputs[0]));
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 0);
    gm_lower_u64(l, n);
    if (halves)
        gm_lower_u32(l, l->inputs[0]->dtype == GM_DTYPE_F16);
}

void gm_lower_padding(struct gm_lowering *l)
{
    if (l->node->attrs[1] == 0) {
        gm_lower_copy(l);
        return;
    }
    uint64_t n = gm_tensor_cols(&l->outputs[0]);
    gm_lower_launch(l, GM_KERNEL_padding, n, gm_tensor_rows(&l->outputs[0]));
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 0);
    gm_lower_u64(l, n);
    gm_lower_attr_u32(l, 0);
}

void gm_lower_unpack(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_unpack, gm_tensor_rows(l->inputs[0]), 1);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_out(l, 1);
    gm_lower_u64(l, gm_tensor_cols(l->inputs[0]));
}

void gm_lower_first_keys(struct gm_lowering *l)
{
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    gm_lower_launch(l, GM_KERNEL_first_keys, n, gm_tensor_rows(l->inputs[0]));
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_u64(l, n);
    gm_lower_attr_u32(l, 0);
}

/* `links`: a plain kernel, or a group kernel of so many samples. */
static void embedding_grad(struct gm_lowering *l, enum gm_kernel links, uint64_t group_samples)
{
    uint64_t samples = gm_tensor_count(l->inputs[0]);
    uint64_t n = gm_tensor_cols(&l->outputs[0]);
    uint64_t next = gm_lower_scratch_new(l, samples);
    uint64_t first = gm_lower_scratch_new(l, samples);
    gm_lower_zero(l, 0);
    gm_lower_launch(l, links, (samples + group_samples - 1) / group_samples, 1);
    gm_lower_in(l, 0);
    gm_lower_scratch(l, next);
    gm_lower_scratch(l, first);
    gm_lower_u64(l, samples);
    gm_lower_launch(l, GM_KERNEL_embedding_grad, n, samples);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, next);
    gm_lower_scratch(l, first);
    gm_lower_out(l, 0);
    gm_lower_u64(l, n);
}

void gm_lower_embedding_grad(struct gm_lowering *l)
{
    embedding_grad(l, GM_KERNEL_embedding_links, 1);
}

bool gm_lower_gpu_embedding_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    if (gm_tensor_count(l->inputs[0]) > UINT32_MAX - LINKS_TILE)
        return false;
    embedding_grad(l, GM_KERNEL_embedding_links_tiles, LINKS_TILE);
    return true;
}
