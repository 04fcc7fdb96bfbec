/* The clock for the broker's decisions, which stands still while the process is suspended
   (broker/clock.h). A suspension stops the whole process, so all brokers in it share one clock. */
#include "foundations/base/os/clock.h"
#include "roles/broker/clock.h"
#include "roles/broker/server/state.h"

static struct {
    pthread_mutex_t lock;
    struct gm_broker_clock clock;
    /* This counts the threads that read the clock regularly. Without one, a gap between readings
       does not show a suspension. */
    int watcher_count;
} process = {.lock = PTHREAD_MUTEX_INITIALIZER};

struct gm_broker_time gm_broker_time_now(void)
{
    (void)pthread_mutex_lock(&process.lock);
    const uint64_t system_ms = gm_broker_now_ms();
    if (process.watcher_count > 0)
        gm_broker_clock_read(&process.clock, system_ms);
    const struct gm_broker_time now = {.mono_ms = system_ms - process.clock.suspended_ms,
                                       .unix_ms = gm_clock_unix_s() * 1000,
                                       .suspended_ms = process.clock.suspended_ms};
    (void)pthread_mutex_unlock(&process.lock);
    return now;
}

static void watcher_count_adjust(int count)
{
    (void)pthread_mutex_lock(&process.lock);
    process.watcher_count += count;
    if (process.watcher_count == 0)
        process.clock.read_ms = 0;
    (void)pthread_mutex_unlock(&process.lock);
}

void *gm_broker_clock_thread(void *context)
{
    struct gm_broker_runner *runner = context;
    watcher_count_adjust(1);
    while (!atomic_load(&runner->stopped)) {
        (void)gm_broker_time_now();
        (void)gm_broker_queue_take(&runner->rescans, 1, GM_BROKER_CLOCK_WATCH_MS);
    }
    watcher_count_adjust(-1);
    return NULL;
}
