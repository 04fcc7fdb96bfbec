/* Quotas: how many jobs, bytes and requests a key may have. On a broker with a price they grow with
   the key's credits, and all keys without credits share one pool. docs/reference/quotas.md states
   the rules. */
#ifndef GM_BROKER_SCHEDULE_QUOTA_H
#define GM_BROKER_SCHEDULE_QUOTA_H

#include "roles/broker/state/state.h"

struct gm_broker_quota {
    uint64_t jobs, bytes;
    uint64_t requests_per_s; /* 0 means no limit. */
    bool unfunded;
};
struct gm_broker_quota gm_broker_quota(const struct gm_broker *broker,
                                       const struct gm_broker_buyer *buyer);

/* Recounts each buyer's jobs and uploaded bytes, and updates the fair shares. It runs after loading
   and in each tick. */
enum gm_status gm_broker_buyers_refresh(struct gm_broker *broker, uint64_t unix_ms) GM_MUST_USE;
/* Like gm_broker_buyers_refresh, but it also forgets keys that have no jobs, uploads or recent
   usage. */
enum gm_status gm_broker_buyers_tick(struct gm_broker *broker) GM_MUST_USE;

/* Says why a buyer may not have another job, or upload another blob. The two functions below fill
   it in and return true if a quota is exceeded. */
struct gm_broker_excess {
    enum gm_status status;
    uint64_t retry_ms;
    char text[GM_WIRE_TEXT_MAX];
};
bool gm_broker_jobs_exceed(const struct gm_broker *broker, const struct gm_broker_buyer *buyer,
                           struct gm_broker_excess *out);
bool gm_broker_bytes_exceed(const struct gm_broker *broker, const struct gm_broker_buyer *buyer,
                            uint64_t size_bytes, struct gm_broker_excess *out);
enum gm_status gm_broker_excess_reply(struct gm_broker *broker,
                                      const struct gm_broker_excess *excess) GM_MUST_USE;

/* Applies the sender's rate limit, a token bucket. If that is empty, the request is answered and
 *refused is set. Nothing that is stored changes, so gm_broker_look can use it too. */
enum gm_status gm_broker_throttle(struct gm_broker *broker, bool *refused) GM_MUST_USE;

#endif
