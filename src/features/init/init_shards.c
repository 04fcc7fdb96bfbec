#include "features/init/init_shards.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "training/trainer/compose/compose_batches.h"

static uint32_t divide_up(uint64_t a, uint64_t b)
{
    assert(b > 0);
    return (uint32_t)((a + b - 1) / b);
}

/* Finds the batch size of a packed job with this many shards. Each shard has room for the longest
   sample, and packing fills that room, so more shards can enlarge the batch. Growth of up to a
   tenth counts as unchanged. */
static enum gm_status packed_batch_find(const struct gm_composed *composed, uint32_t shards,
                                        uint32_t *batch, struct gm_error *err)
{
    struct gm_batching_request request =
        gm_compose_batching_request(composed->job, composed->batches.sizes, composed->text.packed);
    struct gm_batching plan;
    request.shards = request.shards_max = shards;
    request.costs = composed->batches.costs;
    GM_TRY(gm_batching_choose(&request, &plan, err));
    const bool keeps = plan.steps >= composed->batches.training.steps ||
                       request.count <= 1.1 * request.batch * plan.steps;
    *batch = keeps ? request.batch : divide_up(request.count, plan.steps);
    return GM_OK;
}

/* Finds the smallest batch size, no less than the job's own, that this number of shards allows. */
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

enum gm_status gm_init_shards_list(const struct gm_composed *composed, uint32_t unit,
                                   struct gm_init_shards_list *out, struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const uint32_t most = (uint32_t)gm_u64_min(job->train.batch, GM_RECIPE_SHARDS_MAX);
    uint32_t last = (uint32_t)job->train.shards;
    out->count = 0;
    for (uint32_t shards = (last / unit + 1) * unit;
         shards <= most && out->count < GM_INIT_SHARDS_LISTED; shards += unit) {
        uint32_t batch = 0;
        if (3 * shards < 4 * last && shards + unit <= most)
            continue;
        GM_TRY(batch_find(composed, shards, &batch, err));
        if (batch == job->train.batch)
            out->shards[out->count++] = last = shards;
        else if (job->data.batched)
            break;
    }
    return GM_OK;
}

enum gm_status gm_init_shards_set(struct gm_draft *draft, uint32_t shards, struct gm_error *err)
{
    const json_int_t batch = (json_int_t)draft->composed.job->train.batch;
    GM_TRY(gm_draft_set(draft, "train", "batch", json_integer(batch), err));
    return gm_draft_set(draft, "train", "shards", json_integer(shards), err);
}
