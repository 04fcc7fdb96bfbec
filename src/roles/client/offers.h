/* The devices that a broker lists. */
#ifndef GM_CLIENT_OFFERS_H
#define GM_CLIENT_OFFERS_H

#include "roles/client/market.h"

/* Fetches the next device in the broker's list and advances the cursor `last`, which starts as all
   zeros. *more is false once the list is exhausted. On success, the caller frees `reply`. */
enum gm_status gm_offer_next(struct gm_market *market, struct gm_msg_offer_ask *last,
                             struct gm_reply *reply, bool *more, struct gm_error *err) GM_MUST_USE;

/* Counts the broker's first 64 devices by their kind of tensor core, and warns about those that
   would have to emulate the recipe's arithmetic profile, trusted workers included. The counts are 0
   if the broker lists no devices or does not answer. */
struct gm_market_natives gm_offer_tensor_cores_check(struct gm_market *market,
                                                     const struct gm_recipe *recipe);

/* Warns if the broker lists devices and none has the memory for the job's gradient tasks. */
void gm_offer_memory_warn(struct gm_market *market, const struct gm_composed *composed);

#endif
