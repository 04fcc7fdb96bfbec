/* The retry policy (docs/reference/network.md#passing-troubles), in pure functions. They say
   whether to try again, and when. The wait doubles with each failure in a row, up to a limit that
   depends on what has failed. Requests to a bucket have their own policy, gm_bucket_retry_wait. */
#ifndef GM_BASE_RETRY_H
#define GM_BASE_RETRY_H

#include <stdint.h>

#include "foundations/base/status.h"

enum gm_retry_kind {
    GM_RETRY_CONNECT, /* a connection to a broker */
    GM_RETRY_REQUEST, /* a request to a broker that a transfer or a person is waiting for */
    GM_RETRY_WORKER,  /* a worker's request for work; a whole fleet may come back at once */
    GM_RETRY_HUB,
    GM_RETRY_DISK, /* a write to a full disk */
    /* a piece of an upload to a broker whose disk is full; each attempt sends it again */
    GM_RETRY_UPLOAD,
    GM_RETRY_REDO, /* work that has filled a disk; each attempt may fill it again */
};

/* Whether a request that has failed with this status may succeed later, unchanged. */
bool gm_retry_is_passing(enum gm_status status);

/* Returns the wait before the next attempt, after `retries` retries without progress. */
uint64_t gm_retry_wait_ms(enum gm_retry_kind kind, uint32_t retries);
/* Returns the wait that the other side has asked for, capped at the limit for this kind of
   retry. */
uint64_t gm_retry_asked_ms(enum gm_retry_kind kind, uint64_t asked_ms);

/* Returns how long to wait for the Hugging Face Hub before getting `size_bytes` some other way.
   That is about as long as a home link would take to upload them, and at most two of the Hub's
   rate-limit windows. */
uint64_t gm_retry_hub_timeout_ms(uint64_t size_bytes);

#endif
