#include "training/model/base_manifest.h"

#include <stdio.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/memory.h"
#include "foundations/hub/hub.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/schema.h"

enum {
    VERSION = 1,
    VERSION_CONFIG = 2,
    CONFIG_ITEMS = 5,
    /* Uploading a smaller tokenizer is faster than fetching it from the Hub. */
    TOKENIZER_BYTES_MIN = 64 << 10,
};
/* This limit keeps the sum of all tensors' sizes from overflowing. */
#define TENSOR_BYTES_MAX (UINT64_C(1) << 40)

const char gm_base_tokenizer_file[] = "tokenizer.json";

#define MODEL(...) GM_SCHEMA_FIELD(struct gm_hub_model, __VA_ARGS__)
static const struct gm_schema_field model_fields[] = {
    MODEL(0, name, &gm_schema_text),
    MODEL(1, revision, &gm_schema_text),
    GM_SCHEMA_END,
};

#define TENSOR(...) GM_SCHEMA_FIELD(struct gm_base_tensor, __VA_ARGS__)
static const struct gm_schema_field tensor_fields[] = {
    TENSOR(0, name, &gm_schema_text),
    TENSOR(1, dtype, &gm_schema_uint),
    TENSOR(2, quant, &gm_schema_uint),
    TENSOR(3, transpose, &gm_schema_bit),
    TENSOR(4, size_bytes, &gm_schema_uint, .min = 1, .max = TENSOR_BYTES_MAX),
    TENSOR(5, root, &gm_schema_bytes),
    GM_SCHEMA_END,
};

/* Returns the weight's shape and type. The type is f32 if `dtype` asks for that, since any weight
   can be read as f32. */
static struct gm_tensor_desc weight_desc_for_dtype(const struct gm_weight *weight,
                                                   enum gm_dtype dtype)
{
    struct gm_tensor_desc desc = gm_weight_desc(weight);
    desc.dtype = dtype == GM_DTYPE_F32 ? dtype : desc.dtype;
    return desc;
}

enum gm_status gm_base_manifest_add(struct gm_base_manifest *manifest,
                                    const struct gm_weight *weight,
                                    const struct gm_tensor_desc *desc, const struct gm_hash *root)
{
    const struct gm_tensor_desc made = weight_desc_for_dtype(weight, desc->dtype);
    struct gm_tile_layout layout;
    if (!gm_tensor_desc_equal(&made, desc) || gm_tensor_layout(desc, &layout, NULL) != GM_OK)
        return GM_OK;
    struct gm_base_tensor *tensors =
        gm_mem_resize(manifest->tensors, manifest->count + 1, sizeof *tensors);
    if (tensors == NULL)
        return GM_NO_MEMORY;
    manifest->tensors = tensors;
    struct gm_base_tensor *tensor = &tensors[manifest->count++];
    *tensor = (struct gm_base_tensor){.dtype = desc->dtype,
                                      .quant = weight->quant,
                                      .transpose = weight->transpose,
                                      .size_bytes = layout.blob_bytes,
                                      .root = *root};
    (void)snprintf(tensor->name, sizeof tensor->name, "%s", weight->entry->name);
    return GM_OK;
}

/* Finds the JSON string that holds tokenizer.json in a job's config, with its quotation marks. The
   key cannot match inside another string, where quotation marks are escaped. */
static struct gm_bytes tokenizer_find(struct gm_bytes config)
{
    static const char key[] = "\"tokenizer.json\":\"";
    const uint8_t *end = config.data + config.size_bytes;
    const uint8_t *first = gm_mem_find(config.data, config.size_bytes, key, strlen(key));
    if (first == NULL)
        return (struct gm_bytes){NULL, 0};
    first += strlen(key) - 1;
    for (const uint8_t *at = first + 1; at < end; at += *at == '\\' && at + 1 < end ? 2 : 1) {
        if (*at == '"')
            return (struct gm_bytes){first, (size_t)(at + 1 - first)};
    }
    return (struct gm_bytes){NULL, 0};
}

static enum gm_status surrounding_text_set(struct gm_base_manifest *manifest, int side,
                                           struct gm_bytes text)
{
    manifest->is_config = true;
    gm_buf_init(&manifest->around[side], GM_BASE_MANIFEST_BYTES_MAX);
    gm_buf_append(&manifest->around[side], text.data, text.size_bytes);
    return manifest->around[side].status;
}

enum gm_status gm_base_manifest_for_config(const struct gm_hub_model *model, struct gm_bytes config,
                                           struct gm_base_manifest *out)
{
    const struct gm_bytes tokenizer = tokenizer_find(config);
    *out = (struct gm_base_manifest){.model = *model};
    if (tokenizer.size_bytes < TOKENIZER_BYTES_MIN)
        return GM_NOT_FOUND;
    if ((out->tensors = gm_mem_new(1, sizeof *out->tensors)) == NULL)
        return GM_NO_MEMORY;
    out->tensors[out->count++] = (struct gm_base_tensor){
        .size_bytes = config.size_bytes, .root = gm_blake3(config.data, config.size_bytes)};
    const size_t first = (size_t)(tokenizer.data - config.data), end = first + tokenizer.size_bytes;
    GM_TRY(surrounding_text_set(out, 0, (struct gm_bytes){config.data, first}));
    return surrounding_text_set(out, 1,
                                (struct gm_bytes){config.data + end, config.size_bytes - end});
}

void gm_base_config_make(const struct gm_base_manifest *manifest, struct gm_bytes tokenizer,
                         struct gm_buf *out)
{
    json_t *string = json_stringn((const char *)tokenizer.data, tokenizer.size_bytes);
    char *text = json_dumps(string, JSON_ENCODE_ANY);
    gm_buf_append(out, manifest->around[0].data, manifest->around[0].size_bytes);
    /* If encoding failed, the config comes out with the wrong hash and is not used. */
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    gm_buf_append(out, manifest->around[1].data, manifest->around[1].size_bytes);
    gm_mem_free(text);
    json_decref(string);
}

uint64_t gm_base_manifest_bytes(const struct gm_base_manifest *manifest)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->count; i++)
        bytes += manifest->tensors[i].size_bytes;
    return bytes;
}

void gm_base_manifest_encode(const struct gm_base_manifest *manifest, struct gm_buf *out)
{
    gm_cbor_put_array(out, manifest->is_config ? CONFIG_ITEMS : 2 + manifest->count);
    gm_cbor_put_u64(out, manifest->is_config ? VERSION_CONFIG : VERSION);
    gm_schema_put(model_fields, &manifest->model, out);
    for (size_t i = 0; i < manifest->count; i++)
        gm_schema_put(tensor_fields, &manifest->tensors[i], out);
    for (int side = 0; manifest->is_config && side < 2; side++)
        gm_cbor_put_bytes(out, manifest->around[side].data, manifest->around[side].size_bytes);
}

static enum gm_status surrounding_texts_read(struct gm_cbor_reader *reader,
                                             struct gm_base_manifest *out)
{
    if (out->count != 1 || out->tensors[0].size_bytes > GM_BASE_CONFIG_BYTES_MAX)
        return gm_error_set(reader->err, GM_INVALID,
                            "a manifest is for one config, of 64 MiB at most");
    for (int side = 0; side < 2; side++) {
        struct gm_bytes text;
        GM_TRY(gm_cbor_read_bytes(reader, "the config's text", &text));
        if (surrounding_text_set(out, side, text) != GM_OK)
            return gm_error_set(reader->err, GM_NO_MEMORY, "not enough memory");
    }
    return GM_OK;
}

enum gm_status gm_base_manifest_decode(struct gm_bytes bytes, struct gm_base_manifest *out,
                                       struct gm_error *err)
{
    struct gm_cbor_reader reader;
    struct gm_hub_model said = {.name = ""};
    uint64_t count, version;
    *out = (struct gm_base_manifest){.count = 0};
    gm_cbor_reader_init(&reader, bytes, err);
    GM_TRY(gm_cbor_array_begin(&reader, "a base's manifest", &count));
    GM_TRY(gm_cbor_read_u64(&reader, "its version", &version));
    if (version != VERSION && version != VERSION_CONFIG)
        return gm_error_set(err, GM_UNSUPPORTED, "a base's manifest of a newer gradmill");
    const uint64_t other_count = version == VERSION ? 2 : CONFIG_ITEMS - 1;
    if (count <= other_count || count > other_count + GM_BASE_TENSORS_MAX)
        return gm_error_set(err, GM_INVALID, "a base's manifest has no tensors, or too many");
    GM_TRY(gm_schema_read(model_fields, "its model", &said, &reader));
    GM_TRY(gm_hub_model_read(said.name, said.revision, &out->model, err));
    if (!gm_hub_is_commit(out->model.revision) || strcmp(said.name, out->model.name) != 0)
        return gm_error_set(err, GM_INVALID, "a base's manifest names no commit of a model");
    if ((out->tensors = gm_mem_new(count - other_count, sizeof *out->tensors)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (; out->count < count - other_count; out->count++)
        GM_TRY(gm_schema_read(tensor_fields, "a tensor", &out->tensors[out->count], &reader));
    if (version == VERSION_CONFIG)
        GM_TRY(surrounding_texts_read(&reader, out));
    GM_TRY(gm_cbor_end(&reader));
    return gm_cbor_read_done(&reader);
}

void gm_base_manifest_fini(struct gm_base_manifest *manifest)
{
    gm_mem_free(manifest->tensors);
    gm_buf_fini(&manifest->around[0]);
    gm_buf_fini(&manifest->around[1]);
    *manifest = (struct gm_base_manifest){.count = 0};
}

static bool conversion_fits(const struct gm_base_tensor *tensor, const struct gm_weight *weight)
{
    if (weight->bnb.state != NULL || tensor->quant == 0)
        return tensor->quant == weight->quant && !tensor->transpose;
    return gm_dtype_is_quant(tensor->quant) && gm_weight_desc(weight).rank == 2 &&
           (weight->stack.experts == 0 || !tensor->transpose);
}

enum gm_status gm_base_tensor_open(const struct gm_base_tensor *tensor,
                                   const struct gm_safetensors *files, struct gm_weight *weight,
                                   struct gm_tensor_desc *desc, struct gm_error *err)
{
    const struct gm_safetensors_entry *entry = gm_safetensors_find(files, tensor->name);
    struct gm_tile_layout layout;
    if (entry == NULL)
        return gm_error_set(err, GM_INVALID, "the Hub's files have no tensor \"%s\"", tensor->name);
    GM_TRY(gm_weight_open(files, entry, weight, err));
    if (conversion_fits(tensor, weight)) {
        weight->quant = tensor->quant;
        weight->transpose = tensor->transpose;
        *desc = weight_desc_for_dtype(weight, tensor->dtype);
        if (desc->dtype == tensor->dtype && gm_tensor_layout(desc, &layout, NULL) == GM_OK &&
            layout.blob_bytes == tensor->size_bytes)
            return GM_OK;
    }
    return gm_error_set(err, GM_INVALID, "the Hub's tensor \"%s\" has another type or shape",
                        tensor->name);
}
