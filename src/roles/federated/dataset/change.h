/* Adds, replaces and removes a site's datasets so that no interruption leaves half of one, or
   records that belong to none. A new dataset is written as a draft in private/changing, and counts
   from the moment that the draft gets its name.

   Except for gm_site_change_is_open, these functions need the lock of the worker's folder. */
#ifndef GM_FEDERATED_DATASET_CHANGE_H
#define GM_FEDERATED_DATASET_CHANGE_H

#include "roles/federated/dataset/dataset.h"

/* Call this before a record is written, and gm_site_change_settle afterwards, whatever happened. */
enum gm_status gm_site_change_begin(const char *private_dir, struct gm_error *err) GM_MUST_USE;
/* Returns the allocated path of the draft's folder, or NULL if memory runs out. */
char *gm_site_change_draft_path(const char *private_dir) GM_MUST_USE;
enum gm_status gm_site_change_commit(const char *private_dir, const char *name,
                                     struct gm_error *err) GM_MUST_USE;
/* Moves a committed draft into place, and deletes every copy of records that no dataset needs. */
enum gm_status gm_site_change_settle(const char *private_dir, struct gm_error *err) GM_MUST_USE;
/* Whether a change has begun and was not settled, because it still runs or was killed. */
bool gm_site_change_is_open(const char *private_dir);

#endif
