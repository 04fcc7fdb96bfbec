#include "train/compose/compose_validation.h"

#include "base/mem.h"
#include "data/held_out.h"
#include "kernels/num/feistel.h"

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the validation samples");
}

enum gm_status gm_compose_hold_out(const struct gm_composed *out, uint32_t *numbers, uint32_t count,
                                   uint32_t *held_count, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    *held_count = (uint32_t)gm_split_held_out(count, job->data.validation);
    if (*held_count == count)
        return gm_json_fail(job->doc, "data.validation", GM_INVALID, err,
                            "holds out the only sample; add data, or set this to 0");
    if (job->data.held_out != GM_HELD_OUT_SHUFFLED)
        return GM_OK;
    bool *held = gm_mem_new(count, sizeof *held);
    if (held == NULL)
        return no_memory(err);
    gm_held_out_mark(held, count, *held_count, job->train.seed);
    uint32_t next[2] = {0, count - *held_count};
    for (uint32_t i = 0; i < count; i++)
        numbers[next[held[i]]++] = i;
    gm_mem_free(held);
    return GM_OK;
}

/* An evaluation is one task, with the first of the validation samples. */
static enum gm_status evaluation_place(struct gm_composed *out, struct gm_sample_choice *choice,
                                       struct gm_dataset *validation, struct gm_error *err)
{
    const struct gm_job_train *train = &out->job->train;
    struct gm_job_batches *batches = &out->batches;
    const uint64_t batch = (train->batch - 1) / batches->training.shards + 1;
    const uint32_t count =
        (uint32_t)gm_u64_min(batches->validation_count, batch * train->eval_batches);
    struct gm_batching_request request =
        gm_compose_request(out->job, batches->sizes + out->text.packed, count);
    request.batch = batches->evaluated_count = count;
    request.shards = request.shards_max = 1;
    request.costs = batches->costs;
    if (count == 0)
        return GM_OK;
    if (choice != NULL)
        choice->count = count;
    GM_TRY(gm_batching_choose(&request, &batches->evaluation, err));
    return gm_compose_steps_place(choice, &request, 1, &batches->evaluation, validation, err);
}

enum gm_status gm_compose_evaluation_reshape(struct gm_composed *out, struct gm_error *err)
{
    return evaluation_place(out, NULL, NULL, err);
}

/* The seed draws their order, because a file may be sorted. */
enum gm_status gm_compose_evaluation_pack(struct gm_composed *out,
                                          const struct gm_sample_choice *held,
                                          struct gm_dataset *validation, struct gm_error *err)
{
    const struct gm_feistel order = gm_feistel_begin(out->job->train.seed, 0, held->count);
    uint32_t *numbers = gm_mem_new(held->count, sizeof *numbers);
    if (numbers == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < held->count; i++)
        numbers[i] = held->numbers[gm_feistel_at(&order, i)];
    struct gm_sample_choice choice = *held;
    choice.numbers = numbers;
    enum gm_status status =
        gm_sample_choice_measure(&choice, out->batches.sizes + out->text.packed, err);
    if (status == GM_OK)
        status = evaluation_place(out, &choice, validation, err);
    gm_mem_free(numbers);
    return status;
}
