/* Builds the evidence for a query by rerunning a finished step. What the query asks for is taken
   from each task right after it has run, while the executor still has its tensors. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_answer.h"
#include "verification/proof/answer/answer_open.h"
#include "verification/segment/engine/state.h"
#include "verification/segment/reply.h"

struct rerun {
    struct gm_engine *engine;
    const struct gm_held_step *step;
    const struct gm_query *query;
    struct gm_manifest manifest;
    /* each task's CBOR items, buffered because tasks run in another order than evidence lists
       them */
    struct gm_buf *parts;
    bool faulty;
};

static enum gm_status device_fault_report(struct rerun *r, const char *text, struct gm_error *err)
{
    r->faulty = true;
    return gm_error_set(err, GM_UNTRUSTED, "this device gave a wrong result: %s", text);
}

static enum gm_status executor_values_stream(void *ctx, const struct gm_tap *tap,
                                             struct gm_error *err)
{
    struct rerun *r = ctx;
    const enum gm_status status = gm_executor_tap(r->engine->config.executor, tap, err);
    r->faulty = status == GM_UNTRUSTED;
    return status;
}

static enum gm_status blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_engine *engine = ctx;
    GM_TRY(gm_engine_stop_check(engine, err));
    return gm_executor_known_read(engine->config.executor, root, offset_bytes, out, size_bytes,
                                  err);
}

/* ---- the reply to a challenge ---- */

struct reply {
    struct gm_audit_case audit;
    struct gm_buf answer, token;
    struct gm_fraud_blobs inputs;
};

/* Checks the answer as the broker will, and adds Merkle openings for what the check reads of inputs
   that the broker lacks. A device that gave wrong bits is caught here, which costs only the lease
   instead of getting the key banned. */
static enum gm_status audit_answer_self_check(struct rerun *r, struct reply *reply,
                                              struct gm_error *err)
{
    const struct gm_audit_case *audit = &reply->audit;
    const struct gm_audit_known all = {r->engine, blob_read};
    struct gm_fraud_notes notes = {
        .known = &all, .task = audit->task, .program = audit->program, .list = &reply->inputs};
    struct gm_reply_sources sources = {
        .audit = audit, .changing = gm_fraud_noting(&notes), .fixed = all};
    const struct gm_audit_known known = gm_reply_sources_reader(&sources);
    const enum gm_lie lie = r->engine->config.lie;
    struct gm_audit_result result;
    GM_TRY(gm_audit_check(audit, gm_buf_view(&reply->answer), &known, &result, err));
    if (result.outcome != GM_AUDIT_RIGHT && lie == GM_LIE_NONE)
        return device_fault_report(r, result.text, err);
    if (result.outcome != GM_AUDIT_RIGHT && lie == GM_LIE_SELECTIVE)
        return gm_error_set(err, GM_UNAVAILABLE, "drill: this challenge is not answered");
    if (lie == GM_LIE_ANSWER)
        reply->answer.data[reply->answer.size_bytes / 2] ^= 1;
    return gm_fraud_notes_open(&notes, err);
}

static enum gm_status answer_sign(const struct gm_engine_config *config, struct reply *reply,
                                  struct gm_error *err)
{
    const struct gm_attestation *attestation = reply->audit.attestation;
    struct gm_answer_token token = {.audience = attestation->audience,
                                    .issued_s = gm_clock_unix_s(),
                                    .challenge = gm_token_hash(reply->audit.challenge_token),
                                    .root = gm_blake3(reply->answer.data, reply->answer.size_bytes),
                                    .size_bytes = reply->answer.size_bytes};
    memcpy(token.lease, attestation->work.lease, sizeof token.lease);
    return gm_answer_token_sign(&token, config->key, &reply->token, err);
}

/* Computes and signs the answer to a challenge. One that exceeds an audit's limits gets no answer,
   and the broker can verify for itself that it does. */
static enum gm_status reply_fill(struct rerun *r, uint32_t index,
                                 const struct gm_task_result *result, struct reply *reply,
                                 struct gm_error *err)
{
    const struct gm_audit_values values = {r, executor_values_stream};
    const struct gm_audit_known known = {r->engine, blob_read};
    const struct gm_task_id id = gm_segment_task(r->manifest.recipe, r->manifest.step, index);
    GM_TRY(gm_audit_case_check(&reply->audit, err));
    const enum gm_status status = gm_reply_limit_check(&reply->audit, id.kind, err);
    if (status != GM_OK)
        return status == GM_LIMIT ? GM_OK : status;
    GM_TRY(gm_audit_answer_make(&reply->audit, result->records, result->record_count, &values,
                                &known, &reply->answer, err));
    GM_TRY(audit_answer_self_check(r, reply, err));
    return answer_sign(&r->engine->config, reply, err);
}

static enum gm_status challenge_reply_encode(struct rerun *r,
                                             const struct gm_query_challenge *asked,
                                             const struct gm_task *task,
                                             const struct gm_task_result *result,
                                             struct gm_error *err)
{
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct reply reply = {
        .audit = {.program = gm_manifest_program(&r->manifest, asked->task),
                  .task = task,
                  .attestation = &attestation,
                  .attestation_token = gm_held_step_attestation(r->step, asked->task),
                  .challenge = &challenge,
                  .challenge_token = asked->token}};
    GM_TRY(gm_attestation_open(&attestation, reply.audit.attestation_token, err));
    GM_TRY(gm_challenge_token_open(&challenge, asked->token, err));
    gm_buf_init(&reply.answer, GM_AUDIT_ANSWER_MAX);
    gm_buf_init(&reply.token, GM_TOKEN_BYTES_MAX);
    const enum gm_status status = reply_fill(r, asked->task, result, &reply, err);
    const struct gm_reply_part part = {reply.audit.attestation_token, gm_buf_view(&reply.token),
                                       gm_buf_view(&reply.answer), reply.inputs};
    if (status == GM_OK)
        gm_reply_part_encode(&part, &r->parts[asked->task]);
    gm_fraud_notes_drop(&reply.inputs);
    gm_fraud_blobs_fini(&reply.inputs);
    gm_buf_fini(&reply.answer);
    gm_buf_fini(&reply.token);
    return status;
}

/* ---- the rounds of a dispute ---- */

static enum gm_status tensor_roots_put(const struct gm_task_result *result, struct gm_buf *out,
                                       struct gm_error *err)
{
    struct gm_hash *roots = gm_mem_new(result->record_count, sizeof *roots);
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "evidence: not enough memory");
    for (uint64_t i = 0; i < result->record_count; i++)
        roots[i] = result->records[i].root;
    gm_cbor_put_bytes(out, roots, result->record_count * sizeof *roots);
    gm_mem_free(roots);
    return GM_OK;
}

static enum gm_status chunk_hashes_put(struct rerun *r, struct gm_buf *out, struct gm_error *err)
{
    const struct gm_query_place *place = &r->query->place;
    const struct gm_program *program = gm_manifest_program(&r->manifest, place->task);
    const struct gm_audit_value at = {0, program->nodes[place->node].output_first + place->output};
    const struct gm_audit_values values = {r, executor_values_stream};
    const uint64_t chunks = gm_tensor_layout_of(&program->values[at.value]).tile_count;
    const uint64_t count = chunks == 1 ? 0 : chunks;
    uint8_t *cvs = gm_mem_new(count, GM_HASH_SIZE);
    if (cvs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "evidence: not enough memory");
    const enum gm_status status =
        count == 0 ? GM_OK : gm_answer_chunk_hashes(program, at, &values, cvs, err);
    gm_cbor_put_bytes(out, cvs, count * GM_HASH_SIZE);
    gm_mem_free(cvs);
    return status;
}

/* ---- rerunning the step ---- */

static const struct gm_query_challenge *challenge_find(const struct gm_query *query, uint32_t task)
{
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        if (query->challenges[i].task == task)
            return &query->challenges[i];
    }
    return NULL;
}

bool gm_query_asks_about_task(const struct gm_query *query, uint32_t task)
{
    return query->kind == GM_QUERY_TRACE || challenge_find(query, task) != NULL ||
           (query->kind == GM_QUERY_CHUNKS && query->place.task == task);
}

static enum gm_status task_visit(void *ctx, uint32_t index, const struct gm_task *task,
                                 const struct gm_task_result *result, struct gm_error *err)
{
    struct rerun *r = ctx;
    if (!gm_hash_equal(&result->trace_root, gm_manifest_task_trace_root(&r->manifest, index)) &&
        r->engine->config.lie == GM_LIE_NONE)
        return device_fault_report(r, "two runs of one step differ", err);
    if (!gm_query_asks_about_task(r->query, index))
        return GM_OK;
    if (r->query->challenge_count > 0)
        return challenge_reply_encode(r, challenge_find(r->query, index), task, result, err);
    GM_TRY(tensor_roots_put(result, &r->parts[index], err));
    return r->query->kind == GM_QUERY_CHUNKS ? chunk_hashes_put(r, &r->parts[index], err) : GM_OK;
}

static enum gm_status task_visit_nothing(void *ctx, uint32_t index, const struct gm_task *task,
                                         const struct gm_task_result *result, struct gm_error *err)
{
    (void)ctx, (void)index, (void)task, (void)result, (void)err;
    return GM_OK;
}

/* Reruns the steps between the saved state in `roots` and the queried step, to get that step's
   input. */
static enum gm_status state_catch_up(struct rerun *r, struct gm_hash *roots, struct gm_error *err)
{
    struct gm_engine_pass pass = {.engine = r->engine,
                                  .recipe = r->manifest.recipe,
                                  .state = roots,
                                  .visit = task_visit_nothing};
    for (pass.step = r->manifest.step - r->step->input_age; pass.step < r->manifest.step;
         pass.step++) {
        struct gm_task_result update;
        GM_TRY(gm_engine_step_tasks_run(&pass, &update, err));
        gm_engine_state_unpin(r->engine, roots, r->engine->count);
        gm_engine_outputs_keep(r->engine, &update, r->engine->count, roots);
    }
    return memcmp(roots, r->manifest.roots, r->engine->count * sizeof *roots) == 0
               ? GM_OK
               : device_fault_report(r, "two runs of one step differ", err);
}

static enum gm_status step_rerun(struct rerun *r, struct gm_error *err)
{
    struct gm_executor *executor = r->engine->config.executor;
    const uint32_t last = r->step->commit.task_count - 1;
    struct gm_task_id alone;
    const struct gm_engine_pass pass = {
        .engine = r->engine,
        .recipe = r->manifest.recipe,
        .step = r->manifest.step,
        .state = r->manifest.roots,
        .held = r->step,
        .query = r->query,
        .evaluates = true,
        /* No other task reads the outputs of PACK, so it runs only if the query asks about it. */
        .packs = gm_segment_step_ends_replica(r->manifest.recipe, r->manifest.step) &&
                 gm_query_asks_about_task(r->query, last),
        .alone = gm_query_is_single_gradient(r->query, r->manifest.recipe, &alone) ? &alone : NULL,
        .visit = task_visit,
        .ctx = r};
    struct gm_task_result update;
    struct gm_hash held[GM_RECIPE_TENSORS_MAX];
    memcpy(held, gm_state_copy_roots(r->step->input), r->engine->count * sizeof *held);
    GM_TRY(gm_engine_evict(r->engine, err));
    enum gm_status status =
        gm_engine_state_pin(r->engine, held, r->engine->count, r->step->input, err);
    r->faulty = status == GM_UNTRUSTED;
    GM_TRY(status);
    status = state_catch_up(r, held, err);
    /* Keeping intermediate tensors on the device, if there is room for them, saves a third run. */
    gm_executor_set_keeping(executor, gm_executor_plans_cheaply(executor));
    if (status == GM_OK)
        status = gm_engine_step_tasks_run(&pass, &update, err);
    gm_executor_set_keeping(executor, false);
    if (status == GM_OK)
        gm_task_result_drop(executor, &update);
    gm_engine_state_unpin(r->engine, held, r->engine->count);
    return status == GM_DIVERGED ? device_fault_report(r, "a step diverged when it ran again", err)
                                 : status;
}

static uint32_t part_count(const struct rerun *r)
{
    if (r->query->kind == GM_QUERY_TRACE)
        return r->step->commit.task_count;
    return r->query->kind == GM_QUERY_CHUNKS ? 2 : r->query->challenge_count;
}

static enum gm_status evidence_make(struct rerun *r, struct gm_buf *out, struct gm_error *err)
{
    if (r->step->skipped && r->engine->config.lie == GM_LIE_LEAVE)
        return gm_error_set(err, GM_UNAVAILABLE, "drill: a skipped step was drawn");
    if (!r->step->skipped)
        GM_TRY(step_rerun(r, err));
    gm_manifest_encode(&r->manifest, part_count(r), out);
    for (uint32_t i = 0; i < r->step->commit.task_count; i++) {
        gm_buf_append(out, r->parts[i].data, r->parts[i].size_bytes);
        const enum gm_status status = out->status != GM_OK ? out->status : r->parts[i].status;
        if (status != GM_OK)
            return gm_error_set(err, status, "there is no room for the evidence");
        gm_buf_fini(&r->parts[i]);
    }
    return GM_OK;
}

enum gm_status gm_engine_evidence(struct gm_engine *engine, const struct gm_held_step *step,
                                  const struct gm_query *query, struct gm_buf *out, bool *faulty,
                                  struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const uint32_t task_count = step->commit.task_count;
    struct rerun r = {.engine = engine, .step = step, .query = query, .manifest = step->manifest};
    const struct gm_recipe recipe = gm_feed_recipe(config->recipe, &step->commit.fed.feed);
    r.manifest.recipe = &recipe;
    r.manifest.programs = config->programs;
    *faulty = false;
    if (query->kind == GM_QUERY_ANSWERS) {
        gm_buf_append(out, step->answers, gm_feed_answers_bytes(&recipe));
        return out->status == GM_OK
                   ? GM_OK
                   : gm_error_set(err, out->status, "there is no room for the answers");
    }
    if (query->step != step->manifest.step || step->input == NULL)
        return gm_error_set(err, GM_INVALID, "the input of step %u is not held", query->step);
    GM_TRY(gm_query_check(query, &recipe, config->programs, err));
    r.parts = gm_mem_new(task_count, sizeof *r.parts);
    if (r.parts == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "evidence: not enough memory");
    for (uint32_t i = 0; i < task_count; i++)
        gm_buf_init(&r.parts[i], GM_SEGMENT_EVIDENCE_MAX);
    const enum gm_status status = evidence_make(&r, out, err);
    for (uint32_t i = 0; i < task_count; i++)
        gm_buf_fini(&r.parts[i]);
    gm_mem_free(r.parts);
    *faulty = r.faulty && config->lie == GM_LIE_NONE;
    return status;
}
