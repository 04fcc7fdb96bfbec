/* Chooses the settings of a new job file that follow from its model and its data. */
#include "features/init/init_draft.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "features/train/data_options.h"
#include "features/train/job_options.h"
#include "foundations/base/file.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/data/record_survey.h"
#include "training/data/split_survey.h"
#include "training/model/adapter.h"
#include "training/model/job/job_base.h"
#include "training/model/job/job_traits.h"
#include "training/model/pretrained.h"
#include "training/trainer/compose/compose_data.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/result_prompting.h"

enum { NAME_CHARS = 64, SHOWN_CHARS = 400 };

static const char hub_prefix[] = "hf://";

static enum gm_status non_utf8_path_error(struct gm_error *err)
{
    return gm_error_set(err, GM_USAGE, "a job file can only name paths that are UTF-8");
}

/* Formats a JSON value for a message, and shortens it with "..." if it is too long. */
static const char *json_abbreviate(char out[static SHOWN_CHARS], const json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY);
    const bool whole = text != NULL && strlen(text) < SHOWN_CHARS;
    (void)snprintf(out, SHOWN_CHARS, "%.*s%s", whole ? SHOWN_CHARS - 1 : SHOWN_CHARS - 4,
                   text != NULL ? text : "", whole ? "" : "...");
    gm_mem_free(text);
    return out;
}

/* ---- paths ---- */

/* The working directory, and the job file's folder. */
struct places {
    char here[GM_PATH_MAX], folder[GM_PATH_MAX];
};

static enum gm_status job_and_current_folders_find(const char *job_path, struct places *out,
                                                   struct gm_error *err)
{
    char *named = gm_path_folder(job_path);
    if (named == NULL)
        return gm_error_no_memory(err);
    enum gm_status status = gm_path_resolve(named, out->folder, err);
    if (status == GM_OK)
        status = gm_path_resolve(".", out->here, err);
    gm_mem_free(named);
    return gm_error_reword(err, status, job_path, "cannot create");
}

/* A file below the job's folder gets a relative path, so that both can move together. */
static const char *path_shorten(const char *whole, const char *folder)
{
    const size_t length = strlen(folder);
    const bool below = whole != NULL && strncmp(whole, folder, length) == 0 &&
                       whole[length] == '/' && whole[length + 1] != '\0';
    return below ? whole + length + 1 : whole;
}

/* Converts a path from the working directory to the form that the job file needs. */
static json_t *path_json(const struct places *places, const char *path, bool pattern)
{
    char parent[GM_PATH_MAX];
    char *own = gm_path_folder(path), *whole = NULL;
    const bool exists =
        own != NULL && gm_path_exists(path) && gm_path_resolve(own, parent, NULL) == GM_OK;
    if (exists)
        whole = gm_path_join(parent, gm_path_name(path));
    else
        whole =
            gm_path_is_absolute(path) ? gm_mem_copy_text(path) : gm_path_join(places->here, path);
    const char *written = path_shorten(whole, places->folder);
    char *escaped = written != NULL && exists && pattern ? gm_pattern_escape(written) : NULL;
    json_t *value = json_string(exists && pattern ? escaped : written);
    gm_mem_free(escaped);
    gm_mem_free(whole);
    gm_mem_free(own);
    return value;
}

/* Converts file patterns under `root` for the job file: a string for one, or a list for several. */
static json_t *patterns_json(const struct places *places, const char *root, const json_t *patterns)
{
    char real[GM_PATH_MAX];
    char *head = gm_path_resolve(root, real, NULL) == GM_OK ? gm_pattern_escape(real) : NULL;
    char *folder = gm_pattern_escape(places->folder);
    json_t *list = json_array();
    bool done = head != NULL && folder != NULL;
    for (size_t i = 0; done && i < json_array_size(patterns); i++) {
        char *whole = gm_path_join(head, json_string_value(json_array_get(patterns, i)));
        done = json_array_append_new(list, json_string(path_shorten(whole, folder))) == 0;
        gm_mem_free(whole);
    }
    json_t *value = json_incref(json_array_size(list) == 1 ? json_array_get(list, 0) : list);
    json_decref(list);
    gm_mem_free(folder);
    gm_mem_free(head);
    if (!done)
        json_decref(value);
    return done ? value : NULL;
}

/* Derives a job's name from the data's file name, up to the first character that a name cannot
   have. */
static json_t *name_json(const char *data)
{
    const char *name = data;
    size_t length = 0;
    for (const char *at = data; *at != '\0'; at++)
        name = at[0] == '/' && at[1] != '/' && at[1] != '\0' ? at + 1 : name;
    while (length < NAME_CHARS && (isalnum((unsigned char)name[length]) || name[length] == '_' ||
                                   (length > 0 && name[length] == '-')))
        length++;
    return length > 0 ? json_stringn(name, length) : json_string("job");
}

/* ---- the model ---- */

static json_t *base_json(const struct places *places, const char *base, const char *revision)
{
    if (gm_pretrained_has(base, "config.json"))
        return path_json(places, base, false);
    return revision != NULL ? json_sprintf("%s@%s", base, revision) : json_string(base);
}

/* Sets the job's base model. If `base` is an adapter, the job continues it on the base that it
   names. */
static enum gm_status base_model_set(struct gm_draft *draft, const struct places *places,
                                     const char *base, struct gm_error *err)
{
    const bool continues =
        !gm_pretrained_has(base, "config.json") && gm_pretrained_has(base, gm_adapter_config_file);
    struct gm_json *config = continues ? gm_json_find(base, gm_adapter_config_file) : NULL;
    const json_t *root = config != NULL ? config->root : NULL;
    const char *name = gm_pretrained_base_named(base, root);
    json_t *model = base_json(places, name != NULL ? name : base,
                              json_string_value(json_object_get(root, "revision")));
    json_t *from = continues ? path_json(places, base, false) : NULL;
    gm_json_free(config);
    if (model == NULL || (continues && from == NULL)) {
        json_decref(model);
        json_decref(from);
        return non_utf8_path_error(err);
    }
    json_t *sections =
        json_pack("{s:{s:o}, s:{s:o*}}", "model", "base", model, "adapter", "from", from);
    return json_object_update_new(draft->job, sections) == 0 ? GM_OK : gm_error_no_memory(err);
}

/* Copies a setting from the adapter that the job continues, unless the user has set it. Takes
   ownership of `value`, which may be NULL. */
static enum gm_status adapter_setting_inherit(struct gm_draft *draft, const char *section,
                                              const char *field, json_t *value,
                                              struct gm_error *err)
{
    char text[SHOWN_CHARS];
    if (value == NULL || gm_draft_get(draft, section, field) != NULL) {
        json_decref(value);
        return GM_OK;
    }
    gm_draft_choice_explain(draft, field, "%s, because the adapter was trained so",
                            json_abbreviate(text, value));
    return gm_draft_set(draft, section, field, value, err);
}

/* Returns the prompt settings that an adapter was trained with. Before version 3 of the job file,
   only the model card that `train` wrote has them. */
static json_t *adapter_prompt_settings_read(const char *folder)
{
    json_t *record = gm_prompting_read(folder);
    if (record != NULL)
        return record;
    json_t *job = gm_model_card_job_read(folder);
    record = json_incref(json_object_get(job, "data"));
    json_decref(job);
    return record;
}

/* Copies the quantization and prompt settings of the adapter that the job continues. Its shape,
   template, tokenizer and overrides need no copy, since the job reads them from its folder. */
static enum gm_status adapter_settings_inherit(struct gm_draft *draft, const char *folder,
                                               struct gm_error *err)
{
    static const char *const prompting[] = {"chat", "system", "chat_template_kwargs"};
    struct gm_model before = {0};
    gm_draft_choice_explain(draft, "adapter",
                            "the training of %s goes on, with its rank and layers",
                            json_string_value(gm_draft_get(draft, "adapter", "from")));
    GM_TRY(gm_adapter_quant_read(folder, &before, err));
    if (gm_dtype_is_quant(before.quantize))
        GM_TRY(adapter_setting_inherit(draft, "model", "quantize",
                                       json_string(gm_dtype_name(before.quantize)), err));
    json_t *record = adapter_prompt_settings_read(folder);
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < sizeof prompting / sizeof *prompting && status == GM_OK; i++)
        status = adapter_setting_inherit(draft, "data", prompting[i],
                                         json_incref(json_object_get(record, prompting[i])), err);
    json_decref(record);
    return status;
}

static enum gm_status adapter_choose(struct gm_draft *draft, const struct places *places,
                                     struct gm_error *err)
{
    const json_t *adapter = gm_draft_get(draft, NULL, "adapter");
    const char *from = json_string_value(json_object_get(adapter, "from"));
    if (from != NULL) {
        char *folder =
            gm_path_is_absolute(from) ? gm_mem_copy_text(from) : gm_path_join(places->folder, from);
        const enum gm_status status =
            folder != NULL ? adapter_settings_inherit(draft, folder, err) : gm_error_no_memory(err);
        gm_mem_free(folder);
        return status;
    }
    if (!json_is_object(adapter) || json_object_size(adapter) > 0)
        return GM_OK;
    gm_draft_choice_explain(
        draft, "adapter",
        "LoRA of rank 16, because it needs far less memory than training all weights");
    return gm_draft_set(draft, NULL, "adapter", json_pack("{s:i, s:i}", "rank", 16, "alpha", 32),
                        err);
}

/* ---- files ---- */

static enum gm_status needs_conversion_error(struct gm_draft *draft, const char *data,
                                             struct gm_error *err)
{
    draft->needs_conversion = true;
    return gm_error_set(
        err, GM_UNSUPPORTED,
        "%.200s has to be converted to JSON Lines, which needs the Python package%s", data,
        gm_system_is_windows() ? "" : ": pip install 'gradmill[data]'");
}

static enum gm_status training_path_set(struct gm_draft *draft, const struct places *places,
                                        const char *data, const struct gm_split_survey *splits,
                                        struct gm_error *err)
{
    const struct gm_split_files *files = &splits->of[GM_USE_TRAINING];
    if (splits->tables)
        return needs_conversion_error(draft, data, err);
    if (!splits->as_given && files->count == 0)
        return gm_error_set(
            err, GM_NOT_FOUND, "%.200s: the folder has %s; name the files to train on", data,
            splits->of[GM_USE_TEST].count + splits->of[GM_USE_VALIDATION].count > 0
                ? "only splits for validation or tests"
                : "no JSON Lines, JSON, CSV, Parquet, Arrow, text or Markdown files");
    json_t *path = splits->as_given ? path_json(places, data, true)
                                    : patterns_json(places, splits->root, files->patterns);
    return path != NULL ? gm_draft_set(draft, "data", "path", path, err) : non_utf8_path_error(err);
}

static enum gm_status splits_explain(struct gm_draft *draft, const struct places *places,
                                     const struct gm_split_survey *splits, struct gm_error *err)
{
    const struct gm_split_files *of = splits->of;
    const bool validates =
        of[GM_USE_VALIDATION].count > 0 && gm_draft_get(draft, "data", "validation") == NULL;
    const size_t unused = of[GM_USE_NONE].count + (validates ? 0 : of[GM_USE_VALIDATION].count);
    const char *rival = of[GM_USE_VALIDATION].name;
    char text[SHOWN_CHARS], rest[2 * SHOWN_CHARS] = "";
    if (of[GM_USE_TEST].count > 0)
        gm_text_append(rest, sizeof rest, "; the test split is left out (%zu file%s)",
                       of[GM_USE_TEST].count, gm_text_s(of[GM_USE_TEST].count));
    if (unused > 0)
        gm_text_append(rest, sizeof rest, "; %zu other data file%s not used", unused,
                       unused == 1 ? " is" : "s are");
    gm_draft_choice_explain(draft, "path", "%s (%zu file%s)%s",
                            json_abbreviate(text, gm_draft_get(draft, "data", "path")),
                            of[GM_USE_TRAINING].count, gm_text_s(of[GM_USE_TRAINING].count), rest);
    if (!validates)
        return GM_OK;
    json_t *path = patterns_json(places, splits->root, of[GM_USE_VALIDATION].patterns);
    if (path == NULL)
        return non_utf8_path_error(err);
    gm_draft_choice_explain(draft, "validation",
                            "%s, because that is the dataset's validation split%s",
                            json_abbreviate(text, path),
                            rival[0] != '\0' ? " that goes best with the training split" : "");
    return gm_draft_set(draft, "data", "validation", path, err);
}

/* ---- records ---- */

/* Sets "enable_thinking" to false if the chat template has it and no record has reasoning.
   Otherwise training would see only empty reasoning blocks, while a prompt would end inside an open
   one. */
static enum gm_status thinking_choose(struct gm_draft *draft, const char *pattern,
                                      const struct gm_text_rules *rules,
                                      const struct gm_survey *survey, struct gm_error *err)
{
    static const char name[] = "enable_thinking";
    const json_t *given = rules->defaults.variables;
    if (!survey->chats || survey->kind == GM_SURVEY_PROMPTS ||
        json_object_get(given, name) != NULL || !gm_chat_templates_contain(rules->model, name) ||
        gm_records_have_reasoning(pattern,
                                  survey->columns != NULL ? survey->columns : rules->columns,
                                  draft->call->cancelled))
        return GM_OK;
    json_t *variables = given != NULL ? json_deep_copy(given) : json_object();
    if (json_object_set_new(variables, name, json_false()) != 0) {
        json_decref(variables);
        return gm_error_no_memory(err);
    }
    gm_draft_choice_explain(draft, "thinking",
                            "off (\"%s\": false), because no record has reasoning", name);
    return gm_draft_set(draft, "data", "chat_template_kwargs", variables, err);
}

static enum gm_status job_data_survey(struct gm_draft *draft, struct gm_composed *partial,
                                      enum gm_survey_kind wanted, struct gm_survey *out,
                                      struct gm_error *err)
{
    struct gm_model_files files;
    struct gm_text_rules rules;
    if (partial->job->model.base != NULL)
        GM_TRY(gm_job_base_find_config(partial->job, err));
    GM_TRY(gm_job_model_load(partial->job, &partial->model, err));
    GM_TRY(gm_compose_files_inherit(partial, err));
    draft->is_tuned =
        partial->job->base != NULL && gm_model_card_says(partial->job->base, GM_CARD_TUNED);
    /* A missing tokenizer is ignored: prompts need none, and other jobs report it later. */
    if (gm_compose_text_rules_open(partial, false, &files, &rules, NULL) != GM_OK) {
        files = (struct gm_model_files){0};
        rules = (struct gm_text_rules){.model = &files, .columns = partial->job->data.columns};
    }
    char *pattern = gm_compose_files_pattern(partial->job, "path");
    enum gm_status status = pattern != NULL ? gm_records_survey(pattern, &rules, wanted, out, err)
                                            : gm_error_no_memory(err);
    if (status == GM_OK)
        status = thinking_choose(draft, pattern, &rules, out, err);
    gm_mem_free(pattern);
    gm_model_files_close(&files);
    return status;
}

static enum gm_status records_survey(struct gm_draft *draft, struct gm_survey *out,
                                     struct gm_error *err)
{
    static const enum gm_survey_kind kinds[] = {[GM_OBJECTIVE_SUPERVISED] = GM_SURVEY_SAMPLES,
                                                [GM_OBJECTIVE_DPO] = GM_SURVEY_PAIRS,
                                                [GM_OBJECTIVE_GRPO] = GM_SURVEY_PROMPTS};
    const bool chooses = gm_draft_get(draft, NULL, "objective") == NULL;
    struct gm_composed partial = {0};
    char *text = gm_draft_text(draft);
    const struct gm_job_source source = {.path = draft->path, .text = text};
    enum gm_status status =
        text != NULL ? gm_job_open(&source, &partial.job, err) : gm_error_no_memory(err);
    if (status == GM_OK && partial.job->data.kind == GM_DATA_TEXT)
        status = job_data_survey(draft, &partial,
                                 chooses ? GM_SURVEY_ANY : kinds[partial.job->objective], out, err);
    gm_composed_fini(&partial);
    gm_mem_free(text);
    return status;
}

/* Suggests how to train a classifier. It is not chosen automatically, since the data cannot show
   whether its labels are meant to be learned. */
static enum gm_status labels_propose(struct gm_draft *draft, const char *data,
                                     const struct gm_survey *survey, struct gm_error *err)
{
    const char *label = json_string_value(json_object_get(survey->labels, "output"));
    char columns[SHOWN_CHARS], advice[2 * SHOWN_CHARS];
    (void)snprintf(advice, sizeof advice,
                   "to train a classifier that answers each text with its %s, use", label);
    /* cmd.exe and Windows PowerShell both strip the quotes from JSON, so each column is set
       separately. Hiding a column is possible only with JSON. */
    if (gm_system_is_windows()) {
        gm_text_append(advice, sizeof advice,
                       " --set data.columns.instruction=%s --set data.columns.output=%s%s",
                       json_string_value(json_object_get(survey->labels, "instruction")), label,
                       json_object_get(survey->labels, "label") != NULL
                           ? " on a copy of the data without the column \"label\""
                           : "");
    } else {
        gm_text_append(advice, sizeof advice, " --set 'data.columns=%s'",
                       json_abbreviate(columns, survey->labels));
    }
    if (survey->unreadable)
        return gm_error_set(err, GM_INVALID, "%.200s has texts with labels; %s", data, advice);
    gm_call_log(draft->call, GM_LOG_WARN, "only the texts are learned, and not \"%s\"; %s", label,
                advice);
    gm_draft_choice_explain(draft, "columns", "none, so \"%s\" is ignored; %s", label, advice);
    return GM_OK;
}

/* Tells the user which text columns the guessed mapping leaves out, since the answers may depend on
   them. */
static void unused_columns_explain(struct gm_draft *draft, const struct gm_survey *survey)
{
    char names[GM_ERROR_TEXT_SIZE] = "";
    const char *name;
    json_t *value;
    size_t shown_count = 0;
    const size_t count = json_object_size(survey->left_out);
    json_object_foreach(survey->left_out, name, value)
    {
        if (strlen(names) + 100 < sizeof names)
            gm_text_append(names, sizeof names, "%s\"%.60s\"", shown_count++ > 0 ? ", " : "", name);
    }
    if (shown_count < count)
        gm_text_append(names, sizeof names, " and %zu more", count - shown_count);
    if (count > 0)
        gm_draft_choice_explain(
            draft, "left_out",
            "%s %s text that the model will not see; --columns can add it with a "
            "template, as in '{\"instruction\": \"{{ title }}: {{ question }}\"}'",
            names, count == 1 ? "has" : "have");
}

static enum gm_status survey_apply(struct gm_draft *draft, const char *data,
                                   const struct gm_survey *survey, struct gm_error *err)
{
    static const struct {
        const char *name, *reason;
    } objectives[] = {
        [GM_SURVEY_SAMPLES] = {"sft", "the data has answers or texts to learn"},
        [GM_SURVEY_PAIRS] = {"dpo", "the records have a chosen and a rejected answer"},
        [GM_SURVEY_PROMPTS] =
            {"grpo", "the records have only prompts; train it from Python, with a reward function"},
    };
    const char *name = objectives[survey->kind].name;
    char columns[SHOWN_CHARS];
    if (gm_draft_get(draft, NULL, "objective") == NULL) {
        draft->unreadable = survey->unreadable && survey->kind == GM_SURVEY_SAMPLES;
        gm_draft_choice_explain(draft, "objective", "%s, because %s", name,
                                objectives[survey->kind].reason);
        GM_TRY(gm_draft_set(draft, NULL, "objective", json_string(name), err));
    }
    if (survey->labels != NULL)
        return labels_propose(draft, data, survey, err);
    if (survey->columns == NULL)
        return GM_OK;
    gm_draft_choice_explain(draft, "columns", "%s, by their names",
                            json_abbreviate(columns, survey->columns));
    return gm_draft_set(draft, "data", "columns", json_incref(survey->columns), err);
}

/* ---- the draft ---- */

/* Applies --sample and --columns. They are short forms of --set, which wins if both are given. */
static enum gm_status options_apply(struct gm_draft *draft, struct gm_error *err)
{
    const struct gm_args *args = &draft->call->args;
    const char *text = gm_args_value(args, "--columns");
    struct gm_subset subset;
    GM_TRY(gm_args_subset(args, &subset, err));
    if (subset.count > 0) {
        gm_draft_choice_explain(draft, "sample",
                                "at most %" PRIu64 " records, drawn with the seed %" PRIu64,
                                subset.count, subset.seed);
        GM_TRY(gm_draft_set(draft, "data", "sample", json_integer((json_int_t)subset.count), err));
        GM_TRY(
            gm_draft_set(draft, "data", "sample_seed", json_integer((json_int_t)subset.seed), err));
    }
    json_t *columns = text != NULL ? json_loads(text, JSON_REJECT_DUPLICATES, NULL) : NULL;
    if (json_is_object(columns))
        return gm_draft_set(draft, "data", "columns", columns, err);
    json_decref(columns);
    return text == NULL ? GM_OK
                        : gm_error_set(err, GM_USAGE,
                                       "--columns: expected a JSON object such as "
                                       "{\"instruction\": \"question\", \"output\": \"answer\"}");
}

static enum gm_status settings_apply(struct gm_draft *draft, struct gm_error *err)
{
    struct gm_job_source source = gm_args_job(&draft->call->args, draft->path);
    struct gm_json *doc;
    char *text = gm_draft_text(draft);
    source.text = text;
    const enum gm_status status =
        text != NULL ? gm_job_source_load(&source, &doc, err) : gm_error_no_memory(err);
    gm_mem_free(text);
    GM_TRY(status);
    json_decref(draft->job);
    draft->job = json_incref(doc->root);
    gm_json_free(doc);
    return GM_OK;
}

static enum gm_status data_choose(struct gm_draft *draft, const char *base, const char *data,
                                  const struct gm_split_survey *splits, struct gm_error *err)
{
    struct places places;
    struct gm_survey survey = {.kind = GM_SURVEY_SAMPLES};
    GM_TRY(job_and_current_folders_find(draft->path, &places, err));
    draft->choices = json_object();
    draft->job = json_pack("{s:I, s:o, s:{}, s:{}}", "version", (json_int_t)gm_job_version_latest,
                           "name", name_json(data), "model", "data");
    GM_TRY(base_model_set(draft, &places, base, err));
    GM_TRY(training_path_set(draft, &places, data, splits, err));
    GM_TRY(options_apply(draft, err));
    GM_TRY(settings_apply(draft, err));
    if (!splits->as_given)
        GM_TRY(splits_explain(draft, &places, splits, err));
    /* Reserve the entry, so that the objective is explained before the adapter. */
    if (gm_draft_get(draft, NULL, "objective") == NULL)
        (void)json_object_set_new(draft->choices, "objective", json_null());
    GM_TRY(adapter_choose(draft, &places, err));
    enum gm_status status = records_survey(draft, &survey, err);
    if (status == GM_OK)
        status = survey_apply(draft, data, &survey, err);
    unused_columns_explain(draft, &survey);
    gm_survey_fini(&survey);
    return status;
}

enum gm_status gm_draft_begin(struct gm_draft *draft, const char *base, const char *data,
                              struct gm_error *err)
{
    struct gm_split_survey splits;
    if (strncmp(data, hub_prefix, strlen(hub_prefix)) == 0)
        return needs_conversion_error(draft, data, err);
    const struct gm_split_choice choice = gm_args_split(&draft->call->args, GM_USE_TRAINING);
    enum gm_status status = gm_splits_survey(data, &choice, &splits, err);
    if (status == GM_OK)
        status = data_choose(draft, base, data, &splits, err);
    gm_split_survey_fini(&splits);
    draft->begun_job = json_incref(draft->job);
    draft->begun_choices = json_incref(draft->choices);
    return status;
}
