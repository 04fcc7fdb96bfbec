#include "roles/client/advice.h"

#include <stdio.h>

#include "foundations/base/text.h"

/* DiLoCo is only advised within these limits, where its effect on the loss has been measured on
   very small models (bench/results/diloco.md). */
enum { REPLICAS_MAX = 8, ROUNDS_MIN = 50, INNER_STEPS_FEW = 30, INNER_STEPS_MANY = 100 };
/* DiLoCo raises the loss, so it must be GAIN_TIMES as fast and save GAIN_S seconds. More replicas
   or longer rounds must be another MORE_TIMES as fast. */
static const double GAIN_TIMES = 1.5, GAIN_S = 600, MORE_TIMES = 1.15;

/* The batch may grow by 1/BATCH_PART, so that the number of replicas divides it. */
enum { BATCH_PART = 4 };
enum { OPTIONS_SIZE = 192 };

/* ---- the decision ---- */

static uint32_t capable_device_count(const struct gm_estimate *quote)
{
    return quote->device_count + quote->rounds.slow_count;
}

/* Returns the job with another batch size, the same number of steps, and shards no larger than
   before. */
static struct gm_estimate_job job_rebatch(const struct gm_estimate_job *job, uint32_t batch,
                                          uint32_t replicas)
{
    struct gm_estimate_job out = *job;
    const uint32_t own = job->recipe.samples_per_step;
    const double gradients_flops = job->gradient_flops * job->recipe.shard_count;
    uint32_t size = own / job->recipe.shard_count;
    if (batch == own)
        return out;
    while (batch / replicas % size != 0)
        size--;
    out.recipe.samples_per_step = batch;
    out.recipe.shard_count = batch / size;
    out.gradient_flops = gradients_flops * size / own;
    out.sizes.cost.step_flops += (uint64_t)(gradients_flops * (batch - own) / own);
    return out;
}

static void diloco_setting_try(const struct gm_estimate_job *job,
                               const struct gm_estimate_market *market, uint32_t batch,
                               uint32_t replicas, uint32_t inner_steps, struct gm_advice *best)
{
    const struct gm_estimate_job whole = job_rebatch(job, batch, replicas);
    const struct gm_estimate_job divided =
        gm_estimate_job_with_diloco(&whole, replicas, inner_steps);
    const struct gm_estimate quote = gm_estimate_make(&divided, market, 0);
    const uint32_t shards = divided.recipe.diloco.shard_count * replicas;
    if (quote.seconds == 0 || replicas > capable_device_count(&quote) ||
        (best->replicas != 0 && quote.seconds_high * MORE_TIMES > best->seconds))
        return;
    best->replicas = replicas;
    best->inner_steps = inner_steps;
    best->batch = batch == job->recipe.samples_per_step ? 0 : batch;
    best->shards = shards == job->recipe.shard_count && best->batch == 0 ? 0 : shards;
    best->device_count = quote.device_count;
    best->seconds = quote.seconds_high;
    best->assumes_links = quote.seconds_high > quote.seconds;
}

/* Tries each number of replicas with the smallest batch that it divides, up to `batch_max`, and
   keeps the fastest in `best`. Returns whether that one saves enough time. */
static bool diloco_settings_try(const struct gm_estimate_job *job,
                                const struct gm_estimate_market *market, uint32_t batch_max,
                                struct gm_advice *best)
{
    for (uint32_t replicas = 2; replicas <= REPLICAS_MAX; replicas++) {
        const uint32_t batch = (job->recipe.samples_per_step + replicas - 1) / replicas * replicas;
        if (batch > batch_max)
            continue;
        diloco_setting_try(job, market, batch, replicas, INNER_STEPS_FEW, best);
        if (job->recipe.step_count >= ROUNDS_MIN * INNER_STEPS_MANY)
            diloco_setting_try(job, market, batch, replicas, INNER_STEPS_MANY, best);
    }
    return best->replicas != 0 && best->plain_seconds >= GAIN_TIMES * best->seconds &&
           best->plain_seconds - best->seconds >= GAIN_S;
}

static enum gm_advice_verdict diloco_settings_choose(const struct gm_estimate_job *job,
                                                     const struct gm_estimate_market *market,
                                                     struct gm_advice *advice)
{
    const uint32_t batch = job->recipe.samples_per_step;
    const struct gm_estimate_job pair = gm_estimate_job_with_diloco(job, 2, INNER_STEPS_FEW);
    const struct gm_estimate paired = gm_estimate_make(&pair, market, 0);
    const struct gm_estimate plain = gm_estimate_make(job, market, 0);
    advice->plain_seconds = plain.seconds_high;
    advice->trusted_bytes =
        gm_estimate_job_with_diloco(job, REPLICAS_MAX, 1).sizes.memory[GM_TASK_UPDATE].plain_bytes;
    if (capable_device_count(&paired) < 2)
        return GM_ADVICE_FEW_WORKERS;
    if (paired.lacks_trusted)
        return GM_ADVICE_NO_TRUSTED;
    if (job->recipe.step_count < ROUNDS_MIN * INNER_STEPS_FEW)
        return GM_ADVICE_SHORT_JOB;
    if (plain.seconds == 0 || paired.seconds == 0)
        return GM_ADVICE_UNKNOWN_SPEED;
    if (diloco_settings_try(job, market, batch, advice) ||
        diloco_settings_try(job, market, batch + batch / BATCH_PART, advice))
        return GM_ADVICE_FASTER;
    if (advice->replicas == 0)
        return GM_ADVICE_BATCH;
    if (advice->device_count < 2)
        return GM_ADVICE_UNEQUAL;
    return !plain.in_segments && !advice->assumes_links ? GM_ADVICE_FAST_LINKS
                                                        : GM_ADVICE_LITTLE_GAIN;
}

struct gm_advice gm_advice_make(const struct gm_estimate_job *job,
                                const struct gm_estimate_market *market)
{
    const struct gm_recipe *recipe = &job->recipe;
    struct gm_advice advice = {.verdict = GM_ADVICE_NONE};
    if (gm_diloco_is_outer(recipe) || job->first_step != 0 || !gm_segment_suits(recipe) ||
        recipe->second_first != 0 || recipe->fed || market->segments == GM_SEGMENTS_NEVER)
        return advice;
    advice.verdict = diloco_settings_choose(job, market, &advice);
    return advice;
}

/* ---- the advice as text and JSON ---- */

static const struct {
    const char *name, *text;
} reasons[] = {
    [GM_ADVICE_UNKNOWN_SPEED] = {"unknown_speed", "the job's time is not known"},
    [GM_ADVICE_FEW_WORKERS] = {"few_workers",
                               "fewer than two connected devices could run a replica of this job"},
    [GM_ADVICE_NO_TRUSTED] = {"no_trusted_worker",
                              "the outer step needs a trusted worker that has "},
    [GM_ADVICE_BATCH] = {"batch", "train.batch cannot be divided among the connected devices"},
    [GM_ADVICE_SHORT_JOB] =
        {"short_job", "the job has fewer than 1,500 steps, too few for DiLoCo's loss to be known"},
    [GM_ADVICE_FAST_LINKS] = {"fast_links",
                              "the links are fast enough for the devices to share every step"},
    [GM_ADVICE_LITTLE_GAIN] = {"little_gain", "DiLoCo would save too little of this job's time"},
    [GM_ADVICE_UNEQUAL] =
        {"unequal_devices",
         "one device is so much faster than the others that it would run all replicas"},
};

static const char *options_text(const struct gm_advice *advice, char out[static OPTIONS_SIZE])
{
    const int length = snprintf(out, OPTIONS_SIZE,
                                "--set train.diloco.replicas=%u --set train.diloco.inner_steps=%u",
                                advice->replicas, advice->inner_steps);
    if (advice->batch != 0)
        (void)snprintf(out + length, OPTIONS_SIZE - (size_t)length,
                       " --set train.batch=%u --set train.shards=%u", advice->batch,
                       advice->shards);
    else if (advice->shards != 0)
        (void)snprintf(out + length, OPTIONS_SIZE - (size_t)length, " --set train.shards=%u",
                       advice->shards);
    return out;
}

static const char *job_file_line_text(const struct gm_advice *advice, char out[static OPTIONS_SIZE])
{
    const int length =
        snprintf(out, OPTIONS_SIZE, "\"diloco\": {\"replicas\": %u, \"inner_steps\": %u}",
                 advice->replicas, advice->inner_steps);
    if (advice->batch != 0)
        (void)snprintf(out + length, OPTIONS_SIZE - (size_t)length,
                       ", \"batch\": %u, \"shards\": %u", advice->batch, advice->shards);
    else if (advice->shards != 0)
        (void)snprintf(out + length, OPTIONS_SIZE - (size_t)length, ", \"shards\": %u",
                       advice->shards);
    return out;
}

const char *gm_advice_text(const struct gm_advice *advice, char out[static GM_ADVICE_TEXT_SIZE])
{
    char with[GM_TEXT_SIZE_CHARS], without[GM_TEXT_SIZE_CHARS], line[OPTIONS_SIZE];
    const bool few = advice->inner_steps == INNER_STEPS_FEW;
    if (advice->verdict == GM_ADVICE_NONE)
        out[0] = '\0';
    else if (advice->verdict != GM_ADVICE_FASTER && advice->replicas != 0)
        (void)snprintf(out, GM_ADVICE_TEXT_SIZE,
                       "replicas no: %s (about %s with %u replicas, and %s without)\n",
                       reasons[advice->verdict].text, gm_text_from_seconds(with, advice->seconds),
                       advice->replicas, gm_text_from_seconds(without, advice->plain_seconds));
    else if (advice->verdict != GM_ADVICE_FASTER)
        (void)snprintf(
            out, GM_ADVICE_TEXT_SIZE, "replicas no: %s%s\n", reasons[advice->verdict].text,
            advice->verdict == GM_ADVICE_NO_TRUSTED ? gm_text_from_size(with, advice->trusted_bytes)
                                                    : "");
    else
        (void)snprintf(
            out, GM_ADVICE_TEXT_SIZE,
            "replicas yes: about %s instead of %s%s. Add to \"train\":\n"
            "             %s\n"
            "         DiLoCo gives other weights and a higher loss. On very small models, with %u\n"
            "         inner steps, it was about %d %% higher for an adapter and %d %% from "
            "scratch.\n"
            "         It has not been measured on large models.\n",
            gm_text_from_seconds(with, advice->seconds),
            gm_text_from_seconds(without, advice->plain_seconds),
            advice->assumes_links ? ", if the new links are home connections" : "",
            job_file_line_text(advice, line), advice->inner_steps, few ? 2 : 4, few ? 6 : 9);
    return out;
}

json_t *gm_advice_json(const struct gm_advice *advice)
{
    char text[GM_ADVICE_TEXT_SIZE], line[OPTIONS_SIZE], options[OPTIONS_SIZE];
    if (advice->verdict == GM_ADVICE_NONE)
        return json_null();
    if (advice->verdict != GM_ADVICE_FASTER)
        return json_pack("{s:b, s:s, s:s}", "faster", false, "reason",
                         reasons[advice->verdict].name, "text", gm_advice_text(advice, text));
    return json_pack("{s:b, s:I, s:I, s:o, s:o, s:f, s:f, s:s, s:s, s:s}", "faster", true,
                     "replicas", (json_int_t)advice->replicas, "inner_steps",
                     (json_int_t)advice->inner_steps, "batch",
                     advice->batch != 0 ? json_integer(advice->batch) : json_null(), "shards",
                     advice->shards != 0 ? json_integer(advice->shards) : json_null(), "seconds",
                     advice->seconds, "seconds_without", advice->plain_seconds, "line",
                     job_file_line_text(advice, line), "options", options_text(advice, options),
                     "text", gm_advice_text(advice, text));
}
