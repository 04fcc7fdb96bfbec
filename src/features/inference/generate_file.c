/* gradmill_generate: answers to a file of prompts, as JSON lines in the order of the prompts. */
#include <stdlib.h>
#include <string.h>

#include "features/call/json_lines.h"
#include "features/inference/answer_json.h"
#include "features/inference/calls.h"
#include "features/inference/data_choice.h"
#include "features/inference/model.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/own/own.h"
#include "training/data/files.h"
#include "training/model/job/job_profile.h"
#include "training/model/job/job_source.h"
#include "training/model/job/job_traits.h"
#include "training/trainer/result/result_job.h"
#include "training/trainer/result/result_prompting.h"

enum { ANSWERS_MAX = 1 << 16, COLUMNS_MAX = 64 };

/* Which settings of the job that trained the model are applied when the prompts are read. */
enum recorded { RECORDED_NOTHING, RECORDED_PROMPTING, RECORDED_COLUMNS };

struct batch {
    const char *name, *prompts_path;
    struct gm_call *call;
    struct gm_sampling sampling;
    uint64_t answers;            /* The number of answers to each prompt. */
    uint64_t version;            /* The job file version whose rules for reading prompts apply. */
    bool omits_version;          /* The resumed file's lines do not state it. */
    json_t *columns, *variables; /* From the options; NULL if they were not given. */
    enum recorded recorded;
    enum gm_profile profile;
    gradmill_model *model;
    struct gm_prompts prompts;
    struct gm_json_lines out; /* The output file. Without one, answers are only sent as events. */
    uint64_t total, next; /* The count of all answers, and the number of the next one to write. */
    json_t *waiting;      /* Buffers the lines from `next` on, with null for unfinished answers. */
    /* With --resume, the file's last line, kept until it is generated again for comparison. */
    json_t *last;
    uint64_t token_count, start_ns;
};

static enum gm_status profile_read(const char *text, enum gm_profile *out, struct gm_error *err)
{
    if (gm_precision_find(text, out) || gm_profile_find(text, out))
        return gm_decode_profile_check(*out, err);
    return gm_error_set(err, GM_USAGE, "--precision: \"%s\" is not f32, bf16 or a profile", text);
}

static bool pattern_matches_path(const char *pattern, const char *path)
{
    struct gm_files files;
    bool found = false;
    if (gm_files_find(pattern, &files, NULL) != GM_OK)
        return false;
    for (size_t i = 0; i < files.count && !found; i++)
        found = gm_path_is_same(files.paths[i], path);
    gm_files_fini(&files);
    return found;
}

static enum gm_status object_read(const struct gm_args *args, const char *name, json_t **out,
                                  struct gm_error *err)
{
    const char *text = gm_args_value(args, name);
    *out = text != NULL ? json_loads(text, 0, NULL) : NULL;
    return text == NULL || json_is_object(*out)
               ? GM_OK
               : gm_error_set(err, GM_USAGE, "%s: expected a JSON object", name);
}

static bool columns_are_valid(json_t *columns)
{
    const char *field;
    json_t *column;
    json_object_foreach(columns, field, column)
    {
        if (!json_is_null(column) && json_string_length(column) == 0)
            return false;
    }
    return json_object_size(columns) <= COLUMNS_MAX;
}

/* Takes the version from the answers that are resumed, if there are any. A file that states none
   goes on without it, so that all of its lines have the same fields. */
static void resumed_version_adopt(struct batch *run, const char *path)
{
    struct gm_json_lines lines = {.file = NULL};
    const json_t *first;
    if (gm_json_lines_open(&lines, path, NULL, NULL) == GM_OK &&
        gm_json_lines_peek(&lines, &first, NULL) == GM_OK && first != NULL) {
        const uint64_t trained = gm_prompting_job_version(run->name);
        const json_t *stated = json_object_get(first, "job_version");
        run->omits_version = stated == NULL;
        run->version = run->omits_version && gm_job_traits_get(trained)->passes_prompt_rules_on
                           ? trained
                           : gm_job_recorded_version(stated);
    }
    gm_json_lines_close(&lines);
}

static enum gm_status rules_read(struct batch *run, struct gm_error *err)
{
    const struct gm_args *args = &run->call->args;
    const char *out = gm_args_value(args, "--out");
    struct gm_file_info info;
    run->version = gm_job_version_latest;
    if (gm_args_has(args, "--resume") && out != NULL && gm_path_info(out, &info, NULL) == GM_OK &&
        info.kind == GM_KIND_FILE)
        resumed_version_adopt(run, out);
    if (gm_args_value(args, "--job-version") != NULL)
        GM_TRY(gm_args_u64(args, "--job-version", 1, gm_job_version_latest, &run->version, err));
    GM_TRY(object_read(args, "--chat-template-kwargs", &run->variables, err));
    if (gm_args_has(args, "--tools")) {
        json_decref(run->variables);
        run->variables = json_object();
        GM_TRY(gm_chat_variables_read(args, run->variables, err));
    }
    GM_TRY(object_read(args, "--columns", &run->columns, err));
    if (!columns_are_valid(run->columns))
        return gm_error_set(
            err, GM_USAGE, "--columns: expected an object such as {\"instruction\": \"question\"}");
    return GM_OK;
}

static enum gm_status options_read(struct batch *run, struct gm_error *err)
{
    const struct gm_args *args = &run->call->args;
    const char *out = gm_args_value(args, "--out");
    const bool resume = gm_args_has(args, "--resume"), overwrite = gm_args_has(args, "--overwrite");
    const char *adapter = gm_args_value(args, "--adapter");
    struct gm_file_info info;
    GM_TRY(gm_sampling_read(args, &run->sampling, err));
    GM_TRY(rules_read(run, err));
    GM_TRY(gm_args_u64(args, "--answers", 1, ANSWERS_MAX, &run->answers, err));
    GM_TRY(profile_read(gm_args_value(args, "--precision"), &run->profile, err));
    if (run->sampling.top != 0 || run->sampling.top_p != 1)
        return gm_error_set(err, GM_USAGE,
                            "--prompts samples from all tokens, without --top-k or --top-p");
    if (strcmp(adapter, "auto") != 0 && strcmp(adapter, "unmerged") != 0)
        return gm_error_set(err, GM_USAGE, "--adapter: --prompts always keeps it unmerged");
    if (strcmp(run->prompts_path, "-") == 0 ||
        (gm_path_info(run->prompts_path, &info, NULL) == GM_OK && info.kind == GM_KIND_PIPE))
        return gm_error_set(err, GM_USAGE, "--prompts reads a file, not a pipe or standard input");
    if ((resume || overwrite) && (out == NULL || resume == overwrite))
        return gm_error_set(err, GM_USAGE, "give one of --resume and --overwrite, with --out");
    if (out == NULL || gm_path_info(out, &info, NULL) != GM_OK)
        return GM_OK;
    if (info.kind != GM_KIND_FILE || pattern_matches_path(run->prompts_path, out))
        return gm_error_set(err, GM_USAGE, "--out: %s is %s", out,
                            info.kind == GM_KIND_FILE ? "among the files of prompts"
                                                      : "not a regular file");
    if (info.size_bytes > 0 && !resume && !overwrite)
        return gm_error_set(
            err, GM_EXISTS,
            "%s: exists already; --resume continues it, and --overwrite replaces it", out);
    return overwrite ? gm_own_file_check(out, GM_OWN_INDEXED_LINES, err) : GM_OK;
}

/* Returns the training job's column mapping without the answer columns, which a file of prompts
   need not have, or NULL. */
static json_t *recorded_columns(const struct batch *run)
{
    static const char *const answers[] = {"output", "response",  "completion",
                                          "chosen", "reasoning", "rejected"};
    json_t *columns = json_copy(json_object_get(run->model->data, "columns"));
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++)
        (void)json_object_del(columns, answers[i]);
    if (run->columns == NULL && json_object_size(columns) > 0 && columns_are_valid(columns))
        return columns;
    json_decref(columns);
    return NULL;
}

/* Chooses the system prompt, chat mode and template variables. The caller frees *variables, even
   after a failure. */
static enum gm_status defaults_choose(const struct batch *run, struct gm_record_defaults *out,
                                      json_t **variables, struct gm_error *err)
{
    const struct gm_args *args = &run->call->args;
    *out = (struct gm_record_defaults){gm_args_has(args, "--chat"), gm_args_value(args, "--system"),
                                       run->variables};
    if (run->recorded == RECORDED_NOTHING)
        return GM_OK;
    *variables = run->variables != NULL ? json_copy(run->variables) : json_object();
    GM_TRY(gm_model_variables_add(run->model, args, *variables, err));
    out->system = gm_model_system_prompt(run->model, args);
    out->variables = json_object_size(*variables) > 0 ? *variables : run->variables;
    /* Tools make every prompt a conversation, as they did in training. */
    out->chat |= json_is_true(json_object_get(run->model->data, "chat")) ||
                 (!gm_args_has(args, "--tools") && json_object_get(*variables, "tools") != NULL &&
                  json_object_get(run->variables, "tools") == NULL);
    return GM_OK;
}

static enum gm_status prompts_read(struct batch *run, enum gm_prompt_rules rules,
                                   struct gm_error *err)
{
    json_t *variables = NULL;
    json_t *columns = run->recorded == RECORDED_COLUMNS ? recorded_columns(run) : NULL;
    struct gm_prompt_options options = {.model = run->model->writer.model,
                                        .speech = &run->model->speech,
                                        .columns = columns != NULL ? columns : run->columns,
                                        .rules = rules,
                                        .positions = run->model->writer.window,
                                        .stop = run->call->cancelled};
    enum gm_status status = defaults_choose(run, &options.defaults, &variables, err);
    if (status == GM_OK)
        status = gm_prompts_read(run->prompts_path, &options, &run->prompts, err);
    json_decref(variables);
    json_decref(columns);
    GM_TRY(status);
    run->total = gm_prompts_count(&run->prompts) * run->answers;
    if (run->total > UINT32_MAX)
        return gm_error_set(err, GM_LIMIT, "one run makes at most %u answers", UINT32_MAX);
    return GM_OK;
}

/* ---- output lines ---- */

static struct gm_decode_request request_of(const struct batch *run, uint64_t index)
{
    return gm_prompts_request(&run->prompts, index, (uint32_t)run->sampling.tokens,
                              (uint32_t)(index * run->answers), (uint32_t)run->answers);
}

static json_t *prompt_of(const struct batch *run, uint64_t number)
{
    return json_object_get(json_array_get(run->prompts.records, number / run->answers), "prompt");
}

static json_t *prompt_tokens_of(const struct batch *run, uint64_t number)
{
    const struct gm_decode_request request = request_of(run, number / run->answers);
    return gm_json_tokens(request.tokens, request.count);
}

static json_t *line_make(const struct batch *run, const struct gm_answer *answer)
{
    const struct gm_answer_origin origin = {
        &run->prompts,          &run->model->speech,
        (uint32_t)run->answers, run->sampling.temperature,
        run->sampling.seed,     run->omits_version ? 0 : run->version};
    return gm_json_answer(&origin, answer);
}

static enum gm_status resume_mismatch_error(const struct batch *run, struct gm_error *err)
{
    return gm_error_set(err, GM_STALE,
                        "%s:%llu: this line is of other prompts, options or weights, so the file "
                        "cannot be continued; --overwrite replaces it",
                        run->out.path, (unsigned long long)run->out.count);
}

static bool completion_matches_tokens(const struct batch *run, const json_t *line, uint64_t number,
                                      bool stopped)
{
    const json_t *list = json_object_get(line, "tokens");
    const uint32_t count = (uint32_t)json_array_size(list);
    uint32_t *tokens = count > 0 ? gm_mem_new(count, sizeof *tokens) : NULL;
    if (tokens == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++)
        tokens[i] = (uint32_t)json_integer_value(json_array_get(list, i));
    const struct gm_answer answer = {.count = count, .tokens = tokens, .stopped = stopped};
    json_t *completion =
        gm_json_completion(&run->model->speech, &run->prompts, number / run->answers, &answer);
    const bool same = json_equal(completion, json_object_get(line, "completion"));
    json_decref(completion);
    gm_mem_free(tokens);
    return same;
}

static bool line_matches_run(const struct batch *run, const json_t *line, uint64_t number)
{
    if (number >= run->total)
        return false;
    const size_t count = json_array_size(json_object_get(line, "tokens"));
    const uint32_t most = request_of(run, number / run->answers).tokens_max;
    const char *reason = json_string_value(json_object_get(line, "finish_reason"));
    json_t *tokens = prompt_tokens_of(run, number);
    const bool same = json_equal(json_object_get(line, "prompt_tokens"), tokens);
    json_decref(tokens);
    return same &&
           json_integer_value(json_object_get(line, "answer")) ==
               (json_int_t)(number % run->answers) &&
           json_equal(json_object_get(line, "prompt"), prompt_of(run, number)) && reason != NULL &&
           (count == most || (count < most && strcmp(reason, "stop") == 0)) &&
           (run->prompts.rules != GM_PROMPTS_VERSION_1 ||
            completion_matches_tokens(run, line, number, strcmp(reason, "stop") == 0));
}

/* Checks the lines of the file that is resumed. The last one is later generated again, since its
   log-probabilities reveal any change of weights or settings. */
static enum gm_status resumed_lines_check(struct batch *run, struct gm_error *err)
{
    for (json_t *line;; run->next = run->out.count - 1) {
        GM_TRY(gm_json_lines_read(&run->out, &line, err));
        if (line == NULL)
            return GM_OK;
        json_decref(run->last);
        run->last = line;
        if (!line_matches_run(run, line, run->out.count - 1))
            return resume_mismatch_error(run, err);
    }
}

static double seconds_taken(const struct batch *run)
{
    return (double)(gm_clock_monotonic_ns() - run->start_ns) * 1e-9;
}

static enum gm_status line_emit(struct batch *run, json_t *line, struct gm_error *err)
{
    if (run->last != NULL) {
        const bool same = json_equal(line, run->last);
        json_decref(run->last);
        run->last = NULL;
        return same ? GM_OK : resume_mismatch_error(run, err);
    }
    if (run->out.file != NULL)
        GM_TRY(gm_json_lines_append(&run->out, line, GM_F32_DIGITS, err));
    gm_call_event_emit(run->call, json_pack("{s:s, s:O, s:I, s:I, s:f}", "event", "answer",
                                            "answer", line, "done", (json_int_t)run->next + 1,
                                            "answers", (json_int_t)run->total, "tokens_per_s",
                                            (double)run->token_count / seconds_taken(run)));
    return GM_OK;
}

static enum gm_status answer_emit_in_order(void *ctx, const struct gm_answer *answer,
                                           struct gm_error *err)
{
    struct batch *run = ctx;
    const size_t at = answer->number - run->next;
    run->token_count += answer->count;
    while (json_array_size(run->waiting) <= at) {
        if (json_array_append_new(run->waiting, json_null()) != 0)
            return gm_error_no_memory(err);
    }
    if (json_array_set_new(run->waiting, at, line_make(run, answer)) != 0)
        return gm_error_no_memory(err);
    for (; json_is_object(json_array_get(run->waiting, 0)); run->next++) {
        GM_TRY(line_emit(run, json_array_get(run->waiting, 0), err));
        (void)json_array_remove(run->waiting, 0);
    }
    return GM_OK;
}

/* ---- the run ---- */

static enum gm_status answers_make(struct batch *run, struct gm_error *err)
{
    const struct gm_writer *writer = &run->model->writer;
    const struct gm_decoding decoding = {.device = writer->device,
                                         .model = writer->model,
                                         .weights = writer->weights,
                                         .profile = run->profile,
                                         .temperature = run->sampling.temperature,
                                         .seed = run->sampling.seed,
                                         .stop = run->call->cancelled,
                                         .answered = answer_emit_in_order,
                                         .ctx = run};
    const size_t first = run->next / run->answers, count = gm_prompts_count(&run->prompts) - first;
    struct gm_decode_request *requests = gm_mem_new(count, sizeof *requests);
    if (requests == NULL)
        return gm_error_no_memory(err);
    for (size_t i = 0; i < count; i++)
        requests[i] = request_of(run, first + i);
    requests[0].first_number = (uint32_t)run->next;
    requests[0].answer_count -= (uint32_t)(run->next % run->answers);
    run->start_ns = gm_clock_monotonic_ns();
    const enum gm_status status = gm_decode(&decoding, requests, count, err);
    gm_mem_free(requests);
    return status == GM_LIMIT ? gm_error_at(err, status, "lower --tokens, or raise --memory")
                              : status;
}

static enum gm_status files_open(struct batch *run, enum gm_prompt_rules rules,
                                 struct gm_error *err)
{
    const char *out = gm_args_value(&run->call->args, "--out");
    gm_prompts_fini(&run->prompts);
    gm_json_lines_close(&run->out);
    GM_TRY(prompts_read(run, rules, err));
    if (out != NULL)
        GM_TRY(gm_json_lines_open(&run->out, out, "{\"index\":", err));
    return gm_args_has(&run->call->args, "--resume") ? resumed_lines_check(run, err) : GM_OK;
}

/* Opens the prompts under the rules of the job's version. A resumed file that only an earlier
   release would have written is continued under that release's rules. */
static enum gm_status files_open_for_version(struct batch *run, struct gm_error *err)
{
    struct gm_error ignored;
    if (gm_job_traits_get(run->version)->reads_prompts_as_records)
        return files_open(run, GM_PROMPTS_VERSION_2, err);
    const enum gm_status status = files_open(run, GM_PROMPTS_VERSION_1, err);
    if (status == GM_OK || !gm_args_has(&run->call->args, "--resume"))
        return status;
    return files_open(run, GM_PROMPTS_UNCORRECTED, &ignored) == GM_OK && run->last != NULL ? GM_OK
                                                                                           : status;
}

static enum gm_status batch_retry(struct batch *run, enum recorded recorded, struct gm_error *err)
{
    json_decref(run->last);
    run->last = NULL;
    run->next = 0;
    run->recorded = recorded;
    return files_open_for_version(run, err);
}

/* Opens the prompts and the output, and retries with fewer of the training job's settings. The
   prompts may lack the training data's columns, and a resumed file may come from an earlier release
   that applied none of the settings. */
static enum gm_status batch_begin(struct batch *run, struct gm_error *err)
{
    struct gm_error why, ignored;
    json_t *columns = recorded_columns(run);
    const bool has_columns = columns != NULL;
    json_decref(columns);
    const enum gm_status status = batch_retry(run, RECORDED_COLUMNS, &why);
    if (status == GM_OK)
        return GM_OK;
    if (status != GM_CANCELLED && has_columns &&
        batch_retry(run, RECORDED_PROMPTING, &ignored) == GM_OK) {
        gm_call_log(run->call, GM_LOG_WARN,
                    "the prompts are read without the job's \"columns\", which fail: %s", why.text);
        return GM_OK;
    }
    if (status == GM_STALE && batch_retry(run, RECORDED_NOTHING, &ignored) == GM_OK) {
        gm_call_log(run->call, GM_LOG_WARN,
                    "the answers were begun without the job's settings, and go on so");
        return GM_OK;
    }
    return gm_error_set(err, status, "%s", why.text);
}

static enum gm_status batch_generate_and_report(struct batch *run, struct gm_error *err)
{
    const char *out = gm_args_value(&run->call->args, "--out");
    GM_TRY(options_read(run, err));
    GM_TRY(gm_model_open_unmerged(run->call, run->name, &run->model, err));
    GM_TRY(batch_begin(run, err));
    gm_call_warn(run->call, &run->prompts.warnings);
    if (gm_prompts_at(&run->prompts, 0)->chat)
        gm_model_chat_warn(run->model, run->call);
    const enum gm_status status = answers_make(run, err);
    if (status != GM_OK && status != GM_CANCELLED)
        return status;
    if (out != NULL)
        GM_TRY(gm_json_lines_sync(&run->out, err));
    const uint64_t done = out != NULL ? run->out.count : run->next;
    GM_TRY(gm_call_result(run->call,
                          json_pack("{s:I, s:I, s:I, s:f, s:s}", "done", (json_int_t)done,
                                    "answers", (json_int_t)run->total, "tokens",
                                    (json_int_t)run->token_count, "seconds", seconds_taken(run),
                                    "profile", gm_profile_name(run->profile)),
                          err));
    if (status == GM_OK)
        return GM_OK;
    return gm_error_set(err, status, "stopped after %llu of %llu answers%s",
                        (unsigned long long)done, (unsigned long long)run->total,
                        out != NULL ? "; --resume continues from there" : "");
}

static enum gm_status batch_run(struct gm_call *call, struct batch *run, struct gm_error *err)
{
    run->prompts_path = gm_args_value(&call->args, "--prompts");
    if (run->name == NULL || run->prompts_path == NULL)
        return gm_error_set(err, GM_USAGE, "generating needs a model and a file of prompts");
    run->call = call;
    char *pattern = NULL;
    GM_TRY(gm_data_prompts_find(call, run->prompts_path, &pattern, err));
    run->prompts_path = pattern != NULL ? pattern : run->prompts_path;
    run->waiting = json_array();
    const enum gm_status status = batch_generate_and_report(run, err);
    gm_mem_free(pattern);
    json_decref(run->waiting);
    json_decref(run->columns);
    json_decref(run->variables);
    json_decref(run->last);
    gm_json_lines_close(&run->out);
    gm_prompts_fini(&run->prompts);
    gm_model_close(run->model);
    return status;
}

enum gm_status gm_generate_file_run(struct gm_call *call, void *model, struct gm_error *err)
{
    char *folder = model != NULL ? gm_result_locate(model) : NULL;
    struct batch run = {.name = folder};
    const enum gm_status status = batch_run(call, &run, err);
    gm_mem_free(folder);
    return status;
}
