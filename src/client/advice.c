#include "client/advice.h"

#include <stdio.h>

#include "base/text.h"
#include "message/features.h"

/* The loss has been measured within these limits (bench/results/diloco-loss.md). */
enum { REPLICAS_MAX = 8, ROUNDS_MIN = 50, INNER_STEPS_FEW = 30, INNER_STEPS_MANY = 100 };
/* Replicas cost loss. So they must gain this much, and more of them or longer rounds that much. */
static const double GAIN_TIMES = 1.5, GAIN_S = 600, MORE_TIMES = 1.15;

enum { OPTIONS_SIZE = 128 };

/* ---- the decision ---- */

static void candidate_weigh(const struct gm_estimate_job *job,
                            const struct gm_estimate_market *market, uint32_t replicas,
                            uint32_t inner_steps, struct gm_advice *best)
{
    const struct gm_estimate_job divided = gm_estimate_job_divide(job, replicas, inner_steps);
    const struct gm_estimate quote = gm_estimate_make(&divided, market, 0);
    const uint32_t shards = divided.recipe.diloco.shard_count * replicas;
    if (quote.seconds == 0 || replicas > quote.device_count ||
        (best->replicas != 0 && quote.seconds_high * MORE_TIMES > best->seconds))
        return;
    best->replicas = replicas;
    best->inner_steps = inner_steps;
    best->shards = shards == job->recipe.shard_count ? 0 : shards;
    best->seconds = quote.seconds_high;
    best->assumes_links = quote.seconds_high > quote.seconds;
}

static enum gm_advice_verdict numbers_choose(const struct gm_estimate_job *job,
                                             const struct gm_estimate_market *market,
                                             struct gm_advice *advice)
{
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_estimate_job pair = gm_estimate_job_divide(job, 2, INNER_STEPS_FEW);
    const struct gm_estimate paired = gm_estimate_make(&pair, market, 0);
    const struct gm_estimate plain = gm_estimate_make(job, market, 0);
    advice->plain_seconds = plain.seconds_high;
    advice->house_bytes = gm_estimate_job_divide(job, REPLICAS_MAX, 1).outer.plain_bytes;
    if (paired.device_count < 2)
        return GM_ADVICE_FEW_WORKERS;
    if (paired.lacks_house)
        return GM_ADVICE_NO_HOUSE;
    if (recipe->step_count < ROUNDS_MIN * INNER_STEPS_FEW)
        return GM_ADVICE_SHORT_JOB;
    if (plain.seconds == 0 || paired.seconds == 0)
        return GM_ADVICE_UNKNOWN_SPEED;
    for (uint32_t replicas = 2; replicas <= REPLICAS_MAX; replicas++) {
        if (recipe->samples_per_step % replicas != 0)
            continue;
        candidate_weigh(job, market, replicas, INNER_STEPS_FEW, advice);
        if (recipe->step_count >= ROUNDS_MIN * INNER_STEPS_MANY)
            candidate_weigh(job, market, replicas, INNER_STEPS_MANY, advice);
    }
    if (advice->replicas == 0)
        return GM_ADVICE_BATCH;
    if (advice->plain_seconds >= GAIN_TIMES * advice->seconds &&
        advice->plain_seconds - advice->seconds >= GAIN_S)
        return GM_ADVICE_FASTER;
    return !plain.in_segments && !advice->assumes_links ? GM_ADVICE_FAST_LINKS
                                                        : GM_ADVICE_LITTLE_GAIN;
}

struct gm_advice gm_advice_make(const struct gm_estimate_job *job,
                                const struct gm_estimate_market *market)
{
    const struct gm_recipe *recipe = &job->recipe;
    struct gm_advice advice = {.verdict = GM_ADVICE_NONE};
    if (gm_diloco_is_outer(recipe) || job->first_step != 0 || !gm_segment_suits(recipe) ||
        recipe->second_first != 0)
        return advice;
    advice.verdict = (market->features & GM_FEATURE_DILOCO) == 0
                         ? GM_ADVICE_OLD_BROKER
                         : numbers_choose(job, market, &advice);
    return advice;
}

/* ---- its words ---- */

static const struct {
    const char *name, *text;
} reasons[] = {
    [GM_ADVICE_OLD_BROKER] = {"old_broker", "this broker is too old for DiLoCo"},
    [GM_ADVICE_UNKNOWN_SPEED] = {"unknown_speed", "the job's time is not known"},
    [GM_ADVICE_FEW_WORKERS] = {"few_workers",
                               "fewer than two connected devices could run a replica of this job"},
    [GM_ADVICE_NO_HOUSE] = {"no_trusted_worker",
                            "the outer step needs a trusted worker that knows DiLoCo and has "},
    [GM_ADVICE_BATCH] = {"batch", "train.batch cannot be divided among the connected devices"},
    [GM_ADVICE_SHORT_JOB] = {"short_job", "the job has too few steps for DiLoCo to keep its loss"},
    [GM_ADVICE_FAST_LINKS] = {"fast_links",
                              "the links are fast enough for the devices to share every step"},
    [GM_ADVICE_LITTLE_GAIN] = {"little_gain", "DiLoCo would save too little of this job's time"},
};

static const char *options_text(const struct gm_advice *advice, char out[static OPTIONS_SIZE])
{
    const int length = snprintf(out, OPTIONS_SIZE,
                                "--set train.diloco.replicas=%u --set train.diloco.inner_steps=%u",
                                advice->replicas, advice->inner_steps);
    if (advice->shards != 0)
        (void)snprintf(out + length, OPTIONS_SIZE - (size_t)length, " --set train.shards=%u",
                       advice->shards);
    return out;
}

static const char *line_text(const struct gm_advice *advice, char out[static OPTIONS_SIZE])
{
    const int length =
        snprintf(out, OPTIONS_SIZE, "\"diloco\": {\"replicas\": %u, \"inner_steps\": %u}",
                 advice->replicas, advice->inner_steps);
    if (advice->shards != 0)
        (void)snprintf(out + length, OPTIONS_SIZE - (size_t)length, ", \"shards\": %u",
                       advice->shards);
    return out;
}

const char *gm_advice_text(const struct gm_advice *advice, char out[static GM_ADVICE_TEXT_SIZE])
{
    char with[GM_TEXT_SIZE_CHARS], without[GM_TEXT_SIZE_CHARS], line[OPTIONS_SIZE];
    if (advice->verdict == GM_ADVICE_NONE)
        out[0] = '\0';
    else if (advice->verdict != GM_ADVICE_FASTER)
        (void)snprintf(
            out, GM_ADVICE_TEXT_SIZE, "replicas no: %s%s\n", reasons[advice->verdict].text,
            advice->verdict == GM_ADVICE_NO_HOUSE ? gm_text_from_size(with, advice->house_bytes)
                                                  : "");
    else
        (void)snprintf(out, GM_ADVICE_TEXT_SIZE,
                       "replicas yes: about %s in the place of %s%s. Write into \"train\":\n"
                       "             %s\n"
                       "         DiLoCo gives other weights, and a somewhat higher loss.\n",
                       gm_text_from_seconds(with, advice->seconds),
                       gm_text_from_seconds(without, advice->plain_seconds),
                       advice->assumes_links ? ", if the new links are home connections" : "",
                       line_text(advice, line));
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
    return json_pack("{s:b, s:I, s:I, s:o, s:f, s:f, s:s, s:s, s:s}", "faster", true, "replicas",
                     (json_int_t)advice->replicas, "inner_steps", (json_int_t)advice->inner_steps,
                     "shards", advice->shards != 0 ? json_integer(advice->shards) : json_null(),
                     "seconds", advice->seconds, "seconds_without", advice->plain_seconds, "line",
                     line_text(advice, line), "options", options_text(advice, options), "text",
                     gm_advice_text(advice, text));
}
