/* Caches a worker's earnings from the broker's ledger, and the broker's notices. The earnings are
   asked for only when somebody reads them. A separate thread asks, so an unreachable broker delays
   nobody for long. */
#ifndef GM_LENDING_EARNINGS_FEED_H
#define GM_LENDING_EARNINGS_FEED_H

#include <pthread.h>

#include "features/billing/earnings_view.h"
#include "foundations/base/log.h"

struct gm_earnings_feed {
    /* The feed has its own connection, because it queries every partition of the broker. */
    struct gm_market market;
    /* The terms come over the worker's own connection, so that a worker which nobody watches needs
       no second one. */
    struct gm_market shared;
    const struct gm_log *log;
    pthread_t thread;
    bool started;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wake;
    bool closing, wanted, known, has_price, terms_wanted;
    uint64_t price, available_nano, terms_due_ms;
    json_t *notices;
    bool unpaid; /* the broker has no price, and the key has never earned anything */
    uint64_t wanted_ms, answered_ms;
    struct gm_earned earned;
    char trouble[GM_ERROR_TEXT_SIZE];
};

/* `feed` must be zeroed. The keys and the broker's address are copied from `keys`, whose client
   must stay open until gm_earnings_feed_stop has stopped it. Each new notice goes to `log`. */
enum gm_status gm_earnings_feed_start(struct gm_earnings_feed *feed, const struct gm_market *keys,
                                      const struct gm_log *log, struct gm_error *err) GM_MUST_USE;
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
/* Gets the price that the broker has last reported, and returns false if there is none. */
bool gm_earnings_feed_price_get(struct gm_earnings_feed *feed, uint64_t *price);
/* Call this every second. It has the terms refreshed every five minutes, and after an outage, since
   a broker changes them when it restarts. */
void gm_earnings_feed_terms_watch(struct gm_earnings_feed *feed, bool reachable);
/* Returns the latest list from gm_notices_json. */
json_t *gm_earnings_feed_notices_json(struct gm_earnings_feed *feed);
/* Emits the balance, the price and the earnings, as gm_earnings_rows_emit does. */
void gm_earnings_feed_rows_emit(const json_t *earnings,
                                void (*row)(void *ctx, const char *name, const char *text),
                                void *ctx);
void gm_earnings_feed_stop(struct gm_earnings_feed *feed);

#endif
