/* gradmill_init: writes a job file that suits the data and the devices. */
#include <math.h>
#include <string.h>

#include "backends/common/share.h"
#include "features/buying/buyer.h"
#include "features/buying/quote.h"
#include "features/device_choice/gpu_choice.h"
#include "features/init/calls.h"
#include "features/init/init_cards.h"
#include "features/pool/private.h"
#include "features/train/dry_run.h"
#include "features/train/train_devices.h"
#include "foundations/base/cpu.h"
#include "foundations/base/file.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "roles/client/terms.h"
#include "training/hw/rate.h"
#include "training/job/evaluation.h"
#include "training/trainer/compose/compose_words.h"
#include "training/trainer/local/refusal.h"
#include "verification/rules/speed.h"

/* The share of a large matmul's rate that a whole step reaches, as measured on a CPU. */
static const double MATMUL_SHARE = 0.75;

struct init {
    struct gm_call *call;
    const gradmill_broker *broker; /* NULL if the job is not for a broker. */
    const char *base, *data;
    struct gm_draft draft;
    json_t *result;
};

/* ---- for this machine ---- */

static enum gm_status device_fit_check(const void *device, const struct gm_composed *composed,
                                       enum gm_draft_fit *out, struct gm_error *err)
{
    struct gm_local_memory memory;
    GM_TRY(gm_local_memory(composed, device, &memory, err));
    *out = memory.host_bytes > 0 ? GM_DRAFT_OFFLOADS : GM_DRAFT_FITS;
    *out = memory.fits ? *out : GM_DRAFT_TOO_LARGE;
    return GM_OK;
}

static uint32_t equal_cards_count(const struct gm_device_info *card)
{
    struct gm_device_list list = {0};
    uint32_t count = 0;
    (void)!gm_backend_probe(card->backend, &list, NULL);
    for (uint32_t i = 0; i < list.count; i++)
        count += gm_device_is_like(card, &list.devices[i]);
    return count;
}

static double int8_gain_of(const struct gm_device *device, const struct gm_device_info *info)
{
    if (gm_profile_is_tensor(device->native))
        return 0;
    if (device->int8 == GM_INT8_MMA)
        return GM_INT8_GAIN_OF_TENSOR_CORES;
    const bool has_dots = strcmp(info->backend, "cpu") == 0
                              ? gm_cpu_has_dot(gm_cpu_level_best())
                              : device->int8 == GM_INT8_DOTS && info->discrete;
    return has_dots ? GM_INT8_GAIN_OF_DOTS : 0;
}

/* Adapts the draft to local devices. `named` means that options have chosen them, so the machine's
   other GPUs do not count. */
static enum gm_status draft_adapt_to_device(struct gm_draft *draft,
                                            const struct gm_devices *devices, bool named,
                                            enum gm_draft_fit *fit, struct gm_error *err)
{
    const struct gm_device *device = devices->devices[0];
    const struct gm_draft_target target = {.name = devices->infos[0].name,
                                           .native = device->native,
                                           .int8_gain = int8_gain_of(device, devices->infos),
                                           .card_count = named ? devices->count
                                                               : equal_cards_count(devices->infos),
                                           .cards_hint = named ? NULL : "with train --device gpus",
                                           .holds = device_fit_check,
                                           .ctx = device};
    return gm_draft_adapt_to_devices(draft, &target, fit, err);
}

static enum gm_status gpu_memory_fit_check(void *ctx, struct gm_devices *one, struct gm_error *err)
{
    struct gm_draft *draft = ctx;
    enum gm_draft_fit fit;
    GM_TRY(draft_adapt_to_device(draft, one, false, &fit, err));
    if (fit != GM_DRAFT_TOO_LARGE)
        return GM_OK;
    return gm_error_set(err, GM_LIMIT, "the job %s its memory%s%s",
                        draft->cost[0] != '\0' ? "fits" : "does not fit",
                        draft->cost[0] != '\0' ? " only " : "", draft->cost);
}

/* Chooses the device that `train` would take with the same options, and adapts the draft to it. */
static enum gm_status device_choose(struct init *init, struct gm_devices *devices,
                                    struct gm_error *err)
{
    const struct gm_args *args = &init->call->args;
    const struct gm_device_notes notes = gm_call_device_notices(init->call);
    enum gm_draft_fit fit;
    GM_TRY(gm_gpu_choose(args, notes, gpu_memory_fit_check, &init->draft, devices, err));
    if (devices->count > 0)
        return GM_OK;
    GM_TRY(gm_devices_open_for_training(args, notes, GM_PROFILE_EXACT, devices, err));
    return draft_adapt_to_device(&init->draft, devices, true, &fit, err);
}

static enum gm_status seconds_estimate(const struct gm_composed *composed,
                                       const struct gm_placement *placement, double *out,
                                       struct gm_error *err)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_placed *placed = &placement->devices[0];
    const double rounds = ceil(recipe->shard_count / fmax(1, placement->used_count));
    const double step_flops = (double)(placed->memory.step_flops + placed->memory.recompute_flops);
    uint64_t rate;
    GM_TRY(gm_hw_rate_measure(placed->device, recipe->profile, &rate, err));
    double flops = step_flops * (double)composed->job->train.steps * rounds / recipe->shard_count;
    flops += gm_evaluation_job_operations(recipe, &composed->programs);
    const double gathered_bytes = gm_speed_gathered_bytes(composed->programs.gradient) *
                                  (double)composed->job->train.steps * rounds;
    *out = flops / (MATMUL_SHARE * (double)rate) +
           gm_speed_gather_ms((double)rate, gathered_bytes) / 1000;
    return GM_OK;
}

static enum gm_status job_plan_for_this_machine(struct init *init, struct gm_train_devices *devices,
                                                struct gm_error *err)
{
    const struct gm_composed *composed = &init->draft.composed;
    const struct gm_placed *placed = &devices->placement.devices[0];
    json_t *report = NULL;
    double seconds;
    GM_TRY(device_choose(init, &devices->opened, err));
    GM_TRY(gm_train_devices_place(devices, init->call, composed, err));
    if (init->draft.cost[0] != '\0' && !placed->memory.fits)
        return gm_local_refuse_with_remedy(init->draft.path, composed, placed->device,
                                           &placed->memory, init->draft.cost, err);
    const enum gm_status status =
        gm_dry_run_report(init->call, init->draft.path, composed, placed, &report, err);
    init->result = json_pack("{s:o*}", "dry_run", report);
    GM_TRY(status);
    GM_TRY(seconds_estimate(composed, &devices->placement, &seconds, err));
    (void)json_object_set_new(init->result, "seconds", json_real(seconds));
    return GM_OK;
}

/* ---- for a broker ---- */

static uint64_t row_u64_at_column(const uint8_t *row, size_t column)
{
    return gm_load_u64(row + sizeof(uint64_t) * column);
}

static enum gm_status broker_devices_fetch(struct gm_market *market,
                                           struct gm_init_card list[static GM_SUPPLY_ROWS],
                                           size_t *count, struct gm_error *err)
{
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &(struct gm_message){.type = GM_MESSAGE_SUPPLY_ASK},
                         GM_MESSAGE_SUPPLY, &reply, err));
    const struct gm_bytes rows = reply.message.supply.rows;
    const struct gm_bytes groups = reply.message.supply.group_devices;
    uint64_t memory_bytes = 0;
    *count = gm_u64_min(rows.size_bytes / GM_SUPPLY_ROW_BYTES, GM_SUPPLY_ROWS);
    for (size_t i = 0; i < *count; i++) {
        const uint8_t *row = rows.data + i * GM_SUPPLY_ROW_BYTES;
        const uint64_t native =
            (row_u64_at_column(row, GM_SUPPLY_PROFILES) >> GM_SUPPLY_NATIVE_SHIFT) - 1;
        list[i] = (struct gm_init_card){
            .memory_bytes = row_u64_at_column(row, GM_SUPPLY_MEMORY_BYTES),
            .host_bytes = row_u64_at_column(row, GM_SUPPLY_HOST_BYTES),
            .flops_per_s = (double)row_u64_at_column(row, GM_SUPPLY_FLOPS_PER_S),
            .native = native < GM_PROFILE_END ? (enum gm_profile)native : GM_PROFILE_EXACT,
            .group_count = i < groups.size_bytes ? groups.data[i] : 1,
            .owner = row_u64_at_column(row, GM_SUPPLY_OWNER),
            .vouched = row_u64_at_column(row, GM_SUPPLY_VOUCHED) != 0,
            .trusted = row_u64_at_column(row, GM_SUPPLY_TRUSTED) != 0};
        memory_bytes |= list[i].memory_bytes;
    }
    gm_reply_fini(&reply);
    if (memory_bytes == 0)
        return gm_error_set(err, GM_UNAVAILABLE,
                            "no device is connected to the broker, so there is none to choose for");
    return GM_OK;
}

/* Adapts the draft to the broker's devices, and gets a price quote. A job that fits none of them is
   still written, since a larger device may join. */
static enum gm_status job_plan_for_broker(struct gm_buyer *buyer, struct gm_error *err)
{
    struct init *init = buyer->ctx;
    struct gm_market *market = &buyer->market;
    struct gm_init_card list[GM_SUPPLY_ROWS];
    struct gm_init_cards cards = {.name = "the broker's devices", .list = list};
    const struct gm_market_budget budget = {0};
    struct gm_market_quote quoted;
    enum gm_draft_fit fit;
    GM_TRY(broker_devices_fetch(market, list, &cards.count, err));
    const struct gm_draft_target target = gm_init_cards_to_draft_target(&cards);
    GM_TRY(gm_draft_adapt_to_devices(&init->draft, &target, &fit, err));
    gm_composed_describe_marked(&init->draft.composed, market->tell, market->tell_ctx);
    if (init->draft.cost[0] != '\0')
        gm_call_log(init->call, GM_LOG_WARN, "the job fits the memory of %s only %s", cards.name,
                    init->draft.cost);
    GM_TRY(gm_market_quote_composed(market, &init->draft.composed, 0, &budget, &quoted, err));
    json_t *quote = gm_market_quote_json(&quoted, &budget, gm_market_currency(market));
    init->result =
        json_pack("{s:O, s:o}", "seconds", json_object_get(quote, "seconds"), "quote", quote);
    return GM_OK;
}

/* ---- for SSH hosts ---- */

static void warning_log(void *call, const char *line)
{
    const char *warning = gm_warning_text(line);
    gm_call_log(call, GM_LOG_WARN, "%s", warning != NULL ? warning : line);
}

/* Lists the hosts' devices, each with the memory of the smallest, since every rented host should be
   able to run the job. Hosts without a GPU are left out if any host has one. */
static size_t cards_list(const struct gm_host_devices *hosts, size_t host_count,
                         struct gm_init_card *out)
{
    uint64_t memory_bytes = UINT64_MAX, host_bytes = UINT64_MAX;
    uint32_t gpu_count = 0;
    size_t count = 0;
    for (size_t i = 0; i < host_count; i++)
        gpu_count += hosts[i].gpu_count;
    for (const struct gm_host_devices *host = hosts; host < hosts + host_count; host++) {
        if (gpu_count > 0 && host->gpu_count == 0)
            continue;
        memory_bytes = gm_u64_min(memory_bytes, host->memory_bytes);
        host_bytes = gm_u64_min(host_bytes, gm_host_pinned_bytes(host));
        out[count++] = (struct gm_init_card){.native = host->native,
                                             .group_count = host->gpu_count,
                                             .owner = (uint64_t)(host - hosts)};
    }
    for (size_t i = 0; i < count; i++) {
        out[i].memory_bytes = memory_bytes;
        out[i].host_bytes = host_bytes;
    }
    return count;
}

static enum gm_status job_plan_for_hosts(struct init *init, struct gm_error *err)
{
    struct gm_host_devices hosts[GM_HOSTS_MAX];
    struct gm_init_card list[GM_HOSTS_MAX];
    struct gm_init_cards cards = {"the hosts' devices", list, 0};
    const char *cost = init->draft.cost;
    enum gm_draft_fit fit;
    size_t count;
    GM_TRY(gm_hosts_survey(init->call, hosts, &count, err));
    cards.count = cards_list(hosts, count, list);
    const struct gm_draft_target target = gm_init_cards_to_draft_target(&cards);
    GM_TRY(gm_draft_adapt_to_devices(&init->draft, &target, &fit, err));
    if (fit == GM_DRAFT_TOO_LARGE)
        return gm_error_set(err, GM_LIMIT, "the job %s the memory of %s%s%s",
                            cost[0] != '\0' ? "fits" : "does not fit", cards.name,
                            cost[0] != '\0' ? " only " : "", cost);
    gm_composed_warn(&init->draft.composed, warning_log, init->call);
    init->result = json_pack("{s:I}", "hosts", (json_int_t)count);
    return GM_OK;
}

/* ---- the call ---- */

static enum gm_status file_create(const char *path, const char *text, struct gm_error *err)
{
    struct gm_buf line;
    gm_buf_init(&line, SIZE_MAX);
    gm_buf_append(&line, text, strlen(text));
    gm_buf_append(&line, "\n", 1);
    const enum gm_status status = line.status == GM_OK
                                      ? gm_file_create(path, 0644, gm_buf_view(&line), err)
                                      : gm_error_no_memory(err);
    gm_buf_fini(&line);
    return status;
}

static enum gm_status job_write(struct init *init, struct gm_error *err)
{
    struct gm_draft *draft = &init->draft;
    GM_TRY(gm_draft_begin(draft, init->base, init->data, err));
    if (gm_args_has(&init->call->args, "--ssh")) {
        GM_TRY(job_plan_for_hosts(init, err));
    } else if (init->broker != NULL) {
        struct gm_buyer buyer = {.call = init->call, .ctx = init};
        GM_TRY(gm_buyer_connected_run(&buyer, gm_buyer_settings(init->broker), job_plan_for_broker,
                                      err));
    } else {
        struct gm_train_devices devices = {0};
        const enum gm_status status = job_plan_for_this_machine(init, &devices, err);
        gm_devices_close(&devices.opened);
        GM_TRY(status);
    }
    if (json_object_update_new(init->result,
                               json_pack("{s:s, s:o, s:O, s:O}", "event", "init", "path",
                                         gm_json_text(draft->path, strlen(draft->path)), "job",
                                         draft->job, "choices", draft->choices)) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(file_create(draft->path, draft->text, err));
    return gm_call_result(init->call, json_incref(init->result), err);
}

/* Adds advice about --set to an error that asks for a change to the job file, which does not exist
   yet. */
static void set_option_advise(const struct gm_draft *draft, struct gm_error *err)
{
    if (strstr(err->text, "\"columns\"") != NULL)
        gm_text_append(err->text, sizeof err->text, "; give that as --set %s%s",
                       gm_system_is_windows() ? "data.columns.FIELD=COLUMN, once for each field"
                                              : "'data.columns={...}'",
                       draft->unreadable ? ", or use --set objective=grpo for prompts" : "");
    else if (strstr(err->text, draft->path) != NULL)
        gm_text_append(err->text, sizeof err->text, "; no file was written: use --set FIELD=VALUE");
}

/* Returns a JSON result that tells the calling program to convert the data or pull the model, and
   then retry. */
static void retry_hint_emit(const struct gm_draft *draft, const struct gm_error *err)
{
    json_t *result = NULL;
    if (draft->needs_conversion)
        result = json_pack("{s:b}", "needs_conversion", true);
    else if (err->reason == GM_REASON_NOT_PULLED)
        result = json_pack("{s:b, s:O}", "not_pulled", true, "base",
                           gm_draft_get(draft, "model", "base"));
    if (result != NULL)
        (void)!gm_call_result(draft->call, result, NULL);
}

static enum gm_status init_run(struct gm_call *call, struct init *init, struct gm_error *err)
{
    struct gm_draft *draft = &init->draft;
    char *scratch;
    if (init->base == NULL || init->data == NULL)
        return gm_error_set(err, GM_USAGE, "init needs a base model and data");
    if (init->broker != NULL && gm_args_has(&call->args, "--ssh"))
        return gm_error_set(err, GM_USAGE, "a job is either for a broker or for --ssh");
    init->call = draft->call = call;
    draft->path = gm_args_value(&call->args, "--out");
    if (gm_path_is_taken(draft->path))
        return gm_error_set(err, GM_EXISTS, "%s exists already; --out names another file",
                            draft->path);
    GM_TRY(gm_scratch_make(&scratch, err));
    enum gm_status status = gm_blob_store_open(scratch, 0, &draft->store, err);
    if (status == GM_OK) {
        gm_blob_store_cancel_on(draft->store, call->cancelled);
        status = job_write(init, err);
        if (status == GM_INVALID)
            set_option_advise(draft, err);
        else if (status != GM_OK)
            retry_hint_emit(draft, err);
        gm_draft_fini(draft);
        gm_blob_store_close(draft->store);
    }
    json_decref(init->result);
    gm_scratch_remove(scratch);
    return status;
}

enum gm_status gm_init_run(struct gm_call *call, void *operands, struct gm_error *err)
{
    const struct gm_init_operands *given = operands;
    struct init init = {.broker = given->broker, .base = given->base, .data = given->data};
    return init_run(call, &init, err);
}
