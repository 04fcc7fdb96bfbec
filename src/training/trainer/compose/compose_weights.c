#include "training/trainer/compose/compose_weights.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/path.h"
#include "foundations/hub/hub.h"
#include "foundations/tensors/tensor_band.h"
#include "foundations/trust/blake3/blake3.h"
#include "kernels/num/random.h"
#include "training/model/adapter_ends.h"
#include "training/model/families/exported.h"
#include "training/model/fingerprint.h"
#include "training/trainer/compose/untrained_rows.h"
#include "training/trainer/result/model_card.h"

/* The source of a parameter's values: a file, or else its initialization rule and the job's
   seed. */
struct import {
    const struct gm_weight *weight;
    const struct gm_param *param;
    uint64_t seed;
    uint32_t index;
    struct gm_blob_writer *writer;
    uint32_t thread_count;
};

/* Fills a band of rows with the same random values that the init program would give. */
static void band_randomize(const struct import *import, const struct gm_tensor_band *band)
{
    const float scale = (float)import->param->scale;
    float *values = band->data;
    struct gm_f32x4 four = {{0}};
    for (uint64_t i = 0; i < band->count; i++) {
        const uint64_t at = band->first + i;
        const bool fresh = i == 0 || at % 4 == 0;
        if (fresh && import->param->init == GM_INIT_UNIFORM)
            four = gm_random_uniform4(import->seed, import->index, at / 4, -scale, scale);
        else if (fresh && import->param->init == GM_INIT_NORMAL)
            four = gm_random_normal4(import->seed, import->index, at / 4, 0, scale);
        values[i] = four.x[at % 4];
    }
}

static enum gm_status band_read(const struct import *import, const struct gm_tensor_band *band,
                                struct gm_error *err)
{
    struct gm_weight weight = *import->weight;
    weight.thread_count = import->thread_count;
    return gm_weight_read(&weight, import->param->desc.dtype, band->first, band->count, band->data,
                          err);
}

static enum gm_status tensor_band_store(void *ctx, const struct gm_tensor_band *band,
                                        struct gm_error *err)
{
    const struct import *import = ctx;
    if (import->weight == NULL)
        band_randomize(import, band);
    else
        GM_TRY(band_read(import, band, err));
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    return gm_blob_writer_write(import->writer, band->blob, band->layout.blob_bytes, err);
}

/* Returns whether the weights are a model pulled from the Hub, and gets its name and commit. A
   pulled model's folder is named after its commit. */
static bool hub_model_find(const struct gm_job *job, const struct gm_weights *weights,
                           struct gm_hub_model *out)
{
    const bool adapter = weights->model->base != NULL;
    if (!job->base_pulled || adapter ||
        gm_hub_model_read(job->model.base, NULL, out, NULL) != GM_OK)
        return false;
    (void)snprintf(out->revision, sizeof out->revision, "%s", gm_path_name(job->base));
    return gm_hub_is_commit(out->revision);
}

/* Writes the model's parameters into blobs and lists their roots. If `weights` is NULL, the roots
   are placeholders. */
static enum gm_status model_weights_store(struct gm_composed *out, const struct gm_model *model,
                                          const struct gm_weights *weights, struct gm_hash **roots,
                                          uint32_t *count, struct gm_error *err)
{
    *roots = gm_mem_new(model->param_count, sizeof **roots);
    if (*roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *count = model->param_count;
    const bool published = weights != NULL && hub_model_find(out->job, weights, &out->base.model);
    for (uint32_t i = 0; i < model->param_count; i++) {
        const struct gm_param *param = &model->params[i];
        (*roots)[i] = gm_blake3(param->name, strlen(param->name));
        if (weights == NULL)
            continue;
        struct import import = {
            gm_weights_start(weights, model, i), param, out->recipe.seed, i, NULL,
            out->job->source.thread_count};
        GM_TRY(gm_blob_writer_new(out->store, &import.writer, err));
        const enum gm_status status =
            gm_tensor_bands_visit(&param->desc, tensor_band_store, &import, err);
        if (status != GM_OK) {
            gm_blob_writer_discard(import.writer);
            return status;
        }
        GM_TRY(gm_blob_writer_commit(import.writer, &(*roots)[i], err));
        GM_TRY(gm_composed_blob_add(out, &(*roots)[i], err));
        if (published && import.weight != NULL &&
            gm_base_manifest_add(&out->base, import.weight, &param->desc, &(*roots)[i]) != GM_OK)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    return GM_OK;
}

/* Opens a weights file, and frees `path`. For an outline a missing file is no error, and *out stays
   NULL. */
static enum gm_status file_open(enum gm_compose_aim aim, const struct gm_model *model, char *path,
                                struct gm_weights **out, struct gm_error *err)
{
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_weights_open(model, path, out, err);
    gm_mem_free(path);
    return aim == GM_COMPOSE_OUTLINE && status == GM_NOT_FOUND ? GM_OK : status;
}

/* Appends the initial weights to the frozen ones, since they are DPO's reference model. */
static enum gm_status reference_weights_append(struct gm_recipe *recipe, struct gm_error *err)
{
    const uint32_t count = recipe->frozen_count + recipe->given_count;
    struct gm_hash *roots = gm_mem_resize(recipe->frozen, count, sizeof *roots);
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    memcpy(roots + recipe->frozen_count, recipe->given, recipe->given_count * sizeof *roots);
    recipe->frozen = roots;
    recipe->frozen_count = count;
    return GM_OK;
}

/* Returns whether the adapter trains full copies of base parameters. All initial values must then
   come from blobs, since no init program can copy the base, and a recipe supplies all parameters or
   none. */
static bool trains_base_copies(const struct gm_model *model)
{
    const struct gm_param *param;
    for (uint32_t i = 0; (param = gm_adapter_target(model->base, i)) != NULL; i++) {
        if (gm_adapter_find_copy(model, param) != UINT32_MAX)
            return true;
    }
    return false;
}

/* Warns about rounding the weights of a fine-tuned base. Fine-tuning adds only a small update,
   which rounding to a coarser grid removes. */
static void tuned_base_rounding_warn(struct gm_job *job)
{
    const bool int8 = gm_profile_is_int8(job->profile) && !job->f32_forward;
    if (job->base != NULL &&
        (job->model.quantize != NULL || int8 || gm_profile_is_tensor(job->profile)) &&
        gm_model_card_says(job->base, GM_CARD_TUNED))
        gm_warn(&job->warnings,
                "%s is a fine-tuned model, and %s rounds its weights, which can undo most of its "
                "training; leave that out, or if it is a merged adapter, continue that with "
                "\"adapter.from\"",
                job->model.base,
                job->model.quantize != NULL ? "\"quantize\""
                : int8                      ? "int8"
                                            : "bf16");
}

static enum gm_status base_inspect(struct gm_composed *out, const struct gm_weights *base,
                                   struct gm_error *err)
{
    struct gm_job *job = out->job;
    struct gm_warnings *notes = (job->allowed & GM_CHECK_OTHER_BASE) != 0 ? &job->warnings : NULL;
    const enum gm_status status =
        job->from != NULL ? gm_fingerprint_compare(base, job->model.base, job->from, notes, err)
                          : GM_OK;
    GM_TRY(status == GM_INVALID ? gm_check_refuse(GM_CHECK_OTHER_BASE, err) : status);
    GM_TRY(gm_fingerprint_format(base, job->allowed, out->base_fingerprint, err));
    return gm_untrained_rows_check(out, base, err);
}

/* `pretrained` is NULL for new weights, and for an outline whose weights are not at hand. */
static enum gm_status sinks_find(struct gm_composed *out, const struct gm_weights *pretrained,
                                 struct gm_error *err)
{
    if (out->job->profile != GM_PROFILE_INT8_2 || out->job->f32_forward || out->sinks.known ||
        pretrained == NULL || !out->model->tokens)
        return GM_OK;
    return gm_sink_mlps_find(pretrained, &out->sinks, err);
}

void gm_composed_profile_set(const struct gm_composed *composed, struct gm_program *program,
                             enum gm_profile profile)
{
    for (struct gm_input *in = program->inputs; in < program->inputs + program->input_count; in++)
        in->f32_forward =
            composed->job->f32_forward || gm_sink_mlps_hold(&composed->sinks, in->name);
    gm_program_profile_set(program, profile);
}

/* Imports the frozen and the initial weights. The caller closes both files. */
static enum gm_status weights_import(struct gm_composed *out, enum gm_compose_aim aim,
                                     struct gm_weights **frozen, struct gm_weights **given,
                                     struct gm_error *err)
{
    const struct gm_job *job = out->job;
    struct gm_recipe *recipe = &out->recipe;
    struct gm_model *base = out->model->base;
    const bool outline = aim == GM_COMPOSE_OUTLINE, f32 = !gm_job_keeps_types(job);
    const bool from_file =
        base != NULL ? job->adapter.from != NULL : job->base != NULL || job->model.weights != NULL;
    if (base != NULL)
        GM_TRY(file_open(aim, base, gm_weights_path(job->base), frozen, err));
    if (from_file)
        GM_TRY(file_open(aim, out->model, gm_job_start_path(job), given, err));
    if (*frozen != NULL && *given != NULL && !outline)
        GM_TRY(gm_adapter_frozen_check(*given, *frozen, err));
    if (*frozen != NULL)
        GM_TRY(base_inspect(out, *frozen, err));
    GM_TRY(sinks_find(out, base != NULL ? *frozen : *given, err));
    if (*frozen != NULL)
        gm_weights_keep_types(*frozen, base, f32);
    else if (base != NULL)
        gm_weights_expect_types(base, f32);
    const struct gm_exported *graph = gm_exported_of(out->model);
    const struct gm_model *fixed = graph != NULL ? &graph->frozen : base;
    if (graph != NULL)
        GM_TRY(file_open(aim, fixed, gm_job_start_path(job), frozen, err));
    if (fixed != NULL && fixed->param_count > 0)
        GM_TRY(model_weights_store(out, fixed, outline ? NULL : *frozen, &recipe->frozen,
                                   &recipe->frozen_count, err));
    if (!from_file && (base == NULL || !trains_base_copies(out->model)))
        return GM_OK;
    const struct gm_weights *start = from_file ? *given : *frozen;
    GM_TRY(model_weights_store(out, out->model, outline ? NULL : start, &recipe->given,
                               &recipe->given_count, err));
    return gm_job_has_reference_copy(job) ? reference_weights_append(recipe, err) : GM_OK;
}

enum gm_status gm_compose_weights(struct gm_composed *out, enum gm_compose_aim aim,
                                  struct gm_error *err)
{
    struct gm_weights *frozen = NULL, *given = NULL;
    tuned_base_rounding_warn(out->job);
    const enum gm_status status = weights_import(out, aim, &frozen, &given, err);
    gm_weights_close(given);
    gm_weights_close(frozen);
    return status;
}
