#include "cli/local/dry_run.h"

#include <inttypes.h>
#include <stdio.h>

#include "api/job_options.h"
#include "base/scratch.h"
#include "base/text.h"
#include "cli/local/dry_run_data.h"
#include "cli/local/train_devices.h"
#include "cli/progress.h"
#include "train/compose_words.h"
#include "train/refusal.h"

static void say(void *ctx, const char *line)
{
    (void)ctx;
    gm_screen_say(stderr, 0, "%s", line);
}

static double recompute_share(const struct gm_local_memory *memory)
{
    return memory->step_flops == 0 ? 0
                                   : (double)memory->recompute_flops / (double)memory->step_flops;
}

void gm_dry_run_tell(const struct gm_composed *composed, const struct gm_device *device,
                     const struct gm_local_memory *memory)
{
    const struct gm_recipe *recipe = &composed->recipe;
    char total[GM_TEXT_SIZE_CHARS], tensors[GM_TEXT_SIZE_CHARS], arenas[GM_TEXT_SIZE_CHARS];
    char overhead[GM_TEXT_SIZE_CHARS], host[GM_TEXT_SIZE_CHARS];
    struct gm_device_info info;
    device->ops->info(device, &info);
    gm_composed_tell(composed, say, NULL);
    gm_screen_say(stderr, 0, "%s: %" PRIu64 " parameters in %u tensor%s on %s, %u thread%s, %s",
                  recipe->name, gm_model_element_count(composed->model), recipe->param_count,
                  gm_text_s(recipe->param_count), info.name, info.thread_count,
                  gm_text_s(info.thread_count), gm_profile_name(recipe->profile));
    gm_screen_say(stderr, 0,
                  "memory: %s at the peak: weights, optimizer and gradients %s, intermediate "
                  "values %s, overhead %s",
                  gm_text_from_size(total, memory->peak_bytes),
                  gm_text_from_size(tensors, memory->tensor_bytes),
                  gm_text_from_size(arenas, memory->arena_bytes),
                  gm_text_from_size(overhead, memory->overhead_bytes));
    if (memory->fits && recompute_share(memory) >= 0.0005)
        gm_screen_say(stderr, 0, "to fit %s, activations are recomputed: %.1f %% more operations",
                      gm_text_from_size(total, memory->limit_bytes), 100 * recompute_share(memory));
    if (memory->host_bytes > 0)
        gm_screen_say(stderr, 0, "host memory: %s of frozen weights and activations",
                      gm_text_from_size(host, memory->host_bytes));
    gm_composed_tell_native(recipe, device->native, info.name, say, NULL);
}

void gm_dry_run_warn(const struct gm_composed *composed)
{
    gm_composed_warn(composed, say, NULL);
}

struct report {
    const struct gm_composed *composed;
    struct gm_local_memory memory, least;
    uint64_t tokens;
    double flops;
    struct gm_dry_run_data data;
};

static void report_print(const struct report *r)
{
    const struct gm_recipe *recipe = &r->composed->recipe;
    char peak[GM_TEXT_SIZE_CHARS], limit[GM_TEXT_SIZE_CHARS], least[GM_SIZE_OPTION_CHARS];
    (void)gm_size_option(least, r->least.peak_bytes);
    (void)printf("steps        %u, each of %u %s%s in %u shard%s\n", recipe->step_count,
                 recipe->samples_per_step, r->composed->job->data.packing ? "row" : "sample",
                 gm_text_s(recipe->samples_per_step), recipe->shard_count,
                 gm_text_s(recipe->shard_count));
    if (r->composed->model->tokens)
        (void)printf("tokens       %" PRIu64 ", %u in a sample\n", r->tokens,
                     recipe->tokens_per_sample);
    const bool large = r->flops >= 1e15;
    (void)printf("operations   %.4g %s, and %.1f %% more for recomputation\n",
                 r->flops / (large ? 1e15 : 1e12), large ? "PFLOP" : "TFLOP",
                 100 * recompute_share(&r->memory));
    (void)printf("peak memory  %s of %s; the least that the job runs in is %s\n",
                 gm_text_from_size(peak, r->memory.peak_bytes),
                 gm_text_from_size(limit, r->memory.limit_bytes), least);
    if (r->memory.host_bytes > 0)
        (void)printf("host memory  %s\n", gm_text_from_size(peak, r->memory.host_bytes));
}

static void report_print_json(const struct report *r)
{
    const struct gm_recipe *recipe = &r->composed->recipe;
    (void)printf("{\"event\":\"dry_run\",\"profile\":\"%s\",\"steps\":%u,\"tokens\":%" PRIu64
                 ",\"flops\":%.9g,\"fits\":%s,\"peak_bytes\":%" PRIu64 ",\"limit_bytes\":%" PRIu64
                 ",\"least_bytes\":%" PRIu64 ",\"host_bytes\":%" PRIu64 ",\"recompute_share\":%.6g",
                 gm_profile_name(recipe->profile), recipe->step_count, r->tokens, r->flops,
                 r->memory.fits ? "true" : "false", r->memory.peak_bytes, r->memory.limit_bytes,
                 r->least.peak_bytes, r->memory.host_bytes, recompute_share(&r->memory));
    gm_dry_run_data_print_json(&r->data);
    (void)printf("}\n");
}

static enum gm_status job_report(const struct gm_args *args, const struct gm_composed *composed,
                                 const struct gm_placed *placed, struct gm_error *err)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_device *device = placed->device;
    struct report r = {.composed = composed, .memory = placed->memory};
    struct gm_device_info info;
    device->ops->info(device, &info);
    GM_TRY(gm_local_memory_least(composed, device, info.host_memory_bytes, &r.least, err));
    r.tokens = (uint64_t)recipe->step_count * recipe->samples_per_step * recipe->tokens_per_sample;
    r.flops = (double)r.memory.step_flops * recipe->step_count;
    GM_TRY(gm_dry_run_data_read(composed, &r.data, err));
    if (gm_args_has(args, "--json")) {
        gm_dry_run_warn(composed);
        report_print_json(&r);
    } else {
        gm_dry_run_tell(composed, device, &r.memory);
        gm_dry_run_data_print(&r.data);
        report_print(&r);
    }
    gm_dry_run_data_fini(&r.data);
    (void)fflush(stdout);
    return r.memory.fits ? GM_OK
                         : gm_local_refuse(args->operands[0], composed, device, &r.memory, err);
}

static enum gm_status job_outline(const struct gm_args *args, struct gm_blob_store *store,
                                  struct gm_error *err)
{
    struct gm_composed composed;
    struct gm_train_devices devices = {0};
    const struct gm_job_source source = gm_args_job(args, args->operands[0]);
    GM_TRY(gm_compose_source(&source, GM_COMPOSE_OUTLINE, store, &composed, err));
    enum gm_status status = gm_train_devices_open(&devices, args, &composed, err);
    if (status == GM_OK)
        status = job_report(args, &composed, &devices.placement.devices[0], err);
    gm_devices_close(&devices.opened);
    gm_composed_fini(&composed);
    return status;
}

enum gm_status gm_dry_run(const struct gm_args *args, struct gm_error *err)
{
    char *scratch;
    struct gm_blob_store *store;
    GM_TRY(gm_scratch_make(&scratch, err));
    enum gm_status status = gm_blob_store_open(scratch, 0, &store, err);
    if (status == GM_OK) {
        status = job_outline(args, store, err);
        gm_blob_store_close(store);
    }
    gm_scratch_remove(scratch);
    return status;
}
