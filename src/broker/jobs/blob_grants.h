/* Which blobs a key may name as its own. */
#ifndef GM_BROKER_JOBS_BLOB_GRANTS_H
#define GM_BROKER_JOBS_BLOB_GRANTS_H

#include "broker/state/state.h"

/* Whether the peer has brought the blob, or has a job that names it. */
bool gm_broker_may_name(const struct gm_broker *broker, const struct gm_hash *root);
/* The same of all blobs that the recipe names. */
bool gm_broker_recipe_brought(const struct gm_broker *broker, const struct gm_recipe *recipe);
/* Its worker has brought this output. */
bool gm_broker_output_brought(const struct gm_broker_lease *lease, uint32_t output);
/* Whether one of its outputs [first, end) is not there; then the reply is written. */
enum gm_status gm_broker_outputs_missing(struct gm_broker *broker, const struct gm_hash *roots,
                                         const struct gm_broker_lease *lease, uint32_t first,
                                         uint32_t end, bool *missing) GM_MUST_USE;

#endif
