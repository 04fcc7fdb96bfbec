/* What a worker of the market computes from: programs, tensors and data of its broker. Tensors go
   through memory; data sets, and weights that nobody trains, through a folder (inputs/data_sets.h).
   Weights that the machine has anyway are not fetched at all. */
#ifndef GM_INPUTS_MARKET_SOURCE_H
#define GM_INPUTS_MARKET_SOURCE_H

#include "roles/inputs/data_sets.h"
#include "training/executor/executor.h"
#include "verification/proof/capacity/capacity.h"

/* Whether a folder of the owner's has this tensor, by its name, its shape and at last its root:
   the sink has received it then. Any thread. */
struct gm_source_models {
    bool (*read)(void *ctx, const struct gm_input *input, const struct gm_hash *root,
                 const struct gm_tensor_sink *sink);
    void *ctx;
};

struct gm_source_blob {
    struct gm_hash root;
    struct gm_bytes bytes;
};

struct gm_source_large {
    struct gm_hash root;
    struct gm_buf bytes;
};

struct gm_market_source {
    struct gm_transfer *transfer;   /* not owned */
    struct gm_data_sets *data;      /* not owned; NULL: none are read */
    struct gm_source_models models; /* `read` NULL: nobody looks for them */
    bool strange;                   /* the task's model is not in them */
    bool fetches_no_base;           /* frozen weights that are not on this machine are not found */
    struct gm_buf small;            /* blobs that came in company: u32 size, bytes */
    struct gm_source_blob *ahead;   /* where they are in `small` */
    size_t ahead_count;
    struct gm_hash *alone; /* announced ones that are too large for company, in their order */
    size_t alone_count;
    struct gm_source_large large[GM_TRANSFER_GROUP_MAX]; /* those that are being read */
    size_t large_count;
    uint64_t memory_bytes_max; /* of one tensor */
    /* Of the task at hand: its program is this chain, and no blob, when the size is not 0. */
    struct gm_capacity_shape chain;
};

void gm_market_source_init(struct gm_market_source *source, struct gm_transfer *transfer,
                           struct gm_data_sets *data, uint64_t memory_bytes_max);
void gm_market_source_fini(struct gm_market_source *source);
/* What was fetched for the last task goes from memory. */
void gm_market_source_drop(struct gm_market_source *source);
/* As the executor wants it; `source` must stay where it is. */
struct gm_task_source gm_market_source_view(struct gm_market_source *source);

#endif
