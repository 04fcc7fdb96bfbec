/* The end of a session is treated like a sleep: the worker hands in the steps that it has finished
   and gives its lease back, while Windows waits. */
#include <stdatomic.h>
#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/power.h"
#include "roles/limits/server/awake.h"

enum {
    SLEEP_WAIT_MS = 2000, /* Windows delays a sleep for at most this long. */
    /* After about a minute, Windows would give up the shutdown and leave the machine running. */
    SESSION_END_WAIT_MS = 30000,
    /* The keeper asks for a delay only at its next poll, so a lease that has just begun needs this
       long to be noticed. */
    NEW_LEASE_WAIT_MS = 500,
    LOOK_MS = 20,
};

struct gm_awake {
    bool may_block;
    const struct gm_log *log;
    struct gm_power *power;
    pthread_mutex_t lock; /* The lock serializes the calls of gm_power_inhibit. */
    atomic_bool delay, sleeps, refused;
};

static void power_event_handle(void *ctx, enum gm_power_event event)
{
    struct gm_awake *awake = ctx;
    const bool ends = event == GM_POWER_SESSION_ENDS;
    const uint64_t wait_ms = ends ? SESSION_END_WAIT_MS : SLEEP_WAIT_MS;
    const uint64_t start_ns = gm_clock_monotonic_ns();
    if (ends)
        gm_log(awake->log, GM_LOG_INFO, "Windows shuts down, or its user logs off");
    atomic_store(&awake->sleeps, event != GM_POWER_WAKES);
    if (event == GM_POWER_WAKES)
        return;
    gm_clock_wait_ms(NEW_LEASE_WAIT_MS);
    while (atomic_load(&awake->delay) && gm_clock_monotonic_ns() - start_ns < wait_ms * 1000000)
        gm_clock_wait_ms(LOOK_MS);
}

struct gm_awake *gm_awake_open(bool may_block, const struct gm_log *log)
{
    struct gm_awake *awake = gm_mem_new(1, sizeof *awake);
    if (awake == NULL || pthread_mutex_init(&awake->lock, NULL) != 0) {
        gm_mem_free(awake);
        return NULL;
    }
    awake->may_block = may_block;
    awake->log = log;
    awake->power = gm_power_open(GM_AWAKE_WHO " is computing, or waiting for a task",
                                 power_event_handle, awake);
    atomic_store(&awake->refused, may_block && awake->power == NULL);
    return awake;
}

void gm_awake_close(struct gm_awake *awake)
{
    if (awake == NULL)
        return;
    atomic_store(&awake->delay, false);
    gm_power_close(awake->power);
    (void)pthread_mutex_destroy(&awake->lock);
    gm_mem_free(awake);
}

void gm_awake_inhibitors_set(struct gm_awake *awake, bool block, bool delay)
{
    atomic_store(&awake->delay, delay);
    if (awake->power == NULL)
        return;
    (void)pthread_mutex_lock(&awake->lock);
    const bool blocks = block && awake->may_block;
    const bool granted = gm_power_inhibit(awake->power, delay, blocks);
    if (blocks)
        atomic_store(&awake->refused, !granted);
    (void)pthread_mutex_unlock(&awake->lock);
}

bool gm_awake_sleep_is_announced(struct gm_awake *awake)
{
    return atomic_load(&awake->sleeps);
}

void gm_awake_failure_text(struct gm_awake *awake, char out[static GM_AWAKE_GAP_SIZE])
{
    (void)snprintf(out, GM_AWAKE_GAP_SIZE, "%s",
                   atomic_load(&awake->refused)
                       ? "the machine may fall asleep during a task, because Windows has refused "
                         "this worker's power request"
                       : "");
}
