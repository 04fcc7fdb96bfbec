/* A job's weights, from the broker's blobs to a file that transformers loads. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "roles/client/market.h"
#include "roles/client/recheck.h"
#include "roles/client/weights_file.h"
#include "roles/inputs/market_source.h"
#include "training/job/best.h"
#include "training/job/diloco.h"
#include "training/model/adapter.h"
#include "training/model/families/exported.h"
#include "training/trainer/result/file_hash.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_folder.h"

enum { CONFIG_BYTES_MAX = 256 << 20 }; /* with a tokenizer inside */

struct fetch {
    struct gm_market *market;
    struct gm_result_folder *folder;
    const char *name; /* of the subfolder, or "" */
    struct gm_recipe recipe;
    struct gm_program *gradient; /* its first inputs are the parameters, with names and shapes */
    struct gm_job_view job;      /* as it was before `state` was asked for */
    struct gm_state_view state;
    bool exported; /* The model is an exported graph, as its fetched config shows. */
};

static enum gm_status blob_get(struct fetch *fetch, const struct gm_hash *root, size_t bytes_max,
                               struct gm_buf *out, struct gm_error *err)
{
    gm_buf_init(out, bytes_max);
    enum gm_status status = gm_transfer_get(&fetch->market->transfer, root, out, err);
    if (status != GM_OK)
        gm_buf_fini(out);
    return status;
}

enum gm_status gm_state_view_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 uint64_t step, struct gm_state_view *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = step}};
    struct gm_reply reply;
    memcpy(request.state_ask.job, id, GM_ID_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_STATE_INFO, &reply, err));
    const struct gm_msg_state_info *info = &reply.message.state_info;
    *out = (struct gm_state_view){.step = info->step,
                                  .root_count = info->roots.size_bytes / GM_HASH_SIZE};
    memcpy(out->recipe.bytes, info->recipe, GM_HASH_SIZE);
    memcpy(out->manifest.bytes, info->manifest, GM_HASH_SIZE);
    enum gm_status status = GM_OK;
    if (out->root_count == 0)
        status = gm_error_set(err, GM_NOT_FOUND, "the job has no weights yet");
    else if ((out->roots = gm_mem_new(out->root_count, sizeof *out->roots)) == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    else
        memcpy(out->roots, info->roots.data, info->roots.size_bytes);
    gm_reply_fini(&reply);
    return status;
}

void gm_state_view_fini(struct gm_state_view *view)
{
    gm_mem_free(view->roots);
    view->roots = NULL;
}

static enum gm_status recipe_get(struct fetch *fetch, struct gm_error *err)
{
    struct gm_buf bytes;
    GM_TRY(blob_get(fetch, &fetch->state.recipe, GM_RECIPE_ENCODED_MAX, &bytes, err));
    enum gm_status status = gm_recipe_decode(gm_buf_view(&bytes), &fetch->recipe, err);
    gm_buf_fini(&bytes);
    if (status == GM_OK && fetch->state.root_count != fetch->recipe.state_count)
        status = gm_error_set(err, GM_PEER, "the broker's list of weights does not fit the job");
    return status;
}

static enum gm_status program_get(struct fetch *fetch, const struct gm_hash *name,
                                  struct gm_program **out, struct gm_error *err)
{
    struct gm_buf bytes;
    GM_TRY(blob_get(fetch, name, GM_PROGRAM_ENCODED_MAX, &bytes, err));
    const enum gm_status status = gm_program_decode(gm_buf_view(&bytes), out, err);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status gradient_get(struct fetch *fetch, struct gm_error *err)
{
    enum gm_status status =
        program_get(fetch, &fetch->recipe.gradient_program, &fetch->gradient, err);
    if (status == GM_OK && fetch->gradient->input_count < fetch->recipe.param_count)
        status = gm_error_set(err, GM_PEER, "the broker's program does not fit the job");
    return status;
}

/* By how much the result of each site has lowered the loss on the requester's data, so far: the
   last tensor of the state. */
static enum gm_status sites_read(struct fetch *fetch, float *brought, struct gm_error *err)
{
    const uint64_t count = fetch->recipe.site_count;
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, &count);
    const struct gm_hash *root = &fetch->state.roots[fetch->state.root_count - 1];
    struct gm_tile_layout layout;
    struct gm_market_source source;
    GM_TRY(gm_tensor_layout(&desc, &layout, err));
    gm_market_source_init(&source, &fetch->market->transfer, NULL,
                          layout.blob_bytes + sizeof(uint32_t));
    const struct gm_task_source tensors = gm_market_source_view(&source);
    const struct gm_tensor_sink sink = gm_tensor_sink_memory(brought);
    enum gm_status status = tensors.announce(tensors.ctx, root, 1, err);
    if (status == GM_OK)
        status = gm_task_source_tensor(&tensors, root, &desc, &sink, err);
    gm_market_source_fini(&source);
    return status;
}

static enum gm_status sites_write(struct fetch *fetch, const char *dir, struct gm_error *err)
{
    float brought[GM_RECIPE_SITES_AT_ONCE];
    struct gm_buf text;
    if (!fetch->recipe.judges)
        return GM_OK;
    GM_TRY(sites_read(fetch, brought, err));
    char *path = gm_path_join(dir, "sites.csv");
    gm_buf_init(&text, SIZE_MAX);
    gm_buf_append(&text, "site,brought\n", strlen("site,brought\n"));
    for (uint32_t i = 0; i < fetch->recipe.site_count; i++) {
        char line[64];
        const int length = snprintf(line, sizeof line, "%u,%.6f\n", i + 1, brought[i]);
        gm_buf_append(&text, line, (size_t)length);
    }
    const enum gm_status status = path != NULL && text.status == GM_OK
                                      ? gm_file_write(path, 0644, gm_buf_view(&text), err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

static enum gm_status config_write(struct fetch *fetch, const char *dir, struct gm_error *err)
{
    static const struct gm_hash none = {{0}};
    struct gm_buf text;
    if (gm_hash_equal(&fetch->recipe.config, &none))
        return GM_OK;
    GM_TRY(blob_get(fetch, &fetch->recipe.config, CONFIG_BYTES_MAX, &text, err));
    struct gm_json *config; /* A graph is never too large for this. */
    fetch->exported = gm_json_parse("config", gm_buf_view(&text), &config, NULL) == GM_OK &&
                      gm_exported_is_config(config->root);
    gm_json_free(config);
    enum gm_status status;
    uint32_t retries = 0;
    do
        status = gm_result_files_write(gm_buf_view(&text), dir, err);
    while (gm_market_disk_await(fetch->market, status, &retries, err));
    gm_buf_fini(&text);
    return status;
}

/* A whole model may have frozen tensors, too: the reference model of DPO. An exported model
   is written as a whole one, even if PEFT has named its tensors. */
static bool is_adapter(const struct fetch *fetch)
{
    static const char peft[] = "base_model.model.";
    return fetch->recipe.frozen_count > 0 && !fetch->exported &&
           strncmp(fetch->gradient->inputs[0].name, peft, strlen(peft)) == 0;
}

static bool state_is_current(const struct fetch *fetch)
{
    const struct gm_state_view *state = &fetch->state;
    struct gm_state_view now;
    if (gm_state_view_get(fetch->market, fetch->job.job, state->step, &now, NULL) != GM_OK)
        return false;
    const bool same = now.root_count == state->root_count &&
                      memcmp(now.roots, state->roots, now.root_count * sizeof *now.roots) == 0;
    gm_state_view_fini(&now);
    return same;
}

/* A download can take hours, in which a cheater may be caught, and a recheck may even replace the
   weights and leave the job clean. */
static enum gm_status download_approve(void *ctx, struct gm_error *err)
{
    const struct fetch *fetch = ctx;
    struct gm_job_view now;
    GM_TRY(gm_job_view_get(fetch->market, fetch->job.job, &now, err));
    GM_TRY(gm_job_view_usable(&now, fetch->state.step, err));
    if (now.rewinds == fetch->job.rewinds || state_is_current(fetch))
        return GM_OK;
    return gm_error_set(err, GM_BUSY, "the job has gone back during the download: fetch again");
}

/* Weights that the folder has already are linked as the download, which then only checks them. The
   download keeps its own name where it can, so that a failure in the later work does not cost it.
 */
static enum gm_status files_write(struct fetch *fetch, struct gm_hash *params, struct gm_error *err)
{
    struct gm_result_folder *folder = fetch->folder;
    const struct gm_weights_list weights = {fetch->recipe.param_count, fetch->gradient->inputs,
                                            fetch->state.roots, download_approve, fetch};
    char download[GM_PATH_MAX], target[GM_PATH_MAX], path[GM_PATH_MAX];
    GM_TRY(gm_result_folder_begin(folder, fetch->name[0] == '\0', err));
    GM_TRY(config_write(fetch, folder->fresh, err));
    if (fetch->name[0] == '\0')
        GM_TRY(gm_result_folder_check(folder, err));
    const char *file = is_adapter(fetch) ? gm_adapter_weights_file : "model.safetensors";
    (void)!gm_path_link(gm_path_make(path, gm_path_make(target, folder->out, fetch->name), file),
                        gm_result_download_path(folder, fetch->name, download), NULL);
    GM_TRY(gm_weights_file_fetch(fetch->market, weights, download, err));
    if (gm_path_link(download, gm_path_make(path, folder->fresh, file), NULL) != GM_OK)
        GM_TRY(gm_path_rename(download, path, err));
    GM_TRY(sites_write(fetch, folder->fresh, err));
    return gm_file_hash(path, params, err);
}

/* The losses of unconfirmed steps rest on one key too. A point has a step's training loss, and then
 * the validation loss before that step. */
static void withheld_losses_cut(const struct gm_job_view *job, uint64_t fetched_step,
                                struct gm_buf *curve)
{
    const uint64_t end = gm_u64_max(fetched_step, job->stored_steps - job->withheld_steps);
    if (!job->twins || job->state == GM_JOB_DONE || curve->size_bytes / GM_POINT_BYTES <= end)
        return;
    curve->size_bytes = (size_t)(end + 1) * GM_POINT_BYTES;
    gm_store_u32(curve->data + end * GM_POINT_BYTES, GM_LOSS_UNKNOWN);
}

static enum gm_status all_fetch(struct fetch *fetch, const uint8_t id[static GM_ID_BYTES],
                                uint64_t step, struct gm_fetched *out, struct gm_error *err)
{
    GM_TRY(gm_job_view_get(fetch->market, id, &fetch->job, err));
    GM_TRY(gm_state_view_get(fetch->market, id, step, &fetch->state, err));
    if (step == UINT64_MAX && fetch->state.step == 0)
        return gm_error_set(
            err, GM_NOT_FOUND,
            "the job has no trained weights; --step 0 gives those that it begins with");
    GM_TRY(gm_job_view_usable(&fetch->job, fetch->state.step, err));
    GM_TRY(recipe_get(fetch, err));
    GM_TRY(gradient_get(fetch, err));
    GM_TRY(files_write(fetch, &out->params, err));
    const struct gm_recipe inner = gm_diloco_inner(&fetch->recipe); /* it has the learning rates */
    GM_TRY(program_get(fetch, &inner.update_program, &out->update, err));
    GM_TRY(gm_job_points_get(fetch->market, id, 0, &out->curve, err));
    withheld_losses_cut(&fetch->job, fetch->state.step, &out->curve);
    return GM_OK;
}

enum gm_status gm_market_fetch(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                               uint64_t step, struct gm_result_folder *folder, const char *name,
                               struct gm_fetched *out, struct gm_error *err)
{
    struct fetch fetch = {.market = market, .folder = folder, .name = name};
    *out = (struct gm_fetched){.step = 0};
    gm_buf_init(&out->curve, SIZE_MAX);
    const enum gm_status status = all_fetch(&fetch, id, step, out, err);
    out->step = (uint32_t)fetch.state.step;
    out->job_hash = fetch.state.recipe;
    out->recipe = fetch.recipe;
    gm_program_free(fetch.gradient);
    gm_state_view_fini(&fetch.state);
    return status;
}

void gm_fetched_fini(struct gm_fetched *fetched)
{
    gm_recipe_fini(&fetched->recipe);
    gm_program_free(fetched->update);
    gm_buf_fini(&fetched->curve);
}
