/* Ranks several brokers by what this machine would earn at each. */
#ifndef GM_LENDING_BROKER_RANKING_H
#define GM_LENDING_BROKER_RANKING_H

#include "features/call/context.h"

/* Implements gradmill_price. With several lines in --join, the devices are measured once, and the
   result has a list of "brokers" (docs/reference/public-page.md). */
enum gm_status gm_provider_brokers_rank(struct gm_call *call, void *ctx,
                                        struct gm_error *err) GM_MUST_USE;

#endif
