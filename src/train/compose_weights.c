#include "train/compose_weights.h"

#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "core/tensor_band.h"
#include "model/adapter.h"
#include "trust/blake3.h"

struct import {
    const struct gm_weights *weights;
    uint32_t index;
    struct gm_blob_writer *writer;
};

static enum gm_status band_put(void *ctx, const struct gm_tensor_band *band, struct gm_error *err)
{
    const struct import *import = ctx;
    GM_TRY(gm_weights_read_part(import->weights, import->index, band->first, band->count,
                                band->data, err));
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    return gm_blob_writer_write(import->writer, band->blob, band->layout.blob_bytes, err);
}

static enum gm_status weights_put(struct gm_composed *out, const struct gm_weights *weights,
                                  struct gm_hash *roots, struct gm_error *err)
{
    const struct gm_model *model = weights->model;
    for (uint32_t i = 0; i < model->param_count; i++) {
        struct import import = {.weights = weights, .index = i};
        GM_TRY(gm_blob_writer_new(out->store, &import.writer, err));
        const enum gm_status status =
            gm_tensor_bands_visit(&model->params[i].desc, band_put, &import, err);
        if (status != GM_OK) {
            gm_blob_writer_discard(import.writer);
            return status;
        }
        GM_TRY(gm_blob_writer_commit(import.writer, &roots[i], err));
        GM_TRY(gm_composed_blob_add(out, &roots[i], err));
    }
    return GM_OK;
}

/* Frozen weights keep their published types where the profile is exact: the libraries that other
   profiles call want f32. */
static enum gm_status file_import(struct gm_composed *out, enum gm_compose_aim aim,
                                  struct gm_model *model, const char *path, struct gm_hash *roots,
                                  struct gm_error *err)
{
    const bool frozen = model == out->model->base;
    const bool f32 = !gm_profile_is_exact(out->recipe.profile);
    for (uint32_t i = 0; aim == GM_COMPOSE_OUTLINE && i < model->param_count; i++)
        roots[i] = gm_blake3(model->params[i].name, strlen(model->params[i].name));
    if (aim == GM_COMPOSE_OUTLINE && access(path, F_OK) != 0) {
        if (frozen)
            gm_weights_expect_types(model, f32);
        return GM_OK;
    }
    struct gm_weights *weights;
    GM_TRY(gm_weights_open(model, path, &weights, err));
    if (frozen)
        gm_weights_keep_types(weights, model, f32);
    const enum gm_status status =
        aim == GM_COMPOSE_OUTLINE ? GM_OK : weights_put(out, weights, roots, err);
    gm_weights_close(weights);
    return status;
}

/* Frees `path`. */
static enum gm_status model_import(struct gm_composed *out, enum gm_compose_aim aim,
                                   struct gm_model *model, char *path, struct gm_hash **roots,
                                   uint32_t *count, struct gm_error *err)
{
    *roots = gm_mem_new(model->param_count, sizeof **roots);
    *count = *roots == NULL ? 0 : model->param_count;
    const enum gm_status status = path == NULL || *roots == NULL
                                      ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                      : file_import(out, aim, model, path, *roots, err);
    gm_mem_free(path);
    return status;
}

/* The file that training starts from, when it does not start at random. */
static char *given_path(const struct gm_job *job)
{
    if (!job->adapter.wanted)
        return job->base != NULL ? gm_weights_path(job->base)
                                 : gm_job_path(job, job->model.weights);
    char *folder = gm_job_path(job, job->adapter.from);
    char *path = folder == NULL ? NULL : gm_path_join(folder, gm_adapter_weights_file);
    gm_mem_free(folder);
    return path;
}

/* The reference model of DPO is the one that training starts from. */
static enum gm_status reference_append(struct gm_recipe *recipe, struct gm_error *err)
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

enum gm_status gm_compose_weights(struct gm_composed *out, enum gm_compose_aim aim,
                                  struct gm_error *err)
{
    const struct gm_job *job = out->job;
    struct gm_recipe *recipe = &out->recipe;
    const bool given = job->adapter.wanted ? job->adapter.from != NULL
                                           : job->base != NULL || job->model.weights != NULL;
    if (out->model->base != NULL)
        GM_TRY(model_import(out, aim, out->model->base, gm_weights_path(job->base), &recipe->frozen,
                            &recipe->frozen_count, err));
    if (!given)
        return GM_OK;
    GM_TRY(model_import(out, aim, out->model, given_path(job), &recipe->given, &recipe->given_count,
                        err));
    return gm_job_has_reference_copy(job) ? reference_append(recipe, err) : GM_OK;
}
