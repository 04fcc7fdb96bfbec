#include "training/executor/tensor_block.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "training/executor/state.h"

void gm_tensor_block_fini(struct gm_tensor_block *block)
{
    if (block->pinned != NULL)
        block->pinned->device->ops->buffer_free(block->pinned);
    else
        gm_mem_free(block->bytes);
    *block = (struct gm_tensor_block){0};
}

static enum gm_status block_reserve(struct gm_tensor_block *block, struct gm_device *device,
                                    uint64_t size_bytes, bool pins, struct gm_error *err)
{
    const struct gm_device_ops *ops = device->ops;
    if (size_bytes <= block->size_bytes)
        return GM_OK;
    gm_tensor_block_fini(block);
    if (pins && ops->dma != NULL &&
        ops->host_buffer_new(device, size_bytes, &block->pinned, NULL) == GM_OK)
        block->bytes = ops->dma->bytes(block->pinned);
    else
        block->bytes = gm_mem_new(size_bytes, 1);
    if (block->bytes == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough host memory to pass tensors on");
    block->size_bytes = size_bytes;
    return GM_OK;
}

static enum gm_status buffers_copy(const struct gm_tensor_block *block,
                                   struct gm_buffer *const *buffers, uint32_t count, bool to_block,
                                   struct gm_error *err)
{
    const struct gm_device_ops *ops = buffers[0]->device->ops;
    if (block->pinned != NULL && block->pinned->device->ops->dma == ops->dma)
        return ops->dma->copy(buffers, count, block->bytes, to_block, err);
    uint8_t *at = block->bytes;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t size_bytes = buffers[i]->size_bytes;
        GM_TRY(to_block ? ops->read(buffers[i], 0, at, size_bytes, err)
                        : ops->write(buffers[i], 0, at, size_bytes, err));
        at += gm_plan_aligned_bytes(size_bytes);
    }
    return GM_OK;
}

enum gm_status gm_tensor_block_pack(struct gm_tensor_block *block, struct gm_executor *from,
                                    const struct gm_task_result *result, bool pins,
                                    struct gm_error *err)
{
    assert(result->output_count > 0);
    struct gm_buffer **buffers = gm_mem_new(result->output_count, sizeof(struct gm_buffer *));
    uint64_t size_bytes = 0;
    if (buffers == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    for (uint32_t i = 0; i < result->output_count; i++) {
        const struct gm_task_output *output = &result->outputs[i];
        const struct gm_cached_tensor *place =
            gm_tensor_cache_find(&from->tensors, &output->root, &output->desc);
        if (place == NULL) {
            gm_mem_free(buffers);
            return gm_error_set(err, GM_NOT_FOUND, "the tensor is not kept on the device");
        }
        buffers[i] = place->buffer;
        size_bytes += gm_plan_aligned_bytes(buffers[i]->size_bytes);
    }
    enum gm_status status = block_reserve(block, from->device, size_bytes, pins, err);
    if (status == GM_OK)
        status = buffers_copy(block, buffers, result->output_count, true, err);
    gm_mem_free(buffers);
    return status;
}

enum gm_status gm_tensor_block_unpack(const struct gm_tensor_block *block, struct gm_executor *to,
                                      const struct gm_task_result *result, struct gm_error *err)
{
    const struct gm_task_output *outputs = result->outputs;
    assert(result->output_count > 0);
    struct gm_buffer **buffers = gm_mem_new(result->output_count, sizeof(struct gm_buffer *));
    enum gm_status status = GM_OK;
    if (buffers == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    for (uint32_t i = 0; status == GM_OK && i < result->output_count; i++)
        status = gm_executor_buffer(to, gm_tensor_size_bytes(&outputs[i].desc), &buffers[i], err);
    if (status == GM_OK)
        status = buffers_copy(block, buffers, result->output_count, false, err);
    for (uint32_t i = 0; i < result->output_count; i++) {
        if (status == GM_OK)
            gm_tensor_cache_add(&to->tensors, &outputs[i].root, &outputs[i].desc, buffers[i],
                                false);
        else
            gm_tensor_cache_buffer_free(&to->tensors, buffers[i]);
    }
    gm_mem_free(buffers);
    return status;
}
