/* The functions of rewards.h that look at a folder's record without a run. */
#include "features/train/rewards.h"
#include "foundations/base/mem.h"
#include "training/model/private_folder.h"
#include "training/trainer/result/provenance.h"

bool gm_reward_record_exists(const char *folder)
{
    char *path = gm_private_file_path(folder, gm_rewards_file);
    const bool exists = path != NULL && gm_path_size_bytes(path) > 0;
    gm_mem_free(path);
    return exists;
}

void gm_reward_record_remove(const char *folder)
{
    struct gm_json_lines lines = {.file = NULL};
    json_t *first = NULL;
    char *path = gm_private_file_path(folder, gm_rewards_file);
    if (path != NULL && gm_json_lines_open(&lines, path, NULL, NULL) == GM_OK &&
        gm_json_lines_read(&lines, &first, NULL) == GM_OK &&
        json_object_get(first, "step") != NULL && json_object_get(first, "finish_reason") != NULL)
        gm_path_discard(path);
    json_decref(first);
    gm_json_lines_close(&lines);
    gm_mem_free(path);
}

bool gm_reward_folder_is_uncorrected(const char *folder)
{
    char *path = folder != NULL ? gm_private_file_path(folder, gm_rewards_file) : NULL;
    const bool uncorrected = gm_reward_file_is_old_format(path);
    gm_mem_free(path);
    return uncorrected;
}

struct gm_job_rules gm_reward_folder_job_rules(const char *folder)
{
    char *path = gm_private_file_path(folder, gm_rewards_file);
    const struct gm_job_rules rules = gm_reward_file_job_rules(path);
    gm_mem_free(path);
    return rules;
}
