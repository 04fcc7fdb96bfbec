#include "train/local/saver.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/scratch.h"
#include "model/adapter.h"
#include "model/json.h"
#include "model/wrapper.h"
#include "train/compose/compose_prompts.h"
#include "train/result/result_files.h"

enum { NAME_CHARS = 32 };

static const char prefix[] = "checkpoint-";
static const char note_file[] = "checkpoint.json";

/* Joins a folder and a name. A path that is too long becomes "", on which every file operation
   fails. */
static const char *path_make(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    if (snprintf(out, GM_PATH_MAX, "%s/%s", folder, name) >= GM_PATH_MAX)
        out[0] = '\0';
    return out;
}

static const char *checkpoint_name(char out[static NAME_CHARS], uint32_t step)
{
    (void)snprintf(out, NAME_CHARS, "%s%u", prefix, step);
    return out;
}

/* Returns the N of a name "checkpoint-N", or 0 for any other name. */
static uint32_t checkpoint_name_parse(const char *name)
{
    char again[NAME_CHARS];
    if (strncmp(name, prefix, strlen(prefix)) != 0)
        return 0;
    const uint32_t step = (uint32_t)strtoul(name + strlen(prefix), NULL, 10);
    return strcmp(name, checkpoint_name(again, step)) == 0 ? step : 0;
}

/* ---- which job wrote a folder ---- */

enum owner { NOBODY, STRANGER, OTHER_JOB, THIS_JOB };

static enum owner owner_of(const struct gm_saver *saver, const char *name)
{
    char folder[GM_PATH_MAX], path[GM_PATH_MAX], hex[GM_HASH_HEX_SIZE];
    struct gm_json *note;
    if (!gm_path_exists(path_make(folder, saver->out, name)))
        return NOBODY;
    if (gm_json_load(path_make(path, folder, note_file), &note, NULL) != GM_OK)
        return STRANGER;
    const char *job = json_string_value(json_object_get(note->root, "gradmill_job"));
    (void)gm_hash_hex(hex, &saver->local->composed->recipe_name);
    const enum owner owner = job == NULL ? STRANGER : strcmp(job, hex) == 0 ? THIS_JOB : OTHER_JOB;
    gm_json_free(note);
    return owner;
}

static enum gm_status foreign_folder_refuse(const struct gm_saver *saver, const char *name,
                                            struct gm_error *err)
{
    if (owner_of(saver, name) != STRANGER)
        return GM_OK;
    return gm_error_set(err, GM_EXISTS,
                        "%s/%s: exists, and is not a checkpoint of gradmill; move it away, or "
                        "choose another --out",
                        saver->out, name);
}

enum gm_status gm_checkpoint_note_write(const char *folder, const struct gm_hash *job,
                                        uint32_t step, float loss, float reward,
                                        struct gm_error *err)
{
    char text[256], number[32] = "null", more[64] = "", path[GM_PATH_MAX], hex[GM_HASH_HEX_SIZE];
    if (isfinite(loss))
        (void)snprintf(number, sizeof number, "%.9g", (double)loss);
    if (isfinite(reward))
        (void)snprintf(more, sizeof more, ",\"reward_validation\":%.9g", (double)reward);
    const int length = snprintf(text, sizeof text,
                                "{\"gradmill_job\":\"%s\",\"step\":%u,\"loss_validation\":%s%s}\n",
                                gm_hash_hex(hex, job), step, number, more);
    return gm_file_write(path_make(path, folder, note_file), 0644,
                         (struct gm_bytes){(const uint8_t *)text, (size_t)length}, err);
}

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
    gm_path_discard(path_make(temporary, saver->scratch, "link"));
    return gm_path_link(saver->weights, temporary, NULL) == GM_OK &&
           gm_path_rename(temporary, path, NULL) == GM_OK && gm_path_name_sync(path, NULL) == GM_OK;
}

/* Writes the model into a folder. Weights that are post-processed after writing are not linked at
   once, but replaced by a link to the step's earlier copy at the end. */
static enum gm_status model_write(struct gm_saver *saver, const char *folder, bool last,
                                  struct gm_error *err)
{
    char path[GM_PATH_MAX];
    const bool merge = last && saver->merge;
    const struct gm_local *local = saver->local;
    const struct gm_composed *composed = local->composed;
    const bool changed =
        saver->half || is_adapter(saver) || gm_wrapper_is_multimodal(composed->model);
    (void)path_make(path, folder, weights_name(saver));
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
                                       .rewards_folder = saver->out,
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

/* Removes a folder, and puts `replacement` in its place unless that is NULL. The folder is first
   moved aside, so that a crash leaves no partial folder under its name. */
static enum gm_status folder_try_remove(const struct gm_saver *saver, const char *name,
                                        const char *replacement, struct gm_error *err)
{
    char path[GM_PATH_MAX], old[GM_PATH_MAX];
    gm_tree_remove(path_make(old, saver->scratch, "old"));
    (void)path_make(path, saver->out, name);
    GM_TRY(gm_error_reword(err, gm_result_file_move(path, old, err), path, "cannot remove"));
    if (replacement != NULL)
        GM_TRY(gm_error_reword(err, gm_path_rename(replacement, path, err), path, "cannot create"));
    GM_TRY(gm_path_name_sync(path, err));
    gm_tree_remove(old);
    return GM_OK;
}

/* Removes or replaces a folder, and explains the failure if it is in use. On Windows, a terminal or
   a program that has loaded the model can prevent that. */
static enum gm_status folder_remove(const struct gm_saver *saver, const char *name,
                                    const char *replacement, struct gm_error *err)
{
    const enum gm_status status = folder_try_remove(saver, name, replacement, err);
    if (status != GM_BUSY)
        return status;
    return gm_error_set(err, GM_IO,
                        "%s/%s: cannot be replaced while another program, such as a terminal, is "
                        "using it; close that program, and %s",
                        saver->out, name,
                        replacement != NULL ? "continue with --resume" : "try again");
}

static enum gm_status folder_write(struct gm_saver *saver, const char *name, struct gm_error *err)
{
    char fresh[GM_PATH_MAX], folder[GM_PATH_MAX];
    GM_TRY(foreign_folder_refuse(saver, name, err));
    gm_tree_remove(path_make(fresh, saver->scratch, "new"));
    GM_TRY(gm_dir_make(fresh, 0755, err));
    GM_TRY(model_write(saver, fresh, false, err));
    GM_TRY(gm_checkpoint_note_write(
        fresh, &saver->local->composed->recipe_name, saver->local->step,
        validation_loss(saver->local),
        gm_reward_history_mean_at(saver->rewards, saver->local->step, true), err));
    GM_TRY(folder_remove(saver, name, fresh, err));
    gm_mem_free(saver->weights);
    saver->weights = gm_path_join(path_make(folder, saver->out, name), weights_name(saver));
    saver->step = saver->local->step;
    return GM_OK;
}

/* Counts this job's checkpoints up to the current step, and finds the oldest. It ignores those up
   to `held_step`, which could not be removed. */
static uint32_t checkpoints_count(const struct gm_saver *saver, uint32_t *oldest)
{
    uint32_t count = 0;
    struct gm_names names;
    (void)gm_dir_list(saver->out, &names, NULL);
    *oldest = UINT32_MAX;
    for (size_t i = 0; i < names.count; i++) {
        const uint32_t step = checkpoint_name_parse(names.names[i]);
        if (step <= saver->held_step || step > saver->local->step ||
            owner_of(saver, names.names[i]) != THIS_JOB)
            continue;
        count++;
        *oldest = step < *oldest ? step : *oldest;
    }
    gm_names_fini(&names);
    return count;
}

enum gm_status gm_saver_checkpoint_write(struct gm_saver *saver, struct gm_error *err)
{
    char name[NAME_CHARS];
    if (saver->keep == 0)
        return GM_OK;
    GM_TRY(folder_write(saver, checkpoint_name(name, saver->local->step), err));
    for (uint32_t oldest; checkpoints_count(saver, &oldest) > saver->keep;) {
        const enum gm_status status =
            folder_try_remove(saver, checkpoint_name(name, oldest), NULL, err);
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

enum gm_status gm_saver_result_write(struct gm_saver *saver, struct gm_hash *params,
                                     struct gm_error *err)
{
    GM_TRY(model_write(saver, saver->out, true, err));
    *params = saver->params;
    return GM_OK;
}

/* ---- what earlier runs have left ---- */

/* Returns the highest N, up to `most`, for which a checkpoint-N exists, or 0. */
static uint32_t newest_checkpoint_find(const struct gm_saver *saver, uint32_t most)
{
    uint32_t newest = 0;
    struct gm_names names;
    (void)gm_dir_list(saver->out, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        const uint32_t step = checkpoint_name_parse(names.names[i]);
        newest = step > newest && step <= most ? step : newest;
    }
    gm_names_fini(&names);
    return newest;
}

uint32_t gm_saver_newest_step(const struct gm_saver *saver)
{
    return newest_checkpoint_find(saver, UINT32_MAX);
}

/* Returns whether gm_saver_clear would remove the file `name` in `folder`, or, if `name` is NULL,
   the model in that folder. `folder` may be NULL. */
static bool would_be_removed(const struct gm_saver *saver, const char *folder, const char *name)
{
    char parent[GM_PATH_MAX];
    return folder != NULL && ((gm_path_is_same(saver->out, folder) &&
                               (name == NULL || gm_result_file_is_replaced(folder, name))) ||
                              (gm_pretrained_has(folder, note_file) &&
                               gm_path_is_same(saver->out, path_make(parent, folder, ".."))));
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

static enum gm_status own_folder_remove(const struct gm_saver *saver, const char *name,
                                        struct gm_error *err)
{
    return owner_of(saver, name) >= OTHER_JOB ? folder_remove(saver, name, NULL, err) : GM_OK;
}

enum gm_status gm_saver_clear(const struct gm_saver *saver, struct gm_warnings *kept,
                              struct gm_error *err)
{
    char name[NAME_CHARS];
    const char *input = overwritten_input_find(saver);
    if (input != NULL)
        return gm_error_set(err, GM_USAGE,
                            "%s: the job starts from %s, which --overwrite would remove; choose "
                            "another --out",
                            saver->out, input);
    for (uint32_t step = gm_saver_newest_step(saver); step != 0;
         step = newest_checkpoint_find(saver, step - 1))
        GM_TRY(own_folder_remove(saver, checkpoint_name(name, step), err));
    GM_TRY(own_folder_remove(saver, "best", err));
    return gm_result_files_remove(saver->out, saver->local->composed->job->base, kept, err);
}

/* ---- setup and cleanup ---- */

/* Checks that no foreign folder has the name of a checkpoint, so that the job fails before it
   trains rather than midway. */
static enum gm_status foreign_folders_refuse(const struct gm_saver *saver, struct gm_error *err)
{
    const struct gm_recipe view = gm_composed_evaluation_recipe(saver->local->composed),
                           *recipe = &view;
    enum gm_status status =
        recipe->evaluate_every != 0 ? foreign_folder_refuse(saver, "best", err) : GM_OK;
    if (recipe->save_every == 0)
        return status;
    struct gm_names names;
    (void)gm_dir_list(saver->out, &names, NULL);
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        if (checkpoint_name_parse(names.names[i]) != 0)
            status = foreign_folder_refuse(saver, names.names[i], err);
    }
    gm_names_fini(&names);
    return status;
}

enum gm_status gm_saver_begin(struct gm_saver *saver, struct gm_error *err)
{
    if (saver->keep != 0)
        GM_TRY(foreign_folders_refuse(saver, err));
    gm_buf_init(&saver->files, SIZE_MAX);
    return gm_result_files_pack_local(saver->local->composed, &saver->files, err);
}

void gm_saver_fini(struct gm_saver *saver)
{
    gm_buf_fini(&saver->files);
    gm_mem_free(saver->weights);
    json_decref(saver->origin);
    json_decref(saver->states);
}
