/* Lets users name an unfinished `train --ssh` run by its output folder, without a broker's address.
   These functions open the run's private pool, without logging in to a host. The folder may also be
   that of a sweep, or of one of its jobs. */
#ifndef GM_POOL_FOLDER_H
#define GM_POOL_FOLDER_H

#include "features/call/context.h"

/* Returns whether `folder`, which may be NULL, belongs to an unfinished run over SSH. */
bool gm_pool_folder_has_run(const char *folder);

/* Reports the job's status, or for a sweep a list of "jobs". Only this function also works while
   the run is going on. */
gradmill_status gm_pool_folder_status(gradmill_context *context, const char *folder);
gradmill_status gm_pool_folder_verify(gradmill_context *context, const char *folder,
                                      gradmill_options options);
/* Without the option "out", this writes the stopped run's weights into its own folders, and lists
   those as "folders" in the result. */
gradmill_status gm_pool_folder_fetch(gradmill_context *context, const char *folder,
                                     gradmill_options options);
/* Cancels a run: cleans the hosts, saves each job's latest weights as its final model, and removes
   the pool. The result lists the "folders" of weights, and has a sweep's "jobs", "page" and
   "text". */
gradmill_status gm_pool_folder_cancel(gradmill_context *context, const char *folder);

#endif
