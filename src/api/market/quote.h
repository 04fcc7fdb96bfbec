/* A quote as figures, with "text" that says the same for people. */
#ifndef GM_API_MARKET_QUOTE_H
#define GM_API_MARKET_QUOTE_H

#include "api/json.h"
#include "client/terms.h"

/* NULL without memory. */
json_t *gm_market_quote_json(const struct gm_market_quote *quoted,
                             const struct gm_market_budget *budget, const char *currency);

#endif
