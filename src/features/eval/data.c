/* Reads the evaluation data once before any model is loaded, to choose its columns and to check its
   records. The caller is warned whenever it is read differently from the model's training data. */
#include <string.h>

#include "features/eval/eval.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/text/answer_text.h"
#include "foundations/text/chat_json.h"

/* ---- columns ---- */

/* Takes the column mapping from --columns, or else from the training job. The job's mapping is used
   only if the data has those columns; otherwise *misfit says which one is missing. */
static enum gm_status columns_read(struct gm_eval *eval, struct gm_error *misfit,
                                   struct gm_error *err)
{
    const char *given = gm_args_value(&eval->call->args, "--columns");
    json_t *trained = gm_result_job_field(&eval->made, "data", "columns");
    if (given == NULL) {
        if (trained != NULL && !gm_examples_columns_are_valid(trained))
            (void)gm_error_set(misfit, GM_INVALID, "they are malformed");
        else if (trained != NULL &&
                 gm_examples_columns_check(eval->pattern, trained, misfit) == GM_OK)
            eval->columns = json_incref(trained);
        return GM_OK;
    }
    eval->columns = json_loads(given, 0, NULL);
    if (gm_examples_columns_are_valid(eval->columns))
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "--columns: expected fields of a record with their columns, such as "
                        "{\"instruction\": \"question\"}");
}

static void guessed_columns_warn(const struct gm_eval *eval, const struct gm_error *misfit,
                                 struct gm_warnings *warnings)
{
    char *guess = eval->columns != NULL ? json_dumps(eval->columns, 0) : NULL;
    if (misfit->status != GM_OK)
        gm_warn(warnings,
                "the job's columns are not used, so the prompts may differ from those of training: "
                "%s",
                misfit->text);
    if (guess != NULL && !gm_args_has(&eval->call->args, "--columns") &&
        eval->columns != gm_result_job_field(&eval->made, "data", "columns"))
        gm_warn(warnings, "the columns are guessed to be %.400s; --columns names others", guess);
    gm_mem_free(guess);
}

/* Rewords an error if the training job's column mapping did not fit the data, since the general
   advice about "columns" would then mislead. */
static enum gm_status failure_explain(const struct gm_eval *eval, const struct gm_error *misfit,
                                      enum gm_status status, struct gm_error *err)
{
    if (status != GM_INVALID || misfit->status == GM_OK)
        return status;
    char *trained =
        json_dumps(gm_result_job_field(&eval->made, "data", "columns"), JSON_ENCODE_ANY);
    if (strstr(err->text, "\"columns\"") != NULL)
        (void)gm_error_set(err, status, "%s", misfit->text);
    gm_text_append(err->text, sizeof err->text, "; the job read the columns %.300s",
                   trained != NULL ? trained : "");
    gm_mem_free(trained);
    return status;
}

/* ---- placeholders ---- */

static bool is_placeholder(const json_t *value)
{
    static const char *const texts[] = {"-1", "-1.0", "-100", "?", "None", "null", "nan", ""};
    const char *text = json_string_value(value);
    for (size_t i = 0; text != NULL && i < sizeof texts / sizeof *texts; i++) {
        if (strcmp(text, texts[i]) == 0)
            return true;
    }
    return json_is_number(value) && json_number_value(value) == -1;
}

/* Returns whether the example's answer is a placeholder such as -1. Special tokens decode to no
   text, so an answer with any besides its end token may be a real label. */
static bool has_placeholder(const struct gm_eval *eval, const struct gm_example *example)
{
    const struct gm_token_io *speech = eval->source.speech;
    struct gm_answer_text text;
    uint32_t specials = 0;
    if (example->document || !gm_example_is_answered(example) || speech->kind != GM_TOKEN_IO_WORDS)
        return false;
    const struct gm_token_run answer = gm_example_answer(example);
    gm_answer_text_init(&text, speech, GM_ANSWER_TEXT, NULL, 0);
    for (size_t i = 0; i < answer.count; i++) {
        specials += gm_tokenizer_is_special(speech->voice.tokenizer, answer.tokens[i]);
        gm_answer_text_token_add(&text, answer.tokens[i]);
    }
    json_t *message = gm_answer_text_to_message(&text);
    json_t *value = gm_matching_answer_normalize(&(struct gm_matching){0}, message, true);
    const bool found = specials <= 1 && is_placeholder(value);
    gm_answer_text_fini(&text);
    json_decref(message);
    json_decref(value);
    return found;
}

/* Returns whether the first record's "label" is a placeholder such as -1. That has no class name,
   so a job that maps labels to names cannot read such a record. */
static bool begins_with_hidden_label(const char *pattern)
{
    json_t *record = gm_examples_first_record(pattern);
    const bool hidden = is_placeholder(json_object_get(record, "label"));
    json_decref(record);
    return hidden;
}

/* ---- records ---- */

static enum gm_status survey_apply(struct gm_eval *eval, const struct gm_survey *survey,
                                   struct gm_error *err)
{
    char *labels = survey->labels != NULL ? json_dumps(survey->labels, 0) : NULL;
    if (labels != NULL)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "the labels are not read; to evaluate a classifier, use --columns '%.200s'",
                    labels);
    gm_mem_free(labels);
    eval->source.kind = survey->kind;
    if (eval->columns == NULL)
        eval->columns = json_incref(survey->columns);
    if (survey->kind != GM_SURVEY_PROMPTS || (eval->source.rewarded && !eval->matches))
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "%.200s has prompts without answers; name the answer's column in "
                        "--columns, or judge the answers with only a reward function, from Python",
                        eval->pattern);
}

/* Detects the format of the records. Reward functions need no reference answers, so with them the
   records may be read as prompts only, and always are for a model trained with GRPO. */
static enum gm_status records_survey(struct gm_eval *eval, struct gm_error *err)
{
    const struct gm_example_source *source = &eval->source;
    const bool may_ask = source->rewarded && !eval->matches;
    const struct gm_text_rules rules = {.model = &source->speech->voice,
                                        .vocab = source->vocab,
                                        .columns = eval->columns,
                                        .defaults = source->defaults};
    struct gm_survey survey;
    enum gm_status status = gm_records_survey(eval->pattern, &rules, GM_SURVEY_ANY, &survey, err);
    if (status == GM_OK && may_ask && (survey.unreadable || gm_eval_objective_is(eval, "grpo"))) {
        gm_survey_fini(&survey);
        status = gm_records_survey(eval->pattern, &rules, GM_SURVEY_PROMPTS, &survey, err);
    }
    if (status == GM_OK)
        status = survey_apply(eval, &survey, err);
    gm_survey_fini(&survey);
    return status;
}

static enum gm_status episode_check(struct gm_eval *eval, const struct gm_example *example,
                                    struct gm_error *err)
{
    const json_t *prompt = example->prompt != NULL ? example->prompt->prompt : NULL;
    const enum gm_status status =
        gm_toolset_prompt_check(&eval->toolset, example->record, prompt, err);
    eval->counts.helped +=
        gm_json_has_role(json_array_get(prompt, json_array_size(prompt) - 1), "tool");
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "%s:%llu", example->path,
                                         (unsigned long long)example->line);
}

static enum gm_status example_count(void *ctx, const struct gm_example *example,
                                    struct gm_error *err)
{
    struct gm_eval *eval = ctx;
    struct gm_eval_counts *counts = &eval->counts;
    const char *field;
    json_t *value;
    if (gm_toolset_exists(&eval->toolset))
        GM_TRY(episode_check(eval, example, err));
    GM_TRY(gm_eval_example_hash_add(eval, example, err));
    if (counts->placeholders == counts->examples++)
        counts->placeholders += has_placeholder(eval, example);
    counts->unanswered += eval->matches && !gm_example_is_answered(example);
    json_object_foreach(eval->source.rewarded ? example->record : NULL, field, value)
    {
        if (json_object_set_new(eval->fields, field, json_null()) != 0)
            return gm_error_no_memory(err);
    }
    return GM_OK;
}

static enum gm_status examples_count(struct gm_eval *eval, struct gm_error *misfit,
                                     struct gm_warnings *warnings, struct gm_error *err)
{
    struct gm_example_source *source = &eval->source;
    const struct gm_eval_counts *counts = &eval->counts;
    if (!gm_examples_are_ids(source)) {
        GM_TRY(columns_read(eval, misfit, err));
        GM_TRY(records_survey(eval, err));
    } else if (source->subset.count > 0) {
        return gm_error_set(err, GM_USAGE, "--sample: token ids and bytes have no records to draw");
    }
    guessed_columns_warn(eval, misfit, warnings);
    source->columns = eval->columns;
    GM_TRY(gm_examples_read(source, example_count, eval, warnings, err));
    if (counts->unanswered == counts->examples)
        return gm_error_set(err, GM_INVALID, "--match: no record of %.200s ends with an answer",
                            eval->pattern);
    if (counts->unanswered > 0)
        gm_warn(warnings, "exact_match leaves out %llu record%s without an answer at the end",
                (unsigned long long)counts->unanswered, gm_text_s(counts->unanswered));
    if (counts->helped > 0)
        gm_warn(warnings,
                "in %llu record%s, the models are shown the recorded calls and their results; to "
                "test whether they call the tools themselves, remove those messages",
                (unsigned long long)counts->helped, gm_text_s(counts->helped));
    return GM_OK;
}

/* Checks the files of eval->pattern, after clearing the state from any split that was checked
   before. Hidden labels are not a problem if reward functions judge the answers. */
static enum gm_status files_check(struct gm_eval *eval, struct gm_warnings *warnings,
                                  struct gm_error *err)
{
    struct gm_error misfit = {0};
    json_decref(eval->columns);
    json_decref(eval->fields);
    eval->columns = NULL;
    eval->fields = json_object();
    eval->counts = (struct gm_eval_counts){0};
    eval->marks.size_bytes = 0;
    eval->source.pattern = eval->pattern;
    warnings->text[0] = '\0';
    const enum gm_status status = examples_count(eval, &misfit, warnings, err);
    const bool doubtful = status == GM_INVALID || misfit.status != GM_OK;
    const bool placeholders = status == GM_OK && eval->counts.placeholders == eval->counts.examples;
    eval->hidden = !eval->source.rewarded &&
                   (placeholders || (doubtful && begins_with_hidden_label(eval->pattern)));
    return failure_explain(eval, &misfit, status, err);
}

enum gm_status gm_eval_data_check(struct gm_eval *eval, struct gm_error *err)
{
    struct gm_warnings warnings;
    gm_buf_init(&eval->marks, SIZE_MAX);
    enum gm_status status = files_check(eval, &warnings, err);
    if (eval->hidden && eval->spare_pattern != NULL) {
        gm_call_log(eval->call, GM_LOG_WARN,
                    "the test split has hidden labels, such as -1, so the validation split is "
                    "evaluated instead");
        gm_mem_free(eval->pattern);
        eval->pattern = eval->spare_pattern;
        eval->spare_pattern = NULL;
        status = files_check(eval, &warnings, err);
    }
    if (eval->hidden)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "the labels are hidden: the records have a placeholder such as -1, which is no "
                    "answer; evaluate a split that has labels");
    GM_TRY(status);
    gm_call_warn(eval->call, &warnings);
    return gm_eval_overlap_find(eval, err);
}
