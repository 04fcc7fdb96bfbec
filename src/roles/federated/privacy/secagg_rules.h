/* The rules that a site enforces in secure aggregation (federated/privacy/secagg.h), whatever the
   broker asks for. */
#ifndef GM_FEDERATED_PRIVACY_SECAGG_RULES_H
#define GM_FEDERATED_PRIVACY_SECAGG_RULES_H

#include "roles/federated/state.h"

/* Returns GM_REFUSED unless the dataset allows this protocol version and these sites. A dataset
   with peers requires secure aggregation, and one without peers forbids it. This function is
   pure. */
enum gm_status gm_site_secagg_check(const struct gm_site_dataset *set,
                                    const struct gm_task_secagg *sum,
                                    struct gm_error *err) GM_MUST_USE;

/* Records in the dataset's budget log that the site reveals its shares for this task in `round`
   (gm_secagg_round_derive). Returns GM_REFUSED if the site's key has done so for a different task
   of that round, with any dataset that the folder has ever had. */
enum gm_status gm_site_unmasking_record(struct gm_site *site, const struct gm_site_dataset *set,
                                        const struct gm_task *task, const struct gm_hash *round,
                                        struct gm_error *err) GM_MUST_USE;

/* Counts this site plus the distinct other sites among the policy's peers. */
uint32_t gm_site_federation_size(const struct gm_site_policy *policy,
                                 const struct gm_key_public *own);

#endif
