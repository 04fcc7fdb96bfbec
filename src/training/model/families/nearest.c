/* Suggests a similar supported model when a model's type is not supported. */
#include <string.h>

#include "training/model/families/family.h"

/* The first row whose word occurs in the unsupported "model_type" gives the suggestion. */
static const struct relative {
    const char *word;
    /* A suggestion is NULL if no such model of the family is supported. */
    const char *dense, *with_experts;
} relatives[] = {
    {"qwen", "Qwen3.5", "Qwen3.5-35B-A3B"},
    {"gemma3n", "Gemma 4 E2B or E4B", NULL},
    {"gemma4", "Gemma 4", "Gemma 4 26B-A4B"},
    {"gemma", "Gemma 3", "Gemma 4 26B-A4B"},
    {"tral", "Ministral 3", NULL}, /* This matches Mistral, Ministral and Pixtral. */
    {"lfm", "LFM2", "LFM2, which has no experts"},
    {"llama", "Llama 3", NULL},
    {"phi", "Phi-4", NULL},
    {"olmo", "Olmo 3", NULL},
    {"granite", "Granite 3", "Granite 3 with experts"},
    {"smol", "SmolLM3", NULL},
    /* These families have recurrent layers, as Qwen3.5 does. */
    {"mamba", "Qwen3.5", "Qwen3.5-35B-A3B"},
    {"nemotron_h", "Qwen3.5", "Qwen3.5-35B-A3B"},
};

static bool has_experts(const json_t *text)
{
    static const char *const counts[] = {"num_experts", "num_local_experts", "n_routed_experts"};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        if (json_integer_value(json_object_get(text, counts[i])) > 1)
            return true;
    }
    return false;
}

static bool is_text_generator(const json_t *root)
{
    const char *class =
        json_string_value(json_array_get(json_object_get(root, "architectures"), 0));
    return class != NULL && (strstr(class, "ForCausalLM") != NULL ||
                             strstr(class, "ForConditionalGeneration") != NULL);
}

/* Returns a supported model of the same family, or else one of similar architecture, or NULL if
   there is none. */
static const char *similar_supported_model_find(const json_t *root, const char *type)
{
    const json_t *text = json_object_get(root, "text_config");
    const bool experts = has_experts(text != NULL ? text : root);
    for (size_t i = 0; i < sizeof relatives / sizeof *relatives; i++) {
        const char *model = experts ? relatives[i].with_experts : relatives[i].dense;
        if (model != NULL && strstr(type, relatives[i].word) != NULL)
            return model;
    }
    if (experts)
        return "Qwen3-30B-A3B";
    return is_text_generator(root) ? "Qwen3" : NULL;
}

enum gm_status gm_model_type_refuse(const struct gm_json *doc, const char *path,
                                    const char *expected, struct gm_error *err)
{
    char at[GM_JSON_PATH_CHARS];
    const json_t *object = path[0] != '\0' ? json_object_get(doc->root, path) : doc->root;
    const json_t *value = json_object_get(object, "model_type");
    gm_json_path(at, path, "model_type");
    if (value == NULL)
        return gm_json_fail(doc, at, GM_INVALID, err, "is missing (expected %s)", expected);
    const char *type = json_is_string(value) ? json_string_value(value) : "?";
    const char *nearest = similar_supported_model_find(doc->root, type);
    if (nearest == NULL)
        return gm_json_fail(doc, at, GM_UNSUPPORTED, err,
                            "\"%.40s\" is not supported (expected %s)", type, expected);
    return gm_json_fail(doc, at, GM_UNSUPPORTED, err,
                        "\"%.40s\" is not supported; the nearest model that works is %s", type,
                        nearest);
}
