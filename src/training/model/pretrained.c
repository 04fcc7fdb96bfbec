#include "training/model/pretrained.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/error.h"
#include "foundations/base/os/file_name.h"
#include "foundations/base/text.h"
#include "foundations/hub/hub.h"
#include "training/model/adapter_ends.h"
#include "training/model/config_file.h"
#include "training/model/families/family.h"
#include "training/model/fingerprint.h"
#include "training/model/wrapper.h"

bool gm_pretrained_has(const char *folder, const char *name)
{
    char *path = gm_path_join(folder, name);
    const bool found = path != NULL && gm_path_exists(path);
    gm_mem_free(path);
    return found;
}

enum gm_status gm_pretrained_find(const char *path, const char *name, char **folder, bool *pulled,
                                  struct gm_error *err)
{
    *pulled = !gm_pretrained_has(path, "config.json");
    if (*pulled)
        return gm_hub_find(name, folder, err);
    *folder = gm_mem_copy_text(path);
    return *folder != NULL ? GM_OK : gm_error_no_memory(err);
}

const char *gm_pretrained_base_named(const char *adapter, const json_t *config)
{
    char real[GM_PATH_MAX];
    const char *name = json_string_value(json_object_get(config, "base_model_name_or_path"));
    if (name == NULL || !gm_path_is_network_share(name))
        return name;
    const bool shares_root = gm_path_resolve(adapter, real, NULL) == GM_OK &&
                             gm_path_is_network_share(real) &&
                             strncmp(real, name, gm_path_root_length(real)) == 0;
    return shares_root ? name : NULL;
}

/* ---- opening ---- */

/* Loads the config and opens the weights. `adapter` is the folder of an adapter for this model,
   whose config overrides and quantization apply, or NULL. */
static enum gm_status model_open(struct gm_pretrained *out, const char *weights_path,
                                 const char *adapter, struct gm_error *err)
{
    char *config = gm_path_join(out->folder, "config.json");
    if (config == NULL || weights_path == NULL) {
        gm_mem_free(config);
        return gm_error_no_memory(err);
    }
    struct gm_json *noted = adapter != NULL ? gm_json_find(adapter, gm_model_overrides_file) : NULL;
    const struct gm_model_config_options options = {.overrides = noted != NULL ? noted->root : NULL,
                                                    .dropout_off = true,
                                                    .warnings = &out->warnings};
    enum gm_status status = gm_model_config_load(config, &options, &out->model, err);
    gm_json_free(noted);
    gm_mem_free(config);
    if (status == GM_OK && adapter != NULL)
        status = gm_adapter_quant_read(adapter, out->model, err);
    return status == GM_OK ? gm_weights_open(out->model, weights_path, &out->weights, err) : status;
}

/* Finds the base model's folder from the name and the revision in the adapter's config. */
static enum gm_status base_find(struct gm_pretrained *out, const char *folder, struct gm_error *err)
{
    struct gm_json *doc;
    bool pulled;
    char *path = gm_path_join(folder, gm_adapter_config_file);
    if (path == NULL)
        return gm_error_no_memory(err);
    enum gm_status status = gm_json_load(path, &doc, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    const char *name = json_string_value(json_object_get(doc->root, "base_model_name_or_path"));
    const char *revision = json_string_value(json_object_get(doc->root, "revision"));
    /* The buffer is so large that a truncated name is too long to be valid. */
    char pinned[2 * (GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE)];
    if (name != NULL)
        (void)snprintf(pinned, sizeof pinned, "%s@%s", name, revision == NULL ? "" : revision);
    if (name == NULL)
        status = GM_INVALID;
    else if (gm_pretrained_base_named(folder, doc->root) == NULL)
        status = gm_json_fail(
            doc, "base_model_name_or_path", GM_REFUSED, err,
            "\"%.200s\" is on another machine; if you trust that one, give the path with --base",
            name);
    else
        status =
            gm_pretrained_find(name, revision == NULL ? name : pinned, &out->folder, &pulled, err);
    if (status == GM_INVALID)
        status = gm_json_fail(
            doc, "base_model_name_or_path", GM_NOT_FOUND, err,
            "\"%.200s\" is neither a folder with a config.json nor a model name; if it has "
            "moved, give its new place to `generate` or `merge` with --base",
            name == NULL ? "" : name);
    else if (status == GM_NOT_FOUND)
        status = gm_error_at(err, status, "%s: its base is missing (--base names another place)",
                             folder);
    gm_json_free(doc);
    return status;
}

static enum gm_status base_option_resolve(struct gm_pretrained *out, const char *base,
                                          struct gm_error *err)
{
    bool pulled;
    const enum gm_status status = gm_pretrained_find(base, base, &out->folder, &pulled, err);
    if (status != GM_INVALID)
        return status;
    return gm_error_set(
        err, GM_NOT_FOUND,
        "--base: \"%.200s\" is neither a folder with a config.json nor a model name", base);
}

static enum gm_status adapter_open(struct gm_pretrained *out, const char *folder, const char *base,
                                   struct gm_error *err)
{
    struct gm_adapter adapter;
    GM_TRY(base != NULL ? base_option_resolve(out, base, err) : base_find(out, folder, err));
    char *path = gm_weights_path(out->folder);
    enum gm_status status = model_open(out, path, folder, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    GM_TRY(gm_adapter_read(folder, out->model, &adapter, err));
    status = gm_model_adapt(out->model, &adapter, NULL, &out->adapted, err);
    gm_adapter_fini(&adapter);
    path = gm_path_join(folder, gm_adapter_weights_file);
    if (status == GM_OK)
        status = path == NULL ? gm_error_no_memory(err)
                              : gm_weights_open(out->adapted, path, &out->adapter, err);
    gm_mem_free(path);
    if (status == GM_INVALID && base != NULL)
        return gm_error_at(err, status, "the adapter does not fit --base");
    GM_TRY(status);
    GM_TRY(gm_adapter_frozen_check(out->adapter, out->weights, err));
    status = gm_fingerprint_compare(out->weights, out->folder, folder,
                                    base != NULL ? &out->warnings : NULL, err);
    if (status == GM_INVALID && base == NULL && err != NULL)
        gm_text_append(err->text, sizeof err->text,
                       "; name the right base with --base, with which `generate` and `merge` also "
                       "take another");
    return status;
}

static enum gm_status full_model_open(struct gm_pretrained *out, const char *path, bool is_folder,
                                      struct gm_error *err)
{
    char *weights = is_folder ? gm_weights_path(path) : gm_mem_copy_text(path);
    out->folder = is_folder ? gm_mem_copy_text(path) : gm_path_folder(path);
    enum gm_status status =
        out->folder == NULL ? gm_error_no_memory(err) : model_open(out, weights, NULL, err);
    gm_mem_free(weights);
    return status;
}

/* Opens a path that does not exist. A .safetensors name beside a config.json may still work, if the
   weights are split into shards. */
static enum gm_status missing_path_open(struct gm_pretrained *out, const char *path,
                                        struct gm_error *err)
{
    struct gm_file_info info;
    char *folder = strstr(path, ".safetensors") != NULL ? gm_path_folder(path) : NULL;
    const bool has_config = folder != NULL && gm_pretrained_has(folder, "config.json");
    gm_mem_free(folder);
    if (!has_config)
        GM_TRY(gm_error_reword(err, gm_path_info(path, &info, err), path, "cannot open"));
    return full_model_open(out, path, false, err);
}

/* `name` is not a file or folder, so it may be ORG/NAME[@REV]. */
static enum gm_status hub_cached_model_open(struct gm_pretrained *out, const char *name,
                                            struct gm_error *err)
{
    char *folder;
    enum gm_status status = gm_hub_find(name, &folder, err);
    if (status == GM_INVALID || (status != GM_OK && strstr(name, ".safetensors") != NULL))
        return missing_path_open(out, name, err);
    if (status != GM_OK)
        return gm_error_at(err, GM_NOT_FOUND, "%s: cannot open it as a file or folder", name);
    status = full_model_open(out, folder, true, err);
    gm_mem_free(folder);
    return status;
}

enum gm_status gm_pretrained_open(const char *path, const char *base, struct gm_pretrained *out,
                                  struct gm_error *err)
{
    struct gm_file_info info;
    const bool exists = gm_path_info(path, &info, NULL) == GM_OK;
    const bool is_folder = exists && info.kind == GM_KIND_FOLDER;
    *out = (struct gm_pretrained){0};
    const bool is_adapter = is_folder && gm_pretrained_has(path, gm_adapter_config_file);
    if (base != NULL && !is_adapter)
        return gm_error_set(err, GM_USAGE, "--base: %s is not a folder with an %s", path,
                            gm_adapter_config_file);
    if (is_folder && !is_adapter && !gm_pretrained_has(path, "config.json") &&
        gm_pretrained_has(path, "state"))
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: the run has not ended; name one of its folders checkpoint-N or "
                            "best, or finish it with train --resume",
                            path);
    enum gm_status status = !exists      ? hub_cached_model_open(out, path, err)
                            : is_adapter ? adapter_open(out, path, base, err)
                                         : full_model_open(out, path, is_folder, err);
    if (status != GM_OK)
        gm_pretrained_close(out);
    return status;
}

static enum gm_status vision_tower_check(const struct gm_model *model,
                                         const struct gm_weights *base, struct gm_error *err)
{
    bool found = false;
    for (uint32_t i = 0; i < base->file->count; i++)
        found = found || gm_wrapper_in_tower(model, base->file->entries[i].name);
    if (!found)
        return gm_error_set(err, GM_INVALID, "%s: has no vision tower for this model",
                            base->file->path);
    for (uint32_t i = 0; i < base->model->param_count; i++) {
        const struct gm_param *param = &base->model->params[i];
        const uint32_t at = gm_model_param_find(model, param->name);
        if (at == UINT32_MAX || !gm_tensor_desc_equal(&param->desc, &model->params[at].desc))
            return gm_error_set(err, GM_INVALID,
                                "%s: is not the base of this model: tensor \"%s\" does not fit",
                                base->file->path, param->name);
    }
    return GM_OK;
}

enum gm_status gm_pretrained_vision_tower_open(const struct gm_model *model, const char *base,
                                               struct gm_pretrained *out, struct gm_error *err)
{
    char *folder = NULL;
    bool pulled;
    *out = (struct gm_pretrained){0};
    if (gm_pretrained_find(base, base, &folder, &pulled, NULL) != GM_OK)
        return gm_error_set(
            err, GM_NOT_FOUND,
            "the base \"%.200s\" has the vision tower, but is neither a folder with a config.json "
            "nor a pulled model; pull it, or name its place with --base",
            base);
    enum gm_status status = full_model_open(out, folder, true, err);
    gm_mem_free(folder);
    if (status == GM_OK)
        status = vision_tower_check(model, out->weights, err);
    if (status != GM_OK)
        gm_pretrained_close(out);
    return status;
}

void gm_pretrained_close(struct gm_pretrained *pretrained)
{
    gm_weights_close(pretrained->adapter);
    gm_weights_close(pretrained->weights);
    gm_model_free(pretrained->adapted != NULL ? pretrained->adapted : pretrained->model);
    gm_mem_free(pretrained->folder);
    *pretrained = (struct gm_pretrained){0};
}

/* ---- reading ---- */

/* Merges LoRA matrices by adding scale B A to a weight (out, in), or the transpose of that to a
   weight stored as (in, out). */
static enum gm_status lora_product_add(float *weight, const struct gm_tensor_desc *desc,
                                       bool in_out, const float *a, const float *b, uint64_t rank,
                                       float scale, struct gm_error *err)
{
    enum { STRIP = 16 }; /* The sums of this many columns stay in vector registers. */
    const uint64_t rows = desc->dims[0], columns = desc->dims[1];
    const uint64_t strips = (columns + STRIP - 1) / STRIP;
    double(*right)[STRIP] = gm_mem_new(strips * rank, sizeof *right);
    if (right == NULL)
        return gm_error_no_memory(err);
    for (uint64_t k = 0; k < rank; k++) {
        for (uint64_t j = 0; j < columns; j++)
            right[j / STRIP * rank + k][j % STRIP] = in_out ? b[j * rank + k] : a[k * columns + j];
    }
    for (uint64_t i = 0; i < rows; i++, weight += columns) {
        for (uint64_t first = 0; first < columns; first += STRIP) {
            double sums[STRIP] = {};
            for (uint64_t k = 0; k < rank; k++) {
                const double left = in_out ? a[k * rows + i] : b[i * rank + k];
#pragma GCC unroll 16
                for (uint64_t j = 0; j < STRIP; j++)
                    sums[j] += left * right[first / STRIP * rank + k][j];
            }
            for (uint64_t j = 0; j < gm_u64_min(STRIP, columns - first); j++)
                weight[first + j] = (float)((double)weight[first + j] + (double)scale * sums[j]);
        }
    }
    gm_mem_free(right);
    return GM_OK;
}

enum gm_status gm_pretrained_read(const struct gm_pretrained *pretrained, uint32_t index,
                                  float *out, struct gm_error *err)
{
    const struct gm_model *adapted = pretrained->adapted;
    const struct gm_model *model = pretrained->model;
    const struct gm_param *param = gm_adapter_target(model, index);
    const uint32_t copy = adapted == NULL ? UINT32_MAX : gm_adapter_find_copy(adapted, param);
    if (copy != UINT32_MAX)
        return gm_weights_read(pretrained->adapter, copy, out, err);
    GM_TRY(gm_weights_read(pretrained->weights, gm_adapter_origin(model, param), out, err));
    const uint32_t at = adapted == NULL ? UINT32_MAX : gm_adapter_find(adapted, param);
    if (at == UINT32_MAX)
        return GM_OK;
    float *a = gm_mem_new(gm_tensor_count(&adapted->params[at].desc), sizeof *a);
    float *b = gm_mem_new(gm_tensor_count(&adapted->params[at + 1].desc), sizeof *b);
    if (a == NULL || b == NULL) {
        gm_mem_free(a);
        gm_mem_free(b);
        return gm_error_no_memory(err);
    }
    enum gm_status status = gm_weights_read(pretrained->adapter, at, a, err);
    if (status == GM_OK)
        status = gm_weights_read(pretrained->adapter, at + 1, b, err);
    if (status == GM_OK)
        status =
            lora_product_add(out, &param->desc, gm_adapter_is_weight_transposed(model, param), a, b,
                             adapted->params[at].desc.dims[0], adapted->adapter_scale, err);
    gm_mem_free(a);
    gm_mem_free(b);
    return status;
}
