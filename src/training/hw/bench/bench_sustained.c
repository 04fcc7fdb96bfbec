/* One product again and again, for as long as a device needs to get warm, while a thread of its own
   reads clock, temperature, power and why it is held back. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/os/clock.h"
#include "training/hw/bench/bench_impl.h"

enum { READ_MS = 200 };

/* Of the thread that reads; `stopping` is guarded by the mutex. */
struct reader {
    struct gm_sensors *sensors;
    struct gm_report_sustained *out;
    uint64_t start_ns, interval_ms;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool stopping;
};

static void reading_take(struct reader *reader)
{
    struct gm_report_sustained *out = reader->out;
    uint64_t now_ns = gm_clock_monotonic_ns();
    if (out->reading_count == GM_REPORT_READINGS_MAX)
        return;
    struct gm_sensors_reading *reading = &out->readings[out->reading_count++];
    gm_sensors_read(reader->sensors, now_ns, reading);
    reading->at_ms = (uint32_t)((now_ns - reader->start_ns) / 1000000);
}

static void *reader_main(void *arg)
{
    struct reader *reader = arg;
    (void)pthread_mutex_lock(&reader->mutex);
    while (!reader->stopping) {
        struct timespec next;
        reading_take(reader);
        gm_clock_deadline(&next, reader->interval_ms);
        int code = 0;
        while (!reader->stopping && code != ETIMEDOUT)
            code = pthread_cond_timedwait(&reader->changed, &reader->mutex, &next);
    }
    (void)pthread_mutex_unlock(&reader->mutex);
    return NULL;
}

static void reader_init(struct reader *reader)
{
    (void)gm_clock_locks_init(&reader->mutex, &reader->changed); /* cannot fail on Linux */
}

static void reader_stop(struct reader *reader, pthread_t thread)
{
    (void)pthread_mutex_lock(&reader->mutex);
    reader->stopping = true;
    (void)pthread_cond_signal(&reader->changed);
    (void)pthread_mutex_unlock(&reader->mutex);
    (void)pthread_join(thread, NULL);
}

/* Runs of about 50 ms, longer ones when there would be too many. */
static enum gm_status runs(struct gm_bench_subject *subject, struct gm_report_sustained *out,
                           struct gm_error *err)
{
    uint64_t sustain_ms = subject->state->options->sustain_ms;
    double once, wanted = (double)sustain_ms * 1e-3 / (GM_REPORT_RUNS_MAX / 2);
    GM_TRY(gm_bench_subject_run(subject, 1, &once, err));
    GM_TRY(gm_bench_subject_run(subject, 1, &once, err));
    wanted = wanted < 0.05 ? 0.05 : wanted;
    uint32_t iterations = once < wanted ? (uint32_t)(wanted / once) + 1 : 1;
    double start = gm_bench_now_s();
    out->flops *= iterations;
    while (out->run_count < GM_REPORT_RUNS_MAX &&
           (out->run_count == 0 || gm_bench_now_s() - start < (double)sustain_ms * 1e-3)) {
        double seconds;
        GM_TRY(gm_bench_next(subject->state->calls, "sustained run", err));
        GM_TRY(gm_bench_subject_run(subject, iterations, &seconds, err));
        out->runs_ns[out->run_count++] = gm_bench_ns(seconds);
    }
    return GM_OK;
}

static enum gm_status watched_runs(struct gm_bench_subject *subject, struct gm_sensors *sensors,
                                   struct gm_report_sustained *out, struct gm_error *err)
{
    pthread_t thread;
    struct reader reader = {.sensors = sensors, .out = out, .start_ns = gm_clock_monotonic_ns()};
    uint64_t fewest_ms = subject->state->options->sustain_ms / (GM_REPORT_READINGS_MAX / 2);
    reader.interval_ms = fewest_ms > READ_MS ? fewest_ms : READ_MS;
    (void)snprintf(out->source, sizeof out->source, "%s", gm_sensors_source(sensors));
    if (out->source[0] == '\0')
        return runs(subject, out, err);
    reader_init(&reader);
    enum gm_status status =
        pthread_create(&thread, NULL, reader_main, &reader) == 0
            ? GM_OK
            : gm_error_set(err, GM_NO_MEMORY, "no thread to read the sensors with");
    if (status == GM_OK) {
        status = runs(subject, out, err);
        reader_stop(&reader, thread);
    }
    (void)pthread_cond_destroy(&reader.changed);
    (void)pthread_mutex_destroy(&reader.mutex);
    return status;
}

/* The largest square of these that takes a third of a second at most and has room. */
static uint64_t size_choose(const struct gm_bench_state *state, enum gm_profile profile)
{
    static const uint64_t sizes[] = {8192, 4096, 2048, 1024, 512};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        double cube = 2.0 * (double)sizes[i] * (double)sizes[i] * (double)sizes[i];
        if (cube < state->flops_per_s[profile] * 0.33 &&
            sizes[i] * sizes[i] * 3 * sizeof(float) < state->info.memory_bytes / 2)
            return sizes[i];
    }
    return 256;
}

enum gm_status gm_bench_sustained(struct gm_bench_state *state, struct gm_error *err)
{
    struct gm_report_sustained *out = &state->out->sustained;
    struct gm_sensors *sensors = NULL;
    struct gm_program *program = NULL;
    struct gm_bench_subject subject;
    bool exact = state->device->profiles[GM_PROFILE_EXACT];
    memset(out, 0, sizeof *out);
    out->profile = exact ? GM_PROFILE_EXACT : GM_PROFILE_FAST;
    if (!state->device->profiles[out->profile])
        return GM_OK;
    uint64_t size = size_choose(state, out->profile);
    out->flops = 2 * size * size * size;
    (void)snprintf(out->name, sizeof out->name, "%" PRIu64 " x %" PRIu64 " x %" PRIu64, size, size,
                   size);
    GM_TRY(gm_sensors_open(&state->info, state->options->sys, &sensors, err));
    enum gm_status status = gm_bench_product(size, size, size, &program, err);
    if (status == GM_OK)
        status = gm_bench_subject_init(&subject, state, program, out->profile, GM_TRACE_NONE, err);
    if (status == GM_OK) {
        status = watched_runs(&subject, sensors, out, err);
        gm_bench_subject_fini(&subject);
    }
    gm_sensors_close(sensors);
    return status;
}
