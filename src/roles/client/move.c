/* Saves a running job to a folder and submits it to another broker, so that no broker can lock a
   buyer in. */
#include <stdlib.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/own.h"
#include "foundations/base/text.h"
#include "roles/client/account/members.h"
#include "roles/client/base.h"
#include "roles/client/market.h"
#include "roles/client/recheck.h"
#include "roles/client/terms.h"
#include "training/job/best.h"
#include "training/job/graph.h"
#include "training/job/move.h"
#include "training/trainer/compose/compose.h"

struct folder {
    const char *dir;
    char *file;
    struct gm_blob_store *store;
};

static enum gm_status folder_open(struct folder *folder, const char *dir, struct gm_error *err)
{
    char *blobs = gm_path_join(dir, "blobs");
    *folder = (struct folder){.dir = dir, .file = gm_path_join(dir, "job.state")};
    const enum gm_status status = blobs == NULL || folder->file == NULL
                                      ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                      : gm_blob_store_open(blobs, 0, &folder->store, err);
    gm_mem_free(blobs);
    return status;
}

static void folder_close(struct folder *folder)
{
    gm_blob_store_close(folder->store);
    gm_mem_free(folder->file);
}

/* Reads a blob from the folder's store into `out`, which must be empty. */
static enum gm_status blob_read(struct gm_blob_store *store, const struct gm_hash *name,
                                struct gm_buf *out, struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    uint64_t size_bytes;
    if (!gm_blob_store_has(store, name, &size_bytes))
        return gm_error_set(err, GM_NOT_FOUND, "blob %s is not in the folder: fetch the job again",
                            gm_hash_hex(hex, name));
    uint8_t *room = gm_buf_extend(out, size_bytes);
    if (room == NULL)
        return gm_error_set(err, out->status, "blob %s is too large", gm_hash_hex(hex, name));
    return gm_blob_store_read(store, name, 0, room, size_bytes, err);
}

static enum gm_status recipe_read(struct gm_blob_store *store, const struct gm_hash *name,
                                  struct gm_recipe *out, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_RECIPE_ENCODED_MAX);
    enum gm_status status = blob_read(store, name, &bytes, err);
    if (status == GM_OK)
        status = gm_recipe_decode(gm_buf_view(&bytes), out, err);
    gm_buf_fini(&bytes);
    return status;
}

/* ---- downloading a job into a folder ---- */

struct taking {
    struct gm_market *market;
    struct gm_blob_store *store;
    enum gm_status status;
    struct gm_error *err;
};

static void blob_download(void *ctx, const struct gm_hash *name)
{
    struct taking *taking = ctx;
    bool held;
    if (taking->status != GM_OK)
        return;
    taking->status =
        gm_transfer_get_stored(&taking->market->transfer, name, taking->store, &held, taking->err);
    /* The folder has no quota, so this means that its disk is too small, which the user can fix. */
    if (taking->status == GM_NO_SPACE && taking->err != NULL && taking->err->os_code == 0)
        (void)gm_error_because(taking->err, GM_REASON_DISK_FULL, GM_NO_SPACE);
}

static enum gm_status state_download(struct taking *taking, const uint8_t id[static GM_ID_BYTES],
                                     uint64_t step, struct gm_state_view *out)
{
    GM_TRY(gm_state_view_get(taking->market, id, step, out, taking->err));
    taking->status = GM_OK;
    blob_download(taking, &out->recipe);
    for (size_t i = 0; i < out->root_count; i++)
        blob_download(taking, &out->roots[i]);
    if (taking->status != GM_OK)
        gm_state_view_fini(out);
    return taking->status;
}

static enum gm_status job_done_error(struct gm_error *err)
{
    return gm_error_set(err, GM_STALE, "the job is done: fetch its weights, without --state");
}

static bool is_not_found_or_refused(enum gm_status status)
{
    return status == GM_NOT_FOUND || status == GM_REFUSED;
}

/* Downloads the job's newest state. If that is still incomplete, it tries the one before. If the
   broker has dropped both meanwhile, it takes the newest checkpoint, which is kept longer. */
static enum gm_status newest_state_download(struct taking *taking,
                                            const uint8_t id[static GM_ID_BYTES],
                                            struct gm_state_view *out)
{
    static const struct gm_hash none;
    struct gm_recipe recipe;
    struct gm_job_view job;
    *out = (struct gm_state_view){.step = 0};
    GM_TRY(gm_job_view_get(taking->market, id, &job, taking->err));
    if (job.fed)
        return gm_error_set(taking->err, GM_UNSUPPORTED,
                            "a fed job cannot be moved; at another broker it starts anew, with the "
                            "rewards of its record");
    /* Check the state and not the step, since the job may have stopped early. */
    if (job.state == GM_JOB_DONE && job.doubtful_steps == 0)
        return job_done_error(taking->err);
    /* Doubtful steps must not be moved, since another broker would report their weights as
       clean. */
    if (job.doubtful_steps > 0 || job.disputed_steps > 0)
        return job.clean_step < job.step && job.clean_step <= job.sound_steps
                   ? state_download(taking, id, job.clean_step, out)
                   : gm_job_view_clean(&job, taking->err);
    enum gm_status status = state_download(taking, id, UINT64_MAX, out);
    if (!is_not_found_or_refused(status) || gm_hash_equal(&out->recipe, &none))
        return status;
    GM_TRY(gm_job_view_get(taking->market, id, &job, taking->err));
    GM_TRY(recipe_read(taking->store, &out->recipe, &recipe, taking->err));
    const uint64_t steps[] = {job.step - (job.step > 0),
                              job.step - job.step % recipe.checkpoint_every};
    gm_recipe_fini(&recipe);
    for (size_t i = 0; i < sizeof steps / sizeof *steps && is_not_found_or_refused(status); i++)
        status = state_download(taking, id, steps[i], out);
    return status;
}

/* Downloads the state with the best validation loss, if the job keeps checkpoints. It is skipped if
   it is the state of step `until`, or the broker no longer has it. */
static enum gm_status best_state_download(struct taking *taking,
                                          const uint8_t id[static GM_ID_BYTES],
                                          const struct gm_recipe *recipe, struct gm_bytes losses,
                                          uint32_t until, struct gm_state_view *out)
{
    const uint32_t step = gm_best_find(recipe, losses, until).step;
    if (!gm_recipe_saves(recipe) || step == 0 || step == until)
        return GM_OK;
    const enum gm_status status = state_download(taking, id, step, out);
    if (status != GM_OK)
        *out = (struct gm_state_view){.step = 0};
    return is_not_found_or_refused(status) ? GM_OK : status;
}

/* Earlier states whose evaluations have not ended, newest first. */
struct pending {
    struct gm_state_view states[GM_MOVE_PENDING_MAX];
    uint32_t count;
};

static enum gm_status pending_states_download(struct taking *taking,
                                              const uint8_t id[static GM_ID_BYTES],
                                              const struct gm_recipe *recipe, uint32_t until,
                                              struct pending *out)
{
    struct gm_buf losses;
    gm_buf_init(&losses, GM_MOVE_ENCODED_MAX / 2);
    enum gm_status status = gm_job_points_get(taking->market, id, 0, &losses, taking->err);
    for (uint32_t step = until;
         status == GM_OK && out->count < GM_MOVE_PENDING_MAX && step-- > 0;) {
        if (!gm_graph_evaluates(recipe, step) ||
            gm_best_loss_bits(gm_buf_view(&losses), step) != GM_LOSS_UNKNOWN)
            continue;
        status = state_download(taking, id, step, &out->states[out->count]);
        out->count += status == GM_OK;
        /* A state is dropped once its evaluation has ended, so a missing one is no error. */
        status = is_not_found_or_refused(status) ? GM_OK : status;
    }
    gm_buf_fini(&losses);
    return status;
}

static struct gm_bytes state_roots_view(const struct gm_state_view *state)
{
    return (struct gm_bytes){(const uint8_t *)state->roots,
                             state->root_count * sizeof *state->roots};
}

/* Lists in `move` the states whose loss is still unknown. The losses were read after the states, so
   every evaluation has either its loss or its state. */
static void pending_states_list(const struct pending *pending, struct gm_move *move)
{
    for (uint32_t i = 0; i < pending->count; i++) {
        const uint32_t step = (uint32_t)pending->states[i].step;
        if (gm_best_loss_bits(move->losses, step) == GM_LOSS_UNKNOWN)
            move->pending[move->pending_count++] =
                (struct gm_move_pending){step, state_roots_view(&pending->states[i])};
    }
}

/* Refuses a state that has come into doubt during its download. The buyer's choice to keep weights
   does not count, since another broker would report them as clean. */
static enum gm_status state_clean_check(const struct taking *taking,
                                        const uint8_t id[static GM_ID_BYTES], uint64_t step)
{
    struct gm_job_view job;
    GM_TRY(gm_job_view_get(taking->market, id, &job, taking->err));
    return step <= job.sound_steps ? GM_OK : gm_job_view_clean(&job, taking->err);
}

/* Downloads the losses and the earlier states that are still needed, and writes the job.state file
   that refers to them all. */
static enum gm_status state_file_write(struct taking *taking, const uint8_t id[static GM_ID_BYTES],
                                       const struct gm_recipe *recipe,
                                       const struct gm_state_view *state, const char *path)
{
    struct gm_error *err = taking->err;
    struct gm_state_view best = {.step = 0};
    struct pending pending = {.count = 0};
    struct gm_buf losses, bytes;
    gm_buf_init(&losses, GM_MOVE_ENCODED_MAX / 2);
    gm_buf_init(&bytes, GM_MOVE_ENCODED_MAX);
    enum gm_status status =
        gm_move_takes_pending(recipe)
            ? pending_states_download(taking, id, recipe, (uint32_t)state->step, &pending)
            : GM_OK;
    if (status == GM_OK)
        status = gm_job_points_get(taking->market, id, 0, &losses, err);
    if (status == GM_OK)
        status = best_state_download(taking, id, recipe, gm_buf_view(&losses),
                                     (uint32_t)state->step, &best);
    if (status == GM_OK)
        status = gm_blob_store_sync(taking->store, err);
    struct gm_move move = {
        .recipe = state->recipe,
        .step = (uint32_t)state->step,
        .state = state_roots_view(state),
        .losses = gm_buf_view(&losses),
        .best_step = (uint32_t)best.step,
        .best = state_roots_view(&best),
    };
    pending_states_list(&pending, &move);
    if (status == GM_OK && (status = gm_move_encode(&move, &bytes)) != GM_OK)
        (void)gm_error_set(err, status, "%s: too large", path);
    if (status == GM_OK)
        status = state_clean_check(taking, id, state->step);
    if (status == GM_OK)
        status = gm_file_write(path, 0644, gm_buf_view(&bytes), err);
    for (uint32_t i = 0; i < pending.count; i++)
        gm_state_view_fini(&pending.states[i]);
    gm_state_view_fini(&best);
    gm_buf_fini(&losses);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status job_download(struct taking *taking, const uint8_t id[static GM_ID_BYTES],
                                   const struct folder *folder, uint64_t *step)
{
    struct gm_state_view state;
    struct gm_recipe recipe;
    GM_TRY(newest_state_download(taking, id, &state));
    enum gm_status status = recipe_read(taking->store, &state.recipe, &recipe, taking->err);
    if (status == GM_OK) {
        *step = state.step;
        if (state.step >= recipe.step_count)
            taking->status = job_done_error(taking->err);
        else
            gm_market_base_save(taking->market, &state.manifest, folder->dir, taking->store);
        gm_recipe_blobs(&recipe, blob_download, taking);
        status = taking->status;
        if (status == GM_OK)
            status = state_file_write(taking, id, &recipe, &state, folder->file);
        gm_recipe_fini(&recipe);
    }
    gm_state_view_fini(&state);
    return status;
}

/* These files note the terms of a job that its recipe does not hold. */
static const char SECOND_FILE[] = "second.txt", TWINS_FILE[] = "twins.txt";
static const char MARK_FILE[] = ".gradmill-state";

static enum gm_status note_write(const char *dir, const char *name, const char *text,
                                 struct gm_error *err)
{
    char *path = gm_path_join(dir, name);
    const enum gm_status status = path != NULL
                                      ? gm_file_write(path, 0644, gm_message_text(text), err)
                                      : gm_error_no_memory(err);
    gm_mem_free(path);
    return status;
}

static bool has_note(const char *dir, const char *name)
{
    char path[GM_PATH_MAX] = "";
    gm_text_append(path, sizeof path, "%s/%s", dir, name);
    return gm_path_exists(path);
}

static enum gm_status notes_save(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 const char *dir, struct gm_error *err)
{
    struct gm_job_view job;
    GM_TRY(gm_job_view_get(market, id, &job, err));
    if (job.twins)
        GM_TRY(note_write(dir, TWINS_FILE, "This job has twins.\n", err));
    if (job.second != GM_SECOND_NAMED)
        return GM_OK;
    return note_write(dir, SECOND_FILE,
                      "The buyer had named this job's second key with --second.\n", err);
}

bool gm_moved_job_had_second(const char *dir)
{
    return has_note(dir, SECOND_FILE);
}

/* The mark shows whose the other files are. */
static enum gm_status folder_claim(const char *dir, struct gm_error *err)
{
    static const struct gm_own files[] = {
        {"blobs", .beside = MARK_FILE},         {"job.workers", .beside = MARK_FILE},
        {"base.manifest", .beside = MARK_FILE}, {SECOND_FILE, .beside = MARK_FILE},
        {TWINS_FILE, .beside = MARK_FILE},      {.name = NULL}};
    if (has_note(dir, "job.state"))
        return gm_error_set(err, GM_EXISTS, "%s/job.state: exists already", dir);
    GM_TRY(gm_own_check(dir, files, NULL, err));
    GM_TRY(gm_dir_make(dir, 0755, err));
    /* An earlier attempt may have been for a job with other terms. */
    for (const struct gm_own *file = files + 1; file->name != NULL; file++)
        gm_path_discard(gm_path_make((char[GM_PATH_MAX]){0}, dir, file->name));
    return note_write(dir, MARK_FILE, "", err);
}

enum gm_status gm_market_take(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                              const char *dir, uint64_t *step, struct gm_error *err)
{
    struct folder folder;
    GM_TRY(folder_claim(dir, err));
    enum gm_status status = folder_open(&folder, dir, err);
    if (status == GM_OK)
        status = gm_market_workers_save(market, id, dir, err);
    if (status == GM_OK)
        status = notes_save(market, id, dir, err);
    if (status == GM_OK) {
        struct taking taking = {.market = market, .store = folder.store, .err = err};
        status = job_download(&taking, id, &folder, step);
    }
    if (status == GM_OK)
        /* Delete the blobs of states whose download was abandoned. */
        gm_blob_store_sweep(folder.store);
    folder_close(&folder);
    return status;
}

/* ---- submitting a job from a folder ---- */

static void blob_name_append(void *ctx, const struct gm_hash *name)
{
    gm_buf_append(ctx, name, sizeof *name);
}

/* Makes `names` the job's list of blobs, sorted and without duplicates. Fails if one is missing
   from the folder. */
static enum gm_status blob_list_finish(struct gm_composed *composed, struct gm_buf *names,
                                       struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_hash *all = (struct gm_hash *)names->data;
    const size_t count = names->size_bytes / sizeof *all;
    if (names->status != GM_OK)
        return gm_error_set(err, names->status, "not enough memory");
    qsort(all, count, sizeof *all, gm_hash_order);
    composed->blobs = all;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && gm_hash_equal(&all[i], &all[composed->blob_count - 1]))
            continue;
        if (!gm_blob_store_has(composed->store, &all[i], NULL))
            return gm_error_set(err, GM_NOT_FOUND,
                                "blob %s is not in the folder: fetch the job again",
                                gm_hash_hex(hex, &all[i]));
        all[composed->blob_count++] = all[i];
    }
    return GM_OK;
}

struct programs {
    struct gm_blob_store *store;
    struct gm_buf bytes;
};

static enum gm_status program_blob_read(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                        struct gm_error *err)
{
    struct programs *programs = ctx;
    gm_buf_fini(&programs->bytes);
    gm_buf_init(&programs->bytes, GM_PROGRAM_ENCODED_MAX);
    GM_TRY(blob_read(programs->store, name, &programs->bytes, err));
    *out = gm_buf_view(&programs->bytes);
    return GM_OK;
}

struct giving {
    gm_market_moved_fn *use;
    void *ctx;
};

/* Passes the saved job to the callback like a freshly composed one, except that the saved state's
   hash takes the place of the recipe's. */
static enum gm_status saved_job_use(struct gm_composed *composed, const struct gm_move *move,
                                    const struct giving *giving, struct gm_error *err)
{
    struct gm_buf names;
    struct programs programs = {.store = composed->store};
    const struct gm_blob_lookup lookup = {&programs, program_blob_read};
    gm_buf_init(&programs.bytes, 0);
    gm_buf_init(&names, SIZE_MAX);
    blob_name_append(&names, &composed->recipe_name);
    blob_name_append(&names, &move->recipe);
    gm_buf_append(&names, move->state.data, move->state.size_bytes);
    gm_buf_append(&names, move->best.data, move->best.size_bytes);
    for (uint32_t i = 0; i < move->pending_count; i++)
        gm_buf_append(&names, move->pending[i].state.data, move->pending[i].state.size_bytes);
    gm_recipe_blobs(&composed->recipe, blob_name_append, &names);
    enum gm_status status = blob_list_finish(composed, &names, err);
    if (status == GM_OK)
        status = gm_recipe_programs_load(&composed->recipe, &lookup, &composed->programs, err);
    if (status == GM_OK) {
        const uint32_t step = move->step < composed->recipe.step_count
                                  ? (uint32_t)move->step
                                  : composed->recipe.step_count;
        status = giving->use(giving->ctx, composed, step, err);
        gm_recipe_programs_fini(&composed->programs);
    }
    gm_buf_fini(&programs.bytes);
    gm_buf_fini(&names);
    return status;
}

static enum gm_status folder_job_load(const struct folder *folder, const struct giving *giving,
                                      struct gm_error *err)
{
    struct gm_composed composed = {.store = folder->store,
                                   .had_twins = has_note(folder->dir, TWINS_FILE)};
    struct gm_buf bytes;
    struct gm_move move;
    gm_buf_init(&bytes, GM_MOVE_ENCODED_MAX);
    enum gm_status status = gm_file_read(folder->file, &bytes, err);
    if (status == GM_OK && (status = gm_move_decode(gm_buf_view(&bytes), &move, err)) != GM_OK)
        (void)gm_error_at(err, status, "%s", folder->file);
    if (status == GM_OK)
        status = recipe_read(folder->store, &move.recipe, &composed.recipe, err);
    if (status == GM_OK) {
        status = gm_blob_store_put(folder->store, gm_buf_view(&bytes), &composed.recipe_name, err);
        if (status == GM_OK) {
            gm_market_base_load(folder->dir, &composed.base);
            status = saved_job_use(&composed, &move, giving, err);
            gm_base_manifest_fini(&composed.base);
            gm_blob_store_release(folder->store, &composed.recipe_name);
        }
        gm_recipe_fini(&composed.recipe);
    }
    gm_buf_fini(&bytes);
    return status;
}

enum gm_status gm_market_give(const char *dir, gm_market_moved_fn *use, void *ctx,
                              struct gm_error *err)
{
    struct folder folder;
    char *file = gm_path_join(dir, "job.state");
    const bool is_there = file != NULL && gm_path_exists(file);
    gm_mem_free(file);
    if (!is_there) /* Check this first, since opening the folder creates files in it. */
        return gm_error_set(err, GM_NOT_FOUND, "%s: no job was fetched there with --state", dir);
    enum gm_status status = folder_open(&folder, dir, err);
    if (status == GM_OK)
        status = folder_job_load(&folder, &(struct giving){use, ctx}, err);
    folder_close(&folder);
    return status;
}

struct quoting {
    struct gm_market *market;
    const struct gm_market_budget *budget;
    struct gm_market_quote *out;
};

static enum gm_status saved_job_quote(void *ctx, const struct gm_composed *composed,
                                      uint32_t first_step, struct gm_error *err)
{
    const struct quoting *q = ctx;
    return gm_market_quote_composed(q->market, composed, first_step, q->budget, q->out, err);
}

enum gm_status gm_market_quote_saved_job(struct gm_market *market, const char *dir,
                                         const struct gm_market_budget *budget,
                                         struct gm_market_quote *out, struct gm_error *err)
{
    return gm_market_give(dir, saved_job_quote, &(struct quoting){market, budget, out}, err);
}
