#include "train/result_files.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "model/adapter.h"
#include "model/json.h"
#include "model/pretrained.h"

enum { FILE_MAX = 64 << 20 };

/* The field that has the others; no config of a model has one of this name. */
static const char inside[] = "gradmill_files";
static const char *const names[] = {
    "tokenizer.json",
    "tokenizer_config.json",
    "special_tokens_map.json",
    "added_tokens.json",
    "chat_template.jinja",
    "generation_config.json",
    "LICENSE",
    "LICENSE.txt",
    "LICENSE.md",
    "NOTICE",
};
enum { NAMES = sizeof names / sizeof *names, LICENCES = 6 }; /* from there on */

static bool is_adapter(const json_t *config)
{
    return json_object_get(config, "peft_type") != NULL;
}

/* ---- packing ---- */

static enum gm_status file_add(json_t *files, const char *folder, const char *name,
                               struct gm_error *err)
{
    struct gm_buf text;
    char *path = gm_path_join(folder, name);
    gm_buf_init(&text, FILE_MAX);
    enum gm_status status = path == NULL ? GM_NO_MEMORY : gm_file_read(path, &text, err);
    gm_mem_free(path);
    if (status == GM_OK &&
        json_object_set_new(files, name, json_stringn((const char *)text.data, text.size_bytes)) !=
            0)
        status = gm_error_set(err, GM_INVALID, "%s/%s: is not valid UTF-8", folder, name);
    gm_buf_fini(&text);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

static enum gm_status json_append(const json_t *root, size_t flags, struct gm_buf *out,
                                  struct gm_error *err)
{
    char *text = json_dumps(root, flags);
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    gm_mem_free(text);
    return text != NULL && out->status == GM_OK
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory for a model's files");
}

enum gm_status gm_result_files_pack(const char *config_text, const char *base,
                                    const char *base_name, struct gm_buf *out, struct gm_error *err)
{
    if (base == NULL) {
        gm_buf_append(out, config_text, strlen(config_text));
        return out->status;
    }
    json_t *files = json_object();
    json_t *config = json_loads(config_text, 0, NULL);
    enum gm_status status = GM_OK;
    for (int i = 0; i < NAMES && status == GM_OK; i++) {
        status = file_add(files, base, names[i], err);
        if (status == GM_INVALID && i >= LICENCES) /* an old encoding is no reason not to train */
            status = GM_OK;
    }
    const bool named =
        base_name == NULL || !is_adapter(config) ||
        json_object_set_new(config, "base_model_name_or_path", json_string(base_name)) == 0;
    if (status == GM_OK && (!named || json_object_set(config, inside, files) != 0))
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory for a model's files");
    if (status == GM_OK)
        status = json_append(config, JSON_COMPACT, out, err);
    json_decref(files);
    json_decref(config);
    return status;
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

/* Only files that we know are written, whatever the text names. */
static enum gm_status files_write(const json_t *files, const char *folder, struct gm_error *err)
{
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

/* True: the config said another type than that of the weights. */
static bool type_mend(json_t *config, const char *right)
{
    static const char *const fields[] = {"dtype", "torch_dtype"}; /* the new name, the old one */
    bool changed = false;
    for (int i = 0; i < 2; i++) {
        const char *type = json_string_value(json_object_get(config, fields[i]));
        if (type == NULL || strcmp(type, right) == 0)
            continue;
        changed = json_object_set_new(config, fields[i], json_string(right)) == 0 || changed;
    }
    return changed;
}

/* Moves the field that says how an adapter's base was quantized to a file of its own. Without the
   field that file goes, as it would be that of an earlier result. */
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
    } else if (unlink(path) != 0 && errno != ENOENT) {
        status = gm_error_errno(err, errno, path, "cannot remove");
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
    if (opened) /* a merged model has the decoded weights */
        (void)json_object_del(config, "quantization_config");
    const bool mended = type_mend(config, "float32");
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

/* ---- an adapter and its base as one ---- */

static enum gm_status model_write(const struct gm_pretrained *model, const char *path,
                                  struct gm_error *err)
{
    struct gm_safetensors_writer *writer;
    GM_TRY(gm_weights_writer_new(model->model, path, &writer, err));
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < model->model->param_count && status == GM_OK; i++) {
        const uint64_t count = gm_tensor_count(&model->model->params[i].desc);
        float *data = gm_mem_new(count, sizeof *data);
        status = data == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                              : gm_pretrained_read(model, i, data, err);
        if (status == GM_OK)
            status = gm_safetensors_writer_write(writer, data, count * sizeof *data, err);
        gm_mem_free(data);
    }
    if (status == GM_OK)
        return gm_safetensors_writer_commit(writer, err);
    gm_safetensors_writer_discard(writer);
    return status;
}

static enum gm_status merged_write(const struct gm_pretrained *model, const char *folder,
                                   struct gm_error *err)
{
    struct gm_buf packed;
    char *path = gm_path_join(folder, "model.safetensors");
    gm_buf_init(&packed, SIZE_MAX);
    enum gm_status status = path == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                         : gm_result_files_pack(model->model->config_text,
                                                                model->folder, NULL, &packed, err);
    if (status == GM_OK)
        status = gm_result_files_write(gm_buf_view(&packed), folder, err);
    if (status == GM_OK)
        status = model_write(model, path, err);
    gm_buf_fini(&packed);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_result_files_merge(const char *folder, struct gm_error *err)
{
    const char *const adapter[] = {gm_adapter_config_file, gm_adapter_weights_file};
    struct gm_pretrained model;
    GM_TRY(gm_pretrained_open(folder, &model, err));
    enum gm_status status =
        model.adapted == NULL
            ? gm_error_set(err, GM_USAGE, "--merge: %s holds no adapter, but a whole model", folder)
            : merged_write(&model, folder, err);
    gm_pretrained_close(&model);
    if (status == GM_OK)
        status = quant_write(NULL, folder, err);
    for (int i = 0; i < 2 && status == GM_OK; i++) {
        char *path = gm_path_join(folder, adapter[i]);
        if (path == NULL)
            status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        else if (unlink(path) != 0)
            status = gm_error_errno(err, errno, path, "cannot remove");
        gm_mem_free(path);
    }
    return status;
}

char *gm_result_files_weights(const char *folder)
{
    char *adapter = gm_path_join(folder, gm_adapter_weights_file);
    if (adapter == NULL || access(adapter, F_OK) == 0)
        return adapter;
    gm_mem_free(adapter);
    return gm_path_join(folder, "model.safetensors");
}

/* ---- half the size ---- */

enum { PART = 1 << 16 };

/* To the nearest, among two equally near to the even one; what is no number stays none. */
static uint16_t bf16_of(float value)
{
    uint32_t bits;
    memcpy(&bits, &value, sizeof bits);
    if (value != value)
        return (uint16_t)(bits >> 16 | 0x40);
    return (uint16_t)((bits + 0x7fff + (bits >> 16 & 1)) >> 16);
}

static enum gm_status tensor_halve(const struct gm_safetensors *file,
                                   const struct gm_safetensors_entry *entry, float *values,
                                   struct gm_safetensors_writer *writer, struct gm_error *err)
{
    const uint64_t count = gm_safetensors_element_count(entry);
    uint8_t halves[2 * PART];
    for (uint64_t first = 0; first < count; first += PART) {
        const uint64_t part = count - first < PART ? count - first : PART;
        GM_TRY(gm_safetensors_read_f32(file, entry, first, part, values, err));
        for (uint64_t i = 0; i < part; i++) {
            const uint16_t half = bf16_of(values[i]);
            halves[2 * i] = (uint8_t)half;
            halves[2 * i + 1] = (uint8_t)(half >> 8);
        }
        GM_TRY(gm_safetensors_writer_write(writer, halves, 2 * part, err));
    }
    return GM_OK;
}

static enum gm_status model_halve(const struct gm_safetensors *file, const char *path,
                                  struct gm_error *err)
{
    struct gm_safetensors_writer *writer = NULL;
    struct gm_safetensors_item *items = gm_mem_new(file->count, sizeof *items);
    float *values = gm_mem_new(PART, sizeof *values);
    enum gm_status status = items == NULL || values == NULL
                                ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                : GM_OK;
    for (uint32_t i = 0; i < file->count && status == GM_OK; i++)
        items[i] = (struct gm_safetensors_item){
            file->entries[i].name,
            gm_tensor_desc_make(GM_DTYPE_BF16, file->entries[i].rank, file->entries[i].dims)};
    if (status == GM_OK)
        status = gm_safetensors_writer_new(path, file->count, items, &writer, err);
    for (uint32_t i = 0; i < file->count && status == GM_OK; i++)
        status = tensor_halve(file, &file->entries[i], values, writer, err);
    gm_mem_free(items);
    gm_mem_free(values);
    if (status == GM_OK)
        return gm_safetensors_writer_commit(writer, err);
    gm_safetensors_writer_discard(writer);
    return status;
}

static enum gm_status config_halve(const char *folder, struct gm_error *err)
{
    struct gm_buf text, out;
    char *path = gm_path_join(folder, "config.json");
    gm_buf_init(&text, GM_JSON_SIZE_MAX);
    gm_buf_init(&out, 2 * GM_JSON_SIZE_MAX);
    enum gm_status status = path == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                         : gm_file_read(path, &text, err);
    json_t *config =
        status == GM_OK ? json_loadb((const char *)text.data, text.size_bytes, 0, NULL) : NULL;
    if (config != NULL) {
        if (!type_mend(config, "bfloat16"))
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

enum gm_status gm_result_files_halve(const char *folder, struct gm_error *err)
{
    struct gm_safetensors *file;
    char *path = gm_result_files_weights(folder);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const bool whole = strcmp(strrchr(path, '/') + 1, gm_adapter_weights_file) != 0;
    enum gm_status status = gm_safetensors_open(path, &file, err);
    if (status == GM_OK) {
        status = model_halve(file, path, err);
        gm_safetensors_close(file);
    }
    gm_mem_free(path);
    return status == GM_OK && whole ? config_halve(folder, err) : status;
}
