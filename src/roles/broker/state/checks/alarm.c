#include "roles/broker/state/checks/alarm.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/tile.h"
#include "kernels/dialect.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

const char *const gm_alarm_names[GM_ALARM_KINDS] = {
    [GM_ALARM_LOSS] = "loss",        [GM_ALARM_SHARD] = "shard", [GM_ALARM_STALL] = "stall",
    [GM_ALARM_RATE] = "rate",        [GM_ALARM_LINE] = "line",   [GM_ALARM_CLOCK] = "clock",
    [GM_ALARM_CAPACITY] = "capacity"};

/* The thresholds of the detectors. Losses and durations are judged relative to their usual size,
   heartbeat gaps in heartbeat intervals, and clocks in seconds. bench/detect measures their rates
   of detection and of false alarms. */
static const struct gm_drift_rule loss_rule = {.warm = 8, .in_row = 2, .apart = 8, .side = 1};
static const struct gm_drift_rule shard_rule = {
    .warm = 16, .in_row = 1, .apart = 3, .side = 1, .others = true};
static const struct gm_drift_rule rate_rule = {.warm = 8, .in_row = 4, .apart = 5, .side = 1};
static const struct gm_drift_rule line_rule = {
    .warm = 8, .in_row = 3, .apart = 5, .least = 0.25, .side = 1};
static const struct gm_drift_rule clock_rule = {
    .warm = 2, .in_row = 1, .apart = 5, .least = 2, .side = 0};

enum {
    STALL_MS_MIN = 600000,
    STALL_STEPS = 20,
    CLOCK_MS = 5000,
    SAMPLE_FLOATS = 1024,
    ODD_GRADIENTS = 3,
    AGAIN_MS = 3600000 /* The same alarm is not repeated within this time. */
};

struct subject {
    const struct gm_key_public *key; /* The key, the job or both may be NULL. */
    const struct gm_broker_job *job;
};

static bool was_raised_recently(const struct gm_broker *broker, enum gm_alarm_kind kind,
                                struct subject subject)
{
    static const struct gm_key_public no_key;
    static const struct gm_broker_id no_job;
    const struct gm_broker_alarms *all = &broker->alarms;
    const struct gm_key_public *key = subject.key != NULL ? subject.key : &no_key;
    const struct gm_broker_id *job = subject.job != NULL ? &subject.job->id : &no_job;
    for (uint64_t i = 0; i < GM_BROKER_ALARMS && i < all->total; i++) {
        const struct gm_broker_alarm *alarm = &all->newest[i];
        if (alarm->kind == kind && gm_key_public_equal(&alarm->key, key) &&
            memcmp(alarm->job.bytes, job->bytes, GM_ID_BYTES) == 0 &&
            broker->event->now.mono_ms - alarm->mono_ms < AGAIN_MS)
            return true;
    }
    return false;
}

static enum gm_status alarm_raise(struct gm_broker *broker, enum gm_alarm_kind kind,
                                  struct subject subject, const char *format, ...) GM_PRINTF(4, 5);
static enum gm_status alarm_raise(struct gm_broker *broker, enum gm_alarm_kind kind,
                                  struct subject subject, const char *format, ...)
{
    struct gm_broker_alarms *all = &broker->alarms;
    char hex[GM_KEY_HEX_SIZE] = "";
    va_list arguments;
    all->count[kind]++;
    if (was_raised_recently(broker, kind, subject))
        return GM_OK;
    struct gm_broker_alarm *alarm = &all->newest[all->total++ % GM_BROKER_ALARMS];
    *alarm = (struct gm_broker_alarm){
        .kind = kind, .unix_ms = broker->event->now.unix_ms, .mono_ms = broker->event->now.mono_ms};
    va_start(arguments, format);
    (void)vsnprintf(alarm->text, sizeof alarm->text, format, arguments);
    va_end(arguments);
    if (subject.key != NULL) {
        alarm->key = *subject.key;
        (void)gm_key_public_hex(hex, subject.key);
    }
    if (subject.job != NULL)
        alarm->job = subject.job->id;
    return gm_broker_out_line(broker->out, GM_LOG_WARN, "anomaly (%s): %s%s%s%s%s",
                              gm_alarm_names[kind], subject.key != NULL ? "key " : "", hex,
                              subject.job == NULL   ? ""
                              : subject.key == NULL ? "job "
                                                    : ", job ",
                              subject.job != NULL ? subject.job->recipe.name : "", alarm->text);
}

/* Returns the rule with a minimum deviation that is `share` of the usual value, for metrics such as
   a loss that have no natural unit. */
static struct gm_drift_rule rule_with_relative_floor(struct gm_drift_rule rule,
                                                     const struct gm_drift *drift, double share)
{
    rule.least = fabs(drift->middle) * share + 1e-9;
    return rule;
}

enum gm_status gm_alarm_loss(struct gm_broker *broker, struct gm_broker_job *job)
{
    const double loss = gm_bits_f32(job->losses.last);
    const struct gm_drift_rule rule =
        rule_with_relative_floor(loss_rule, &job->watch.usual_loss, 0.02);
    double usual;
    if (!gm_drift_sample_add(&job->watch.usual_loss, &rule, loss, &usual))
        return GM_OK;
    return alarm_raise(broker, GM_ALARM_LOSS, (struct subject){.job = job},
                       ": the loss is %.4g at %s %u, and was about %.4g", loss,
                       gm_broker_unit(job)->word, job->step, usual);
}

/* Returns the output index of the program's largest gradient tensor, and its blob's size. */
static uint32_t largest_gradient_find(const struct gm_program *program, uint64_t *out_bytes)
{
    uint32_t largest = GM_OUTPUT_GRADIENTS;
    *out_bytes = 0;
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < program->output_count; i++) {
        const struct gm_tensor_desc *desc = &program->values[program->outputs[i].value];
        struct gm_tile_layout layout;
        if (gm_tile_layout_init(&layout, (uint32_t)gm_dtype_size_bytes(desc->dtype), desc->rank,
                                desc->dims, NULL) != GM_OK ||
            layout.blob_bytes <= *out_bytes)
            continue;
        largest = i;
        *out_bytes = layout.blob_bytes;
    }
    return largest;
}

/* Computes the mean square of a sample from the middle of the task's largest gradient tensor.
   Returns false if it cannot be read. */
static bool gradient_mean_square_read(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_task *task, double *out)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    float sample[SAMPLE_FLOATS];
    uint64_t blob_bytes;
    const uint32_t at = largest_gradient_find(job->programs.gradient, &blob_bytes);
    const size_t bytes = blob_bytes < sizeof sample ? (size_t)blob_bytes : sizeof sample;
    double sum = 0;
    if (bytes == 0 || blobs->read(blobs->ctx, &task->roots[at], (blob_bytes - bytes) / 8 * 4,
                                  sample, bytes) != GM_OK)
        return false;
    const size_t count = bytes / sizeof *sample;
    for (size_t i = 0; i < count; i++)
        sum += (double)sample[i] * (double)sample[i];
    *out = sum / (double)count;
    return true;
}

/* Only several outliers in a row raise an alarm, since a single one may be chance or an unusual
   training sample. */
enum gm_status gm_alarm_shard(struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_task *task)
{
    const struct gm_drift_rule rule =
        rule_with_relative_floor(shard_rule, &job->watch.usual_shard, 0.5);
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &task->key);
    double strength, usual;
    if (peer == NULL || job->recipe.keys != NULL || !gm_broker_may_use_shards(job) ||
        !gradient_mean_square_read(broker, job, task, &strength))
        return GM_OK;
    const bool still = strength == 0 && job->watch.usual_shard.seen >= shard_rule.warm;
    const bool strong = gm_drift_sample_add(&job->watch.usual_shard, &rule, strength, &usual);
    peer->odd_gradients = still || strong ? peer->odd_gradients + 1 : 0;
    if (peer->odd_gradients < ODD_GRADIENTS)
        return GM_OK;
    return alarm_raise(
        broker, GM_ALARM_SHARD, (struct subject){&task->key, job},
        ": %u gradients in a row are outliers: shard %u of step %u has a mean square of "
        "%.3g, the others %.3g",
        peer->odd_gradients, task->id.index, task->id.step, strength, usual);
}

/* Detects a jump of the broker's own clock, and then resets the workers' clock baselines, since all
   of their clocks would seem to have jumped. */
static enum gm_status own_clock_check(struct gm_broker *broker)
{
    struct gm_broker_alarms *all = &broker->alarms;
    const struct gm_broker_time now = broker->event->now;
    const int64_t apart_ms = (int64_t)now.unix_ms - (int64_t)(now.mono_ms + now.suspended_ms);
    const int64_t jump_ms = all->looked ? apart_ms - all->apart_ms : 0;
    all->apart_ms = apart_ms;
    all->looked = true;
    if (jump_ms <= CLOCK_MS && jump_ms >= -CLOCK_MS)
        return GM_OK;
    for (size_t i = 0; i < broker->peer_count; i++) {
        for (uint32_t j = 0; j < GM_SLOTS_MAX; j++)
            broker->peers[i]->slots[j].habits.clock = (struct gm_drift){.seen = 0};
    }
    return alarm_raise(broker, GM_ALARM_CLOCK, (struct subject){.key = NULL},
                       "the broker's own clock jumped by %+lld s", (long long)jump_ms / 1000);
}

static enum gm_status slowdown_check(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                     struct gm_broker_habits *habits, uint64_t flops)
{
    const int64_t took_ms = (int64_t)broker->event->now.mono_ms - lease->granted_mono_ms;
    double usual;
    /* Tasks under a second are skipped, since their time is mostly network latency. */
    if (took_ms < 1000 || lease->role != GM_BROKER_RESULT || lease->task.kind != GM_TASK_GRADIENT)
        return GM_OK;
    const double needed = (double)took_ms / ((double)flops + 1);
    const struct gm_drift_rule rule = rule_with_relative_floor(rate_rule, &habits->rate, 0.2);
    if (!gm_drift_sample_add(&habits->rate, &rule, needed, &usual))
        return GM_OK;
    return alarm_raise(broker, GM_ALARM_RATE, (struct subject){.key = &lease->key},
                       ", slot %u: it is %.1f times slower than before", lease->slot,
                       needed / usual);
}

enum gm_status gm_alarm_work(struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t flops, uint64_t issued_s)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    double usual;
    GM_TRY(own_clock_check(broker));
    if (peer == NULL || gm_broker_was_absent(broker, lease->granted_mono_ms))
        return GM_OK;
    struct gm_broker_habits *habits = &peer->slots[lease->slot].habits;
    const double ahead_s = (double)issued_s - (double)broker->event->now.unix_ms / 1000;
    if (gm_drift_sample_add(&habits->clock, &clock_rule, ahead_s, &usual))
        GM_TRY(alarm_raise(broker, GM_ALARM_CLOCK, (struct subject){.key = &lease->key},
                           ", slot %u: its clock jumped by %+.0f s", lease->slot, ahead_s - usual));
    return slowdown_check(broker, lease, habits, flops);
}

enum gm_status gm_alarm_heartbeat_check(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease, uint64_t after_ms)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    const double beats = (double)after_ms / (double)broker->config.heartbeat_ms;
    double usual;
    if (peer == NULL ||
        !gm_drift_sample_add(&peer->slots[lease->slot].habits.line, &line_rule, beats, &usual))
        return GM_OK;
    return alarm_raise(
        broker, GM_ALARM_LINE, (struct subject){.key = &lease->key},
        ", slot %u: its heartbeats take %.1f s instead of %.1f s: the link is poor or the "
        "machine is busy",
        lease->slot, beats * (double)broker->config.heartbeat_ms / 1000,
        usual * (double)broker->config.heartbeat_ms / 1000);
}

enum gm_status gm_alarm_capacity(struct gm_broker *broker, const struct gm_key_public *key,
                                 uint64_t before, uint64_t now)
{
    if (before == 0 || now >= before / 10 * 7)
        return GM_OK;
    return alarm_raise(broker, GM_ALARM_CAPACITY, (struct subject){.key = key},
                       ": a device proved %.3g FLOP/s, down from %.3g", (double)now,
                       (double)before);
}

/* Returns the job's average step time, which under DiLoCo is that of an inner step, or 0 before any
   step has ended. */
static uint64_t step_ms(const struct gm_broker_job *job)
{
    const uint64_t tokens = (uint64_t)job->recipe.samples_per_step * job->recipe.tokens_per_sample;
    const uint64_t ms =
        job->timing.tokens_per_s == 0 ? 0 : tokens * 1000 / job->timing.tokens_per_s;
    return ms / gm_u64_max(job->recipe.diloco.inner_steps, 1);
}

/* Returns whether a worker has yet to finish its segment's first step, which holds off the stall
   alarm: downloading the base model may take an hour, and has its own deadline. Once one worker has
   missed that deadline, the next gets no such grace. */
static bool segment_is_starting(const struct gm_broker_job *job)
{
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    bool begins = tip != NULL && gm_broker_segment_done(tip) == 0;
    for (size_t i = 0; !gm_broker_unit(job)->chained && i < job->segments.count; i++)
        begins |= job->segments.at[i]->plan.purpose == GM_SEGMENT_TRAIN &&
                  gm_broker_segment_done(job->segments.at[i]) == 0;
    return begins && job->segments.stalls == 0;
}

/* Raises an alarm if the job has stalled, at most once per training step. */
static enum gm_status stall_check(struct gm_broker *broker, struct gm_broker_job *job,
                                  gm_alarm_describe *describe)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    const uint64_t progress_ms = job->segments.progress_mono_ms;
    const uint64_t moved_ms = progress_ms > job->step_mono_ms ? progress_ms : job->step_mono_ms;
    const uint64_t since_ms = now_ms > moved_ms ? now_ms - moved_ms : 0;
    char text[GM_WIRE_TEXT_MAX];
    if (gm_broker_job_over(job) || !job->loaded || job->watch.stalled_step == job->step + 1 ||
        since_ms < STALL_MS_MIN || since_ms < STALL_STEPS * step_ms(job) ||
        segment_is_starting(job))
        return GM_OK;
    job->watch.stalled_step = job->step + 1;
    describe(broker, job, now_ms, text);
    return alarm_raise(broker, GM_ALARM_STALL, (struct subject){.job = job},
                       ": no step for %llu minutes: %.140s", (unsigned long long)since_ms / 60000,
                       text);
}

enum gm_status gm_alarm_tick(struct gm_broker *broker, gm_alarm_describe *describe)
{
    GM_TRY(own_clock_check(broker));
    for (size_t i = 0; i < broker->index.active_count; i++)
        GM_TRY(stall_check(broker, broker->index.active[i], describe));
    return GM_OK;
}
