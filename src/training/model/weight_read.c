#include "training/model/weight_read.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/parallel.h"
#include "foundations/tensors/quant.h"

enum { PART = 1 << 18 };  /* This many weights are converted at a time. */
enum { SHARE = 1 << 15 }; /* Fewer are not worth a thread. */

static enum gm_status tensor_open(const struct gm_safetensors *file,
                                  const struct gm_safetensors_entry *entry, struct gm_weight *out,
                                  struct gm_error *err)
{
    *out = (struct gm_weight){.file = file, .entry = entry};
    GM_TRY(gm_bnb_open(file, entry, &out->bnb, err));
    if (out->bnb.state != NULL)
        out->quant = GM_DTYPE_NF4;
    return GM_OK;
}

enum gm_status gm_weight_open(const struct gm_safetensors *file,
                              const struct gm_safetensors_entry *entry, struct gm_weight *out,
                              struct gm_error *err)
{
    GM_TRY(tensor_open(file, entry, out, err));
    if (gm_weight_desc(out).rank >= 2)
        out->stack = gm_stack_experts_count(file, entry);
    return GM_OK;
}

enum gm_status gm_weight_member(const struct gm_weight *stack, uint32_t index,
                                struct gm_weight *out, struct gm_error *err)
{
    char name[GM_SAFETENSORS_NAME_MAX + 1];
    const struct gm_safetensors_entry *first = stack->entry;
    const struct gm_safetensors_entry *entry = gm_stack_member(stack->file, first, index, name);
    if (entry == NULL)
        return gm_error_set(err, GM_INVALID, "%s: tensor \"%s\" is missing", stack->file->path,
                            name);
    GM_TRY(tensor_open(stack->file, entry, out, err));
    out->quant = stack->quant;
    out->thread_count = stack->thread_count;
    const struct gm_weight like = {stack->file, first, stack->bnb, .quant = stack->quant};
    const struct gm_tensor_desc found = gm_weight_desc(out), wanted = gm_weight_desc(&like);
    if (entry->type == first->type && gm_tensor_desc_equal(&found, &wanted))
        return GM_OK;
    return gm_error_set(err, GM_INVALID, "%s: tensor \"%s\" differs in type or shape from \"%s\"",
                        stack->file->path, name, first->name);
}

enum gm_dtype gm_weight_storage(enum gm_dtype quant, uint64_t cols)
{
    return cols % gm_quant_block(quant) == 0 ? quant : GM_DTYPE_BF16;
}

struct gm_tensor_desc gm_weight_desc(const struct gm_weight *weight)
{
    const struct gm_safetensors_entry *entry = weight->entry;
    struct gm_tensor_desc desc = {.dtype = GM_DTYPE_F32, .rank = entry->rank};
    memcpy(desc.dims, entry->dims, entry->rank * sizeof *desc.dims);
    if (weight->bnb.state != NULL)
        desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, weight->bnb.dims);
    if (weight->stack.members > 0)
        desc.dims[0] *= weight->stack.members;
    else if (weight->stack.experts > 0)
        desc = gm_tensor_desc_make(GM_DTYPE_F32, 2,
                                   (uint64_t[]){entry->dims[0] * entry->dims[1], entry->dims[2]});
    if (weight->transpose)
        desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){entry->dims[1], entry->dims[0]});
    if (gm_dtype_is_quant(weight->quant))
        desc.dtype = gm_weight_storage(weight->quant, desc.dims[1]);
    else if (desc.rank == 2 && entry->type == GM_SAFETENSORS_BF16)
        desc.dtype = GM_DTYPE_BF16;
    else if (desc.rank == 2 && entry->type == GM_SAFETENSORS_F16)
        desc.dtype = GM_DTYPE_F16;
    return desc;
}

/* Reads a range of the transposed matrix, which is a few neighbouring columns of each row in the
   file. */
static enum gm_status transposed_read(const struct gm_weight *weight, uint64_t first,
                                      uint64_t count, float *out, struct gm_error *err)
{
    const uint64_t rows = weight->entry->dims[0], cols = weight->entry->dims[1];
    const uint64_t col = first / rows, width = ((first + count - 1) / rows) - col + 1;
    float *values = gm_mem_new(width, sizeof *values);
    if (values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = GM_OK;
    for (uint64_t row = 0; row < rows && status == GM_OK; row++) {
        status = gm_safetensors_read_f32(weight->file, weight->entry, (row * cols) + col, width,
                                         values, err);
        for (uint64_t i = 0; i < width; i++) {
            const uint64_t at = ((col + i) * rows) + row;
            if (at >= first && at - first < count)
                out[at - first] = values[i];
        }
    }
    gm_mem_free(values);
    return status;
}

struct scratch {
    float values[PART];
    uint16_t halves[PART];
    uint8_t blocks[2 * PART];
};

/* Reads whole quantization blocks into the scratch buffer. The tensor's last block is padded with
   zeros. */
static enum gm_status blocks_read(const struct gm_weight *weight, uint64_t first, uint64_t count,
                                  struct scratch *scratch, struct gm_error *err)
{
    if (weight->bnb.state != NULL)
        return gm_bnb_read(weight->file, &weight->bnb, first, count, scratch->blocks, err);
    const uint64_t left = gm_safetensors_element_count(weight->entry) - first;
    const uint64_t there = count < left ? count : left;
    memset(scratch->values + there, 0, (count - there) * sizeof(float));
    GM_TRY(weight->transpose ? transposed_read(weight, first, there, scratch->values, err)
                             : gm_safetensors_read_f32(weight->file, weight->entry, first, there,
                                                       scratch->values, err));
    if (gm_quant_encode(weight->quant, scratch->values, count, scratch->blocks))
        return GM_OK;
    return gm_error_set(
        err, GM_INVALID,
        "%s: tensor \"%s\" cannot be quantized: a weight is NaN, infinite or too large",
        weight->file->path, weight->entry->name);
}

static enum gm_status quantized_read(const struct gm_weight *weight, enum gm_dtype dtype,
                                     uint64_t first, uint64_t count, uint8_t *out,
                                     struct scratch *scratch, struct gm_error *err)
{
    const uint64_t block = gm_quant_block(weight->quant);
    for (uint64_t done = 0; done < count;) {
        const uint64_t skip = (first + done) % block;
        const uint64_t some = count - done < PART - skip ? count - done : PART - skip;
        GM_TRY(blocks_read(weight, first + done - skip, (skip + some + block - 1) / block * block,
                           scratch, err));
        if (gm_dtype_is_quant(dtype)) {
            memcpy(out + gm_quant_size_bytes(dtype, done), scratch->blocks,
                   gm_quant_size_bytes(dtype, some));
        } else {
            gm_quant_decode(weight->quant, scratch->blocks, skip, some, scratch->halves);
            if (dtype == GM_DTYPE_BF16)
                memcpy(out + (2 * done), scratch->halves, 2 * some);
            else
                gm_halves_widen(GM_DTYPE_BF16, scratch->halves, some, (float *)(void *)out + done);
        }
        done += some;
    }
    return GM_OK;
}

static uint64_t bytes_of(enum gm_dtype dtype, uint64_t count)
{
    return gm_dtype_is_quant(dtype) ? gm_quant_size_bytes(dtype, count)
                                    : count * gm_dtype_size_bytes(dtype);
}

struct range {
    const struct gm_weight *weight;
    enum gm_dtype dtype;
    uint64_t first, count;
    uint64_t share; /* the elements of one thread, a multiple of SHARE */
    uint8_t *out;
};

static enum gm_status share_read(void *ctx, uint64_t index, struct gm_error *err)
{
    const struct range *r = ctx;
    const uint64_t skip = index * r->share;
    struct scratch *scratch = gm_mem_resize(NULL, 1, sizeof *scratch);
    if (scratch == NULL)
        return gm_error_no_memory(err);
    const enum gm_status status =
        quantized_read(r->weight, r->dtype, r->first + skip, gm_u64_min(r->count - skip, r->share),
                       r->out + bytes_of(r->dtype, skip), scratch, err);
    gm_mem_free(scratch);
    return status;
}

static enum gm_status stacked_tensors_read(const struct gm_weight *stack, enum gm_dtype dtype,
                                           uint64_t first, uint64_t count, uint8_t *out,
                                           struct gm_error *err)
{
    const struct gm_tensor_desc desc = gm_weight_desc(stack);
    const uint64_t each = gm_tensor_count(&desc) / stack->stack.members;
    for (uint64_t end = first + count, some; first < end; first += some) {
        struct gm_weight member = {0};
        some = gm_u64_min(end - first, each - first % each);
        GM_TRY(gm_weight_member(stack, (uint32_t)(first / each), &member, err));
        GM_TRY(gm_weight_read(&member, dtype, first % each, some, out, err));
        out += bytes_of(dtype, some);
    }
    return GM_OK;
}

enum gm_status gm_weight_read(const struct gm_weight *weight, enum gm_dtype dtype, uint64_t first,
                              uint64_t count, void *out, struct gm_error *err)
{
    if (weight->stack.members > 0)
        return stacked_tensors_read(weight, dtype, first, count, out, err);
    if (!gm_dtype_is_quant(weight->quant))
        return gm_dtype_is_half(dtype)
                   ? gm_safetensors_read_bytes(weight->file, weight->entry, 2 * first, 2 * count,
                                               out, err)
                   : gm_safetensors_read_f32(weight->file, weight->entry, first, count, out, err);
    const uint32_t threads = weight->thread_count + (weight->thread_count == 0);
    struct range range = {weight, dtype, first, count, (count / threads / SHARE + 1) * SHARE, out};
    return gm_parallel_run(threads, gm_u64_divide_up(count, range.share), share_read, &range, err);
}
