#include "features/buying/feed_best.h"

#include "features/buying/fetch.h"
#include "training/trainer/result/checkpoints.h"
#include "training/trainer/result/run_facts.h"

enum { POLL_MS = 250 };

/* The user may be fetching into the folder, which is no reason to leave the job. */
static enum gm_status folder_await(const struct gm_submission *submission,
                                   struct gm_result_folder *folder, struct gm_error *err)
{
    enum gm_status status;
    while ((status = gm_result_folder_open(folder, submission->folder, err)) == GM_BUSY) {
        (void)gm_result_folder_close(folder, status, err);
        if (!gm_transfer_wait(&submission->buyer->market.transfer, POLL_MS))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
    return status;
}

/* A crash before the last rename is harmless, since the job waits and the next submit saves the
   weights again. */
enum gm_status gm_feed_best_save(const struct gm_submission *submission, uint32_t step,
                                 const struct gm_reward_history *rewards, struct gm_error *err)
{
    struct gm_result_folder folder;
    enum gm_status status = folder_await(submission, &folder, err);
    if (status == GM_OK)
        status =
            gm_buyer_best_fetch(submission->buyer, submission->job, step, rewards, &folder, err);
    return gm_result_folder_close(&folder, status, err);
}

bool gm_feed_best_is_saved(const char *folder, const struct gm_reward_history *rewards)
{
    const struct gm_best best = gm_run_best_reward(rewards), saved = gm_reward_best_read(folder);
    return saved.step != 0 && saved.step == best.step && saved.loss == best.loss;
}

void gm_feed_best_stale_remove(const struct gm_submission *submission,
                               const struct gm_reward_history *rewards)
{
    struct gm_result_folder folder;
    struct gm_error why;
    if (gm_reward_best_read(submission->folder).step == 0 ||
        gm_feed_best_is_saved(submission->folder, rewards))
        return;
    enum gm_status status = folder_await(submission, &folder, &why);
    if (status == GM_OK)
        status = gm_checkpoint_remove(&folder, "best", &why);
    (void)gm_result_folder_close(&folder, GM_CANCELLED, NULL); /* That status keeps downloads. */
    gm_call_log(submission->buyer->call, GM_LOG_WARN,
                "%s/best %s, because the job has gone back to before its step%s%s",
                submission->folder, status == GM_OK ? "was removed" : "is void",
                status == GM_OK ? "" : ": ", status == GM_OK ? "" : why.text);
}
