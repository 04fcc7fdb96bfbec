/* adapter_config.json, as PEFT writes and reads it. */
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "model/adapter.h"
#include "model/families/family.h"
#include "model/json.h"
#include "model/safetensors.h"

const char gm_adapter_config_file[] = "adapter_config.json";
const char gm_adapter_weights_file[] = "adapter_model.safetensors";

enum { RANK_MAX = 1 << 16 };

/* ---- reading ---- */

/* What says nothing about the numbers, or what the weights say as well. Every other field must be
   off: PEFT writes all that it knows, and knows more with every version. */
static bool is_known(const char *name)
{
    static const char *const known[] = {
        "peft_type",
        "task_type",
        "peft_version",
        "auto_mapping",
        "revision",
        "base_model_name_or_path",
        "inference_mode",
        "r",
        "lora_alpha",
        "use_rslora",
        "lora_dropout",
        "target_modules",
        "exclude_modules",
        "layers_pattern",
        "layers_to_transform",
        "fan_in_fan_out",
        "megatron_core",
        "qalora_group_size",
        "init_lora_weights",
        "eva_config",
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcmp(name, known[i]) == 0)
            return true;
    }
    return false;
}

static bool is_off(const json_t *value)
{
    const char *text = json_string_value(value);
    return json_is_null(value) || json_is_false(value) ||
           (json_is_object(value) && json_object_size(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (text != NULL && strcmp(text, "none") == 0);
}

/* Some ways to begin change the base, too, and the adapter is then one of another model. */
static bool start_keeps_base(const json_t *start)
{
    static const char *const keeping[] = {"gaussian", "orthogonal", "eva"};
    const char *text = json_string_value(start);
    for (size_t i = 0; text != NULL && i < sizeof keeping / sizeof *keeping; i++) {
        if (strcmp(text, keeping[i]) == 0)
            return true;
    }
    return text == NULL;
}

static enum gm_status config_check(const struct gm_json *doc, struct gm_error *err)
{
    const char *kind = json_string_value(json_object_get(doc->root, "peft_type"));
    if (kind == NULL || strcmp(kind, "LORA") != 0)
        return gm_json_fail(doc, "peft_type", GM_UNSUPPORTED, err,
                            "\"%.40s\" is not supported (expected LORA)", kind == NULL ? "" : kind);
    if (!start_keeps_base(json_object_get(doc->root, "init_lora_weights")))
        return gm_json_fail(doc, "init_lora_weights", GM_UNSUPPORTED, err,
                            "changes the base; let PEFT save it as an ordinary adapter "
                            "(path_initial_model_for_weight_conversion)");
    const char *name;
    json_t *value;
    json_object_foreach(doc->root, name, value)
    {
        if (!is_known(name) && !is_off(value))
            return gm_json_fail(doc, name, GM_UNSUPPORTED, err, "is not supported");
    }
    return GM_OK;
}

static enum gm_status numbers_read(const struct gm_json *doc, struct gm_adapter *adapter,
                                   struct gm_error *err)
{
    const json_t *rank = json_object_get(doc->root, "r");
    const json_t *alpha = json_object_get(doc->root, "lora_alpha");
    if (!json_is_integer(rank) || json_integer_value(rank) < 1 ||
        json_integer_value(rank) > RANK_MAX)
        return gm_json_fail(doc, "r", GM_INVALID, err, "expected an integer from 1 to %d",
                            RANK_MAX);
    if (!json_is_number(alpha))
        return gm_json_fail(doc, "lora_alpha", GM_INVALID, err, "expected a number");
    adapter->rank = (uint64_t)json_integer_value(rank);
    adapter->alpha = json_number_value(alpha);
    adapter->rslora = json_is_true(json_object_get(doc->root, "use_rslora"));
    return GM_OK;
}

/* The layers are those that the weights are of, whatever pattern chose them. */
static enum gm_status layers_read(const char *folder, const struct gm_model *base,
                                  struct gm_adapter *adapter, struct gm_error *err)
{
    struct gm_safetensors *file;
    char *path = gm_path_join(folder, gm_adapter_weights_file);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_safetensors_open(path, &file, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    for (uint32_t i = 0; i < base->param_count; i++) {
        char name[GM_PARAM_NAME_MAX + 1];
        gm_adapter_name(name, &base->params[i]);
        adapter->beside[i] =
            gm_adapter_fits(base, &base->params[i]) && gm_safetensors_find(file, name) != NULL;
    }
    gm_safetensors_close(file);
    return GM_OK;
}

enum gm_status gm_adapter_read(const char *folder, const struct gm_model *base,
                               struct gm_adapter *out, struct gm_error *err)
{
    struct gm_json *doc;
    char *path = gm_path_join(folder, gm_adapter_config_file);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_json_load(path, &doc, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    status = gm_adapter_init(out, base, err);
    if (status == GM_OK)
        status = config_check(doc, err);
    if (status == GM_OK)
        status = numbers_read(doc, out, err);
    if (status == GM_OK)
        status = layers_read(folder, base, out, err);
    gm_json_free(doc);
    if (status != GM_OK)
        gm_adapter_fini(out);
    return status;
}

/* ---- writing ---- */

/* A kind of layers by its name, "q_proj", where all of it or none has an adapter; else the names of
   all layers that have one. */
static json_t *modules_make(const struct gm_adapter *adapter, const struct gm_model *base)
{
    char name[GM_PARAM_NAME_MAX + 1];
    json_t *kinds = json_array(), *layers = json_array();
    bool whole = true, done = true;
    for (uint32_t k = 0; gm_adapter_kind(base, k, name); k++) {
        uint32_t all = 0, chosen = 0;
        for (uint32_t i = 0; i < base->param_count; i++) {
            const bool alike = gm_adapter_names(&base->params[i], name);
            all += alike;
            chosen += alike && adapter->beside[i];
        }
        whole = whole && (chosen == 0 || chosen == all);
        done = done && (chosen == 0 || json_array_append_new(kinds, json_string(name)) == 0);
    }
    for (uint32_t i = 0; i < base->param_count; i++) {
        if (adapter->beside[i])
            done = done && json_array_append_new(
                               layers, json_string(gm_adapter_layer(name, &base->params[i]))) == 0;
    }
    json_t *found = json_incref(whole ? kinds : layers);
    json_decref(kinds);
    json_decref(layers);
    if (!done) {
        json_decref(found);
        return NULL;
    }
    return found;
}

enum gm_status gm_adapter_write(const struct gm_adapter *adapter, const struct gm_model *base,
                                const char *base_name, const char *revision, char **text,
                                struct gm_error *err)
{
    json_t *root = json_pack(
        "{s:s, s:s, s:s, s:I, s:f, s:b, s:f, s:o, s:s, s:b, s:b, s:b, s:s*, s:s*}", "peft_type",
        "LORA", "task_type", "CAUSAL_LM", "base_model_name_or_path", base_name, "r",
        (json_int_t)adapter->rank, "lora_alpha", adapter->alpha, "use_rslora", adapter->rslora,
        "lora_dropout", 0.0, "target_modules", modules_make(adapter, base), "bias", "none",
        "fan_in_fan_out", base->family->in_out, "init_lora_weights", true, "inference_mode", true,
        "revision", revision, gm_adapter_quant_field,
        gm_dtype_is_quant(base->quantize) ? gm_dtype_name(base->quantize) : NULL);
    *text = root == NULL ? NULL : json_dumps(root, JSON_INDENT(2));
    json_decref(root);
    return *text != NULL ? GM_OK
                         : gm_error_set(err, GM_NO_MEMORY, "not enough memory for an adapter");
}

const char gm_adapter_quant_field[] = "quantize";
const char gm_adapter_quant_file[] = "base_quantization.json";

enum gm_dtype gm_adapter_quant_find(const char *name)
{
    if (name != NULL && strcmp(name, "nf4") == 0)
        return GM_DTYPE_NF4;
    return name != NULL && strcmp(name, "q8") == 0 ? GM_DTYPE_Q8 : 0;
}

enum gm_status gm_adapter_quant_read(const char *folder, struct gm_model *base,
                                     struct gm_error *err)
{
    struct gm_json *doc;
    char *path = gm_path_join(folder, gm_adapter_quant_file);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_json_load(path, &doc, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status == GM_NOT_FOUND ? GM_OK : status;
    base->quantize = gm_adapter_quant_find(
        json_string_value(json_object_get(doc->root, gm_adapter_quant_field)));
    if (!gm_dtype_is_quant(base->quantize))
        status = gm_json_fail(doc, gm_adapter_quant_field, GM_INVALID, err, "expected nf4 or q8");
    gm_json_free(doc);
    return status;
}
