/* A job's estimated cost and time as JSON, with a "text" member that says the same in words. */
#ifndef GM_BUYING_QUOTE_H
#define GM_BUYING_QUOTE_H

#include "features/call/json.h"
#include "roles/client/terms.h"

/* Returns NULL if memory runs out. */
json_t *gm_market_quote_json(const struct gm_market_quote *quoted,
                             const struct gm_market_budget *budget, const char *currency);

#endif
