#include "training/trainer/compose/compose_feeds.h"

#include <inttypes.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/job/feed.h"
#include "training/trainer/compose/compose_prompts.h"

/* Reports that the job has too many steps for a broker, and suggests settings that fit. They
   include "eval_every", since a shorter job may be evaluated more often by default. */
static enum gm_status too_many_steps_error(const struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const struct gm_job_train *train = &job->train;
    struct gm_rollout_schedule most = gm_composed_schedule(out);
    char advice[GM_ERROR_TEXT_SIZE] = "";
    for (most.steps = GM_FEED_STEPS_MAX;
         most.steps > 0 && gm_rollout_feed_count(&most) > GM_FEED_STEPS_MAX;)
        most.steps--;
    if (most.steps == 0)
        return gm_json_fail(job->doc, "train.eval_batches", GM_LIMIT, err,
                            "is too many for a broker, which runs at most %d batches",
                            GM_FEED_STEPS_MAX);
    struct gm_recipe larger = out->recipe;
    larger.samples_per_step *= (uint32_t)((train->steps + most.steps - 1) / most.steps);
    const struct gm_feed feed = gm_feed_largest(&larger);
    if (job->grpo.only_answers)
        gm_text_append(advice, sizeof advice, "submit %" PRIu64 " prompts at a time",
                       most.steps * train->batch / job->grpo.answers);
    else
        gm_text_append(advice, sizeof advice, "set \"steps\": %u in \"train\"", most.steps);
    if (most.eval_every != 0)
        gm_text_append(advice, sizeof advice, " with \"eval_every\": %u in \"train\"",
                       most.eval_every);
    if (gm_feed_rows_bytes(&larger, &feed) + gm_feed_prompts_bytes(&larger, &feed) <=
        GM_FEED_BYTES_MAX)
        gm_text_append(advice, sizeof advice,
                       "; \"batch\": %u in \"train\" samples all answers within that many steps",
                       larger.samples_per_step);
    return gm_json_fail(job->doc, "train", GM_LIMIT, err,
                        "a fed job has at most %d steps, and this one has %u; %s",
                        GM_FEED_STEPS_MAX, out->recipe.step_count, advice);
}

enum gm_status gm_compose_feed_count(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_rollout_schedule schedule = gm_composed_schedule(out);
    if (!out->job->grpo.only_answers)
        out->recipe.step_count = (uint32_t)gm_u64_min(gm_rollout_feed_count(&schedule), UINT32_MAX);
    return out->recipe.step_count > GM_FEED_STEPS_MAX ? too_many_steps_error(out, err) : GM_OK;
}

/* Measures the FLOPs of one row's forward pass. The whole price of a row is roughly proportional to
   them. */
static enum gm_status row_flops(const struct gm_composed *out, uint64_t seq, double *flops,
                                struct gm_error *err)
{
    const struct gm_rollout_sampling sampling = {0, 1, (uint32_t)out->job->grpo.tokens};
    struct gm_program *program;
    GM_TRY(gm_train_rollout_program(out->model, &sampling, 1, seq, &program, err));
    *flops = (double)gm_program_flops(program);
    gm_program_free(program);
    return GM_OK;
}

enum gm_status gm_compose_price_warn(struct gm_composed *out, struct gm_error *err)
{
    struct gm_job *job = out->job;
    const struct gm_prompt_split *split = &out->prompts->split;
    const uint64_t seq = gm_u64_max(2, split->usual + job->grpo.tokens) - 1;
    const size_t count = split->training_count + split->validation_count;
    const uint64_t fitting = job->grpo.only_answers ? split->usual : seq;
    char remedy[128] = "";
    double paid, needed;
    size_t longer = 0;
    for (size_t i = 0; i < count; i++)
        longer += gm_prompts_at(&out->prompts->read, split->indices[i])->count > fitting;
    if (longer == 0)
        return GM_OK;
    GM_TRY(row_flops(out, job->train.seq, &paid, err));
    GM_TRY(row_flops(out, seq, &needed, err));
    if (job->grpo.only_answers)
        gm_text_append(remedy, sizeof remedy, "answer such prompts in a job of their own");
    else
        gm_text_append(remedy, sizeof remedy,
                       "\"seq\": %" PRIu64 " in \"train\"%s skips such prompts", seq,
                       job->traits->skips_long_prompts ? "" : " with \"version\": 3");
    if (paid >= 2 * needed)
        gm_warn(&job->warnings,
                "the quote is about %.1f times as high because of %zu prompt%s of over %" PRIu64
                " tokens, since all %zu are paid like the longest, of %u; %s",
                paid / needed, longer, gm_text_s(longer), fitting, count, split->longest, remedy);
    return GM_OK;
}
