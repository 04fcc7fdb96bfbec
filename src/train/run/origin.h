/* A broker has only a job's recipe. What the recipe was made of, its origin
   (train/result/provenance_inputs.h), stays with the buyer: in the folder that `submit` has as
   --out, and in the cache. `fetch` finds it there by the recipe's hash. */
#ifndef GM_TRAIN_RUN_ORIGIN_H
#define GM_TRAIN_RUN_ORIGIN_H

#include "call/context.h"
#include "client/jobs.h"
#include "train/compose/compose.h"

/* Makes the origin of a job. If an input cannot be read again, or the list is too long for a
   record, it warns and returns NULL. */
json_t *gm_origin_of(struct gm_call *call, const struct gm_composed *composed) GM_MUST_USE;
/* `folder` may be NULL. The job is at its broker already, so a failure is only a warning. With
   `as_local`, the origin also has the "base_folder" of a base that was not pulled, and the result
   will name that, as one of a local run does. */
void gm_origin_keep(struct gm_call *call, const struct gm_composed *composed, const char *folder,
                    bool as_local);
/* Returns the recipe's origin from the folder, or from the cache if that is NULL; or else NULL. */
json_t *gm_origin_find(const struct gm_hash *recipe, const char *folder) GM_MUST_USE;
/* `verify` asks a broker about the recipes in the cache. This notes which broker has a job. It adds
   the recipe, without its job file, if another machine or an earlier release submitted that. */
void gm_origin_mark_own(const struct gm_hash *recipe, const uint8_t job[static GM_ID_BYTES],
                        const struct gm_key_public *broker);
/* Whether the job is noted with another broker. Earlier releases noted none. */
bool gm_origin_is_elsewhere(const struct gm_hash *recipe, const uint8_t job[static GM_ID_BYTES],
                            const struct gm_key_public *broker);

/* Checks that this release or an earlier one makes the recipe of the job file that the call has as
   --job, and sets *origin unless that is NULL. GM_UNTRUSTED: the recipe differs. */
enum gm_status gm_origin_match(struct gm_call *call, const struct gm_hash *recipe, json_t **origin,
                               struct gm_error *err) GM_MUST_USE;

#endif
