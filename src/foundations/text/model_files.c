#include "foundations/text/model_files.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/input/lfs_pointer.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/mem.h"
#include "foundations/text/chat_json.h"

enum { FILE_MAX = 16 << 20 };

/* Reads an optional JSON file. *out is NULL if the file is missing or is not JSON. A file that
   exceeds a limit is an error, because ignoring it would change the tokens. */
static enum gm_status json_read(const char *folder, const char *name, json_t **out,
                                struct gm_error *err)
{
    struct gm_buf text;
    struct gm_error why = {.text = "not enough memory"};
    int line;
    char *path = gm_path_join(folder, name);
    *out = NULL;
    gm_buf_init(&text, FILE_MAX);
    enum gm_status status = path == NULL ? GM_NO_MEMORY : gm_file_read(path, &text, &why);
    if (status == GM_OK) {
        status = gm_json_decode(gm_buf_view(&text), 0, GM_JSON_MEMORY_SMALL, out, &line, &why);
        /* transformers writes 10^30 as an integer where "model_max_length" has no limit. */
        if (status == GM_INVALID)
            status = gm_json_decode(gm_buf_view(&text), JSON_DECODE_INT_AS_REAL,
                                    GM_JSON_MEMORY_SMALL, out, &line, &why);
        if (status != GM_OK)
            (void)gm_error_at(&why, status, "%s", path);
    }
    gm_buf_fini(&text);
    gm_mem_free(path);
    if (status != GM_LIMIT && status != GM_NO_MEMORY)
        return GM_OK;
    return gm_error_set(err, status, "%s", why.text);
}

/* ---- chat templates ---- */

static enum gm_status template_read(const char *path, const char *name, json_t *templates,
                                    struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, FILE_MAX);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK)
        status = gm_lfs_pointer_check(path, gm_buf_view(&text), err);
    const char *source = text.size_bytes > 0 ? (const char *)text.data : "";
    if (status == GM_OK &&
        json_object_set_new(templates, name, json_stringn_nocheck(source, text.size_bytes)) != 0)
        status = gm_error_no_memory(err);
    gm_buf_fini(&text);
    return status;
}

static enum gm_status template_find(const char *folder, const char *file, const char *name,
                                    json_t *templates, struct gm_error *err)
{
    char *path = gm_path_join(folder, file);
    enum gm_status status = path == NULL ? gm_error_no_memory(err) : GM_OK;
    if (path != NULL && gm_path_exists(path))
        status = template_read(path, name, templates, err);
    gm_mem_free(path);
    return status;
}

/* Collects the folder's chat templates. Template files take precedence over the tokenizer's config,
   which has either one template or a list of named ones. */
static enum gm_status templates_find(const char *folder, const json_t *config, json_t *templates,
                                     struct gm_error *err)
{
    json_t *listed = json_object_get(config, "chat_template");
    const json_t *each;
    size_t i;
    GM_TRY(template_find(folder, "chat_template.jinja", "default", templates, err));
    if (json_object_size(templates) > 0)
        listed = NULL;
    if (json_is_string(listed) && json_object_set(templates, "default", listed) != 0)
        return gm_error_no_memory(err);
    json_array_foreach(listed, i, each)
    {
        const char *name = json_string_value(json_object_get(each, "name"));
        json_t *source = json_object_get(each, "template");
        if (name != NULL && json_is_string(source) && json_object_set(templates, name, source) != 0)
            return gm_error_no_memory(err);
    }
    return template_find(folder, "additional_chat_templates/tool_use.jinja", "tool_use", templates,
                         err);
}

static bool has_model_type(const json_t *model, const char *wanted)
{
    const char *type = json_string_value(json_object_get(model, "model_type"));
    return type != NULL && strcmp(type, wanted) == 0;
}

/* Mistral Small 3.1 ships its template only in its processor's chat_template.json. That file is
   ignored for other families, since a template would change the tokens of their Alpaca records. */
static enum gm_status processor_template_find(const char *folder, const json_t *model,
                                              json_t *templates, struct gm_error *err)
{
    json_t *file;
    if (json_object_size(templates) > 0 || !has_model_type(model, "mistral3"))
        return GM_OK;
    GM_TRY(json_read(folder, "chat_template.json", &file, err));
    json_t *source = json_object_get(file, "chat_template");
    const bool done = !json_is_string(source) || json_object_set(templates, "default", source) == 0;
    json_decref(file);
    return done ? GM_OK : gm_error_no_memory(err);
}

/* Copies "bos_token" and similar keys, each a string or an object, unless an earlier file set
   them. */
static enum gm_status special_tokens_copy(json_t *config, json_t *tokens, struct gm_error *err)
{
    const char *key;
    json_t *value;
    json_object_foreach(config, key, value)
    {
        const char *suffix = strrchr(key, '_');
        json_t *name = json_is_object(value) ? json_object_get(value, "content") : value;
        if (suffix != NULL && strcmp(suffix, "_token") == 0 && json_is_string(name) &&
            json_object_get(tokens, key) == NULL && json_object_set(tokens, key, name) != 0)
            return gm_error_no_memory(err);
    }
    return GM_OK;
}

/* Sets the special token `key` to `id` if no file names it. transformers gets such defaults from
   the tokenizer's class. */
static enum gm_status special_token_default_set(struct gm_model_files *files, const json_t *config,
                                                const char *key, uint32_t id, struct gm_error *err)
{
    if (id == GM_TOKEN_NONE || json_object_get(config, key) != NULL ||
        json_object_get(files->special_tokens, key) != NULL)
        return GM_OK;
    const struct gm_bytes name = gm_tokenizer_token_text(files->tokenizer, id);
    if (name.size_bytes > 0 &&
        json_object_set_new(files->special_tokens, key,
                            json_stringn_nocheck((const char *)name.data, name.size_bytes)) != 0)
        return gm_error_no_memory(err);
    return GM_OK;
}

static enum gm_status special_tokens_find(const char *folder, json_t *config,
                                          struct gm_model_files *files, struct gm_error *err)
{
    json_t *map, *tokens = files->special_tokens;
    GM_TRY(special_tokens_copy(config, tokens, err));
    GM_TRY(special_tokens_copy(json_object_get(config, "extra_special_tokens"), tokens, err));
    GM_TRY(json_read(folder, "special_tokens_map.json", &map, err));
    const enum gm_status status = special_tokens_copy(map, tokens, err);
    json_decref(map);
    GM_TRY(status);
    GM_TRY(special_token_default_set(files, config, "bos_token",
                                     gm_tokenizer_bos_token(files->tokenizer), err));
    return special_token_default_set(files, config, "eos_token", files->end, err);
}

static enum gm_status chat_templates_load(const char *folder, const char *template_path,
                                          json_t *config, struct gm_model_files *files,
                                          struct gm_error *err)
{
    files->templates = json_object();
    files->special_tokens = json_object();
    if (files->templates == NULL || files->special_tokens == NULL)
        return gm_error_no_memory(err);
    GM_TRY(template_path != NULL ? template_read(template_path, "default", files->templates, err)
                                 : templates_find(folder, config, files->templates, err));
    const json_t *source = json_object_get(files->templates, "default");
    if (source != NULL)
        files->chat = gm_chat_format_find(gm_json_bytes(source));
    return GM_OK;
}

/* ---- the EOS and stop tokens ---- */

/* Adds a token to `stops`, unless it is GM_TOKEN_NONE or there already. */
static void model_files_stop_add(struct gm_model_files *voice, uint32_t id)
{
    for (uint32_t i = 0; i < voice->stop_count; i++) {
        if (voice->stops[i] == id)
            return;
    }
    if (id != GM_TOKEN_NONE && voice->stop_count < GM_MODEL_FILES_STOPS_MAX)
        voice->stops[voice->stop_count++] = id;
}

static void stops_add(struct gm_model_files *voice, const json_t *config)
{
    const json_t *ids = json_object_get(config, "eos_token_id");
    const json_t *each;
    size_t i;
    if (json_is_integer(ids) && json_integer_value(ids) >= 0)
        model_files_stop_add(voice, (uint32_t)json_integer_value(ids));
    json_array_foreach(ids, i, each)
        model_files_stop_add(voice, (uint32_t)json_integer_value(each));
}

/* Finds the EOS and stop tokens. The tokenizer's config names EOS as a string or an object, while
   older models give only its id. */
static void eos_token_find(struct gm_model_files *voice, const json_t *config, const json_t *model,
                           const json_t *use)
{
    const json_t *name = json_object_get(config, "eos_token");
    if (json_is_object(name))
        name = json_object_get(name, "content");
    voice->end = json_is_string(name)
                     ? gm_tokenizer_added_token_find(voice->tokenizer, json_string_value(name))
                     : GM_TOKEN_NONE;
    model_files_stop_add(voice, voice->end);
    stops_add(voice, model);
    stops_add(voice, json_object_get(model, "text_config"));
    stops_add(voice, use);
    if (voice->end == GM_TOKEN_NONE && voice->stop_count > 0)
        voice->end = voice->stops[0];
}

/* Returns whether transformers loads this model with LlamaTokenizer, which keeps only the
   vocabulary and merges of tokenizer.json unless "legacy" is set. For other model types it uses the
   file as it is. */
static bool is_rebuilt_by_transformers(const json_t *config, const json_t *model)
{
    const char *class = json_string_value(json_object_get(config, "tokenizer_class"));
    return has_model_type(model, "llama") && !json_is_true(json_object_get(config, "legacy")) &&
           (class == NULL || strstr(class, "LlamaTokenizer") != NULL);
}

static enum gm_status folder_templates_read(const char *folder, json_t *templates,
                                            struct gm_error *err)
{
    json_t *config;
    GM_TRY(json_read(folder, "tokenizer_config.json", &config, err));
    const enum gm_status status = templates_find(folder, config, templates, err);
    json_decref(config);
    return status;
}

bool gm_model_files_adapter_config_fits(const char *adapter, const char *base)
{
    json_t *own = json_object(), *of_base = json_object();
    const bool fits =
        folder_templates_read(adapter, own, NULL) != GM_OK || json_object_size(own) > 0 ||
        folder_templates_read(base, of_base, NULL) != GM_OK || json_object_size(of_base) == 0;
    json_decref(own);
    json_decref(of_base);
    return fits;
}

/* Returns `adapter` if that folder has the file `name`, and otherwise `folder`. */
static const char *folder_choose(const char *adapter, const char *folder, const char *name)
{
    char *path = adapter != NULL ? gm_path_join(adapter, name) : NULL;
    const bool own = path != NULL && gm_path_exists(path);
    gm_mem_free(path);
    return own ? adapter : folder;
}

enum gm_status gm_model_files_open_adapted(const char *folder, const char *adapter,
                                           const char *template_path, struct gm_model_files *out,
                                           struct gm_error *err)
{
    const char *configured = adapter != NULL && gm_model_files_adapter_config_fits(adapter, folder)
                                 ? folder_choose(adapter, folder, "tokenizer_config.json")
                                 : folder;
    *out = (struct gm_model_files){0};
    char *path = gm_path_join(folder_choose(adapter, folder, "tokenizer.json"), "tokenizer.json");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_path_exists(path)
                                ? gm_tokenizer_open(path, &out->tokenizer, err)
                                : gm_error_set(err, GM_NOT_FOUND, "%s: is missing", path);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    json_t *config = NULL, *model = NULL, *use = NULL;
    status = json_read(configured, "tokenizer_config.json", &config, err);
    if (status == GM_OK)
        status = json_read(folder, "config.json", &model, err);
    if (status == GM_OK)
        status = json_read(folder_choose(adapter, folder, "generation_config.json"),
                           "generation_config.json", &use, err);
    if (status == GM_OK) {
        gm_tokenizer_vocab_fit(out->tokenizer,
                               (uint32_t)json_integer_value(json_object_get(model, "vocab_size")));
        eos_token_find(out, config, model, use);
        out->parses = json_is_object(json_object_get(config, "response_template")) ||
                      json_is_object(json_object_get(config, "response_schema"));
        out->spaced =
            gm_tokenizer_is_legacy(out->tokenizer) && is_rebuilt_by_transformers(config, model);
        const char *otherwise =
            json_object_get(config, "chat_template") != NULL ? configured : folder;
        status = chat_templates_load(folder_choose(adapter, otherwise, "chat_template.jinja"),
                                     template_path, config, out, err);
    }
    if (status == GM_OK)
        status = processor_template_find(folder, model, out->templates, err);
    if (status == GM_OK)
        status = special_tokens_find(configured, config, out, err);
    if (status != GM_OK)
        gm_model_files_close(out);
    json_decref(config);
    json_decref(model);
    json_decref(use);
    return status;
}

enum gm_status gm_model_files_open(const char *folder, struct gm_model_files *out,
                                   struct gm_error *err)
{
    return gm_model_files_open_adapted(folder, NULL, NULL, out, err);
}

void gm_model_files_close(struct gm_model_files *voice)
{
    gm_tokenizer_free(voice->tokenizer);
    json_decref(voice->templates);
    json_decref(voice->special_tokens);
    *voice = (struct gm_model_files){0};
}

enum gm_status gm_model_files_has_own_template(const char *adapter, const char *base, bool *out,
                                               struct gm_error *err)
{
    json_t *own = json_object(), *of_base = json_object();
    enum gm_status status = template_find(adapter, "chat_template.jinja", "default", own, err);
    if (status == GM_OK)
        status = folder_templates_read(base, of_base, err);
    const json_t *source = json_object_get(own, "default");
    *out = source != NULL && !json_equal(source, json_object_get(of_base, "default"));
    json_decref(own);
    json_decref(of_base);
    return status;
}

bool gm_model_files_differ(const struct gm_model_files *a, const struct gm_model_files *b)
{
    const json_t *one = json_object_get(a->templates, "default"),
                 *other = json_object_get(b->templates, "default");
    return !gm_tokenizer_equal(a->tokenizer, b->tokenizer) || a->end != b->end ||
           (one != NULL && !json_equal(one, other));
}
