#include "training/trainer/generate/executor_decode.h"

#include "foundations/base/mem.h"

static bool device_memory_reclaim(void *executor)
{
    return gm_executor_shed(executor);
}

static const struct gm_hash *weight_root(const struct gm_step *step, uint32_t index)
{
    const uint32_t params = step->recipe->param_count;
    return index < params ? &step->state[index] : &step->recipe->frozen[index - params];
}

enum gm_status gm_step_decode(const struct gm_step *step, struct gm_decoding decoding,
                              const struct gm_decode_request *requests, size_t count,
                              struct gm_error *err)
{
    const struct gm_input *inputs = step->programs->gradient->inputs;
    const uint32_t value_count = gm_model_value_count(decoding.model);
    struct gm_buffer **weights = gm_mem_new(value_count, sizeof(struct gm_buffer *));
    enum gm_status status =
        weights != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    uint32_t lent = 0;
    decoding.kept->workspace = gm_executor_workspace(step->executor);
    while (status == GM_OK && lent < value_count) {
        status = gm_executor_lend(step->executor, weight_root(step, lent), step->programs->gradient,
                                  lent, err);
        lent += status == GM_OK;
    }
    for (uint32_t i = 0; i < lent; i++)
        weights[i] = gm_executor_input_use(step->executor, weight_root(step, i), &inputs[i]);
    decoding.device = gm_executor_device(step->executor);
    decoding.weights = weights;
    decoding.profile = step->recipe->profile;
    decoding.make_room = device_memory_reclaim;
    decoding.room_ctx = step->executor;
    if (status == GM_OK)
        status = gm_decode(&decoding, requests, count, err);
    for (uint32_t i = 0; i < lent; i++)
        gm_executor_release(step->executor, weight_root(step, i), &inputs[i].desc);
    gm_mem_free(weights);
    return status == GM_LIMIT
               ? gm_error_at(err, status,
                             "sampling needs all weights and one answer's KV cache on the device; "
                             "raise --memory, or lower objective.tokens")
               : status;
}
