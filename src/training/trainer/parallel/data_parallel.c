/* Manages the devices ("members") of a data-parallel job, and their copies of the parameters. */
#include "training/trainer/parallel/data_parallel.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/trainer/parallel/state.h"

/* ---- members ---- */

void gm_parallel_member_fini(struct gm_parallel_member *member)
{
    gm_decode_device_clear(&member->decoder);
    gm_task_result_drop(member->executor, &member->params);
    gm_tensor_block_fini(&member->block);
    *member = (struct gm_parallel_member){0};
}

bool gm_parallel_member_may_pin(const struct gm_parallel_member *member)
{
    return member->memory->host_bytes == 0;
}

bool gm_parallel_member_is_like_main(const struct gm_parallel_member *member,
                                     const struct gm_step *step)
{
    const struct gm_device *first = gm_executor_device(step->executor),
                           *own = gm_executor_device(member->executor);
    const enum gm_profile profile = step->recipe->profile;
    return own->kernel_at == first->kernel_at &&
           (own->native == profile || first->native != profile || !gm_profile_is_tensor(profile));
}

enum gm_status gm_parallel_member_error_record(struct gm_parallel_member *member,
                                               enum gm_status status, struct gm_error *err)
{
    /* Divergence is the job's fault, not the device's. */
    if (status == GM_OK || status == GM_DIVERGED)
        return status;
    if (member->failure.status == GM_OK)
        (void)gm_error_set(&member->failure, status, "%s", err->text);
    return member->name != NULL ? gm_error_at(err, status, "%s", member->name) : status;
}

/* ---- parameters ---- */

void gm_parallel_result_free(struct gm_task_result *result)
{
    result->output_count = 0;
    gm_task_result_drop(NULL, result);
}

static bool outputs_equal(const struct gm_task_result *a, const struct gm_task_result *b)
{
    bool equal = a->output_count == b->output_count;
    for (uint32_t i = 0; equal && i < a->output_count; i++)
        equal = gm_hash_equal(&a->outputs[i].root, &b->outputs[i].root);
    return equal;
}

static enum gm_status outputs_new(struct gm_task_result *out, uint32_t count, struct gm_error *err)
{
    struct gm_task_output *outputs = gm_mem_new(count, sizeof *outputs);
    if (outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *out = (struct gm_task_result){.output_count = count, .outputs = outputs};
    return GM_OK;
}

enum gm_status gm_parallel_params_send(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_error *err)
{
    struct gm_parallel_member *first = all->members[0];
    struct gm_task_result before = all->params;
    assert(step->executor == first->executor);
    GM_TRY(outputs_new(&all->params, step->recipe->param_count, err));
    for (uint32_t i = 0; i < all->params.output_count; i++)
        all->params.outputs[i] = (struct gm_task_output){
            .desc = step->programs->gradient->inputs[i].desc, .root = step->state[i]};
    const enum gm_status status =
        outputs_equal(&before, &all->params)
            ? GM_OK
            : gm_tensor_block_pack(&all->block, step->executor, &all->params,
                                   gm_parallel_member_may_pin(first), err);
    gm_parallel_result_free(&before);
    if (status != GM_OK)
        gm_parallel_result_free(&all->params);
    return status;
}

enum gm_status gm_parallel_params_receive(const struct gm_data_parallel *all,
                                          struct gm_parallel_member *member, struct gm_error *err)
{
    struct gm_task_result *params = &member->params;
    if (member == all->members[0] || outputs_equal(params, &all->params))
        return GM_OK;
    /* The executor's last run still holds the old parameters. */
    gm_executor_forget(member->executor);
    gm_task_result_drop(member->executor, params);
    GM_TRY(outputs_new(params, all->params.output_count, err));
    memcpy(params->outputs, all->params.outputs, params->output_count * sizeof *params->outputs);
    const enum gm_status status =
        gm_tensor_block_unpack(&all->block, member->executor, params, err);
    if (status != GM_OK)
        gm_parallel_result_free(params);
    return status;
}

/* ---- setup and cleanup ---- */

enum gm_status gm_data_parallel_new(uint64_t (*now_ns)(void), struct gm_data_parallel **out,
                                    struct gm_error *err)
{
    struct gm_data_parallel *all = gm_mem_new(1, sizeof *all);
    if (all == NULL || !gm_clock_locks_init(&all->lock, &all->changed)) {
        gm_mem_free(all);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    all->now_ns = now_ns;
    *out = all;
    return GM_OK;
}

void gm_data_parallel_free(struct gm_data_parallel *all)
{
    if (all == NULL)
        return;
    gm_parallel_result_free(&all->params);
    gm_tensor_block_fini(&all->block);
    (void)pthread_cond_destroy(&all->changed);
    (void)pthread_mutex_destroy(&all->lock);
    gm_mem_free(all);
}

void gm_data_parallel_members_set(struct gm_data_parallel *all,
                                  struct gm_parallel_member *const *members, uint32_t count)
{
    assert(count >= 1 && count <= GM_DEVICES_MAX);
    assert(all->count == 0 || members[0] == all->members[0]);
    for (uint32_t i = 0; i < count; i++) {
        if (i >= all->count || all->members[i] != members[i])
            all->scheduler.devices[i] = (struct gm_shard_scheduler_device){0};
        all->members[i] = members[i];
    }
    all->count = all->scheduler.device_count = count;
}

bool gm_data_parallel_is_multi_device(const struct gm_data_parallel *all)
{
    return all != NULL && all->count > 1;
}

uint64_t gm_data_parallel_shard_count(const struct gm_data_parallel *all, uint32_t member)
{
    assert(member < all->count);
    return all->members[member]->shard_count;
}
