/* Implements gradmill_eval, which scores a trained model and its baseline on the same records. */
#include "features/eval/eval.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/call/json.h"
#include "features/call/json_lines.h"
#include "features/device_choice/gpu_choice.h"
#include "features/eval/baseline.h"
#include "features/eval/calls.h"
#include "features/eval/exported.h"
#include "features/eval/summary.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/own/own.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/job/job_profile.h"
#include "training/rollout/decode.h"
#include "training/trainer/result/result_prompting.h"

enum { F64_DIGITS = 17, CAVEAT_CHARS = 400 };

struct run {
    const char *model, *data;
    struct gm_eval eval;
    enum gm_profile profile;
    struct gm_baseline baseline;
    char caveat[CAVEAT_CHARS];
    uint64_t computed_tokens;
    struct gm_token_io speech;
    struct gm_device *device;
    struct gm_writer writer;
    char *scratch, *waiting_path;
    /* The trained model's scores wait in this file for the baseline's. */
    struct gm_json_lines waiting;
    struct gm_file_writer out; /* Its path is NULL without --out. */
    struct gm_eval_summary *summary;
};

/* ---- options ---- */

static enum gm_status options_read(struct run *run, struct gm_error *err)
{
    struct gm_eval *eval = &run->eval;
    const struct gm_args *args = &eval->call->args;
    const char *precision = gm_args_value(args, "--precision");
    const char *pattern = gm_args_value(args, "--extract");
    struct gm_matching *matching = &eval->matching;
    matching->ignores_case = gm_args_has(args, "--ignore-case");
    matching->ignores_punctuation = gm_args_has(args, "--ignore-punctuation");
    if (pattern != NULL)
        GM_TRY(gm_matching_pattern_set(matching, pattern, err));
    eval->matches = gm_args_has(args, "--match") || matching->ignores_case ||
                    matching->ignores_punctuation || pattern != NULL;
    eval->source.rewarded = gm_call_has_reward(eval->call);
    eval->source.asks = eval->matches || eval->source.rewarded;
    GM_TRY(gm_args_u64(args, "--tokens", 0, UINT32_MAX, &eval->tokens_max, err));
    if (eval->tokens_max > 0 && !eval->source.asks)
        return gm_error_set(err, GM_USAGE, "--tokens needs --match");
    if (!gm_precision_find(precision, &run->profile) && !gm_profile_find(precision, &run->profile))
        return gm_error_set(err, GM_USAGE, "--precision: \"%s\" is not f32, bf16 or a profile",
                            precision);
    return eval->source.asks ? gm_decode_profile_check(run->profile, err) : GM_OK;
}

static enum gm_status output_file_open(struct run *run, struct gm_error *err)
{
    const struct gm_args *args = &run->eval.call->args;
    const char *path = gm_args_value(args, "--out");
    struct gm_file_info info;
    if (path == NULL)
        return GM_OK;
    if (gm_path_info(path, &info, NULL) == GM_OK) {
        if (info.kind != GM_KIND_FILE)
            return gm_error_set(err, GM_USAGE, "--out: %s is not a regular file", path);
        if (run->eval.pattern != NULL &&
            gm_dataset_files_apart(run->eval.pattern, path, NULL) == GM_INVALID)
            return gm_error_set(err, GM_USAGE, "--out: %s is among the files of data", path);
        if (!gm_args_has(args, "--overwrite"))
            return gm_error_set(err, GM_EXISTS, "%s: exists already; --overwrite replaces it",
                                path);
        GM_TRY(gm_own_file_check(path, GM_OWN_INDEXED_LINES, err));
    }
    struct gm_file_writer opened;
    GM_TRY(gm_file_writer_open(&opened, path, 0644, err));
    run->out = opened;
    return GM_OK;
}

/* ---- the models ---- */

/* Reads the record of the job that trained the model. Warns if there is none, unless the model's
   folder or the options say how it was prompted. */
static void job_read(struct gm_eval *eval)
{
    struct gm_call *call = eval->call;
    gm_result_job_read(eval->folder, &eval->made);
    gm_call_warn(call, &eval->made.warnings);
    if (eval->made.source == GM_RESULT_UNKNOWN &&
        !gm_pretrained_has(eval->folder, gm_prompting_file) &&
        !gm_args_has(&call->args, "--system") && gm_pretrained_has(eval->folder, "log.jsonl"))
        gm_call_log(call, GM_LOG_WARN,
                    "the model card has no job; if the model was trained with a system prompt, "
                    "--chat or template arguments, give them again");
}

static enum gm_status models_check(struct run *run, const struct gm_pretrained *source,
                                   struct gm_error *err)
{
    struct gm_eval *eval = &run->eval;
    uint32_t positions = source->model->kept_positions;
    gm_call_warn(eval->call, &source->warnings);
    eval->source.speech = &run->speech;
    eval->source.vocab = source->model->vocab;
    eval->end_count = source->model->end_count;
    memcpy(eval->ends, source->model->ends, sizeof eval->ends);
    eval->folder =
        source->adapted != NULL ? gm_result_locate(run->model) : gm_mem_copy_text(source->folder);
    if (eval->folder == NULL)
        return gm_error_no_memory(err);
    job_read(eval);
    GM_TRY(gm_eval_tokenizer_open(source, run->model, &run->speech, err));
    GM_TRY(gm_eval_files_choose(eval, run->data, err));
    GM_TRY(output_file_open(run, err));
    GM_TRY(gm_baseline_choose(eval, source, &positions, &run->baseline, err));
    return gm_eval_settings_read(eval, positions, err);
}

/* Checks the models and the data without loading weights, so that a mistake shows at once. */
static enum gm_status inputs_check(struct run *run, struct gm_error *err)
{
    struct gm_pretrained source;
    GM_TRY(gm_baseline_result_open(run->eval.call, run->model, &source, err));
    const enum gm_status status = models_check(run, &source, err);
    gm_pretrained_close(&source);
    GM_TRY(status);
    return gm_eval_data_check(&run->eval, err);
}

static bool has_baseline(const struct run *run)
{
    return run->baseline.kind != GM_BASELINE_NONE;
}

static enum gm_status model_load_on_device(void *ctx, struct gm_devices *one, struct gm_error *err)
{
    struct run *run = ctx;
    return gm_writer_open_apart(run->model,
                                gm_baseline_adapter_base_path(&run->eval.call->args, run->model), 0,
                                one->devices[0], run->eval.call->cancelled, &run->writer, err);
}

static enum gm_status trained_model_load(struct run *run, struct gm_error *err)
{
    struct gm_call *call = run->eval.call;
    struct gm_devices one = {.count = 0};
    GM_TRY(gm_gpu_choose(&call->args, gm_call_device_notices(call), model_load_on_device, run, &one,
                         err));
    if (one.count == 0)
        GM_TRY(gm_device_from_args(&call->args, gm_call_device_notes(call), &one.devices[0], err));
    run->device = one.devices[0];
    return one.count == 0 ? model_load_on_device(run, &one, err) : GM_OK;
}

/* ---- the records ---- */

static enum gm_status line_write(void *ctx, const json_t *line, struct gm_error *err)
{
    struct run *run = ctx;
    char *text = gm_json_plain_dump(line, JSON_COMPACT);
    if (text == NULL)
        return gm_error_no_memory(err);
    const size_t size = strlen(text) + 1;
    text[size - 1] = '\n';
    const enum gm_status status = gm_file_writer_write(&run->out, text, size, err);
    gm_mem_free(text);
    return status;
}

static enum gm_status line_finish(struct run *run, json_t *line, struct gm_error *err)
{
    GM_TRY(gm_eval_summary_add(run->summary, line, err));
    return run->out.path != NULL ? line_write(run, line, err) : GM_OK;
}

static enum gm_status trained_scores_record(void *ctx, json_t *about, json_t *figures,
                                            struct gm_error *err)
{
    struct run *run = ctx;
    if (json_object_set(about, "result", figures) != 0)
        return gm_error_no_memory(err);
    return has_baseline(run) ? gm_json_lines_append(&run->waiting, about, F64_DIGITS, err)
                             : line_finish(run, about, err);
}

static enum gm_status data_changed_error(const struct run *run, struct gm_error *err)
{
    return gm_error_set(err, GM_STALE, "%s has changed during the evaluation", run->data);
}

static enum gm_status base_scores_record(void *ctx, json_t *about, json_t *figures,
                                         struct gm_error *err)
{
    struct run *run = ctx;
    json_t *line;
    GM_TRY(gm_json_lines_read(&run->waiting, &line, err));
    (void)json_object_set(about, "result", json_object_get(line, "result"));
    const bool same = json_equal(about, line);
    json_decref(line);
    if (!same)
        return data_changed_error(run, err);
    return json_object_set(about, "base", figures) == 0 ? line_finish(run, about, err)
                                                        : gm_error_no_memory(err);
}

static enum gm_status base_model_evaluate(struct run *run, struct gm_scoring scoring,
                                          struct gm_error *err)
{
    const uint64_t count = run->waiting.count;
    GM_TRY(gm_baseline_load(&run->baseline, &run->writer, &scoring, err));
    gm_json_lines_close(&run->waiting);
    GM_TRY(gm_json_lines_open(&run->waiting, run->waiting_path, NULL, err));
    GM_TRY(gm_eval_pass_run(&run->eval, &scoring, "base", base_scores_record, run,
                            &run->computed_tokens, err));
    return run->waiting.count == count ? GM_OK : data_changed_error(run, err);
}

static enum gm_status passes_run(struct run *run, struct gm_error *err)
{
    const struct gm_scoring result = {run->device, run->writer.model, run->writer.weights,
                                      run->profile, run->eval.call->cancelled};
    if (has_baseline(run)) {
        GM_TRY(gm_scratch_make(&run->scratch, err));
        run->waiting_path = gm_path_join(run->scratch, "figures.jsonl");
        if (run->waiting_path == NULL)
            return gm_error_no_memory(err);
        GM_TRY(gm_json_lines_open(&run->waiting, run->waiting_path, "{\"index\":", err));
    }
    GM_TRY(gm_eval_pass_run(&run->eval, &result, "result", trained_scores_record, run,
                            &run->computed_tokens, err));
    return has_baseline(run) ? base_model_evaluate(run, result, err) : GM_OK;
}

/* ---- the call ---- */

static json_t *name_json(const char *name)
{
    return name != NULL ? gm_json_text(name, strlen(name)) : json_null();
}

/* A verdict would then be about another model's gain, or about what this one has learned by heart.
   Whoever names the base with --base asks for the first. */
static const char *withholding_reason(const struct run *run)
{
    const struct gm_eval *eval = &run->eval;
    if (eval->hidden)
        return "the labels are a placeholder such as -1";
    if (run->baseline.misses_start && !gm_args_has(&eval->call->args, "--base"))
        return "the adapter that the job's last stage began with was not found";
    return has_baseline(run) && 2 * eval->counts.trained > eval->counts.examples
               ? "most records are in the training data"
               : NULL;
}

/* Writes the caveats that follow the verdict, so that scripts and people who read only the verdict
   also learn its limits. */
static void caveat_write(struct run *run)
{
    const struct gm_eval_counts *counts = &run->eval.counts;
    char *text = run->caveat;
    if (withholding_reason(run) != NULL) {
        gm_text_append(text, CAVEAT_CHARS, "There is no verdict, because %s.",
                       withholding_reason(run));
        return;
    }
    if (run->baseline.misses_start)
        gm_text_append(text, CAVEAT_CHARS,
                       "The job continued an adapter, so this does not judge its last stage.");
    /* Quantizing the base model can change the scores more than training did. */
    if (run->baseline.kind == GM_BASELINE_BASE &&
        json_is_string(gm_result_job_field(&run->eval.made, "model", "quantize")))
        gm_text_append(
            text, CAVEAT_CHARS, "%s%s", text[0] != '\0' ? " " : "",
            run->baseline.shares_base
                ? "The base is quantized as in training; --against compares with the original."
                : "The job quantized its base, and this compares with the original.");
    if (counts->trained > 0)
        gm_text_append(text, CAVEAT_CHARS, "%sThe training data has %llu of the %llu records.",
                       text[0] != '\0' ? " " : "", (unsigned long long)counts->trained,
                       (unsigned long long)counts->examples);
}

static enum gm_status summary_begin(struct run *run, struct gm_error *err)
{
    const struct gm_eval *eval = &run->eval;
    struct gm_eval_judging judging = {
        .metric = eval->source.rewarded                  ? "reward"
                  : eval->matches                        ? "exact_match"
                  : eval->source.kind == GM_SURVEY_PAIRS ? "margin"
                                                         : "loss",
        .baseline = run->baseline.words[0] != '\0' ? run->baseline.words : NULL,
        .caveat = run->caveat,
        .withholds = withholding_reason(run) != NULL,
        .answers = eval->source.asks};
    judging.reward_names = gm_call_reward_names(eval->call, &judging.reward_count);
    caveat_write(run);
    run->summary = gm_eval_summary_new(&judging);
    return run->summary != NULL ? GM_OK : gm_error_no_memory(err);
}

static json_t *facts_json(const struct run *run, uint64_t start_ns)
{
    const struct gm_eval *eval = &run->eval;
    return json_pack(
        "{s:o, s:o, s:s?, s:s, s:f, s:I, s:I, s:o, s:O*}", "model", name_json(run->model), "base",
        name_json(has_baseline(run) ? run->baseline.path : NULL), "baseline",
        gm_baseline_kind_name(&run->baseline), "profile", gm_profile_name(run->profile), "seconds",
        (double)(gm_clock_monotonic_ns() - start_ns) * 1e-9, "computed_tokens",
        (json_int_t)run->computed_tokens, "repeated", (json_int_t)eval->counts.repeated,
        "trained_on",
        eval->counts.searched ? json_integer((json_int_t)eval->counts.trained) : json_null(),
        "reward_weights", eval->reward_weights);
}

static enum gm_status output_file_commit(struct run *run, struct gm_error *err)
{
    struct gm_file_writer out = run->out;
    run->out.path = NULL;
    return out.path != NULL ? gm_file_writer_commit(&out, err) : GM_OK;
}

static enum gm_status exported_model_evaluate(struct run *run, struct gm_error *err)
{
    const struct gm_eval_operands given = {.model = run->model, .data = run->data};
    json_t *result;
    GM_TRY(output_file_open(run, err));
    enum gm_status status = gm_eval_exported_model_run(
        run->eval.call, &given, run->out.path != NULL ? line_write : NULL, run, &result, err);
    if (status == GM_OK)
        status = output_file_commit(run, err);
    if (status == GM_OK)
        return gm_call_result(run->eval.call, result, err);
    json_decref(result);
    return status;
}

static enum gm_status language_model_evaluate(struct run *run, struct gm_error *err)
{
    const uint64_t start_ns = gm_clock_monotonic_ns();
    GM_TRY(options_read(run, err));
    GM_TRY(inputs_check(run, err));
    GM_TRY(summary_begin(run, err));
    GM_TRY(trained_model_load(run, err));
    GM_TRY(passes_run(run, err));
    GM_TRY(output_file_commit(run, err));
    json_t *result = facts_json(run, start_ns);
    if (json_object_update_new(result, gm_eval_summary_json(run->summary)) == 0)
        return gm_call_result(run->eval.call, result, err);
    json_decref(result);
    return gm_error_no_memory(err);
}

static void run_fini(struct run *run)
{
    gm_eval_summary_free(run->summary);
    if (run->out.path != NULL)
        gm_file_writer_discard(&run->out);
    gm_json_lines_close(&run->waiting);
    gm_mem_free(run->waiting_path);
    gm_scratch_remove(run->scratch);
    if (run->writer.model != NULL)
        gm_writer_close(&run->writer);
    if (run->device != NULL)
        run->device->ops->close(run->device);
    gm_toolset_fini(&run->eval.toolset);
    json_decref(run->eval.schemas);
    gm_token_io_close(&run->speech);
    gm_mem_free(run->eval.folder);
    gm_mem_free(run->eval.pattern);
    gm_mem_free(run->eval.spare_pattern);
    gm_scratch_remove(run->eval.spool);
    gm_result_job_fini(&run->eval.made);
    gm_buf_fini(&run->eval.marks);
    gm_mem_free(run->eval.wording);
    json_decref(run->eval.reward_weights);
    json_decref(run->eval.columns);
    json_decref(run->eval.variables);
    json_decref(run->eval.fields);
}

/* Rewrites an error about the temporary copy of piped input to use the name that the caller
   gave. */
static void error_pipe_name_restore(const struct run *run, struct gm_error *err)
{
    const struct gm_error given = *err;
    const char *copy = strstr(given.text, run->eval.spool);
    if (copy == NULL)
        return;
    const char *name = copy + strlen(run->eval.spool);
    (void)snprintf(err->text, sizeof err->text, "%.*s%s%s", (int)(copy - given.text), given.text,
                   run->data, name + strcspn(name, ": ,;"));
    if (given.status == GM_INVALID && strchr(gm_path_name(run->data), '.') == NULL)
        gm_text_append(err->text, sizeof err->text, "; a pipe is read as JSON Lines");
}

static enum gm_status eval_run(struct gm_call *call, struct run *run, struct gm_error *err)
{
    if (run->model == NULL || run->data == NULL)
        return gm_error_set(err, GM_USAGE, "an evaluation needs a model and data");
    run->eval.call = call;
    const enum gm_status status = gm_eval_is_exported(run->model)
                                      ? exported_model_evaluate(run, err)
                                      : language_model_evaluate(run, err);
    /* Messages about records ask for changes to a job file, which an evaluation does not have. */
    if (status == GM_INVALID && strstr(err->text, "\"columns\"") != NULL)
        gm_text_append(err->text, sizeof err->text, "; give that as --columns '{...}'");
    if (status != GM_OK && run->eval.spool != NULL)
        error_pipe_name_restore(run, err);
    run_fini(run);
    return status;
}

enum gm_status gm_eval_run(struct gm_call *call, void *operands, struct gm_error *err)
{
    const struct gm_eval_operands *given = operands;
    struct run run = {.model = given->model, .data = given->data};
    return eval_run(call, &run, err);
}
