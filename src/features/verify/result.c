/* Verifies a result's folder: it decides which checks to run, and reports what they have shown. */
#include "features/verify/result.h"

#include <string.h>

#include "features/buying/buyer.h"
#include "features/call/version.h"
#include "features/train/origin.h"
#include "features/train/resume.h"
#include "features/verify/verify.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/provenance_inputs.h"

enum { SENTENCE_CHARS = 1024 };

static bool has_inputs(const struct gm_args *args)
{
    return gm_args_given(args, "--base") != NULL || gm_args_given(args, "--data") != NULL ||
           gm_args_given(args, "--input") != NULL;
}

static bool replays_all(const struct gm_args *args)
{
    const char *replay = gm_args_given(args, "--replay");
    return replay != NULL && strcmp(replay, "all") == 0;
}

bool gm_verify_asks_for_result(const struct gm_args *args)
{
    return has_inputs(args) || replays_all(args);
}

bool gm_verify_has_model(const char *folder)
{
    return gm_pretrained_has(folder, "config.json") ||
           gm_pretrained_has(folder, gm_adapter_config_file);
}

bool gm_verify_has_record(const char *folder)
{
    return gm_pretrained_has(folder, gm_provenance_file);
}

bool gm_verify_is_pulled(const char *operand)
{
    char *folder = strchr(operand, '/') != NULL ? gm_result_locate(operand) : NULL;
    const bool pulled = folder != NULL && strcmp(folder, operand) != 0;
    gm_mem_free(folder);
    return pulled;
}

enum gm_status gm_verify_pull_hint_append(const char *operand, struct gm_error *err)
{
    struct gm_hub_model model;
    if (strchr(operand, '/') != NULL && gm_hub_model_read(operand, NULL, &model, NULL) == GM_OK)
        gm_text_append(err->text, sizeof err->text,
                       "; if it is on the Hub, `gradmill pull %s` fetches it", operand);
    return GM_NOT_FOUND;
}

enum gm_status gm_verify_run_finished_check(const char *folder, struct gm_error *err)
{
    if (gm_verify_has_record(folder) || gm_verify_has_model(folder))
        return GM_OK;
    if (gm_pretrained_has(folder, "state/checkpoint.cbor") ||
        gm_pretrained_has(folder, "state/run.json") || gm_train_ssh_run_exists(folder))
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: the run is stopped or still training, and has no result yet",
                            folder);
    return gm_pretrained_has(folder, "sweep.json")
               ? gm_error_set(err, GM_NOT_FOUND,
                              "%s is a sweep: name the subfolder of one of its jobs", folder)
               : GM_OK;
}

/* ---- asking the broker whether the weights are in doubt ---- */

/* Returns why the user's configured broker is not asked about the job, or NULL if it is. */
static const char *broker_skip_reason(const struct gm_result_check *check, const char *job)
{
    struct gm_hash recipe;
    struct gm_market_settings settings;
    uint8_t id[GM_ID_BYTES];
    const char *hash = check->record.job_hash;
    json_t *origin = gm_hash_from_hex(&recipe, hash) ? gm_origin_find(&recipe, NULL) : NULL;
    const bool own = origin != NULL;
    json_decref(origin);
    if (!own)
        return "was not submitted from here";
    return gm_hex_decode(id, sizeof id, job) &&
                   gm_market_broker_read(&check->call->args, NULL, &settings, NULL) == GM_OK &&
                   gm_origin_has_other_broker(&recipe, id, &settings.line.broker)
               ? "did not run at your broker"
               : NULL;
}

/* Asks the broker that the user has configured about the job. The untrusted record supplies only
   the job's id. */
static enum gm_status broker_report_fetch(struct gm_call *call, const char *job,
                                          struct gm_error *err)
{
    struct gm_market_settings settings;
    struct gm_buyer buyer = {.call = call, .value = job};
    if (job == NULL || !gm_hex_decode((uint8_t[GM_ID_BYTES]){0}, GM_ID_BYTES, job))
        return gm_error_set(err, GM_USAGE, "--broker: this result names no job at a broker");
    GM_TRY(gm_market_settings_read(&call->args, NULL, &settings, err));
    const enum gm_status status =
        gm_buyer_connected_run(&buyer, &settings, gm_verify_job_report, err);
    gm_key_wipe(&settings.key);
    return status;
}

/* Sets `doubt` if the weights may rest on a cheater's or a disputed result. If a broker is asked
   about that, *report gets its report. */
static enum gm_status doubtful_weights_check(const struct gm_result_check *check, json_t **report,
                                             struct gm_error *doubt, struct gm_error *err)
{
    struct gm_call *call = check->call;
    const struct gm_provenance *record = &check->record;
    const char *job = json_string_value(json_object_get(record->broker, "job"));
    const bool named = gm_args_given(&call->args, "--broker") != NULL;
    if (gm_provenance_has_broker_flag(record, "doubtful") ||
        gm_provenance_has_broker_flag(record, "disputed"))
        (void)gm_error_set(doubt, GM_UNTRUSTED,
                           "the weights were doubtful or disputed when they were fetched");
    if (!named && gm_args_given(&call->args, "--key") != NULL)
        gm_call_log(call, GM_LOG_WARN, "a result is not signed, so --key checks no signer");
    if (!named && (job == NULL || !gm_market_named(&call->args)))
        return GM_OK;
    const char *obstacle = named ? NULL : broker_skip_reason(check, job);
    if (obstacle != NULL) {
        gm_call_log(call, GM_LOG_INFO, "the job %s, so only --broker asks for a new report",
                    obstacle);
        return GM_OK;
    }
    const enum gm_status status = broker_report_fetch(call, job, err);
    *report = json_incref(gradmill_context_result(call->context)->object);
    if (status == GM_UNTRUSTED && *report != NULL)
        *doubt = *err;
    else if (status != GM_OK && (named || status == GM_CANCELLED))
        return status;
    else if (status != GM_OK)
        gm_call_log(call, GM_LOG_WARN, "your broker gave no report on the job: %s", err->text);
    return GM_OK;
}

/* ---- the outcome ---- */

/* Returns the roles of the inputs whose own origin cannot be verified, and adds a note on each to
   `sentence`. */
static json_t *unchecked_list(const struct gm_result_check *check,
                              char sentence[static SENTENCE_CHARS])
{
    json_t *roles = json_array();
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++) {
        if (role->unchecked == NULL || gm_input_role_section(role, check->record.job) == NULL)
            continue;
        if (check->level >= GM_LEVEL_INPUTS)
            gm_text_append(sentence, SENTENCE_CHARS, " The origin of %s was not checked.",
                           role->unchecked);
        (void)json_array_append_new(roles, json_string(role->name));
    }
    return roles;
}

static const struct {
    const char *name, *established;
    const char *refuted; /* the text for when the next level's check has found a mismatch */
} levels[] = {
    {"none", "Nothing was established.", "Nothing was established."},
    {"files", "The folder matches its own list of files. Its training was not checked.",
     "The folder matches its own list of files, but the check of the inputs failed."},
    {"inputs",
     "The inputs match the record, and give this tokenizer, template and config. The training was "
     "not checked.",
     "Not reproduced: the inputs match the record, but the replay does not."},
    {"all", "Reproduced: the recorded job and these inputs give these files.", NULL}};

/* Appends to the summary `sentence` what the checks did not cover. */
static void caveats_append(const struct gm_result_check *check,
                           char sentence[static SENTENCE_CHARS])
{
    if (check->pulled && check->level >= GM_LEVEL_FILES)
        gm_text_append(sentence, SENTENCE_CHARS,
                       " Files on the Hub that were not pulled were not checked.");
    if (check->card_claim != NULL)
        gm_text_append(sentence, SENTENCE_CHARS, " The model card contradicts the record (%s).",
                       check->card_claim);
    if (json_array_size(check->unchecked_files) > 0)
        gm_text_append(sentence, SENTENCE_CHARS,
                       " That covers only the files that %s lists. The folder has others that "
                       "could be loaded or run, and these were not checked.",
                       gm_provenance_file);
}

/* Returns the report's text for the user. It starts with `before`, the broker's report, unless that
   is NULL. */
static json_t *text_json(const struct gm_result_check *check, const char *before,
                         const char *sentence)
{
    static const char lead[] = "not checked: ";
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    gm_buf_append(&text, before, before != NULL ? strlen(before) : 0);
    for (size_t i = 0; i < json_array_size(check->unchecked_files); i++) {
        const json_t *name = json_array_get(check->unchecked_files, i);
        gm_buf_append(&text, lead, strlen(lead));
        gm_buf_append(&text, json_string_value(name), json_string_length(name));
        gm_buf_append(&text, "\n", 1);
    }
    gm_buf_append(&text, sentence, strlen(sentence));
    gm_buf_append(&text, "\n", 1);
    json_t *whole =
        text.status == GM_OK ? json_stringn((const char *)text.data, text.size_bytes) : NULL;
    gm_buf_fini(&text);
    return whole;
}

/* Builds the JSON result, and takes ownership of the broker's `report`. Its fields are copied
   unchanged, so they are the same as when a job is verified without a result's folder. */
static json_t *outcome_json(const struct gm_result_check *check, bool refuted, json_t *report,
                            const struct gm_error *doubt)
{
    const bool complete = check->level == GM_LEVEL_ALL;
    char sentence[SENTENCE_CHARS] = "";
    if (check->subfolder.status != GM_OK)
        gm_text_append(sentence, sizeof sentence,
                       "A subfolder does not match its own record. The rest was checked. ");
    gm_text_append(sentence, sizeof sentence, "%s",
                   refuted ? levels[check->level].refuted : levels[check->level].established);
    const json_int_t steps = json_integer_value(json_object_get(check->record.figures, "steps"));
    if (complete && check->record.step < steps)
        gm_text_append(sentence, sizeof sentence, " They have the weights after %s %lld of %lld.",
                       check->rounds ? "round" : "step", (long long)check->record.step,
                       (long long)steps);
    if (check->base_renamed && check->level >= GM_LEVEL_INPUTS)
        gm_text_append(sentence, sizeof sentence, " %s adapter's name for its base differs.",
                       complete ? "Only the" : "The");
    if (check->base_pinned && check->level >= GM_LEVEL_INPUTS)
        gm_text_append(sentence, sizeof sentence, " The base was taken at its recorded commit, %s.",
                       check->pinned);
    if (doubt->status != GM_OK && !complete)
        gm_text_append(sentence, sizeof sentence, " The weights are in doubt.");
    json_t *unchecked = unchecked_list(check, sentence);
    caveats_append(check, sentence);
    const char *before = json_string_value(json_object_get(report, "text"));
    json_t *outcome = json_pack(
        "{s:s, s:s, s:s, s:o, s:O, s:b, s:b, s:o?, s:o}", "kind", "result", "level",
        levels[check->level].name, "established", sentence, "unchecked", unchecked,
        "unchecked_files", check->unchecked_files, "card_differs", check->card_claim != NULL,
        "doubt", doubt->status != GM_OK, "interval",
        check->interval[1] > 0 ? json_pack("[i, i]", check->interval[0], check->interval[1]) : NULL,
        "text", text_json(check, before, sentence));
    (void)json_object_set_new(outcome, "folder",
                              gm_json_text(check->folder, strlen(check->folder)));
    (void)json_object_update_missing(outcome, report);
    json_decref(report);
    return outcome;
}

static enum gm_status training_check(struct gm_result_check *check, struct gm_error *err)
{
    const bool replays = replays_all(&check->call->args);
    GM_TRY(gm_result_inputs_check(check, replays, err));
    check->level = GM_LEVEL_INPUTS;
    if (!replays)
        return GM_OK;
    GM_TRY(gm_result_replay(check, err));
    check->level = GM_LEVEL_ALL;
    return GM_OK;
}

/* Runs the requested levels of checks. A mismatch is reported as "not reproduced", not as fraud,
   since devices can fail and new releases correct how files are read. */
static enum gm_status requested_checks_run(struct gm_result_check *check, struct gm_error *err)
{
    GM_TRY(
        gm_subject_files_verify(check->folder, check->record.files, check->call->cancelled, err));
    check->level = GM_LEVEL_FILES;
    const enum gm_status status =
        gm_verify_asks_for_result(&check->call->args) ? training_check(check, err) : GM_OK;
    if (status != GM_UNTRUSTED)
        return status;
    return gm_error_at(err, status, "not reproduced by gradmill %s (the record is of %.40s)",
                       gm_release, check->record.release);
}

static enum gm_status result_check(struct gm_result_check *check, struct gm_error *err)
{
    struct gm_error doubt = {.status = GM_OK};
    json_t *report = NULL;
    enum gm_status status = doubtful_weights_check(check, &report, &doubt, err);
    if (status == GM_OK)
        status = requested_checks_run(check, err);
    if (status == GM_OK)
        status = gm_result_unlisted_check(check, err);
    json_t *outcome = outcome_json(check, status == GM_UNTRUSTED, report, &doubt);
    GM_TRY(gm_call_result(check->call, outcome, err));
    if (status == GM_OK && check->subfolder.status != GM_OK)
        return gm_error_set(err, GM_UNTRUSTED, "%s", check->subfolder.text);
    if (status != GM_OK || doubt.status == GM_OK || check->level == GM_LEVEL_ALL)
        return status;
    return gm_error_set(err, GM_UNTRUSTED, "%s; a complete replay settles it", doubt.text);
}

static enum gm_status folder_check(struct gm_result_check *check, const char *operand,
                                   struct gm_error *err)
{
    if (!gm_pretrained_has(check->folder, ".")) {
        (void)gm_error_set(err, GM_NOT_FOUND,
                           "%s: no such folder; for a job at a broker, fetch its result first",
                           operand);
        return gm_verify_pull_hint_append(operand, err);
    }
    GM_TRY(gm_verify_run_finished_check(check->folder, err));
    if (!gm_verify_has_record(check->folder))
        return gm_error_set(err, GM_NOT_FOUND, "%s has no %s, so nothing can be checked; %s",
                            operand, gm_provenance_file,
                            check->pulled ? "if the Hub shows one, pull the model again"
                                          : "results of earlier releases have none");
    GM_TRY(gm_provenance_read(check->folder, &check->record, err));
    return result_check(check, err);
}

enum gm_status gm_verify_result_folder(struct gm_call *call, const char *operand,
                                       struct gm_error *err)
{
    const char *replay = gm_args_given(&call->args, "--replay");
    if (replay != NULL && !replays_all(&call->args) && strcmp(replay, "0") != 0)
        return gm_error_set(err, GM_USAGE,
                            "--replay: a result is replayed whole, with --replay all; a number "
                            "needs a job at its broker");
    char *folder = gm_result_locate(operand);
    struct gm_result_check check = {.call = call,
                                    .folder = folder,
                                    .pulled = folder != NULL && strcmp(folder, operand) != 0,
                                    .unchecked_files = json_array()};
    const enum gm_status status = folder != NULL && check.unchecked_files != NULL
                                      ? folder_check(&check, operand, err)
                                      : gm_error_no_memory(err);
    if (status != GM_OK)
        gm_plain_text(err->text);
    gm_provenance_fini(&check.record);
    json_decref(check.unchecked_files);
    if (check.base_links != NULL)
        gm_tree_remove(check.base_links);
    gm_mem_free(check.base_links);
    gm_mem_free(check.job_text);
    gm_mem_free(check.job_path);
    gm_mem_free(folder);
    return status;
}
