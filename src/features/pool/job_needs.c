#include "features/pool/job_needs.h"

#include <stdio.h>
#include <string.h>

#include "features/buying/submission.h"
#include "features/sweep/record.h"
#include "features/train/job_options.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/config_file.h"
#include "training/model/job/job_base.h"
#include "training/trainer/compose/compose.h"
#include "verification/rules/fit.h"

enum {
    MARGIN_BYTES = 64 << 20, /* This much extra disk is reserved for programs, receipts and logs. */
    HOST_STATES = 3,
    /* This machine needs disk for this many copies of the training state. The broker keeps those of
       a job in segments and its best one, the trusted worker keeps two more, and the result with
       best/ takes less than one. States kept for rechecks are dropped when the disk is full. */
    OWN_STATES = 10,
    SWEEP_STATES = 4, /* Each further job of a sweep adds this many copies of the state. */
};

/* ---- a base model that has not been downloaded yet ---- */

struct listing {
    const struct gm_call *call;
    uint64_t size_bytes;
    bool is_known;
};

/* Records the download's size, and cancels the download, since only the size is wanted. */
static enum gm_status download_size_record(void *ctx, uint64_t total_bytes, struct gm_error *err)
{
    struct listing *listing = ctx;
    listing->size_bytes = total_bytes;
    listing->is_known = true;
    return gm_error_set(err, GM_CANCELLED, "stopped");
}

static enum gm_status config_check(void *ctx, const char *path, struct gm_error *err)
{
    /* These warnings are dropped, since the real download reports them. */
    struct gm_warnings warnings = {""};
    (void)ctx;
    return gm_model_config_check(path, &warnings, err);
}

static bool is_stopped(void *listing)
{
    return atomic_load(((const struct listing *)listing)->call->cancelled);
}

static enum gm_status download_size(struct gm_call *call, const char *base,
                                    struct gm_host_need *need, struct gm_error *err)
{
    struct listing listing = {.call = call};
    const struct gm_hub_watch watch = {.admit = download_size_record,
                                       .config_check = config_check,
                                       .stopped = is_stopped,
                                       .ctx = &listing};
    char *folder = NULL;
    GM_TRY(gm_hub_model_read(base, NULL, &need->base, err));
    const enum gm_status status = gm_hub_pull(&need->base, &watch, &folder, err);
    gm_mem_free(folder);
    need->download_bytes = need->tunnel_bytes = listing.size_bytes;
    return listing.is_known ? GM_OK : status;
}

static enum gm_status needs_estimate_without_base(struct gm_call *call,
                                                  const struct gm_job_source *source,
                                                  struct gm_job_needs *out, struct gm_error *err)
{
    struct gm_job *job;
    GM_TRY(gm_job_open(source, &job, err));
    *out = (struct gm_job_needs){.has_twins = gm_job_has_twins(job),
                                 .has_adapter = job->adapter.wanted,
                                 .lacks_base = true,
                                 .host.work_bytes = MARGIN_BYTES};
    const enum gm_status status = download_size(call, job->model.base, &out->host, err);
    out->base = out->host.base;
    out->weights_bytes = out->pull_bytes = out->host.download_bytes;
    if (!job->adapter.wanted)
        out->host.base.name[0] = '\0';
    gm_job_free(job);
    return status;
}

/* ---- a job that can be planned ---- */

static uint64_t safetensors_files_bytes(const char *folder)
{
    struct gm_names files = {0};
    uint64_t size_bytes = 0;
    char *pattern = gm_path_join(folder, "*.safetensors");
    if (pattern != NULL)
        (void)gm_pattern_find(pattern, &files);
    for (size_t i = 0; i < files.count; i++)
        size_bytes += gm_path_size_bytes(files.names[i]);
    gm_names_fini(&files);
    gm_mem_free(pattern);
    return size_bytes;
}

/* Works out a job's needs from its recipe. Hosts can download only frozen weights from the Hub,
   since trained weights are part of the job's initial state. */
static enum gm_status needs_estimate_from_recipe(const struct gm_composed *composed,
                                                 struct gm_job_needs *out, struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const struct gm_recipe *recipe = &composed->recipe;
    struct gm_host_need *host = &out->host;
    *out = (struct gm_job_needs){.has_twins = gm_composed_has_twins(composed),
                                 .has_adapter = composed->model->base != NULL,
                                 .native = gm_composed_is_native_only(composed) ? recipe->profile
                                                                                : GM_PROFILE_EXACT,
                                 .is_fed = recipe->fed != GM_FED_NOTHING,
                                 .only_answers = recipe->fed == GM_FED_PROMPTS,
                                 .save_every = recipe->save_every};
    if (recipe->site_count > 0)
        return gm_error_set(err, GM_USAGE, "a federated job runs at its sites, and not with --ssh");
    GM_TRY(gm_job_sizes_make(recipe, &composed->programs, &out->sizes, err));
    GM_TRY(gm_job_sizes_lower(recipe, &composed->programs, &out->sizes, err));
    for (size_t i = 0; i < composed->blob_count; i++)
        out->data_bytes += gm_composed_blob_bytes(composed, &composed->blobs[i]);
    out->weights_bytes = host->tunnel_bytes = out->sizes.frozen_bytes;
    host->work_bytes = MARGIN_BYTES + out->data_bytes + HOST_STATES * out->sizes.state_bytes;
    if (!job->base_pulled || recipe->frozen_count == 0) {
        host->work_bytes += out->sizes.frozen_bytes;
        host->tunnel_bytes += out->sizes.state_bytes;
        return GM_OK;
    }
    GM_TRY(gm_hub_model_read(job->model.base, NULL, &host->base, err));
    (void)snprintf(host->base.revision, sizeof host->base.revision, "%s",
                   /* The Hub's cache names a snapshot's folder after its commit. */
                   gm_path_name(job->base));
    host->download_bytes = safetensors_files_bytes(job->base);
    return GM_OK;
}

static enum gm_status job_plan_measure(struct gm_call *call, const struct gm_job_source *source,
                                       const char *scratch, struct gm_job_needs *out,
                                       struct gm_error *err)
{
    struct gm_blob_store *store;
    struct gm_composed composed;
    GM_TRY(gm_blob_store_open(scratch, 0, &store, err));
    gm_blob_store_cancel_on(store, call->cancelled);
    enum gm_status status = gm_compose_source(source, GM_COMPOSE_OUTLINE, store, &composed, err);
    if (status == GM_OK) {
        status = needs_estimate_from_recipe(&composed, out, err);
        gm_composed_fini(&composed);
    }
    gm_blob_store_close(store);
    return status;
}

/* Returns whether the job's base model still has to be downloaded. Planning needs only its config,
   but training needs the weights. */
static bool base_is_missing(const struct gm_job_source *source)
{
    struct gm_job *job;
    struct gm_error why = {.reason = GM_REASON_NONE};
    if (gm_job_open(source, &job, &why) != GM_OK)
        return false;
    const bool missing = job->model.base != NULL && gm_job_base_find(job, &why) != GM_OK &&
                         why.reason == GM_REASON_NOT_PULLED;
    gm_job_free(job);
    return missing;
}

/* Adds the base model's download to a dry run, which has planned with its config alone. If the Hub
   cannot be reached, this only warns, so that the run still quotes a time. */
static void base_download_needs_add(struct gm_call *call, const struct gm_job_source *source,
                                    struct gm_job_needs *needs)
{
    struct gm_job_needs unpulled;
    struct gm_error why;
    if (needs_estimate_without_base(call, source, &unpulled, &why) != GM_OK) {
        gm_call_log(call, GM_LOG_WARN, "the disks are checked without the base's download: %s",
                    why.text);
        return;
    }
    needs->pull_bytes = unpulled.pull_bytes;
    if (!unpulled.has_adapter)
        return;
    /* The plan assumed that the base model is sent through the tunnel. */
    if (needs->host.base.name[0] == '\0')
        needs->host.work_bytes -= needs->sizes.frozen_bytes;
    needs->host.base = unpulled.base;
    needs->host.download_bytes = unpulled.pull_bytes;
}

static enum gm_status source_measure(struct gm_call *call, const struct gm_job_source *source,
                                     struct gm_job_needs *out, struct gm_error *err)
{
    char *scratch;
    const bool is_missing = base_is_missing(source);
    if (is_missing && !gm_args_has(&call->args, "--dry-run"))
        return needs_estimate_without_base(call, source, out, err);
    GM_TRY(gm_scratch_make(&scratch, err));
    const enum gm_status status = job_plan_measure(call, source, scratch, out, err);
    gm_scratch_remove(scratch);
    if (status == GM_OK && is_missing)
        base_download_needs_add(call, source, out);
    return status;
}

/* A host cannot download a gated or private base model, so it gets the weights through the tunnel
   and is not told the model's name. */
static void private_base_hide(struct gm_call *call, struct gm_host_need *host)
{
    struct listing listing = {.call = call};
    const struct gm_hub_watch watch = {.stopped = is_stopped, .ctx = &listing};
    struct gm_error why;
    if (host->base.name[0] != '\0' && gm_hub_public_check(&host->base, &watch, &why) != GM_OK) {
        host->base.name[0] = '\0';
        host->work_bytes += gm_u64_min(host->tunnel_bytes, host->download_bytes);
    }
    if (host->base.name[0] == '\0')
        host->download_bytes = 0;
    memcpy(host->cached, host->base.name, sizeof host->cached);
}

static enum gm_status job_measure(struct gm_call *call, const struct gm_job_source *source,
                                  struct gm_job_needs *out, struct gm_error *err)
{
    GM_TRY(source_measure(call, source, out, err));
    private_base_hide(call, &out->host);
    return GM_OK;
}

static enum gm_status grid_measure(struct gm_call *call, const struct gm_job_source *shared,
                                   json_t *jobs, struct gm_run_needs *out, struct gm_error *err)
{
    for (out->count = 0; out->count < json_array_size(jobs); out->count++) {
        struct gm_sweep_source source;
        struct gm_job_needs *needs = &out->jobs[out->count];
        json_t *job = json_array_get(jobs, out->count);
        const char *name = gm_sweep_job_field_text(job, "name");
        enum gm_status status = gm_sweep_source_make(shared, job, &source, err);
        if (status == GM_OK)
            status = job_measure(call, &source.job, needs, err);
        json_decref(source.texts);
        if (status != GM_OK)
            return gm_error_at(err, status, "%s", name);
        (void)snprintf(needs->name, sizeof needs->name, "%s", name);
    }
    return GM_OK;
}

enum gm_status gm_run_needs_find(struct gm_call *call, const char *job_path,
                                 struct gm_run_needs *out, struct gm_error *err)
{
    struct gm_job_source shared = gm_args_job(&call->args, job_path);
    json_t *jobs;
    shared.has_rewards = shared.feeds = shared.lengths_only = true;
    const char *folder = gm_args_given(&call->args, "--out");
    const bool is_sweep = gm_args_has(&call->args, "--sweep");
    shared.rules = is_sweep ? gm_sweep_rules_find(folder) : gm_submission_rules_find(folder);
    out->count = 1;
    if (!is_sweep)
        return job_measure(call, &shared, &out->jobs[0], err);
    GM_TRY(gm_sweep_grid_read(&call->args, &jobs, err));
    const enum gm_status status = grid_measure(call, &shared, jobs, out, err);
    json_decref(jobs);
    return status;
}

const struct gm_job_needs *gm_run_needs_largest(const struct gm_run_needs *run)
{
    const struct gm_job_needs *largest = run->jobs;
    for (const struct gm_job_needs *job = run->jobs; job < run->jobs + run->count; job++) {
        if (job->lacks_base)
            return job;
        if (job->host.work_bytes > largest->host.work_bytes)
            largest = job;
    }
    return largest;
}

bool gm_job_needs_fit_devices(const struct gm_job_needs *needs,
                              const struct gm_host_devices *devices)
{
    const struct gm_fit_offer offer = {.memory_bytes = devices->memory_bytes,
                                       .host_bytes = gm_host_pinned_bytes(devices)};
    return gm_fit_offer_can_run_task(&needs->sizes, GM_TASK_GRADIENT, &offer);
}

/* ---- this machine's disks ---- */

struct place {
    const char *path, *what;
    uint64_t needed_bytes;
    uint64_t disk;
    uint64_t free_bytes;
};

/* Finds the path's disk and its free space. A folder that does not exist yet will be on the disk of
   its nearest existing parent. */
static void place_disk_find(struct place *place)
{
    char path[GM_PATH_MAX];
    struct gm_file_info info = {.id.disk = 0};
    struct gm_disk disk;
    (void)snprintf(path, sizeof path, "%s%s", place->path[0] != '/' ? "./" : "", place->path);
    while (gm_path_info(path, &info, NULL) != GM_OK && strrchr(path, '/') > path)
        *strrchr(path, '/') = '\0';
    place->disk = info.id.disk;
    place->free_bytes =
        gm_path_disk_space(path, &disk, NULL) == GM_OK ? disk.available_bytes : UINT64_MAX;
}

static enum gm_status disks_free_space_check(struct place *places, size_t count,
                                             struct gm_error *err)
{
    char needed[GM_TEXT_SIZE_CHARS], spare[GM_TEXT_SIZE_CHARS];
    for (size_t i = 0; i < count; i++)
        place_disk_find(&places[i]);
    for (const struct place *place = places; place < places + count; place++) {
        uint64_t needed_bytes = 0;
        for (size_t i = 0; i < count; i++)
            needed_bytes += places[i].disk == place->disk ? places[i].needed_bytes : 0;
        if (place->needed_bytes > 0 && needed_bytes > place->free_bytes)
            return gm_error_set(err, GM_NO_SPACE,
                                "the job needs %s more on this machine's disk of %s, which has %s; "
                                "make room, or move %s to another disk",
                                gm_text_from_size(needed, needed_bytes), place->path,
                                gm_text_from_size(spare, place->free_bytes), place->what);
    }
    return GM_OK;
}

/* Before the base model is downloaded, the size of its converted weights is unknown and is not
   counted. */
enum gm_status gm_run_needs_disks_check(const struct gm_run_needs *run, const char *folder,
                                        struct gm_error *err)
{
    const struct gm_job_needs *needs = gm_run_needs_largest(run);
    const uint64_t job_bytes = needs->lacks_base ? 0 : needs->data_bytes + needs->weights_bytes;
    const uint64_t states = OWN_STATES + SWEEP_STATES * (run->count - 1);
    const uint64_t pool_bytes = MARGIN_BYTES + job_bytes + states * needs->sizes.state_bytes;
    char *cache = gm_hub_cache_folder();
    struct place places[] = {
        {.path = folder,
         .what = "--out",
         .needed_bytes = pool_bytes - gm_u64_min(pool_bytes, gm_tree_bytes(folder))},
        {.path = gm_user_temporary(), .what = "TMPDIR", .needed_bytes = job_bytes},
        {.path = cache != NULL ? cache : folder,
         .what = "HF_HOME",
         .needed_bytes = needs->pull_bytes},
    };
    const enum gm_status status =
        disks_free_space_check(places, sizeof places / sizeof *places, err);
    gm_mem_free(cache);
    return status;
}
