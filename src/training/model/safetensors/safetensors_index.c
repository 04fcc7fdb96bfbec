/* Opens a model that is sharded over several files. The "weight_map" of an index file says which
   shard holds each tensor. */
#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "training/model/hf_fields.h"
#include "training/model/safetensors/safetensors_types.h"

struct index {
    const json_t *weight_map;
};

struct reader {
    const struct gm_json *doc;
    char *folder;
    const json_t *map;
    struct gm_safetensors *file;
    /* These are the shards' file names, as the index gives them. */
    const char *names[GM_SAFETENSORS_PARTS_MAX];
};

/* Returns the number of the shard with this file name, or part_count if it is not open. */
static uint32_t part_find(const struct reader *r, const char *name)
{
    for (uint32_t i = 0; i < r->file->part_count; i++) {
        assert(r->names[i] != NULL);
        if (strcmp(r->names[i], name) == 0)
            return i;
    }
    return r->file->part_count;
}

/* Opens a shard. The index is untrusted, so it may name only files in its own folder. */
static enum gm_status part_open(struct reader *r, const json_t *value, struct gm_error *err)
{
    const char *name = json_string_value(value);
    if (name == NULL || name[0] == '.' || !gm_file_name_is_safe(name, strlen(name)))
        return gm_json_fail(r->doc, "weight_map", GM_INVALID, err,
                            "\"%.80s\" is not the name of a file beside the index",
                            name == NULL ? "?" : name);
    if (part_find(r, name) < r->file->part_count)
        return GM_OK;
    if (r->file->part_count == GM_SAFETENSORS_PARTS_MAX)
        return gm_json_fail(r->doc, "weight_map", GM_LIMIT, err, "more than %d files",
                            GM_SAFETENSORS_PARTS_MAX);
    char *path = gm_path_join(r->folder, name);
    if (path == NULL)
        return gm_error_no_memory_for(err, r->doc->name);
    enum gm_status status = gm_safetensors_open(path, &r->file->parts[r->file->part_count], err);
    gm_mem_free(path);
    if (status == GM_OK)
        r->names[r->file->part_count++] = name;
    return status;
}

/* Moves the shards' tensor entries into the combined file, which then owns them. */
static enum gm_status shard_entries_merge(struct reader *r, struct gm_error *err)
{
    struct gm_safetensors *file = r->file;
    uint64_t count = 0;
    for (uint32_t i = 0; i < file->part_count; i++)
        count += file->parts[i]->count;
    if (count > GM_SAFETENSORS_COUNT_MAX)
        return gm_error_set(err, GM_LIMIT, "%s: more than %d tensors", file->path,
                            GM_SAFETENSORS_COUNT_MAX);
    file->entries = gm_mem_new(count, sizeof *file->entries);
    if (file->entries == NULL)
        return gm_error_no_memory_for(err, r->doc->name);
    for (uint32_t i = 0; i < file->part_count; i++) {
        struct gm_safetensors *part = file->parts[i];
        for (uint32_t j = 0; j < part->count; j++) {
            file->entries[file->count] = part->entries[j];
            file->entries[file->count++].part = i;
        }
        part->count = 0;
    }
    qsort(file->entries, file->count, sizeof *file->entries, gm_safetensors_entry_by_name);
    for (uint32_t i = 1; i < file->count; i++) {
        if (strcmp(file->entries[i - 1].name, file->entries[i].name) == 0)
            return gm_error_set(err, GM_INVALID, "%s: tensor \"%s\" is in two files", file->path,
                                file->entries[i].name);
    }
    return GM_OK;
}

static enum gm_status map_check(const struct reader *r, struct gm_error *err)
{
    void *at = json_object_iter((json_t *)r->map);
    for (; at != NULL; at = json_object_iter_next((json_t *)r->map, at)) {
        const char *name = json_object_iter_key(at);
        const char *part = json_string_value(json_object_iter_value(at));
        const struct gm_safetensors_entry *entry = gm_safetensors_find(r->file, name);
        if (entry == NULL || strcmp(r->names[entry->part], part) != 0)
            return gm_json_fail(r->doc, "weight_map", GM_INVALID, err,
                                "tensor \"%.200s\" is not in %.80s", name, part);
    }
    return GM_OK;
}

static enum gm_status index_read(struct reader *r, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        {.name = "weight_map",
         .kind = GM_FIELD_NODE,
         .offset = offsetof(struct index, weight_map),
         .required = true},
        GM_IGNORED("metadata"),
    };
    struct index index = {0};
    GM_TRY(gm_json_read(r->doc, r->doc->root, "", fields, sizeof fields / sizeof *fields, &index,
                        err));
    r->map = index.weight_map;
    r->folder = gm_path_folder(r->doc->name);
    r->file->path = gm_mem_copy_text(r->doc->name);
    r->file->parts = gm_mem_new(GM_SAFETENSORS_PARTS_MAX, sizeof(struct gm_safetensors *));
    if (r->folder == NULL || r->file->path == NULL || r->file->parts == NULL)
        return gm_error_no_memory_for(err, r->doc->name);
    void *at = json_object_iter((json_t *)r->map);
    for (; at != NULL; at = json_object_iter_next((json_t *)r->map, at))
        GM_TRY(part_open(r, json_object_iter_value(at), err));
    GM_TRY(shard_entries_merge(r, err));
    return map_check(r, err);
}

enum gm_status gm_safetensors_index_open(const char *path, struct gm_safetensors **out,
                                         struct gm_error *err)
{
    struct gm_json *doc;
    GM_TRY(gm_json_load(path, &doc, err));
    struct reader reader = {.doc = doc, .file = gm_mem_new(1, sizeof *reader.file)};
    enum gm_status status =
        reader.file == NULL ? gm_error_no_memory_for(err, doc->name) : index_read(&reader, err);
    gm_mem_free(reader.folder);
    gm_json_free(doc);
    if (status == GM_OK)
        *out = reader.file;
    else
        gm_safetensors_close(reader.file);
    return status;
}
