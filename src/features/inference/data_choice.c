#include "features/inference/data_choice.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/mem.h"
#include "training/data/dataset.h"

bool gm_data_is_on_hub(const char *data)
{
    return strncmp(data, "hf://", strlen("hf://")) == 0;
}

enum gm_status gm_data_conversion_ask(struct gm_call *call, const char *data, struct gm_error *err)
{
    GM_TRY(gm_call_result(call, json_pack("{s:b}", "needs_conversion", true), err));
    return gm_error_set(
        err, GM_UNSUPPORTED,
        "%.200s has to be converted to JSON Lines, which needs the Python package%s", data,
        gm_system_is_windows() ? "" : ": pip install 'gradmill[data]'");
}

char *gm_data_pattern_make(const struct gm_split_survey *splits, enum gm_file_use use)
{
    const json_t *patterns = splits->of[use].patterns;
    char *folder = gm_pattern_escape(splits->root);
    struct gm_buf list;
    gm_buf_init(&list, SIZE_MAX);
    for (size_t i = 0; folder != NULL && i < json_array_size(patterns); i++) {
        const char *pattern = json_string_value(json_array_get(patterns, i));
        gm_buf_append(&list, "\n", i > 0);
        gm_buf_append(&list, folder, strlen(folder));
        gm_buf_append(&list, "/", folder[strlen(folder) - 1] != '/');
        gm_buf_append(&list, pattern, strlen(pattern));
    }
    gm_buf_append(&list, "", 1);
    char *joined =
        folder != NULL && list.status == GM_OK ? gm_mem_copy_text((const char *)list.data) : NULL;
    gm_buf_fini(&list);
    gm_mem_free(folder);
    return joined;
}

enum gm_file_use gm_data_use_choose(const struct gm_split_survey *splits)
{
    return splits->of[GM_USE_TEST].count > 0         ? GM_USE_TEST
           : splits->of[GM_USE_VALIDATION].count > 0 ? GM_USE_VALIDATION
                                                     : GM_USE_TRAINING;
}

enum gm_status gm_data_prompts_find(struct gm_call *call, const char *data, char **out,
                                    struct gm_error *err)
{
    struct gm_split_survey splits;
    if (gm_data_is_on_hub(data))
        return gm_data_conversion_ask(call, data, err);
    enum gm_status status =
        gm_splits_survey(data, &(struct gm_split_choice){.use = GM_USE_TEST}, &splits, err);
    const enum gm_file_use use = gm_data_use_choose(&splits);
    if (status == GM_OK && splits.tables) {
        status = gm_data_conversion_ask(call, data, err);
    } else if (!gm_path_is_folder(data)) {
        status = GM_OK;
    } else if (status == GM_OK && splits.of[use].count > 0) {
        *out = gm_data_pattern_make(&splits, use);
        status = *out != NULL ? GM_OK : gm_error_no_memory(err);
        if (use != GM_USE_TRAINING)
            gm_call_log(call, GM_LOG_INFO, "answering the %s split of %.200s",
                        use == GM_USE_TEST ? "test" : "validation", data);
    }
    gm_split_survey_fini(&splits);
    return status;
}
