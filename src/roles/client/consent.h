/* Whether a buyer has agreed, with --workers any, that the workers of an open broker may read its
   data. The agreement is an empty file in the config folder, named by the broker's key. */
#ifndef GM_CLIENT_CONSENT_H
#define GM_CLIENT_CONSENT_H

#include "roles/client/terms.h"

#define GM_CONSENT_TEXT                                                                            \
    "this broker is open, so anybody can work for it and read the job's data. Agree to that with " \
    "--workers any, which is remembered for this broker, or name the workers that may read it"

/* Whether strangers could read the job's data without the buyer's agreement. */
bool gm_consent_is_missing(const struct gm_market *market, const struct gm_market_terms *terms,
                           const struct gm_recipe *recipe, const struct gm_market_budget *budget);
/* Remembers an agreement that `budget` gives to an open broker. One that is given to a closed
   broker covers only its members, and so is not kept. */
void gm_consent_remember(const struct gm_market *market, const struct gm_market_terms *terms,
                         const struct gm_market_budget *budget);

#endif
