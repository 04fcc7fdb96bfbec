/* Jobs that are restricted to certain workers (submit --workers). */
#ifndef GM_BROKER_MEMBERS_ADMITTED_H
#define GM_BROKER_MEMBERS_ADMITTED_H

#include "roles/broker/state/state.h"

/* Replaces the names in a list of workers by keys, so that a job is unaffected if a name passes to
   another key. Groups stay as they are. *out belongs to the broker's current step, and is empty if
   `workers` is. If a word is unknown, the request is answered and *refused is set. */
enum gm_status gm_broker_admitted_resolve(struct gm_broker *broker, struct gm_bytes workers,
                                          struct gm_bytes *out, bool *refused) GM_MUST_USE;
enum gm_status gm_broker_admitted_ask(struct gm_broker *broker,
                                      const struct gm_msg_admitted_ask *ask) GM_MUST_USE;
/* Writes a sentence about a restricted job's workers, for the verb `explain`. Returns false if the
   job is not restricted. */
bool gm_broker_admitted_workers_text(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     char out[static GM_WIRE_TEXT_MAX]);
/* Whether the members and the open invitations can bring the job only one owner's workers, none of
   them vouched for. */
bool gm_broker_admits_one_owner(const struct gm_broker *broker, const struct gm_broker_job *job);

#endif
