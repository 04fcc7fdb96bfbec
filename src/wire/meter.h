/* Counts the bytes of a client's connections, and paces its uploads and downloads. Threads: any. */
#ifndef GM_WIRE_METER_H
#define GM_WIRE_METER_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct gm_meter {
    uint64_t upload_bytes_per_s, download_bytes_per_s; /* 0: no limit; set before first use */
    _Atomic uint64_t sent_bytes, received_bytes;
    _Atomic uint64_t due_ns; /* when all that was sent would have left at that rate */
    _Atomic uint64_t download_due_ns;
};

/* Everything that is sent counts against the limit, also what did not wait for it. */
void gm_meter_sent(struct gm_meter *meter, uint64_t size_bytes, uint64_t now_ns);
void gm_meter_received(struct gm_meter *meter, uint64_t size_bytes);
/* Waits until a download that has just come would have come at the limit, or until *stop, which may
   be NULL. */
void gm_meter_download_await(struct gm_meter *meter, uint64_t size_bytes, const atomic_bool *stop);
/* How long a paced connection waits before its next write; 0: not at all. */
uint64_t gm_meter_wait_ms(const struct gm_meter *meter, uint64_t now_ns);
/* The most that it writes at once: so little that no queue builds up in a home router. */
size_t gm_meter_burst_bytes(const struct gm_meter *meter);

#endif
