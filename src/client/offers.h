/* The devices that a broker lists. */
#ifndef GM_CLIENT_OFFERS_H
#define GM_CLIENT_OFFERS_H

#include "client/market.h"

/* The device after `last`, which becomes this one and begins as all zero. *more is false where
   there is none. With GM_OK the caller ends the reply. */
enum gm_status gm_offer_next(struct gm_market *market, struct gm_msg_offer_ask *last,
                             struct gm_reply *reply, bool *more, struct gm_error *err) GM_MUST_USE;

/* Counts the broker's first 64 devices by their tensor cores, and warns of those, and of trusted
   ones, that would have to emulate the recipe's profile. A broker that lists none, or does not
   answer, has none. */
struct gm_market_natives gm_offer_natives_tell(struct gm_market *market,
                                               const struct gm_recipe *recipe, bool adapter);

/* Warns if the broker lists devices and none has the memory for the job's gradient tasks. */
void gm_offer_memory_tell(struct gm_market *market, const struct gm_composed *composed);

#endif
