/* The output of submit --dry-run. */
#ifndef GM_CLI_BUYER_QUOTE_PRINT_H
#define GM_CLI_BUYER_QUOTE_PRINT_H

#include "client/terms.h"

enum gm_status gm_market_quote_print(const struct gm_market_quote *quoted,
                                     const struct gm_market_budget *budget, const char *currency,
                                     bool json, struct gm_error *err) GM_MUST_USE;

#endif
