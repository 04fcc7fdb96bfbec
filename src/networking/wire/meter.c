#include "networking/wire/meter.h"

#include "foundations/base/os/clock.h"

enum {
    NS_PER_MS = 1000000,
    NAP_MS = 10,
    BURSTS_PER_S = 100,
    BURST_BYTES_MIN = 1400,    /* about one packet */
    SLACK_NS = 20 * NS_PER_MS, /* A writer that wakes up this late still gets the full rate. */
};

/* Advances *due by the time that size_bytes take at the rate limit, and returns its new value. */
static uint64_t due_time_advance(_Atomic uint64_t *due, uint64_t size_bytes, uint64_t bytes_per_s,
                                 uint64_t now_ns)
{
    const uint64_t cost_ns = size_bytes * 1000 * NS_PER_MS / bytes_per_s;
    uint64_t due_ns = atomic_load(due), next_ns;
    do {
        next_ns = (due_ns + SLACK_NS < now_ns ? now_ns - SLACK_NS : due_ns) + cost_ns;
    } while (!atomic_compare_exchange_weak(due, &due_ns, next_ns));
    return next_ns;
}

void gm_meter_sent(struct gm_meter *meter, uint64_t size_bytes, uint64_t now_ns)
{
    (void)atomic_fetch_add(&meter->sent_bytes, size_bytes);
    if (meter->upload_bytes_per_s != 0)
        (void)due_time_advance(&meter->due_ns, size_bytes, meter->upload_bytes_per_s, now_ns);
}

void gm_meter_download_await(struct gm_meter *meter, uint64_t size_bytes, const atomic_bool *stop)
{
    if (meter->download_bytes_per_s == 0)
        return;
    const uint64_t due_ns = due_time_advance(&meter->download_due_ns, size_bytes,
                                             meter->download_bytes_per_s, gm_clock_monotonic_ns());
    while (gm_clock_monotonic_ns() < due_ns && (stop == NULL || !atomic_load(stop)))
        gm_clock_wait_ms(NAP_MS);
}

void gm_meter_received(struct gm_meter *meter, uint64_t size_bytes)
{
    (void)atomic_fetch_add(&meter->received_bytes, size_bytes);
}

uint64_t gm_meter_wait_ms(const struct gm_meter *meter, uint64_t now_ns)
{
    const uint64_t due_ns = atomic_load(&meter->due_ns);
    return due_ns > now_ns ? (due_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS : 0;
}

size_t gm_meter_burst_bytes(const struct gm_meter *meter)
{
    const uint64_t burst_bytes = meter->upload_bytes_per_s / BURSTS_PER_S;
    return burst_bytes < BURST_BYTES_MIN ? BURST_BYTES_MIN : (size_t)burst_bytes;
}
