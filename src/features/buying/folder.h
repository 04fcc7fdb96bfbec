/* What a buyer may write into the folder that gets a job's weights. */
#ifndef GM_BUYING_FOLDER_H
#define GM_BUYING_FOLDER_H

#include "features/buying/buyer.h"
#include "training/trainer/compose/compose.h"
#include "training/trainer/result/checkpoints.h"

/* Returns GM_EXISTS if the job's result could not be fetched into the folder, so that nobody pays
   for it first. */
enum gm_status gm_buyer_folder_try(const struct gm_composed *composed, const char *path,
                                   struct gm_error *err) GM_MUST_USE;
/* Opens the folder for a fetch. An earlier result of the same job may be replaced, and that of
   another only with --overwrite. gm_result_folder_close follows in any case. */
enum gm_status gm_buyer_folder_open(const struct gm_call *call,
                                    const uint8_t job[static GM_ID_BYTES], const char *path,
                                    struct gm_result_folder *folder,
                                    struct gm_error *err) GM_MUST_USE;
/* Under --overwrite, ends the folder's use by another job, whose checkpoints and submission would
   pass for this one's. */
enum gm_status gm_buyer_folder_take_over(struct gm_call *call,
                                         const struct gm_result_folder *folder,
                                         const uint8_t job[static GM_ID_BYTES],
                                         const struct gm_hash *recipe,
                                         struct gm_error *err) GM_MUST_USE;
/* Takes back weights that have come into doubt. They become an unfinished download again, which a
   later fetch checks and reuses. */
enum gm_status gm_buyer_weights_withdraw(const char *path, struct gm_error *err) GM_MUST_USE;

#endif
