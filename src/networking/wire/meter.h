/* Counts the bytes of a client's connections, and limits the rate of its uploads and downloads. All
   functions are thread-safe. */
#ifndef GM_WIRE_METER_H
#define GM_WIRE_METER_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct gm_meter {
    /* The rate limits, or 0 for none. Set them before the first use. */
    uint64_t upload_bytes_per_s, download_bytes_per_s;
    _Atomic uint64_t sent_bytes, received_bytes;
    /* The time at which all bytes sent so far would have left at the upload limit. */
    _Atomic uint64_t due_ns;
    _Atomic uint64_t download_due_ns;
};

/* Records sent bytes. They all count against the upload limit, even on connections that are not
   throttled. */
void gm_meter_sent(struct gm_meter *meter, uint64_t size_bytes, uint64_t now_ns);
void gm_meter_received(struct gm_meter *meter, uint64_t size_bytes);
/* Throttles downloads: sleeps until the bytes just received would have arrived at the rate limit,
   or until *stop is set. `stop` may be NULL. */
void gm_meter_download_await(struct gm_meter *meter, uint64_t size_bytes, const atomic_bool *stop);
/* Returns how long a throttled connection must wait before its next write, which may be 0. */
uint64_t gm_meter_wait_ms(const struct gm_meter *meter, uint64_t now_ns);
/* Returns the most that a throttled connection may write at once. The amount is small, so that no
   queue builds up in a home router. */
size_t gm_meter_burst_bytes(const struct gm_meter *meter);

#endif
