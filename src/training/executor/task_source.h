/* Where what a task needs comes from: the broker, or this process. */
#ifndef GM_EXECUTOR_TASK_SOURCE_H
#define GM_EXECUTOR_TASK_SOURCE_H

#include "foundations/tensors/tensor_band.h"
#include "foundations/trust/hash.h"

struct gm_input;

/* The calls may block. */
struct gm_task_source {
    void *ctx;
    /* Appends the encoded program. */
    enum gm_status (*program)(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                              struct gm_error *err);
    /* Bytes [offset, offset + size) of a tensor's blob (tile order, trust/merkle/tile.h), read from
       its start to its end. */
    enum gm_status (*read)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           uint64_t size_bytes, struct gm_error *err);
    /* The same for a data set, read here and there. */
    enum gm_status (*data)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           uint64_t size_bytes, struct gm_error *err);
    /* These tensors are read next: a chance to fetch many small ones at once. NULL: not wanted. */
    enum gm_status (*announce)(void *ctx, const struct gm_hash *roots, size_t count,
                               struct gm_error *err);
    /* All of a frozen tensor, row-major, with this name for sure. NULL: they come as the others. */
    enum gm_status (*frozen)(void *ctx, const struct gm_input *input, const struct gm_hash *root,
                             const struct gm_tensor_sink *sink, struct gm_error *err);
};

/* Streams a whole tensor into the sink. GM_UNTRUSTED, after the last byte: what came does not have
   this name. */
enum gm_status gm_task_source_tensor(const struct gm_task_source *source,
                                     const struct gm_hash *root, const struct gm_tensor_desc *desc,
                                     const struct gm_tensor_sink *sink,
                                     struct gm_error *err) GM_MUST_USE;

#endif
