/* Sends a segment's audit evidence to the broker, one blob at a time. Each blob is announced,
   uploaded, and then announced again as confirmation. */
#include <assert.h>
#include <string.h>

#include "roles/worker/worker_state.h"

enum {
    RETRY_MS = 1000,
    /* Delivered evidence may fill a quarter of the segment's memory, in case the broker loses
       it. */
    KEPT_SHARE = 4,
};

static struct gm_worker_answer answer_blob_at(const struct gm_worker_evidence *evidence,
                                              uint32_t query)
{
    struct gm_worker_answer blob;
    assert(query < evidence->made);
    memcpy(&blob, evidence->blobs.data + query * sizeof blob, sizeof blob);
    return blob;
}

size_t gm_worker_evidence_peek(struct gm_worker_evidence *evidence)
{
    struct gm_bytes rest = gm_buf_view(&evidence->queries);
    if (rest.size_bytes == 0)
        return 0;
    const enum gm_status status = gm_query_decode_next(&rest, &evidence->next, NULL);
    assert(status == GM_OK); /* We encoded this query ourselves, so it must decode. */
    (void)status;
    return evidence->queries.size_bytes - rest.size_bytes;
}

static void on_evidence_made(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out)
{
    struct gm_worker_evidence *evidence = &worker->segment.evidence;
    worker->segment.device = GM_DOES_NOTHING;
    gm_buf_append(&evidence->blobs, event->answer, sizeof *event->answer);
    if (evidence->blobs.status != GM_OK) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING,
                                "evidence: not enough memory", event, out);
        return;
    }
    evidence->made++;
    evidence->kept_bytes += event->answer->size_bytes;
    evidence->all_bytes += event->answer->size_bytes;
    gm_worker_buf_shift(&evidence->queries, gm_worker_evidence_peek(evidence));
    (void)gm_worker_evidence_peek(evidence);
}

static void delivery_stage_advance(struct gm_worker_evidence *evidence)
{
    evidence->delivered += evidence->stage == GM_EVIDENCE_CONFIRM;
    evidence->stage = evidence->stage == GM_EVIDENCE_ANNOUNCE ? GM_EVIDENCE_UPLOAD
                      : evidence->stage == GM_EVIDENCE_UPLOAD ? GM_EVIDENCE_CONFIRM
                                                              : GM_EVIDENCE_ANNOUNCE;
}

/* Schedules a retry, which starts again with the announcement, because a restarted broker may have
   forgotten it. The reply to the announcement also tells whether the lease has ended. */
static void delivery_retry_schedule(struct gm_worker *worker, const struct gm_worker_event *event,
                                    struct gm_worker_actions *out)
{
    worker->segment.evidence.stage = GM_EVIDENCE_ANNOUNCE;
    worker->segment.evidence.retry_ms = worker->now_ms + RETRY_MS;
    if (worker->draining && !gm_worker_segment_waits(worker))
        gm_worker_lease_release(worker, GM_RELEASE_DRAIN, GM_WORKER_ASKING,
                                "the broker does not take the evidence", event, out);
}

void gm_worker_evidence_heard(struct gm_worker *worker, const struct gm_worker_event *event,
                              struct gm_worker_actions *out)
{
    const struct gm_message *reply = event->message;
    char text[GM_ERROR_TEXT_SIZE];
    if (event->kind == GM_WORKER_EVIDENCE_MADE) {
        on_evidence_made(worker, event, out);
        return;
    }
    worker->segment.evidence.under_way = false;
    if (event->kind == GM_WORKER_EVIDENCE_SENT ? event->status == GM_OK
                                               : reply != NULL && reply->type == GM_MESSAGE_OK) {
        delivery_stage_advance(&worker->segment.evidence);
    } else if (reply != NULL && reply->type == GM_MESSAGE_ERROR &&
               gm_worker_error_read(&reply->error, text) && reply->error.status != GM_BUSY) {
        gm_worker_lease_lost(worker, event, out, text);
    } else {
        if (event->kind == GM_WORKER_EVIDENCE_SENT)
            gm_worker_say(worker, out, event->text);
        delivery_retry_schedule(worker, event, out);
    }
}

void gm_worker_evidence_advance(struct gm_worker *worker, struct gm_worker_actions *out)
{
    struct gm_worker_evidence *evidence = &worker->segment.evidence;
    while (evidence->kept < evidence->delivered &&
           evidence->kept_bytes > worker->turn.offer.segment_bytes / KEPT_SHARE)
        evidence->kept_bytes -= answer_blob_at(evidence, evidence->kept++).size_bytes;
    if (evidence->under_way || evidence->delivered == evidence->made ||
        worker->now_ms < evidence->retry_ms)
        return;
    evidence->under_way = true;
    if (evidence->stage == GM_EVIDENCE_UPLOAD) {
        out->segment.upload = true;
        out->segment.upload_query = evidence->delivered;
        return;
    }
    const struct gm_worker_answer blob = answer_blob_at(evidence, evidence->delivered);
    evidence->tell = (struct gm_message){
        .type = GM_MESSAGE_EVIDENCE,
        .evidence = {.query = evidence->delivered, .size_bytes = blob.size_bytes}};
    memcpy(evidence->tell.evidence.lease, worker->lease.lease, GM_ID_BYTES);
    memcpy(evidence->tell.evidence.root, blob.root.bytes, GM_ROOT_BYTES);
    out->segment.tell = &evidence->tell;
}

bool gm_worker_evidence_repeat(struct gm_worker *worker)
{
    struct gm_worker_segment *segment = &worker->segment;
    if (!segment->active || segment->repeated)
        return false;
    segment->repeated = true;
    segment->state_sent = false;
    segment->evidence.delivered = segment->evidence.kept;
    return true;
}
