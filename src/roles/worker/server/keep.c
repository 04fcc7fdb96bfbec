/* Stores the worker's receipts on disk: the signed tokens that prove what the broker promised and
   accepted. None is ever deleted. When the owner's quota or the disk is full, cached datasets are
   evicted first. Then the worker stops taking tasks, since it does no work that it could not
   prove. */

#include "foundations/base/os/clock.h"
#include "foundations/base/scratch.h"
#include "roles/worker/server/state.h"

enum {
    TASKS_BYTES = 1 << 14, /* more than enough disk for the signed tokens of a slot's two leases */
    LOOK_S = 10,           /* how often a full disk is checked for free space */
};

static uint64_t task_reserve_bytes(const struct gm_runner *runner)
{
    return (uint64_t)runner->config.slot_count * TASKS_BYTES;
}

static enum gm_status disk_space_reserve(struct gm_runner *runner, struct gm_error *err)
{
    const uint64_t needed_bytes = task_reserve_bytes(runner);
    struct gm_blob_store *store = runner->config.store;
    while (!gm_blob_store_count_beside(store, runner->kept_bytes + needed_bytes)) {
        if (!gm_data_sets_drop_oldest(&runner->data))
            return gm_error_set(err, GM_NO_SPACE,
                                "%s: receipts take all that --disk allows: move them elsewhere, or "
                                "allow more",
                                runner->config.receipts);
    }
    enum gm_status status;
    do {
        status = gm_token_writer_reserve(&runner->tokens, needed_bytes, err);
    } while (status == GM_NO_SPACE && gm_data_sets_drop_oldest(&runner->data));
    return status;
}

static void disk_full_update(struct gm_runner *runner)
{
    struct gm_error err;
    const bool was_full = runner->full;
    runner->full = disk_space_reserve(runner, &err) != GM_OK;
    runner->looked_ns = gm_clock_monotonic_ns();
    if (runner->full)
        gm_log(runner->config.log, GM_LOG_WARN, "no tasks until there is room: %s", err.text);
    else if (was_full)
        gm_log(runner->config.log, GM_LOG_INFO, "there is room again");
}

void gm_keep_begin(struct gm_runner *runner)
{
    const char *folder = runner->config.receipts;
    runner->tokens = (struct gm_token_writer){.folder = folder, .number = gm_clock_unix_s()};
    if (folder == NULL)
        return;
    runner->kept_bytes = gm_tree_bytes(folder);
    (void)gm_blob_store_count_beside(runner->config.store,
                                     runner->kept_bytes + task_reserve_bytes(runner));
}

void gm_keep_end(struct gm_runner *runner)
{
    gm_token_writer_close(&runner->tokens);
}

void gm_keep_tick(struct gm_runner *runner)
{
    if (!runner->full || gm_clock_monotonic_ns() - runner->looked_ns < LOOK_S * 1000000000ull)
        return;
    /* Count again, since the owner may have moved receipts elsewhere. */
    runner->kept_bytes = gm_tree_bytes(runner->config.receipts);
    disk_full_update(runner);
}

void gm_keep_token(struct gm_runner *runner, struct gm_bytes token)
{
    struct gm_error err;
    const struct gm_runner_config *config = &runner->config;
    if (config->keep != NULL)
        config->keep(config->keep_ctx, token);
    if (config->receipts == NULL)
        return;
    if (gm_token_kind_of(token) == GM_TOKEN_LEASE)
        disk_full_update(runner);
    if (gm_token_writer_add(&runner->tokens, token, &err) == GM_OK)
        runner->kept_bytes += token.size_bytes;
    else
        gm_log(config->log, GM_LOG_WARN, "%s", err.text);
}
