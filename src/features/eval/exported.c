/* Evaluates a model exported from PyTorch. Its graph outputs only the summed loss, so samples run
   one at a time to give each its own score for the paired comparison. If the loss couples the
   samples of a batch, a whole shard of them is scored as one. */
#include "features/eval/exported.h"

#include <string.h>

#include "features/device_choice/gpu_choice.h"
#include "features/eval/predictions.h"
#include "features/eval/summary.h"
#include "features/train/job_options.h"
#include "features/train/outline.h"
#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "training/model/families/exported.h"
#include "training/trainer/local/exported_run.h"
#include "training/trainer/result/provenance_inputs.h"
#include "training/trainer/result/result_job.h"

enum { CAVEAT_CHARS = 640 };
enum { WRITTEN_NUMBERS_MAX = 4096 }; /* Larger predictions, such as masks, are not written. */
/* The indices of the program's outputs. The last two are classes, or else scores and targets. */
enum { LOSS, COUNT, PREDICTIONS, LABELS };
enum { RESULT, BASE, MODELS };

struct score {
    float loss; /* The loss, summed over `count` terms. */
    uint32_t count, labels, right;
    uint32_t label, prediction; /* The first label of the group, and the prediction for it. */
    double accuracy;            /* This is the share of right rows of binary labels. */
    struct gm_prediction_errors errors;
};

struct arrays {
    struct gm_call *call;
    /* `against` is NULL if the baseline is the job's starting weights. */
    const char *model, *against;
    gm_eval_line_fn *write;
    void *ctx;
    struct gm_result_job made;
    char caveat[CAVEAT_CHARS];

    const struct gm_composed *composed;
    struct gm_slice slices[GM_EXPORTED_ARRAYS];
    uint64_t group, group_count; /* The samples in one run, and the number of runs. */
    uint64_t label_count;        /* The number of label positions in one run. */
    uint64_t score_count;        /* The number of scores in one run, if it has no such labels. */
    bool regresses;
    uint64_t tally_count; /* The number of labels that have an F1. */
    struct gm_label_tally *tallies[MODELS];
    float *numbers[MODELS]; /* The scores and then the targets of each run, or of the last one. */
    struct gm_device *device;
    struct gm_exported_run run;
    char *weights[MODELS];
    struct score *scores[MODELS];
    uint32_t *words; /* A run's predictions, and then its labels. */
    struct gm_eval_summary *summary;
    json_t *result;
};

bool gm_eval_is_exported(const char *model)
{
    return gm_exported_is_file(model, "config.json");
}

static enum gm_status options_check(const struct gm_call *call, struct gm_error *err)
{
    static const char *const of_text[] = {"--match",   "--ignore-case",   "--ignore-punctuation",
                                          "--extract", "--training-data", "--columns",
                                          "--chat",    "--system",        "--chat-template-kwargs",
                                          "--tokens",  "--seq",           "--precision"};
    for (size_t i = 0; i < sizeof of_text / sizeof *of_text; i++) {
        if (gm_args_given(&call->args, of_text[i]) != NULL)
            return gm_error_set(err, GM_USAGE, "%s is not for an exported model", of_text[i]);
    }
    return gm_call_has_reward(call) || gm_call_has_tools(call)
               ? gm_error_set(err, GM_USAGE, "rewards and tools are not for an exported model")
               : GM_OK;
}

/* ---- the job ---- */

/* Copies the recorded training settings into `job`, since they decide which samples were held out.
   None of these fields is a path, so the untrusted record cannot choose a file. */
static bool settings_adopt(json_t *job, const json_t *recorded)
{
    static const char *const names[] = {"version", "train", "precision", "profile"};
    json_t *data = json_object_get(job, "data");
    json_t *share = json_object_get(json_object_get(recorded, "data"), "validation");
    int failed = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        json_t *value = json_object_get(recorded, names[i]);
        (void)json_object_del(job, names[i]);
        failed |= value != NULL && json_object_set(job, names[i], value) != 0;
    }
    if (json_object_get(job, "allow") == NULL)
        (void)json_object_set(job, "allow", json_object_get(recorded, "allow"));
    (void)json_object_del(data, "validation");
    if (json_object_get(data, "validation_x") == NULL &&
        (json_is_number(share) || json_is_object(share)))
        failed |= json_object_set(data, "validation", share) != 0;
    return failed == 0;
}

static enum gm_status job_read(const struct arrays *a, const char *path, char **text,
                               struct gm_error *err)
{
    struct gm_json *doc;
    const enum gm_status status = gm_json_load(path, &doc, NULL);
    const bool is_job = status == GM_OK && json_object_get(doc->root, "data") != NULL;
    if (is_job && (a->made.source == GM_RESULT_UNKNOWN || settings_adopt(doc->root, a->made.job)))
        *text = json_dumps(doc->root, JSON_INDENT(2));
    gm_json_free(doc);
    if (!is_job)
        return gm_error_set(err, status == GM_NOT_FOUND ? status : GM_USAGE,
                            "%s is no job file; an exported model is evaluated on the folder that "
                            "gradmill.export wrote, or on its job.json",
                            path);
    return *text != NULL ? GM_OK : gm_error_no_memory(err);
}

/* Returns whether the model was trained with a different input in this role (such as "weights")
   from the file at `path`. */
static bool trained_input_differs(const struct arrays *a, const struct gm_result_job *made,
                                  const char *role, const char *path)
{
    if (made->source != GM_RESULT_RECORD)
        return false;
    char *whole = gm_job_path(a->composed->job, path);
    char *pattern = whole != NULL ? gm_pattern_escape(whole) : NULL;
    const bool found = pattern != NULL && gm_input_find(made->record.inputs, role, pattern,
                                                        a->call->cancelled) != NULL;
    gm_mem_free(pattern);
    gm_mem_free(whole);
    return !found;
}

static bool are_same(const json_t *a, const json_t *b)
{
    return a == b || json_equal(a, b);
}

/* Returns whether the model of `made` was trained with the same validation split as this job's.
   Other data or settings would hold out other samples. This job has the settings of `a->made`. */
static bool has_same_validation_split(const struct arrays *a, const struct gm_result_job *made)
{
    const struct gm_job *job = a->composed->job;
    return made->source != GM_RESULT_UNKNOWN &&
           are_same(json_object_get(made->job, "version"),
                    json_object_get(a->made.job, "version")) &&
           are_same(gm_result_job_field(made, "train", "seed"),
                    gm_result_job_field(&a->made, "train", "seed")) &&
           are_same(gm_result_job_field(made, "data", "validation"),
                    gm_result_job_field(&a->made, "data", "validation")) &&
           !trained_input_differs(a, made, "x", job->data.x) &&
           !trained_input_differs(a, made, "y", job->data.y);
}

static void caveat_add(struct arrays *a, const char *before, const char *name, const char *after)
{
    gm_text_append(a->caveat, CAVEAT_CHARS, "%s%s%s%s", a->caveat[0] != '\0' ? " " : "", before,
                   name, after);
}

/* Adds a caveat for each way in which this job differs from the one that trained the model. A
   result stores only its trained parameters, so everything else comes from this job. */
static void model_caveats_add(struct arrays *a, const struct gm_result_job *made, const char *name)
{
    const struct gm_job *job = a->composed->job;
    const bool lends = gm_exported_of(a->composed->model)->frozen.param_count > 0;
    const bool starts = made == &a->made && a->against == NULL;
    if ((lends || starts) && trained_input_differs(a, made, "weights", job->model.weights))
        caveat_add(a, "This job has other starting weights than ", name,
                   lends ? "'s had, and its frozen ones were used." : "'s had.");
    if (trained_input_differs(a, made, "config", job->model.config))
        caveat_add(a, "This job has another graph than ", name, "'s had.");
    if (job->data.validation_path == NULL && job->data.kind != GM_DATA_PRIVATE &&
        !has_same_validation_split(a, made))
        caveat_add(a, "These samples are a share of the job's rows, and ", name,
                   " may have been trained on them.");
}

static void caveat_write(struct arrays *a)
{
    const uint64_t leaked = a->composed->split.repeats.leaked;
    model_caveats_add(a, &a->made, "the result");
    if (a->against != NULL) {
        struct gm_result_job other;
        gm_result_job_read(a->against, &other);
        model_caveats_add(a, &other, "the other model");
        gm_result_job_fini(&other);
    }
    if (leaked > 0)
        gm_text_append(a->caveat, CAVEAT_CHARS, "%sThe training data has %llu of the %llu samples.",
                       a->caveat[0] != '\0' ? " " : "", (unsigned long long)leaked,
                       (unsigned long long)a->slices[0].samples_total);
}

static enum gm_status samples_choose(struct arrays *a, struct gm_error *err)
{
    const struct gm_composed *composed = a->composed;
    const struct gm_exported *graph = gm_exported_of(composed->model);
    const struct gm_job *job = composed->job;
    if (graph == NULL)
        return gm_error_set(err, GM_USAGE, "%s is not the job of an exported model",
                            job->doc->name);
    if (composed->recipe.evaluate_every == 0)
        return gm_error_set(err, GM_INVALID,
                            "%s has no validation samples, or the result was trained on them; give "
                            "gradmill.export some as validation=",
                            job->doc->name);
    for (int i = 0; i < GM_EXPORTED_ARRAYS; i++) {
        a->slices[i] = composed->recipe.evaluate[i];
        a->slices[i].shuffle = false;
    }
    const uint64_t count = a->slices[0].samples_total;
    a->group = graph->evaluation.couples_samples
                   ? gm_u64_min(job->train.batch / job->train.shards, count)
                   : graph->evaluation.samples_min;
    a->group_count = count / a->group;
    return GM_OK;
}

/* ---- scoring ---- */

static void program_build(struct arrays *a, struct gm_builder *builder, gm_value *params)
{
    gm_train_params_input(a->composed->model, builder, params);
    const struct gm_exported_outputs built = gm_exported_build(
        a->composed->model, builder, params, &(struct gm_exported_size){.samples = a->group}, NULL);
    gm_builder_output(builder, "loss", built.loss);
    gm_builder_output(builder, "count", built.count);
    if (built.logits == GM_VALUE_NONE && built.scores != GM_VALUE_NONE) {
        const struct gm_tensor_desc *scores = gm_builder_desc(builder, built.scores);
        a->regresses =
            gm_exported_of(a->composed->model)->evaluation.measure == GM_EXPORTED_REGRESSION;
        a->score_count = gm_tensor_count(scores);
        a->tally_count = a->regresses ? 0 : gm_tensor_cols(scores);
        gm_builder_output(builder, "scores", built.scores);
        gm_builder_output(builder, "targets", built.targets);
    }
    if (built.logits == GM_VALUE_NONE)
        return;
    a->label_count = gm_tensor_count(gm_builder_desc(builder, built.labels));
    a->tally_count = gm_tensor_cols(gm_builder_desc(builder, built.logits)) == 2;
    gm_builder_output(builder, "predictions",
                      gm_builder_node(builder, GM_OP_ARGMAX, 1, &built.logits, NULL, 0, NULL));
    gm_builder_output(builder, "labels", built.labels);
}

/* Compiles the model for the device, loads the trained weights, and tests it with one run. */
static enum gm_status model_try_on_device(void *ctx, struct gm_devices *one, struct gm_error *err)
{
    struct arrays *a = ctx;
    struct gm_program *program;
    gm_value *params = gm_mem_new(gm_model_value_count(a->composed->model), sizeof *params);
    struct gm_builder *builder = params != NULL ? gm_builder_new() : NULL;
    if (builder != NULL)
        program_build(a, builder, params);
    gm_mem_free(params);
    if (builder == NULL)
        return gm_error_no_memory(err);
    GM_TRY(gm_builder_finish(builder, &program, err));
    enum gm_status status =
        gm_exported_run_init(&a->run, a->composed, one->devices[0], program, err);
    if (status == GM_OK)
        status = gm_exported_run_load(&a->run, a->weights[RESULT], err);
    if (status == GM_OK)
        status = gm_exported_run_batch(&a->run, a->slices, 0, err);
    if (status != GM_OK) {
        gm_exported_run_fini(&a->run);
        a->run = (struct gm_exported_run){0};
    }
    return status;
}

static enum gm_status device_open(struct arrays *a, struct gm_error *err)
{
    struct gm_call *call = a->call;
    struct gm_devices one = {.count = 0};
    GM_TRY(gm_gpu_choose(&call->args, gm_call_device_notices(call), model_try_on_device, a, &one,
                         err));
    if (one.count == 0)
        GM_TRY(gm_device_from_args(&call->args, gm_call_device_notes(call), &one.devices[0], err));
    a->device = one.devices[0];
    return one.count == 0 ? model_try_on_device(a, &one, err) : GM_OK;
}

static bool writes_numbers(const struct arrays *a)
{
    return a->score_count > 0 && a->score_count <= WRITTEN_NUMBERS_MAX && a->write != NULL;
}

static float *numbers_of(const struct arrays *a, int model, uint64_t index)
{
    return a->numbers[model] + (writes_numbers(a) ? 2 * index * a->score_count : 0);
}

static enum gm_status numbers_score(struct arrays *a, int model, uint64_t index,
                                    struct gm_error *err)
{
    struct score *out = &a->scores[model][index];
    float *scores = numbers_of(a, model, index), *targets = scores + a->score_count;
    GM_TRY(gm_exported_run_read(&a->run, PREDICTIONS, scores, err));
    GM_TRY(gm_exported_run_read(&a->run, LABELS, targets, err));
    if (a->regresses)
        out->errors = gm_predictions_errors(scores, targets, a->score_count);
    else
        out->accuracy = gm_predictions_tally(a->tallies[model], a->tally_count, scores, targets,
                                             a->score_count);
    return GM_OK;
}

static enum gm_status group_score(struct arrays *a, int model, uint64_t index, struct gm_error *err)
{
    struct score *out = &a->scores[model][index];
    uint32_t *predictions = a->words, *labels = a->words + a->label_count;
    GM_TRY(gm_exported_run_batch(&a->run, a->slices, index * a->group, err));
    GM_TRY(gm_exported_run_read(&a->run, LOSS, &out->loss, err));
    GM_TRY(gm_exported_run_read(&a->run, COUNT, &out->count, err));
    if (a->label_count == 0)
        return a->score_count > 0 ? numbers_score(a, model, index, err) : GM_OK;
    GM_TRY(gm_exported_run_read(&a->run, PREDICTIONS, predictions, err));
    GM_TRY(gm_exported_run_read(&a->run, LABELS, labels, err));
    for (uint64_t i = 0; i < a->label_count; i++) {
        out->labels += labels[i] != UINT32_MAX;
        out->right += labels[i] == predictions[i];
        if (a->tally_count > 0 && labels[i] != UINT32_MAX)
            gm_label_tally_add(a->tallies[model], predictions[i] == 1, labels[i] == 1);
    }
    out->label = labels[0];
    out->prediction = predictions[0];
    return GM_OK;
}

static enum gm_status model_score(struct arrays *a, int model, struct gm_error *err)
{
    for (uint64_t done = 0;; done++) {
        gm_call_event_emit(a->call,
                           json_pack("{s:s, s:s, s:I, s:I}", "event", "progress", "model",
                                     model == RESULT ? "result" : "base", "done", (json_int_t)done,
                                     "records", (json_int_t)a->group_count));
        if (done == a->group_count)
            return GM_OK;
        if (atomic_load(a->call->cancelled))
            return gm_error_set(err, GM_CANCELLED, "the evaluation was stopped");
        GM_TRY(group_score(a, model, done, err));
    }
}

/* ---- the result ---- */

static const char *metric_of(const struct arrays *a)
{
    return a->label_count == 0          ? "loss"
           : a->label_count == a->group ? "accuracy"
                                        : "token_accuracy";
}

/* Returns a sample's scores as JSON. A sample whose labels are all masked has none. */
static json_t *figures_json(const struct arrays *a, int model, uint64_t index)
{
    const struct score *score = &a->scores[model][index];
    if (a->score_count > 0)
        return json_pack(
            "{s:f, s:o*, s:o*, s:o*, s:o*}", "loss", (double)score->loss / score->count, "accuracy",
            a->regresses ? NULL : json_real(score->accuracy), "mae",
            a->regresses ? json_real(score->errors.absolute) : NULL, "mse",
            a->regresses ? json_real(score->errors.squared) : NULL, "prediction",
            writes_numbers(a) ? gm_predictions_json(numbers_of(a, model, index), a->score_count)
                              : NULL);
    return json_pack("{s:o*, s:o*, s:o*}", "loss",
                     score->count > 0 ? json_real((double)score->loss / score->count) : NULL,
                     a->label_count > 0 ? metric_of(a) : "accuracy",
                     score->labels > 0 ? json_real((double)score->right / score->labels) : NULL,
                     "prediction", a->label_count == 1 ? json_integer(score->prediction) : NULL);
}

static json_t *label_json(const struct arrays *a, uint64_t index)
{
    const struct score *own = &a->scores[RESULT][index];
    if (writes_numbers(a))
        return gm_predictions_json(numbers_of(a, RESULT, index) + a->score_count, a->score_count);
    return a->label_count == 1 && own->labels == 1 ? json_integer(own->label) : NULL;
}

static enum gm_status line_add(struct arrays *a, uint64_t index, struct gm_error *err)
{
    const struct score *own = &a->scores[RESULT][index];
    const uint64_t sample = index * a->group;
    const char *file = a->composed->job->data.validation_path;
    json_t *line = json_pack("{s:I, s:o, s:I, s:I, s:o*, s:o, s:o}", "index", (json_int_t)sample,
                             "file", gm_value_text(file != NULL ? file : "validation"), "tokens",
                             (json_int_t)own->count, "labels", (json_int_t)own->labels, "label",
                             label_json(a, index), "result", figures_json(a, RESULT, index), "base",
                             figures_json(a, BASE, index));
    enum gm_status status =
        line != NULL ? gm_eval_summary_add(a->summary, line, err) : gm_error_no_memory(err);
    if (status == GM_OK && a->write != NULL)
        status = a->write(a->ctx, line, err);
    json_decref(line);
    return status;
}

static enum gm_status models_compare(struct arrays *a, struct gm_error *err)
{
    const struct gm_eval_judging judging = {.metric = metric_of(a),
                                            .baseline = a->against != NULL ? "the other model"
                                                                           : "the starting model",
                                            .caveat = a->caveat};
    const uint64_t sample_count = a->group * a->group_count;
    a->summary = gm_eval_summary_new(&judging);
    a->words = gm_mem_new(2 * a->label_count + 1, sizeof *a->words);
    bool whole = a->summary != NULL && a->words != NULL;
    for (int i = 0; i < MODELS; i++) {
        a->scores[i] = gm_mem_new(a->group_count, sizeof(struct score));
        a->tallies[i] = gm_mem_new(a->tally_count + 1, sizeof(struct gm_label_tally));
        a->numbers[i] = gm_mem_new(
            2 * a->score_count * (writes_numbers(a) ? a->group_count : 1) + 1, sizeof(float));
        whole = whole && a->scores[i] != NULL && a->tallies[i] != NULL && a->numbers[i] != NULL;
    }
    if (!whole)
        return gm_error_no_memory(err);
    GM_TRY(model_score(a, RESULT, err));
    GM_TRY(gm_exported_run_load(&a->run, a->weights[BASE], err));
    GM_TRY(model_score(a, BASE, err));
    for (uint64_t i = 0; i < a->group_count; i++)
        GM_TRY(line_add(a, i, err));
    a->result = json_pack("{s:o, s:o, s:s, s:s, s:I}", "model", gm_value_text(a->model), "base",
                          gm_value_text(a->against != NULL ? a->against : a->weights[BASE]),
                          "baseline", a->against != NULL ? "named" : "weights", "profile",
                          gm_profile_name(GM_PROFILE_EXACT), "samples", (json_int_t)sample_count);
    return json_object_update_new(a->result, gm_eval_summary_json(a->summary)) == 0 &&
                   gm_predictions_report(a->tallies, a->tally_count, a->group_count,
                                         json_object_get(a->result, "metrics"))
               ? GM_OK
               : gm_error_no_memory(err);
}

static enum gm_status composed_job_evaluate(void *ctx, const struct gm_composed *composed,
                                            struct gm_error *err)
{
    struct arrays *a = ctx;
    a->composed = composed;
    GM_TRY(samples_choose(a, err));
    a->weights[RESULT] = gm_weights_path(a->model);
    a->weights[BASE] =
        a->against != NULL ? gm_weights_path(a->against) : gm_job_start_path(composed->job);
    enum gm_status status = a->weights[RESULT] != NULL && a->weights[BASE] != NULL
                                ? device_open(a, err)
                                : gm_error_no_memory(err);
    if (status == GM_OK) {
        caveat_write(a);
        status = models_compare(a, err);
    }
    gm_exported_run_fini(&a->run);
    if (a->device != NULL)
        a->device->ops->close(a->device);
    return status;
}

static enum gm_status job_evaluate(struct arrays *a, const char *path, struct gm_error *err)
{
    struct gm_job_source source = gm_args_job(&a->call->args, path);
    char *text = NULL;
    GM_TRY(job_read(a, path, &text, err));
    source.text = text;
    source.rules.allows_all = gm_job_recorded_rules(a->made.job, "").allows_all;
    const enum gm_status status =
        gm_job_outline_visit(a->call, &source, NULL, composed_job_evaluate, a, err);
    gm_mem_free(text);
    return status;
}

enum gm_status gm_eval_exported_model_run(struct gm_call *call,
                                          const struct gm_eval_operands *given,
                                          gm_eval_line_fn *write, void *ctx, json_t **out,
                                          struct gm_error *err)
{
    const uint64_t start_ns = gm_clock_monotonic_ns();
    struct arrays a = {.call = call, .model = given->model, .write = write, .ctx = ctx};
    *out = NULL;
    GM_TRY(options_check(call, err));
    a.against =
        gm_args_value(&call->args, gm_args_has(&call->args, "--base") ? "--base" : "--against");
    if (a.against != NULL && !gm_eval_is_exported(a.against))
        return gm_error_set(err, GM_USAGE, "%s is no result of an exported model", a.against);
    gm_result_job_read(a.model, &a.made);
    gm_call_warn(call, &a.made.warnings);
    char *path = gm_pretrained_has(given->data, "job.json") ? gm_path_join(given->data, "job.json")
                                                            : gm_mem_copy_text(given->data);
    const enum gm_status status =
        path != NULL ? job_evaluate(&a, path, err) : gm_error_no_memory(err);
    (void)json_object_set_new(a.result, "seconds",
                              json_real((double)(gm_clock_monotonic_ns() - start_ns) * 1e-9));
    *out = a.result;
    for (int i = 0; i < MODELS; i++) {
        gm_mem_free(a.weights[i]);
        gm_mem_free(a.scores[i]);
        gm_mem_free(a.tallies[i]);
        gm_mem_free(a.numbers[i]);
    }
    gm_mem_free(a.words);
    gm_mem_free(path);
    gm_eval_summary_free(a.summary);
    gm_result_job_fini(&a.made);
    return status;
}
