#include "train/compose/compose_prompts.h"

#include <inttypes.h>

#include "base/mem.h"
#include "model/job/job_profile.h"
#include "train/compose/compose_data.h"
#include "trust/blake3/blake3.h"

/* Small enough that a step's last shard wastes little, and large enough for a GPU's matmuls. */
enum { SHARD_TOKENS = 1024 };

static enum gm_status speech_open(const struct gm_composed *composed, struct gm_token_io *out,
                                  struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const enum gm_status status =
        job->base != NULL ? gm_compose_files_open(job, &out->voice, err) : GM_NOT_FOUND;
    out->kind = gm_token_io_kind(status == GM_OK, composed->model->vocab);
    return status == GM_NOT_FOUND && job->chat_template == NULL ? GM_OK : status;
}

/* An answer's last token is only a target, so a row holds one token more than "seq". */
static enum gm_status prompts_read(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const uint32_t most = out->model->kept_positions;
    struct gm_job_prompts *prompts = out->prompts = gm_mem_new(1, sizeof *prompts);
    if (prompts == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    prompts->holds = 1;
    if (job->train.seq > most)
        return gm_json_fail(job->doc, "train.seq", GM_INVALID, err,
                            "the model answers in at most %u positions", most);
    GM_TRY(speech_open(out, &prompts->speech, err));
    const struct gm_prompt_options options = {
        .model = out->model,
        .speech = &prompts->speech,
        .columns = job->data.columns,
        .positions = job->train.seq != 0 ? (uint32_t)gm_u64_min(job->train.seq + 1, most) : most,
        .stop = gm_blob_store_cancelled(out->store)};
    char *pattern = gm_compose_pattern(job, job->data.path);
    const enum gm_status status = pattern != NULL
                                      ? gm_prompts_read(pattern, &options, &prompts->read, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(pattern);
    return status;
}

static uint64_t shards_choose(const struct gm_job_train *train)
{
    uint64_t rows = gm_u64_min(train->batch, gm_u64_max(1, SHARD_TOKENS / train->seq));
    while (rows > 1 && train->batch % rows != 0)
        rows--;
    uint64_t shards = gm_u64_min(rows > 1 ? train->batch / rows : train->batch, GM_JOB_SHARDS_MAX);
    while (shards > 1 && train->batch % shards != 0)
        shards--;
    return shards;
}

enum gm_status gm_compose_prompts(struct gm_composed *out, struct gm_error *err)
{
    struct gm_job *job = out->job;
    struct gm_job_train *train = &job->train;
    GM_TRY(gm_decode_profile_check(job->profile, err));
    if (train->batch % job->grpo.answers != 0)
        return gm_json_fail(
            job->doc, "train.batch", GM_INVALID, err,
            "counts answers, so it must be a multiple of objective.answers, %" PRIu64,
            job->grpo.answers);
    if (out->prompts == NULL)
        GM_TRY(prompts_read(out, err));
    const struct gm_prompts *prompts = &out->prompts->read;
    const bool sharded =
        json_object_get(json_object_get(job->doc->root, "train"), "shards") != NULL;
    if (job->grpo.only_answers && !sharded) /* idle rows are paid, too */
        train->batch = gm_u64_min(train->batch, gm_composed_answer_count(out));
    if (train->seq == 0)
        train->seq =
            gm_u64_max(2, gm_u64_min(prompts->longest + job->grpo.tokens, prompts->positions)) - 1;
    if (train->shards == 1 && !sharded)
        train->shards = shards_choose(train);
    out->text.turn_end = prompts->turn_end;
    if (job->grpo.only_answers)
        train->steps = (gm_composed_answer_count(out) + train->batch - 1) / train->batch;
    gm_job_complete(job, gm_prompts_count(prompts) * job->grpo.answers);
    if (train->steps > GM_JOB_STEPS_MAX || train->steps * train->batch > UINT32_MAX)
        return gm_json_fail(job->doc, "train", GM_LIMIT, err,
                            "a job has at most %d steps and %u answers", GM_JOB_STEPS_MAX,
                            UINT32_MAX);
    return GM_OK;
}

static void word_hash(struct gm_blake3 *hasher, uint32_t word)
{
    uint8_t bytes[sizeof word];
    gm_store_u32(bytes, word);
    gm_blake3_update(hasher, bytes, sizeof bytes);
}

static void list_hash(struct gm_blake3 *hasher, const uint32_t *words, uint32_t count)
{
    word_hash(hasher, count);
    for (uint32_t i = 0; i < count; i++)
        word_hash(hasher, words[i]);
}

/* The temperature is in the gradient program, and the seed in the slices. */
static struct gm_hash prompts_hash(const struct gm_prompts *prompts, const struct gm_job_grpo *grpo)
{
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, "gradmill 2026-12-29 prompts 1");
    word_hash(&hasher, (uint32_t)grpo->answers);
    for (size_t i = 0; i < gm_prompts_count(prompts); i++) {
        const struct gm_decode_request request =
            gm_prompts_request(prompts, i, (uint32_t)grpo->tokens, 0, 1);
        list_hash(&hasher, request.tokens, request.count);
        list_hash(&hasher, request.ends->tokens, request.ends->count);
        word_hash(&hasher, request.tokens_max);
    }
    return gm_blake3_final(&hasher);
}

void gm_compose_prompt_slices(struct gm_composed *out)
{
    const struct gm_job_train *train = &out->job->train;
    const uint64_t count = gm_prompts_count(&out->prompts->read);
    const struct gm_slice slice = {
        .kind = GM_SLICE_ROWS,
        .root = prompts_hash(&out->prompts->read, &out->job->grpo),
        .desc = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){count, train->seq}),
        .samples_total = count,
        .count = 1,
        .shuffle = !out->job->grpo.only_answers,
        .order_seed = train->seed};
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
        out->recipe.train[i] = out->recipe.evaluate[i] = slice;
}

uint64_t gm_composed_answer_count(const struct gm_composed *composed)
{
    const struct gm_job *job = composed->job;
    return job->grpo.only_answers ? gm_prompts_count(&composed->prompts->read) * job->grpo.answers
                                  : job->train.steps * job->train.batch;
}

struct gm_decode_request gm_composed_request(const struct gm_composed *composed, uint32_t number,
                                             uint64_t *index)
{
    const struct gm_job_grpo *grpo = &composed->job->grpo;
    const uint32_t group = (uint32_t)grpo->answers;
    *index = gm_slice_sample(&composed->recipe.train[0], number / group);
    return gm_prompts_request(&composed->prompts->read, *index, (uint32_t)grpo->tokens,
                              number - number % group, group);
}

void gm_job_prompts_release(struct gm_job_prompts *prompts)
{
    if (prompts == NULL || --prompts->holds > 0)
        return;
    gm_prompts_fini(&prompts->read);
    gm_token_io_close(&prompts->speech);
    gm_mem_free(prompts);
}
