/* Chooses the data files that an evaluation reads, and the folders in which it looks for the inputs
   of the training job. */
#include <stdio.h>
#include <string.h>

#include "features/eval/eval.h"
#include "features/inference/data_choice.h"
#include "features/train/data_options.h"
#include "foundations/base/file.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/data/split_survey.h"

const char *gm_eval_candidate_path(const struct gm_eval *eval, enum gm_eval_place place,
                                   const char *name, char out[static GM_PATH_MAX])
{
    static const char *const steps[] = {[GM_PLACE_BESIDE_RESULT] = "/../",
                                        [GM_PLACE_CURRENT] = "",
                                        [GM_PLACE_ABOVE_RESULT] = "/../../",
                                        [GM_PLACE_IN_RESULT] = "/"};
    (void)snprintf(out, GM_PATH_MAX, "%s%s%s", place == GM_PLACE_CURRENT ? "" : eval->folder,
                   steps[place], name);
    return out;
}

/* ---- pipes ---- */

static bool is_stdin_path(const char *data)
{
    return strcmp(data, "-") == 0 || strcmp(data, "/dev/stdin") == 0;
}

static bool is_pipe(const char *data)
{
    struct gm_file_info info;
    return is_stdin_path(data) ||
           (gm_path_info(data, &info, NULL) == GM_OK && info.kind == GM_KIND_PIPE);
}

static enum gm_status bytes_copy(const struct gm_eval *eval, struct gm_file *from,
                                 struct gm_file *to, struct gm_error *err)
{
    uint8_t piece[1 << 14];
    for (size_t size_bytes = 1; size_bytes > 0;) {
        if (atomic_load(eval->call->cancelled))
            return gm_error_set(err, GM_CANCELLED, "the evaluation was stopped");
        GM_TRY(gm_file_read_some(from, piece, sizeof piece, &size_bytes, err));
        GM_TRY(gm_file_write_all(to, piece, size_bytes, err));
    }
    return GM_OK;
}

static enum gm_status pipe_copy(const struct gm_eval *eval, const char *data, const char *path,
                                struct gm_error *err)
{
    struct gm_file *from, *to = NULL;
    GM_TRY(is_stdin_path(data) ? gm_file_open_stdin(data, &from, err)
                               : gm_file_open(data, GM_FILE_READ, &from, err));
    enum gm_status status = gm_file_open(path, GM_FILE_WRITE | GM_FILE_NEW, &to, err);
    if (status == GM_OK)
        status = bytes_copy(eval, from, to, err);
    if (status == GM_OK)
        status = gm_file_close_checked(&to, err);
    gm_file_close(&to);
    gm_file_close(&from);
    return status;
}

/* Copies piped input to a scratch file, since the data is read several times. The extension decides
   a file's format, so a pipe without one is read as JSON Lines. */
static enum gm_status pipe_spool(struct gm_eval *eval, const char *data, struct gm_error *err)
{
    const char *name = gm_path_name(data);
    GM_TRY(gm_scratch_make(&eval->spool, err));
    char *path = gm_path_join(eval->spool, strchr(name, '.') != NULL ? name : "pipe.jsonl");
    eval->pattern = path != NULL ? gm_pattern_escape(path) : NULL;
    eval->source.shown_path = data;
    const enum gm_status status =
        eval->pattern != NULL ? pipe_copy(eval, data, path, err) : gm_error_no_memory(err);
    gm_mem_free(path);
    return status;
}

/* ---- splits ---- */

static enum gm_status split_choose(struct gm_eval *eval, const char *data,
                                   const struct gm_split_survey *splits, struct gm_error *err)
{
    const enum gm_file_use use = gm_data_use_choose(splits);
    const size_t count = splits->of[use].count;
    const char *named = gm_args_value(&eval->call->args, "--split");
    if (splits->tables)
        return gm_data_conversion_ask(eval->call, data, err);
    if (!splits->as_given && count == 0)
        return gm_error_set(err, GM_NOT_FOUND, "%.200s: the folder has no data; name its files",
                            data);
    if (!splits->as_given && use == GM_USE_TRAINING)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "%.200s has no test or validation split, so its other data is evaluated; a "
                    "gain on records that were trained on means little",
                    data);
    else if (!splits->as_given)
        gm_call_log(eval->call, GM_LOG_INFO, "evaluating the %s split of %.200s (%zu file%s)",
                    named != NULL        ? named
                    : use == GM_USE_TEST ? "test"
                                         : "validation",
                    data, count, gm_text_s(count));
    eval->pattern = splits->as_given ? gm_mem_copy_text(data) : gm_data_pattern_make(splits, use);
    if (!splits->as_given && named == NULL && use == GM_USE_TEST &&
        splits->of[GM_USE_VALIDATION].count > 0)
        eval->spare_pattern = gm_data_pattern_make(splits, GM_USE_VALIDATION);
    return eval->pattern != NULL ? GM_OK : gm_error_no_memory(err);
}

enum gm_status gm_eval_files_choose(struct gm_eval *eval, const char *data, struct gm_error *err)
{
    struct gm_split_survey splits;
    const struct gm_split_choice choice = gm_args_split(&eval->call->args, GM_USE_TEST);
    GM_TRY(gm_args_subset(&eval->call->args, &eval->source.subset, err));
    if (is_pipe(data))
        return pipe_spool(eval, data, err);
    if (gm_data_is_on_hub(data))
        return gm_data_conversion_ask(eval->call, data, err);
    enum gm_status status = gm_splits_survey(data, &choice, &splits, err);
    if (status == GM_OK)
        status = split_choose(eval, data, &splits, err);
    gm_split_survey_fini(&splits);
    return status;
}
