#include "training/model/bitsandbytes.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/fpmode.h"
#include "foundations/tensors/quant.h"
#include "training/model/safetensors/safetensors_types.h"

enum { BLOCK = 64, CODES = 16, NESTED_CODES = 256, STATE_BYTES_MAX = 4096, PART_BLOCKS = 512 };

/* ---- the config ---- */

static const char advice[] = "use a bitsandbytes NF4 checkpoint, or the unquantized model with "
                             "\"quantize\" in the job's \"model\"";

static bool flag_is_set(const json_t *object, const char *name, const char *private_name)
{
    return json_is_true(json_object_get(object, name)) ||
           json_is_true(json_object_get(object, private_name));
}

enum gm_status gm_bnb_config_read(const struct gm_json *config, bool *quantized,
                                  struct gm_error *err)
{
    const json_t *object = json_object_get(config->root, "quantization_config");
    *quantized = object != NULL && !json_is_null(object);
    if (!*quantized)
        return GM_OK;
    const char *method = json_string_value(json_object_get(object, "quant_method"));
    const char *type = json_string_value(json_object_get(object, "bnb_4bit_quant_type"));
    if (method != NULL && strcmp(method, "fp8") == 0)
        return gm_json_fail(config, "quantization_config.quant_method", GM_UNSUPPORTED, err,
                            "\"fp8\" is not supported: %s; that one's name often ends in -BF16, or "
                            "lacks -FP8",
                            advice);
    if (method != NULL && strcmp(method, "bitsandbytes") != 0)
        return gm_json_fail(config, "quantization_config.quant_method", GM_UNSUPPORTED, err,
                            "\"%.40s\" is not supported: %s", method, advice);
    if (flag_is_set(object, "load_in_8bit", "_load_in_8bit"))
        return gm_json_fail(config, "quantization_config.load_in_8bit", GM_UNSUPPORTED, err,
                            "LLM.int8 is not supported: %s", advice);
    if (!flag_is_set(object, "load_in_4bit", "_load_in_4bit"))
        return gm_json_fail(config, "quantization_config", GM_UNSUPPORTED, err,
                            "this kind of quantization is not supported: %s", advice);
    if (type == NULL || strcmp(type, "nf4") != 0)
        return gm_json_fail(config, "quantization_config.bnb_4bit_quant_type", GM_UNSUPPORTED, err,
                            "\"%.40s\" is not supported: %s", type == NULL ? "fp4" : type, advice);
    return GM_OK;
}

/* Returns whether `module` matches one or more whole parts of the dotted name. */
static bool name_contains_module(const char *name, const char *module)
{
    const size_t size = strlen(module);
    for (const char *at = name; at != NULL; at = strchr(at, '.')) {
        at += *at == '.';
        if (strncmp(at, module, size) == 0 && (at[size] == '.' || at[size] == '\0'))
            return true;
    }
    return false;
}

bool gm_bnb_config_skips(const json_t *config, const char *layer)
{
    const json_t *modules =
        json_object_get(json_object_get(config, "quantization_config"), "llm_int8_skip_modules");
    for (size_t i = 0; i < json_array_size(modules); i++) {
        const char *module = json_string_value(json_array_get(modules, i));
        if (module != NULL && name_contains_module(layer, module))
            return true;
    }
    return false;
}

/* ---- opening a tensor ---- */

static const struct gm_safetensors_entry *sibling_find(const struct gm_safetensors *file,
                                                       const struct gm_safetensors_entry *codes,
                                                       const char *suffix)
{
    char name[2 * GM_SAFETENSORS_NAME_MAX];
    (void)snprintf(name, sizeof name, "%s.%s", codes->name, suffix);
    return gm_safetensors_find(file, name);
}

static enum gm_status sibling_tensor_require(const struct gm_safetensors *file,
                                             const struct gm_safetensors_entry *codes,
                                             const char *suffix, bool bytes, uint64_t count,
                                             const struct gm_safetensors_entry **out,
                                             struct gm_error *err)
{
    *out = sibling_find(file, codes, suffix);
    if (*out == NULL)
        return gm_error_set(err, GM_INVALID, "its \"%s\" is missing", suffix);
    const enum gm_safetensors_type type = (*out)->type;
    if (gm_safetensors_element_count(*out) == count &&
        (bytes ? type == GM_SAFETENSORS_U8 : gm_safetensors_type_is_float(type)))
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "its \"%s\" has %" PRIu64 " of %s (expected %" PRIu64 " of %s)", suffix,
                        gm_safetensors_element_count(*out), gm_safetensors_type_name(type), count,
                        bytes ? "U8" : "F32");
}

/* Returns a JSON integer from 1 to 2^24, or 0 for any other value. */
static uint64_t json_size_read(const json_t *value)
{
    const json_int_t size = json_integer_value(value);
    return size > 0 && size <= 1 << 24 ? (uint64_t)size : 0;
}

static enum gm_status quant_state_parse(const json_t *state, struct gm_bnb_tensor *out,
                                        struct gm_error *err)
{
    const json_t *shape = json_object_get(state, "shape");
    const json_t *offset = json_object_get(state, "nested_offset");
    const json_t *nested_block = json_object_get(state, "nested_blocksize");
    const char *type = json_string_value(json_object_get(state, "quant_type"));
    const char *nested_type = json_string_value(json_object_get(state, "nested_dtype"));
    out->dims[0] = json_size_read(json_array_get(shape, 0));
    out->dims[1] = json_size_read(json_array_get(shape, 1));
    out->block = json_size_read(json_object_get(state, "blocksize"));
    out->nested_block = json_size_read(nested_block);
    out->nested_offset = (float)json_number_value(offset);
    if (type == NULL || strcmp(type, "nf4") != 0 || json_array_size(shape) != 2 ||
        out->dims[0] == 0 || out->dims[1] == 0)
        return gm_error_set(err, GM_INVALID, "its quant_state does not describe an NF4 matrix");
    if (out->block == 0 || out->block % BLOCK != 0)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "a blocksize of %" PRIu64 " is not supported (expected a multiple of 64)", out->block);
    if (nested_block != NULL && (out->nested_block == 0 || !json_is_number(offset) ||
                                 nested_type == NULL || strcmp(nested_type, "float32") != 0))
        return gm_error_set(err, GM_INVALID,
                            "double quantization needs a nested_blocksize, a nested_offset and the "
                            "nested_dtype float32 in its quant_state");
    return GM_OK;
}

static enum gm_status state_read(const struct gm_safetensors *file, struct gm_bnb_tensor *out,
                                 struct gm_error *err)
{
    char text[STATE_BYTES_MAX];
    const uint64_t size_bytes = out->state->end_bytes - out->state->begin_bytes;
    if (size_bytes > sizeof text)
        return gm_error_set(err, GM_INVALID, "its quant_state is longer than %zu bytes",
                            sizeof text);
    GM_TRY(gm_safetensors_read(file, out->state, text, err));
    json_t *state = json_loadb(text, size_bytes, JSON_REJECT_DUPLICATES, NULL);
    const enum gm_status status = quant_state_parse(state, out, err);
    json_decref(state);
    return status;
}

static enum gm_status table_check(const struct gm_safetensors *file, struct gm_bnb_tensor *out,
                                  struct gm_error *err)
{
    float table[CODES];
    GM_TRY(sibling_tensor_require(file, out->codes, "quant_map", false, CODES, &out->table, err));
    GM_TRY(gm_safetensors_read_f32(file, out->table, 0, CODES, table, err));
    for (uint32_t code = 0; code < CODES; code++) {
        if (table[code] != gm_quant_nf4_value(code))
            return gm_error_set(err, GM_UNSUPPORTED, "its \"quant_map\" is not the NF4 table");
    }
    return GM_OK;
}

/* The tensor of 4-bit codes may have any type, since bnb_4bit_quant_storage only reinterprets its
   bytes. */
static enum gm_status tensor_open(const struct gm_safetensors *file, struct gm_bnb_tensor *out,
                                  struct gm_error *err)
{
    GM_TRY(state_read(file, out, err));
    GM_TRY(table_check(file, out, err));
    const uint64_t count = out->dims[0] * out->dims[1];
    const uint64_t code_bytes = out->codes->end_bytes - out->codes->begin_bytes;
    if (code_bytes != (count + 1) / 2)
        return gm_error_set(err, GM_INVALID, "%" PRIu64 " bytes of codes for %" PRIu64 " weights",
                            code_bytes, count);
    const uint64_t blocks = (count + out->block - 1) / out->block;
    GM_TRY(sibling_tensor_require(file, out->codes, "absmax", out->nested_block != 0, blocks,
                                  &out->scales, err));
    if (out->nested_block == 0)
        return GM_OK;
    GM_TRY(sibling_tensor_require(file, out->codes, "nested_quant_map", false, NESTED_CODES,
                                  &out->nested_table, err));
    return sibling_tensor_require(file, out->codes, "nested_absmax", false,
                                  (blocks + out->nested_block - 1) / out->nested_block,
                                  &out->nested_scales, err);
}

enum gm_status gm_bnb_open(const struct gm_safetensors *file,
                           const struct gm_safetensors_entry *codes, struct gm_bnb_tensor *out,
                           struct gm_error *err)
{
    *out = (struct gm_bnb_tensor){
        .codes = codes, .state = sibling_find(file, codes, "quant_state.bitsandbytes__nf4")};
    enum gm_status status = GM_OK;
    if (out->state != NULL)
        status = tensor_open(file, out, err);
    else if (sibling_find(file, codes, "quant_state.bitsandbytes__fp4") != NULL)
        status = gm_error_set(err, GM_UNSUPPORTED, "FP4 is not supported: %s", advice);
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "%s: tensor \"%s\"", file->path, codes->name);
}

bool gm_bnb_has(const struct gm_bnb_tensor *tensor, const struct gm_safetensors_entry *entry)
{
    return entry == tensor->state || entry == tensor->table || entry == tensor->scales ||
           entry == tensor->nested_table || entry == tensor->nested_scales;
}

/* ---- reading ---- */

/* Reads the block scales [first, first + count), undoing double quantization. `count` is at most
   PART_BLOCKS. */
static enum gm_status scales_read(const struct gm_safetensors *file,
                                  const struct gm_bnb_tensor *tensor, uint64_t first,
                                  uint64_t count, float *out, struct gm_error *err)
{
    if (tensor->nested_block == 0)
        return gm_safetensors_read_f32(file, tensor->scales, first, count, out, err);
    uint8_t codes[PART_BLOCKS];
    float table[NESTED_CODES], scales[PART_BLOCKS];
    const uint64_t group = first / tensor->nested_block;
    const uint64_t groups = ((first + count - 1) / tensor->nested_block) - group + 1;
    GM_TRY(gm_safetensors_read_bytes(file, tensor->scales, first, count, codes, err));
    GM_TRY(gm_safetensors_read_f32(file, tensor->nested_table, 0, NESTED_CODES, table, err));
    GM_TRY(gm_safetensors_read_f32(file, tensor->nested_scales, group, groups, scales, err));
    const uint64_t mode = gm_fpmode_enter();
    for (uint64_t i = 0; i < count; i++) {
        /* The product and the sum are rounded separately, as in bitsandbytes. */
        const float product =
            table[codes[i]] * scales[((first + i) / tensor->nested_block) - group];
        out[i] = product + tensor->nested_offset;
    }
    gm_fpmode_restore(mode);
    return GM_OK;
}

static enum gm_status part_read(const struct gm_safetensors *file,
                                const struct gm_bnb_tensor *tensor, uint64_t first, uint64_t count,
                                void *blocks, struct gm_error *err)
{
    uint8_t codes[PART_BLOCKS * BLOCK / 2] = {0};
    float stored[PART_BLOCKS] = {0}, scales[PART_BLOCKS];
    const uint64_t left_bytes = tensor->codes->end_bytes - tensor->codes->begin_bytes - (first / 2);
    const uint64_t block = first / tensor->block;
    GM_TRY(gm_safetensors_read_bytes(file, tensor->codes, first / 2,
                                     count / 2 < left_bytes ? count / 2 : left_bytes, codes, err));
    GM_TRY(scales_read(file, tensor, block, ((first + count - 1) / tensor->block) - block + 1,
                       stored, err));
    for (uint64_t i = 0; i < count / BLOCK; i++) {
        scales[i] = stored[((first + (i * BLOCK)) / tensor->block) - block];
        if (!isfinite(scales[i]))
            return gm_error_set(err, GM_INVALID,
                                "%s: tensor \"%s\" has a scale that is NaN or infinite", file->path,
                                tensor->codes->name);
    }
    gm_quant_nf4_blocks_pack(codes, scales, count, blocks);
    return GM_OK;
}

enum gm_status gm_bnb_read(const struct gm_safetensors *file, const struct gm_bnb_tensor *tensor,
                           uint64_t first, uint64_t count, void *blocks, struct gm_error *err)
{
    const uint64_t most = (uint64_t)PART_BLOCKS * BLOCK;
    for (uint64_t at = 0; at < count; at += most)
        GM_TRY(part_read(file, tensor, first + at, count - at < most ? count - at : most,
                         (uint8_t *)blocks + gm_quant_size_bytes(GM_DTYPE_NF4, at), err));
    return GM_OK;
}
