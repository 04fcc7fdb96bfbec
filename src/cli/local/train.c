/* gradmill train: a whole job in this process. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "api/local_options.h"
#include "cli/fields.h"
#include "cli/figure.h"
#include "cli/local/dry_run.h"
#include "cli/local/stoppable.h"
#include "cli/local/train_ssh.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"

struct train {
    bool json;
    struct gm_progress progress; /* begun with the first step */
    struct gm_progress_figures figures;
    bool held; /* the figures wait for their evaluation */
    atomic_bool too_short;
};

static float figure_of(const gradmill_record *record, const char *name)
{
    return (float)gradmill_record_number(record, name);
}

static uint32_t count_of(const gradmill_record *record, const char *name)
{
    return (uint32_t)gm_field_count(record, name);
}

/* ---- events ---- */

/* People are shown the rate without padding. */
static double rate_of(const struct train *train, const gradmill_record *event)
{
    return fmax(
        0, gradmill_record_number(event, train->json ? "mean_tokens_per_s" : "real_tokens_per_s"));
}

static void progress_begin(struct train *train, const gradmill_record *event)
{
    if (train->progress.step_count != 0)
        return;
    gm_progress_init(&train->progress, count_of(event, "steps"), train->json);
    train->progress.replicas = count_of(event, "replicas");
    train->progress.inner_steps = count_of(event, "inner_steps");
    train->figures.loss_validation = NAN;
}

static void inner_step_show(struct train *train, const gradmill_record *event)
{
    char note[64];
    progress_begin(train, event);
    (void)snprintf(note, sizeof note, "replica %u/%u, step %u", count_of(event, "replica"),
                   train->progress.replicas, count_of(event, "inner_step"));
    const struct gm_progress_figures figures = {
        .step = count_of(event, "step"),
        .loss = figure_of(event, "loss"),
        .loss_validation = train->figures.loss_validation,
        .tokens_per_s = rate_of(train, event),
        .note = note,
    };
    gm_progress_show(&train->progress, &figures, false);
}

/* The last step is shown with its evaluation, and is not the last if that is the best one. */
static void step_show(struct train *train, const gradmill_record *event)
{
    progress_begin(train, event);
    train->figures = (struct gm_progress_figures){
        .step = count_of(event, "step"),
        .loss = figure_of(event, "loss"),
        .loss_validation = figure_of(event, "loss_validation"),
        .tokens_per_s = rate_of(train, event),
        .reward = figure_of(event, "reward"),
        .answer_tokens = figure_of(event, "answer_tokens"),
    };
    train->held = gm_field_is_true(event, "last") && gm_field_is_true(event, "evaluates");
    if (!train->held)
        gm_progress_show(&train->progress, &train->figures, gm_field_is_true(event, "last"));
}

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct train *train = call->ctx;
    const char *kind = gradmill_record_text(event, "event");
    const char *line = gradmill_record_text(event, "line");
    gm_cli_shortness_note(&train->too_short, event);
    if (strcmp(kind, "step") == 0) {
        step_show(train, event);
    } else if (strcmp(kind, "inner_step") == 0 && !train->json) {
        inner_step_show(train, event);
    } else if (strcmp(kind, "evaluation") == 0 && train->held) {
        train->figures.loss_validation = figure_of(event, "loss_validation");
        gm_progress_show(&train->progress, &train->figures, gm_field_is_true(event, "last"));
    } else if (strcmp(kind, "profile") == 0) {
        gm_progress_break(&train->progress);
        (void)fputs(gradmill_record_text(event, "text"), stderr);
    } else if (line[0] != '\0' &&
               (!train->json || strcmp(gradmill_record_text(event, "level"), "warning") == 0)) {
        gm_screen_say(stderr, 0, "%s", line);
    }
    return line[0] != '\0';
}

/* ---- the result ---- */

static bool has_rounds(const gradmill_record *result)
{
    return count_of(result, "replicas") != 0;
}

static void shards_print(const gradmill_record *result, bool json)
{
    json_t *shards = json_object_get(result->object, "shards"), *count;
    const char *name, *gap = "";
    if (shards == NULL)
        return;
    (void)fputs(json ? ",\"shards\":{" : has_rounds(result) ? "replicas " : "shards  ", stdout);
    json_object_foreach(shards, name, count)
    {
        if (json)
            (void)printf("%s\"%s\":%lld", gap, name, json_integer_value(count));
        else
            (void)printf("%s%lld on %s", gap, json_integer_value(count), name);
        gap = json ? "," : ", ";
    }
    (void)fputs(json ? "}" : "\n", stdout);
}

/* From the option, because a path need not be UTF-8, as the result's strings are. */
static void path_print(const char *before, const char *out, const char *name)
{
    char *path = gm_path_join(out, name);
    (void)printf("%s%s", before, path != NULL ? path : name);
    gm_mem_free(path);
}

static void result_print(const gradmill_record *result, const char *out)
{
    const uint32_t step = count_of(result, "step"), best = count_of(result, "best_step");
    const char *unit = has_rounds(result) ? "round" : "step";
    path_print("model   ", out, gradmill_record_text(result, "weights"));
    (void)printf("\nparams  %s\n", gradmill_record_text(result, "params"));
    if (!isnan(figure_of(result, "reward")))
        (void)printf("reward  %.4f in the last step", gradmill_record_number(result, "reward"));
    else
        (void)printf("loss    %.4f -> %.4f", gradmill_record_number(result, "loss_first"),
                     gradmill_record_number(result, "loss_last"));
    if (!isnan(figure_of(result, "loss_validation")))
        (void)printf(", validation %.4f", gradmill_record_number(result, "loss_validation"));
    if (!isnan(figure_of(result, "reward_validation")))
        (void)printf(", validation %.4f -> %.4f",
                     gradmill_record_number(result, "reward_validation_first"),
                     gradmill_record_number(result, "reward_validation"));
    if (!isnan(figure_of(result, "rewards.accuracy")))
        (void)printf(", reward accuracy %.2f and margin %.4f",
                     gradmill_record_number(result, "rewards.accuracy"),
                     gradmill_record_number(result, "rewards.margin"));
    if (gm_field_is_true(result, "stopped_early"))
        (void)printf("; stopped early, after %s %u of %u", unit, step, count_of(result, "steps"));
    if (best != 0 && best != step) {
        const bool rewarded = !isnan(figure_of(result, "best_reward_validation"));
        (void)printf("\nbest    %s %u was better, with a validation %s of %.4f", unit, best,
                     rewarded ? "reward" : "loss",
                     gradmill_record_number(result, rewarded ? "best_reward_validation"
                                                             : "best_loss_validation"));
        if (gradmill_record_text(result, "best_path")[0] != '\0')
            path_print(": ", out, "best");
    }
    (void)putchar('\n');
    gm_figure_print_losses(result);
    shards_print(result, false);
}

static void result_print_json(const gradmill_record *result)
{
    static const char *const losses[] = {"loss_first", "loss_last", "loss_validation"};
    static const char *const rewards[] = {"reward_validation_first", "reward_validation",
                                          "best_reward_validation"};
    (void)printf("{\"event\":\"done\",\"params\":\"%s\",\"profile\":\"%s\",\"step\":%u",
                 gradmill_record_text(result, "params"), gradmill_record_text(result, "profile"),
                 count_of(result, "step"));
    if (has_rounds(result))
        (void)printf(",\"replicas\":%u,\"inner_steps\":%u", count_of(result, "replicas"),
                     count_of(result, "inner_steps"));
    for (size_t i = 0; i < sizeof losses / sizeof *losses; i++)
        gm_figure_print(losses[i], figure_of(result, losses[i]));
    gm_figure_print_best(count_of(result, "best_step"), figure_of(result, "best_loss_validation"));
    gm_figure_print("loss_validation_first", figure_of(result, "loss_validation_first"));
    for (size_t i = 0; i < sizeof rewards / sizeof *rewards; i++) {
        if (!isnan(figure_of(result, rewards[i])))
            gm_figure_print(rewards[i], figure_of(result, rewards[i]));
    }
    gm_figure_print("update_kept", figure_of(result, "update_kept"));
    (void)printf(",\"stopped_early\":%s",
                 gm_field_is_true(result, "stopped_early") ? "true" : "false");
    shards_print(result, true);
    (void)printf("}\n");
}

/* ---- the run ---- */

static enum gm_status dry_run_work(struct gm_cli_call *call)
{
    const struct train *train = call->ctx;
    const gradmill_status status =
        gradmill_train(call->context, call->args->operands[0], call->options);
    const gradmill_record *result = gradmill_context_result(call->context);
    if (result->object != NULL) /* also of a job that does not fit */
        gm_dry_run_print(result->object, train->json);
    return gm_cli_status(call, status);
}

static enum gm_status train_work(struct gm_cli_call *call)
{
    struct train *train = call->ctx;
    const enum gm_status status = gm_cli_train_stoppable(call, &train->too_short);
    const gradmill_record *result = gradmill_context_result(call->context);
    if (status != GM_OK)
        gm_progress_break(&train->progress);
    else if (train->json)
        result_print_json(result);
    else
        result_print(result, gm_args_value(call->args, "--out"));
    return status;
}

static enum gm_status train_run(const struct gm_args *args, struct gm_error *err)
{
    if (gm_args_has(args, "--ssh") || gm_args_has(args, "--sweep"))
        return gm_cli_train_over_ssh(args, err);
    struct train train = {.json = gm_args_has(args, "--json")};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &train};
    return gm_cli_call_run(&call, gm_train_options,
                           gm_args_has(args, "--dry-run") ? dry_run_work : train_work, err);
}

static const struct gm_option train_options[] = {
    GM_TRAIN_OPTIONS,
    {"--json", NULL, "print one JSON object per step, and one with the result", NULL},
    GM_PROFILE_OPTIONS,
    GM_DEVICES_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_train = {
    .text = {.name = "train",
             .usage = "JOB --out DIR [options]",
             .summary = "train or fine-tune a model on this machine, or over SSH",
             .details =
                 "JOB is a job file (docs/reference/job-file.md). DIR receives "
                 "model.safetensors and config.json, which transformers loads, the loss "
                 "curve in log.jsonl, loss.svg and runs/ (for TensorBoard), and the model with the "
                 "lowest validation loss in best/. Training is reproducible: the same job "
                 "gives the same bytes with any number of threads, on any machine and "
                 "through a broker, unless it asks for profile fast/1. Several devices "
                 "share the shards of each step; --device all takes every usable GPU, or "
                 "the CPU if there is none. Ctrl-C stops after "
                 "the current step and writes DIR/checkpoint-STEP; a second Ctrl-C stops at once. "
                 "SIGUSR1 stops as Ctrl-C does, with exit code 75. With --for, --until or --grace, "
                 "the same command continues a stopped run, and succeeds on a finished one.",
             .options = train_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = train_run,
};
