#include <inttypes.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/input/lfs_pointer.h"
#include "foundations/base/mem.h"
#include "training/model/safetensors/safetensors.h"
#include "training/model/safetensors/safetensors_types.h"

enum { PIECE_BYTES = 64 << 10 };

/* All of [offset, offset + size) or an error. */
static enum gm_status range_read(struct gm_file *opened, const char *path, uint64_t offset_bytes,
                                 void *out, size_t size_bytes, struct gm_error *err)
{
    size_t got;
    GM_TRY(gm_file_read_at(opened, offset_bytes, out, size_bytes, &got, err));
    if (got < size_bytes)
        return gm_error_set(err, GM_IO, "%s: the file became shorter while it was read", path);
    return GM_OK;
}

static enum gm_status header_parse(struct gm_file *opened, const char *path, uint64_t file_bytes,
                                   struct gm_safetensors **out, struct gm_error *err)
{
    uint8_t prefix[8], start[GM_LFS_POINTER_START_BYTES] = {0};
    GM_TRY(range_read(opened, path, 0, start, gm_u64_min(file_bytes, sizeof start), err));
    GM_TRY(gm_lfs_pointer_check(path, (struct gm_bytes){start, sizeof start}, err));
    if (file_bytes < sizeof prefix)
        return gm_error_set(err, GM_INVALID,
                            "%s: not a safetensors file: %" PRIu64 " bytes (expected 8 or more)",
                            path, file_bytes);
    memcpy(prefix, start, sizeof prefix);
    uint64_t header_bytes = gm_load_u64(prefix);
    if (header_bytes < 2 || header_bytes > GM_SAFETENSORS_HEADER_MAX)
        return gm_error_set(err, GM_INVALID,
                            "%s: not a safetensors file: a header of %" PRIu64
                            " bytes (expected 2 to %d)",
                            path, header_bytes, GM_SAFETENSORS_HEADER_MAX);
    if (header_bytes > file_bytes - sizeof prefix)
        return gm_error_set(err, GM_INVALID,
                            "%s: truncated: the header takes %" PRIu64 " bytes but %" PRIu64
                            " bytes are there",
                            path, header_bytes, file_bytes - (uint64_t)sizeof prefix);
    uint8_t *header = gm_mem_new((size_t)header_bytes, 1);
    if (header == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    enum gm_status status =
        range_read(opened, path, sizeof prefix, header, (size_t)header_bytes, err);
    if (status == GM_OK)
        status = gm_safetensors_parse(path, (struct gm_bytes){header, (size_t)header_bytes},
                                      file_bytes - sizeof prefix - header_bytes, out, err);
    gm_mem_free(header);
    if (status == GM_OK)
        (*out)->data_offset_bytes = sizeof prefix + header_bytes;
    return status;
}

static bool is_index(const char *path)
{
    static const char end[] = ".index.json";
    size_t size = strlen(path);
    return size >= strlen(end) && strcmp(path + size - strlen(end), end) == 0;
}

enum gm_status gm_safetensors_open(const char *path, struct gm_safetensors **out,
                                   struct gm_error *err)
{
    *out = NULL;
    if (is_index(path))
        return gm_safetensors_index_open(path, out, err);
    struct gm_file *opened;
    GM_TRY(gm_file_open(path, GM_FILE_READ, &opened, err));
    struct gm_file_info info;
    enum gm_status status = gm_file_info(opened, &info, err);
    if (status == GM_OK && info.kind != GM_KIND_FILE)
        status = gm_error_set(err, GM_INVALID, "%s: not a file", path);
    if (status == GM_OK)
        status = header_parse(opened, path, info.size_bytes, out, err);
    if (status != GM_OK)
        gm_file_close(&opened);
    else
        (*out)->opened = opened;
    return status;
}

void gm_safetensors_close(struct gm_safetensors *file)
{
    if (file == NULL)
        return;
    gm_file_close(&file->opened);
    for (uint32_t i = 0; i < file->count; i++)
        gm_mem_free(file->entries[i].name);
    for (uint32_t i = 0; i < file->part_count; i++)
        gm_safetensors_close(file->parts[i]);
    gm_mem_free(file->parts);
    gm_mem_free(file->entries);
    gm_mem_free(file->path);
    gm_mem_free(file);
}

const struct gm_safetensors_entry *gm_safetensors_find(const struct gm_safetensors *file,
                                                       const char *name)
{
    uint32_t low = 0, high = file->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = strcmp(file->entries[middle].name, name);
        if (order == 0)
            return &file->entries[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

uint64_t gm_safetensors_element_count(const struct gm_safetensors_entry *entry)
{
    return (entry->end_bytes - entry->begin_bytes) / gm_safetensors_type_bytes(entry->type);
}

enum gm_status gm_safetensors_read_f32(const struct gm_safetensors *file,
                                       const struct gm_safetensors_entry *entry, uint64_t first,
                                       uint64_t count, float *out, struct gm_error *err)
{
    if (file->part_count > 0)
        file = file->parts[entry->part];
    if (!gm_safetensors_type_is_float(entry->type))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s: tensor \"%s\": dtype %s holds no weights (expected F32, F16, BF16 "
                            "or F64)",
                            file->path, entry->name, gm_safetensors_type_name(entry->type));
    uint64_t total = gm_safetensors_element_count(entry);
    if (first > total || count > total - first)
        return gm_error_set(err, GM_INTERNAL, "%s: tensor \"%s\": read past its end", file->path,
                            entry->name);
    uint8_t piece[PIECE_BYTES];
    size_t element_bytes = gm_safetensors_type_bytes(entry->type);
    uint64_t offset_bytes = file->data_offset_bytes + entry->begin_bytes + first * element_bytes;
    while (count > 0) {
        size_t part =
            count < sizeof piece / element_bytes ? (size_t)count : sizeof piece / element_bytes;
        GM_TRY(
            range_read(file->opened, file->path, offset_bytes, piece, part * element_bytes, err));
        gm_safetensors_to_f32(entry->type, piece, part, out);
        out += part;
        count -= part;
        offset_bytes += part * element_bytes;
    }
    return GM_OK;
}

enum gm_status gm_safetensors_read_bytes(const struct gm_safetensors *file,
                                         const struct gm_safetensors_entry *entry,
                                         uint64_t offset_bytes, uint64_t size_bytes, void *out,
                                         struct gm_error *err)
{
    if (file->part_count > 0)
        file = file->parts[entry->part];
    const uint64_t total_bytes = entry->end_bytes - entry->begin_bytes;
    if (offset_bytes > total_bytes || size_bytes > total_bytes - offset_bytes)
        return gm_error_set(err, GM_INTERNAL, "%s: tensor \"%s\": read past its end", file->path,
                            entry->name);
    return range_read(file->opened, file->path,
                      file->data_offset_bytes + entry->begin_bytes + offset_bytes, out,
                      (size_t)size_bytes, err);
}

enum gm_status gm_safetensors_read(const struct gm_safetensors *file,
                                   const struct gm_safetensors_entry *entry, void *out,
                                   struct gm_error *err)
{
    return gm_safetensors_read_bytes(file, entry, 0, entry->end_bytes - entry->begin_bytes, out,
                                     err);
}
