/* Detects problems that stop a worker or need its owner's attention: a hung device, a full cache, a
   wrong clock, a cloned key. The owner sees them in the worker's status, and the broker's operator
   gets them in a TROUBLE message. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/worker/server/state.h"

enum {
    CHECK_MS = 1000,
    REPORT_MS = 5000,
    FAREWELL_MS = 500,
    ROOM_BYTES_MIN = 64 << 10,
    CLOCK_S_MAX = 300,
};

const char gm_slot_hung_text[] = "the device does not respond; it is opened again when it does, "
                                 "and may need a reset or a reboot";

/* ---- on the thread of the worker's state machine ---- */

static bool slot_hangs(struct gm_slot *slot, uint64_t now_ms)
{
    const uint64_t job = atomic_load(&slot->job);
    const bool lent = gm_slot_device_user(slot) != slot->number;
    const struct gm_watchdog_sight sight = {
        .now_ms = now_ms,
        .held = gm_guest_is_paused(slot->guest),
        .job = lent ? UINT64_MAX : job,
        .stopped = !lent && atomic_load(&slot->hands[job % GM_HANDS].stop),
        .run = atomic_load(&slot->pulse.run),
        .usual_ms = atomic_load(&slot->pulse.usual_ms)};
    return gm_watchdog_hang_check(&slot->watchdog, &sight);
}

/* Checks for hung devices, and schedules the periodic health check. A hung device is treated as
   lost, and so are all devices that share its step: the lease is returned, and reopening waits for
   the stuck thread. The failure event has the number 0, which matches no pending action. */
void gm_runner_health_tick(struct gm_runner *runner, uint64_t now_ms)
{
    struct gm_error hung;
    for (uint32_t i = 0; i < runner->config.slot_count; i++) {
        struct gm_slot *slot = &runner->slots[i];
        const bool known = slot->watchdog.hung;
        if (!slot_hangs(slot, now_ms) || known)
            continue;
        (void)gm_error_set(&hung, GM_UNAVAILABLE, "%s", gm_slot_hung_text);
        for (uint32_t hand = 0; hand < runner->config.slot_count * GM_HANDS; hand++) {
            struct gm_slot *other = &runner->slots[hand / GM_HANDS];
            if (gm_slot_device_user(other) == gm_slot_device_user(slot))
                gm_hand_fail(&other->hands[hand % GM_HANDS], GM_WORKER_ANSWER_FAILED, 0,
                             hung.status, &hung);
        }
    }
    if (runner->config.store == NULL || now_ms < runner->health.checked_ms + CHECK_MS)
        return;
    runner->health.checked_ms = now_ms;
    gm_lane_give(&runner->health.lane, (struct gm_lane_job){.kind = GM_LANE_ASK});
}

static void problem_text_append(char out[static GM_WIRE_TEXT_MAX], const char *name,
                                const char *text)
{
    const size_t length = strlen(out);
    if (text[0] != '\0')
        (void)snprintf(out + length, GM_WIRE_TEXT_MAX - length, "%s%s%s%s", length > 0 ? "; " : "",
                       name, name[0] != '\0' ? ": " : "", text);
}

void gm_runner_health_note(struct gm_runner *runner)
{
    struct gm_runner_look *look = &runner->look;
    const char *policy = "";
    look->failure[0] = look->warning[0] = '\0';
    for (uint32_t i = 0; i < runner->config.slot_count; i++) {
        const struct gm_slot *slot = &runner->slots[i];
        const char *name = runner->config.slots[i].name;
        look->hung[i] = slot->watchdog.hung;
        problem_text_append(look->failure, name,
                            look->hung[i] ? gm_slot_hung_text
                            : slot->left  ? "the device is lost: restart the worker to use it again"
                                          : "");
        problem_text_append(look->warning, name, slot->left ? "" : look->unopened[i]);
        if (policy[0] == '\0')
            policy = gm_worker_policy_trouble(gm_slot_worker(slot));
        problem_text_append(look->warning, name, gm_worker_clash(gm_slot_worker(slot)));
        problem_text_append(look->warning, "a task has failed",
                            gm_worker_failure(gm_slot_worker(slot)));
    }
    problem_text_append(look->failure, "the policy's program fails, so its jobs are declined",
                        policy);
    problem_text_append(look->failure, "", runner->health.cache);
    problem_text_append(look->failure, "",
                        runner->full ? "the disk has no room for receipts (--disk)" : "");
    problem_text_append(look->warning, "", runner->health.clock);
    if (gm_traffic_has_recent_decline(&look->demand))
        problem_text_append(look->warning, "",
                            "the monthly traffic cap does not leave what a task needs");
}

/* ---- on the health check's own thread ---- */

static void cache_check(struct gm_runner *runner, uint64_t *room_bytes, struct gm_error *err)
{
    struct gm_blob_store *store = runner->config.store;
    bool deleted;
    *err = (struct gm_error){.text = ""};
    *room_bytes = 0;
    if (gm_blob_store_recreate(store, &deleted, err) != GM_OK)
        return;
    if (deleted)
        gm_log(runner->config.log, GM_LOG_WARN, "the cache was deleted: begins a new one");
    while (deleted && gm_data_sets_drop_oldest(&runner->data))
        continue;
    if (gm_blob_store_room(store, room_bytes, err) == GM_OK && *room_bytes < ROOM_BYTES_MIN)
        (void)gm_error_set(err, GM_NO_SPACE,
                           "the cache has no room: free the disk or raise --disk");
}

/* Warns if our clock is far from the broker's, which is extrapolated from its greeting with our
   monotonic clock. The caller holds the runner's lock. */
static void clock_check(struct gm_runner_health *health, uint64_t now_ms)
{
    char time[GM_TEXT_SIZE_CHARS];
    const int64_t ahead_s =
        (int64_t)gm_clock_unix_s() -
        (int64_t)((health->broker_unix_ms + now_ms - health->greeted_ms) / 1000);
    health->clock[0] = '\0';
    if (health->broker_unix_ms != 0 && imaxabs(ahead_s) > CLOCK_S_MAX)
        (void)snprintf(health->clock, sizeof health->clock,
                       "this machine's clock is %s %s the broker's, which shifts --schedule and "
                       "the times in receipts",
                       gm_text_from_seconds(time, (double)imaxabs(ahead_s)),
                       ahead_s > 0 ? "ahead of" : "behind");
}

static void trouble_report(struct gm_runner *runner, const char *text, uint64_t now_ms)
{
    const struct gm_message message = {.type = GM_MESSAGE_TROUBLE,
                                       .trouble.text = gm_message_text(text)};
    struct gm_reply reply;
    if (text[0] == '\0' || now_ms < runner->health.reported_ms + REPORT_MS)
        return;
    runner->health.reported_ms = now_ms;
    if (gm_client_call(runner->config.client, GM_PORT_CONTROL, &message, REPORT_MS, &reply, NULL) ==
        GM_OK)
        gm_reply_fini(&reply);
}

void gm_runner_health_check(void *ctx, struct gm_lane_job *job)
{
    struct gm_runner *runner = ctx;
    struct gm_runner_health *health = &runner->health;
    const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
    char text[GM_WIRE_TEXT_MAX] = "";
    struct gm_error cache;
    uint64_t room_bytes;
    gm_runner_download_drop(runner);
    cache_check(runner, &room_bytes, &cache);
    /* Store at least 1, since 0 means "unknown". */
    atomic_store(&health->room_bytes, room_bytes > 0 ? room_bytes : 1);
    (void)pthread_mutex_lock(&runner->lock);
    const bool cache_known = health->cache[0] != '\0', clock_known = health->clock[0] != '\0';
    memcpy(health->cache, cache.text, sizeof health->cache);
    clock_check(health, now_ms);
    problem_text_append(text, "", runner->look.failure);
    problem_text_append(text, "", runner->look.warning);
    (void)pthread_mutex_unlock(&runner->lock);
    if (!cache_known && health->cache[0] != '\0')
        gm_log(runner->config.log, GM_LOG_WARN, "%s", health->cache);
    if (!clock_known && health->clock[0] != '\0')
        gm_log(runner->config.log, GM_LOG_WARN, "%s", health->clock);
    trouble_report(runner, text, now_ms);
    if (job != NULL) /* The check at the worker's start must not wait for the broker. */
        gm_runner_data_tidy(runner, false);
}

void gm_runner_farewell(const struct gm_runner_config *config, const char *why)
{
    struct gm_client *client = config->client;
    const char *label = config->label != NULL ? config->label : "";
    const struct gm_message message = {.type = GM_MESSAGE_TROUBLE,
                                       .trouble = {gm_message_text(why), .leaves = 1,
                                                   .label = gm_message_text(label),
                                                   .machine = config->machine}};
    struct gm_reply reply;
    if (gm_client_call(client, GM_PORT_CONTROL, &message, FAREWELL_MS, &reply, NULL) == GM_OK)
        gm_reply_fini(&reply);
}

void gm_runner_greeted(struct gm_runner *runner, uint64_t broker_unix_ms)
{
    (void)pthread_mutex_lock(&runner->lock);
    runner->health.broker_unix_ms = broker_unix_ms;
    runner->health.greeted_ms = gm_clock_monotonic_ns() / 1000000;
    (void)pthread_mutex_unlock(&runner->lock);
}
