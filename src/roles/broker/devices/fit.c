#include "roles/broker/devices/fit.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/money.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/base_allowance.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/cores.h"
#include "roles/broker/devices/disk_turns.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "verification/rules/fit.h"

static_assert(GM_PROFILES_ALL == (1 << GM_PROFILE_COUNT) - 1, "messages know every profile");

bool gm_broker_knows(const struct gm_op_set *operations, const struct gm_broker_job *job,
                     enum gm_task_kind kind)
{
    return gm_op_set_holds(operations, &job->needs.operations[kind]);
}

static unsigned long long mib(uint64_t bytes)
{
    return (unsigned long long)(bytes >> 20) + 1;
}

const char *gm_broker_memory_hint(const struct gm_task_memory *memory, uint64_t needed_bytes,
                                  char out[static GM_BROKER_MEMORY_HINT_SIZE])
{
    out[0] = '\0';
    if (mib(memory->offloaded_bytes) < mib(needed_bytes))
        snprintf(out, GM_BROKER_MEMORY_HINT_SIZE,
                 "; a GPU with %llu MiB of host memory needs only %llu MiB",
                 mib(memory->host_bytes), mib(memory->offloaded_bytes));
    return out;
}

bool gm_broker_greeted(const struct gm_broker *broker, const struct gm_key_public *key,
                       uint32_t slot)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    return peer != NULL && peer->slots[slot].greeted;
}

enum gm_broker_lack gm_broker_lacks(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    enum gm_task_kind kind, const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const struct gm_broker_slot *slot = peer == NULL ? NULL : &peer->slots[request->slot];
    struct gm_broker_waits waits;
    if (!gm_broker_job_admits(broker, job, &request->key))
        return GM_BROKER_LACKS_ADMISSION;
    if (slot != NULL && gm_broker_slot_is_resting(slot, &job->id, broker->event->now.mono_ms))
        return GM_BROKER_LACKS_LUCK;
    if (slot != NULL && !request->for_dispute &&
        gm_broker_slot_backs_off(slot, job, broker->event->now.mono_ms))
        return GM_BROKER_LACKS_LUCK;
    const enum gm_profile profile = gm_graph_profile(&job->recipe, kind);
    if (gm_broker_is_sites(job, kind) && !gm_broker_slot_serves_site(broker, job, request))
        return GM_BROKER_LACKS_DATA;
    if (profile != GM_PROFILE_PRIVATE && (request->profiles >> gm_profile_offer(profile) & 1) == 0)
        return GM_BROKER_LACKS_PROFILE;
    if (gm_profile_is_tensor(profile) && !request->for_dispute &&
        gm_broker_cores_exclude(broker, job, &request->key, slot))
        return GM_BROKER_LACKS_CORES;
    if (gm_task_memory_needed(&job->sizes.memory[kind], request->host_memory_bytes) >
        request->memory_bytes)
        return GM_BROKER_LACKS_MEMORY;
    if (!gm_broker_knows(&request->operations, job, kind))
        return GM_BROKER_LACKS_OPERATION;
    const bool on_data = kind == GM_TASK_GRADIENT || kind == GM_TASK_EVALUATE;
    if (on_data && !gm_broker_disk_holds(request->disk_bytes, job->sizes.data_bytes))
        return GM_BROKER_LACKS_DISK;
    if (on_data && gm_broker_is_base_over_quota(broker, job, request))
        return GM_BROKER_LACKS_BASE;
    return gm_broker_uplink_short(broker, job, kind, request, &waits) ? GM_BROKER_LACKS_LINE
                                                                      : GM_BROKER_LACKS_NOTHING;
}

bool gm_broker_has_model(const struct gm_broker_peer *peer, const struct gm_broker_job *job)
{
    if (job->recipe.frozen_count == 0)
        return true;
    for (size_t i = 0; peer != NULL && i < GM_BROKER_MODELS; i++) {
        if (gm_hash_equal(&peer->models[i], &job->recipe.frozen[0]))
            return true;
    }
    return false;
}

void gm_broker_cached_model_record(struct gm_broker_peer *peer, const struct gm_broker_job *job,
                                   enum gm_task_kind kind)
{
    size_t at = 0;
    if (gm_graph_frozen_count(&job->recipe, kind) == 0)
        return;
    while (at + 1 < GM_BROKER_MODELS && !gm_hash_equal(&peer->models[at], &job->recipe.frozen[0]))
        at++;
    memmove(peer->models + 1, peer->models, at * sizeof *peer->models);
    peer->models[0] = job->recipe.frozen[0];
}

static void lack_reason_write(const struct gm_broker *broker,
                              const struct gm_broker_parked *request,
                              const struct gm_broker_job *job, enum gm_task_kind kind,
                              char out[static GM_WIRE_TEXT_MAX])
{
    static const char *const begin = "no ready task fits this worker; the others";
    const size_t size = GM_WIRE_TEXT_MAX;
    const uint64_t needed_bytes =
        gm_task_memory_needed(&job->sizes.memory[kind], request->host_memory_bytes);
    char hint[GM_BROKER_MEMORY_HINT_SIZE];
    struct gm_broker_waits waits = {0};
    switch (gm_broker_lacks(broker, job, kind, request)) {
    case GM_BROKER_LACKS_NOTHING:
        break;
    case GM_BROKER_LACKS_PROFILE:
        snprintf(out, size, "%s run under %s, which this device does not offer", begin,
                 gm_profile_name(gm_graph_profile(&job->recipe, kind)));
        break;
    case GM_BROKER_LACKS_CORES:
        snprintf(out, size, "%s need %s%s", begin,
                 job->segments.supply.new_keys_wait ? "an established key with " : "",
                 gm_fit_native_cards(job->recipe.profile));
        break;
    case GM_BROKER_LACKS_MEMORY:
        snprintf(out, size,
                 "%s need %llu MiB of memory for tensors, and this device offers %llu MiB%s", begin,
                 mib(needed_bytes), (unsigned long long)(request->memory_bytes >> 20),
                 gm_broker_memory_hint(&job->sizes.memory[kind], needed_bytes, hint));
        break;
    case GM_BROKER_LACKS_OPERATION:
        snprintf(out, size, "%s need a newer gradmill here", begin);
        break;
    case GM_BROKER_LACKS_LINE:
        (void)gm_broker_uplink_short(broker, job, kind, request, &waits);
        snprintf(out, size, "%s take %llu s to upload over this link, and %llu s to compute", begin,
                 (unsigned long long)waits.upload_ms / 1000,
                 (unsigned long long)waits.compute_ms / 1000);
        break;
    case GM_BROKER_LACKS_ADMISSION:
        snprintf(out, size, "%s are restricted to other workers", begin);
        break;
    case GM_BROKER_LACKS_DATA:
        snprintf(out, size, "%s use a dataset of another site", begin);
        break;
    case GM_BROKER_LACKS_DISK:
        snprintf(
            out, size,
            "%s need %llu MiB of disk for their data, and this worker can hold %llu MiB (--disk)",
            begin, mib(job->sizes.data_bytes), (unsigned long long)(request->disk_bytes >> 20));
        break;
    case GM_BROKER_LACKS_BASE:
        snprintf(out, size,
                 "%s need a base, and the broker has sent new keys all that it allows for today: "
                 "use --hub, or ask for an invitation",
                 begin);
        break;
    case GM_BROKER_LACKS_LUCK:
        snprintf(out, size,
                 "%s belong to a job on which this device has just failed or stalled, or which it "
                 "has declined",
                 begin);
        break;
    }
}

/* Writes why the slot cannot take the job's segments. */
static void segment_misfit_reason(const struct gm_broker *broker,
                                  const struct gm_broker_parked *request,
                                  const struct gm_broker_job *job,
                                  char out[static GM_WIRE_TEXT_MAX])
{
    static const char *const begin = "no ready task fits this worker; a job runs in segments";
    const size_t size = GM_WIRE_TEXT_MAX;
    const uint64_t held_bytes =
        gm_fit_segment_host_bytes(job->sizes.state_bytes, job->sizes.weights_bytes);
    struct gm_broker_parked roomy = *request;
    roomy.memory_bytes = UINT64_MAX;
    if (request->segment_bytes == 0)
        snprintf(out, size,
                 "%s, and this worker offers none (--no-segments, or no host memory to spare)",
                 begin);
    else if (request->segment_bytes < held_bytes)
        snprintf(out, size,
                 "%s, which need %llu MiB of host memory, and this worker offers %llu MiB: its "
                 "--host-memory for a GPU with its own memory, otherwise a quarter of its --memory",
                 begin, mib(held_bytes), (unsigned long long)(request->segment_bytes >> 20));
    else if (gm_broker_segment_fits(broker, job, &roomy))
        snprintf(out, size,
                 "%s, which need more device memory than the %llu MiB that it offers (--memory)",
                 begin, (unsigned long long)(request->memory_bytes >> 20));
    else if (gm_broker_lacks(broker, job, GM_TASK_GRADIENT, &roomy) != GM_BROKER_LACKS_NOTHING &&
             gm_broker_lacks(broker, job, GM_TASK_GRADIENT, &roomy) != GM_BROKER_LACKS_LINE)
        lack_reason_write(broker, &roomy, job, GM_TASK_GRADIENT, out);
    else
        snprintf(out, size, "%s, which need a faster device", begin);
}

/* If several tasks do not fit, the text explains the one that needs the least memory. */
void gm_broker_idle_text(const struct gm_broker *broker, const struct gm_broker_parked *request,
                         char out[static GM_WIRE_TEXT_MAX])
{
    const bool trusted = gm_broker_is_house(broker, &request->key);
    uint64_t least_bytes = UINT64_MAX;
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer != NULL &&
        gm_broker_slot_void_ms(&peer->slots[request->slot], broker->event->now.mono_ms) != 0) {
        snprintf(out, GM_WIRE_TEXT_MAX, "this device ");
        gm_broker_failures_append(&peer->slots[request->slot], out);
        return;
    }
    snprintf(out, GM_WIRE_TEXT_MAX, "no task is ready");
    if (!trusted && request->price_min > gm_broker_price(broker)) {
        snprintf(out, GM_WIRE_TEXT_MAX,
                 "no task pays this worker's minimum price: this broker pays %s per TFLOPS-hour",
                 GM_MONEY(gm_broker_price(broker), broker->config.currency));
        return;
    }
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (job->state != GM_JOB_RUNNING || job->broken)
            continue;
        if (least_bytes == UINT64_MAX && gm_broker_unpaid_declined(broker, job, request))
            snprintf(out, GM_WIRE_TEXT_MAX,
                     "no paid task is ready; there is unpaid work, which needs --no-paid-only");
        else if (least_bytes == UINT64_MAX && job->segments.chosen && !trusted &&
                 !gm_broker_segment_fits(broker, job, request))
            segment_misfit_reason(broker, request, job, out);
        else if (least_bytes == UINT64_MAX && gm_broker_disk_is_taken(broker, job, request))
            snprintf(out, GM_WIRE_TEXT_MAX,
                     "no task is ready; jobs that do not fit its --disk together take turns");
        else if (least_bytes == UINT64_MAX && gm_broker_segment_tip(job) != NULL &&
                 gm_broker_unit(job)->chained)
            snprintf(out, GM_WIRE_TEXT_MAX,
                     "no task is ready; a job that runs in segments uses one worker at a time");
        for (int kind = 0; !job->segments.chosen && kind <= GM_TASK_EVALUATE; kind++) {
            const uint64_t bytes =
                job->sizes.memory[kind].least_bytes; /* 0 if the job has no such task */
            if (bytes == 0 || bytes >= least_bytes || (!trusted && kind != GM_TASK_GRADIENT) ||
                gm_broker_lacks(broker, job, (enum gm_task_kind)kind, request) ==
                    GM_BROKER_LACKS_NOTHING)
                continue;
            least_bytes = bytes;
            lack_reason_write(broker, request, job, (enum gm_task_kind)kind, out);
        }
    }
}

bool gm_broker_for_other_cores(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_task *task,
                               const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const uint64_t native = peer == NULL ? 0 : peer->slots[request->slot].native;
    return native != 0 && job->recipe.second_first != 0 && task->id.kind == GM_TASK_GRADIENT &&
           (job->needs.profiles[GM_TASK_GRADIENT] >> native & 1) != 0 &&
           gm_graph_task_profile(&job->recipe, task->id) != (enum gm_profile)native;
}
