#include "roles/broker/state/reply.h"

#include "foundations/base/text.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

enum gm_status gm_broker_ok(struct gm_broker *broker)
{
    struct gm_message reply = {.type = GM_MESSAGE_OK};
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_refuse(struct gm_broker *broker, enum gm_status status, const char *text)
{
    return gm_broker_out_error(broker->out, broker->event->handle, status, 0, "%s", text);
}

enum gm_status gm_broker_refused_because(struct gm_broker *broker, enum gm_reason reason,
                                         enum gm_status status)
{
    if (status == GM_OK && broker->event->handle != 0)
        broker->out->replies[broker->out->reply_count - 1].message.error.reason = reason;
    return status;
}

struct gm_broker_lease *gm_broker_own_lease(struct gm_broker *broker,
                                            const uint8_t id_bytes[static GM_ID_BYTES],
                                            enum gm_status *status)
{
    struct gm_broker_id id = gm_broker_id_of(id_bytes);
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    *status = GM_OK;
    if (lease == NULL) {
        *status = gm_broker_refuse(broker, GM_NOT_FOUND, "no such lease");
        return NULL;
    }
    if (!gm_key_public_equal(&lease->key, &broker->event->peer)) {
        *status = gm_broker_refuse(broker, GM_REFUSED, "the lease belongs to another key");
        return NULL;
    }
    return lease;
}

enum gm_status gm_broker_receipt_reply(struct gm_broker *broker,
                                       const struct gm_broker_lease *lease)
{
    struct gm_message reply = {.type = GM_MESSAGE_RECEIPT};
    reply.receipt.wants_state = lease->segment != NULL && lease->segment->hands_over;
    GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&lease->receipt),
                              &reply.receipt.token));
    GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&lease->challenge),
                              &reply.receipt.challenge));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_verdict_reply(struct gm_broker *broker,
                                       const struct gm_broker_lease *lease)
{
    struct gm_message reply = {.type = GM_MESSAGE_VERDICT};
    if (lease->verdict == 0)
        return gm_broker_refuse(broker, GM_STALE,
                                lease->state == GM_BROKER_LEASE_OVER
                                    ? "the lease ended without a result"
                                    : "there is no result yet");
    const struct gm_broker_text *token =
        lease->verdict == GM_VERDICT_PENDING ? &lease->answered : &lease->verdict_token;
    reply.verdict.state = lease->verdict;
    GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(token), &reply.verdict.token));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_no_job(struct gm_broker *broker)
{
    char after[GM_TEXT_SIZE_CHARS];
    char text[GM_WIRE_TEXT_MAX] = "no such job";
    if (broker->config.job_kept_ms != 0)
        gm_text_append(text, sizeof text,
                       "; those that have ended are removed after %s at the earliest",
                       gm_text_from_seconds(after, (double)broker->config.job_kept_ms / 1000));
    return gm_broker_refused_because(broker, GM_REASON_NO_JOB,
                                     gm_broker_refuse(broker, GM_NOT_FOUND, text));
}

const struct gm_broker_job *gm_broker_job_seen(const struct gm_broker *broker,
                                               const uint8_t bytes[static GM_ID_BYTES])
{
    struct gm_broker_id id = gm_broker_id_of(bytes);
    const struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    if (job == NULL || !gm_broker_job_visible(broker, job, &broker->event->peer))
        return NULL;
    return job;
}
