#include "training/trainer/result/result_finish.h"

#include <math.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/model/adapter_ends.h"
#include "training/model/fingerprint.h"
#include "training/trainer/result/frozen_check.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/provenance_inputs.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_job.h"
#include "training/trainer/result/result_modelfile.h"
#include "training/trainer/result/result_sentencepiece.h"
#include "training/trainer/result/result_weights.h"

/* ---- rounding ---- */

static void rounding_loss_report(const struct gm_rounding *rounding, struct gm_result_notes *notes)
{
    notes->update_kept =
        rounding->whole > 0 ? fmin(fmax(rounding->kept / rounding->whole, 0), 1) : 1;
    if (notes->update_kept < 0.95)
        gm_warn(&notes->warnings,
                "rounding to bfloat16 has left %.0f %% of what training changed in the weights; "
                "without --half, all of it is kept",
                floor(100 * notes->update_kept));
}

/* Measures how much of the training survives rounding to bfloat16. A new adapter's LoRA factors are
   not measured: they start at zero or at random, and lose only their last digits. */
static enum gm_status rounding_measure(const char *folder, const char *base,
                                       const struct gm_job *job, struct gm_result_notes *notes,
                                       struct gm_error *err)
{
    struct gm_pretrained result = {0};
    struct gm_weights *given = NULL;
    struct gm_rounding rounding = {0};
    const bool opened = gm_pretrained_open(folder, base, &result, NULL) == GM_OK;
    const struct gm_weights *trained = result.adapted != NULL ? result.adapter : result.weights;
    char *path = opened && job != NULL ? gm_job_start_path(job) : NULL;
    enum gm_status status = GM_OK;
    if (path != NULL ? gm_weights_open(trained->model, path, &given, NULL) == GM_OK
                     : result.adapted != NULL) {
        status =
            gm_rounding_measure(&rounding, given != NULL ? given : result.weights, trained, err);
        rounding_loss_report(&rounding, notes);
    } else if (job == NULL && !gm_pretrained_has(folder, gm_adapter_config_file)) {
        gm_warn(
            &notes->warnings,
            "rounding to bfloat16 can undo most of a short fine-tuning, and the weights that it "
            "started from are not here to measure that; without --half, all of it is kept");
    }
    gm_mem_free(path);
    gm_weights_close(given);
    gm_pretrained_close(&result);
    return status;
}

/* ---- the vision tower ---- */

/* Opens the weights of `base` for their vision tower, or, if that is NULL, of the base named in the
   folder's missing_tower.json. They must fit the result's `model`. */
static enum gm_status vision_tower_open(const char *folder, const struct gm_model *model,
                                        const char *base, struct gm_pretrained *out,
                                        struct gm_error *err)
{
    struct gm_json *note = gm_json_find(folder, gm_result_tower_file);
    if (note != NULL && base == NULL)
        base = json_string_value(json_object_get(note->root, "base"));
    const enum gm_status status =
        gm_pretrained_vision_tower_open(model, base == NULL ? "" : base, out, err);
    gm_json_free(note);
    return status;
}

/* Adds the vision tower if the base is available. With `half`, it rounds the weights to bfloat16,
   as most models are published, and updates a whole model's config to say so. */
static enum gm_status folder_rewrite(const char *folder, bool half, struct gm_error *err)
{
    struct gm_pretrained result = {0}, base = {0};
    const bool joins = gm_result_files_lack_vision_tower(folder) &&
                       gm_pretrained_open(folder, NULL, &result, NULL) == GM_OK &&
                       vision_tower_open(folder, result.model, NULL, &base, NULL) == GM_OK;
    char *path = gm_result_weights_path(folder);
    enum gm_status status = path == NULL ? gm_error_no_memory_for(err, "a model's files") : GM_OK;
    if (status == GM_OK && (half || joins))
        status = gm_result_weights_rewrite(path, base.weights, half, err);
    gm_mem_free(path);
    gm_pretrained_close(&base);
    gm_pretrained_close(&result);
    if (status == GM_OK && joins)
        status = gm_result_file_remove(folder, gm_result_tower_file, err);
    return status == GM_OK && half && !gm_pretrained_has(folder, gm_adapter_weights_file)
               ? gm_result_config_set_bf16(folder, err)
               : status;
}

/* ---- merging an adapter into its base ---- */

/* Makes a config say that the embedding and the head are not tied. That includes LFM2's
   "tie_embedding", which overrules the usual field. Returns false if memory runs out. */
static bool config_untie(json_t *config)
{
    json_t *inner = json_object_get(config, "text_config");
    return json_object_set(config, "tie_word_embeddings", json_false()) == 0 &&
           (json_object_get(config, "tie_embedding") == NULL ||
            json_object_set(config, "tie_embedding", json_false()) == 0) &&
           (!json_is_object(inner) ||
            json_object_set(inner, "tie_word_embeddings", json_false()) == 0);
}

/* Makes the model that merging gives. Its embedding and head are untied if the adapter made them
   differ. */
static enum gm_status merged_model_make(const struct gm_pretrained *model, struct gm_model **out,
                                        struct gm_error *err)
{
    json_t *config = json_loads(model->model->config_text, 0, NULL);
    const bool done =
        model->adapted == NULL || !gm_adapter_unties(model->adapted) || config_untie(config);
    const struct gm_json doc = {
        .name = model->folder, .text = done ? json_dumps(config, 0) : NULL, .root = config};
    const enum gm_status status = doc.text == NULL ? gm_error_no_memory_for(err, "a model's files")
                                                   : gm_model_new(&doc, true, out, err);
    gm_mem_free(doc.text);
    json_decref(config);
    return status;
}

/* Writes the merged model into `order->out`. `tower` supplies the vision tower: it is `model`, or
   the base of a whole model that lacks its own. */
static enum gm_status merged_model_write(const struct gm_pretrained *model,
                                         const struct gm_pretrained *tower,
                                         const struct gm_merge_order *order,
                                         struct gm_result_notes *notes, struct gm_error *err)
{
    struct gm_model *whole = NULL;
    struct gm_rounding rounding = {0};
    char *path = gm_path_join(order->out, "model.safetensors");
    enum gm_status status = path == NULL ? gm_error_no_memory_for(err, "a model's files")
                                         : merged_model_make(model, &whole, err);
    if (status == GM_OK)
        status = gm_result_files_merge(whole, model->folder, order->adapter, order->out, err);
    if (status == GM_OK)
        status = gm_sentencepiece_copy(order->out, order->adapter, tower->folder, NULL, err);
    if (status == GM_OK && order->half)
        status = gm_result_config_set_bf16(order->out, err);
    if (status == GM_OK && order->folder != NULL)
        status = gm_result_folder_check(order->folder, err);
    if (status == GM_OK)
        status = gm_result_weights_merge(model, whole, path, tower->weights,
                                         order->half ? &rounding : NULL, order->cancelled, err);
    if (status == GM_OK && order->half && tower != model &&
        gm_model_element_count(tower->model) == gm_model_element_count(model->model)) {
        /* Both models have the same parameters, so the base's weights are in the same order. */
        const struct gm_weights start = {model->model, tower->weights->file,
                                         tower->weights->params};
        status = gm_rounding_measure(&rounding, &start, model->weights, err);
    }
    if (order->half)
        rounding_loss_report(&rounding, notes);
    gm_model_free(whole);
    gm_mem_free(path);
    return status;
}

static bool has_merged_model(const char *out)
{
    struct gm_provenance record;
    if (gm_provenance_read(out, &record, NULL) != GM_OK)
        return gm_model_card_says(out, GM_CARD_MERGED);
    const bool merged = record.export.later_merge || record.figures == NULL;
    gm_provenance_fini(&record);
    return merged || gm_model_card_says(out, GM_CARD_MERGED);
}

/* A trained result is never replaced, since a merge cannot make it again. */
static enum gm_status output_folder_prepare(const struct gm_merge_order *order, const char *base,
                                            struct gm_error *err)
{
    const char *out = order->folder->out;
    if ((base != NULL && gm_path_is_same(out, base)) || gm_path_is_same(out, order->adapter))
        return gm_error_set(err, GM_EXISTS,
                            "%s: exists already; choose another --out, since the merge reads this "
                            "folder",
                            out);
    if (gm_result_is_in(out) && !has_merged_model(out))
        return gm_error_set(err, GM_EXISTS,
                            "%s: exists already, with a trained model; choose another --out", out);
    order->folder->replaces = order->overwrite;
    return gm_result_folder_begin(order->folder, true, err);
}

static enum gm_status model_merge(const struct gm_pretrained *model,
                                  const struct gm_merge_order *order, struct gm_result_notes *notes,
                                  struct gm_error *err)
{
    struct gm_pretrained tower;
    if (model->adapted != NULL) {
        GM_TRY(output_folder_prepare(order, model->folder, err));
        return merged_model_write(model, model, order, notes, err);
    }
    if (!gm_result_files_lack_vision_tower(order->adapter))
        return gm_error_set(err, GM_USAGE, "%s holds no adapter, but a whole model",
                            order->adapter);
    GM_TRY(vision_tower_open(order->adapter, model->model, order->base, &tower, err));
    enum gm_status status = output_folder_prepare(order, tower.folder, err);
    if (status == GM_OK)
        status = merged_model_write(model, &tower, order, notes, err);
    gm_pretrained_close(&tower);
    return status == GM_OK ? gm_result_file_remove(order->out, gm_result_tower_file, err) : status;
}

/* Reads the adapter's provenance record, and checks its files and its base against it. `base` is
   the base's folder, or NULL if only a vision tower is added. */
static enum gm_status record_check(const char *adapter, const char *base,
                                   struct gm_provenance *record, struct gm_error *err)
{
    GM_TRY(gm_provenance_read(adapter, record, err));
    GM_TRY(gm_subject_files_verify(adapter, record->files, NULL, err));
    if (base == NULL || record->job == NULL)
        return GM_OK;
    json_t *found = json_array();
    enum gm_status status = gm_input_folder_add(found, gm_input_roles->name, base, NULL, err);
    if (status == GM_OK)
        status = gm_inputs_compare(record->inputs, found, gm_input_roles, err);
    json_decref(found);
    return status;
}

static enum gm_status record_inherit(const struct gm_pretrained *model,
                                     const struct gm_merge_order *order,
                                     struct gm_provenance *record, struct gm_warnings *warnings,
                                     struct gm_error *err)
{
    struct gm_error why;
    const char *base = model->adapted != NULL ? model->folder : NULL;
    if (record_check(order->adapter, base, record, &why) == GM_OK)
        return gm_provenance_mark_merged(record, order->half, err);
    if (gm_pretrained_has(order->adapter, gm_provenance_file))
        gm_warn(warnings, "the merged model claims nothing about its training: %s", why.text);
    gm_provenance_fini(record);
    return gm_provenance_make(&(struct gm_run_facts){.release = order->release}, record, err);
}

static enum gm_status merge_stage(const struct gm_merge_order *order, struct gm_result_notes *notes,
                                  struct gm_error *err)
{
    struct gm_pretrained model;
    *notes = (struct gm_result_notes){.update_kept = NAN};
    if (gm_pretrained_has(order->adapter, ".") &&
        !gm_pretrained_has(order->adapter, "config.json") &&
        !gm_pretrained_has(order->adapter, gm_adapter_config_file))
        return gm_error_set(
            err, GM_NOT_FOUND,
            "%s has no %s; name the adapter's own folder, such as a checkpoint-N in it",
            order->adapter, gm_adapter_config_file);
    const char *base = gm_result_files_lack_vision_tower(order->adapter) ? NULL : order->base;
    GM_TRY(gm_result_open(order->adapter, base, &model, err));
    notes->warnings = model.warnings;
    struct gm_provenance record = {.root = NULL};
    enum gm_status status = model_merge(&model, order, notes, err);
    if (status == GM_OK)
        status = record_inherit(&model, order, &record, &notes->warnings, err);
    gm_pretrained_close(&model);
    if (status == GM_OK)
        status = gm_result_modelfile_update(
            order->out, &record, order->gguf ? GM_MODELFILE_GGUF : GM_MODELFILE_FOLDER, err);
    if (status == GM_OK)
        status = gm_provenance_write(&record, order->out, err);
    char pinned[GM_RESULT_BASE_CHARS];
    base = order->base != NULL ? order->base : gm_result_base_find(order->adapter, pinned);
    if (status == GM_OK)
        status = gm_model_card_write_merged(order->out, gm_path_last_part(order->folder->out),
                                            order->adapter, base, &record, err);
    gm_provenance_fini(&record);
    return status;
}

enum gm_status gm_result_merge(const struct gm_merge_order *order, struct gm_result_notes *notes,
                               struct gm_error *err)
{
    struct gm_merge_order staged = *order;
    staged.out = order->folder->fresh;
    GM_TRY(merge_stage(&staged, notes, err));
    return gm_result_folder_publish(order->folder, &notes->warnings, err);
}

static enum gm_status adapter_merge(const char *folder, const char *base, bool half,
                                    struct gm_result_notes *notes, struct gm_error *err)
{
    struct gm_pretrained model;
    const struct gm_merge_order order = {.adapter = folder, .out = folder, .half = half};
    GM_TRY(gm_pretrained_open(folder, base, &model, err));
    const enum gm_status status =
        model.adapted == NULL
            ? gm_error_set(err, GM_USAGE, "--merge: %s holds no adapter, but a whole model", folder)
            : merged_model_write(&model, &model, &order, notes, err);
    gm_pretrained_close(&model);
    return status;
}

/* ---- finishing a result's folder ---- */

static enum gm_status adapter_folder_finalize(const char *folder, struct gm_error *err)
{
    struct gm_json *doc = gm_json_find(folder, gm_adapter_config_file);
    char *weights = gm_path_join(folder, gm_adapter_weights_file);
    enum gm_status status =
        doc == NULL || weights == NULL ? gm_error_no_memory_for(err, "a model's files") : GM_OK;
    if (doc != NULL && weights != NULL &&
        json_is_true(json_object_get(doc->root, "ensure_weight_tying")))
        status = gm_adapter_head_write(weights, err);
    gm_json_free(doc);
    gm_mem_free(weights);
    return status == GM_OK ? gm_result_file_remove(folder, gm_fingerprint_file, err) : status;
}

/* Changes one field of a JSON file, if it exists, and rewrites it with the Jansson `flags`. */
static enum gm_status field_replace(const char *folder, const char *file, const char *field,
                                    const char *value, size_t flags, struct gm_error *err)
{
    struct gm_json *doc = gm_json_find(folder, file);
    if (doc == NULL)
        return GM_OK;
    char *path = gm_path_join(folder, file);
    char *text = json_object_set_new(doc->root, field, json_string(value)) == 0
                     ? json_dumps(doc->root, flags)
                     : NULL;
    const size_t size = text != NULL ? strlen(text) + 1 : 0;
    if (text != NULL)
        text[size - 1] = '\n';
    const enum gm_status status =
        text != NULL && path != NULL
            ? gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)text, size}, err)
            : gm_error_no_memory_for(err, "a model's files");
    gm_mem_free(text);
    gm_mem_free(path);
    gm_json_free(doc);
    return status;
}

/* Points the result's files to the base's folder on this machine. Files from a broker name a local
   base as the job file does, by a path that is wrong from any other folder. If the base lacks its
   own vision tower, the tower note came from it and names another model, so it stays. */
static enum gm_status base_rename(const char *folder, const char *base, struct gm_error *err)
{
    if (base == NULL || !gm_pretrained_has(base, "config.json"))
        return GM_OK;
    GM_TRY(field_replace(folder, gm_adapter_config_file, "base_model_name_or_path", base,
                         JSON_INDENT(2), err));
    return gm_pretrained_has(base, gm_result_tower_file)
               ? GM_OK
               : field_replace(folder, gm_result_tower_file, "base", base, 0, err);
}

/* Returns the base that the adapter was trained on as NAME@COMMIT, or NULL to use the name in the
   adapter's config. A `pull` during the run may have moved that name to another commit. */
static const char *trained_base_find(const char *folder, const json_t *origin,
                                     char out[static GM_RESULT_BASE_CHARS])
{
    char *found = NULL;
    const json_t *model = json_object_get(json_object_get(origin, "job"), "model");
    const bool here = gm_pretrained_has(folder, gm_adapter_config_file) &&
                      gm_result_base_pin(out, json_string_value(json_object_get(model, "base")),
                                         json_string_value(json_object_get(origin, "commit"))) &&
                      gm_hub_find(out, &found, NULL) == GM_OK;
    gm_mem_free(found);
    return here ? out : NULL;
}

/* The fingerprint from the job's start goes first, since the base may have changed by now. Without
   it, the recipe decides whether the base on this machine is the right one. */
static enum gm_status fingerprint_write(const char *folder, const struct gm_run_facts *run,
                                        struct gm_pretrained *model, struct gm_error *err)
{
    char path[GM_PATH_MAX], now[GM_FINGERPRINT_CHARS];
    const char *text = json_string_value(json_object_get(run->origin, "base_fingerprint"));
    if (text == NULL && model->weights == NULL)
        return GM_OK;
    if (text == NULL) {
        const bool is_other = run->recipe != NULL && !gm_frozen_tensors_match(run->recipe, model);
        const uint32_t allowed = run->job != NULL ? run->job->allowed
                                 : is_other       ? 0
                                                  : GM_CHECKS_ALL;
        GM_TRY(gm_fingerprint_format(model->weights, allowed, now, err));
        text = now;
        if (is_other)
            gm_fingerprint_disown(now);
    }
    return gm_file_write(gm_path_make(path, folder, gm_fingerprint_file), 0644,
                         (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err);
}

/* Adds the files that are not part of the job, but come from the base if it is on this machine. */
static enum gm_status base_files_add(const char *folder, const char *base,
                                     const struct gm_run_facts *run, struct gm_warnings *warnings,
                                     struct gm_error *err)
{
    const struct gm_job *job = run->job;
    struct gm_pretrained model = {0};
    enum gm_status status = GM_OK;
    if (gm_pretrained_has(folder, gm_adapter_config_file)) {
        GM_TRY(adapter_folder_finalize(folder, err));
        (void)!gm_pretrained_open(folder, base, &model, NULL);
        status = fingerprint_write(folder, run, &model, err);
    }
    if (status == GM_OK && (job == NULL || job->base != NULL))
        status = gm_sentencepiece_copy(folder, job != NULL ? job->from : NULL,
                                       job != NULL ? job->base : model.folder, warnings, err);
    gm_pretrained_close(&model);
    return status;
}

static enum gm_status metadata_files_write(const char *folder, const struct gm_run_facts *run,
                                           struct gm_provenance *record, struct gm_error *err)
{
    GM_TRY(gm_provenance_make(run, record, err));
    GM_TRY(gm_model_card_write(folder, run, record, err));
    if (run->merge)
        GM_TRY(gm_result_files_adapter_remove(folder, err));
    GM_TRY(gm_result_modelfile_update(folder, record, GM_MODELFILE_FOLDER, err));
    return gm_provenance_write(record, folder, err);
}

enum gm_status gm_result_finish(const char *folder, const struct gm_run_facts *run,
                                struct gm_result_notes *notes, struct gm_error *err)
{
    char decline[GM_RUN_DECLINE_CHARS], pinned[GM_RESULT_BASE_CHARS];
    struct gm_result_notes unheard;
    const bool heard = notes != NULL;
    notes = heard ? notes : &unheard;
    *notes = (struct gm_result_notes){.update_kept = NAN};
    if (gm_run_got_worse(run, decline))
        gm_warn(&notes->warnings, "%s", decline);
    GM_TRY(
        base_rename(folder, json_string_value(json_object_get(run->origin, "base_folder")), err));
    const char *base = trained_base_find(folder, run->origin, pinned);
    GM_TRY(base_files_add(folder, base, run, &notes->warnings, err));
    if (heard && run->half && !run->merge)
        GM_TRY(rounding_measure(folder, base, run->job, notes, err));
    GM_TRY(run->merge ? adapter_merge(folder, base, run->half, notes, err)
                      : folder_rewrite(folder, run->half, err));
    struct gm_provenance record;
    const enum gm_status status = metadata_files_write(folder, run, &record, err);
    gm_provenance_fini(&record);
    return status;
}

/* ---- a result without its weights ---- */

static enum gm_status skeleton_merge(const struct gm_composed *composed, const char *adapter,
                                     const char *folder, struct gm_error *err)
{
    const struct gm_pretrained model = {
        .folder = composed->job->base, .model = composed->model->base, .adapted = composed->model};
    struct gm_model *whole = NULL;
    GM_TRY(merged_model_make(&model, &whole, err));
    const enum gm_status status = gm_result_files_merge(whole, model.folder, adapter, folder, err);
    gm_model_free(whole);
    return status == GM_OK ? gm_result_files_adapter_remove(folder, err) : status;
}

json_t *gm_result_samples_describe(const struct gm_composed *composed)
{
    return composed->job->data.kind == GM_DATA_TEXT
               ? json_pack("{s:b, s:I}", "plain", composed->text.prompting.plain, "tokens",
                           (json_int_t)composed->job->train.seq)
               : NULL;
}

static enum gm_status samples_check(const struct gm_composed *composed, const json_t *claimed,
                                    struct gm_error *err)
{
    json_t *own = gm_result_samples_describe(composed);
    const bool same = claimed == NULL || json_equal(claimed, own);
    json_decref(own);
    return same ? GM_OK
                : gm_error_set(err, GM_UNTRUSTED, "the recorded \"samples\" are not the job's");
}

enum gm_status gm_result_skeleton_write(const struct gm_composed *composed,
                                        const struct gm_provenance *record, const char *first,
                                        const char *merged, struct gm_error *err)
{
    const struct gm_export export = record->export;
    const struct gm_job *job = composed->job;
    const bool adapter = composed->model->base != NULL;
    const bool merges = adapter && (export.merge || export.later_merge);
    const char *out = export.later_merge ? merged : first;
    struct gm_buf files;
    GM_TRY(samples_check(composed, record->samples, err));
    gm_buf_init(&files, SIZE_MAX);
    enum gm_status status = gm_result_files_pack_local(composed, &files, err);
    if (status == GM_OK)
        status = gm_result_files_write(gm_buf_view(&files), merges ? first : out, err);
    gm_buf_fini(&files);
    GM_TRY(status);
    if (merges)
        GM_TRY(skeleton_merge(composed, first, out, err));
    if (job->base != NULL)
        GM_TRY(gm_sentencepiece_copy(out, job->from, job->base, NULL, err));
    if ((merges || !adapter) && (export.later_merge ? export.later_half : export.half))
        GM_TRY(gm_result_config_set_bf16(out, err));
    char *path =
        gm_path_join(out, adapter && !merges ? gm_adapter_weights_file : "model.safetensors");
    status = path != NULL ? gm_file_write(path, 0644, (struct gm_bytes){NULL, 0}, err)
                          : gm_error_no_memory_for(err, "a model's files");
    gm_mem_free(path);
    return status == GM_OK ? gm_result_modelfile_reproduce(out, record, err) : status;
}
