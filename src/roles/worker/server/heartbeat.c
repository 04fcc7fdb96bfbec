#include "roles/worker/server/heartbeat.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/worker/server/state.h"

enum {
    CHANGE_MS = 500,
    WORKING_MS = 5000,
    /* A paused worker reports less often, since a pause may last for weeks and may be due to a
       traffic cap. */
    HALTED_MS = 15000,
    SLACK_MS = 2000,
    ANSWER_MS = 10000,
};

struct gm_heartbeat {
    const struct gm_runner_config *config;
    struct gm_lane lane;
    uint64_t sent_ms;
    uint8_t sent[GM_SLOTS_MAX];
};

static const enum gm_activity halts[] = {[GM_LIMITS_FOR_OWNER] = GM_ACTIVITY_PAUSED,
                                         [GM_LIMITS_FOR_HOURS] = GM_ACTIVITY_OFF_HOURS,
                                         [GM_LIMITS_FOR_BREAK] = GM_ACTIVITY_RESTING};

/* ---- each device's activity ---- */

void gm_runner_halt_note(struct gm_runner *runner, uint32_t slot,
                         const struct gm_limits_order *order)
{
    (void)pthread_mutex_lock(&runner->lock);
    runner->slots[slot].order = *order;
    (void)pthread_mutex_unlock(&runner->lock);
}

static enum gm_activity activity_of(const struct gm_slot *slot, const char **why)
{
    const struct gm_worker *worker = gm_slot_worker(slot);
    const bool works = (gm_worker_lease_held(worker) && !gm_worker_is_parked(worker)) ||
                       gm_slot_device_user(slot) != slot->number;
    *why = slot->order.why;
    if (slot->order.why[0] != '\0' && !slot->order.failed &&
        (slot->order.still || !works || slot->told == GM_WORKER_YIELD))
        return halts[slot->order.cause];
    if (slot->watchdog.hung || slot->left)
        *why = "the device is lost, or does not respond";
    else if (slot->runner->look.unopened[slot->number][0] != '\0')
        *why = "the device cannot be opened";
    else if (gm_worker_phase(worker) == GM_WORKER_REOPENING)
        *why = "the device is being opened";
    else if (slot->runner->full)
        *why = "the disk has no room for receipts";
    else if (gm_slot_is_stranded(slot))
        *why = "the device that leads its group is paused";
    else if (!works && gm_worker_void_since_ms(worker) != 0)
        *why = "its work keeps failing";
    else
        return works ? GM_ACTIVITY_COMPUTING : GM_ACTIVITY_IDLE;
    return GM_ACTIVITY_RESTING;
}

void gm_runner_activities_note(struct gm_runner *runner)
{
    struct gm_runner_look *look = &runner->look;
    look->halts[0] = '\0';
    for (uint32_t i = 0; i < runner->config.slot_count; i++) {
        const char *why;
        look->activities[i] = activity_of(&runner->slots[i], &why);
        look->broker_slots[i] = gm_worker_slot(gm_slot_worker(&runner->slots[i]));
        if (look->activities[i] > GM_ACTIVITY_IDLE && strstr(look->halts, why) == NULL)
            gm_text_append(look->halts, sizeof look->halts, "%s%s",
                           look->halts[0] != '\0' ? "; " : "", why);
    }
}

/* ---- reports ---- */

/* Builds the heartbeat message. A computing device is reported as idle, because the broker already
   knows the leases, and starting or ending one should not trigger a report. */
static struct gm_msg_presence report_make(const struct gm_runner_config *config,
                                          const struct gm_runner_look *look,
                                          const struct gm_limits_order *order)
{
    struct gm_msg_presence report = {
        .machine = config->machine,
        .label = gm_message_text(config->label != NULL ? config->label : ""),
        .next_ms = HALTED_MS + SLACK_MS,
        .why = gm_message_text(look->halts)};
    for (uint32_t i = 0; i < GM_SLOTS_MAX && look->activities[i] != GM_ACTIVITY_UNKNOWN; i++) {
        report.slots[look->broker_slots[i]] =
            (uint8_t)gm_u64_max(look->activities[i], GM_ACTIVITY_IDLE);
        if (look->activities[i] <= GM_ACTIVITY_IDLE)
            report.next_ms = WORKING_MS + SLACK_MS;
    }
    if (look->now_ns == 0) {
        report.slots[config->slot_first] =
            (uint8_t)(order->still ? halts[order->cause] : GM_ACTIVITY_RESTING);
        report.why = gm_message_text(order->still ? order->why : "it is testing its devices");
    }
    return report;
}

void gm_heartbeat_tick(struct gm_heartbeat *heartbeat, struct gm_runner *runner,
                       const struct gm_limits_order *order)
{
    const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
    struct gm_runner_look look = {.now_ns = 0};
    if (runner != NULL)
        gm_runner_look(runner, &look);
    if (look.now_ns == 0 && heartbeat->sent_ms == 0 && !order->still)
        return; /* A normal start is announced only once the devices have passed their tests. */
    const struct gm_message message = {.type = GM_MESSAGE_PRESENCE,
                                       .presence = report_make(heartbeat->config, &look, order)};
    const bool changed =
        memcmp(heartbeat->sent, message.presence.slots, sizeof heartbeat->sent) != 0;
    if (now_ms < heartbeat->sent_ms + (changed ? CHANGE_MS : message.presence.next_ms - SLACK_MS))
        return;
    heartbeat->sent_ms = now_ms;
    memcpy(heartbeat->sent, message.presence.slots, sizeof heartbeat->sent);
    struct gm_lane_job job = {.kind = GM_LANE_ASK};
    gm_buf_init(&job.bytes, GM_WIRE_BYTES_MAX);
    if (gm_message_encode(&message, &job.bytes) == GM_OK)
        gm_lane_give(&heartbeat->lane, job);
    else
        gm_buf_fini(&job.bytes);
}

/* Sends a heartbeat and ignores errors, since the next one replaces a lost one. */
static void report_send(void *client, struct gm_lane_job *job)
{
    struct gm_message message;
    struct gm_reply reply;
    if (gm_message_decode(gm_buf_view(&job->bytes), &message, NULL) == GM_OK &&
        gm_client_call(client, GM_PORT_CONTROL, &message, ANSWER_MS, &reply, NULL) == GM_OK)
        gm_reply_fini(&reply);
}

struct gm_heartbeat *gm_heartbeat_new(const struct gm_runner_config *config)
{
    struct gm_heartbeat *heartbeat = gm_mem_new(1, sizeof *heartbeat);
    if (heartbeat == NULL ||
        gm_lane_start(&heartbeat->lane, report_send, config->client) != GM_OK) {
        gm_mem_free(heartbeat);
        return NULL;
    }
    heartbeat->config = config;
    return heartbeat;
}

void gm_heartbeat_free(struct gm_heartbeat *heartbeat)
{
    if (heartbeat == NULL)
        return;
    gm_client_stop(heartbeat->config->client);
    gm_lane_stop(&heartbeat->lane);
    gm_mem_free(heartbeat);
}
