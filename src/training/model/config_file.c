#include "training/model/config_file.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"

const char gm_model_overrides_file[] = "base_config_overrides.json";

/* Applies a JSON merge patch (RFC 7386) to `object`. Returns false if out of memory. */
static bool patch_apply(json_t *object, const json_t *patch)
{
    const char *name;
    json_t *value;
    bool done = true;
    json_object_foreach((json_t *)patch, name, value)
    {
        if (json_is_null(value))
            (void)json_object_del(object, name);
        else if (!json_is_object(value))
            done = done && json_object_set(object, name, value) == 0;
        else if (json_is_object(json_object_get(object, name)) ||
                 json_object_set_new(object, name, json_object()) == 0)
            done = done && patch_apply(json_object_get(object, name), value);
        else
            done = false;
    }
    return done;
}

/* A job cannot override the model's type or its quantization, since those describe the weights. */
static bool is_overridable(const char *field)
{
    return field[0] != '\0' && strstr(field, "model_type") == NULL &&
           strstr(field, "quantization_config") != field;
}

/* Appends to the error how a job can override `field`, which is a path such as
   "rope_scaling.factor". */
static void override_advice_append(const char *field, struct gm_error *err)
{
    char patch[GM_JSON_PATH_CHARS] = "", why[GM_ERROR_TEXT_SIZE];
    int depth = 0;
    for (; depth < 3 && *field != '\0' && *field != '['; depth++) {
        const int size = (int)strcspn(field, ".[");
        const size_t at = strlen(patch);
        (void)snprintf(patch + at, sizeof patch - at, "{\"%.*s\": ", size, field);
        field += size + (field[size] == '.');
    }
    memcpy(why, err->text, sizeof why);
    (void)gm_error_set(err, err->status,
                       "%s; a job can override that with \"config\": %sVALUE%.*s in \"model\", "
                       "where null removes the field",
                       why, patch, depth, "}}}");
}

/* Replaces the model's config text with the overridden config, so that results are saved with the
   config that they were trained with. */
static enum gm_status config_text_replace(struct gm_model *model, const json_t *config,
                                          struct gm_error *err)
{
    gm_mem_free(model->config_text);
    model->config_text = json_dumps(config, JSON_INDENT(2));
    return model->config_text != NULL ? GM_OK
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static enum gm_status config_load(const char *path, const struct gm_model_config_options *options,
                                  char refused[static GM_JSON_PATH_CHARS], struct gm_model **out,
                                  struct gm_error *err)
{
    struct gm_json *doc;
    *out = NULL;
    GM_TRY(gm_json_load(path, &doc, err));
    doc->warnings = options->warnings;
    doc->refused = refused;
    enum gm_status status = patch_apply(doc->root, options->overrides)
                                ? gm_model_new(doc, options->dropout_off, out, err)
                                : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (*out != NULL && options->overrides != NULL)
        status = config_text_replace(*out, doc->root, err);
    gm_json_free(doc);
    if (status == GM_OK)
        return GM_OK;
    gm_model_free(*out);
    *out = NULL;
    if (err != NULL && options->of_base && is_overridable(refused))
        override_advice_append(refused, err);
    return status;
}

enum gm_status gm_model_config_load(const char *path, const struct gm_model_config_options *options,
                                    struct gm_model **out, struct gm_error *err)
{
    return config_load(path, options, (char[GM_JSON_PATH_CHARS]){""}, out, err);
}

enum gm_status gm_model_config_check(const char *path, struct gm_warnings *warnings,
                                     struct gm_error *err)
{
    const struct gm_model_config_options options = {.dropout_off = true, .of_base = true};
    char refused[GM_JSON_PATH_CHARS] = "";
    struct gm_model *model;
    struct gm_error why;
    const enum gm_status status = config_load(path, &options, refused, &model, &why);
    gm_model_free(model);
    if (status != GM_OK && !is_overridable(refused))
        return gm_error_set(err, status, "%s", why.text);
    if (status != GM_OK)
        gm_warn(warnings, "%s", why.text);
    return GM_OK;
}
