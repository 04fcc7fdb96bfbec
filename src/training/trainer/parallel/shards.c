/* Computes the shards of one step on several devices. Where memory allows it, a GPU copies results
   while it computes its next shard, so a step waits only for the copy of each device's last
   result. */
#include <assert.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/trainer/parallel/state.h"

enum { AHEAD_MAX = 16 };

struct outcome {
    enum gm_status status;
    struct gm_error error;
    struct gm_task_result result; /* without outputs after a failure */
};

/* The state of one device and its thread during a step. */
struct lane {
    struct spread *spread;
    uint32_t index;
    struct gm_parallel_member *member;
    pthread_t thread;
    /* The device's thread owns these fields, and its block of host memory, until it sets `full`
       under the lock. The main thread then owns them until it clears `full`. */
    struct outcome outcome;
    bool full;
    bool packed; /* The result is in the host block, and no longer on the device. */
};

struct spread {
    struct gm_data_parallel *all;
    const struct gm_step *step;
    struct gm_parallel_shards shards;
    bool over; /* The step has ended. Protected by `all->lock`. */

    /* Only the main thread uses the next three fields. */
    uint32_t received; /* how many shards' results have reached the main device */
    uint32_t ahead_end;
    struct gm_task_result ahead[AHEAD_MAX]; /* received results that are not yet reduced */
    struct lane lanes[];
};

static bool member_overlaps_copies(const struct gm_parallel_member *member)
{
    return member->memory->spare_results > 0;
}

static void result_pending_set(struct lane *lane, bool full)
{
    struct gm_data_parallel *all = lane->spread->all;
    (void)pthread_mutex_lock(&all->lock);
    lane->full = full;
    (void)pthread_cond_broadcast(&all->changed);
    (void)pthread_mutex_unlock(&all->lock);
}

/* ---- code for any device's thread ---- */

/* Computes one shard on the lane's device. `beside` is called while the device computes, or at the
   latest before this function returns. */
static void shard_compute(struct lane *lane, uint32_t shard, struct gm_device_task beside,
                          struct outcome *out)
{
    struct gm_data_parallel *all = lane->spread->all;
    struct gm_parallel_member *member = lane->member;
    struct gm_step step = *lane->spread->step;
    const uint64_t begin_ns = all->now_ns();
    step.executor = member->executor;
    step.ran = NULL;
    *out = (struct outcome){.status = GM_OK};
    if (beside.call != NULL)
        gm_executor_meanwhile(member->executor, beside);
    enum gm_status status = gm_parallel_params_receive(all, member, &out->error);
    if (status == GM_OK)
        status = lane->spread->shards.compute(&step, shard, &out->result, &out->error);
    gm_executor_meanwhile(member->executor, (struct gm_device_task){NULL, NULL});
    gm_executor_forget(member->executor);
    out->status = gm_parallel_member_error_record(member, status, &out->error);
    member->shard_count += status == GM_OK;

    (void)pthread_mutex_lock(&all->lock);
    const uint64_t end_ns = all->now_ns();
    gm_shard_scheduler_finish(&all->scheduler, shard, end_ns - begin_ns + all->send_ns[lane->index],
                              end_ns);
    all->send_ns[lane->index] = 0;
    (void)pthread_mutex_unlock(&all->lock);
}

/* Moves the lane's result from its device to host memory, and hands it to the main thread. */
static void outcome_send(void *ctx)
{
    struct lane *lane = ctx;
    struct gm_parallel_member *member = lane->member;
    struct outcome *outcome = &lane->outcome;
    const struct gm_task_result *result = &outcome->result;
    if (outcome->status == GM_OK) {
        const enum gm_status status =
            gm_tensor_block_pack(&member->block, member->executor, result,
                                 gm_parallel_member_may_pin(member), &outcome->error);
        outcome->status = gm_parallel_member_error_record(member, status, &outcome->error);
    }
    for (uint32_t i = 0; i < result->output_count; i++)
        gm_executor_release(member->executor, &result->outputs[i].root, &result->outputs[i].desc);
    lane->packed = true;
    result_pending_set(lane, true);
}

/* Sends the result without overlapping it with compute. The device is idle meanwhile, so the time
   is added to that of its next shard. */
static void outcome_send_now(struct lane *lane)
{
    struct gm_data_parallel *all = lane->spread->all;
    const uint64_t begin_ns = all->now_ns();
    outcome_send(lane);
    all->send_ns[lane->index] = all->now_ns() - begin_ns;
}

/* ---- the threads of the other devices ---- */

static bool next_shard_claim(struct lane *lane, uint32_t *shard)
{
    struct gm_data_parallel *all = lane->spread->all;
    (void)pthread_mutex_lock(&all->lock);
    const bool taken =
        !lane->spread->over &&
        gm_shard_scheduler_next_claim(&all->scheduler, lane->index, all->now_ns(), shard);
    (void)pthread_mutex_unlock(&all->lock);
    return taken;
}

/* Waits until the main thread has taken the lane's last result. Returns false if the step has
   failed meanwhile. */
static bool result_pickup_await(struct lane *lane)
{
    struct gm_data_parallel *all = lane->spread->all;
    (void)pthread_mutex_lock(&all->lock);
    while (lane->full && !lane->spread->over)
        (void)pthread_cond_wait(&all->changed, &all->lock);
    const bool over = lane->spread->over;
    (void)pthread_mutex_unlock(&all->lock);
    return !over;
}

static void *lane_main(void *arg)
{
    struct lane *lane = arg;
    struct gm_device_task sending = {NULL, lane};
    uint32_t shard;
    gm_guest_enter(lane->member->guest);
    for (bool more = next_shard_claim(lane, &shard); more;) {
        struct outcome next;
        shard_compute(lane, shard, sending, &next);
        if (!result_pickup_await(lane)) {
            gm_task_result_drop(lane->member->executor, &next.result);
            break;
        }
        lane->outcome = next;
        more = next.status == GM_OK && next_shard_claim(lane, &shard);
        sending.call = more && member_overlaps_copies(lane->member) ? outcome_send : NULL;
        if (sending.call == NULL)
            outcome_send_now(lane);
    }
    return NULL;
}

/* ---- the main thread ---- */

/* Moves the next result to the main device from the lane that computed it, which must be `full`. */
static enum gm_status outcome_receive(struct lane *lane, struct gm_error *err)
{
    struct spread *spread = lane->spread;
    struct outcome *outcome = &lane->outcome;
    if (outcome->status != GM_OK)
        return gm_error_set(err, outcome->status, "%s", outcome->error.text);
    if (lane->packed)
        GM_TRY(gm_tensor_block_unpack(&lane->member->block, spread->step->executor,
                                      &outcome->result, err));
    spread->ahead[spread->received++ % AHEAD_MAX] = outcome->result;
    outcome->result = (struct gm_task_result){0};
    lane->packed = false;
    result_pending_set(lane, false);
    return GM_OK;
}

/* Receives earlier shards' results while the main device computes. It waits for at most half of a
   shard's time, so that a late device does not make the main one seem slow. A failure is ignored
   here, and reported when that shard's turn comes. */
static void results_prefetch(void *ctx)
{
    struct spread *spread = ctx;
    struct gm_data_parallel *all = spread->all;
    struct timespec until;
    gm_clock_deadline(&until, all->scheduler.devices[0].paces[0].shard_ns / 2 / 1000000);
    for (bool ready = true; ready && spread->received < spread->ahead_end;) {
        (void)pthread_mutex_lock(&all->lock);
        struct lane *owner = &spread->lanes[all->scheduler.owners[spread->received]];
        while (!owner->full && pthread_cond_timedwait(&all->changed, &all->lock, &until) == 0)
            continue;
        ready = owner->full;
        (void)pthread_mutex_unlock(&all->lock);
        ready = ready && outcome_receive(owner, NULL) == GM_OK;
    }
}

/* Computes a shard on the main device. Its memory plan has room for the next reduction's operands
   and for the spare results. If this shard is done before its turn, its result takes a spare slot,
   or waits in host memory if there is no room. */
static void main_shard_compute(struct spread *spread, uint32_t shard)
{
    struct lane *lane = &spread->lanes[0];
    const struct gm_local_memory *memory = lane->member->memory;
    const bool early = shard > spread->received;
    struct gm_device_task receiving = {NULL, spread};
    if (early && member_overlaps_copies(lane->member)) {
        receiving.call = results_prefetch;
        const uint32_t fanin = gm_graph_fanin(spread->step->recipe);
        const uint32_t room = fanin - spread->received % fanin + memory->spare_results - 1;
        spread->ahead_end =
            (uint32_t)gm_u64_min(shard, spread->received + gm_u64_min(room, AHEAD_MAX));
    }
    shard_compute(lane, shard, receiving, &lane->outcome);
    if (!early || member_overlaps_copies(lane->member) ||
        memory->peak_bytes + memory->result_bytes <= memory->limit_bytes)
        result_pending_set(lane, true);
    else
        outcome_send_now(lane);
}

/* Makes progress towards the next result. The main device computes a shard of its own rather than
   wait, and also rather than copy, if it can do both at once. */
static enum gm_status shard_compute_or_receive(struct spread *spread, struct gm_error *err)
{
    struct gm_data_parallel *all = spread->all;
    struct lane *first = &spread->lanes[0];
    uint32_t own;
    (void)pthread_mutex_lock(&all->lock);
    struct lane *owner =
        &spread->lanes[gm_shard_scheduler_owner(&all->scheduler, spread->received, all->now_ns())];
    const bool computes = !first->full &&
                          (!owner->full || (member_overlaps_copies(first->member) &&
                                            owner->outcome.status == GM_OK)) &&
                          gm_shard_scheduler_next_claim(&all->scheduler, 0, all->now_ns(), &own);
    while (!computes && !owner->full)
        (void)pthread_cond_wait(&all->changed, &all->lock);
    (void)pthread_mutex_unlock(&all->lock);
    /* A traced reduction still holds its operands, so release them. */
    gm_executor_forget(spread->step->executor);
    if (!computes)
        return outcome_receive(owner, err);
    main_shard_compute(spread, own);
    return GM_OK;
}

static enum gm_status shard_fetch(void *ctx, uint32_t shard, struct gm_task_result *out,
                                  struct gm_error *err)
{
    struct spread *spread = ctx;
    struct gm_task_result *result = &spread->ahead[shard % AHEAD_MAX];
    assert(shard <= spread->received);
    while (shard == spread->received)
        GM_TRY(shard_compute_or_receive(spread, err));
    if (spread->shards.arrived != NULL)
        GM_TRY(spread->shards.arrived(spread->step, shard, result, err));
    *out = *result;
    *result = (struct gm_task_result){0};
    return GM_OK;
}

/* Stops and joins the devices' threads. After a failure, shards may still be running; their results
   are discarded. */
static void lanes_stop(struct spread *spread, uint32_t lane_count)
{
    struct gm_data_parallel *all = spread->all;
    (void)pthread_mutex_lock(&all->lock);
    spread->over = true;
    (void)pthread_cond_broadcast(&all->changed);
    (void)pthread_mutex_unlock(&all->lock);
    for (uint32_t i = 0; i < lane_count; i++) {
        struct lane *lane = &spread->lanes[i];
        if (i > 0)
            (void)pthread_join(lane->thread, NULL);
        if (lane->packed)
            gm_parallel_result_free(&lane->outcome.result);
        else
            gm_task_result_drop(lane->member->executor, &lane->outcome.result);
    }
    for (int i = 0; i < AHEAD_MAX; i++)
        gm_task_result_drop(spread->step->executor, &spread->ahead[i]);
}

static enum gm_status lanes_run(struct spread *spread, struct gm_step_results *out,
                                struct gm_error *err)
{
    struct gm_data_parallel *all = spread->all;
    uint32_t count = 0;
    all->scheduler.shard_count = spread->step->recipe->shard_count;
    all->scheduler.second_first = spread->step->recipe->second_first;
    gm_shard_scheduler_begin(&all->scheduler, all->now_ns());
    for (; count < all->count; count++) {
        struct lane *lane = &spread->lanes[count];
        *lane = (struct lane){.spread = spread, .index = count, .member = all->members[count]};
        if (count > 0 && pthread_create(&lane->thread, NULL, lane_main, lane) != 0)
            break;
    }
    const enum gm_status status =
        count == all->count ? gm_step_reduce(spread->step, shard_fetch, spread, out, err)
                            : gm_error_set(err, GM_NO_MEMORY, "cannot start a device's thread");
    lanes_stop(spread, count);
    return status;
}

enum gm_status gm_data_parallel_reduce(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_parallel_shards shards,
                                       struct gm_step_results *out, struct gm_error *err)
{
    GM_TRY(gm_parallel_params_send(all, step, err));
    struct spread *spread = gm_mem_new(1, sizeof *spread + all->count * sizeof *spread->lanes +
                                              step->recipe->shard_count);
    if (spread == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *spread = (struct spread){.all = all, .step = step, .shards = shards};
    all->scheduler.owners = (uint8_t *)&spread->lanes[all->count];
    const enum gm_status status = lanes_run(spread, out, err);
    all->scheduler.owners = NULL;
    gm_mem_free(spread);
    return status;
}
