/* Keys are free. So those without membership, credits or verified work, which are called anonymous,
   together get at most half of any table that a peer can fill (docs/reference/quotas.md). */
#ifndef GM_BROKER_BILLING_ANONYMOUS_H
#define GM_BROKER_BILLING_ANONYMOUS_H

#include "broker/state/state.h"

bool gm_broker_is_anonymous(const struct gm_broker *broker, const struct gm_key_public *key);

/* A table with a single place still serves them. */
static inline uint64_t gm_broker_anonymous_share(uint64_t places)
{
    return places > 1 ? places / 2 : places;
}

#endif
