/* Computes the name of a DP-SGD step in the budget log, which also seeds its noise. The name
   changes with the task, the noise level and the data, since the same noise on two different sums
   would reveal their difference.

   A witness reads the log, so a name reveals nothing about the data to anybody but the site. The
   site decodes from it how many records had been appended, so that a repeated task is computed from
   the same records. These functions are pure. */
#ifndef GM_FEDERATED_STEP_NAME_H
#define GM_FEDERATED_STEP_NAME_H

#include "roles/federated/dataset/appended.h"
#include "roles/federated/dataset/dataset.h"
#include "roles/federated/privacy/budget_log.h"

/* Returns the step's name. `asked` is the hash of the task and its noise level. */
struct gm_hash gm_site_step_name(const struct gm_site_dataset *set, const struct gm_hash *asked,
                                 const struct gm_site_appended *joined);
/* Returns how many records had been appended when the same task ran before, or UINT64_MAX if it
   never ran. */
uint64_t gm_site_step_appended_count(const struct gm_site_dataset *set, const struct gm_hash *asked,
                                     const struct gm_budget_log *ledger);

#endif
