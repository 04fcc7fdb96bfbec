#include "training/trainer/result/result_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/text/chat_defaults.h"
#include "foundations/text/model_files.h"
#include "training/model/adapter.h"
#include "training/model/config_file.h"
#include "training/model/families/exported.h"
#include "training/model/fingerprint.h"
#include "training/model/wrapper.h"
#include "training/trainer/result/result_prompting.h"

enum { FILE_MAX = 64 << 20 };

#define LICENCE_NAMES "LICENSE", "LICENSE.txt", "LICENSE.md", "NOTICE"

const char gm_result_tower_file[] = "missing_tower.json";
const char *const gm_result_licences[] = {LICENCE_NAMES, NULL};

/* The field of a packed config that holds the other files. No model's config uses this name. */
static const char inside[] = "gradmill_files";
static const char template_field[] = "\"chat_template\""; /* as spelled in tokenizer_config.json */
static const char *const names[] = {
    "tokenizer.json",
    "tokenizer_config.json",
    "special_tokens_map.json",
    "added_tokens.json",
    "chat_template.jinja",
    "generation_config.json",
    LICENCE_NAMES,
    "chat_template.json", /* This and the next four are only for models with a vision tower. */
    "preprocessor_config.json",
    "processor_config.json",
    "video_preprocessor_config.json",
    gm_result_tower_file,
    gm_model_overrides_file, /* This and the rest are never copied from a base model. */
    gm_prompting_file,
    gm_prompting_original_file,
};
enum {
    TOKENIZER_CONFIG = 1,
    SPECIAL_TOKENS,
    TEMPLATE = 4,
    GENERATION,
    LICENCES,
    PROCESSOR_TEMPLATE = LICENCES + 4,
    NAMES = sizeof names / sizeof *names,
    TOWER_NOTE = NAMES - 4,
    OVERRIDES,
    PROMPTING,
    ORIGINAL_TEMPLATE
};

static bool is_adapter(const json_t *config)
{
    return json_object_get(config, "peft_type") != NULL;
}

/* ---- packing ---- */

/* Reads a text file into the JSON object `files` under `name`, and frees `path`. */
static enum gm_status file_add(json_t *files, const char *name, char *path, struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, FILE_MAX);
    enum gm_status status = path == NULL ? gm_error_no_memory_for(err, "a model's files")
                                         : gm_file_read(path, &text, err);
    if (status == GM_OK &&
        json_object_set_new(files, name, json_stringn((const char *)text.data, text.size_bytes)) !=
            0)
        status = gm_error_set(err, GM_INVALID, "%s: is not valid UTF-8", path);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

/* Adds the folder's files to `files`, replacing any entries of the same name. */
static enum gm_status files_add(json_t *files, const struct gm_model *model, const char *folder,
                                struct gm_error *err)
{
    for (int i = 0; i < (gm_wrapper_is_multimodal(model) ? OVERRIDES : PROCESSOR_TEMPLATE); i++) {
        const enum gm_status status =
            file_add(files, names[i], gm_path_join(folder, names[i]), err);
        /* A licence or other optional file that is not UTF-8 is skipped, and fails no job. */
        if (status != GM_NOT_FOUND && (status != GM_INVALID || i < LICENCES))
            GM_TRY(status);
    }
    return GM_OK;
}

/* Lets an adapter's files, and a template in its tokenizer's config, override the base's. */
static enum gm_status adapter_files_add(json_t *files, const struct gm_model *model,
                                        const char *base, const char *adapter, struct gm_error *err)
{
    json_t *own = json_object();
    enum gm_status status = files_add(own, model, adapter, err);
    if (!gm_model_files_adapter_config_fits(adapter, base)) {
        (void)json_object_del(own, names[TOKENIZER_CONFIG]);
        (void)json_object_del(own, names[SPECIAL_TOKENS]);
    }
    if (json_object_get(own, names[TEMPLATE]) != NULL)
        (void)json_object_del(files, names[PROCESSOR_TEMPLATE]);
    const char *config = json_string_value(json_object_get(own, names[TOKENIZER_CONFIG]));
    if (config != NULL && strstr(config, template_field) != NULL)
        (void)json_object_del(files, names[TEMPLATE]);
    if (status == GM_OK && json_object_update(files, own) != 0)
        status = gm_error_no_memory_for(err, "a model's files");
    json_decref(own);
    return status;
}

static enum gm_status json_append(const json_t *root, size_t flags, struct gm_buf *out,
                                  struct gm_error *err)
{
    char *text = json_dumps(root, flags);
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    gm_mem_free(text);
    return text != NULL && out->status == GM_OK ? GM_OK
                                                : gm_error_no_memory_for(err, "a model's files");
}

/* Renames the template in the tokenizer's config, which llama.cpp would prefer to ours. The file is
   not parsed: its "model_max_length" is often 10^30, which is beyond Jansson's integers. */
static enum gm_status other_templates_hide(json_t *files, struct gm_error *err)
{
    (void)json_object_del(files, names[PROCESSOR_TEMPLATE]);
    const char *text = json_string_value(json_object_get(files, names[TOKENIZER_CONFIG]));
    const char *field = text == NULL ? NULL : strstr(text, template_field);
    if (field == NULL)
        return GM_OK;
    json_t *changed = json_sprintf("%.*s\"base_%s", (int)(field - text), text, field + 1);
    return json_object_set_new(files, names[TOKENIZER_CONFIG], changed) == 0
               ? GM_OK
               : gm_error_no_memory_for(err, "a model's files");
}

/* The generation config gets 15 digits, which keep 0.6 from becoming 0.59999999999999998. */
static enum gm_status json_set(json_t *files, int name, const json_t *root, struct gm_error *err)
{
    const int digits = name == GENERATION ? 15 : 17;
    char *text = json_dumps(root, JSON_INDENT(2) | JSON_REAL_PRECISION(digits));
    const bool done =
        text != NULL && json_object_set_new(files, names[name], json_sprintf("%s\n", text)) == 0;
    gm_mem_free(text);
    return done ? GM_OK : gm_error_no_memory_for(err, "a model's files");
}

static enum gm_status template_add(json_t *files, const struct gm_job *job, struct gm_error *err)
{
    GM_TRY(file_add(files, names[TEMPLATE], gm_job_path(job, job->chat_template), err));
    return other_templates_hide(files, err);
}

static enum gm_status prompting_add(json_t *files, const struct gm_job *job, struct gm_error *err)
{
    struct gm_prompting prompting;
    enum gm_status status = gm_prompting_make(job, &prompting, err);
    if (status == GM_OK && prompting.record != NULL)
        status = json_set(files, PROMPTING, prompting.record, err);
    if (status == GM_OK && prompting.template != NULL)
        status = json_object_set(files, names[TEMPLATE], prompting.template) == 0 &&
                         json_object_set(files, names[ORIGINAL_TEMPLATE], prompting.original) == 0
                     ? other_templates_hide(files, err)
                     : gm_error_no_memory_for(err, "a model's files");
    gm_prompting_fini(&prompting);
    return status;
}

/* Returns the ids of "eos_token_id", which is a number or a list, as a new list. */
static json_t *stops_list(const json_t *config)
{
    json_t *ids = json_object_get(config, "eos_token_id");
    if (json_is_array(ids))
        return json_copy(ids);
    return json_is_integer(ids) ? json_pack("[O]", ids) : json_array();
}

/* Adds a stop token to the generation config. If there is none, it starts from the token ids in the
   model's config, as transformers does. */
static enum gm_status stop_token_add(json_t *files, const struct gm_model *model, uint32_t token,
                                     struct gm_error *err)
{
    const char *text = json_string_value(json_object_get(files, names[GENERATION]));
    json_t *use = text == NULL ? NULL : json_loads(text, 0, NULL);
    if (!json_is_object(use)) {
        json_t *config = json_loads(model->config_text, 0, NULL);
        json_t *inner = json_object_get(config, "text_config");
        if (inner != NULL)
            (void)json_object_update_missing(config, inner);
        json_decref(use);
        use = json_pack("{sO*sO*sO*}", "bos_token_id", json_object_get(config, "bos_token_id"),
                        "eos_token_id", json_object_get(config, "eos_token_id"), "pad_token_id",
                        json_object_get(config, "pad_token_id"));
        json_decref(config);
    }
    json_t *stops = stops_list(use);
    bool known = false;
    for (size_t i = 0; i < json_array_size(stops); i++)
        known = known || json_integer_value(json_array_get(stops, i)) == token;
    enum gm_status status = GM_OK;
    if (!known)
        status = json_array_append_new(stops, json_integer(token)) == 0 &&
                         json_object_set(use, "eos_token_id", stops) == 0
                     ? json_set(files, GENERATION, use, err)
                     : gm_error_no_memory_for(err, "a model's files");
    json_decref(stops);
    json_decref(use);
    return status;
}

/* Keeps the stop tokens of an adapter whose training is continued. */
static enum gm_status stops_inherit(json_t *files, const struct gm_model *model,
                                    const char *adapter, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    struct gm_json *use = gm_json_find(adapter, names[GENERATION]);
    if (use != NULL) {
        json_t *stops = stops_list(use->root);
        for (size_t i = 0; i < json_array_size(stops) && status == GM_OK; i++)
            status = stop_token_add(files, model,
                                    (uint32_t)json_integer_value(json_array_get(stops, i)), err);
        json_decref(stops);
    }
    gm_json_free(use);
    return status;
}

static enum gm_status config_pack(const char *config_text, json_t *files, const char *base_name,
                                  struct gm_buf *out, struct gm_error *err)
{
    json_t *config = json_loads(config_text, 0, NULL);
    const bool named =
        base_name == NULL || !is_adapter(config) ||
        json_object_set_new(config, "base_model_name_or_path", json_string(base_name)) == 0;
    const enum gm_status status = named && json_object_set(config, inside, files) == 0
                                      ? json_append(config, JSON_COMPACT, out, err)
                                      : gm_error_no_memory_for(err, "a model's files");
    json_decref(config);
    return status;
}

/* Records which base has the vision tower, unless the base itself came with such a note. */
static enum gm_status tower_note_add(json_t *files, const char *base_name, struct gm_error *err)
{
    if (json_object_get(files, names[TOWER_NOTE]) != NULL)
        return GM_OK;
    json_t *note = json_pack("{ss}", "base", base_name);
    char *text = json_dumps(note, 0);
    const bool done = text != NULL && json_object_set_new(files, names[TOWER_NOTE],
                                                          json_sprintf("%s\n", text)) == 0;
    gm_mem_free(text);
    json_decref(note);
    return done ? GM_OK : gm_error_no_memory_for(err, "a model's files");
}

enum gm_status gm_result_files_pack_job(const struct gm_composed *composed, const char *base_name,
                                        struct gm_buf *out, struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const struct gm_model *model = composed->model;
    if (job->base == NULL) {
        gm_buf_append(out, model->config_text, strlen(model->config_text));
        return out->status;
    }
    const struct gm_model *whole = model->base != NULL ? model->base : model;
    const uint32_t turn_end =
        job->data.kind == GM_DATA_TEXT ? composed->text.turn_end : GM_TOKEN_NONE;
    json_t *files = json_object();
    enum gm_status status = files_add(files, model, job->base, err);
    if (status == GM_OK && job->tokenizer_from)
        status = adapter_files_add(files, model, job->base, job->from, err);
    if (status == GM_OK && model->base != NULL && json_object_size(job->model.overrides) > 0)
        status = json_set(files, OVERRIDES, job->model.overrides, err);
    if (status == GM_OK && model->base == NULL && gm_wrapper_is_multimodal(model))
        status = tower_note_add(files, base_name != NULL ? base_name : job->model.base, err);
    if (status == GM_OK && job->chat_template != NULL)
        status = template_add(files, job, err);
    if (status == GM_OK)
        status = prompting_add(files, job, err);
    if (status == GM_OK && job->adapter.from != NULL)
        status = stops_inherit(files, whole, job->from, err);
    if (status == GM_OK && turn_end != GM_TOKEN_NONE)
        status = stop_token_add(files, whole, turn_end, err);
    if (status == GM_OK)
        status = config_pack(model->config_text, files, base_name, out, err);
    json_decref(files);
    return status;
}

/* The base's path is made absolute, so that the adapter finds it from any working directory. */
enum gm_status gm_result_files_pack_local(const struct gm_composed *composed, struct gm_buf *out,
                                          struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    char base[GM_PATH_MAX];
    const bool found =
        job->base != NULL && !job->base_pulled && gm_path_resolve(job->base, base, NULL) == GM_OK;
    return gm_result_files_pack_job(composed, found ? base : NULL, out, err);
}

/* ---- writing ---- */

static enum gm_status text_write(const char *folder, const char *name, struct gm_bytes text,
                                 struct gm_error *err)
{
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_file_write(path, 0644, text, err);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_result_file_remove(const char *folder, const char *name, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    return gm_path_is_taken(gm_path_make(path, folder, name)) ? gm_path_remove(path, err) : GM_OK;
}

/* The file with the original template is ours only if the folder's template has our defaults. */
static bool template_has_defaults(const char *folder)
{
    json_t *files = json_object();
    (void)file_add(files, names[TEMPLATE], gm_path_join(folder, names[TEMPLATE]), NULL);
    const char *source = json_string_value(json_object_get(files, names[TEMPLATE]));
    const bool found = source != NULL && gm_chat_defaults_preamble_skip(source) != source;
    json_decref(files);
    return found;
}

/* Writes only files with known names, whatever else the packed text contains. A merge writes over
 * its adapter's files, so those that describe only the adapter are removed first. */
static enum gm_status files_write(const json_t *files, const char *folder, struct gm_error *err)
{
    if (json_object_get(files, names[ORIGINAL_TEMPLATE]) == NULL && template_has_defaults(folder)) {
        GM_TRY(gm_result_file_remove(folder, names[ORIGINAL_TEMPLATE], err));
        if (json_object_get(files, names[TEMPLATE]) == NULL)
            GM_TRY(gm_result_file_remove(folder, names[TEMPLATE], err));
    }
    for (int i = TOWER_NOTE; i < ORIGINAL_TEMPLATE; i++)
        GM_TRY(gm_result_file_remove(folder, names[i], err));
    for (int i = 0; i < NAMES; i++) {
        const json_t *text = json_object_get(files, names[i]);
        if (json_is_string(text))
            GM_TRY(text_write(folder, names[i],
                              (struct gm_bytes){(const uint8_t *)json_string_value(text),
                                                json_string_length(text)},
                              err));
    }
    return GM_OK;
}

/* Corrects the weights' type in a config, and returns whether it had named another type. */
static bool config_dtype_fix(json_t *config, const char *right)
{
    static const char *const fields[] = {"dtype", "torch_dtype"}; /* new and old field name */
    bool changed = false;
    if (json_object_get(config, "text_config") != NULL) {
        changed = config_dtype_fix(json_object_get(config, "text_config"), right);
        changed = config_dtype_fix(json_object_get(config, "vision_config"), right) || changed;
    }
    for (int i = 0; i < 2; i++) {
        const char *type = json_string_value(json_object_get(config, fields[i]));
        if (type == NULL || strcmp(type, right) == 0)
            continue;
        changed = json_object_set_new(config, fields[i], json_string(right)) == 0 || changed;
    }
    return changed;
}

/* Moves the field that says how an adapter's base was quantized to a file of its own. Without the
   field, that file is removed, since it would be left from an earlier result. */
static enum gm_status quant_write(json_t *config, const char *folder, struct gm_error *err)
{
    char *path = gm_path_join(folder, gm_adapter_quant_file);
    json_t *note =
        json_pack("{sO}", gm_adapter_quant_field, json_object_get(config, gm_adapter_quant_field));
    struct gm_buf text;
    gm_buf_init(&text, FILE_MAX);
    enum gm_status status = GM_OK;
    if (path == NULL) {
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    } else if (json_object_del(config, gm_adapter_quant_field) == 0) {
        status = json_append(note, 0, &text, err);
        gm_buf_append(&text, "\n", 1);
        if (status == GM_OK)
            status = gm_file_write(path, 0644, gm_buf_view(&text), err);
    } else {
        status = gm_result_file_remove(folder, gm_adapter_quant_file, err);
    }
    gm_buf_fini(&text);
    json_decref(note);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_result_files_write(struct gm_bytes packed, const char *folder,
                                     struct gm_error *err)
{
    json_t *config = json_loadb((const char *)packed.data, packed.size_bytes, 0, NULL);
    enum gm_status status = files_write(json_object_get(config, inside), folder, err);
    if (status == GM_OK && is_adapter(config))
        status = quant_write(config, folder, err);
    const bool opened = json_object_del(config, inside) == 0;
    if (opened) /* A merged model's weights are no longer quantized. */
        (void)json_object_del(config, "quantization_config");
    const bool mended = config_dtype_fix(config, "float32");
    const char *name = is_adapter(config) ? gm_adapter_config_file : "config.json";
    struct gm_buf text;
    gm_buf_init(&text, FILE_MAX);
    if (status == GM_OK && (opened || mended))
        status = json_append(config, JSON_INDENT(2), &text, err);
    if (status == GM_OK && (opened || mended))
        gm_buf_append(&text, "\n", 1);
    if (status == GM_OK)
        status = text_write(folder, name, opened || mended ? gm_buf_view(&text) : packed, err);
    gm_buf_fini(&text);
    json_decref(config);
    return status;
}

char *gm_result_weights_path(const char *folder)
{
    char *adapter = gm_path_join(folder, gm_adapter_weights_file);
    if (adapter == NULL || gm_path_exists(adapter))
        return adapter;
    gm_mem_free(adapter);
    return gm_path_join(folder, "model.safetensors");
}

enum gm_status gm_result_config_set_bf16(const char *folder, struct gm_error *err)
{
    struct gm_buf text, out;
    char *path = gm_path_join(folder, "config.json");
    gm_buf_init(&text, GM_JSON_SIZE_MAX);
    gm_buf_init(&out, 2 * GM_JSON_SIZE_MAX);
    enum gm_status status = path == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                         : gm_file_read(path, &text, err);
    json_t *config =
        status == GM_OK ? json_loadb((const char *)text.data, text.size_bytes, 0, NULL) : NULL;
    if (config != NULL && !gm_exported_is_config(config)) { /* Exported graphs have no "dtype". */
        if (!config_dtype_fix(config, "bfloat16"))
            (void)json_object_set_new(config, "dtype", json_string("bfloat16"));
        status = json_append(config, JSON_INDENT(2), &out, err);
        if (status == GM_OK)
            status = text_write(folder, "config.json", gm_buf_view(&out), err);
    }
    json_decref(config);
    gm_buf_fini(&text);
    gm_buf_fini(&out);
    gm_mem_free(path);
    return status;
}

/* ---- merging an adapter into its base ---- */

bool gm_result_files_lack_vision_tower(const char *folder)
{
    return gm_pretrained_has(folder, names[TOWER_NOTE]) &&
           !gm_pretrained_has(folder, gm_adapter_config_file);
}

/* Adds the prompt defaults. An adapter from another program has none, but may use its base's. */
static enum gm_status prompt_defaults_add(json_t *files, const char *base, const char *adapter,
                                          struct gm_error *err)
{
    const char *folder = adapter;
    if (!gm_pretrained_has(adapter, names[PROMPTING]) && template_has_defaults(base) &&
        json_object_get(files, names[TEMPLATE]) != NULL) {
        bool own;
        GM_TRY(gm_model_files_has_own_template(adapter, base, &own, err));
        folder = own ? adapter : base;
    }
    for (int i = PROMPTING; i < NAMES && gm_pretrained_has(folder, names[PROMPTING]); i++) {
        if (gm_pretrained_has(folder, names[i]))
            GM_TRY(file_add(files, names[i], gm_path_join(folder, names[i]), err));
    }
    return GM_OK;
}

enum gm_status gm_result_files_merge(const struct gm_model *whole, const char *base,
                                     const char *adapter, const char *folder, struct gm_error *err)
{
    struct gm_buf packed;
    json_t *files = json_object();
    gm_buf_init(&packed, SIZE_MAX);
    enum gm_status status = files_add(files, whole, base, err);
    if (status == GM_OK)
        status = adapter_files_add(files, whole, base, adapter, err);
    if (status == GM_OK)
        status = prompt_defaults_add(files, base, adapter, err);
    if (status == GM_OK)
        status = config_pack(whole->config_text, files, NULL, &packed, err);
    if (status == GM_OK)
        status = gm_result_files_write(gm_buf_view(&packed), folder, err);
    gm_buf_fini(&packed);
    json_decref(files);
    return status;
}

/* ---- removing ---- */

static const char *const adapter_names[] = {gm_adapter_config_file, gm_adapter_weights_file,
                                            gm_adapter_quant_file, gm_fingerprint_file};
enum { ADAPTER_NAMES = sizeof adapter_names / sizeof *adapter_names };

enum gm_status gm_result_files_adapter_remove(const char *folder, struct gm_error *err)
{
    for (int i = 0; i < ADAPTER_NAMES; i++)
        GM_TRY(gm_result_file_remove(folder, adapter_names[i], err));
    return GM_OK;
}

bool gm_result_file_is_replaced(const char *folder, const char *name)
{
    const bool whole = gm_pretrained_has(folder, "model.safetensors");
    for (int i = 0; i < ADAPTER_NAMES; i++) {
        if (strcmp(name, adapter_names[i]) == 0)
            return gm_pretrained_has(folder, gm_adapter_weights_file);
    }
    bool copied = strcmp(name, names[ORIGINAL_TEMPLATE]) == 0 && template_has_defaults(folder);
    for (int i = 0; i < ORIGINAL_TEMPLATE; i++)
        copied |= (i < LICENCES || i >= TOWER_NOTE) && strcmp(name, names[i]) == 0;
    if (copied)
        return whole || gm_pretrained_has(folder, gm_adapter_weights_file);
    return whole && (strcmp(name, "config.json") == 0 || strcmp(name, "model.safetensors") == 0);
}
