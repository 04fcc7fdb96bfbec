/* Tensors in and out of the device, by their roots. */
#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"
#include "training/executor/state.h"

enum gm_status gm_executor_move(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_program *program, uint32_t input, bool host,
                                struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &program->inputs[input].desc;
    struct gm_buffer *buffer = gm_tensor_cache_find(&executor->tensors, root, desc)->buffer;
    if (buffer->host == host || (buffer->host && gm_plan_is_table(program, input)))
        return GM_OK;
    GM_TRY(gm_executor_buffer_on(executor, buffer->size_bytes, host, &buffer, err));
    return gm_tensor_cache_move(&executor->tensors, root, desc, buffer, err);
}

struct gm_buffer *gm_executor_input_use(struct gm_executor *executor, const struct gm_hash *root,
                                        const struct gm_input *input)
{
    struct gm_cached_tensor *place = gm_tensor_cache_find(&executor->tensors, root, &input->desc);
    if (input->frozen)
        place->frozen_in = executor->tensors.data_tasks;
    return place->buffer;
}

enum gm_status gm_executor_adopt(struct gm_executor *executor, const struct gm_hash *root,
                                 const struct gm_tensor_desc *desc, const void *data,
                                 struct gm_error *err)
{
    struct gm_buffer *buffer;
    uint64_t size_bytes = gm_tensor_size_bytes(desc);
    GM_TRY(gm_executor_buffer(executor, size_bytes, &buffer, err));
    enum gm_status status = executor->device->ops->write(buffer, 0, data, size_bytes, err);
    if (status != GM_OK) {
        gm_tensor_cache_buffer_free(&executor->tensors, buffer);
        return status;
    }
    gm_tensor_cache_add(&executor->tensors, root, desc, buffer, false);
    return GM_OK;
}

struct filling {
    struct gm_executor *executor;
    struct gm_buffer *buffer;
};

static enum gm_status buffer_fill(void *ctx, uint64_t offset_bytes, const void *data,
                                  uint64_t size_bytes, struct gm_error *err)
{
    const struct filling *filling = ctx;
    return filling->executor->device->ops->write(filling->buffer, offset_bytes, data, size_bytes,
                                                 err);
}

/* `frozen` NULL: it is none. */
static enum gm_status tensor_fetch(struct gm_executor *executor, const struct gm_hash *root,
                                   const struct gm_tensor_desc *desc, const struct gm_input *frozen,
                                   bool host, struct gm_error *err)
{
    const struct gm_task_source *source = &executor->source;
    struct filling filling = {.executor = executor};
    const struct gm_tensor_sink sink = {&filling, buffer_fill};
    GM_TRY(gm_executor_buffer_on(executor, gm_tensor_size_bytes(desc), host, &filling.buffer, err));
    const enum gm_status status = frozen != NULL && source->frozen != NULL
                                      ? source->frozen(source->ctx, frozen, root, &sink, err)
                                      : gm_task_source_tensor(source, root, desc, &sink, err);
    if (status != GM_OK) {
        gm_tensor_cache_buffer_free(&executor->tensors, filling.buffer);
        return status;
    }
    gm_tensor_cache_add(&executor->tensors, root, desc, filling.buffer, false);
    return GM_OK;
}

enum gm_status gm_executor_hold(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_tensor_desc *desc)
{
    return gm_tensor_cache_hold(&executor->tensors, root, desc) ? GM_OK : GM_NOT_FOUND;
}

enum gm_status gm_executor_announce(struct gm_executor *executor, const struct gm_hash *roots,
                                    size_t count, struct gm_error *err)
{
    const struct gm_task_source *source = &executor->source;
    return source->announce == NULL ? GM_OK : source->announce(source->ctx, roots, count, err);
}

enum gm_status gm_executor_load(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_tensor_desc *desc, struct gm_error *err)
{
    if (gm_executor_hold(executor, root, desc) == GM_OK)
        return GM_OK;
    return tensor_fetch(executor, root, desc, NULL, false, err);
}

enum gm_status gm_executor_load_input(struct gm_executor *executor, const struct gm_hash *root,
                                      const struct gm_input *input, bool host, struct gm_error *err)
{
    if (gm_executor_hold(executor, root, &input->desc) == GM_OK)
        return GM_OK;
    return tensor_fetch(executor, root, &input->desc, input->frozen ? input : NULL, host, err);
}

enum gm_status gm_executor_lend(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_program *program, uint32_t input,
                                struct gm_error *err)
{
    const struct gm_input *weight = &program->inputs[input];
    GM_TRY(gm_executor_load_input(executor, root, weight, false, err));
    const enum gm_status status = gm_executor_move(executor, root, program, input, false, err);
    if (status != GM_OK)
        gm_executor_release(executor, root, &weight->desc);
    return status;
}

void gm_executor_release(struct gm_executor *executor, const struct gm_hash *root,
                         const struct gm_tensor_desc *desc)
{
    gm_tensor_cache_release(&executor->tensors, root, desc);
}

enum gm_status gm_executor_put(struct gm_executor *executor, const struct gm_tensor *tensor,
                               struct gm_hash *root, struct gm_error *err)
{
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(&tensor->desc, &layout, err));
    *root = gm_tensor_root(&layout, tensor->data);
    GM_TRY(gm_executor_adopt(executor, root, &tensor->desc, tensor->data, err));
    gm_executor_release(executor, root, &tensor->desc);
    return GM_OK;
}

enum gm_status gm_executor_get_range(struct gm_executor *executor, const struct gm_hash *root,
                                     const struct gm_tensor_desc *desc, uint64_t offset_bytes,
                                     void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_cached_tensor *entry = gm_tensor_cache_find(&executor->tensors, root, desc);
    if (entry == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "the tensor is not kept on the device");
    return executor->device->ops->read(entry->buffer, offset_bytes, out, size_bytes, err);
}

enum gm_status gm_executor_get(struct gm_executor *executor, const struct gm_hash *root,
                               const struct gm_tensor_desc *desc, void *out, struct gm_error *err)
{
    return gm_executor_get_range(executor, root, desc, 0, out, gm_tensor_size_bytes(desc), err);
}

void gm_executor_copy_drop(struct gm_executor *executor)
{
    gm_mem_free(executor->copy);
    executor->copy = NULL;
}

static enum gm_status copy_make(struct gm_executor *executor, const struct gm_cached_tensor *entry,
                                uint64_t size_bytes, struct gm_error *err)
{
    if (executor->copy != NULL && gm_hash_equal(&executor->copy_root, &entry->root) &&
        gm_tensor_desc_equal(&executor->copy_desc, &entry->desc))
        return GM_OK;
    gm_executor_copy_drop(executor);
    void *copy = gm_mem_new(size_bytes, 1);
    if (copy == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    enum gm_status status = executor->device->ops->read(entry->buffer, 0, copy, size_bytes, err);
    if (status != GM_OK) {
        gm_mem_free(copy);
        return status;
    }
    executor->copy = copy;
    executor->copy_root = entry->root;
    executor->copy_desc = entry->desc;
    return GM_OK;
}

enum gm_status gm_buffer_root(struct gm_buffer *buffer, const struct gm_tensor_desc *desc,
                              uint32_t thread_count, struct gm_hash *out, struct gm_error *err)
{
    const struct gm_device_ops *ops = buffer->device->ops;
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(desc, &layout, err));
    const void *host = ops->host(buffer);
    void *copy = host == NULL ? gm_mem_new(layout.data_bytes, 1) : NULL;
    if (host == NULL && copy == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    const enum gm_status status =
        copy != NULL ? ops->read(buffer, 0, copy, layout.data_bytes, err) : GM_OK;
    if (status == GM_OK)
        *out = gm_tensor_root_shared(&layout, copy != NULL ? copy : host, thread_count);
    gm_mem_free(copy);
    return status;
}

enum gm_status gm_executor_root(struct gm_executor *executor, const struct gm_hash *name,
                                uint32_t thread_count, struct gm_hash *out, struct gm_error *err)
{
    const struct gm_cached_tensor *entry = gm_tensor_cache_find_root(&executor->tensors, name);
    if (entry == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "the tensor is not kept on the device");
    return gm_buffer_root(entry->buffer, &entry->desc, thread_count, out, err);
}

enum gm_status gm_executor_read_blob(struct gm_executor *executor, const struct gm_hash *root,
                                     uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                     struct gm_error *err)
{
    struct gm_cached_tensor *entry = gm_tensor_cache_find_root(&executor->tensors, root);
    struct gm_tile_layout layout;
    if (entry == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "the tensor is not kept on the device");
    GM_TRY(gm_tensor_layout(&entry->desc, &layout, err));
    if (offset_bytes > layout.blob_bytes || size_bytes > layout.blob_bytes - offset_bytes)
        return gm_error_set(err, GM_INVALID, "a range beyond the tensor's end");
    const void *host = executor->device->ops->host(entry->buffer);
    if (host == NULL) {
        GM_TRY(copy_make(executor, entry, layout.data_bytes, err));
        host = executor->copy;
    }
    gm_tile_pack(&layout, host, offset_bytes, out, size_bytes);
    if (offset_bytes + size_bytes == layout.blob_bytes)
        gm_executor_copy_drop(executor);
    return GM_OK;
}

/* Rows [first, + count) of a tensor that is cut into tiles, as a tensor of its own. */
static enum gm_status band_read(struct gm_executor *executor, const struct gm_cached_tensor *entry,
                                const struct gm_tile_layout *layout, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    uint64_t band_bytes = layout->tile_columns * GM_TILE_BYTES;
    uint64_t first = offset_bytes / band_bytes;
    uint64_t bands = (offset_bytes + size_bytes - 1) / band_bytes - first + 1;
    uint64_t row = first * GM_TILE_SIDE;
    uint64_t rows = bands * GM_TILE_SIDE;
    if (rows > layout->rows - row)
        rows = layout->rows - row;
    struct gm_tile_layout band;
    const struct gm_tensor_desc part =
        gm_tensor_desc_make(entry->desc.dtype, 2, (uint64_t[]){rows, gm_tensor_cols(&entry->desc)});
    GM_TRY(gm_tensor_layout(&part, &band, err));
    void *data = gm_mem_new(band.data_bytes, 1);
    if (data == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    enum gm_status status = executor->device->ops->read(entry->buffer, row * layout->row_size_bytes,
                                                        data, band.data_bytes, err);
    if (status == GM_OK)
        gm_tile_pack(&band, data, offset_bytes - first * band_bytes, out, size_bytes);
    gm_mem_free(data);
    return status;
}

/* No copy of the whole tensor is made: an audit opens a few tiles of many tensors, and an upload
   reads two by turns. */
enum gm_status gm_executor_read_part(struct gm_executor *executor, const struct gm_hash *root,
                                     uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                     struct gm_error *err)
{
    struct gm_cached_tensor *entry = gm_tensor_cache_find_root(&executor->tensors, root);
    struct gm_tile_layout layout;
    if (entry == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "the tensor is not kept on the device");
    GM_TRY(gm_tensor_layout(&entry->desc, &layout, err));
    if (!layout.tiled || size_bytes == 0 || executor->device->ops->host(entry->buffer) != NULL ||
        offset_bytes > layout.blob_bytes || size_bytes > layout.blob_bytes - offset_bytes)
        return gm_executor_read_blob(executor, root, offset_bytes, out, size_bytes, err);
    return band_read(executor, entry, &layout, offset_bytes, out, size_bytes, err);
}
