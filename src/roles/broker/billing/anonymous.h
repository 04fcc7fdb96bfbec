/* Anybody can make any number of keys. Those without membership, credits or verified work are
   called anonymous, and together get at most half of any table that a peer can fill
   (docs/reference/quotas.md). */
#ifndef GM_BROKER_BILLING_ANONYMOUS_H
#define GM_BROKER_BILLING_ANONYMOUS_H

#include "roles/broker/state/state.h"

bool gm_broker_is_anonymous(const struct gm_broker *broker, const struct gm_key_public *key);

/* Returns how many of a table's places anonymous keys may fill: half, or the only one. */
static inline uint64_t gm_broker_anonymous_share(uint64_t places)
{
    return places > 1 ? places / 2 : places;
}

#endif
