#include "text/model_files.h"

#include <string.h>
#include <unistd.h>

#include <jansson.h>

#include "base/file.h"
#include "base/json_decode.h"
#include "base/mem.h"

enum { FILE_MAX = 16 << 20 };

/* *out is NULL if the file is missing or is not JSON: none of these files is required. One that is
   beyond a limit is refused, because ignoring it would change the tokens. */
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
        if (status != GM_OK)
            (void)gm_error_at(&why, status, "%s", path);
    }
    gm_buf_fini(&text);
    gm_mem_free(path);
    if (status != GM_LIMIT && status != GM_NO_MEMORY)
        return GM_OK;
    return gm_error_set(err, status, "%s", why.text);
}

/* ---- the template ---- */

static const struct gm_chat_format *template_of(const json_t *text)
{
    if (!json_is_string(text))
        return NULL;
    return gm_chat_find(
        (struct gm_bytes){(const uint8_t *)json_string_value(text), json_string_length(text)});
}

/* A text, or several with names, of which "default" is meant. */
static const struct gm_chat_format *template_find(const json_t *config)
{
    const json_t *template = json_object_get(config, "chat_template");
    const json_t *each;
    size_t i;
    json_array_foreach(template, i, each)
    {
        const char *name = json_string_value(json_object_get(each, "name"));
        if (name != NULL && strcmp(name, "default") == 0)
            return template_of(json_object_get(each, "template"));
    }
    return template_of(template);
}

/* A file of its own goes before what the config says. */
static const struct gm_chat_format *chat_find(const char *folder, const json_t *config)
{
    struct gm_buf text;
    char *path = gm_path_join(folder, "chat_template.jinja");
    gm_buf_init(&text, FILE_MAX);
    const bool own = path != NULL && gm_file_read(path, &text, NULL) == GM_OK;
    const struct gm_chat_format *found =
        own ? gm_chat_find(gm_buf_view(&text)) : template_find(config);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return found;
}

/* ---- the end ---- */

static void stop_add(struct gm_model_files *voice, uint32_t id)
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
        stop_add(voice, (uint32_t)json_integer_value(ids));
    json_array_foreach(ids, i, each) stop_add(voice, (uint32_t)json_integer_value(each));
}

/* The tokenizer's config names it, as a text or as an object; older models have only its id. */
static void end_find(struct gm_model_files *voice, const json_t *config, const json_t *model,
                     const json_t *use)
{
    const json_t *name = json_object_get(config, "eos_token");
    if (json_is_object(name))
        name = json_object_get(name, "content");
    voice->end = json_is_string(name) ? gm_tokenizer_find(voice->tokenizer, json_string_value(name))
                                      : GM_TOKEN_NONE;
    stop_add(voice, voice->end);
    stops_add(voice, model);
    stops_add(voice, use);
    if (voice->end == GM_TOKEN_NONE && voice->stop_count > 0)
        voice->end = voice->stops[0];
}

enum gm_status gm_model_files_open(const char *folder, struct gm_model_files *out,
                                   struct gm_error *err)
{
    *out = (struct gm_model_files){0};
    char *path = gm_path_join(folder, "tokenizer.json");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = access(path, F_OK) == 0
                                ? gm_tokenizer_open(path, &out->tokenizer, err)
                                : gm_error_set(err, GM_NOT_FOUND, "%s: is missing", path);
    gm_mem_free(path);
    if (status != GM_OK)
        return status;
    json_t *config = NULL, *model = NULL, *use = NULL;
    status = json_read(folder, "tokenizer_config.json", &config, err);
    if (status == GM_OK)
        status = json_read(folder, "config.json", &model, err);
    if (status == GM_OK)
        status = json_read(folder, "generation_config.json", &use, err);
    if (status == GM_OK) {
        out->chat = chat_find(folder, config);
        end_find(out, config, model, use);
    } else {
        gm_model_files_close(out);
    }
    json_decref(config);
    json_decref(model);
    json_decref(use);
    return status;
}

enum gm_status gm_model_files_open_with(const char *folder, const char *template_path,
                                        struct gm_model_files *out, struct gm_error *err)
{
    struct gm_buf text;
    GM_TRY(gm_model_files_open(folder, out, err));
    if (template_path == NULL)
        return GM_OK;
    gm_buf_init(&text, FILE_MAX);
    const enum gm_status status = gm_file_read(template_path, &text, err);
    out->chat = gm_chat_find(gm_buf_view(&text));
    gm_buf_fini(&text);
    if (status != GM_OK)
        gm_model_files_close(out);
    return status;
}

void gm_model_files_close(struct gm_model_files *voice)
{
    gm_tokenizer_free(voice->tokenizer);
    *voice = (struct gm_model_files){0};
}
