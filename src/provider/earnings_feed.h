/* A worker's copy of its earnings in the broker's ledger. The broker is asked only when somebody
   looks, in a thread of its own, so an absent broker delays nobody for long. */
#ifndef GM_PROVIDER_EARNINGS_FEED_H
#define GM_PROVIDER_EARNINGS_FEED_H

#include <pthread.h>

#include "billing/earnings_view.h"

struct gm_earnings_feed {
    struct gm_market market; /* a second connection: it visits every partition */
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

/* `feed` is zeroed. `keys` is a market that has not been dialled. */
enum gm_status gm_earnings_feed_start(struct gm_earnings_feed *feed, const struct gm_market *keys,
                                      struct gm_error *err) GM_MUST_USE;
/* From any thread. With `fresh` it waits a moment for current figures. */
json_t *gm_earnings_feed_json(struct gm_earnings_feed *feed, bool fresh);
/* Gives figures of the last five minutes without waiting, for a caller that looks all day. */
json_t *gm_earnings_feed_glance(struct gm_earnings_feed *feed);
/* Gives the broker's price and fee as of the last five minutes, and returns false until the broker
   has told them. It never waits, and any thread may call it. */
bool gm_earnings_feed_terms(struct gm_earnings_feed *feed, uint64_t *price, uint64_t *fee_ppm);
void gm_earnings_feed_stop(struct gm_earnings_feed *feed);

#endif
