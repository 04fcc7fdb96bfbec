/* gradmill simulate: estimates how long jobs would take on a simulated market. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/json_print.h"
#include "cli/operator/segment_options.h"
#include "cli/verb.h"
#include "features/train/job_options.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "roles/broker/defaults.h"
#include "roles/client/advice.h"
#include "roles/client/market.h"
#include "roles/simulate/simulate.h"
#include "training/trainer/compose/compose.h"

enum { JOBS_MAX = 16, COPIES_MAX = 1024, GIGA = 1000000000 };

struct jobs {
    struct gm_blob_store *store;
    struct gm_composed composed[JOBS_MAX];
    struct gm_simulate_job list[JOBS_MAX];
    struct gm_advice advice[JOBS_MAX];
    size_t count;
};

static void line_log(uint64_t at_ms, size_t machine, const char *text)
{
    if (machine == 0)
        (void)fprintf(stderr, "%10.3f broker: %s\n", (double)at_ms / 1000, text);
    else
        (void)fprintf(stderr, "%10.3f worker %zu: %s\n", (double)at_ms / 1000, machine, text);
}

/* Reads the bandwidth option `name`, which defaults to the value of --line. */
static enum gm_status bandwidth_read(const struct gm_args *args, const char *name, uint64_t *out,
                                     struct gm_error *err)
{
    name = gm_args_has(args, name) ? name : "--line";
    GM_TRY(gm_text_bandwidth(name, gm_args_value(args, name), out, err));
    return *out >= 1000 ? GM_OK
                        : gm_error_set(err, GM_USAGE, "%s: at least 1000 bytes per second", name);
}

static enum gm_status options_read(const struct gm_args *args, struct gm_simulate_options *out,
                                   struct gm_error *err)
{
    uint64_t workers, trusted, liars, loss, gflops, trusted_gflops, copies, forged;
    GM_TRY(gm_args_u64(args, "--workers", 1, 100000, &workers, err));
    GM_TRY(gm_args_u64(args, "--house", 1, 100, &trusted, err));
    GM_TRY(gm_args_u64(args, "--liars", 0, workers, &liars, err));
    GM_TRY(gm_args_u64(args, "--forged", 0, 1000, &forged, err));
    GM_TRY(gm_args_u64(args, "--loss", 0, 500, &loss, err));
    GM_TRY(gm_args_u64(args, "--gflops", 1, 1000000000, &gflops, err));
    GM_TRY(gm_args_u64(args, "--house-gflops", 1, 1000000000, &trusted_gflops, err));
    GM_TRY(gm_args_u64(args, "--seed", 0, UINT64_MAX, &out->seed, err));
    GM_TRY(gm_args_u64(args, "--copies", 1, COPIES_MAX, &copies, err));
    GM_TRY(bandwidth_read(args, "--up", &out->up_bytes_per_s, err));
    GM_TRY(bandwidth_read(args, "--down", &out->down_bytes_per_s, err));
    GM_TRY(bandwidth_read(args, "--broker-line", &out->broker_bytes_per_s, err));
    GM_TRY(gm_args_size(args, "--memory", &out->memory_bytes, err));
    GM_TRY(gm_args_size(args, "--segment-memory", &out->segment_bytes, err));
    GM_TRY(gm_args_size(args, "--house-memory", &out->trusted_memory_bytes, err));
    GM_TRY(gm_segment_options_read(args, &out->segments, &out->segment_ms, err));
    GM_TRY(gm_draw_option_read(args, &out->draws_evenly, err));
    GM_TRY(gm_args_duration(args, "--stay", &out->stay_ms, err));
    if (gm_args_has(args, "--away"))
        GM_TRY(gm_args_duration(args, "--away", &out->away_ms, err));
    GM_TRY(gm_args_duration(args, "--trouble", &out->trouble_ms, err));
    GM_TRY(gm_args_duration(args, "--for", &out->limit_ms, err));
    GM_TRY(gm_text_credits("--price", gm_args_value(args, "--price"), &out->price, err));
    out->tell = gm_args_has(args, "--trace") ? line_log : NULL;
    out->identical = gm_args_has(args, "--identical");
    out->copy_count = (uint32_t)copies;
    out->worker_count = (uint32_t)workers;
    out->house_count = (uint32_t)trusted;
    out->liar_ppm = (uint32_t)(liars * GM_PPM / workers);
    out->forged_ppm = (uint32_t)forged * 1000;
    out->loss_ppm = (uint32_t)loss * 1000;
    out->flops_per_s = gflops * GIGA;
    out->trusted_flops_per_s = trusted_gflops * GIGA;
    return GM_OK;
}

/* Reads and composes a job. Simulated losses never fall, so early stopping would end the job too
   soon, and its patience is raised to the maximum. */
static enum gm_status job_read(struct gm_job_source source, struct gm_blob_store *store,
                               struct gm_composed *out, struct gm_error *err)
{
    struct gm_job *job;
    source.has_rewards = source.feeds = true;
    GM_TRY(gm_job_open(&source, &job, err));
    const bool stops = job->train.early_stopping != 0;
    if (stops)
        (void)fprintf(stderr, "gradmill simulate: %s runs all its steps here, but may stop early\n",
                      job->name);
    gm_job_free(job);
    if (stops && source.setting_count == GM_JOB_SETTINGS_MAX)
        return gm_error_set(err, GM_USAGE, "--set: too many settings");
    if (stops)
        source.settings[source.setting_count++] = "train.early_stopping=65536";
    return gm_compose_source(&source, GM_COMPOSE_OUTLINE, store, out, err);
}

static enum gm_status jobs_read(const struct gm_args *args, struct jobs *jobs, struct gm_error *err)
{
    for (size_t i = 0; i < args->operand_count; i++) {
        struct gm_composed *composed = &jobs->composed[i];
        GM_TRY(job_read(gm_args_job(args, args->operands[i]), jobs->store, composed, err));
        if (gm_composed_has_twins(composed))
            composed->recipe.replicate_ppm = GM_PPM;
        jobs->list[jobs->count++] =
            (struct gm_simulate_job){.recipe = &composed->recipe,
                                     .programs = &composed->programs,
                                     .blobs = composed->blobs,
                                     .blob_count = composed->blob_count,
                                     .files = gm_simulate_files_from_store(composed->store)};
    }
    return GM_OK;
}

static enum gm_status jobs_advice_compute(const struct gm_simulate_options *options,
                                          struct jobs *jobs, struct gm_error *err)
{
    struct gm_estimate_market market;
    GM_TRY(gm_simulate_market(options, &market, err));
    for (size_t i = 0; i < jobs->count; i++) {
        struct gm_estimate_job job;
        GM_TRY(gm_estimate_job_make(jobs->list[i].recipe, jobs->list[i].programs, 0,
                                    GM_AUDIT_SAMPLES_DEFAULT, &job, err));
        jobs->advice[i] = gm_advice_make(&job, &market);
    }
    return GM_OK;
}

static void jobs_fini(struct jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++)
        gm_composed_fini(&jobs->composed[i]);
    gm_blob_store_close(jobs->store);
}

/* ---- printing the results ---- */

/* Formats a duration with one decimal place, since users compare these times with each other. */
static const char *time_text(char out[static GM_TEXT_SIZE_CHARS], double seconds)
{
    const double unit_s = seconds < 120 ? 1 : seconds < 7200 ? 60 : 3600;
    (void)snprintf(out, GM_TEXT_SIZE_CHARS, "%.1f %s", seconds / unit_s,
                   seconds < 120    ? "s"
                   : seconds < 7200 ? "min"
                                    : "h");
    return out;
}

static void explanation_print(struct gm_bytes text)
{
    for (size_t i = 0; i < text.size_bytes; i++)
        (void)printf("%s%c", i == 0 || text.data[i - 1] == '\n' ? "          " : "", text.data[i]);
}

static void job_print(const struct gm_recipe *recipe, const struct gm_simulated_job *out,
                      bool priced)
{
    char took[GM_TEXT_SIZE_CHARS], spent[GM_TEXT_CREDITS_CHARS];
    const double took_s = (double)out->ended_ms / 1000;
    (void)printf("%-9s ", recipe->name);
    if (out->ended_ms != 0)
        (void)printf("%s after %s", gm_job_state_name(out->state), time_text(took, took_s));
    else
        (void)printf("unfinished, at %s %" PRIu32 " of %" PRIu32,
                     gm_diloco_is_outer(recipe) ? "round" : "step", out->step, recipe->step_count);
    if (out->state == GM_JOB_DONE && out->alone_s > 0)
        (void)printf(", %.2f times as long as on one worker alone (%s)", took_s / out->alone_s,
                     time_text(took, out->alone_s));
    else
        (void)printf(" (one worker alone: %s)", time_text(took, out->alone_s));
    if (priced)
        (void)printf(", %s credits", gm_text_from_credits(spent, out->spent_nano));
    (void)printf("; %" PRIu64 " task%s reissued", out->reissued, gm_text_s(out->reissued));
    if (out->forged)
        (void)printf("; forged weights, %s",
                     out->doubtful_steps > 0 ? "marked as doubtful" : "undetected");
    (void)printf("\n");
    explanation_print(gm_buf_view(&out->explanation));
}

/* Prints each job's estimate ahead of the simulation, which may take minutes. */
static void advice_print(const struct jobs *jobs)
{
    char text[GM_ADVICE_TEXT_SIZE];
    for (size_t i = 0; i < jobs->count; i++) {
        if (gm_advice_text(&jobs->advice[i], text)[0] == '\0')
            continue;
        (void)printf("%-9s estimate, as in a quote:\n", jobs->list[i].recipe->name);
        explanation_print((struct gm_bytes){(const uint8_t *)text, strlen(text)});
    }
    (void)fflush(stdout);
}

static void simulation_result_print(const struct jobs *jobs,
                                    const struct gm_simulate_options *options,
                                    const struct gm_simulated *out)
{
    char time[GM_TEXT_SIZE_CHARS], wait[GM_TEXT_SIZE_CHARS];
    for (size_t i = 0; i < out->job_count; i++)
        job_print(jobs->list[i / options->copy_count].recipe, &out->jobs[i], options->price != 0);
    (void)printf("workers   computed %.3g %% of the time and transferred %.3g %%; waited %s for a "
                 "task; %" PRIu64 " left, %" PRIu64 " were banned\n",
                 100 * out->computing, 100 * out->transferring,
                 gm_text_from_seconds(wait, (double)out->wait_ms / 1000), out->left, out->banned);
    (void)printf("useful    %.3g %% of their time with the base model gave results that were used "
                 "(trusted workers are not counted)\n",
                 100 * out->computing_share);
    if (out->segments > 0)
        (void)printf("segments  %" PRIu64 " delivered, %" PRIu64 " audit%s, %" PRIu64
                     " dispute%s\n",
                     out->segments, out->audits, gm_text_s(out->audits), out->disputes,
                     gm_text_s(out->disputes));
    (void)printf(
        "broker    link used %.0f %% out, %.0f %% in; %.1f decisions per second; crashed %" PRIu64
        " times\n",
        100 * out->line_out, 100 * out->line_in,
        (double)out->decisions * 1000 / (double)out->now_ms, out->crashes);
    (void)printf("simulated %s\n", time_text(time, (double)out->now_ms / 1000));
}

static json_t *job_json(const struct jobs *jobs, size_t given, const struct gm_simulated_job *job,
                        uint64_t now_ms)
{
    const char *name = jobs->list[given].recipe->name;
    const struct gm_diloco *diloco = &jobs->list[given].recipe->diloco;
    return json_pack(
        "{s:s, s:o, s:s, s:I, s:f, s:f, s:I, s:f, s:f, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:o, "
        "s:o, s:f}",
        "event", "job", "name", gm_json_text(name, strlen(name)), "state",
        gm_job_state_name(job->state), "step", (json_int_t)job->step, "seconds",
        (double)(job->ended_ms != 0 ? job->ended_ms : now_ms) / 1000, "credits",
        (double)job->spent_nano / GIGA, "reissued", (json_int_t)job->reissued, "alone_seconds",
        job->alone_s, "computing_share", job->computing_share, "forged", (int)job->forged,
        "doubtful_steps", (json_int_t)job->doubtful_steps, "replicas", (json_int_t)diloco->replicas,
        "inner_steps", (json_int_t)diloco->inner_steps, "up_bytes", (json_int_t)job->up_bytes,
        "down_bytes", (json_int_t)job->down_bytes, "evidence_bytes",
        (json_int_t)job->evidence_bytes, "advice", gm_advice_json(&jobs->advice[given]),
        "explanation",
        gm_json_text((const char *)job->explanation.data, job->explanation.size_bytes),
        "device_seconds", job->device_s);
}

static enum gm_status simulation_json_print(const struct jobs *jobs, const struct gm_simulated *out,
                                            struct gm_error *err)
{
    double alone_s = 0;
    for (size_t i = 0; i < out->job_count; i++) {
        alone_s = out->jobs[i].alone_s > alone_s ? out->jobs[i].alone_s : alone_s;
        GM_TRY(gm_json_print(
            job_json(jobs, i * jobs->count / out->job_count, &out->jobs[i], out->now_ms), err));
    }
    return gm_json_print(
        json_pack("{s:s, s:f, s:f, s:f, s:f, s:f, s:I, s:I, s:I, s:I, s:I,"
                  " s:f, s:f, s:f, s:f, s:I, s:I, s:I, s:I, s:I, s:f}",
                  "event", "simulated", "seconds", (double)out->now_ms / 1000, "at_work",
                  out->at_work, "line_out", out->line_out, "line_in", out->line_in, "wait_seconds",
                  (double)out->wait_ms / 1000, "tasks", (json_int_t)out->tasks, "decisions",
                  (json_int_t)out->decisions, "broker_deaths", (json_int_t)out->crashes, "left",
                  (json_int_t)out->left, "banned", (json_int_t)out->banned, "alone_seconds",
                  alone_s, "computing_share", out->computing_share, "computing", out->computing,
                  "transferring", out->transferring, "liars", (json_int_t)out->liars,
                  "banned_honest", (json_int_t)out->banned_honest, "segments",
                  (json_int_t)out->segments, "segment_audits", (json_int_t)out->audits, "disputes",
                  (json_int_t)out->disputes, "checking", out->checking),
        err);
}

static enum gm_status market_run(const struct gm_args *args, const char *scratch,
                                 const atomic_bool *stop, struct gm_error *err)
{
    struct gm_simulate_options options = {.stop = stop};
    struct gm_simulated out = {.jobs = NULL};
    struct jobs jobs = {.count = 0};
    GM_TRY(options_read(args, &options, err));
    GM_TRY(gm_blob_store_open(scratch, 0, &jobs.store, err));
    enum gm_status status = jobs_read(args, &jobs, err);
    if (status == GM_OK)
        status = jobs_advice_compute(&options, &jobs, err);
    if (status == GM_OK && !gm_args_has(args, "--json"))
        advice_print(&jobs);
    if (status == GM_OK)
        status = gm_simulate(&options, jobs.list, jobs.count, &out, err);
    const bool has_result = status == GM_OK || (status == GM_CANCELLED && out.now_ms > 0);
    if (has_result && !gm_args_has(args, "--json"))
        simulation_result_print(&jobs, &options, &out);
    else if (has_result && simulation_json_print(&jobs, &out, err) != GM_OK)
        status = err->status;
    gm_simulated_fini(&out);
    jobs_fini(&jobs);
    return status;
}

static enum gm_status simulate_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_stop stop;
    char *scratch;
    GM_TRY(gm_scratch_make(&scratch, err));
    enum gm_status status = gm_stop_start(&stop, (struct gm_stop_calls){.heard = NULL}, err);
    if (status == GM_OK) {
        status = market_run(args, scratch, &stop.asked, err);
        gm_stop_end(&stop);
    }
    gm_scratch_remove(scratch);
    return status;
}

static const struct gm_option simulate_options[] = {
    GM_SET_OPTION,
    {"--workers", "N", "the number of workers", "1000"},
    {"--gflops", "N", "a worker's mean throughput; each has from a quarter to four times this",
     "1000"},
    {"--line", "SIZE",
     "a worker's mean bandwidth per second in each direction, such as 5MiB or 20Mbit, with the "
     "same spread",
     "5MiB"},
    {"--up", "SIZE", "the same for uploads, instead of --line", NULL},
    {"--down", "SIZE", "the same for downloads", NULL},
    {"--identical", NULL, "give every worker exactly the mean throughput and bandwidth", NULL},
    {"--memory", "SIZE", "the memory of a worker's device", "1TiB"},
    {"--segment-memory", "SIZE", "a worker's host memory for the states and evidence of segments",
     "8GiB"},
    {"--copies", "N", "submit each job so many times, with different seeds", "1"},
    {"--segments", "WHEN", "when jobs run in segments: auto, always or never", "auto"},
    GM_DRAW_OPTION,
    {"--segment-time", "TIME", "the least length of a segment, from 100ms to 1h",
     GM_DEFAULT_TEXT(SEGMENT_MINUTES, "m")},
    {"--house", "N", "the number of trusted workers, which run next to the broker", "1"},
    {"--house-gflops", "N", "a trusted worker's throughput", "10000"},
    {"--house-memory", "SIZE", "a trusted worker's memory", "1TiB"},
    {"--broker-line", "SIZE", "the broker's bandwidth per second, in each direction", "100MiB"},
    {"--price", "CREDITS", "the price of a TFLOPS-hour", "0"},
    {"--stay", "TIME", "the mean time until a worker drops out without notice; 0: never", "8h"},
    {"--away", "TIME",
     "the mean time until it is back, without its state; a tenth of --stay unless given", NULL},
    {"--liars", "N", "the number of workers that return wrong results", "0"},
    {"--forged", "N", "the steps per thousand that a liar forges in segments", "1000"},
    {"--loss", "N", "lost messages per thousand", "1"},
    {"--trouble", "TIME", "the mean time until the broker crashes or its disk fills up; 0: never",
     "7d"},
    {"--for", "TIME", "stop after this much simulated time", "30d"},
    {"--seed", "N",
     "the random seed; the same seed and options give the same simulation, and short jobs vary "
     "much between seeds",
     "1"},
    {"--trace", NULL, "print what the broker and the workers log, with the simulated second", NULL},
    {"--json", NULL, "print one JSON object per line", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_simulate = {
    .text = {.name = "simulate",
             .usage = "JOB... [options]",
             .summary = "estimate how long jobs take on a simulated market",
             .details = "The real broker and worker logic runs on a simulated clock: nothing is "
                        "computed, sent or stored, and of a base model only config.json is needed, "
                        "and tokenizer.json for text. "
                        "The result shows the bottleneck: too few "
                        "workers, their bandwidth, or the broker's.",
             .options = simulate_options,
             .operands_min = 1,
             .operands_max = JOBS_MAX},
    .run = simulate_run,
};
