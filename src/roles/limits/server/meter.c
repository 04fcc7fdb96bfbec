#include "roles/limits/server/meter.h"

#include <pthread.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/limits/server/numbers_file.h"

enum {
    LOOK_MS = 1000,
    RATE_LOOKS = 5,
    SAVE_MS = 60000,
    /* Under a monthly cap, the counts are saved as soon as this many bytes are unsaved. */
    SAVE_BYTES = 1000000,
};

struct sample {
    uint64_t at_ms, up_bytes, down_bytes;
};

struct gm_meter {
    struct gm_meter_config config;
    char *path;
    pthread_t thread;
    /* Only the meter's thread uses these and the next two members. */
    uint64_t saved_ms, saved_bytes;
    bool failing;
    struct sample looks[RATE_LOOKS]; /* These are the latest samples, oldest first. */
    pthread_mutex_t lock;            /* guards what follows */
    pthread_cond_t wake;
    bool closing;
    struct sample counted;
    struct gm_meter_reading reading;
};

/* Adds the traffic since the last call to the month's totals. The caller holds the lock. */
static void month_totals_update(struct gm_meter *meter)
{
    const struct sample before = meter->counted;
    struct sample *now = &meter->counted;
    now->at_ms = gm_clock_monotonic_ns() / 1000000;
    meter->config.read(meter->config.ctx, &now->up_bytes, &now->down_bytes);
    gm_traffic_count(
        &meter->reading.month, meter->config.caps.reset_day, gm_clock_unix_s(),
        gm_traffic_billed_bytes(now->up_bytes) - gm_traffic_billed_bytes(before.up_bytes),
        gm_traffic_billed_bytes(now->down_bytes) - gm_traffic_billed_bytes(before.down_bytes));
}

/* Updates the transfer rates from the latest samples. The caller holds the lock. */
static void transfer_rates_update(struct gm_meter *meter)
{
    const struct sample now = meter->counted, then = meter->looks[0];
    const uint64_t passed_ms = now.at_ms > then.at_ms ? now.at_ms - then.at_ms : 1;
    meter->reading.up_bytes_per_s = (now.up_bytes - then.up_bytes) * 1000 / passed_ms;
    meter->reading.down_bytes_per_s = (now.down_bytes - then.down_bytes) * 1000 / passed_ms;
    for (size_t i = 0; i < RATE_LOOKS; i++)
        meter->looks[i] = i + 1 < RATE_LOOKS ? meter->looks[i + 1] : now;
}

static enum gm_status monthly_traffic_save(struct gm_meter *meter, struct gm_traffic_month month,
                                           struct gm_error *err)
{
    const uint64_t numbers[] = {month.counted_s, month.up_bytes, month.down_bytes};
    GM_TRY(gm_numbers_file_write(meter->path, numbers, 3, err));
    meter->saved_ms = gm_clock_monotonic_ns() / 1000000;
    meter->saved_bytes = month.up_bytes + month.down_bytes;
    return GM_OK;
}

static void save_if_due(struct gm_meter *meter, struct gm_traffic_month month, bool closing)
{
    struct gm_error err;
    const uint64_t new_bytes = month.up_bytes + month.down_bytes - meter->saved_bytes;
    const bool due = closing || gm_clock_monotonic_ns() / 1000000 - meter->saved_ms >= SAVE_MS ||
                     (meter->config.caps.month_bytes != 0 && new_bytes >= SAVE_BYTES);
    if (new_bytes == 0 || !due)
        return;
    const bool failed = monthly_traffic_save(meter, month, &err) != GM_OK;
    if (failed && !meter->failing)
        gm_log(meter->config.log, GM_LOG_WARN, "this month's traffic cannot be saved: %s",
               err.text);
    meter->failing = failed;
}

static void *meter_main(void *arg)
{
    struct gm_meter *meter = arg;
    for (bool closing = false; !closing;) {
        struct timespec until;
        gm_clock_deadline(&until, LOOK_MS);
        (void)pthread_mutex_lock(&meter->lock);
        if (!meter->closing)
            (void)pthread_cond_timedwait(&meter->wake, &meter->lock, &until);
        closing = meter->closing;
        month_totals_update(meter);
        transfer_rates_update(meter);
        const struct gm_traffic_month month = meter->reading.month;
        (void)pthread_mutex_unlock(&meter->lock);
        save_if_due(meter, month, closing);
    }
    return NULL;
}

static enum gm_status month_load(struct gm_meter *meter, struct gm_error *err)
{
    uint64_t numbers[3];
    const enum gm_status status = gm_numbers_file_read(meter->path, numbers, 3, err);
    if (status == GM_OK)
        meter->reading.month = (struct gm_traffic_month){numbers[0], numbers[1], numbers[2]};
    month_totals_update(meter);
    for (size_t i = 0; i < RATE_LOOKS; i++)
        meter->looks[i] = meter->counted;
    const bool lost = status != GM_OK && status != GM_NOT_FOUND;
    if (meter->config.caps.month_bytes == 0) {
        if (lost)
            gm_log(meter->config.log, GM_LOG_WARN,
                   "this month's traffic is counted from 0 again: %s", err->text);
        return GM_OK;
    }
    if (lost)
        return gm_error_at(err, status,
                           "this month's traffic is unknown (to count from 0, delete the file)");
    return monthly_traffic_save(meter, meter->reading.month, err);
}

static void meter_free(struct gm_meter *meter)
{
    (void)pthread_cond_destroy(&meter->wake);
    (void)pthread_mutex_destroy(&meter->lock);
    gm_mem_free(meter->path);
    gm_mem_free(meter);
}

enum gm_status gm_meter_start(const struct gm_meter_config *config, struct gm_meter **out,
                              struct gm_error *err)
{
    struct gm_meter *meter = gm_mem_new(1, sizeof *meter);
    if (meter == NULL || !gm_clock_locks_init(&meter->lock, &meter->wake)) {
        gm_mem_free(meter);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    meter->config = *config;
    meter->path = gm_path_join(config->folder, "traffic");
    enum gm_status status = meter->path != NULL
                                ? month_load(meter, err)
                                : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK && pthread_create(&meter->thread, NULL, meter_main, meter) != 0)
        status = gm_error_set(err, GM_NO_MEMORY, "no thread for counting traffic");
    if (status == GM_OK)
        *out = meter;
    else
        meter_free(meter);
    return status;
}

struct gm_meter_reading gm_meter_read(struct gm_meter *meter)
{
    (void)pthread_mutex_lock(&meter->lock);
    month_totals_update(meter);
    const struct gm_meter_reading reading = meter->reading;
    (void)pthread_mutex_unlock(&meter->lock);
    return reading;
}

void gm_meter_stop(struct gm_meter *meter)
{
    if (meter == NULL)
        return;
    (void)pthread_mutex_lock(&meter->lock);
    meter->closing = true;
    (void)pthread_cond_signal(&meter->wake);
    (void)pthread_mutex_unlock(&meter->lock);
    (void)pthread_join(meter->thread, NULL);
    meter_free(meter);
}
