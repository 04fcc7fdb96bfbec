#include "buyer/feed_best.h"

#include <math.h>

#include "base/file.h"
#include "base/scratch.h"
#include "buyer/fetch.h"
#include "model/pretrained.h"
#include "train/local/saver.h"
#include "train/result/result_files.h"

/* A path that is too long becomes "", which no call accepts. */
static const char *path_make(char out[static GM_PATH_MAX], const struct gm_submission *submission,
                             const char *name)
{
    if (snprintf(out, GM_PATH_MAX, "%s/%s", submission->folder, name) >= GM_PATH_MAX)
        out[0] = '\0';
    return out;
}

/* A crash before the last rename is harmless, since the job waits and the next submit saves the
   weights again. */
enum gm_status gm_feed_best_save(const struct gm_submission *submission, uint32_t step,
                                 const struct gm_reward_history *rewards, struct gm_error *err)
{
    char path[GM_PATH_MAX], fresh[GM_PATH_MAX], aside[GM_PATH_MAX];
    const struct gm_best best = gm_run_best_reward(rewards);
    if (gm_path_exists(path_make(path, submission, "best")) &&
        !gm_pretrained_has(path, "checkpoint.json"))
        return gm_error_set(err, GM_EXISTS,
                            "%s: exists, and is not a checkpoint of gradmill; move it away", path);
    gm_tree_remove(path_make(fresh, submission, ".best-new"));
    gm_tree_remove(path_make(aside, submission, ".best-old"));
    GM_TRY(
        gm_buyer_checkpoint_fetch(submission->buyer, submission->job, step, rewards, fresh, err));
    GM_TRY(gm_checkpoint_note_write(fresh, &submission->composed->recipe_name, best.step, NAN,
                                    -best.loss, err));
    enum gm_status status = gm_result_file_move(path, aside, err);
    if (status == GM_OK)
        status = gm_path_rename(fresh, path, err);
    GM_TRY(gm_error_reword(err, status, path, "cannot replace"));
    gm_tree_remove(aside);
    return gm_path_name_sync(path, err);
}

bool gm_feed_best_is_saved(const char *folder, const struct gm_reward_history *rewards)
{
    const struct gm_best best = gm_run_best_reward(rewards), saved = gm_reward_best_read(folder);
    return saved.step != 0 && saved.step == best.step && saved.loss == best.loss;
}

void gm_feed_best_stale_remove(const struct gm_submission *submission,
                               const struct gm_reward_history *rewards)
{
    char path[GM_PATH_MAX];
    if (gm_reward_best_read(submission->folder).step == 0 ||
        gm_feed_best_is_saved(submission->folder, rewards))
        return;
    gm_tree_remove(path_make(path, submission, "best"));
    gm_call_log(submission->buyer->call, GM_LOG_WARN,
                "%s was removed, because the job has gone back to before its step", path);
}
