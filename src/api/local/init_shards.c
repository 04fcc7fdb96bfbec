#include "api/local/init_shards.h"

#include <assert.h>

static uint32_t divide_up(uint64_t a, uint64_t b)
{
    assert(b > 0);
    return (uint32_t)((a + b - 1) / b);
}

/* Each shard of a packed job has room for the longest sample, and the packing fills that room. */
static enum gm_status packed_batch_find(const struct gm_composed *composed, uint32_t shards,
                                        uint32_t *batch, struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const struct gm_batching_request request = {.sizes = composed->batches.sizes,
                                                .count = (uint32_t)composed->text.packed,
                                                .pairs = job->objective == GM_OBJECTIVE_DPO,
                                                .batch = (uint32_t)job->train.batch,
                                                .shards = shards,
                                                .shards_max = shards,
                                                .seed = job->train.seed,
                                                .costs = composed->batches.costs};
    struct gm_batching plan;
    GM_TRY(gm_batching_choose(&request, &plan, err));
    *batch = plan.steps < composed->batches.training.steps ? divide_up(request.count, plan.steps)
                                                           : request.batch;
    return GM_OK;
}

/* Finds the least batch, from the job's own on, that so many shards can have. */
static enum gm_status batch_find(const struct gm_composed *composed, uint32_t shards,
                                 uint32_t *batch, struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    if (job->data.batched)
        return packed_batch_find(composed, shards, batch, err);
    for (*batch = (uint32_t)job->train.batch; *batch % shards != 0;)
        *batch += composed->prompts != NULL ? (uint32_t)job->grpo.answers : 1;
    return GM_OK;
}

enum gm_status gm_init_shards_choose(const struct gm_composed *composed, uint32_t card_count,
                                     struct gm_init_shards *out, struct gm_error *err)
{
    const struct gm_job_train *train = &composed->job->train;
    const uint32_t own = (uint32_t)train->shards, even = divide_up(own, card_count) * card_count;
    *out = (struct gm_init_shards){.shards = own};
    for (uint32_t shards = even; shards > out->shards; shards--) {
        uint32_t batch = 0;
        GM_TRY(batch_find(composed, shards, &batch, err));
        if (batch == train->batch)
            out->shards = shards;
        else if (shards == card_count)
            out->batch_for_all = batch;
    }
    return GM_OK;
}
