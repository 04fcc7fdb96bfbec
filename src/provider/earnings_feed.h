/* Caches a worker's earnings from the broker's ledger. The broker is asked only when somebody reads
   them, and from a separate thread, so an unreachable broker delays nobody for long. */
#ifndef GM_PROVIDER_EARNINGS_FEED_H
#define GM_PROVIDER_EARNINGS_FEED_H

#include <pthread.h>

#include "billing/earnings_view.h"

struct gm_earnings_feed {
    /* The feed has its own connection, because it queries every partition of the broker. */
    struct gm_market market;
    pthread_t thread;
    bool started;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wake;
    bool closing, wanted, known, has_price;
    uint64_t price;
    bool unpaid; /* the broker has no price, and the key has never earned anything */
    uint64_t wanted_ms, answered_ms;
    struct gm_earned earned;
    char trouble[GM_ERROR_TEXT_SIZE];
};

/* `feed` must be zeroed. The keys and the broker's address are copied from `keys`, which need not
   be connected. */
enum gm_status gm_earnings_feed_start(struct gm_earnings_feed *feed, const struct gm_market *keys,
                                      struct gm_error *err) GM_MUST_USE;
/* Returns the earnings as JSON. With `fresh`, it waits up to a second for current numbers. Any
   thread may call it. */
json_t *gm_earnings_feed_json(struct gm_earnings_feed *feed, bool fresh);
/* Returns the earnings without waiting, and refreshes them only every five minutes. This is for a
   caller that polls all day. */
json_t *gm_earnings_feed_cached_json(struct gm_earnings_feed *feed);
/* Gets the broker's price and fee, which are refreshed every five minutes. Returns false until the
   broker has reported them. It never waits, and any thread may call it. */
bool gm_earnings_feed_price_and_fee(struct gm_earnings_feed *feed, uint64_t *price,
                                    uint64_t *fee_ppm);
void gm_earnings_feed_stop(struct gm_earnings_feed *feed);

#endif
