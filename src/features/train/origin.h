/* A broker has only a job's recipe. The job's origin, which is its job file and the digests of its
   inputs (trainer/result/provenance_inputs.h), stays with the buyer: in the --out folder of
   `submit`, and in the cache. `fetch` finds it there by the recipe's hash. */
#ifndef GM_TRAIN_ORIGIN_H
#define GM_TRAIN_ORIGIN_H

#include "features/call/context.h"
#include "roles/client/jobs.h"
#include "training/trainer/compose/compose.h"

/* Returns a new JSON object with the job's origin. If an input cannot be read again, or the list of
   inputs is too long for a provenance record, it warns and returns NULL. */
json_t *gm_origin_make_or_warn(struct gm_call *call,
                               const struct gm_composed *composed) GM_MUST_USE;
/* Saves a submitted job's origin in the cache, and in `folder` unless that is NULL. The job is at
   its broker already, so a failure is only a warning. With `as_local`, the origin also has the
   "base_folder" of a base that was not pulled, and the result will name that folder, as a local
   run's does. */
void gm_origin_save(struct gm_call *call, const struct gm_composed *composed, const char *folder,
                    bool as_local);
/* Returns the recipe's origin from `folder`, or from the cache if `folder` is NULL. Returns NULL if
   it is not there. */
json_t *gm_origin_find(const struct gm_hash *recipe, const char *folder) GM_MUST_USE;
/* Records in the cache which broker has a job, since `verify` asks brokers about the cached
   recipes. If another machine or an earlier release submitted the job, it also adds the recipe,
   without a job file. */
void gm_origin_broker_record(const struct gm_hash *recipe, const uint8_t job[static GM_ID_BYTES],
                             const struct gm_key_public *broker);
/* Returns whether the cache records another broker for this job. Earlier releases recorded none. */
bool gm_origin_has_other_broker(const struct gm_hash *recipe, const uint8_t job[static GM_ID_BYTES],
                                const struct gm_key_public *broker);

/* Checks that the job file in the call's --job gives this recipe, in this release or an earlier
   one. Returns GM_UNTRUSTED if it does not. Sets *origin unless `origin` is NULL. */
enum gm_status gm_origin_match(struct gm_call *call, const struct gm_hash *recipe, json_t **origin,
                               struct gm_error *err) GM_MUST_USE;

#endif
