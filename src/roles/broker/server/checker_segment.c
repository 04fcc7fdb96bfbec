/* Checks the evidence about a step of a segment, or compares that of a dispute's two sides. */
#include <stdio.h>

#include "roles/broker/server/checker.h"
#include "verification/segment/evidence.h"

/* ---- the job ---- */

struct loading {
    struct gm_blob_store *blobs;
    struct gm_buf bytes; /* This holds the blob that was loaded last. */
};

static enum gm_status blob_bytes(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                 struct gm_error *err)
{
    struct loading *loading = ctx;
    gm_buf_fini(&loading->bytes);
    GM_TRY(
        gm_broker_checker_load(loading->blobs, name, GM_PROGRAM_ENCODED_MAX, &loading->bytes, err));
    *out = gm_buf_view(&loading->bytes);
    return GM_OK;
}

void gm_broker_checker_job_drop(struct gm_broker_check_thread *thread)
{
    if (thread->programs.gradient == NULL)
        return;
    gm_recipe_programs_fini(&thread->programs);
    gm_recipe_fini(&thread->recipe);
    thread->programs.gradient = NULL;
}

static enum gm_status job_load(struct gm_broker_check_thread *thread, struct loading *loading,
                               struct gm_error *err)
{
    const struct gm_blob_lookup lookup = {loading, blob_bytes};
    struct gm_recipe_programs programs;
    struct gm_bytes bytes;
    GM_TRY(blob_bytes(loading, &thread->recipe_root, &bytes, err));
    GM_TRY(gm_recipe_decode(bytes, &thread->recipe, err));
    const enum gm_status status = gm_recipe_programs_load(&thread->recipe, &lookup, &programs, err);
    if (status == GM_OK)
        thread->programs = programs;
    else
        gm_recipe_fini(&thread->recipe);
    return status;
}

static enum gm_status job_find(struct gm_broker_check_thread *thread, const struct gm_hash *root,
                               struct gm_error *err)
{
    struct loading loading = {.blobs = thread->pool->blobs};
    if (thread->programs.gradient != NULL && gm_hash_equal(&thread->recipe_root, root))
        return GM_OK;
    gm_broker_checker_job_drop(thread);
    thread->recipe_root = *root;
    const enum gm_status status = job_load(thread, &loading, err);
    gm_buf_fini(&loading.bytes);
    return status;
}

/* ---- the check ---- */

static enum gm_status worker_evidence_load(struct gm_broker_check_thread *thread,
                                           const struct gm_broker_side *side,
                                           struct gm_evidence_case *out, struct gm_recipe *step,
                                           struct gm_buf *evidence, struct gm_error *err)
{
    struct gm_bytes query = side->query, commit = side->commit;
    out->worker = side->key;
    out->before = side->before;
    GM_TRY(gm_query_decode_next(&query, &out->query, err));
    GM_TRY(gm_step_commit_decode_next(out->recipe, out->query.step, &commit, &out->commit, err));
    *step = gm_feed_recipe(out->recipe, &out->commit.fed.feed);
    out->recipe = step;
    const enum gm_status status = gm_broker_checker_load(thread->pool->blobs, &side->evidence,
                                                         GM_SEGMENT_EVIDENCE_MAX, evidence, err);
    return evidence->status == GM_LIMIT ? GM_OK
                                        : status; /* Oversized evidence stays empty, and fails. */
}

static enum gm_status evidence_check(struct gm_broker_check_thread *thread,
                                     const struct gm_evidence_case *evidence, struct gm_bytes bytes,
                                     struct gm_broker_finding *out, struct gm_error *err)
{
    const struct gm_audit_known known = {thread->pool->blobs, gm_blob_store_reader};
    struct gm_evidence_result result;
    const enum gm_status status =
        gm_evidence_check(evidence, bytes, &known, &result, &out->proof, err);
    out->checked.limited = status == GM_LIMIT;
    GM_TRY(status);
    out->checked.outcome = gm_broker_checker_outcome(result.outcome);
    out->checked.tile_count = result.tile_count;
    out->checked.idle = result.idle;
    out->checked.proof = gm_buf_view(&out->proof);
    (void)snprintf(out->text, sizeof out->text, "%s", result.text);
    return GM_OK;
}

static enum gm_status evidence_check_or_compare(struct gm_broker_check_thread *thread,
                                                const struct gm_broker_check *check,
                                                struct gm_buf evidence[static 2],
                                                struct gm_broker_finding *out, struct gm_error *err)
{
    const struct gm_recipe recipe = gm_diloco_inner(&thread->recipe);
    const struct gm_recipe_programs programs = gm_diloco_inner_programs(&thread->programs);
    struct gm_evidence_case cases[2] = {{.recipe = &recipe, .programs = &programs},
                                        {.recipe = &recipe, .programs = &programs}};
    struct gm_recipe steps[2];
    for (uint32_t i = 0; i < check->side_count; i++)
        GM_TRY(worker_evidence_load(thread, &check->sides[i], &cases[i], &steps[i], &evidence[i],
                                    err));
    const struct gm_bytes bytes[2] = {gm_buf_view(&evidence[0]), gm_buf_view(&evidence[1])};
    if (check->side_count == 1)
        return evidence_check(thread, &cases[0], bytes[0], out, err);
    out->checked.outcome = GM_BROKER_OUTCOME_RIGHT;
    return gm_evidence_compare(cases, bytes, &out->checked.difference, err);
}

enum gm_status gm_broker_checker_segment(struct gm_broker_check_thread *thread,
                                         const struct gm_broker_check *check,
                                         struct gm_broker_finding *out, struct gm_error *err)
{
    struct gm_buf evidence[2] = {{0}};
    struct gm_bytes bytes = check->sides[0].query;
    struct gm_query query;
    GM_TRY(gm_query_decode_next(&bytes, &query, err));
    out->checked.query = query.number;
    GM_TRY(job_find(thread, &check->recipe, err));
    const enum gm_status status = evidence_check_or_compare(thread, check, evidence, out, err);
    gm_buf_fini(&evidence[0]);
    gm_buf_fini(&evidence[1]);
    return status;
}
