#include "train/local/data_parallel.h"

#include <pthread.h>
#include <string.h>

#include "base/mem.h"
#include "train/local/local_executor.h"
#include "train/local/shard_scheduler.h"

/* Tensors in host memory, one after the other, with the names that they have on every device. */
struct host_tensors {
    uint32_t count;
    struct gm_task_output *tensors;
    uint8_t *bytes;
};

struct member {
    struct gm_data_parallel *all;
    const struct gm_placed *placed;
    struct gm_executor *executor; /* not owned by member 0, which is the main device */
    pthread_t thread;
    bool started;
    struct gm_task_result params; /* the copy that it holds */
    uint32_t params_step;

    /* The outcome of its last shard. It belongs to the member's thread until `full` is set under
       the lock, and then to the main thread until that clears it. */
    bool full;
    enum gm_status status;
    struct gm_error error;
    struct host_tensors gradients;
};

struct gm_data_parallel {
    const struct gm_composed *composed;
    uint64_t (*now_ns)(void);
    /* These two change only while no thread computes. */
    struct gm_step step;
    struct host_tensors params;
    /* A result that the main device computed before its turn stays there if there is room. */
    bool keeps_early;
    struct gm_task_result early;

    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t changed;
    bool stepping, closing;
    uint32_t busy_count;
    struct gm_shard_scheduler scheduler;
    struct member team[GM_DEVICES_MAX];
};

/* ---- between devices ---- */

static bool host_tensors_init(struct host_tensors *list, uint32_t count, uint64_t size_bytes)
{
    *list = (struct host_tensors){count, gm_mem_new(count, sizeof *list->tensors),
                                  gm_mem_new(size_bytes, 1)};
    return list->tensors != NULL && list->bytes != NULL;
}

static void host_tensors_fini(struct host_tensors *list)
{
    gm_mem_free(list->tensors);
    gm_mem_free(list->bytes);
}

/* Reads the tensors that the list names. */
static enum gm_status host_tensors_pack(struct host_tensors *list, struct gm_executor *from,
                                        struct gm_error *err)
{
    uint8_t *at = list->bytes;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct gm_task_output *tensor = &list->tensors[i];
        GM_TRY(gm_executor_get(from, &tensor->root, &tensor->desc, at, err));
        at += gm_tensor_size_bytes(&tensor->desc);
    }
    return GM_OK;
}

/* The tensors are held until gm_task_result_drop. */
static enum gm_status host_tensors_unpack(const struct host_tensors *list, struct gm_executor *to,
                                          struct gm_task_result *out, struct gm_error *err)
{
    *out = (struct gm_task_result){.outputs = gm_mem_new(list->count, sizeof *out->outputs)};
    if (out->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (const uint8_t *at = list->bytes; out->output_count < list->count;) {
        const struct gm_task_output *tensor = &list->tensors[out->output_count];
        const enum gm_status status = gm_executor_adopt(to, &tensor->root, &tensor->desc, at, err);
        if (status != GM_OK) {
            gm_task_result_drop(to, out);
            return status;
        }
        out->outputs[out->output_count++] = *tensor;
        at += gm_tensor_size_bytes(&tensor->desc);
    }
    return GM_OK;
}

/* ---- a shard on one device ---- */

static uint32_t index_of(const struct member *member)
{
    return (uint32_t)(member - member->all->team);
}

/* A device that gets no shard of a step gets no parameters either. */
static enum gm_status weights_load(struct member *member, struct gm_error *err)
{
    const struct gm_data_parallel *all = member->all;
    const bool first = member->params.outputs == NULL;
    if (index_of(member) == 0 || (!first && member->params_step == all->step.number))
        return GM_OK;
    if (first && member->placed->memory.frozen_stay)
        GM_TRY(gm_local_executor_frozen_load(member->executor, all->composed, err));
    gm_task_result_drop(member->executor, &member->params);
    member->params_step = all->step.number;
    return host_tensors_unpack(&all->params, member->executor, &member->params, err);
}

static enum gm_status shard_compute(struct member *member, uint32_t shard,
                                    struct gm_task_result *out, struct gm_error *err)
{
    struct gm_step step = member->all->step;
    step.executor = member->executor;
    GM_TRY(weights_load(member, err));
    return gm_step_gradient(&step, shard, out, err);
}

static enum gm_status result_export(struct member *member, struct gm_task_result *result,
                                    struct gm_error *err)
{
    struct host_tensors *list = &member->gradients;
    memcpy(list->tensors, result->outputs, list->count * sizeof *list->tensors);
    const enum gm_status status = host_tensors_pack(list, member->executor, err);
    gm_task_result_drop(member->executor, result);
    return status;
}

/* Computes a shard and makes it the member's outcome, once the one before has been taken. The
   result goes to `kept` and stays on the device, or to the host if that is NULL. Called with the
   lock, which is released meanwhile. */
static void shard_deliver(struct member *member, uint32_t shard, struct gm_task_result *kept)
{
    struct gm_data_parallel *all = member->all;
    struct gm_task_result result = {0};
    struct gm_error error = {.status = GM_OK};
    (void)pthread_mutex_unlock(&all->lock);
    uint64_t start_ns = all->now_ns();
    enum gm_status status = shard_compute(member, shard, &result, &error);
    uint64_t took_ns = all->now_ns() - start_ns;

    (void)pthread_mutex_lock(&all->lock);
    while (member->full)
        (void)pthread_cond_wait(&all->changed, &all->lock);
    (void)pthread_mutex_unlock(&all->lock);
    start_ns = all->now_ns();
    if (status == GM_OK && kept != NULL)
        *kept = result;
    else if (status == GM_OK)
        status = result_export(member, &result, &error);
    took_ns += all->now_ns() - start_ns;

    (void)pthread_mutex_lock(&all->lock);
    member->status = status;
    member->error = error;
    member->full = true;
    gm_shard_scheduler_finish(&all->scheduler, shard, took_ns, all->now_ns());
}

static void *member_main(void *arg)
{
    struct member *member = arg;
    struct gm_data_parallel *all = member->all;
    (void)pthread_mutex_lock(&all->lock);
    while (!all->closing) {
        uint32_t shard;
        if (all->stepping &&
            gm_shard_scheduler_take(&all->scheduler, index_of(member), all->now_ns(), &shard)) {
            all->busy_count++;
            shard_deliver(member, shard, NULL);
            all->busy_count--;
            (void)pthread_cond_broadcast(&all->changed);
        } else {
            (void)pthread_cond_wait(&all->changed, &all->lock);
        }
    }
    (void)pthread_mutex_unlock(&all->lock);
    return NULL;
}

/* ---- a step, in the main thread ---- */

/* Returns the member whose outcome is the shard's. Rather than wait, the main device computes a
   shard of its own, which may be this one. */
static struct member *shard_await(struct gm_data_parallel *all, uint32_t shard)
{
    (void)pthread_mutex_lock(&all->lock);
    struct member *owner =
        &all->team[gm_shard_scheduler_owner(&all->scheduler, shard, all->now_ns())];
    while (!owner->full) {
        uint32_t own;
        if (!all->team[0].full && gm_shard_scheduler_take(&all->scheduler, 0, all->now_ns(), &own))
            shard_deliver(all->team, own, own == shard || all->keeps_early ? &all->early : NULL);
        else
            (void)pthread_cond_wait(&all->changed, &all->lock);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return owner;
}

static enum gm_status outcome_take(struct member *owner, struct gm_task_result *out,
                                   struct gm_error *err)
{
    struct gm_data_parallel *all = owner->all;
    if (owner->status == GM_DIVERGED) /* which is the job's doing, not the device's */
        return gm_error_set(err, GM_DIVERGED, "%s", owner->error.text);
    if (owner->status != GM_OK)
        return gm_error_set(err, owner->status, "%s: %s", owner->placed->name, owner->error.text);
    if (index_of(owner) != 0 || all->early.outputs == NULL)
        return host_tensors_unpack(&owner->gradients, all->step.executor, out, err);
    *out = all->early;
    all->early = (struct gm_task_result){0};
    return GM_OK;
}

static enum gm_status shard_fetch(void *ctx, uint32_t shard, struct gm_task_result *out,
                                  struct gm_error *err)
{
    struct gm_data_parallel *all = ctx;
    struct member *owner = shard_await(all, shard);
    const enum gm_status status = outcome_take(owner, out, err);
    (void)pthread_mutex_lock(&all->lock);
    owner->full = false;
    (void)pthread_cond_broadcast(&all->changed);
    (void)pthread_mutex_unlock(&all->lock);
    return status;
}

static enum gm_status step_begin(struct gm_data_parallel *all, const struct gm_step *step,
                                 struct gm_error *err)
{
    all->step = *step;
    all->team[0].executor = step->executor;
    for (uint32_t i = 0; i < all->params.count; i++)
        all->params.tensors[i] = (struct gm_task_output){
            .desc = step->programs->gradient->inputs[i].desc, .root = step->state[i]};
    GM_TRY(host_tensors_pack(&all->params, step->executor, err));
    (void)pthread_mutex_lock(&all->lock);
    all->scheduler.shard_count = step->recipe->shard_count;
    gm_shard_scheduler_begin(&all->scheduler, all->now_ns());
    all->stepping = true;
    (void)pthread_cond_broadcast(&all->changed);
    (void)pthread_mutex_unlock(&all->lock);
    return GM_OK;
}

/* After a failure shards may still be running. Their outcomes are discarded. */
static void step_end(struct gm_data_parallel *all)
{
    (void)pthread_mutex_lock(&all->lock);
    all->stepping = false;
    for (;;) {
        for (uint32_t i = 0; i < all->scheduler.device_count; i++)
            all->team[i].full = false;
        if (all->busy_count == 0)
            break;
        (void)pthread_cond_broadcast(&all->changed);
        (void)pthread_cond_wait(&all->changed, &all->lock);
    }
    (void)pthread_mutex_unlock(&all->lock);
    gm_task_result_drop(all->step.executor, &all->early);
}

enum gm_status gm_data_parallel_reduce(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_step_results *out, struct gm_error *err)
{
    GM_TRY(step_begin(all, step, err));
    const enum gm_status status = gm_step_reduce(step, shard_fetch, all, out, err);
    step_end(all);
    return status;
}

uint64_t gm_data_parallel_shard_count(struct gm_data_parallel *all, uint32_t device)
{
    (void)pthread_mutex_lock(&all->lock);
    const uint64_t count = all->scheduler.devices[device].finished;
    (void)pthread_mutex_unlock(&all->lock);
    return count;
}

/* ---- life ---- */

static enum gm_status member_start(struct member *member, struct gm_error *err)
{
    GM_TRY(gm_local_executor_new(member->all->composed, member->placed->device,
                                 &member->placed->memory.budget, &member->executor, err));
    member->started = pthread_create(&member->thread, NULL, member_main, member) == 0;
    return member->started
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "no thread for %s", member->placed->name);
}

static enum gm_status team_init(struct gm_data_parallel *all, const struct gm_placement *placement,
                                struct gm_error *err)
{
    const struct gm_recipe *recipe = &all->composed->recipe;
    const struct gm_local_memory *memory = &placement->devices[0].memory;
    const struct gm_program *gradient = gm_graph_program(
        recipe, &all->composed->programs, (struct gm_task_id){.kind = GM_TASK_GRADIENT});
    all->keeps_early = memory->peak_bytes + memory->result_bytes <= memory->limit_bytes;
    all->scheduler = (struct gm_shard_scheduler){.device_count = placement->used_count,
                                                 .shard_count = recipe->shard_count,
                                                 .second_first = recipe->second_first,
                                                 .owners = gm_mem_new(recipe->shard_count, 1)};
    bool room = all->scheduler.owners != NULL &&
                host_tensors_init(&all->params, recipe->param_count,
                                  gm_model_size_bytes(all->composed->model));
    for (uint32_t i = 0; room && i < placement->used_count; i++) {
        all->team[i] = (struct member){.all = all, .placed = &placement->devices[i]};
        if (i > 0 || !all->keeps_early)
            room = host_tensors_init(&all->team[i].gradients, gradient->output_count,
                                     memory->result_bytes);
    }
    if (!room)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the gradients of %u devices",
                            placement->used_count);
    for (uint32_t i = 1; i < placement->used_count; i++)
        GM_TRY(member_start(&all->team[i], err));
    return GM_OK;
}

enum gm_status gm_data_parallel_new(const struct gm_composed *composed,
                                    const struct gm_placement *placement, uint64_t (*now_ns)(void),
                                    struct gm_data_parallel **out, struct gm_error *err)
{
    struct gm_data_parallel *all = gm_mem_new(1, sizeof *all);
    if (all == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    all->composed = composed;
    all->now_ns = now_ns;
    (void)pthread_mutex_init(&all->lock, NULL);
    (void)pthread_cond_init(&all->changed, NULL);
    const enum gm_status status = team_init(all, placement, err);
    if (status == GM_OK)
        *out = all;
    else
        gm_data_parallel_free(all);
    return status;
}

static void member_fini(struct member *member)
{
    if (member->started)
        (void)pthread_join(member->thread, NULL);
    gm_task_result_drop(member->executor, &member->params);
    gm_executor_free(member->executor);
    host_tensors_fini(&member->gradients);
}

void gm_data_parallel_free(struct gm_data_parallel *all)
{
    if (all == NULL)
        return;
    (void)pthread_mutex_lock(&all->lock);
    all->closing = true;
    (void)pthread_cond_broadcast(&all->changed);
    (void)pthread_mutex_unlock(&all->lock);
    all->team[0].executor = NULL;
    for (uint32_t i = 0; i < all->scheduler.device_count; i++)
        member_fini(&all->team[i]);
    host_tensors_fini(&all->params);
    gm_mem_free(all->scheduler.owners);
    (void)pthread_cond_destroy(&all->changed);
    (void)pthread_mutex_destroy(&all->lock);
    gm_mem_free(all);
}
