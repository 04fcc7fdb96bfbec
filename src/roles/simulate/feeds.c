/* Simulates fed jobs (job/feed.h), whose buyer supplies each step's data: both the buyer and the
   answers that the model generates. The fake hash of a step's answers inherits the taint (the mark
   of forgery) of the weights, and passes it on to the next step's training rows. */
#include <string.h>

#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"

enum {
    ROWS = 2,
    PROMPTS,
    ANSWERS,
    LENGTHENED,
    SHORTENED
}; /* These indexes start at 2, to differ from those of the seeds of states and evaluations. */

static struct gm_hash fake_blob_hash(const struct gm_sim_job *job, uint32_t step, uint32_t what,
                                     uint64_t taint)
{
    const struct gm_hash seed = gm_fake_output(&job->name, step, what);
    struct gm_hash name;
    gm_fake_roots_make(&seed, taint, &name, 1);
    return name;
}

static void feed_shards_randomize(const struct gm_recipe *recipe, struct gm_hash drawn,
                                  struct gm_feed *feed)
{
    const uint32_t number = drawn.bytes[1] % (recipe->class_count + 1);
    if (number > 0 && gm_length_class_trains(&recipe->classes[number - 1])) {
        feed->shard_class = number;
        feed->shard_count = recipe->classes[number - 1].shards_max;
    }
    feed->shard_count = 1 + drawn.bytes[0] % feed->shard_count;
}

struct gm_feed gm_simulate_feed_make(const struct gm_market_sim *sim, const struct gm_sim_job *job,
                                     uint32_t step, uint64_t taint)
{
    struct gm_feed feed = gm_feed_largest(&job->recipe);
    if (!job->recipe.fed)
        return (struct gm_feed){.shard_count = 0};
    if (feed.shard_count > 0 && step > 0) {
        feed.update_count = step - 1;
        feed.rows = fake_blob_hash(job, step, ROWS, taint);
        if (sim->losses_vary)
            feed_shards_randomize(&job->recipe, fake_blob_hash(job, step, ROWS, 0), &feed);
        if (step + 1 == job->recipe.step_count)
            feed.rollout_count = 0;
    } else {
        feed.shard_count = 0;
    }
    if (feed.rollout_count > 0)
        feed.prompts = fake_blob_hash(job, step, PROMPTS, 0);
    return feed;
}

struct gm_recipe gm_simulate_step_recipe(const struct gm_market_sim *sim,
                                         const struct gm_sim_job *job, uint32_t step)
{
    const struct gm_feed feed = gm_simulate_feed_make(sim, job, step, 0);
    return gm_feed_recipe(&job->inner, &feed);
}

struct gm_hash gm_simulate_answers_hash(const struct gm_sim_job *job, uint32_t step, uint64_t taint)
{
    return fake_blob_hash(job, step, ANSWERS, taint);
}

struct gm_hash gm_simulate_forged_answers_hash(const struct gm_sim_job *job, uint32_t step,
                                               uint64_t taint, enum gm_misconduct misconduct)
{
    return fake_blob_hash(job, step,
                          misconduct == GM_LENGTHENS_ANSWERS  ? LENGTHENED
                          : misconduct == GM_SHORTENS_ANSWERS ? SHORTENED
                                                              : ANSWERS,
                          taint);
}

static bool answers_are_of_kind(const struct gm_sim_job *job, uint32_t step,
                                const struct gm_hash *answers, uint32_t what)
{
    const struct gm_hash name = fake_blob_hash(job, step, what, gm_fake_root_taint_read(answers));
    return gm_hash_equal(&name, answers);
}

/* Honest answers get random lengths if `losses_vary` is set. Otherwise they all reach the length
   limit, as a price quote assumes. */
void gm_simulate_lengths_make(const struct gm_market_sim *sim, const struct gm_sim_job *job,
                              uint32_t step, const struct gm_hash *answers, struct gm_feed *feed,
                              uint8_t out[static GM_SIM_LENGTHS_BYTES])
{
    const struct gm_recipe *recipe = &job->recipe;
    if (gm_lengths_bytes(recipe, feed) == 0)
        return;
    const bool shortened = answers_are_of_kind(job, step, answers, SHORTENED),
               longest = !sim->losses_vary || answers_are_of_kind(job, step, answers, LENGTHENED);
    const struct gm_hash drawn = fake_blob_hash(job, step, ANSWERS, 0);
    const uint32_t count = feed->rollout_count * gm_feed_task_rows(recipe);
    const uint32_t tokens =
        shortened ? 1 : 1 + drawn.bytes[0] % (recipe->tokens_per_sample / 64 + 1);
    for (uint32_t task = 0; task < feed->rollout_count; task++) {
        const uint32_t positions =
            shortened ? 0 : drawn.bytes[1 + task % 8] % recipe->tokens_per_sample;
        out[GM_LENGTHS_HEAD_BYTES + task] = longest ? 0 : gm_lengths_class_for(recipe, positions);
    }
    gm_lengths_decoding_counts_set(
        out, longest ? (struct gm_decoding_counts){UINT32_MAX, 0, 0}
                     : (struct gm_decoding_counts){tokens, count * tokens, 0});
    feed->lengths = out;
}

/* A replay reads the answers that the first run generated, and commits the ones that it would have
   chosen itself. */
void gm_simulate_rollouts_commit(const struct gm_market_sim *sim, struct gm_sim_segment *segment,
                                 uint32_t step, struct gm_hash chosen,
                                 struct gm_step_commit *commit)
{
    struct gm_step_fed *fed = &commit->fed;
    fed->feed = segment->input.feed;
    if (fed->feed.rollout_count > 0) {
        fed->results = chosen;
        fed->answers =
            segment->terms.purpose == GM_SEGMENT_TRAIN ? chosen : segment->input.answers_blob;
    }
    gm_simulate_lengths_make(sim, segment->job, step, &fed->answers, &fed->feed, segment->lengths);
    memcpy(commit->validation, fed->results.bytes, sizeof commit->validation);
    gm_buf_append(&segment->answers, &fed->answers, sizeof fed->answers);
}

/* ---- the buyer ---- */

static bool can_read(const struct gm_sim_broker *at, const struct gm_key_public *buyer,
                     const struct gm_hash *root)
{
    return gm_blob_table_find(&at->blobs, root) != NULL &&
           gm_broker_may_read(at->broker, buyer, root);
}

enum gm_status gm_simulate_feed_next(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                     const struct gm_sim_job *job,
                                     const uint8_t id[static GM_ID_BYTES], struct gm_message *out,
                                     struct gm_error *err)
{
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_message *reply;
    struct gm_hash answers = {{0}};
    *out = (struct gm_message){.type = GM_MESSAGE_FEEDS_ASK, .feeds_ask.step = UINT64_MAX};
    memcpy(out->feeds_ask.job, id, GM_ID_BYTES);
    GM_TRY(gm_simulate_request(at, buyer, out, &reply, err));
    if (reply->type != GM_MESSAGE_FEEDS || !reply->feeds.wanted)
        return GM_OK;
    const uint32_t step = (uint32_t)reply->feeds.count;
    if (recipe->fed == GM_FED_ROWS_AND_PROMPTS && step > 0) {
        memcpy(answers.bytes, reply->feeds.answers, GM_HASH_SIZE);
        if (!can_read(at, buyer, &answers))
            return GM_OK;
    }
    const struct gm_feed feed =
        gm_simulate_feed_make(at->sim, job, step, gm_fake_root_taint_read(&answers));
    if (feed.shard_count > 0)
        GM_TRY(
            gm_simulate_blob_stage(at, buyer, &feed.rows, gm_feed_rows_bytes(recipe, &feed), err));
    if (feed.rollout_count > 0)
        GM_TRY(gm_simulate_blob_stage(at, buyer, &feed.prompts,
                                      gm_feed_prompts_bytes(recipe, &feed), err));
    *out = (struct gm_message){.type = GM_MESSAGE_FEED, .feed.step = step};
    memcpy(out->feed.job, id, GM_ID_BYTES);
    memcpy(out->feed.after, answers.bytes, GM_ROOT_BYTES);
    gm_feed_store(&feed, out->feed.feed);
    return GM_OK;
}

enum gm_status gm_simulate_jobs_feed(struct gm_market_sim *sim, struct gm_error *err)
{
    for (size_t i = 0; i < sim->job_count; i++) {
        const struct gm_sim_job *job = &sim->jobs[i];
        const struct gm_key_public buyer = gm_simulate_buyer_key(sim, job);
        struct gm_message feed;
        const struct gm_message *reply;
        if (!job->recipe.fed || sim->out->jobs[i].ended_ms != 0)
            continue;
        GM_TRY(gm_simulate_feed_next(sim->brokers, &buyer, job, job->id.bytes, &feed, err));
        if (feed.type == GM_MESSAGE_FEED)
            GM_TRY(gm_simulate_request(sim->brokers, &buyer, &feed, &reply, err));
    }
    return GM_OK;
}
