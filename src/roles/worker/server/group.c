#include "roles/worker/server/group.h"

#include <string.h>

#include "backends/common/select.h"
#include "backends/common/share.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/worker/server/state.h"
#include "verification/rules/group.h"

static struct gm_device_info info_of(const struct gm_device *device)
{
    struct gm_device_info info;
    device->ops->info(device, &info);
    return info;
}

/* Returns whether two devices can share a segment: they must be of the same model and have passed
   the same start-up tests. */
static bool devices_are_equivalent(const struct gm_device *a, const struct gm_device *b)
{
    if (a == NULL || b == NULL)
        return false;
    const struct gm_device_info x = info_of(a), y = info_of(b);
    return a->kernel_at != NULL && gm_device_is_like(&x, &y) && a->native == b->native &&
           memcmp(a->profiles, b->profiles, sizeof a->profiles) == 0;
}

/* ---- on the thread of the worker's state machine ---- */

/* Puts identical devices into groups. A group's number is derived from its first device's identity,
   so it differs between machines that share a key. */
void gm_runner_groups_init(struct gm_runner *runner)
{
    const struct gm_runner_config *config = &runner->config;
    for (uint32_t i = 0; i < config->slot_count; i++) {
        struct gm_slot_group *group = &runner->slots[i].group;
        uint8_t mark[GM_ID_BYTES];
        uint32_t first = 0;
        *group = (struct gm_slot_group){.lead = GM_GROUP_NO_LEAD,
                                        .borrower = GM_GROUP_NO_LEAD,
                                        .lock = PTHREAD_MUTEX_INITIALIZER};
        while (first < i &&
               !devices_are_equivalent(config->slots[first].device, config->slots[i].device))
            first++;
        if (first == i || !config->segments)
            continue;
        const struct gm_device_info info = info_of(config->slots[first].device);
        gm_device_mark(&info, mark);
        group->number = runner->slots[first].group.number = gm_load_u32(mark) | 1;
    }
}

static bool is_paused(const struct gm_slot *slot)
{
    return slot->told != GM_WORKER_RESUME && gm_guest_is_paused(slot->guest);
}

bool gm_slot_is_stranded(const struct gm_slot *slot)
{
    const uint32_t user = gm_slot_device_user(slot);
    return user != slot->number && !gm_guest_is_paused(slot->guest) &&
           is_paused(&slot->runner->slots[user]);
}

bool gm_slot_delays_yield(const struct gm_slot *lead)
{
    for (uint32_t i = 0; gm_guest_is_paused(lead->guest) && i < lead->runner->config.slot_count;
         i++) {
        const struct gm_slot *slot = &lead->runner->slots[i];
        if (slot->told == GM_WORKER_YIELD && atomic_load(&slot->group.borrower) == lead->number)
            return true;
    }
    return false;
}

void gm_runner_groups_update(struct gm_runner *runner)
{
    const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
    const uint32_t count = runner->config.slot_count;
    struct gm_group_slot slots[GM_SLOTS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        struct gm_slot *slot = &runner->slots[i];
        const bool delays = gm_guest_is_paused(slot->guest) &&
                            !gm_guest_is_paused(runner->slots[gm_slot_device_user(slot)].guest);
        const bool benched =
            gm_group_exclusion_update(&slot->group.breaks, delays && !is_paused(slot), now_ms);
        if (is_paused(slot) || benched)
            /* Take the device back, or its paused shard would stall the other devices. */
            gm_slot_recall(slot);
        slots[i] = gm_group_slot_make(slot->hands[0].worker, slot->hands[1].worker,
                                      atomic_load(&slot->group.lead), now_ms);
        slots[i].idle &= !benched && !atomic_load(&runner->groups_failed);
    }
    gm_group_assign(slots, count);
    for (uint32_t i = 0; i < count; i++)
        atomic_store(&runner->slots[i].group.lead, slots[i].lead);
}

/* A borrowing slot clears `recalled` and then reads `lead`, so it cannot miss both of these
   stores. */
void gm_slot_recall(struct gm_slot *slot)
{
    atomic_store(&slot->group.lead, GM_GROUP_NO_LEAD);
    atomic_store(&slot->group.recalled, true);
}

void gm_slot_group_stop(struct gm_slot *lead)
{
    for (uint32_t i = 0; i < lead->runner->config.slot_count; i++) {
        struct gm_slot_group *group = &lead->runner->slots[i].group;
        if (atomic_load(&group->borrower) == lead->number)
            atomic_store(&group->recalled, true);
    }
}

uint32_t gm_slot_device_user(const struct gm_slot *slot)
{
    const uint32_t borrower = atomic_load(&slot->group.borrower);
    return borrower != GM_GROUP_NO_LEAD ? borrower : slot->number;
}

/* ---- the slot that holds the segment (the lead) ---- */

uint32_t gm_slot_group_size(const struct gm_slot *lead)
{
    const uint64_t number = lead->processor == NULL ? lead->group.number : 0;
    uint32_t count = 0;
    for (uint32_t i = 0; number != 0 && i < lead->runner->config.slot_count; i++)
        count += lead->runner->slots[i].group.number == number;
    return gm_group_devices_needed(lead->segment.recipe.shard_count, count);
}

enum gm_status gm_slot_group_open(struct gm_slot *lead, struct gm_error *err)
{
    struct gm_slot_group *group = &lead->group;
    memset(group->barred, 0, sizeof group->barred);
    group->count = group->count_max = 1;
    if (group->all != NULL || !lead->segment.has_group_room)
        return GM_OK;
    group->has_base = lead->segment.recipe.frozen_count == 0;
    group->member =
        (struct gm_parallel_member){.executor = lead->executor, .memory = &lead->segment.memory};
    return gm_data_parallel_new(gm_clock_monotonic_ns, &group->all, err);
}

void gm_slot_group_drop(struct gm_slot *slot)
{
    struct gm_slot_group *group = &slot->group;
    if (group->member.executor == NULL)
        return;
    gm_parallel_member_fini(&group->member);
    gm_engine_executor_restore(slot->executor);
    gm_data_parallel_free(group->all);
    group->all = NULL;
    slot->source.fetches_no_base = false;
}

/* ---- borrowed devices ---- */

/* Plans a borrowed device's memory. It reuses the lead's plan unless it has less free memory, as
   when it drives a display. */
static enum gm_status member_memory_plan(const struct gm_slot *lead, struct gm_slot *slot,
                                         struct gm_error *err)
{
    const struct gm_device_info first = info_of(lead->device.device);
    const struct gm_device_info own = info_of(slot->device.device);
    struct gm_local_memory *memory = &slot->group.memory;
    gm_state_copy_free(slot->segment.last);
    slot->segment.last = NULL;
    (void)gm_kept_weights_trim(&slot->segment.weights, &lead->segment.name, 0);
    *memory = lead->segment.memory;
    if (own.memory_bytes >= first.memory_bytes && own.host_memory_bytes >= first.host_memory_bytes)
        return GM_OK;
    const struct gm_memory_request request =
        gm_slot_memory_request(lead, slot->device.device, memory->result_bytes);
    GM_TRY(gm_job_memory_plan(&request, memory, err));
    return memory->fits ? GM_OK : gm_error_set(err, GM_LIMIT, "the job does not fit its memory");
}

static enum gm_status member_join(const struct gm_slot *lead, struct gm_slot *slot,
                                  struct gm_error *err)
{
    struct gm_slot_group *group = &slot->group;
    gm_slot_segment_close(&slot->segment);
    gm_slot_group_drop(slot);
    if (slot->processor != NULL ||
        !devices_are_equivalent(lead->device.device, slot->device.device))
        return gm_error_set(err, GM_UNSUPPORTED, "it no longer passes the same tests");
    if (slot->executor == NULL)
        GM_TRY(gm_slot_executor_make(slot, err));
    gm_task_result_drop(slot->executor, &slot->result);
    gm_task_result_drop(slot->executor, &slot->segment.outer);
    GM_TRY(member_memory_plan(lead, slot, err));
    group->job = lead->segment.name;
    group->member = (struct gm_parallel_member){
        .executor = slot->executor, .memory = &group->memory, .guest = slot->guest};
    slot->transfer.stop = slot->device.device->stop = &group->recalled;
    slot->device.device->pulse = &slot->pulse;
    slot->source.chain = (struct gm_capacity_shape){.size = 0};
    slot->source.fetches_no_base = true;
    return GM_OK;
}

/* Excludes a failed device from the rest of the segment. If the device was lost, its own slot is
   told to reopen it, by an event with the number 0, which matches no pending action. */
static void member_exclude(struct gm_slot *lead, struct gm_slot *slot, const struct gm_error *why)
{
    const struct gm_runner_config *config = &lead->runner->config;
    lead->group.barred[slot->number] = true;
    gm_log(config->log, GM_LOG_WARN, "slot %u (%s) leaves the segment of slot %u: %s",
           config->slot_first + slot->number, config->slots[slot->number].name,
           config->slot_first + lead->number, why->text);
    for (int hand = 0; why->status == GM_UNAVAILABLE && hand < GM_HANDS; hand++)
        gm_hand_fail(&slot->hands[hand], GM_WORKER_ANSWER_FAILED, 0, why->status, why);
}

static bool is_assigned(const struct gm_slot *lead, const struct gm_slot *slot)
{
    return atomic_load(&slot->group.lead) == lead->number && !lead->group.barred[slot->number];
}

/* Readies a slot's device to work for `lead`, and returns whether it can. The caller holds the
   slot's lock. */
static bool member_prepare(struct gm_slot *lead, struct gm_slot *slot)
{
    struct gm_slot_group *group = &slot->group;
    struct gm_error why;
    atomic_store(&group->recalled, false);
    if (!is_assigned(lead, slot))
        return false;
    const bool joined = group->member.executor != NULL && group->all == NULL &&
                        gm_hash_equal(&group->job, &lead->segment.name);
    if (!joined && member_join(lead, slot, &why) != GM_OK) {
        member_exclude(lead, slot, &why);
        return false;
    }
    gm_engine_executor_prepare(slot->executor, &group->memory, &lead->segment.terms);
    gm_lie_set(slot->executor, lead->lie);
    group->member.failure.status = GM_OK;
    atomic_store(&group->borrower, lead->number);
    return true;
}

void gm_slot_group_devices_borrow(struct gm_slot *lead)
{
    const struct gm_runner_config *config = &lead->runner->config;
    struct gm_slot *slots = lead->runner->slots;
    struct gm_slot_group *group = &lead->group;
    struct gm_parallel_member *members[GM_SLOTS_MAX] = {&group->member};
    uint32_t wanted = 1, count = 1;
    if (group->all == NULL)
        return;
    /* Wait out a pause first, so that a paused slot holds no borrowed devices. */
    gm_guest_wait(&lead->hand->abandon);
    for (uint32_t i = 0; group->has_base && i < config->slot_count; i++)
        wanted += is_assigned(lead, &slots[i]);
    wanted = gm_group_devices_needed(lead->segment.recipe.shard_count, wanted);
    for (uint32_t i = 0; count < wanted && i < config->slot_count; i++) {
        if (!is_assigned(lead, &slots[i]) || pthread_mutex_trylock(&slots[i].group.lock) != 0)
            continue;
        if (member_prepare(lead, &slots[i]))
            members[count++] = &slots[i].group.member;
        else
            (void)pthread_mutex_unlock(&slots[i].group.lock);
    }
    gm_data_parallel_members_set(group->all, members, count);
    if (count != group->count)
        gm_log(config->log, GM_LOG_INFO, "slot %u (%s): the segment runs on %u device%s",
               config->slot_first + lead->number, config->slots[lead->number].name, count,
               gm_text_s(count));
    group->count = count;
    group->count_max = (uint32_t)gm_u64_max(group->count_max, count);
}

bool gm_slot_group_devices_release(struct gm_slot *lead, enum gm_status status)
{
    bool lost = false;
    for (uint32_t i = 0; i < lead->runner->config.slot_count; i++) {
        struct gm_slot *slot = &lead->runner->slots[i];
        struct gm_slot_group *group = &slot->group;
        if (atomic_load(&group->borrower) != lead->number)
            continue;
        const struct gm_error *failure = &group->member.failure;
        lost |= failure->status != GM_OK;
        if (failure->status != GM_OK && failure->status != GM_CANCELLED)
            member_exclude(lead, slot, failure);
        atomic_store(&group->borrower, GM_GROUP_NO_LEAD);
        (void)pthread_mutex_unlock(&group->lock);
    }
    lead->group.has_base |= status == GM_OK;
    return lost && status != GM_OK;
}

/* After a wrong result every device works alone, so that the faulty one can be identified. */
void gm_slot_groups_disable(struct gm_slot *lead)
{
    if (lead->group.count_max > 1 && !atomic_exchange(&lead->runner->groups_failed, true))
        gm_log(lead->runner->config.log, GM_LOG_WARN,
               "one of a group's devices gave a wrong result, so each works alone until the worker "
               "is restarted");
}
