/* What workers are answered, in forms that several requests share. */
#ifndef GM_BROKER_STATE_REPLY_H
#define GM_BROKER_STATE_REPLY_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_ok(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_refuse(struct gm_broker *broker, enum gm_status status,
                                const char *text) GM_MUST_USE;
/* Gives the ERROR that was just written its reason. `status` is that of writing it, and is
 * returned. */
enum gm_status gm_broker_refused_because(struct gm_broker *broker, enum gm_reason reason,
                                         enum gm_status status) GM_MUST_USE;
/* The lease that the peer speaks of, if it is the peer's; else NULL, the reply is written, and
 *status says how that went. */
struct gm_broker_lease *gm_broker_own_lease(struct gm_broker *broker,
                                            const uint8_t id_bytes[static GM_ID_BYTES],
                                            enum gm_status *status);
/* The receipt, and the challenge that came with it. */
enum gm_status gm_broker_receipt_reply(struct gm_broker *broker,
                                       const struct gm_broker_lease *lease) GM_MUST_USE;
enum gm_status gm_broker_verdict_reply(struct gm_broker *broker,
                                       const struct gm_broker_lease *lease) GM_MUST_USE;

static inline struct gm_bytes gm_broker_text_view(const struct gm_broker_text *text)
{
    return (struct gm_bytes){text->data, text->size_bytes};
}
/* Says that there is no such job, or none any more. */
enum gm_status gm_broker_no_job(struct gm_broker *broker) GM_MUST_USE;
/* The job, if the peer may see it, else NULL. */
const struct gm_broker_job *gm_broker_job_seen(const struct gm_broker *broker,
                                               const uint8_t bytes[static GM_ID_BYTES]);

#endif
