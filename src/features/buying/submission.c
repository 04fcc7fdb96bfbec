#include "features/buying/submission.h"

#include <stdio.h>
#include <string.h>

#include "features/buying/folder.h"
#include "features/train/origin.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/own.h"
#include "foundations/base/text.h"
#include "foundations/trust/random.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/model_card.h"

enum { SUBMISSION_BYTES = 128 + GM_ORDER_NAME_MAX };

static const char submission_name[] = GM_SUBMISSION_FILE, settings_name[] = "submitted-job.json";

static const struct gm_own submission_files[] = {
    {settings_name, .begins = "{*\"model\": {*"},
    {settings_name, .beside = submission_name},
    {"submitted-inputs.json", .begins = "{*\"job\": {*"},
    {"submitted-inputs.json", .beside = submission_name},
    {.name = NULL},
};

static enum gm_status text_write(const struct gm_submission *submission, const char *name,
                                 const char *text, struct gm_error *err)
{
    char *path = gm_path_join(submission->folder, name);
    const struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    const enum gm_status status =
        path != NULL ? gm_file_write(path, 0644, bytes, err) : gm_error_no_memory(err);
    gm_mem_free(path);
    return status;
}

/* Writes submission.txt. The id comes last, since it is arbitrary text from the user. */
static enum gm_status submission_write(const struct gm_submission *submission, struct gm_error *err)
{
    char recipe[GM_HASH_HEX_SIZE], job[GM_JOB_HEX_SIZE], text[SUBMISSION_BYTES];
    gm_hex_encode(job, submission->job, GM_ID_BYTES);
    (void)snprintf(text, sizeof text, "recipe %s\njob %s\nid %s\n",
                   gm_hash_hex(recipe, &submission->composed->recipe_name), job, submission->id);
    return text_write(submission, submission_name, text, err);
}

/* Saves the job file with the --set options applied. The broker gets only the compiled recipe, so
   these settings would otherwise be lost. It comes before submission.txt, since a repeated submit
   takes the job's version from it. */
static enum gm_status settings_write(const struct gm_submission *submission, struct gm_error *err)
{
    if (submission->composed->job == NULL)
        return GM_OK;
    char *text = gm_model_card_job_format(submission->composed->job);
    const enum gm_status status =
        text != NULL ? text_write(submission, settings_name, text, err) : gm_error_no_memory(err);
    gm_mem_free(text);
    return status;
}

static void file_remove(const struct gm_submission *submission, const char *name)
{
    char *path = gm_path_join(submission->folder, name);
    if (path != NULL)
        gm_path_discard(path);
    gm_mem_free(path);
}

/* Removes the submission after a refusal, so that a corrected job can use the same folder. */
static void submission_remove(const struct gm_submission *submission)
{
    file_remove(submission, submission_name);
    if (submission->composed->job != NULL)
        file_remove(submission, settings_name);
}

static bool submission_parse(struct gm_submission *submission, struct gm_bytes bytes)
{
    char recipe[GM_HASH_HEX_SIZE], head[SUBMISSION_BYTES], job[GM_JOB_HEX_SIZE] = "";
    const size_t job_at = (size_t)snprintf(head, sizeof head, "recipe %s\njob ",
                                           gm_hash_hex(recipe, &submission->composed->recipe_name));
    const size_t id_at = job_at + sizeof job - 1 + strlen("\nid ");
    if (bytes.size_bytes <= id_at + 1 || memcmp(bytes.data, head, job_at) != 0)
        return false;
    memcpy(job, bytes.data + job_at, sizeof job - 1);
    (void)snprintf(submission->id, sizeof submission->id, "%.*s",
                   (int)(bytes.size_bytes - id_at - 1), (const char *)bytes.data + id_at);
    return gm_hex_decode(submission->job, GM_ID_BYTES, job);
}

/* Reads the request id and job id of an earlier submit, or else makes a random request id. */
static enum gm_status submission_read(struct gm_submission *submission, bool has_results,
                                      struct gm_error *err)
{
    struct gm_buf text;
    uint8_t drawn[GM_ID_BYTES];
    gm_random_fill(drawn, sizeof drawn);
    gm_hex_encode(submission->id, drawn, sizeof drawn);
    gm_buf_init(&text, SUBMISSION_BYTES);
    char *path = gm_path_join(submission->folder, submission_name);
    const enum gm_status status =
        path != NULL ? gm_file_read(path, &text, err) : gm_error_no_memory(err);
    submission->is_new = status == GM_NOT_FOUND;
    const bool foreign =
        status == GM_OK ? !submission_parse(submission, gm_buf_view(&text)) : has_results;
    gm_mem_free(path);
    gm_buf_fini(&text);
    if (status != GM_OK && status != GM_NOT_FOUND)
        return status;
    return foreign
               ? gm_error_set(err, GM_EXISTS,
                              "%s belongs to another run, or to other settings or data, so "
                              "--out needs another folder%s",
                              submission->folder,
                              has_results
                                  ? ""
                                  : "; or cancel that run's job, and remove submission.txt there")
               : GM_OK;
}

bool gm_submission_matches_job(const char *folder, const struct gm_hash *recipe, const uint8_t *job)
{
    char hex[GM_HASH_HEX_SIZE], id[GM_JOB_HEX_SIZE] = "", head[SUBMISSION_BYTES],
                                *path = gm_path_join(folder, submission_name);
    if (job != NULL)
        gm_hex_encode(id, job, GM_ID_BYTES);
    const size_t size =
        (size_t)snprintf(head, sizeof head, "recipe %s\njob %s", gm_hash_hex(hex, recipe), id);
    struct gm_buf text;
    gm_buf_init(&text, SUBMISSION_BYTES);
    const bool is_of = path != NULL && gm_file_read(path, &text, NULL) == GM_OK &&
                       text.size_bytes > size && memcmp(text.data, head, size) == 0;
    gm_mem_free(path);
    gm_buf_fini(&text);
    return is_of;
}

struct gm_job_rules gm_submission_rules_find(const char *folder)
{
    if (folder == NULL || !gm_pretrained_has(folder, submission_name))
        return (struct gm_job_rules){0};
    struct gm_json *settings = gm_json_find(folder, settings_name);
    const struct gm_job_rules rules =
        gm_job_recorded_rules(settings != NULL ? settings->root : NULL, "");
    gm_json_free(settings);
    return rules;
}

static bool job_runs(const struct gm_submission *submission)
{
    struct gm_job_view view;
    return gm_job_view_get(&submission->buyer->market, submission->job, &view, NULL) == GM_OK &&
           view.state == GM_JOB_RUNNING;
}

enum gm_status gm_submission_open(struct gm_submission *submission, const char *given_id,
                                  bool has_results, struct gm_error *err)
{
    char hex[GM_JOB_HEX_SIZE];
    GM_TRY(gm_dir_make(submission->folder, 0777, err));
    GM_TRY(submission_read(submission, has_results, err));
    GM_TRY(gm_own_check(submission->folder, submission_files, NULL, err));
    if (submission->is_new && submission->composed->recipe.fed != GM_FED_PROMPTS)
        GM_TRY(gm_buyer_folder_try(submission->composed, submission->folder, err));
    if (given_id != NULL && strcmp(given_id, submission->id) != 0) {
        gm_hex_encode(hex, submission->job, GM_ID_BYTES);
        if (job_runs(submission))
            return gm_error_set(err, GM_EXISTS,
                                "job %s of %s is still running: go on with it without this --id, "
                                "or cancel it first",
                                hex, submission->folder);
        (void)snprintf(submission->id, sizeof submission->id, "%s", given_id);
        memset(submission->job, 0, GM_ID_BYTES);
    }
    GM_TRY(settings_write(submission, err));
    return submission_write(submission, err);
}

/* A broker refuses a repeated submit whose budget or other options have changed. */
enum gm_status gm_submission_send(struct gm_submission *submission, struct gm_market_budget budget,
                                  struct gm_market_sent *sent, struct gm_error *err)
{
    struct gm_market *market = &submission->buyer->market;
    struct gm_job_view view;
    char hex[GM_JOB_HEX_SIZE];
    market->attends = true;
    budget.id = budget.id != NULL ? budget.id : submission->id;
    const enum gm_status status =
        gm_market_send(market, submission->composed, submission->first_step, &budget, sent, err);
    submission->buyer->transfer.what = NULL;
    if (status == GM_OK) {
        memcpy(submission->job, sent->id, GM_ID_BYTES);
        GM_TRY(submission_write(submission, err));
        gm_origin_save(submission->buyer->call, submission->composed, submission->folder,
                       submission->buyer->is_private);
        gm_origin_broker_record(&submission->composed->recipe_name, sent->id, &market->broker);
        return GM_OK;
    }
    if (submission->is_new && status != GM_CANCELLED && err->reason != GM_REASON_OUTCOME_UNKNOWN)
        submission_remove(submission);
    if (status != GM_EXISTS || gm_job_view_get(market, submission->job, &view, NULL) != GM_OK)
        return status;
    /* The options of the first submit stay in force, so this fails rather than let the buyer
       believe that the job is restricted to these workers. */
    if (!submission->composed->recipe.fed &&
        budget.workers.size_bytes + budget.second.size_bytes > 0)
        return gm_error_set(err, GM_EXISTS,
                            "the job of %s was submitted with other options, and its --workers and "
                            "--second cannot change: repeat the first command, or cancel the job "
                            "and name another --out",
                            submission->folder);
    memcpy(sent->id, submission->job, GM_ID_BYTES);
    gm_hex_encode(hex, sent->id, GM_ID_BYTES);
    gm_call_log(submission->buyer->call, GM_LOG_WARN,
                "the job keeps the budget and options of its first submit; to add credits, run "
                "gradmill budget %s AMOUNT",
                hex);
    return GM_OK;
}

/* The files are renamed, since they may be the only record of a job that still runs. */
enum gm_status gm_submission_move_aside(const char *folder, struct gm_error *err)
{
    const char *const names[] = {settings_name, submission_name};
    char path[GM_PATH_MAX], aside[GM_PATH_MAX];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        (void)gm_path_make(aside, folder, names[i]);
        do
            gm_text_append(aside, sizeof aside, ".old");
        while (gm_path_is_taken(aside));
        if (gm_path_exists(gm_path_make(path, folder, names[i])))
            GM_TRY(gm_error_reword(err, gm_path_rename(path, aside, err), path, "cannot rename"));
    }
    return GM_OK;
}
