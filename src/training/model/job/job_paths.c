#include "training/model/job/job_paths.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/path.h"

static const struct {
    const char *section, *name; /* A field at the top has no section. */
} path_fields[] = {
    {"model", "base"},
    {"model", "config"},
    {"model", "weights"},
    {"adapter", "from"},
    {NULL, "chat_template"},
    {"data", "path"},
    {"data", "validation"},
    {"data", "x"},
    {"data", "y"},
    {"data", "validation_x"},
    {"data", "validation_y"},
    {"objective", "record"},
};

/* Returns whether every backslash in the path escapes a bracket. Brackets are the only glob
   characters that Windows allows in file names. */
static bool backslashes_are_escapes(const char *path)
{
    while ((path = strchr(path, '\\')) != NULL && (path[1] == '[' || path[1] == ']'))
        path++;
    return path == NULL;
}

static enum gm_status value_import(const struct gm_json *doc, const char *field, json_t *value,
                                   struct gm_error *err)
{
    const char *written = json_string_value(value);
    enum gm_status status = GM_OK;
    if (written == NULL)
        return GM_OK;
    char *path = gm_mem_copy_text(written);
    if (path == NULL)
        return gm_error_no_memory(err);
    gm_path_import(path);
    if (memchr(written, '\\', gm_path_root_length(written)) != NULL)
        status = json_string_set(value, path) == 0 ? GM_OK : gm_error_no_memory(err);
    else if (strcmp(path, written) != 0 && !backslashes_are_escapes(written))
        status = gm_json_fail(doc, field, GM_INVALID, err,
                              "a job separates folders with slashes on every system; write "
                              "\"%.200s\"",
                              path);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_job_paths_import(struct gm_json *doc, struct gm_error *err)
{
    for (size_t i = 0; i < sizeof path_fields / sizeof *path_fields; i++) {
        const char *section = path_fields[i].section, *name = path_fields[i].name;
        const json_t *holder = section != NULL ? json_object_get(doc->root, section) : doc->root;
        json_t *value = json_object_get(holder, name);
        char field[32];
        (void)snprintf(field, sizeof field, "%s%s%s", section != NULL ? section : "",
                       section != NULL ? "." : "", name);
        GM_TRY(value_import(doc, field, value, err));
        for (size_t j = 0; j < json_array_size(value); j++)
            GM_TRY(value_import(doc, field, json_array_get(value, j), err));
    }
    return GM_OK;
}
