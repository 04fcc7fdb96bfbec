#include "training/trainer/result/provenance_inputs.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "training/data/files.h"
#include "training/data/records.h"
#include "training/model/pretrained.h"
#include "training/trainer/compose/compose_data.h"
#include "training/trainer/result/provenance.h"
#include "training/trainer/result/provenance_files.h"

const struct gm_input_role gm_input_roles[] = {
    {"base", "model", "base", GM_INPUT_FOLDER, NULL},
    {"config", "model", "config", GM_INPUT_FILE, NULL},
    {"weights", "model", "weights", GM_INPUT_FILE, "the starting weights"},
    {"parent", "adapter", "from", GM_INPUT_FOLDER, "the parent adapter"},
    {"template", NULL, "chat_template", GM_INPUT_FILE, NULL},
    {"data", "data", "path", GM_INPUT_PATTERN, NULL},
    {"validation", "data", "validation", GM_INPUT_PATTERN, NULL},
    {"x", "data", "x", GM_INPUT_FILE, NULL},
    {"y", "data", "y", GM_INPUT_FILE, NULL},
    {"validation_x", "data", "validation_x", GM_INPUT_FILE, NULL},
    {"validation_y", "data", "validation_y", GM_INPUT_FILE, NULL},
    {"rewards", "objective", "record", GM_INPUT_LOG, "the rewards"},
    {NULL, NULL, NULL, GM_INPUT_FILE, NULL},
};

json_t *gm_input_role_section(const struct gm_input_role *role, json_t *job)
{
    json_t *holder = role->section != NULL ? json_object_get(job, role->section) : job;
    const json_t *value = json_object_get(holder, role->field);
    return json_is_string(value) || json_is_array(value) ? holder : NULL;
}

const char *gm_input_role_option(const struct gm_input_role *role,
                                 char out[static GM_INPUT_USAGE_CHARS])
{
    const bool own = role == gm_input_roles || strcmp(role->name, "data") == 0;
    (void)snprintf(out, GM_INPUT_USAGE_CHARS, own ? "--%s " : "--input %s=", role->name);
    return out;
}

const char *gm_path_last_part(const char *path)
{
    const char *last = path;
    for (const char *at = path; *at != '\0'; at++) {
        if (at[0] == '/' && at[1] != '/' && at[1] != '\0')
            last = at + 1;
    }
    return last;
}

/* ---- listing ---- */

enum gm_status gm_input_add(json_t *list, const char *role, const char *path,
                            struct gm_file_digest digest, struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE], name[256];
    const char *last = gm_path_last_part(path);
    gm_plain_copy(name, sizeof name, (struct gm_bytes){(const uint8_t *)last, strlen(last)});
    GM_TRY(gm_file_digest(path, &digest, err));
    json_t *entry = json_pack("{s:s, s:{s:s}, s:{s:s, s:I}}", "name", name, "digest", "blake3",
                              gm_hash_hex(hex, &digest.hash), "annotations", "role", role, "bytes",
                              (json_int_t)digest.size_bytes);
    return json_array_append_new(list, entry) == 0 ? GM_OK : gm_error_no_memory(err);
}

/* Adds a file to the list, and frees `path`. For a safetensors index, it also adds the shards. */
static enum gm_status file_add(json_t *list, const char *role, char *path,
                               const atomic_bool *cancelled, struct gm_error *err)
{
    const struct gm_file_digest digest = {.cancelled = cancelled};
    struct gm_safetensors *index = NULL;
    if (path == NULL)
        return gm_error_no_memory(err);
    enum gm_status status = gm_input_add(list, role, path, digest, err);
    if (status == GM_OK && strstr(gm_path_last_part(path), ".safetensors.index.json") != NULL)
        status = gm_safetensors_open(path, &index, err);
    for (uint32_t i = 0; status == GM_OK && index != NULL && i < index->part_count; i++)
        status = gm_input_add(list, role, index->parts[i]->path, digest, err);
    gm_safetensors_close(index);
    gm_mem_free(path);
    return status;
}

static enum gm_status file_add_if_present(json_t *list, const char *role, const char *folder,
                                          const char *name, const atomic_bool *cancelled,
                                          struct gm_error *err)
{
    return gm_pretrained_has(folder, name)
               ? file_add(list, role, gm_path_join(folder, name), cancelled, err)
               : GM_OK;
}

enum gm_status gm_input_folder_add(json_t *list, const char *role, const char *folder,
                                   const atomic_bool *cancelled, struct gm_error *err)
{
    for (const char *const *name = gm_subject_names + 1; *name != NULL; name++)
        GM_TRY(file_add_if_present(list, role, folder, *name, cancelled, err));
    if (!gm_pretrained_has(folder, "model.safetensors"))
        GM_TRY(file_add_if_present(list, role, folder, "model.safetensors.index.json", cancelled,
                                   err));
    /* Only an adapter's record is an input. A base from the Hub comes without one. */
    if (!gm_pretrained_has(folder, "config.json"))
        GM_TRY(file_add_if_present(list, role, folder, gm_provenance_file, cancelled, err));
    return file_add_if_present(list, role, folder, "additional_chat_templates/tool_use.jinja",
                               cancelled, err);
}

static enum gm_status role_files_add(json_t *list, const struct gm_input_role *role,
                                     const struct gm_job *job, const char *given,
                                     const atomic_bool *cancelled, struct gm_error *err)
{
    struct gm_files files = {0};
    if (role->kind == GM_INPUT_FOLDER)
        return gm_input_folder_add(list, role->name, role == gm_input_roles ? job->base : job->from,
                                   cancelled, err);
    if (role->kind == GM_INPUT_FILE)
        return file_add(list, role->name, gm_job_path(job, given), cancelled, err);
    char *pattern = gm_compose_files_pattern(job, role->field);
    enum gm_status status =
        pattern != NULL ? gm_files_find(pattern, &files, err) : gm_error_no_memory(err);
    for (size_t i = 0; status == GM_OK && i < files.count; i++)
        status = file_add(list, role->name, gm_mem_copy_text(files.paths[i]), cancelled, err);
    gm_files_fini(&files);
    gm_mem_free(pattern);
    return status;
}

/* Results get published, so a path outside the job's folder keeps only its last part. */
static void outside_paths_shorten(json_t *value)
{
    const char *path = json_string_value(value);
    if (path != NULL &&
        (gm_path_is_absolute(path) || strncmp(path, "../", 3) == 0 || strstr(path, "/../") != NULL))
        /* Jansson copies the new text before it frees the old. */
        (void)json_string_set(value, gm_path_last_part(path));
    for (size_t i = 0; i < json_array_size(value); i++)
        outside_paths_shorten(json_array_get(value, i));
}

static enum gm_status job_input_files_add(json_t *list, const struct gm_job *job, json_t *written,
                                          const atomic_bool *cancelled, struct gm_error *err)
{
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++) {
        json_t *value = json_object_get(gm_input_role_section(role, written), role->field);
        if (value != NULL && role->kind != GM_INPUT_LOG)
            GM_TRY(role_files_add(list, role, job, json_string_value(value), cancelled, err));
        outside_paths_shorten(value);
    }
    return GM_OK;
}

/* Makes the job name the file of rewards that its run records, from which a GRPO job is replayed.
   Returns false if memory runs out. */
static bool rewards_file_set(json_t *job)
{
    json_t *objective = json_object_get(job, "objective");
    if (json_is_string(objective) &&
        json_object_set_new(job, "objective", json_pack("{s:O}", "name", objective)) != 0)
        return false;
    return json_object_set_new(json_object_get(job, "objective"), "record",
                               json_string(gm_rewards_file)) == 0;
}

/* The job file is parsed again, because the job's own copy has gained defaults and inherited
   settings. */
enum gm_status gm_origin_record_make(const struct gm_job *job, const atomic_bool *cancelled,
                                     json_t **out, struct gm_error *err)
{
    struct gm_job_source source = job->source;
    struct gm_json *written;
    *out = NULL;
    if (job->profile == GM_PROFILE_PRIVATE)
        return GM_OK;
    source.text = job->doc->text;
    GM_TRY(gm_job_source_load(&source, &written, err));
    (void)json_object_del(written->root, "$schema");
    const bool is_whole = gm_job_rules_add(&source, written, NULL) == GM_OK &&
                          (job->objective != GM_OBJECTIVE_GRPO || rewards_file_set(written->root));
    json_t *origin = json_pack("{s:O, s:[], s:b, s:s*}", "job", written->root, "inputs",
                               "as_released", source.as_released, "commit",
                               job->base_pulled ? gm_path_last_part(job->base) : NULL);
    const enum gm_status status = origin == NULL || !is_whole
                                      ? gm_error_no_memory(err)
                                      : job_input_files_add(json_object_get(origin, "inputs"), job,
                                                            written->root, cancelled, err);
    *out = status == GM_OK ? json_incref(origin) : NULL;
    json_decref(origin);
    gm_json_free(written);
    return status;
}

/* ---- comparing ---- */

struct input {
    const char *name, *digest, *role;
    json_int_t size_bytes;
};

static bool input_read(json_t *entry, struct input *out)
{
    return json_unpack(entry, "{s:s, s:{s:s}, s:{s:s, s:I}}", "name", &out->name, "digest",
                       "blake3", &out->digest, "annotations", "role", &out->role, "bytes",
                       &out->size_bytes) == 0;
}

/* Finds the next entry with this role from index *at on, and moves *at past it. */
static bool input_next(const json_t *list, const char *role, size_t *at, struct input *out)
{
    while (*at < json_array_size(list)) {
        if (input_read(json_array_get(list, (*at)++), out) && strcmp(out->role, role) == 0)
            return true;
    }
    return false;
}

/* Returns the annotations of the list's entry if that is a file of the base, or NULL. */
static json_t *base_annotations(const json_t *list, size_t index)
{
    struct input input;
    json_t *entry = json_array_get(list, index);
    return input_read(entry, &input) && strcmp(input.role, gm_input_roles->name) == 0
               ? json_object_get(entry, "annotations")
               : NULL;
}

/* Adds the base's commit to its files. An origin stores the commit separately, because the same
   files at another commit make the same job. */
json_t *gm_origin_inputs(const json_t *origin)
{
    const json_t *inputs = json_object_get(origin, "inputs");
    json_t *list = inputs != NULL ? json_deep_copy(inputs) : json_array();
    for (size_t i = 0; i < json_array_size(list); i++)
        (void)json_object_set(base_annotations(list, i), "commit",
                              json_object_get(origin, "commit"));
    return list;
}

const char *gm_inputs_base_commit(const json_t *list)
{
    return json_string_value(json_object_get(base_annotations(list, 0), "commit"));
}

bool gm_input_is_listed(const json_t *list, const char *role, uint64_t *size_bytes)
{
    struct input first;
    const bool listed = input_next(list, role, &(size_t){0}, &first);
    *size_bytes = listed ? (uint64_t)first.size_bytes : 0;
    return listed;
}

bool gm_input_has_name(const json_t *list, const char *role, const char *name)
{
    struct input input;
    for (size_t at = 0; input_next(list, role, &at, &input);) {
        if (strcmp(input.name, name) == 0)
            return true;
    }
    return false;
}

static const char *input_find_by_digest(const json_t *list, const char *role, const char *path,
                                        const atomic_bool *cancelled)
{
    struct gm_file_digest digest = {.cancelled = cancelled};
    char hex[GM_HASH_HEX_SIZE] = "";
    struct input input;
    const uint64_t size_bytes = gm_path_size_bytes(path);
    if (size_bytes == 0) /* Two empty files are equal without being related. */
        return NULL;
    for (size_t at = 0; input_next(list, role, &at, &input);) {
        if ((uint64_t)input.size_bytes != size_bytes)
            continue;
        if (hex[0] == '\0' && gm_file_digest(path, &digest, NULL) != GM_OK)
            return NULL;
        if (strcmp(gm_hash_hex(hex, &digest.hash), input.digest) == 0)
            return input.name;
    }
    return NULL;
}

const char *gm_input_find(const json_t *list, const char *role, const char *pattern,
                          const atomic_bool *cancelled)
{
    struct gm_files files = {0};
    const char *name = NULL;
    if (gm_files_find(pattern, &files, NULL) != GM_OK)
        return NULL;
    for (size_t i = 0; name == NULL && i < files.count; i++)
        name = input_find_by_digest(list, role, files.paths[i], cancelled);
    gm_files_fini(&files);
    return name;
}

bool gm_inputs_are_valid(const json_t *list)
{
    size_t count = 0;
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++) {
        struct input input;
        for (size_t at = 0; input_next(list, role->name, &at, &input);)
            count +=
                gm_hash_from_hex(&(struct gm_hash){{0}}, input.digest) && input.size_bytes >= 0;
    }
    return json_is_array(list) && count == json_array_size(list);
}

/* Returns the table format, if any, that a file's extension selects. */
static enum gm_text_format table_kind(const char *name)
{
    const enum gm_text_format format = gm_text_format_from_extension(name);
    return format == GM_FORMAT_JSON ? GM_FORMAT_PLAIN : format;
}

/* Returns a hint for a user who gave the original table, or else "". If `init` converted a table
   for the job, the record has the digests of the converted files. */
static const char *conversion_advice(const char *recorded, const char *given)
{
    const bool converted = gm_text_format_from_extension(recorded) == GM_FORMAT_JSON &&
                           gm_text_format_from_extension(given) == GM_FORMAT_PLAIN;
    return converted ? "; for Parquet or Arrow, name the JSON Lines that gradmill-convert writes, "
                       "with --format 1 for a result of an earlier release"
                     : "";
}

/* A file that the job names may have another name on this machine, but the files inside a model's
   folder must keep theirs. */
enum gm_status gm_inputs_compare(const json_t *recorded, const json_t *found,
                                 const struct gm_input_role *role, struct gm_error *err)
{
    for (size_t i = 0, j = 0;;) {
        struct input was, is;
        const bool listed = input_next(recorded, role->name, &i, &was);
        const bool given = input_next(found, role->name, &j, &is);
        if (!listed && !given)
            return GM_OK;
        if (!listed || !given || (role->kind == GM_INPUT_FOLDER && strcmp(was.name, is.name) != 0))
            return gm_error_set(err, GM_UNTRUSTED,
                                "the input \"%s\" has %.200s where provenance.json lists %.200s",
                                role->name, given ? is.name : "no further file",
                                listed ? was.name : "no further file");
        if (strcmp(was.digest, is.digest) != 0)
            return gm_error_set(err, GM_UNTRUSTED,
                                "the input \"%s\" has %.200s with another digest than "
                                "provenance.json lists for %.200s%s",
                                role->name, is.name, was.name,
                                conversion_advice(was.name, is.name));
        if (role->kind == GM_INPUT_PATTERN && table_kind(was.name) != table_kind(is.name))
            return gm_error_set(err, GM_USAGE,
                                "the ending of %.200s decides how it is read: name your copy "
                                "as %.200s",
                                is.name, was.name);
    }
}
