/* Which blobs a key may name as its own. */
#ifndef GM_BROKER_JOBS_BLOB_GRANTS_H
#define GM_BROKER_JOBS_BLOB_GRANTS_H

#include "broker/state/state.h"

/* Whether the peer has uploaded the blob, or has a job that names it. */
bool gm_broker_may_name(const struct gm_broker *broker, const struct gm_hash *root);
/* The same of all blobs that the recipe names. */
bool gm_broker_recipe_uploaded(const struct gm_broker *broker, const struct gm_recipe *recipe);
/* Whether one of its outputs [first, end) is not there; then the reply is written. */
enum gm_status gm_broker_outputs_missing(struct gm_broker *broker, const struct gm_hash *roots,
                                         const struct gm_broker_lease *lease, uint32_t first,
                                         uint32_t end, bool *missing) GM_MUST_USE;

#endif
