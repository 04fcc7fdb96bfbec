/* A job's published base, which the broker may fetch from the Hub in place of an upload. */
#ifndef GM_CLIENT_BASE_H
#define GM_CLIENT_BASE_H

#include "client/market.h"

struct gm_market_base {
    struct gm_hash manifest; /* for SUBMIT; zeros: workers get the base from the broker */
    bool derived;            /* the broker has the manifest's tensors, for this key */
};

/* Asks the broker to derive the base, waits for that, and says how the base travels. Fails only if
   the broker cannot be reached, or when stopped. */
enum gm_status gm_market_base_offer(struct gm_market *market, const struct gm_composed *composed,
                                    bool restricted, struct gm_market_base *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
