/* Words what a broker tells its providers: new terms with their date, the operator's message, and
   a recommended version. The texts are only shown, and nothing is ever downloaded for them. */
#ifndef GM_BILLING_NOTICES_H
#define GM_BILLING_NOTICES_H

#include <jansson.h>

#include "roles/client/terms.h"

/* Returns a list of objects with a "kind", which is "terms", "message" or "upgrade", and a "text"
   without control characters. It is pure. */
json_t *gm_notices_json(const struct gm_market_terms *terms, const char *currency);
/* Calls `row` with the kind and the text of each notice in such a list, which may be NULL. */
void gm_notices_rows_emit(const json_t *notices,
                          void (*row)(void *ctx, const char *name, const char *text), void *ctx);

#endif
