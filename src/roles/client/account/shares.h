/* Fair share, priorities and quotas, as a buyer or the operator asks about them. */
#ifndef GM_CLIENT_ACCOUNT_SHARES_H
#define GM_CLIENT_ACCOUNT_SHARES_H

#include "roles/client/market.h"

enum gm_status gm_market_priority_set(struct gm_market *market,
                                      const uint8_t id[static GM_ID_BYTES], uint64_t priority,
                                      struct gm_error *err) GM_MUST_USE;

/* Calls `visit` with the caller's fair share at each partition, or with every buyer's if the caller
   is the operator. `partition` is 0 if there is only one. `share` is valid only during the call. */
typedef enum gm_status (*gm_share_visit)(void *ctx, const struct gm_msg_share *share,
                                         uint32_t partition, struct gm_error *err);
enum gm_status gm_market_fair_shares_visit(struct gm_market *market, gm_share_visit visit,
                                           void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
