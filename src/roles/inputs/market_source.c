#include "roles/inputs/market_source.h"

#include <string.h>

#include "foundations/base/mem.h"

/* Of large tensors that are fetched together. */
enum { GROUP_BYTES_MAX = 32 << 20 };

void gm_market_source_init(struct gm_market_source *source, struct gm_transfer *transfer,
                           struct gm_data_sets *data, uint64_t memory_bytes_max)
{
    *source = (struct gm_market_source){
        .transfer = transfer, .data = data, .memory_bytes_max = memory_bytes_max};
}

static void large_drop(struct gm_market_source *source)
{
    for (size_t i = 0; i < source->large_count; i++)
        gm_buf_fini(&source->large[i].bytes);
    source->large_count = 0;
}

void gm_market_source_drop(struct gm_market_source *source)
{
    gm_mem_free(source->ahead);
    gm_mem_free(source->alone);
    source->ahead = NULL;
    source->alone = NULL;
    source->ahead_count = source->alone_count = 0;
    source->strange = false;
    gm_buf_fini(&source->small);
    large_drop(source);
}

void gm_market_source_fini(struct gm_market_source *source)
{
    gm_market_source_drop(source);
    *source = (struct gm_market_source){0};
}

static enum gm_status chain_make(const struct gm_capacity_shape *shape, struct gm_buf *out,
                                 struct gm_error *err)
{
    struct gm_program *program;
    GM_TRY(gm_capacity_program(shape, &program, err));
    enum gm_status status = gm_program_encode(program, out);
    gm_program_free(program);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "cannot encode a matmul chain");
}

static enum gm_status program_get(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                  struct gm_error *err)
{
    struct gm_market_source *source = ctx;
    if (source->chain.size != 0)
        return chain_make(&source->chain, out, err);
    return gm_transfer_get(source->transfer, name, out, err);
}

/* ---- tensors ---- */

/* Notes where the blobs that came are, and which did not. The buffer no longer grows. */
static void ahead_index(struct gm_market_source *source, const struct gm_hash *roots, size_t count)
{
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t size = gm_load_u32(source->small.data + at);
        at += 4;
        if (size == GM_WIRE_ALONE) {
            source->alone[source->alone_count++] = roots[i];
            continue;
        }
        source->ahead[source->ahead_count++] =
            (struct gm_source_blob){roots[i], {source->small.data + at, size}};
        at += size;
    }
}

static enum gm_status small_get(struct gm_market_source *source, const struct gm_hash *roots,
                                size_t count, struct gm_error *err)
{
    for (size_t at = 0, taken; at < count; at += taken) {
        GM_TRY(gm_transfer_get_many(source->transfer, roots + at, count - at, &source->small,
                                    &taken, err));
        if (taken == 0) { /* asked for alone, it says what is wrong with it */
            uint8_t *size = gm_buf_extend(&source->small, 4);
            if (size != NULL)
                gm_store_u32(size, GM_WIRE_ALONE);
            taken = 1;
        }
    }
    return source->small.status == GM_OK
               ? GM_OK
               : gm_error_set(err, source->small.status, "tensors: not enough memory");
}

/* Fetches small tensors in company. Large ones are fetched when they are read. */
static enum gm_status announce(void *ctx, const struct gm_hash *roots, size_t count,
                               struct gm_error *err)
{
    struct gm_market_source *source = ctx;
    gm_market_source_drop(source);
    gm_buf_init(&source->small, source->memory_bytes_max);
    source->ahead = gm_mem_new(count, sizeof *source->ahead);
    source->alone = gm_mem_new(count, sizeof *source->alone);
    if (source->ahead == NULL || source->alone == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "tensors: not enough memory");
    GM_TRY(small_get(source, roots, count, err));
    ahead_index(source, roots, count);
    return GM_OK;
}

static struct gm_bytes ahead_find(const struct gm_market_source *source, const struct gm_hash *root)
{
    for (size_t i = 0; i < source->ahead_count; i++) {
        if (gm_hash_equal(&source->ahead[i].root, root))
            return source->ahead[i].bytes;
    }
    return (struct gm_bytes){NULL, 0};
}

/* NULL: it is not here. */
static struct gm_source_large *large_find(struct gm_market_source *source,
                                          const struct gm_hash *root)
{
    for (size_t i = 0; i < source->large_count; i++) {
        if (gm_hash_equal(&source->large[i].root, root))
            return &source->large[i];
    }
    return NULL;
}

/* This one, and those that will be read next. One that is listed twice is asked for once. */
static size_t group_choose(const struct gm_market_source *source, const struct gm_hash *root,
                           struct gm_hash group[static GM_TRANSFER_GROUP_MAX])
{
    size_t count = 1;
    size_t at = 0;
    group[0] = *root;
    while (at < source->alone_count && !gm_hash_equal(&source->alone[at], root))
        at++;
    for (; at < source->alone_count && count < GM_TRANSFER_GROUP_MAX; at++) {
        bool listed = false;
        for (size_t i = 0; i < count; i++)
            listed = listed || gm_hash_equal(&group[i], &source->alone[at]);
        if (!listed)
            group[count++] = source->alone[at];
    }
    return count;
}

static enum gm_status large_get(struct gm_market_source *source, const struct gm_hash *root,
                                struct gm_error *err)
{
    struct gm_hash group[GM_TRANSFER_GROUP_MAX];
    struct gm_buf bytes[GM_TRANSFER_GROUP_MAX];
    const size_t count = group_choose(source, root, group);
    size_t taken = 0;
    large_drop(source);
    for (size_t i = 0; i < count; i++)
        gm_buf_init(&bytes[i], source->memory_bytes_max);
    enum gm_status status =
        gm_transfer_get_group(source->transfer, group, count, GROUP_BYTES_MAX, bytes, &taken, err);
    for (size_t i = 0; i < count; i++) {
        if (status == GM_OK && i < taken)
            source->large[source->large_count++] = (struct gm_source_large){group[i], bytes[i]};
        else
            gm_buf_fini(&bytes[i]);
    }
    return status;
}

static enum gm_status tensor_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_market_source *source = ctx;
    struct gm_bytes bytes = ahead_find(source, root);
    struct gm_source_large *large = NULL;
    if (bytes.data == NULL) {
        if (large_find(source, root) == NULL)
            GM_TRY(large_get(source, root, err));
        large = large_find(source, root);
        bytes = gm_buf_view(&large->bytes);
    }
    if (offset_bytes > bytes.size_bytes || size_bytes > bytes.size_bytes - offset_bytes)
        return gm_error_set(err, GM_INVALID, "a tensor of %zu bytes: too short for its shape",
                            bytes.size_bytes);
    memcpy(out, bytes.data + offset_bytes, size_bytes);
    if (large != NULL && offset_bytes + size_bytes == bytes.size_bytes) { /* read to its end */
        gm_buf_fini(&large->bytes);
        *large = source->large[--source->large_count];
    }
    return GM_OK;
}

static enum gm_status data_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_market_source *source = ctx;
    if (source->data == NULL)
        return gm_error_set(err, GM_UNSUPPORTED, "there is no folder for datasets");
    return gm_data_sets_read(source->data, source->transfer, root, GM_CACHED_DATASET, offset_bytes,
                             out, size_bytes, err);
}

static enum gm_status base_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_market_source *source = ctx;
    return gm_data_sets_read(source->data, source->transfer, root, GM_CACHED_BASE, offset_bytes,
                             out, size_bytes, err);
}

/* The owner's own copy, if there is one, or what is kept of an earlier task, or the broker's. The
   root is looked at whenever bytes come from a disk. */
static enum gm_status frozen_read(void *ctx, const struct gm_input *input,
                                  const struct gm_hash *root, const struct gm_tensor_sink *sink,
                                  struct gm_error *err)
{
    struct gm_market_source *source = ctx;
    const struct gm_task_source memory = {.ctx = source, .read = tensor_read};
    const struct gm_task_source disk = {.ctx = source, .read = base_read};
    const bool kept = source->data != NULL && gm_data_sets_have(source->data, root);
    if (!kept && !source->strange && source->models.read != NULL) {
        if (source->models.read(source->models.ctx, input, root, sink))
            return GM_OK;
        source->strange = true; /* a model is here as a whole, or not at all */
    }
    if (!kept && source->fetches_no_base)
        return gm_error_set(err, GM_NOT_FOUND, "the cache does not hold the whole base (--disk)");
    if (source->data == NULL)
        return gm_task_source_tensor(&memory, root, &input->desc, sink, err);
    enum gm_status status = gm_task_source_tensor(&disk, root, &input->desc, sink, err);
    if (status == GM_UNTRUSTED || status == GM_INVALID) { /* a disk that changed it */
        gm_data_sets_forget(source->data, root);
        status = gm_task_source_tensor(&disk, root, &input->desc, sink, err);
    }
    return status != GM_NO_SPACE ? status
                                 : gm_task_source_tensor(&memory, root, &input->desc, sink, err);
}

struct gm_task_source gm_market_source_view(struct gm_market_source *source)
{
    return (struct gm_task_source){.ctx = source,
                                   .program = program_get,
                                   .read = tensor_read,
                                   .data = data_read,
                                   .announce = announce,
                                   .frozen = frozen_read};
}
