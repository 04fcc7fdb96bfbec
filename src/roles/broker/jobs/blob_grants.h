/* Decides which blobs a key may refer to in its jobs and results. */
#ifndef GM_BROKER_JOBS_BLOB_GRANTS_H
#define GM_BROKER_JOBS_BLOB_GRANTS_H

#include "roles/broker/state/state.h"

/* Whether the request's sender has uploaded the blob, or has a job that refers to it. */
bool gm_broker_may_name(const struct gm_broker *broker, const struct gm_hash *root);
/* Whether the request's sender may refer to every blob in the recipe. */
bool gm_broker_recipe_uploaded(const struct gm_broker *broker, const struct gm_recipe *recipe);
/* Sets *missing if the lease's worker has not uploaded one of its outputs [first, end), and then
   writes the error reply. */
enum gm_status gm_broker_outputs_missing(struct gm_broker *broker, const struct gm_hash *roots,
                                         const struct gm_broker_lease *lease, uint32_t first,
                                         uint32_t end, bool *missing) GM_MUST_USE;

#endif
