#include "features/buying/buyer.h"

#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "features/buying/options.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/warnings.h"
#include "kernels/dialect.h"
#include "roles/client/recheck.h"
#include "roles/client/terms.h"
#include "training/job/best.h"

enum { TRANSFER_EVERY_NS = 100 * 1000 * 1000 };

struct gradmill_broker {
    struct gm_market_settings settings;
    atomic_bool reached; /* The broker has answered at least one call on this handle. */
    bool queues, is_private, hurries;
};

void gm_buyer_pool_wording_enable(gradmill_broker *broker)
{
    broker->is_private = true;
}

void gm_buyer_fail_fast_enable(gradmill_broker *broker)
{
    broker->hurries = true;
}

void gm_buyer_queue(gradmill_broker *broker)
{
    broker->queues = true;
}

const struct gm_market_settings *gm_buyer_settings(const gradmill_broker *broker)
{
    return &broker->settings;
}

/* ---- warnings and progress events ---- */

static void message_log(void *ctx, const char *line)
{
    const struct gm_buyer *buyer = ctx;
    const char *warning = gm_warning_text(line);
    gm_call_log(buyer->call, warning != NULL ? GM_LOG_WARN : GM_LOG_INFO, "%s",
                warning != NULL ? warning : line);
}

void gm_buyer_kept_doubt_warn(struct gm_buyer *buyer, const struct gm_job_view *view)
{
    struct gm_error doubt;
    if (view->doubt_kept && gm_job_view_clean(view, &doubt) != GM_OK)
        gm_call_log(buyer->call, GM_LOG_WARN, "%s", doubt.text);
}

void gm_buyer_bad_loss_warn(struct gm_buyer *buyer, float loss_validation)
{
    if (gm_best_loss_diverged(gm_f32_bits(loss_validation)))
        gm_call_log(buyer->call, GM_LOG_WARN,
                    "the validation loss is NaN or infinite, so the weights may be unusable; a "
                    "lower learning rate may help");
}

void gm_buyer_pending_pay_warn(struct gm_buyer *buyer, const struct gm_job_view *view)
{
    if (view->disputes > 0 && view->state != GM_JOB_RUNNING && view->left_nano != 0)
        gm_call_log(buyer->call, GM_LOG_WARN,
                    "the job's cost is not final yet, because disputed pay is held until its "
                    "dispute has ended");
    else if (view->state == GM_JOB_CANCELLED && view->left_nano != 0 && !view->rechecking)
        gm_call_log(
            buyer->call, GM_LOG_WARN,
            "the job's cost and weights are not final yet, because tasks that were under way are "
            "still delivered and paid for; fetch again when its status shows no credits left");
}

static void transfer_event_emit(struct gm_buyer *buyer)
{
    buyer->transfer.told_ns = gm_clock_monotonic_ns();
    gm_call_event_emit(buyer->call,
                       json_pack("{s:s, s:s, s:I, s:I}", "event", "transfer", "what",
                                 buyer->transfer.what, "bytes", (json_int_t)buyer->transfer.bytes,
                                 "total_bytes", (json_int_t)buyer->transfer.total_bytes));
}

/* Counts transferred bytes for progress events. The count is capped at the total, which it could
   exceed because small blobs are sent with their lengths. */
static void transfer_progress_add(void *ctx, uint64_t size_bytes)
{
    struct gm_buyer *buyer = ctx;
    (void)pthread_mutex_lock(&buyer->transfer.mutex);
    const uint64_t left_bytes = buyer->transfer.total_bytes - buyer->transfer.bytes;
    buyer->transfer.bytes += size_bytes < left_bytes ? size_bytes : left_bytes;
    if (left_bytes > 0 && (size_bytes >= left_bytes ||
                           gm_clock_monotonic_ns() - buyer->transfer.told_ns >= TRANSFER_EVERY_NS))
        transfer_event_emit(buyer);
    (void)pthread_mutex_unlock(&buyer->transfer.mutex);
}

static void transfer_total_set(void *ctx, uint64_t total_bytes)
{
    struct gm_buyer *buyer = ctx;
    if (buyer->transfer.what == NULL)
        return;
    buyer->transfer.bytes = 0;
    buyer->transfer.total_bytes = total_bytes;
    transfer_event_emit(buyer);
}

/* ---- running a library call ---- */

void gm_buyer_endure(struct gm_buyer *buyer)
{
    buyer->market.transfer.endures = !buyer->hurries;
    if (buyer->reached)
        atomic_store(&buyer->market.reached, true);
}

static void client_stop(void *client)
{
    gm_client_stop(client);
}

/* Runs `work`, and reports any failure after a cancel as GM_CANCELLED, since an interrupted lookup
   can look like another error, such as a job that is not found. */
static enum gm_status work_run(struct gm_buyer *buyer, gm_buyer_fn *work, struct gm_error *err)
{
    GM_TRY(gm_call_cancel_hook_add(buyer->call, client_stop, buyer->market.client, err));
    const enum gm_status status = work(buyer, err);
    gm_call_cancel_hook_remove(buyer->call);
    if (status == GM_OK || !atomic_load(buyer->call->cancelled))
        return status;
    if (err->reason == GM_REASON_OUTCOME_UNKNOWN)
        return gm_error_at(err, GM_CANCELLED, "stopped");
    return gm_error_set(err, GM_CANCELLED, "stopped");
}

enum gm_status gm_buyer_connected_run(struct gm_buyer *buyer,
                                      const struct gm_market_settings *settings, gm_buyer_fn *work,
                                      struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    *market = gm_market_from_settings(settings);
    market->queues = buyer->queues;
    market->is_private = buyer->is_private;
    market->tell = message_log;
    market->expect = transfer_total_set;
    market->tell_ctx = market->expect_ctx = buyer;
    GM_TRY(gm_market_dial(market, err));
    market->transfer.stop = buyer->call->cancelled;
    market->transfer.moved = transfer_progress_add;
    market->transfer.moved_ctx = buyer;
    (void)pthread_mutex_init(&buyer->transfer.mutex, NULL);
    const enum gm_status status = work_run(buyer, work, err);
    buyer->reached |= atomic_load(&market->reached);
    gm_market_close(market);
    (void)pthread_mutex_destroy(&buyer->transfer.mutex);
    return status;
}

struct request {
    gradmill_broker *broker;
    const char *operand, *value;
    gm_buyer_fn *work;
};

static enum gm_status request_serve(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const struct request *request = ctx;
    struct gm_buyer buyer = {.call = call, .operand = request->operand, .value = request->value};
    if (request->broker == NULL)
        return gm_error_set(err, GM_USAGE, "the broker is NULL");
    if (request->value == NULL)
        return gm_error_set(err, GM_USAGE, "an argument is NULL");
    buyer.queues = request->broker->queues;
    buyer.is_private = request->broker->is_private;
    buyer.hurries = request->broker->hurries;
    buyer.reached = atomic_load(&request->broker->reached);
    const enum gm_status status =
        gm_buyer_connected_run(&buyer, &request->broker->settings, request->work, err);
    if (buyer.reached)
        atomic_store(&request->broker->reached, true);
    return status;
}

gradmill_status gm_buyer_run(gradmill_context *context, gradmill_broker *broker, const char *verb,
                             const struct gm_option *table, gradmill_options options,
                             const char *operand, gm_buyer_fn *work)
{
    return gm_buyer_run_with(context, broker, verb, table, options, operand, "", work);
}

gradmill_status gm_buyer_run_with(gradmill_context *context, gradmill_broker *broker,
                                  const char *verb, const struct gm_option *table,
                                  gradmill_options options, const char *operand, const char *value,
                                  gm_buyer_fn *work)
{
    struct request request = {broker, operand, value, work};
    return gm_call_run(context, verb, table, options, request_serve, &request);
}

enum gm_status gm_buyer_partitions_collect(struct gm_buyer *buyer, const char *name,
                                           enum gm_status (*add)(struct gm_market *, json_t *,
                                                                 struct gm_error *),
                                           struct gm_error *err)
{
    json_t *list = json_array();
    struct gm_market_tour tour = {0};
    GM_TRY(gm_call_result(buyer->call, json_pack("{s:o}", name, list), err));
    while (gm_market_tour_next(&buyer->market, &tour))
        GM_TRY(add(&buyer->market, list, err));
    return gm_market_tour_end(&tour, err);
}

enum gm_status gm_buyer_job_find(struct gm_buyer *buyer, enum gm_job_choice choice,
                                 uint8_t id[static GM_ID_BYTES], struct gm_error *err)
{
    if (buyer->operand == NULL)
        return gm_error_set(err, GM_USAGE, "the job is NULL");
    return gm_market_job_find(&buyer->market, buyer->operand, choice, id, err);
}

/* ---- the gradmill_broker handle ---- */

const struct gm_option gm_market_options[] = {GM_MARKET_OPTIONS, {NULL, NULL, NULL, NULL}};

struct opening {
    const char *line;
    gradmill_broker **out;
};

/* Reads the handle's settings. It connects to the broker only if there is a join line, whose
   invitation it redeems. */
static enum gm_status broker_set_up(struct gm_call *call, const char *line, gradmill_broker *broker,
                                    struct gm_error *err)
{
    const struct gm_market_settings *settings = &broker->settings;
    struct gm_joined joined = {.refusal = ""};
    GM_TRY(gm_market_settings_read(&call->args, line, &broker->settings, err));
    if (line != NULL)
        GM_TRY(gm_buyer_join(call, settings, NULL, &joined, err));
    return gm_call_result(
        call,
        json_pack("{s:o, s:o, s:o, s:o}", "broker", gm_text_json(settings->line.address),
                  "broker_key", gm_json_hex(settings->line.broker.bytes, GM_KEY_BYTES), "public",
                  gm_json_hex(settings->key.public_key.bytes, GM_KEY_BYTES), "refusal",
                  gm_text_json(joined.refusal)),
        err);
}

static enum gm_status broker_open(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const struct opening *opening = ctx;
    if (opening->out == NULL)
        return gm_error_set(err, GM_USAGE, "the place for the broker is NULL");
    gradmill_broker *broker = gm_mem_new(1, sizeof *broker);
    if (broker == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = broker_set_up(call, opening->line, broker, err);
    if (status == GM_OK)
        *opening->out = broker;
    else
        gm_buyer_close(broker);
    return status;
}

gradmill_status gm_broker_open_call(gradmill_context *context, const char *line,
                                    gradmill_options options, gradmill_broker **broker)
{
    struct opening opening = {line, broker};
    if (broker != NULL)
        *broker = NULL;
    return gm_call_run(context, "join", gm_market_options, options, broker_open, &opening);
}

void gm_buyer_close(gradmill_broker *broker)
{
    if (broker != NULL)
        gm_key_wipe(&broker->settings.key);
    gm_mem_free(broker);
}

enum gm_status gm_buyer_account_get(struct gm_buyer *buyer, json_t **out, struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    struct gm_market_terms terms;
    uint64_t balance_nano;
    GM_TRY(gm_market_terms_get(market, &terms, err));
    GM_TRY(gm_market_balance_get(market, &balance_nano, err));
    *out = json_pack(
        "{s:o, s:o, s:o, s:o, s:o}", "key", gm_json_hex(market->key.public_key.bytes, GM_KEY_BYTES),
        "balance", gm_credits_json(balance_nano), "currency", gm_text_json(market->currency),
        "price", gm_credits_json(terms.price), "credits_help", gm_text_json(terms.help));
    return GM_OK;
}

enum gm_status gm_buyer_account_report(struct gm_buyer *buyer, struct gm_error *err)
{
    json_t *account;
    GM_TRY(gm_buyer_account_get(buyer, &account, err));
    return gm_call_result(buyer->call, account, err);
}
