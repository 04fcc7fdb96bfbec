#include "model/adapter.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "model/families/family.h"

static const char weight[] = ".weight";

/* Of the layer's name in that of its weight; 0: it is no weight. */
static int layer_size(const struct gm_param *param)
{
    const size_t size = strlen(param->name), tail = sizeof weight - 1;
    const bool is_weight = size > tail && strcmp(param->name + size - tail, weight) == 0;
    return is_weight ? (int)(size - tail) : 0;
}

enum gm_status gm_adapter_init(struct gm_adapter *adapter, const struct gm_model *base,
                               struct gm_error *err)
{
    *adapter = (struct gm_adapter){.beside = gm_mem_new(base->param_count, sizeof(bool))};
    return adapter->beside != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_adapter_fini(struct gm_adapter *adapter)
{
    gm_mem_free(adapter->beside);
    adapter->beside = NULL;
}

bool gm_adapter_names(const struct gm_param *param, const char *module)
{
    const size_t whole = (size_t)layer_size(param), size = strlen(module);
    if (size == 0 || size > whole || memcmp(param->name + whole - size, module, size) != 0)
        return false;
    return size == whole || param->name[whole - size - 1] == '.';
}

bool gm_adapter_kind(const struct gm_model *base, uint32_t index, char name[GM_PARAM_NAME_MAX + 1])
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
    for (uint32_t kind = 0; gm_adapter_kind(base, kind, name); kind++) {
        if (gm_adapter_names(param, name))
            return true;
    }
    return false;
}

const char *gm_adapter_layer(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param)
{
    (void)snprintf(name, GM_PARAM_NAME_MAX + 1, "%.*s", layer_size(param), param->name);
    return name;
}

const char *gm_adapter_name(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param)
{
    (void)snprintf(name, GM_PARAM_NAME_MAX + 1, "base_model.model.%.*s.lora_A.weight",
                   layer_size(param), param->name);
    return name;
}

static enum gm_status pair_add(struct gm_model *model, const struct gm_adapter *adapter,
                               const struct gm_param *param, struct gm_error *err)
{
    const bool in_out = model->family->in_out;
    const uint64_t in = param->desc.dims[in_out ? 0 : 1], out = param->desc.dims[in_out ? 1 : 0];
    const struct gm_param_init a = {GM_INIT_UNIFORM, 1.0 / sqrt((double)in), true};
    const struct gm_param_init b = {GM_INIT_ZERO, 0, true};
    char name[GM_PARAM_NAME_MAX + 1];
    GM_TRY(gm_model_param_add(model, a, adapter->rank, in, 0, 0, err, "%s",
                              gm_adapter_name(name, param)));
    return gm_model_param_add(model, b, out, adapter->rank, 0, 0, err,
                              "base_model.model.%.*s.lora_B.weight", layer_size(param),
                              param->name);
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
    /* The base's order is that of its layers' names, and so the adapter's. */
    for (uint32_t i = 0; i < base->param_count && status == GM_OK; i++) {
        if (adapter->beside[i])
            status = pair_add(model, adapter, &base->params[i], err);
    }
    if (status != GM_OK) {
        gm_mem_free(params);
        gm_mem_free(model);
        return status;
    }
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
    return gm_model_param_find(adapted, gm_adapter_name(name, param));
}
