/* Formats a worker's earnings for the commands `top` and `account`: as one JSON object
   (docs/reference/worker.md), and as rows of text made from that object. */
#ifndef GM_BILLING_EARNINGS_VIEW_H
#define GM_BILLING_EARNINGS_VIEW_H

#include <jansson.h>

#include "roles/client/account/earnings.h"

/* Builds the JSON object. `earned` is NULL if nothing is known. `trouble` explains why the numbers
   are missing or out of date, and is "" otherwise. */
json_t *gm_earnings_json(const struct gm_earned *earned, const char *trouble);
/* Calls `row` for each line of the earnings table, with a short label, which may be "", and a
   text. */
void gm_earnings_rows_emit(const json_t *earnings,
                           void (*row)(void *ctx, const char *name, const char *text), void *ctx);

/* Emits only the row about pay that is withheld because of disputes, if there is any. */
void gm_earnings_disputed_row_emit(const json_t *earnings,
                                   void (*row)(void *ctx, const char *name, const char *text),
                                   void *ctx);

#endif
