/* What a broker charges, and in which currency. */
#ifndef GM_CLIENT_TERMS_H
#define GM_CLIENT_TERMS_H

#include "base/money.h"
#include "client/market.h"

/* The operator's name for a credit, safe to show. The broker is asked once. "credits" if it is too
   old or does not answer. The text lives as long as `market`. */
const char *gm_market_currency(struct gm_market *market);

#endif
