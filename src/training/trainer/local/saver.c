#include "training/trainer/local/saver.h"

#include <math.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/model/adapter.h"
#include "training/model/wrapper.h"
#include "training/trainer/compose/compose_prompts.h"
#include "training/trainer/result/result_files.h"

/* ---- a model ---- */

static bool is_adapter(const struct gm_saver *saver)
{
    return saver->local->composed->model->base != NULL;
}

static const char *weights_name(const struct gm_saver *saver)
{
    return is_adapter(saver) ? gm_adapter_weights_file : "model.safetensors";
}

static float validation_loss(const struct gm_local *local)
{
    return gm_graph_evaluates(&local->composed->recipe, local->step) ? local->loss_validation : NAN;
}

/* Hard-links `path` to the weights that were already written for this step. Returns false if there
   are none, or if the file system has no hard links. */
static bool weights_link(const struct gm_saver *saver, const char *path)
{
    char temporary[GM_PATH_MAX];
    if (saver->weights == NULL || saver->step != saver->local->step)
        return false;
    gm_path_discard(gm_path_make(temporary, saver->folder->staging, "link"));
    return gm_path_link(saver->weights, temporary, NULL) == GM_OK &&
           gm_path_rename(temporary, path, NULL) == GM_OK && gm_path_name_sync(path, NULL) == GM_OK;
}

/* Writes the model into the staging folder. Weights that are post-processed after writing are not
   linked at once, but replaced by a link to the step's earlier copy at the end. */
static enum gm_status model_write(struct gm_saver *saver, bool last, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    const char *folder = saver->folder->fresh;
    const bool merge = last && saver->merge;
    const struct gm_local *local = saver->local;
    const struct gm_composed *composed = local->composed;
    const bool changed =
        saver->half || is_adapter(saver) || gm_wrapper_is_multimodal(composed->model);
    (void)gm_path_make(path, folder, weights_name(saver));
    GM_TRY(gm_result_folder_begin(saver->folder, last, err));
    GM_TRY(gm_result_files_write(gm_buf_view(&saver->files), folder, err));
    if (changed || !weights_link(saver, path))
        GM_TRY(gm_local_write_model(saver->local, path, &saver->params, err));
    /* GRPO's loss says nothing of how good the model is. */
    const bool has_loss = composed->prompts == NULL;
    const struct gm_run_facts facts = {.job = composed->job,
                                       .name = composed->recipe.name,
                                       .profile = composed->recipe.profile,
                                       .job_hash = composed->recipe_name,
                                       .params = saver->params,
                                       .step = local->step,
                                       .step_count = composed->recipe.step_count,
                                       .diloco = composed->recipe.diloco,
                                       .loss_first = has_loss ? local->loss_first : NAN,
                                       .loss_last = has_loss ? local->loss_last : NAN,
                                       .loss_validation = validation_loss(local),
                                       .loss_start = saver->loss_start,
                                       .best = local->best,
                                       .rewards = saver->rewards,
                                       .rewards_folder = saver->folder->out,
                                       .release = saver->release,
                                       .origin = saver->origin,
                                       .states = saver->states,
                                       .merge = merge,
                                       .half = saver->half};
    GM_TRY(gm_result_finish(folder, &facts, last ? &saver->notes : NULL, err));
    if (changed && !merge)
        (void)weights_link(saver, path);
    return GM_OK;
}

/* ---- folders ---- */

static enum gm_status folder_write(struct gm_saver *saver, const char *name, struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    const struct gm_local *local = saver->local;
    GM_TRY(model_write(saver, false, err));
    const enum gm_status status = gm_checkpoint_publish(
        saver->folder, name, &local->composed->recipe_name, local->step, validation_loss(local),
        gm_reward_history_mean_at(saver->rewards, local->step, true), err);
    GM_TRY(status == GM_BUSY ? (err->status = GM_IO) : status);
    gm_mem_free(saver->weights);
    saver->weights =
        gm_path_join(gm_path_make(folder, saver->folder->out, name), weights_name(saver));
    saver->step = local->step;
    return GM_OK;
}

/* Counts this job's checkpoints up to the current step, and finds the oldest. It ignores those up
   to `held_step`, which could not be removed. */
static uint32_t checkpoints_count(const struct gm_saver *saver, uint32_t *oldest)
{
    uint32_t count = 0;
    struct gm_names names;
    (void)gm_dir_list(saver->folder->out, &names, NULL);
    *oldest = UINT32_MAX;
    for (size_t i = 0; i < names.count; i++) {
        const uint32_t step = gm_checkpoint_name_parse(names.names[i]);
        if (step <= saver->held_step || step > saver->local->step ||
            gm_checkpoint_owner(saver->folder->out, names.names[i],
                                &saver->local->composed->recipe_name) != GM_CHECKPOINT_OF_JOB)
            continue;
        count++;
        *oldest = step < *oldest ? step : *oldest;
    }
    gm_names_fini(&names);
    return count;
}

enum gm_status gm_saver_checkpoint_write(struct gm_saver *saver, struct gm_error *err)
{
    char name[GM_CHECKPOINT_NAME_CHARS];
    if (saver->keep == 0)
        return GM_OK;
    GM_TRY(folder_write(saver, gm_checkpoint_name(name, saver->local->step), err));
    for (uint32_t oldest; checkpoints_count(saver, &oldest) > saver->keep;) {
        const enum gm_status status =
            gm_checkpoint_has_others(saver->folder->out, gm_checkpoint_name(name, oldest))
                ? GM_BUSY
                : gm_checkpoint_remove(saver->folder, name, err);
        if (status == GM_BUSY) /* One checkpoint too many is no reason to end the run. */
            saver->held_step = oldest;
        else
            GM_TRY(status);
    }
    return GM_OK;
}

enum gm_status gm_saver_best_write(struct gm_saver *saver, struct gm_error *err)
{
    return saver->keep == 0 ? GM_OK : folder_write(saver, "best", err);
}

/* Publishes the adapter after a merge was refused, so that the training is not lost. */
static enum gm_status adapter_rescue(struct gm_saver *saver, struct gm_error *err)
{
    const struct gm_error why = *err;
    saver->merge = false;
    GM_TRY(model_write(saver, true, err));
    GM_TRY(gm_result_folder_publish(saver->folder, &saver->notes.warnings, err));
    return gm_error_set(err, why.status, "%s; %s has the adapter", why.text, saver->folder->out);
}

enum gm_status gm_saver_result_write(struct gm_saver *saver, struct gm_hash *params,
                                     struct gm_error *err)
{
    const enum gm_status status = model_write(saver, true, err);
    *params = saver->params;
    if (status == GM_INVALID && saver->merge)
        return adapter_rescue(saver, err);
    GM_TRY(status);
    return gm_result_folder_publish(saver->folder, &saver->notes.warnings, err);
}

/* ---- what earlier runs have left ---- */

/* Returns whether gm_saver_clear would remove the file `name` in `folder`, or, if `name` is NULL,
   the model in that folder. `folder` may be NULL. */
static bool would_be_removed(const struct gm_saver *saver, const char *folder, const char *name)
{
    char parent[GM_PATH_MAX];
    return folder != NULL &&
           ((gm_path_is_same(saver->folder->out, folder) &&
             (name == NULL || gm_result_file_is_replaced(folder, name))) ||
            (gm_pretrained_has(folder, gm_checkpoint_note_file) &&
             gm_path_is_same(saver->folder->out, gm_path_make(parent, folder, ".."))));
}

/* Returns an input of the job that gm_saver_clear would remove, as the job file names it, or
   NULL. */
static const char *overwritten_input_find(const struct gm_saver *saver)
{
    const struct gm_job *job = saver->local->composed->job;
    const char *const files[] = {job->model.config, job->model.weights, job->chat_template};
    const char *found = would_be_removed(saver, job->base, NULL)   ? job->model.base
                        : would_be_removed(saver, job->from, NULL) ? job->adapter.from
                                                                   : NULL;
    for (size_t i = 0; i < sizeof files / sizeof *files && found == NULL; i++) {
        char *path = files[i] != NULL ? gm_job_path(job, files[i]) : NULL;
        char *folder = path != NULL ? gm_path_folder(path) : NULL;
        found = would_be_removed(saver, folder, path != NULL ? gm_path_name(path) : NULL) ? files[i]
                                                                                          : NULL;
        gm_mem_free(folder);
        gm_mem_free(path);
    }
    return found;
}

enum gm_status gm_saver_clear(const struct gm_saver *saver, struct gm_warnings *kept,
                              struct gm_error *err)
{
    const char *input = overwritten_input_find(saver);
    if (input != NULL)
        return gm_error_set(err, GM_USAGE,
                            "%s: the job starts from %s, which --overwrite would remove; choose "
                            "another --out",
                            saver->folder->out, input);
    GM_TRY(gm_checkpoints_clear(saver->folder, NULL, err));
    return gm_result_folder_clear(saver->folder, kept, err);
}

/* ---- setup and cleanup ---- */

/* Checks that no foreign folder has the name of a checkpoint, so that the job fails before it
   trains rather than midway. */
static enum gm_status foreign_folders_refuse(const struct gm_saver *saver, struct gm_error *err)
{
    const struct gm_recipe view = gm_composed_evaluation_recipe(saver->local->composed),
                           *recipe = &view;
    const struct gm_hash *job = &saver->local->composed->recipe_name;
    enum gm_status status =
        recipe->evaluate_every != 0 ? gm_checkpoint_check(saver->folder, "best", job, err) : GM_OK;
    if (recipe->save_every == 0)
        return status;
    struct gm_names names;
    (void)gm_dir_list(saver->folder->out, &names, NULL);
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        const uint32_t step = gm_checkpoint_name_parse(names.names[i]);
        const bool is_needed =
            step % recipe->save_every == 0 ||
            gm_checkpoint_owner(saver->folder->out, names.names[i], job) == GM_CHECKPOINT_FOREIGN;
        if (step != 0 && is_needed)
            status = gm_checkpoint_check(saver->folder, names.names[i], job, err);
    }
    gm_names_fini(&names);
    return status;
}

enum gm_status gm_saver_begin(struct gm_saver *saver, struct gm_error *err)
{
    /* A stopped run of another job has a better explanation of its own. */
    if (saver->keep != 0 && (saver->folder->replaces ||
                             !gm_pretrained_has(saver->folder->out, "state/checkpoint.cbor")))
        GM_TRY(foreign_folders_refuse(saver, err));
    gm_buf_init(&saver->files, SIZE_MAX);
    GM_TRY(gm_result_files_pack_local(saver->local->composed, &saver->files, err));
    return gm_result_folder_try(saver->folder, gm_buf_view(&saver->files), saver->half, err);
}

void gm_saver_fini(struct gm_saver *saver)
{
    gm_buf_fini(&saver->files);
    gm_mem_free(saver->weights);
    json_decref(saver->origin);
    json_decref(saver->states);
}
