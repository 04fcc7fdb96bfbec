#include "roles/worker/server/runner.h"

#include <assert.h>
#include <string.h>
#include <time.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/worker/server/state.h"

enum {
    TICK_MS = 50,
    NOTICES_PER_SLOT = 16,
    UNSETTLED_BYTES_MAX = GM_SLOTS_MAX * GM_HANDS * GM_WORKER_PENDING_MAX * GM_ID_BYTES,
};

/* ---- what the deciding thread hears ---- */

static size_t notices_max(const struct gm_runner *runner)
{
    return (size_t)runner->config.slot_count * NOTICES_PER_SLOT;
}

void gm_runner_notify(struct gm_runner *runner, const struct gm_notice *notice)
{
    (void)pthread_mutex_lock(&runner->lock);
    /* At most one of each lane is on its way, so there is always room. */
    if (runner->notice_count < notices_max(runner))
        runner->notices[runner->notice_count++] = *notice;
    (void)pthread_cond_signal(&runner->wake);
    (void)pthread_mutex_unlock(&runner->lock);
}

enum { ALL_SLOTS = GM_SLOTS_MAX };

/* What a slot hears of its owner. */
struct word {
    enum gm_worker_event_kind kind;
    uint32_t slot;
};

/* False: there is none. Under the lock. */
static bool word_take(struct gm_runner *runner, struct word *out)
{
    if (runner->drain_asked && !runner->drain_told) {
        runner->drain_told = true;
        *out = (struct word){GM_WORKER_DRAIN, ALL_SLOTS};
        return true;
    }
    for (uint32_t i = 0; i < runner->config.slot_count; i++) {
        struct gm_slot *slot = &runner->slots[i];
        /* A worker that ends has no use for the base that it is still downloading. */
        const bool in_vain = runner->drain_told && atomic_load(&runner->bases.awaited[i]);
        const bool rests =
            (runner->full || in_vain || gm_slot_is_stranded(slot) || gm_slot_delays_yield(slot)) &&
            slot->wanted != GM_WORKER_LEAVE && slot->wanted != GM_WORKER_YIELD;
        *out = (struct word){rests ? GM_WORKER_SUSPEND : slot->wanted, i};
        if (out->kind != slot->told) {
            slot->told = out->kind;
            return true;
        }
    }
    return false;
}

enum heard { HEARD_NOTHING, HEARD_WORD, HEARD_NOTICE };

/* Waits for the next thing to decide on, until the slots are to hear of time again. */
static enum heard wait(struct gm_runner *runner, struct word *word, struct gm_notice *notice)
{
    const uint64_t passed_ms = (gm_clock_monotonic_ns() - runner->tick_ns) / 1000000;
    struct timespec until;
    enum heard heard = HEARD_NOTHING;
    gm_clock_deadline(&until, passed_ms < TICK_MS ? TICK_MS - passed_ms : 0);
    (void)pthread_mutex_lock(&runner->lock);
    const bool told = word_take(runner, word);
    if (!told && runner->notice_count == 0)
        (void)pthread_cond_timedwait(&runner->wake, &runner->lock, &until);
    if (told || word_take(runner, word)) {
        heard = HEARD_WORD;
    } else if (runner->notice_count > 0) {
        heard = HEARD_NOTICE;
        *notice = runner->notices[0];
        runner->notice_count--;
        memmove(runner->notices, runner->notices + 1,
                runner->notice_count * sizeof *runner->notices);
    }
    (void)pthread_mutex_unlock(&runner->lock);
    return heard;
}

/* ---- decisions ---- */

static enum gm_status hand_step(struct gm_hand *hand, struct gm_worker_event *event,
                                struct gm_error *err)
{
    struct gm_worker_actions actions;
    gm_hand_step(hand, event, &actions);
    if (!actions.end || actions.status == GM_OK)
        return GM_OK;
    /* A broker that has banned or removed the key will never say that a job is over. */
    if (actions.status == GM_REFUSED)
        gm_data_sets_purge(&hand->slot->runner->data);
    if (actions.status != GM_UNAVAILABLE)
        return gm_error_set(err, actions.status, "%s", actions.text);
    /* Who took turns with it at the device has no more to wait for. */
    struct gm_worker_event leave = {.kind = GM_WORKER_DRAIN};
    struct gm_slot *slot = hand->slot;
    slot->left = true;
    slot->runner->left_count++;
    (void)gm_error_set(&slot->runner->left, actions.status, "%s", actions.text);
    gm_hand_step(&slot->hands[1 - hand->number], &leave, &actions);
    return GM_OK;
}

static enum gm_status word_step(struct gm_runner *runner, struct word word, struct gm_error *err)
{
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++) {
        struct gm_slot *slot = &runner->slots[i / GM_HANDS];
        struct gm_worker_event event = {.kind = word.kind,
                                        .rests_percent = atomic_load(&slot->rests_percent),
                                        .price_min = atomic_load(&slot->price_min),
                                        .due_ms = atomic_load(&runner->due_ms)};
        if (word.slot == ALL_SLOTS || word.slot == slot->number)
            GM_TRY(hand_step(&slot->hands[i % GM_HANDS], &event, err));
    }
    return GM_OK;
}

static enum gm_status all_step(struct gm_runner *runner, enum gm_worker_event_kind kind,
                               struct gm_error *err)
{
    return word_step(runner, (struct word){kind, ALL_SLOTS}, err);
}

static enum gm_status notice_step(struct gm_runner *runner, struct gm_notice *notice,
                                  struct gm_error *err)
{
    notice->event.text = notice->text;
    notice->event.done = &notice->done;
    notice->event.answer = &notice->answer;
    notice->event.offer = &notice->offer;
    notice->event.opened = &notice->opened;
    notice->event.stepped = &notice->stepped;
    if (notice->has_reply)
        notice->event.message = &notice->reply.message;
    struct gm_hand *hand = &runner->slots[notice->slot].hands[notice->hand];
    if (hand->in_segment && notice->event.kind == GM_WORKER_SEGMENT_OPENED)
        hand->taken_bytes = notice->taken_bytes;
    if (hand->in_segment && notice->event.kind == GM_WORKER_STEP_DONE)
        gm_hand_step_note(hand);
    enum gm_status status = hand_step(hand, &notice->event, err);
    if (notice->has_reply)
        gm_reply_fini(&notice->reply);
    return status;
}

static bool all_ended(const struct gm_runner *runner)
{
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++) {
        if (!runner->slots[i / GM_HANDS].hands[i % GM_HANDS].ended)
            return false;
    }
    return true;
}

/* Time passes for busy slots, too: notices of one must not keep another from its heartbeat. */
static enum gm_status time_tell(struct gm_runner *runner, struct gm_error *err)
{
    uint64_t now_ns = gm_clock_monotonic_ns();
    if (now_ns - runner->tick_ns < (uint64_t)TICK_MS * 1000000)
        return GM_OK;
    runner->tick_ns = now_ns;
    if (runner->config.stop != NULL && atomic_load(runner->config.stop)) {
        gm_runner_drain(runner);
        for (uint32_t i = 0; i < runner->config.slot_count; i++)
            gm_runner_tell(runner, i, GM_WORKER_SUSPEND);
    }
    gm_keep_tick(runner);
    gm_runner_health_tick(runner, now_ns / 1000000);
    for (uint32_t i = 0; i < runner->config.slot_count; i++)
        gm_kept_weights_expire(&runner->slots[i].segment.weights, now_ns);
    return all_step(runner, GM_WORKER_TICK, err);
}

/* ---- verdicts that come after the end ---- */

/* In the folder of the tokens; NULL: there is none. */
static char *unsettled_path(const struct gm_runner *runner)
{
    const struct gm_runner_config *config = &runner->config;
    return config->receipts == NULL ? NULL : gm_path_join(config->receipts, "unsettled");
}

static void unsettled_load(struct gm_runner *runner)
{
    char *path = unsettled_path(runner);
    gm_buf_init(&runner->unsettled, UNSETTLED_BYTES_MAX);
    if (path != NULL && gm_file_read(path, &runner->unsettled, NULL) == GM_OK)
        gm_path_discard(path);               /* or, after a crash, they would be counted twice */
    if (runner->unsettled.status != GM_OK) { /* The queue must still take this process's leases. */
        gm_buf_fini(&runner->unsettled);
        gm_buf_init(&runner->unsettled, UNSETTLED_BYTES_MAX);
    }
    runner->unsettled.size_bytes -= runner->unsettled.size_bytes % GM_ID_BYTES;
    gm_mem_free(path);
}

/* A device that rests must not hold up verdicts, so the other devices ask for them. */
static void unsettled_share(struct gm_runner *runner)
{
    (void)pthread_mutex_lock(&runner->lock);
    gm_buf_fini(&runner->awaited);
    gm_buf_init(&runner->awaited, SIZE_MAX);
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++) {
        struct gm_worker *worker = runner->slots[i / GM_HANDS].hands[i % GM_HANDS].worker;
        gm_worker_unsettled_share(worker, &runner->unsettled);
        gm_worker_awaited(worker, &runner->awaited);
    }
    gm_buf_append(&runner->awaited, runner->unsettled.data, runner->unsettled.size_bytes);
    (void)pthread_mutex_unlock(&runner->lock);
}

void gm_runner_awaited(struct gm_runner *runner, struct gm_buf *out)
{
    (void)pthread_mutex_lock(&runner->lock);
    gm_buf_append(out, runner->awaited.data, runner->awaited.size_bytes);
    (void)pthread_mutex_unlock(&runner->lock);
}

static void unsettled_keep(struct gm_runner *runner)
{
    char *path = unsettled_path(runner);
    struct gm_error err;
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++)
        gm_worker_unsettled(runner->slots[i / GM_HANDS].hands[i % GM_HANDS].worker,
                            &runner->unsettled);
    const struct gm_bytes leases = gm_buf_view(&runner->unsettled);
    if (path != NULL && leases.size_bytes > 0 && gm_file_write(path, 0644, leases, &err) != GM_OK)
        gm_log(runner->config.log, GM_LOG_WARN, "%s", err.text);
    gm_mem_free(path);
}

/* ---- the whole ---- */

enum gm_status gm_runner_run(struct gm_runner *runner, struct gm_error *err)
{
    struct gm_notice notice;
    struct word word;
    runner->start_ns = runner->tick_ns = gm_clock_monotonic_ns();
    GM_TRY(all_step(runner, GM_WORKER_START, err));
    while (!all_ended(runner)) {
        switch (wait(runner, &word, &notice)) {
        case HEARD_WORD:
            GM_TRY(word_step(runner, word, err));
            break;
        case HEARD_NOTICE:
            GM_TRY(notice_step(runner, &notice, err));
            break;
        case HEARD_NOTHING:
            break;
        }
        if (runner->partition != 0 && gm_runner_partition_change(runner))
            GM_TRY(all_step(runner, GM_WORKER_MOVED, err));
        GM_TRY(time_tell(runner, err));
        unsettled_share(runner);
        gm_runner_groups_update(runner);
        gm_runner_look_note(runner);
    }
    unsettled_keep(runner);
    gm_runner_data_tidy(runner, true);
    if (runner->left_count == runner->config.slot_count)
        return gm_error_set(err, runner->left.status, "%s", runner->left.text);
    return GM_OK;
}

void gm_runner_drain(struct gm_runner *runner)
{
    (void)pthread_mutex_lock(&runner->lock);
    runner->drain_asked = true;
    (void)pthread_cond_signal(&runner->wake);
    (void)pthread_mutex_unlock(&runner->lock);
}

void gm_runner_tell(struct gm_runner *runner, uint32_t slot, enum gm_worker_event_kind word)
{
    (void)pthread_mutex_lock(&runner->lock);
    runner->slots[slot].wanted = word;
    (void)pthread_cond_signal(&runner->wake);
    (void)pthread_mutex_unlock(&runner->lock);
}

void gm_runner_pace(struct gm_runner *runner, uint32_t slot, uint32_t rests_percent)
{
    atomic_store(&runner->slots[slot].rests_percent, rests_percent);
}

void gm_runner_price_min(struct gm_runner *runner, uint32_t slot, uint64_t price_min)
{
    atomic_store(&runner->slots[slot].price_min, price_min);
}

void gm_runner_due(struct gm_runner *runner, uint64_t due_ms)
{
    atomic_store(&runner->due_ms, due_ms);
}

/* ---- life ---- */

static enum gm_status parts_make(struct gm_runner *runner, struct gm_error *err)
{
    const struct gm_runner_config *config = &runner->config;
    runner->notices = gm_mem_new(notices_max(runner), sizeof *runner->notices);
    runner->slots = gm_mem_new(config->slot_count, sizeof *runner->slots);
    struct gm_runner_slot *slots = gm_mem_new(config->slot_count, sizeof *slots);
    if (slots != NULL)
        memcpy(slots, config->slots, config->slot_count * sizeof *slots);
    runner->config.slots = slots;
    if (runner->notices == NULL || runner->slots == NULL || slots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "worker: not enough memory");
    GM_TRY(gm_data_sets_init(&runner->data, config->store, err));
    runner->data_ready = true;
    gm_runner_data_load(runner);
    gm_keep_begin(runner);
    unsettled_load(runner);
    gm_runner_bases_init(runner);
    gm_runner_groups_init(runner);
    if (config->store != NULL)
        gm_runner_health_check(runner, NULL); /* the first request says what the disk can hold */
    if (gm_lane_start(&runner->health.lane, gm_runner_health_check, runner) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "worker: not enough memory");
    for (uint32_t i = 0; i < config->slot_count; i++)
        GM_TRY(gm_slot_init(&runner->slots[i], runner, i, err));
    unsettled_share(runner);
    return GM_OK;
}

enum gm_status gm_runner_new(const struct gm_runner_config *config, struct gm_runner **out,
                             struct gm_error *err)
{
    assert(config->slot_count >= 1 && config->slot_first + config->slot_count <= GM_SLOTS_MAX);
    struct gm_runner *runner = gm_mem_new(1, sizeof *runner);
    if (runner == NULL || !gm_clock_locks_init(&runner->lock, &runner->wake)) {
        gm_mem_free(runner);
        return gm_error_set(err, GM_NO_MEMORY, "worker: not enough memory");
    }
    runner->config = *config;
    (void)pthread_mutex_init(&runner->bases.fetching, NULL);
    enum gm_status status = parts_make(runner, err);
    if (status != GM_OK) {
        gm_runner_free(runner);
        return status;
    }
    *out = runner;
    return GM_OK;
}

void gm_runner_free(struct gm_runner *runner)
{
    if (runner == NULL)
        return;
    uint32_t count = runner->slots != NULL ? runner->config.slot_count : 0;
    for (uint32_t i = 0; i < count * GM_HANDS; i++)
        gm_hand_stop(&runner->slots[i / GM_HANDS].hands[i % GM_HANDS]);
    gm_client_stop(runner->config.client); /* an idle worker waits at the broker for a lease */
    for (uint32_t i = 0; i < count; i++)   /* a lead may still use the devices of other slots */
        gm_lane_stop(&runner->slots[i].work_lane);
    for (uint32_t i = 0; i < count; i++)
        gm_slot_fini(&runner->slots[i]);
    gm_lane_stop(&runner->health.lane);
    (void)pthread_mutex_destroy(&runner->bases.fetching);
    for (size_t i = 0; i < runner->notice_count; i++) {
        if (runner->notices[i].has_reply)
            gm_reply_fini(&runner->notices[i].reply);
    }
    gm_keep_end(runner);
    if (runner->data_ready)
        gm_data_sets_fini(&runner->data);
    gm_buf_fini(&runner->unsettled);
    gm_buf_fini(&runner->awaited);
    gm_mem_free(runner->slots);
    gm_mem_free((void *)runner->config.slots);
    gm_mem_free(runner->notices);
    (void)pthread_cond_destroy(&runner->wake);
    (void)pthread_mutex_destroy(&runner->lock);
    gm_mem_free(runner);
}
