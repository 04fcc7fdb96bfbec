#include "training/model/description.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/model/adapter.h"
#include "training/model/weights.h"

static json_int_t lora_rank_of(const struct gm_model *model)
{
    const struct gm_param *target;
    for (uint32_t i = 0; model->base != NULL && (target = gm_adapter_target(model->base, i)); i++) {
        const uint32_t a = gm_adapter_find(model, target);
        if (a != UINT32_MAX)
            return (json_int_t)model->params[a].desc.dims[0];
    }
    return 0;
}

enum gm_status gm_model_describe(const struct gm_model *model, struct gm_buf *out,
                                 struct gm_error *err)
{
    const struct gm_model *base = model->base != NULL ? model->base : model;
    json_t *object =
        json_pack("{sssbsIsIsb}", "config", base->config_text, "adapter", model->base != NULL,
                  "rank", lora_rank_of(model), "scale_bits",
                  (json_int_t)gm_attr_from_f32(model->adapter_scale), "tied", model->adapter_tied);
    char *text = json_dumps(object, JSON_COMPACT);
    json_decref(object);
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    gm_mem_free(text);
    return text != NULL && out->status == GM_OK
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

struct described {
    const char *config;
    int adapter, tied;
    json_int_t rank, scale_bits;
    const struct gm_input *inputs;
    uint32_t count;
};

static bool has_input(const struct described *d, const struct gm_model *base,
                      const struct gm_param *target, enum gm_adapter_part part)
{
    char name[GM_PARAM_NAME_MAX + 1];
    gm_adapter_name(name, base, target, part);
    for (uint32_t i = 0; i < d->count && !d->inputs[i].frozen; i++) {
        if (strcmp(d->inputs[i].name, name) == 0)
            return true;
    }
    return false;
}

static enum gm_status described_adapter_apply(const struct described *d, struct gm_model **model,
                                              struct gm_error *err)
{
    struct gm_model *base = *model;
    struct gm_adapter adapter;
    const struct gm_param *target;
    GM_TRY(gm_adapter_init(&adapter, base, err));
    adapter.rank = (uint64_t)d->rank;
    adapter.tied = d->tied;
    for (uint32_t i = 0; (target = gm_adapter_target(base, i)) != NULL; i++) {
        adapter.beside[i] = target->desc.rank == 2 && has_input(d, base, target, GM_ADAPTER_A);
        adapter.saved[i] = has_input(d, base, target, GM_ADAPTER_COPY);
    }
    const enum gm_status status = gm_model_adapt(base, &adapter, NULL, model, err);
    gm_adapter_fini(&adapter);
    GM_TRY(status);
    (*model)->adapter_scale = gm_attr_to_f32((uint64_t)d->scale_bits);
    for (uint32_t i = 0; i < base->param_count && gm_model_value_count(*model) == d->count; i++)
        gm_weights_param_retype(base, &base->params[i],
                                d->inputs[(*model)->param_count + i].desc.dtype);
    return GM_OK;
}

static bool values_match(const struct described *d, const struct gm_model *model)
{
    bool same = model->tokens && model->kept_count > 0 && gm_model_value_count(model) == d->count;
    for (uint32_t i = 0; same && i < d->count; i++) {
        const struct gm_param *param = i < model->param_count
                                           ? &model->params[i]
                                           : &model->base->params[i - model->param_count];
        same = gm_tensor_desc_equal(&param->desc, &d->inputs[i].desc);
    }
    return same;
}

static enum gm_status model_make(const struct described *d, struct gm_model **out,
                                 struct gm_error *err)
{
    struct gm_json *config;
    GM_TRY(gm_json_parse("the job's model",
                         (struct gm_bytes){(const uint8_t *)d->config, strlen(d->config)}, &config,
                         err));
    config->lenient = true;
    const enum gm_status status = gm_model_new(config, true, out, err);
    gm_json_free(config);
    GM_TRY(status);
    if (d->adapter)
        GM_TRY(described_adapter_apply(d, out, err));
    return values_match(d, *out)
               ? GM_OK
               : gm_error_set(err, GM_INVALID,
                              "the job's model is not the one that its programs read");
}

enum gm_status gm_model_from_description(struct gm_bytes description, const struct gm_input *inputs,
                                         uint32_t count, struct gm_model **out,
                                         struct gm_error *err)
{
    struct described d = {.inputs = inputs, .count = count};
    struct gm_json *doc;
    *out = NULL;
    GM_TRY(gm_json_parse("the job's model", description, &doc, err));
    const enum gm_status status =
        json_unpack(doc->root, "{sssbsIsIsb}", "config", &d.config, "adapter", &d.adapter, "rank",
                    &d.rank, "scale_bits", &d.scale_bits, "tied", &d.tied) == 0 &&
                d.rank >= 0 && d.rank <= INT16_MAX
            ? model_make(&d, out, err)
            : gm_error_set(err, GM_INVALID, "the description of the job's model is malformed");
    gm_json_free(doc);
    if (status != GM_OK) {
        gm_model_free(*out);
        *out = NULL;
    }
    return status;
}
