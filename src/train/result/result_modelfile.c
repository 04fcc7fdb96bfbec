#include "train/result/result_modelfile.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "model/adapter.h"
#include "text/modelfile.h"
#include "train/result/result_files.h"

enum { FILE_MAX = 16 << 20 };

static const char name[] = "Modelfile";
static const char first_line[] = "# Gradmill replaces this file unless you remove this line.\n";
static const char from_line[] = "FROM .\n";

static bool is_users(const char *path)
{
    struct gm_buf text;
    gm_buf_init(&text, FILE_MAX);
    const enum gm_status status = gm_file_read(path, &text, NULL);
    const bool ours = status == GM_OK && text.size_bytes >= strlen(first_line) &&
                      memcmp(text.data, first_line, strlen(first_line)) == 0;
    gm_buf_fini(&text);
    return status != GM_NOT_FOUND && !ours;
}

static enum gm_status file_update(const char *folder, const char *path, struct gm_error *err)
{
    struct gm_model_files model = {0};
    struct gm_buf text;
    gm_buf_init(&text, FILE_MAX);
    gm_buf_append(&text, first_line, strlen(first_line));
    gm_buf_append(&text, from_line, strlen(from_line));
    const bool made = gm_pretrained_has(folder, "model.safetensors") &&
                      !gm_pretrained_has(folder, gm_adapter_config_file) &&
                      gm_model_files_open(folder, &model, NULL) == GM_OK &&
                      gm_modelfile_write(&model, &text) && text.status == GM_OK;
    const enum gm_status status = made ? gm_file_write(path, 0644, gm_buf_view(&text), err)
                                       : gm_result_file_remove(folder, name, err);
    gm_model_files_close(&model);
    gm_buf_fini(&text);
    return status;
}

enum gm_status gm_result_modelfile_update(const char *folder, struct gm_error *err)
{
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = is_users(path) ? GM_OK : file_update(folder, path, err);
    gm_mem_free(path);
    return status;
}
