#include "roles/client/own_replays.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/trust/random.h"
#include "foundations/trust/token/attestation.h"
#include "roles/inputs/market_source.h"
#include "training/trainer/step.h"
#include "verification/segment/segment.h"

static const uint64_t TENSOR_BYTES_MAX = UINT64_C(16) << 30;

/* A result that the broker says it keeps. */
struct listed {
    uint32_t shard;
    struct gm_hash attestation;
};

struct redo {
    struct gm_market *market;
    const uint8_t *job;
    struct gm_recipe recipe;
    struct gm_recipe_programs programs;
    struct gm_buf program;                /* the one that was looked up last */
    struct gm_state_view before, weights; /* the step's state; the job's newest */
    struct listed *listed;                /* out->kept */
    char *folder;                         /* of the store */
    struct gm_blob_store *store;
    struct gm_data_sets data;
    bool data_ready;
    struct gm_market_source source;
    struct gm_executor *executor;
    struct gm_step_results shards; /* what came out, when the whole step is wanted */
    struct gm_redo *out;
};

/* ---- what the broker says before anything is drawn ---- */

static enum gm_status recipe_get(struct redo *redo, const struct gm_hash *expected,
                                 struct gm_error *err)
{
    const struct gm_hash *name = &redo->weights.recipe;
    struct gm_buf bytes;
    if (expected != NULL && !gm_hash_equal(name, expected))
        return gm_error_set(err, GM_UNTRUSTED, GM_RECIPE_DIFFERS);
    gm_buf_init(&bytes, GM_RECIPE_ENCODED_MAX);
    enum gm_status status = gm_transfer_get(&redo->market->transfer, name, &bytes, err);
    if (status == GM_OK)
        status = gm_recipe_decode(gm_buf_view(&bytes), &redo->recipe, err);
    gm_buf_fini(&bytes);
    if (status == GM_OK && redo->recipe.fed)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "a fed job is repeated whole instead: by `train` with its rollouts.jsonl as "
            "objective.record, or by `generate`");
    return status;
}

static enum gm_status program_bytes(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                    struct gm_error *err)
{
    struct redo *redo = ctx;
    gm_buf_fini(&redo->program);
    gm_buf_init(&redo->program, GM_PROGRAM_ENCODED_MAX);
    GM_TRY(gm_transfer_get(&redo->market->transfer, name, &redo->program, err));
    *out = gm_buf_view(&redo->program);
    return GM_OK;
}

/* One result must not stand for several. */
static enum gm_status listed_check(const struct redo *redo, struct gm_error *err)
{
    for (uint64_t i = 0; i < redo->out->kept; i++) {
        if (redo->listed[i].shard >= redo->recipe.shard_count ||
            (i > 0 && redo->listed[i].shard <= redo->listed[i - 1].shard))
            return gm_error_set(err, GM_UNTRUSTED,
                                "the broker lists results that the job does not have");
        for (uint64_t j = 0; j < i; j++) {
            if (gm_hash_equal(&redo->listed[i].attestation, &redo->listed[j].attestation))
                return gm_error_set(err, GM_UNTRUSTED,
                                    "the broker shows one result for gradients %" PRIu32
                                    " and %" PRIu32 " of step %" PRIu32,
                                    redo->listed[j].shard, redo->listed[i].shard, redo->out->step);
        }
    }
    return GM_OK;
}

static enum gm_status listed_get(struct redo *redo, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_KEPT_ASK};
    struct gm_reply reply;
    memcpy(request.kept_ask.job, redo->job, GM_ID_BYTES);
    GM_TRY(gm_market_ask(redo->market, &request, GM_MESSAGE_KEPT, &reply, err));
    const struct gm_msg_kept *kept = &reply.message.kept;
    enum gm_status status = GM_OK;
    redo->out->kept = kept->results.size_bytes / GM_KEPT_BYTES;
    redo->listed = gm_mem_new(redo->out->kept, sizeof *redo->listed);
    if (redo->listed == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    else if (kept->step >= redo->recipe.step_count || redo->out->kept == 0)
        status = gm_error_set(err, GM_UNTRUSTED,
                              "the broker lists results of a step that the job does not have");
    redo->out->step = (uint32_t)kept->step;
    for (uint64_t i = 0; i < redo->out->kept && status == GM_OK; i++) {
        const uint8_t *at = kept->results.data + i * GM_KEPT_BYTES;
        redo->listed[i].shard = gm_load_u32(at);
        memcpy(redo->listed[i].attestation.bytes, at + 4, GM_HASH_SIZE);
    }
    gm_reply_fini(&reply);
    return status == GM_OK ? listed_check(redo, err) : status;
}

static enum gm_status job_open(struct redo *redo, const struct gm_hash *recipe,
                               struct gm_error *err)
{
    const struct gm_blob_lookup lookup = {redo, program_bytes};
    GM_TRY(gm_state_view_get(redo->market, redo->job, UINT64_MAX, &redo->weights, err));
    GM_TRY(recipe_get(redo, recipe, err));
    GM_TRY(gm_recipe_programs_load(&redo->recipe, &lookup, &redo->programs, err));
    GM_TRY(listed_get(redo, err));
    redo->out->shard_count = redo->recipe.shard_count;
    redo->out->rounds = gm_diloco_is_outer(&redo->recipe);
    GM_TRY(gm_state_view_get(redo->market, redo->job, redo->out->step, &redo->before, err));
    if (redo->before.root_count != redo->recipe.state_count ||
        redo->weights.root_count != redo->recipe.state_count)
        return gm_error_set(err, GM_UNTRUSTED, "the broker's list of weights does not fit the job");
    return GM_OK;
}

/* ---- one result ---- */

static struct gm_step step_of(const struct redo *redo)
{
    return (struct gm_step){.recipe = &redo->recipe,
                            .programs = &redo->programs,
                            .executor = redo->executor,
                            .number = redo->out->step,
                            .state = redo->before.roots};
}

/* A replica is no single task, and leaves `name` as it is. */
static enum gm_status gradient_run(struct redo *redo, uint32_t shard, struct gm_hash *name,
                                   struct gm_task_result *out, struct gm_error *err)
{
    struct gm_task task;
    const struct gm_step step = step_of(redo);
    const struct gm_task_id id = {GM_TASK_GRADIENT, redo->out->step, 0, shard};
    if (redo->out->rounds)
        return gm_step_gradient(&step, shard, out, err);
    enum gm_status status = gm_graph_task(&redo->recipe, &redo->programs, id, redo->before.roots,
                                          redo->recipe.param_count, &task);
    if (status != GM_OK)
        return gm_error_set(err, status, "step %u: the gradient task cannot be made", id.step);
    status = gm_task_hash(&task, name);
    if (status == GM_OK)
        status = gm_executor_run(redo->executor, &task, out, err);
    gm_task_fini(&task);
    return status;
}

/* A replica's attestation is that of a segment, whose name also depends on the terms of its lease.
   Its result shows which replica it is. */
static const char *replica_fault(const struct redo *redo, const struct gm_work *said,
                                 const struct gm_task_result *own)
{
    const struct gm_hash weights = gm_state_root(redo->before.roots, redo->recipe.param_count);
    const struct gm_hash roots[GM_REPLICA_OUTPUTS] = {own->outputs[GM_REPLICA_LOSS].root,
                                                      own->outputs[GM_REPLICA_UPDATE].root};
    const struct gm_hash result = gm_state_root(roots, GM_REPLICA_OUTPUTS);
    if (!gm_hash_equal(&said->program, &redo->weights.recipe) ||
        !gm_hash_equal(&said->inputs_root, &weights))
        return "a result of another job or round";
    return gm_hash_equal(&said->outputs_root, &result) ? NULL
                                                       : "differs from the recomputed result";
}

/* What is wrong with the result that the broker shows; NULL: nothing is. */
static const char *fault_of(const struct redo *redo, const struct listed *listed,
                            struct gm_bytes token, struct gm_attestation *said,
                            const struct gm_hash *task, const struct gm_task_result *own)
{
    const struct gm_hash name = gm_token_hash(token);
    if (!gm_hash_equal(&name, &listed->attestation))
        return "not the result that the broker had listed";
    if (gm_attestation_open(said, token, NULL) != GM_OK)
        return "not signed by any key";
    if (redo->out->rounds)
        return replica_fault(redo, &said->work, own);
    if (!gm_hash_equal(&said->work.task, task))
        return "a result of another task";
    /* A trusted worker makes no trace of its segments. */
    if (!gm_hash_equal(&said->work.outputs_root, &own->outputs_root) ||
        (said->work.has_trace && !gm_hash_equal(&said->work.trace_root, &own->trace_root)))
        return "differs from the recomputed result";
    return NULL;
}

static void wrong_note(struct redo *redo, uint32_t shard, const char *why,
                       const struct gm_attestation *said)
{
    static const struct gm_key_public nobody;
    char hex[GM_KEY_HEX_SIZE];
    bool is_signed = said != NULL && !gm_key_public_equal(&said->worker, &nobody);
    const bool rounds = redo->out->rounds; /* people count them and replicas from 1 */
    if (redo->out->wrong[0] == '\0')
        (void)snprintf(redo->out->wrong, sizeof redo->out->wrong,
                       "%s %" PRIu32 ", %s %" PRIu32 ": %s%s%s", rounds ? "round" : "step",
                       redo->out->step + rounds, rounds ? "replica" : "gradient", shard + rounds,
                       why, is_signed ? "; signed by " : "",
                       is_signed ? gm_key_public_hex(hex, &said->worker) : "");
}

static enum gm_status result_redo(struct redo *redo, const struct listed *listed,
                                  struct gm_error *err)
{
    struct gm_message request = {
        .type = GM_MESSAGE_RESULT_ASK,
        .result_ask = {.step = redo->out->step, .shard = listed->shard},
    };
    struct gm_attestation said = {0};
    struct gm_task_result own;
    struct gm_hash task;
    struct gm_reply reply;
    memcpy(request.result_ask.job, redo->job, GM_ID_BYTES);
    redo->out->drawn++;
    enum gm_status status = gm_market_ask(redo->market, &request, GM_MESSAGE_RESULT, &reply, err);
    bool shown = status == GM_OK;
    if (shown)
        status = gradient_run(redo, listed->shard, &task, &own, err);
    if (status == GM_OK) {
        const char *fault =
            fault_of(redo, listed, reply.message.result.attestation, &said, &task, &own);
        redo->out->right += fault == NULL;
        if (fault != NULL)
            wrong_note(redo, listed->shard, fault, &said);
        if (redo->shards.results != NULL)
            redo->shards.results[listed->shard] = own;
        else
            gm_task_result_drop(redo->executor, &own);
    } else if (status == GM_NOT_FOUND) {
        redo->out->gone++;
        wrong_note(redo, listed->shard, "gone from the broker after it was listed", NULL);
        status = GM_OK;
    }
    if (shown)
        gm_reply_fini(&reply);
    return status;
}

static uint64_t draw_below(uint64_t limit)
{
    uint64_t drawn;
    do {
        gm_random_fill(&drawn, sizeof drawn);
    } while (drawn >= UINT64_MAX - UINT64_MAX % limit);
    return drawn % limit;
}

/* The first `count` places of a shuffled list of all. */
static enum gm_status draws_redo(struct redo *redo, uint64_t count, struct gm_error *err)
{
    for (uint64_t i = 0; i < count && i < redo->out->kept; i++) {
        uint64_t other = i + draw_below(redo->out->kept - i);
        struct listed drawn = redo->listed[other];
        redo->listed[other] = redo->listed[i];
        redo->listed[i] = drawn;
        GM_TRY(result_redo(redo, &drawn, err));
    }
    return GM_OK;
}

/* ---- from the results to the weights ---- */

/* The broker need not keep every result of a wide step: the others are computed all the same. */
static enum gm_status shard_take(void *ctx, uint32_t shard, struct gm_task_result *out,
                                 struct gm_error *err)
{
    struct redo *redo = ctx;
    struct gm_hash name;
    if (redo->shards.results[shard].outputs == NULL)
        return gradient_run(redo, shard, &name, out, err);
    *out = redo->shards.results[shard];
    redo->shards.results[shard] = (struct gm_task_result){0};
    return GM_OK;
}

static enum gm_status weights_compare(struct redo *redo, const struct gm_step *step,
                                      struct gm_error *err)
{
    struct gm_step_results reduced;
    struct gm_task_result next;
    GM_TRY(gm_step_reduce(step, shard_take, redo, &reduced, err));
    enum gm_status status = gm_step_update(step, &reduced, &next, err);
    gm_step_results_drop(&reduced, redo->executor);
    if (status != GM_OK)
        return status;
    redo->out->weights = GM_REDO_TIED;
    for (uint32_t i = 0; i < redo->recipe.state_count; i++) {
        if (!gm_hash_equal(&next.outputs[i].root, &redo->weights.roots[i]))
            redo->out->weights = GM_REDO_OTHERS;
    }
    gm_task_result_drop(redo->executor, &next);
    return GM_OK;
}

static enum gm_status weights_redo(struct redo *redo, struct gm_error *err)
{
    const struct gm_step step = step_of(redo);
    enum gm_status status = weights_compare(redo, &step, err);
    if (status != GM_DIVERGED)
        return status;
    redo->out->weights = GM_REDO_OTHERS;
    return GM_OK;
}

static enum gm_status all_redo(struct redo *redo, uint64_t count, struct gm_error *err)
{
    bool whole =
        count >= redo->recipe.shard_count && redo->weights.step == (uint64_t)redo->out->step + 1;
    if (whole)
        GM_TRY(gm_step_results_new(&redo->shards, redo->recipe.shard_count, err));
    GM_TRY(draws_redo(redo, count, err));
    return whole && redo->out->right == redo->out->drawn ? weights_redo(redo, err) : GM_OK;
}

/* ---- the whole ---- */

static enum gm_status tools_make(struct redo *redo, struct gm_device *device, struct gm_error *err)
{
    GM_TRY(gm_scratch_make(&redo->folder, err));
    GM_TRY(gm_blob_store_open(redo->folder, 0, &redo->store, err));
    GM_TRY(gm_data_sets_init(&redo->data, redo->store, err));
    redo->data_ready = true;
    gm_market_source_init(&redo->source, &redo->market->transfer, &redo->data, TENSOR_BYTES_MAX);
    const struct gm_task_source view = gm_market_source_view(&redo->source);
    GM_TRY(gm_executor_new(device, &view, true, &redo->executor, err));
    gm_executor_set_keeping(redo->executor, false); /* nobody audits the buyer */
    return GM_OK;
}

static void redo_fini(struct redo *redo)
{
    gm_step_results_drop(&redo->shards, redo->executor);
    gm_executor_free(redo->executor);
    if (redo->data_ready) {
        gm_market_source_fini(&redo->source);
        gm_data_sets_fini(&redo->data);
    }
    gm_blob_store_close(redo->store);
    gm_scratch_remove(redo->folder);
    gm_mem_free(redo->listed);
    gm_state_view_fini(&redo->before);
    gm_state_view_fini(&redo->weights);
    gm_recipe_programs_fini(&redo->programs);
    gm_recipe_fini(&redo->recipe);
    gm_buf_fini(&redo->program);
}

enum gm_status gm_redo_run(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                           struct gm_device *device, const struct gm_hash *recipe, uint64_t count,
                           struct gm_redo *out, struct gm_error *err)
{
    struct redo redo = {.market = market, .job = id, .out = out};
    *out = (struct gm_redo){.drawn = 0};
    gm_buf_init(&redo.program, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = job_open(&redo, recipe, err);
    if (status == GM_OK)
        status = tools_make(&redo, device, err);
    if (status == GM_OK)
        status = all_redo(&redo, count, err);
    redo_fini(&redo);
    return status;
}
