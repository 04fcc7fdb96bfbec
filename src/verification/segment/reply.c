#include "verification/segment/reply.h"

/* With these limits, the replies for one gradient or evaluation and for two reductions or updates
   leave room for the manifest within the evidence's limit. */
enum { HEAVY_BYTES_MAX = GM_AUDIT_ANSWER_MAX, SUM_BYTES_MAX = 192 << 20 };

void gm_reply_part_encode(const struct gm_reply_part *part, struct gm_buf *out)
{
    gm_cbor_put_array(out, 4);
    gm_cbor_put_bytes(out, part->attestation.data, part->attestation.size_bytes);
    gm_cbor_put_bytes(out, part->answer_token.data, part->answer_token.size_bytes);
    gm_cbor_put_bytes(out, part->answer.data, part->answer.size_bytes);
    gm_fraud_blobs_encode(&part->inputs, out);
}

enum gm_status gm_reply_part_decode(struct gm_cbor_reader *r, uint32_t input_count,
                                    struct gm_reply_part *out)
{
    *out = (struct gm_reply_part){.inputs = {0}};
    GM_TRY(gm_cbor_array_begin(r, "reply", NULL));
    GM_TRY(gm_cbor_read_bytes(r, "attestation", &out->attestation));
    GM_TRY(gm_cbor_read_bytes(r, "answer token", &out->answer_token));
    GM_TRY(gm_cbor_read_bytes(r, "answer", &out->answer));
    GM_TRY(gm_fraud_blobs_decode(r, input_count, &out->inputs));
    return gm_cbor_end(r);
}

enum gm_status gm_reply_limit_check(const struct gm_audit_case *audit, enum gm_task_kind kind,
                                    struct gm_error *err)
{
    const int limit_bytes =
        kind == GM_TASK_GRADIENT || kind == GM_TASK_EVALUATE ? HEAVY_BYTES_MAX : SUM_BYTES_MAX;
    uint64_t size_bytes;
    GM_TRY(gm_audit_opened_size(audit, &size_bytes, err));
    if (size_bytes > (uint64_t)limit_bytes)
        return gm_error_set(err, GM_LIMIT, "audit: more than %d MiB would have to be opened",
                            limit_bytes >> 20);
    return GM_OK;
}

static enum gm_status source_blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                       void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_reply_sources *sources = ctx;
    const struct gm_task *task = sources->audit->task;
    for (uint32_t i = 0; i < task->input_count; i++) {
        if (gm_audit_input_changes(sources->audit->program, i) &&
            gm_hash_equal(&task->inputs[i].root, root))
            return sources->changing.read(sources->changing.ctx, root, offset_bytes, out,
                                          size_bytes, err);
    }
    const enum gm_status status =
        sources->fixed.read(sources->fixed.ctx, root, offset_bytes, out, size_bytes, err);
    sources->fixed_failed |= status != GM_OK;
    return status;
}

struct gm_audit_known gm_reply_sources_reader(struct gm_reply_sources *sources)
{
    return (struct gm_audit_known){sources, source_blob_read};
}
