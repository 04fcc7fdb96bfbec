#include "cli/buyer/watch.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "features/buying/job.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static bool is_running(const gradmill_record *job)
{
    return strcmp(gradmill_record_text(job, "state"), "running") == 0;
}

static bool has_cost(const gradmill_record *job)
{
    return gradmill_record_text(job, "cost")[0] != '\0';
}

const char *gm_job_unit(const gradmill_record *job)
{
    return gm_field_count(job, "replicas") != 0 ? "round" : "step";
}

/* ---- progress ---- */

static void progress_show(struct gm_watch *watch)
{
    const gradmill_record *job = &watch->job;
    const char *text = gradmill_record_text(job, "text");
    /* The progress line has no room for what the buyer can do about it. */
    const bool stuck = gradmill_record_text(job, "waiting")[0] != '\0';
    if (stuck && !watch->stuck) {
        gm_progress_break(&watch->progress);
        gm_plain_print(stderr, "%s\n", text);
    }
    watch->stuck = stuck;
    const bool padded =
        watch->progress.json || json_object_get(job->object, "real_tokens_per_s") == NULL;
    struct gm_progress_figures figures = {
        .step = (uint32_t)gm_field_count(job, "step"),
        .loss = (float)gradmill_record_number(job, "loss_last"),
        .loss_validation = (float)gradmill_record_number(job, "loss_validation"),
        .tokens_per_s = gradmill_record_number(job, padded ? "tokens_per_s" : "real_tokens_per_s"),
        .padded = padded,
        .workers = (uint32_t)gm_field_count(job, "workers"),
        .setback = gradmill_record_text(job, "setback"),
        .stopped = !is_running(job),
        .note = text[0] != '\0' ? text : NULL,
    };
    /* 0 while the broker lacks the recipe */
    watch->progress.step_count = (uint32_t)gm_field_count(job, "steps");
    watch->progress.replicas = (uint32_t)gm_field_count(job, "replicas");
    watch->progress.inner_steps = (uint32_t)gm_field_count(job, "inner_steps");
    watch->ended = gradmill_record_number(job, "nan_claimed") == 1 ||
                   (!is_running(job) && gradmill_record_number(job, "rechecking") == 0);
    if (watch->ended && watch->cost_only && has_cost(job)) {
        figures.cost = gradmill_record_text(job, "cost");
        figures.currency = gradmill_record_text(job, "currency");
    }
    gm_progress_show(&watch->progress, &figures, watch->ended);
}

bool gm_watch_take(struct gm_watch *watch, const gradmill_record *event)
{
    if (gm_event_is(event, "status")) {
        if (watch->ended) /* the next job of several */
            gm_progress_init(&watch->progress, 0, false);
        gm_record_fini(&watch->job);
        watch->job.object = json_incref(event->object);
    } else if (!gm_event_is(event, "tick")) {
        return false;
    }
    progress_show(watch);
    return true;
}

static bool watch_show(struct gm_cli_call *call, const gradmill_record *event)
{
    return gm_watch_take(call->ctx, event) || gm_broker_call_show(call, event);
}

enum gm_status gm_watch(struct gm_broker_call *buyer, const char *job, bool cost_only)
{
    struct gm_watch watch = {.cost_only = cost_only};
    gm_progress_init(&watch.progress, 0, buyer->json);
    buyer->call.show = watch_show;
    buyer->call.ctx = &watch;
    const gradmill_status status = gradmill_job_watch(buyer->call.context, buyer->broker, job);
    buyer->call.show = NULL;
    buyer->call.ctx = NULL;
    if (!watch.ended)
        gm_progress_break(&watch.progress);
    else if (!cost_only)
        gm_job_print(&watch.job, buyer->json);
    else if (!buyer->json)
        gm_job_cost_print(&watch.job);
    gm_record_fini(&watch.job);
    return gm_cli_status(&buyer->call, status);
}

enum gm_status gm_watch_all(struct gm_broker_call *buyer)
{
    struct gm_watch watch = {.cost_only = false};
    gm_progress_init(&watch.progress, 0, false);
    buyer->call.show = buyer->json ? NULL : watch_show; /* progress as JSON names no job */
    buyer->call.ctx = &watch;
    const gradmill_status status = gm_jobs_watch(buyer->call.context, buyer->broker);
    buyer->call.show = NULL;
    buyer->call.ctx = NULL;
    gm_record_fini(&watch.job);
    return gm_cli_status(&buyer->call, status);
}

/* ---- status ---- */

/* A job that has ended keeps credits only for tasks that are under way, or for a recheck. */
static bool is_open(const gradmill_record *job)
{
    return is_running(job) || gm_field_nano(job, "left") != 0;
}

void gm_job_cost_print_fields(const gradmill_record *job)
{
    if (has_cost(job))
        gm_fields_print(job, "cost currency");
}

void gm_job_cost_print(const gradmill_record *job)
{
    if (has_cost(job))
        (void)printf("cost    %s%s\n", GM_FIELD_MONEY(job, "cost"), is_open(job) ? " so far" : "");
}

static void budget_print(const gradmill_record *job)
{
    if (has_cost(job))
        (void)printf("  cost %s%s", GM_FIELD_MONEY(job, "cost"), is_open(job) ? " so far," : "");
    if (gm_field_nano(job, "budget") != 0 && (is_open(job) || !has_cost(job)))
        (void)printf("%s%s of %s left", has_cost(job) ? " " : "  ",
                     gradmill_record_text(job, "left"), GM_FIELD_MONEY(job, "budget"));
}

static void job_print_json(const gradmill_record *job)
{
    (void)printf("{\"job\":\"%s\"", gradmill_record_text(job, "job"));
    gm_fields_print(job,
                    "name state profile step steps replicas inner_steps loss_first loss_last "
                    "loss_validation tokens_per_s workers reissued rejected rewinds doubtful_steps "
                    "rechecking text budget left");
    gm_job_cost_print_fields(job);
    gm_fields_print(job, "kept_until setback waits waiting needs_credits needs_owner nan_claimed "
                         "single_steps disputes disputed_steps second_key assurance "
                         "confirmed_steps trusted_steps unrecorded_steps vouched_steps "
                         "withheld_steps working real_tokens_per_s "
                         "unaudited unaudited_replays lost_rounds usable owner");
    (void)printf("}\n");
}

void gm_job_print(const gradmill_record *job, bool json)
{
    const char *state = gradmill_record_text(job, "state"),
               *text = gradmill_record_text(job, "text");
    const char *kept = gradmill_record_text(job, "kept_until");
    const double loss = gradmill_record_number(job, "loss_last");
    const double validation = gradmill_record_number(job, "loss_validation");
    if (json) {
        job_print_json(job);
        return;
    }
    (void)printf("%s  %-9s %s %llu", gradmill_record_text(job, "job"),
                 is_running(job) && gradmill_record_text(job, "waiting")[0] != '\0' ? "waiting"
                                                                                    : state,
                 gm_job_unit(job), gm_field_count(job, "step"));
    if (gm_field_count(job, "steps") != 0) /* unknown while the broker lacks the recipe */
        (void)printf("/%llu", gm_field_count(job, "steps"));
    if (!isnan(loss))
        (void)printf("  loss %.4f", loss);
    if (!isnan(validation))
        (void)printf("  validation %.4f", validation);
    const unsigned long long working = gm_field_count(job, "working");
    (void)printf("  ");
    if (working > 0 && working < gm_field_count(job, "workers"))
        (void)printf("%llu of ", working);
    gm_plain_print(stdout, "%llu worker%s, %llu reissued, %llu rejected  %s",
                   gm_field_count(job, "workers"), gm_text_s(gm_field_count(job, "workers")),
                   gm_field_count(job, "reissued"), gm_field_count(job, "rejected"),
                   gradmill_record_text(job, "name"));
    if (gradmill_record_text(job, "owner")[0] != '\0')
        gm_plain_print(stdout, "  by %s", gradmill_record_text(job, "owner"));
    if (text[0] != '\0' && strcmp(text, state) != 0)
        gm_plain_print(stdout, "  (%s)", text);
    if (gradmill_record_number(job, "unaudited") >= 0.001)
        (void)printf("  %.1f %% unaudited", 100 * gradmill_record_number(job, "unaudited"));
    budget_print(job);
    if (kept[0] != '\0')
        (void)printf("  kept until %s", kept);
    (void)putchar('\n');
}
