/* Bans, and the milder distrust of a key whose work was found wrong without a proof. */
#ifndef GM_BROKER_JOBS_BAN_H
#define GM_BROKER_JOBS_BAN_H

#include "roles/broker/state/state.h"

/* Bans a key: its unverified results are dropped, and the steps that used them are rechecked. */
enum gm_status gm_broker_ban(struct gm_broker *broker, const struct gm_key_public *key,
                             const char *why) GM_MUST_USE;
/* Penalizes a key whose result proved wrong after it left the audit challenge unanswered. The cause
   may be a faulty device, so the key is not banned, but its escrow is forfeited and its unverified
   results are checked. */
enum gm_status gm_broker_distrust(struct gm_broker *broker,
                                  struct gm_broker_worker *worker) GM_MUST_USE;
/* Brings jobs and leases into line with the bans, as after a restore. */
enum gm_status gm_broker_bans_enforce(struct gm_broker *broker) GM_MUST_USE;
/* Bans the key whose result for `task` is proven wrong, and undoes what was built on that result.
   Afterwards `task` is removed or reset. */
enum gm_status gm_broker_convict(struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_task *task, const char *how) GM_MUST_USE;

#endif
