/* Settlement history (settlement/history.h) as gradmill log verify prints it. */
#ifndef GM_CLI_VERIFY_LOG_PAYOUTS_H
#define GM_CLI_VERIFY_LOG_PAYOUTS_H

#include <jansson.h>

#include "foundations/settlement/history.h"

/* These list the settlements, as one printed line each or as a JSON array of objects. */
void gm_log_payouts_print(const struct gm_payout_history *payouts);
json_t *gm_log_payouts_json(const struct gm_payout_history *payouts);
/* Returns a JSON array with the total paid to each blockchain address. It is empty without
   --since. */
json_t *gm_log_totals_json(const struct gm_payout_history *payouts);

#endif
