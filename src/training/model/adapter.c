#include "training/model/adapter.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/model/families/family.h"

/* Returns the length of the layer's name, which is the parameter's without ".weight" or ".bias". */
static int layer_name_length(const struct gm_param *param)
{
    return (int)(strrchr(param->name, '.') - param->name);
}

enum gm_status gm_adapter_init(struct gm_adapter *adapter, const struct gm_model *base,
                               struct gm_error *err)
{
    const size_t count = base->param_count + 1;
    *adapter = (struct gm_adapter){.beside = gm_mem_new(2 * count, sizeof(bool))};
    if (adapter->beside == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    adapter->saved = adapter->beside + count;
    return GM_OK;
}

void gm_adapter_fini(struct gm_adapter *adapter)
{
    gm_mem_free(adapter->beside);
    adapter->beside = adapter->saved = NULL;
}

const struct gm_param *gm_adapter_target(const struct gm_model *base, uint32_t index)
{
    if (index < base->param_count)
        return &base->params[index];
    return index == base->param_count && base->tied ? &base->head : NULL;
}

uint32_t gm_adapter_origin(const struct gm_model *base, const struct gm_param *param)
{
    return gm_model_param_find(base, param == &base->head ? base->family->table : param->name);
}

bool gm_adapter_is_table(const struct gm_model *base, const struct gm_param *param)
{
    return base->family->table != NULL && strcmp(param->name, base->family->table) == 0;
}

bool gm_adapter_is_embeddings_or_head(const struct gm_model *base, const struct gm_param *param)
{
    return gm_adapter_is_table(base, param) || strcmp(param->name, gm_model_head_name) == 0;
}

bool gm_adapter_is_weight_transposed(const struct gm_model *base, const struct gm_param *param)
{
    return gm_adapter_is_embeddings_or_head(base, param) ? gm_adapter_is_table(base, param)
                                                         : base->family->in_out;
}

void gm_adapter_head_tie_to_embeddings(struct gm_adapter *adapter, const struct gm_model *base)
{
    if (!base->tied)
        return;
    const uint32_t table = gm_adapter_origin(base, &base->head), head = base->param_count;
    const bool saved = adapter->saved[table] || adapter->saved[head];
    adapter->tied = saved || adapter->beside[table] || adapter->beside[head];
    adapter->saved[table] = adapter->saved[head] = saved;
    adapter->beside[table] = adapter->beside[head] = adapter->tied && !saved;
}

bool gm_adapter_module_matches(const struct gm_param *param, const char *module)
{
    const size_t whole = (size_t)layer_name_length(param), size = strlen(module);
    if (strcmp(param->name + whole, ".weight") != 0 && strcmp(param->name + whole, ".bias") != 0)
        /* The parameter belongs to a module of several layers, as Qwen3.5's A_log does. */
        return false;
    if (size == 0 || size > whole || memcmp(param->name + whole - size, module, size) != 0)
        return false;
    return size == whole || param->name[whole - size - 1] == '.';
}

bool gm_adapter_linear_name_at(const struct gm_model *base, uint32_t index,
                               char name[GM_PARAM_NAME_MAX + 1])
{
    const char *at = base->family->linears == NULL ? "" : base->family->linears;
    for (; index > 0 && *at != '\0'; index--) {
        at += strcspn(at, "|");
        at += *at == '|';
    }
    (void)snprintf(name, GM_PARAM_NAME_MAX + 1, "%.*s", (int)strcspn(at, "|"), at);
    return *at != '\0';
}

bool gm_adapter_fits(const struct gm_model *base, const struct gm_param *param)
{
    char name[GM_PARAM_NAME_MAX + 1];
    for (uint32_t kind = 0; gm_adapter_linear_name_at(base, kind, name); kind++) {
        if (param->desc.rank == 2 && gm_adapter_module_matches(param, name))
            return true;
    }
    return false;
}

const char *gm_adapter_layer(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param)
{
    (void)snprintf(name, GM_PARAM_NAME_MAX + 1, "%.*s", layer_name_length(param), param->name);
    return name;
}

const char *gm_adapter_name(char name[GM_PARAM_NAME_MAX + 1], const struct gm_model *base,
                            const struct gm_param *param, enum gm_adapter_part part)
{
    const bool table = gm_adapter_is_table(base, param);
    const char *const tails[] = {
        [GM_ADAPTER_A] = table ? ".lora_embedding_A" : ".lora_A.weight",
        [GM_ADAPTER_B] = table ? ".lora_embedding_B" : ".lora_B.weight",
        [GM_ADAPTER_COPY] = param->name + layer_name_length(param),
        [GM_ADAPTER_FROZEN] = ".base_layer.weight",
    };
    (void)snprintf(name, GM_PARAM_NAME_MAX + 1, "base_model.model.%.*s%s", layer_name_length(param),
                   param->name, tails[part]);
    return name;
}

static enum gm_status lora_pair_add(struct gm_model *model, const struct gm_adapter *adapter,
                                    const struct gm_param *param, struct gm_error *err)
{
    const bool in_out = gm_adapter_is_weight_transposed(model, param);
    const uint64_t in = param->desc.dims[in_out ? 0 : 1], out = param->desc.dims[in_out ? 1 : 0];
    const struct gm_param_init uniform = {GM_INIT_UNIFORM, 1.0 / sqrt((double)in), true};
    const struct gm_param_init normal = {GM_INIT_NORMAL, 1, true}, zero = {GM_INIT_ZERO, 0, true};
    const bool table = gm_adapter_is_table(model, param);
    char name[GM_PARAM_NAME_MAX + 1];
    GM_TRY(gm_model_param_add(model, table ? zero : uniform, adapter->rank, in, 0, 0, err, "%s",
                              gm_adapter_name(name, model, param, GM_ADAPTER_A)));
    return gm_model_param_add(model, table ? normal : zero, out, adapter->rank, 0, 0, err, "%s",
                              gm_adapter_name(name, model, param, GM_ADAPTER_B));
}

static enum gm_status trained_copy_add(struct gm_model *model, const struct gm_model *base,
                                       const struct gm_param *param, struct gm_error *err)
{
    char name[GM_PARAM_NAME_MAX + 1];
    if (param->routed)
        return gm_error_set(err, GM_UNSUPPORTED, "modules_to_save: %s: %s",
                            gm_adapter_layer(name, param), gm_model_routed_text);
    if (gm_model_is_quantized(base) && gm_adapter_fits(base, param))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "modules_to_save: %s is quantized and cannot be trained as a whole",
                            gm_adapter_layer(name, param));
    const struct gm_param_init init = {.init = GM_INIT_ZERO, .decay = param->decay};
    return gm_model_param_add(model, init, param->desc.dims[0], param->desc.dims[1],
                              param->desc.dims[2], 0, err, "%s",
                              gm_adapter_name(name, base, param, GM_ADAPTER_COPY));
}

enum gm_status gm_model_adapt(struct gm_model *base, const struct gm_adapter *adapter,
                              char *config_text, struct gm_model **out, struct gm_error *err)
{
    struct gm_model *model = gm_mem_new(1, sizeof *model);
    struct gm_param *params = gm_mem_new(GM_MODEL_PARAMS_MAX, sizeof *params);
    enum gm_status status = GM_OK;
    if (model == NULL || params == NULL) {
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    } else {
        *model = *base;
        model->params = params;
        model->param_count = 0;
        model->bnb = false;
        model->quantize = 0;
    }
    const uint32_t count = base->param_count + (base->tied && !adapter->tied);
    for (uint32_t i = 0; i < count && status == GM_OK; i++) {
        if (adapter->saved[i])
            status = trained_copy_add(model, base, gm_adapter_target(base, i), err);
        else if (adapter->beside[i])
            status = lora_pair_add(model, adapter, gm_adapter_target(base, i), err);
    }
    if (status != GM_OK) {
        gm_mem_free(params);
        gm_mem_free(model);
        return status;
    }
    qsort(params, model->param_count, sizeof *params, gm_param_compare);
    model->adapter_tied = adapter->tied;
    const double rank = (double)adapter->rank;
    model->adapter_scale = (float)(adapter->alpha / (adapter->rslora ? sqrt(rank) : rank));
    model->config_text = config_text;
    model->base = base;
    *out = model;
    return GM_OK;
}

uint32_t gm_adapter_find(const struct gm_model *adapted, const struct gm_param *param)
{
    char name[GM_PARAM_NAME_MAX + 1];
    /* A bias has no LoRA matrices, but would match those of its layer by name. */
    if (param->desc.rank != 2)
        return UINT32_MAX;
    return gm_model_param_find(adapted, gm_adapter_name(name, adapted, param, GM_ADAPTER_A));
}

uint32_t gm_adapter_find_copy(const struct gm_model *adapted, const struct gm_param *param)
{
    char name[GM_PARAM_NAME_MAX + 1];
    return gm_model_param_find(adapted, gm_adapter_name(name, adapted, param, GM_ADAPTER_COPY));
}

static bool adapter_changes_param(const struct gm_model *adapted, const struct gm_param *param)
{
    return gm_adapter_find(adapted, param) != UINT32_MAX ||
           gm_adapter_find_copy(adapted, param) != UINT32_MAX;
}

bool gm_adapter_unties(const struct gm_model *adapted)
{
    const struct gm_model *base = adapted->base;
    return base->tied && !adapted->adapter_tied &&
           (adapter_changes_param(adapted, &base->head) ||
            adapter_changes_param(adapted, &base->params[gm_adapter_origin(base, &base->head)]));
}
