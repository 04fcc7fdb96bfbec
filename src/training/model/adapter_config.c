/* adapter_config.json, as PEFT writes and reads it. */
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/model/adapter.h"
#include "training/model/adapter_ends.h"
#include "training/model/families/family.h"
#include "training/model/json.h"
#include "training/model/safetensors/safetensors.h"
#include "training/model/wrapper.h"

const char gm_adapter_config_file[] = "adapter_config.json";
const char gm_adapter_weights_file[] = "adapter_model.safetensors";

enum { RANK_MAX = 1 << 16 };

/* ---- reading ---- */

/* Returns whether a config field is handled here, does not affect the numbers, or only repeats what
   the weights show. Every other field must be turned off, which is checked since PEFT writes all of
   its options and adds more with every version. */
static bool field_is_known(const char *name)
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
        "modules_to_save",
        "ensure_weight_tying",
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcmp(name, known[i]) == 0)
            return true;
    }
    return false;
}

static bool is_option_disabled(const json_t *value)
{
    const char *text = json_string_value(value);
    return json_is_null(value) || json_is_false(value) ||
           (json_is_object(value) && json_object_size(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (text != NULL && strcmp(text, "none") == 0);
}

/* Some values of "init_lora_weights" also modify the base model, so that the adapter no longer fits
   the published one. Returns whether this value is safe. */
static bool init_method_keeps_base(const json_t *start)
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
    if (!init_method_keeps_base(json_object_get(doc->root, "init_lora_weights")))
        return gm_json_fail(doc, "init_lora_weights", GM_UNSUPPORTED, err,
                            "changes the base; let PEFT save it as an ordinary adapter "
                            "(path_initial_model_for_weight_conversion)");
    if (json_array_size(json_object_get(doc->root, "target_parameters")) > 0)
        return gm_json_fail(doc, "target_parameters", GM_UNSUPPORTED, err,
                            "is not supported: %s, and PEFT chooses them for \"all-linear\" or "
                            "\"down_proj\". An adapter on attention alone can be read",
                            gm_model_routed_text);
    const char *name;
    json_t *value;
    json_object_foreach(doc->root, name, value)
    {
        if (!field_is_known(name) && !is_option_disabled(value))
            return gm_json_fail(doc, name, GM_UNSUPPORTED, err, "is not supported");
    }
    return GM_OK;
}

static enum gm_status rank_and_alpha_read(const struct gm_json *doc, struct gm_adapter *adapter,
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

static bool is_listed(const json_t *config, const char *field, const struct gm_param *param)
{
    const json_t *names = json_object_get(config, field);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name != NULL && gm_adapter_module_matches(param, name))
            return true;
    }
    return false;
}

/* Decides whether the adapter's output head is tied to its embeddings, by comparing them in the
   file. The config is not enough, because PEFT ties nothing if it does not know the embeddings'
   name, and a change of type can untie them. Gradmill's own files lack the head until
   gm_adapter_head_write has run, and then the config decides. */
static enum gm_status tie_read(const json_t *config, const struct gm_safetensors *file,
                               const struct gm_model *base, struct gm_adapter *adapter,
                               struct gm_error *err)
{
    const uint32_t head = base->param_count;
    bool tied = is_listed(config, "modules_to_save", &base->head) ||
                is_listed(config, "target_modules", &base->head);
    if (adapter->saved[head] || adapter->beside[head])
        GM_TRY(gm_adapter_head_compare(file, base, adapter->saved[head], &tied, err));
    if (tied)
        gm_adapter_head_tie_to_embeddings(adapter, base);
    return GM_OK;
}

/* Finds the adapted layers from the tensors in the file, whatever pattern the config used to select
   them. The embeddings and the head may be in the file without having been trained. */
static enum gm_status layers_find(const json_t *config, const struct gm_safetensors *file,
                                  const struct gm_model *base, struct gm_adapter *adapter,
                                  struct gm_error *err)
{
    const bool tying = base->tied && json_is_true(json_object_get(config, "ensure_weight_tying"));
    const bool saving = json_array_size(json_object_get(config, "modules_to_save")) > 0;
    const struct gm_param *param;
    GM_TRY(gm_adapter_vocab_check(file, base, err));
    for (uint32_t i = 0; (param = gm_adapter_target(base, i)) != NULL; i++) {
        const bool end = gm_adapter_is_embeddings_or_head(base, param);
        adapter->beside[i] = (end || gm_adapter_fits(base, param)) &&
                             gm_adapter_entry(file, base, param, GM_ADAPTER_A) != NULL;
        adapter->saved[i] =
            saving && gm_adapter_entry(file, base, param, GM_ADAPTER_COPY) != NULL &&
            (!end || is_listed(config, "modules_to_save", param) ||
             (tying && param == &base->head && adapter->saved[gm_adapter_origin(base, param)]));
    }
    return tying ? tie_read(config, file, base, adapter, err) : GM_OK;
}

static enum gm_status layers_read(const json_t *config, const char *folder,
                                  const struct gm_model *base, struct gm_adapter *adapter,
                                  struct gm_error *err)
{
    struct gm_safetensors *file;
    char *path = gm_path_join(folder, gm_adapter_weights_file);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_safetensors_open(path, &file, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    status = layers_find(config, file, base, adapter, err);
    gm_safetensors_close(file);
    return status;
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
        status = rank_and_alpha_read(doc, out, err);
    if (status == GM_OK)
        status = layers_read(doc->root, folder, base, out, err);
    gm_json_free(doc);
    if (status != GM_OK)
        gm_adapter_fini(out);
    return status;
}

/* ---- writing ---- */

/* Appends the name of each chosen layer once. With `ends`, it appends only the embeddings and the
   head, by the short names that PEFT's tools look for. Returns false if out of memory. */
static bool chosen_layer_names_append(json_t *names, const struct gm_model *base,
                                      const bool *chosen, bool ends)
{
    char name[GM_PARAM_NAME_MAX + 1], last[GM_PARAM_NAME_MAX + 1] = "";
    const struct gm_param *param;
    for (uint32_t i = 0; (param = gm_adapter_target(base, i)) != NULL; i++) {
        const bool end = gm_adapter_is_embeddings_or_head(base, param);
        if (!chosen[i] || (ends && !end) || strcmp(gm_adapter_layer(name, param), last) == 0)
            continue;
        const char *dot = end ? strrchr(name, '.') : NULL;
        if (json_array_append_new(names, json_string(dot != NULL ? dot + 1 : name)) != 0)
            return false;
        gm_adapter_layer(last, param);
    }
    return true;
}

/* Returns a name such as "mlp.down_proj" for a dense layer, since PEFT would match a bare
   "down_proj" to the experts' layers too. */
static const char *layer_name_qualify(char name[GM_PARAM_NAME_MAX + 1],
                                      const struct gm_param *param)
{
    const char *at = strrchr(gm_adapter_layer(name, param), '.'), *kind = at + 1;
    while (at > name && at[-1] != '.')
        at--;
    return strstr(at, "mlp.") == at || strstr(at, "shared_expert.") == at ? at : kind;
}

/* Makes PEFT's "target_modules". If each kind of layer is adapted either everywhere or nowhere, it
   lists the kinds, such as "q_proj". Otherwise it lists every adapted layer by name. */
static json_t *target_modules_make(const struct gm_adapter *adapter, const struct gm_model *base)
{
    char name[GM_PARAM_NAME_MAX + 1];
    json_t *names = json_array();
    bool whole = true, done = true;
    for (uint32_t k = 0; gm_adapter_linear_name_at(base, k, name); k++) {
        char qualified[GM_PARAM_NAME_MAX + 1];
        const char *said = name;
        uint32_t all = 0, chosen = 0;
        for (uint32_t i = 0; i < base->param_count; i++) {
            const struct gm_param *param = &base->params[i];
            const bool alike = param->desc.rank == 2 && gm_adapter_module_matches(param, name);
            all += alike;
            chosen += alike && adapter->beside[i];
            if (alike && base->has_experts)
                said = layer_name_qualify(qualified, param);
        }
        whole = whole && (chosen == 0 || chosen == all);
        done = done && (chosen == 0 || json_array_append_new(names, json_string(said)) == 0);
    }
    if (!whole)
        (void)json_array_clear(names);
    if (done && chosen_layer_names_append(names, base, adapter->beside, whole))
        return names;
    json_decref(names);
    return NULL;
}

/* Adds the optional fields. They are left out when unused, because the config's text is part of the
   job's hash. */
static bool optional_fields_add(json_t *root, const struct gm_adapter *adapter,
                                const struct gm_model *base)
{
    /* Exclude the vision tower, or PEFT would also adapt its layers of the same names. */
    const char *tower = base->family->tower_modules != NULL ? base->family->tower_modules
                                                            : "(.*\\.)?(visual|vision_tower)\\..*";
    json_t *saved = json_array();
    const bool done =
        chosen_layer_names_append(saved, base, adapter->saved, false) &&
        (json_array_size(saved) == 0 || json_object_set(root, "modules_to_save", saved) == 0) &&
        (!gm_wrapper_is_multimodal(base) ||
         json_object_set_new(root, "exclude_modules", json_string(tower)) == 0) &&
        (!adapter->tied || json_object_set(root, "ensure_weight_tying", json_true()) == 0);
    json_decref(saved);
    return done;
}

enum gm_status gm_adapter_write(const struct gm_adapter *adapter, const struct gm_model *base,
                                const char *base_name, const char *revision, char **text,
                                struct gm_error *err)
{
    json_t *root = json_pack(
        "{s:s, s:s, s:s, s:I, s:f, s:b, s:f, s:o, s:s, s:b, s:b, s:b, s:s*, s:s*}", "peft_type",
        "LORA", "task_type", "CAUSAL_LM", "base_model_name_or_path", base_name, "r",
        (json_int_t)adapter->rank, "lora_alpha", adapter->alpha, "use_rslora", adapter->rslora,
        "lora_dropout", 0.0, "target_modules", target_modules_make(adapter, base), "bias", "none",
        "fan_in_fan_out", base->family->in_out, "init_lora_weights", true, "inference_mode", true,
        "revision", revision, gm_adapter_quant_field,
        gm_dtype_is_quant(base->quantize) ? gm_dtype_name(base->quantize) : NULL);
    *text = root == NULL || !optional_fields_add(root, adapter, base)
                ? NULL
                : json_dumps(root, JSON_INDENT(2));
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
