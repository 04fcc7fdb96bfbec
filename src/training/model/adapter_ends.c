#include "training/model/adapter_ends.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/model/wrapper.h"

enum { PART = 4096 };

const struct gm_safetensors_entry *gm_adapter_entry(const struct gm_safetensors *file,
                                                    const struct gm_model *base,
                                                    const struct gm_param *param,
                                                    enum gm_adapter_part part)
{
    char name[GM_PARAM_NAME_MAX + 1];
    return gm_wrapper_find(base, file, gm_adapter_name(name, base, param, part));
}

bool gm_adapter_is_extra(const struct gm_model *adapted, const struct gm_safetensors *file,
                         const struct gm_safetensors_entry *entry)
{
    const struct gm_model *base = adapted->base;
    const struct gm_param *param;
    for (uint32_t i = 0; (param = gm_adapter_target(base, i)) != NULL; i++) {
        const bool shared = adapted->adapter_tied && param == &base->head;
        for (int part = shared ? GM_ADAPTER_A : GM_ADAPTER_COPY;
             part <= GM_ADAPTER_FROZEN && gm_adapter_is_embeddings_or_head(base, param); part++) {
            if (entry == gm_adapter_entry(file, base, param, (enum gm_adapter_part)part))
                return true;
        }
    }
    return false;
}

/* Returns the file's full matrix of the embeddings or the output head, trained or frozen. Returns
   NULL if the file has none, or `param` is neither. */
static const struct gm_safetensors_entry *full_matrix_find(const struct gm_safetensors *file,
                                                           const struct gm_model *base,
                                                           const struct gm_param *param)
{
    if (!gm_adapter_is_embeddings_or_head(base, param))
        return NULL;
    const struct gm_safetensors_entry *entry = gm_adapter_entry(file, base, param, GM_ADAPTER_COPY);
    return entry != NULL ? entry : gm_adapter_entry(file, base, param, GM_ADAPTER_FROZEN);
}

enum gm_status gm_adapter_vocab_check(const struct gm_safetensors *file,
                                      const struct gm_model *base, struct gm_error *err)
{
    const struct gm_param *param;
    for (uint32_t i = 0; (param = gm_adapter_target(base, i)) != NULL; i++) {
        const struct gm_safetensors_entry *entry = full_matrix_find(file, base, param);
        if (entry != NULL && entry->rank == 2 && entry->dims[0] != base->vocab)
            return gm_error_set(
                err, GM_INVALID,
                "%s: the adapter has %" PRIu64 " tokens, its base %" PRIu32
                ": resize the base in transformers (resize_token_embeddings(%" PRIu64
                "), then save_pretrained) and name that folder as the base",
                file->path, entry->dims[0], base->vocab, entry->dims[0]);
    }
    return GM_OK;
}

/* Sets *same to whether the tensors are equal. `rounded` tolerates rounding to 16 bits, and the
   noise that transformers adds to new rows. */
static enum gm_status weights_compare(const struct gm_weight *left, const struct gm_weight *right,
                                      bool rounded, bool *same, struct gm_error *err)
{
    const uint64_t count = gm_safetensors_element_count(left->entry);
    float a[PART], b[PART];
    *same = count == gm_safetensors_element_count(right->entry);
    for (uint64_t first = 0; first < count && *same; first += PART) {
        const uint64_t part = count - first < PART ? count - first : PART;
        GM_TRY(gm_weight_read(left, GM_DTYPE_F32, first, part, a, err));
        GM_TRY(gm_weight_read(right, GM_DTYPE_F32, first, part, b, err));
        for (uint64_t i = 0; i < part; i++)
            *same = *same && !(fabsf(a[i] - b[i]) > (rounded ? (fabsf(b[i]) / 128) + 1e-4F : 0));
    }
    return GM_OK;
}

enum gm_status gm_adapter_frozen_check(const struct gm_weights *adapter,
                                       const struct gm_weights *base, struct gm_error *err)
{
    const struct gm_model *adapted = adapter->model, *model = base->model;
    const struct gm_param *param;
    for (uint32_t i = 0; (param = gm_adapter_target(model, i)) != NULL; i++) {
        const struct gm_weight found = {.file = adapter->file,
                                        .entry = full_matrix_find(adapter->file, model, param)};
        const uint32_t origin = gm_adapter_origin(model, param);
        const struct gm_param *owner = adapted->adapter_tied ? &model->params[origin] : param;
        if (found.entry == NULL || gm_adapter_find_copy(adapted, owner) != UINT32_MAX)
            continue;
        bool same;
        GM_TRY(weights_compare(&found, &base->params[origin], true, &same, err));
        if (!same)
            return gm_error_set(err, GM_INVALID,
                                "%s: \"%s\" is not what the base has: the adapter was trained on "
                                "another base, or on one that was resized anew",
                                adapter->file->path, found.entry->name);
    }
    return GM_OK;
}

/* ---- an output head that is tied to the embeddings ---- */

/* Reads the transpose of a small matrix into *out, which the caller frees. */
static enum gm_status transpose_read(const struct gm_safetensors *file,
                                     const struct gm_safetensors_entry *entry, float **out,
                                     struct gm_error *err)
{
    const uint64_t count = gm_safetensors_element_count(entry);
    float *values = *out = gm_mem_new(2 * count, sizeof *values);
    if (values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(gm_safetensors_read_f32(file, entry, 0, count, values + count, err));
    for (uint64_t i = 0; i < count; i++)
        values[i] = values[count + (i % entry->dims[0] * entry->dims[1]) + (i / entry->dims[0])];
    return GM_OK;
}

/* Clears *same unless `left` is the transpose of `right`. */
static enum gm_status transpose_compare(const struct gm_safetensors *file,
                                        const struct gm_safetensors_entry *left,
                                        const struct gm_safetensors_entry *right, bool *same,
                                        struct gm_error *err)
{
    *same = *same && left != NULL && right != NULL && left->rank == 2 && right->rank == 2 &&
            left->dims[0] == right->dims[1] && left->dims[1] == right->dims[0];
    if (!*same)
        return GM_OK;
    const uint64_t count = gm_safetensors_element_count(left);
    float *values;
    enum gm_status status = transpose_read(file, right, &values, err);
    if (status == GM_OK)
        status = gm_safetensors_read_f32(file, left, 0, count, values + count, err);
    *same = status == GM_OK && memcmp(values, values + count, count * sizeof *values) == 0;
    gm_mem_free(values);
    return status;
}

enum gm_status gm_adapter_head_compare(const struct gm_safetensors *file,
                                       const struct gm_model *base, bool saved, bool *same,
                                       struct gm_error *err)
{
    const struct gm_param *head = &base->head,
                          *table = &base->params[gm_adapter_origin(base, head)];
    const struct gm_weight left = {.file = file,
                                   .entry = gm_adapter_entry(file, base, head, GM_ADAPTER_COPY)};
    const struct gm_weight right = {.file = file,
                                    .entry = gm_adapter_entry(file, base, table, GM_ADAPTER_COPY)};
    *same = !saved;
    if (saved)
        return right.entry == NULL ? GM_OK : weights_compare(&left, &right, false, same, err);
    GM_TRY(transpose_compare(file, gm_adapter_entry(file, base, head, GM_ADAPTER_A),
                             gm_adapter_entry(file, base, table, GM_ADAPTER_B), same, err));
    return transpose_compare(file, gm_adapter_entry(file, base, head, GM_ADAPTER_B),
                             gm_adapter_entry(file, base, table, GM_ADAPTER_A), same, err);
}

/* Each tensor of a tied output head repeats one of the embeddings, whose name ends in `origin`. The
   head's tensors are written before all others. */
static const struct repeat {
    const char *name, *origin;
    bool transposed;
} repeats[] = {
    {"base_model.model.lm_head.lora_A.weight", ".lora_embedding_B", true},
    {"base_model.model.lm_head.lora_B.weight", ".lora_embedding_A", true},
    {"base_model.model.lm_head.weight", ".embed_tokens.weight", false},
    {"base_model.model.lm_head.weight", ".wte.weight", false},
};
enum { REPEATS = sizeof repeats / sizeof *repeats };

static const struct gm_safetensors_entry *repeated_tensor_find(const struct gm_safetensors *file,
                                                               const struct repeat *repeat)
{
    for (uint32_t i = 0; i < file->count && gm_safetensors_find(file, repeat->name) == NULL; i++) {
        if (file->entries[i].rank == 2 && strstr(file->entries[i].name, repeat->origin) != NULL)
            return &file->entries[i];
    }
    return NULL;
}

static enum gm_status tensor_copy(const struct gm_safetensors *file,
                                  const struct gm_safetensors_entry *entry, bool transposed,
                                  struct gm_safetensors_writer *writer, struct gm_error *err)
{
    const uint64_t count = gm_safetensors_element_count(entry);
    if (transposed) {
        float *values;
        enum gm_status status = transpose_read(file, entry, &values, err);
        if (status == GM_OK)
            status = gm_safetensors_writer_write(writer, values, count * sizeof *values, err);
        gm_mem_free(values);
        return status;
    }
    for (uint64_t first = 0; first < count; first += PART) {
        const uint64_t part = count - first < PART ? count - first : PART;
        float values[PART];
        GM_TRY(gm_safetensors_read_f32(file, entry, first, part, values, err));
        GM_TRY(gm_safetensors_writer_write(writer, values, part * sizeof *values, err));
    }
    return GM_OK;
}

static struct gm_safetensors_item f32_item_from_entry(const char *name,
                                                      const struct gm_safetensors_entry *entry,
                                                      bool transposed)
{
    const uint64_t turned[2] = {entry->dims[1], entry->dims[0]};
    return (struct gm_safetensors_item){
        name, gm_tensor_desc_make(GM_DTYPE_F32, entry->rank, transposed ? turned : entry->dims)};
}

/* `items` has room for the file's tensors and the head's. */
static enum gm_status head_write(const struct gm_safetensors *file,
                                 struct gm_safetensors_item *items, struct gm_error *err)
{
    const struct gm_safetensors_entry *origins[REPEATS];
    struct gm_safetensors_writer *writer;
    uint32_t count = 0;
    for (int i = 0; i < REPEATS; i++) {
        origins[i] = repeated_tensor_find(file, &repeats[i]);
        if (origins[i] != NULL)
            items[count++] =
                f32_item_from_entry(repeats[i].name, origins[i], repeats[i].transposed);
    }
    if (count == 0)
        return GM_OK;
    for (uint32_t i = 0; i < file->count; i++)
        items[count++] = f32_item_from_entry(file->entries[i].name, &file->entries[i], false);
    GM_TRY(gm_safetensors_writer_new(file->path, count, items, &writer, err));
    enum gm_status status = GM_OK;
    for (int i = 0; i < REPEATS && status == GM_OK; i++) {
        if (origins[i] != NULL)
            status = tensor_copy(file, origins[i], repeats[i].transposed, writer, err);
    }
    for (uint32_t i = 0; i < file->count && status == GM_OK; i++)
        status = tensor_copy(file, &file->entries[i], false, writer, err);
    if (status == GM_OK)
        return gm_safetensors_writer_commit(writer, err);
    gm_safetensors_writer_discard(writer);
    return status;
}

enum gm_status gm_adapter_head_write(const char *path, struct gm_error *err)
{
    struct gm_safetensors *file;
    GM_TRY(gm_safetensors_open(path, &file, err));
    struct gm_safetensors_item *items = gm_mem_new(file->count + REPEATS, sizeof *items);
    const enum gm_status status = items == NULL
                                      ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                      : head_write(file, items, err);
    gm_mem_free(items);
    gm_safetensors_close(file);
    return status;
}
