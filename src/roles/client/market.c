#include "roles/client/market.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/retry.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/client/config.h"
#include "roles/client/recheck.h"
#include "roles/client/terms.h"

enum {
    PATIENCE_MS = 30000,
    RENEW_MS = 20 * 60000, /* a broker keeps a blob without a job for an hour */
    TOUR_PARTITIONS_MAX = 32,
};

/* Each cause is told once, however many requests are waiting. It ends the text, after any path. */
static void delay_tell(void *ctx, const char *why)
{
    struct gm_market *market = ctx;
    char text[GM_ERROR_TEXT_SIZE + 32];
    const char *cause = strchr(why, ':') != NULL ? strrchr(why, ':') : why;
    const uint64_t hash = gm_load_u64(gm_blake3(cause, strcspn(cause, "0123456789")).bytes);
    if (market->tell == NULL || atomic_exchange(&market->delay_told, hash) == hash)
        return;
    (void)snprintf(text, sizeof text, "retrying: %s", why);
    market->tell(market->tell_ctx, text);
}

static bool trouble_await(struct gm_market *market, enum gm_retry_kind kind, uint32_t *retries,
                          const struct gm_error *err)
{
    delay_tell(market, err->text);
    return gm_transfer_wait(&market->transfer, gm_retry_wait_ms(kind, (*retries)++));
}

static bool endures_disk(const struct gm_market *market, enum gm_status status,
                         const struct gm_error *err)
{
    return market->transfer.endures && status == GM_NO_SPACE && err != NULL &&
           err->reason == GM_REASON_DISK_FULL;
}

bool gm_market_disk_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                          const struct gm_error *err)
{
    return endures_disk(market, status, err) && trouble_await(market, GM_RETRY_DISK, retries, err);
}

bool gm_market_redo_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                          const struct gm_error *err)
{
    return endures_disk(market, status, err) && trouble_await(market, GM_RETRY_REDO, retries, err);
}

bool gm_market_upgrade_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                             const struct gm_error *err)
{
    return status == GM_OUTDATED && trouble_await(market, GM_RETRY_WORKER, retries, err);
}

bool gm_market_place_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                           const struct gm_error *err)
{
    return market->queues && err != NULL &&
           (status == GM_BUSY ||
            (status == GM_REFUSED && err->reason == GM_REASON_TOO_MANY_JOBS)) &&
           trouble_await(market, GM_RETRY_REQUEST, retries, err);
}

enum gm_status gm_market_dial(struct gm_market *market, struct gm_error *err)
{
    char own[GM_CONFIG_TEXT_SIZE];
    const char *folder = market->folder;
    if (folder == NULL && gm_config_path("", own, NULL) == GM_OK)
        folder = own;
    struct gm_client_config config = {.address = market->address,
                                      .key = &market->key,
                                      .broker = market->broker,
                                      .tell = market->tell,
                                      .tell_unreachable = market->tell_unreachable,
                                      .tell_ctx = market->tell_ctx,
                                      .proxy = market->proxy,
                                      .upload_bytes_per_s = market->upload_bytes_per_s,
                                      .download_bytes_per_s = market->download_bytes_per_s,
                                      .folder = folder};
    enum gm_status status =
        gm_s3_direct_open(market->address, market->tell, market->tell_ctx, &market->bypass, err);
    if (status == GM_OK)
        status = gm_client_open(&config, &market->client, err);
    if (status != GM_OK) {
        gm_s3_direct_close(market->bypass);
        market->bypass = NULL;
        gm_key_wipe(&market->key);
    }
    market->transfer = (struct gm_transfer){.client = market->client,
                                            .patience_ms = PATIENCE_MS,
                                            .reached = &market->reached,
                                            .renew_ms = RENEW_MS,
                                            .bypass = market->bypass,
                                            .delayed = delay_tell,
                                            .delayed_ctx = market};
    return status;
}

enum gm_status gm_market_connect(const char *address, const struct gm_key_public *broker,
                                 const char *key_path, struct gm_market *out, struct gm_error *err)
{
    *out = (struct gm_market){.address = address, .broker = *broker};
    GM_TRY(gm_key_load(&out->key, key_path, err));
    return gm_market_dial(out, err);
}

void gm_market_close(struct gm_market *market)
{
    gm_client_close(market->client);
    gm_s3_direct_close(market->bypass);
    gm_key_wipe(&market->key);
    *market = (struct gm_market){0};
}

static enum gm_status tour_ask(struct gm_market *market, struct gm_market_tour *tour,
                               const struct gm_message *request, enum gm_message_type expected,
                               struct gm_reply *reply, struct gm_error *err)
{
    struct gm_error other = {.text = ""};
    bool answered = false;
    enum gm_status status = GM_NOT_FOUND;
    for (bool first = true; status == GM_NOT_FOUND && gm_market_tour_next(market, tour);
         first = false) {
        status =
            gm_transfer_ask(&market->transfer, GM_PORT_CONTROL, request, expected, reply, &other);
        /* An enduring call is about a job, so any other refusal comes from the job's partition. */
        const bool is_final =
            market->transfer.endures && status != GM_OK && other.reason != GM_REASON_NO_JOB;
        if (status != GM_OK && err != NULL &&
            (first || is_final || status != GM_NOT_FOUND || other.reason == GM_REASON_JOB_LOST))
            *err = other;
        answered |= is_final;
    }
    if (answered)
        tour->missing = 0;
    if (status == GM_OK || tour->first == 0)
        return status;
    gm_client_go(market->client, tour->first); /* whose reason it is */
    GM_TRY(gm_market_tour_end(tour, err));
    return status;
}

enum gm_status gm_market_partition_await(struct gm_market *market, uint32_t retries,
                                         struct gm_error *err)
{
    delay_tell(market, "no broker serves the partition that may have the job");
    return gm_transfer_wait(&market->transfer, gm_retry_wait_ms(GM_RETRY_REQUEST, retries))
               ? GM_OK
               : gm_error_set(err, GM_CANCELLED, "stopped");
}

enum gm_status gm_market_ask(struct gm_market *market, const struct gm_message *request,
                             enum gm_message_type expected, struct gm_reply *reply,
                             struct gm_error *err)
{
    for (uint32_t retries = 0;; retries++) {
        struct gm_market_tour tour = {0};
        const enum gm_status status = tour_ask(market, &tour, request, expected, reply, err);
        if (status == GM_OK || tour.missing == 0 || !market->transfer.endures || err == NULL)
            return status;
        GM_TRY(gm_market_partition_await(market, retries, err));
    }
}

/* Where nobody serves a partition, the client stays with any broker that answers. */
static bool partition_reach(struct gm_market *market, uint32_t partition)
{
    const struct gm_message request = {.type = GM_MESSAGE_TERMS_ASK};
    struct gm_reply reply;
    uint32_t partition_count;
    gm_client_go(market->client, partition);
    if (gm_transfer_ask(&market->transfer, GM_PORT_CONTROL, &request, GM_MESSAGE_TERMS, &reply,
                        NULL) != GM_OK)
        return false;
    gm_reply_fini(&reply);
    return gm_client_partition(market->client, &partition_count) == partition;
}

enum gm_status gm_market_send_ok(struct gm_market *market, const struct gm_message *request,
                                 struct gm_error *err)
{
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    return GM_OK;
}

bool gm_market_tour_next(struct gm_market *market, struct gm_market_tour *tour)
{
    uint32_t partition_count;
    const uint32_t partition = gm_client_partition(market->client, &partition_count);
    if (!tour->begun) {
        tour->begun = true;
        return true;
    }
    tour->first = tour->first == 0 ? partition : tour->first;
    while (partition_count > 1 && ++tour->last <= partition_count &&
           tour->last < TOUR_PARTITIONS_MAX) {
        if (tour->last == tour->first)
            continue;
        if (partition_reach(market, tour->last))
            return true;
        tour->missing |= UINT32_C(1) << tour->last;
    }
    return false;
}

enum gm_status gm_market_tour_end(const struct gm_market_tour *tour, struct gm_error *err)
{
    char list[4 * TOUR_PARTITIONS_MAX] = "";
    int length = 0;
    for (uint32_t partition = 1; partition < TOUR_PARTITIONS_MAX; partition++) {
        if ((tour->missing >> partition & 1) != 0)
            length += snprintf(list + length, sizeof list - (size_t)length, "%s%u",
                               length > 0 ? ", " : "", partition);
    }
    if (length == 0)
        return GM_OK;
    return gm_error_set(err, GM_PEER,
                        "no broker serves partition %s, so its jobs, workers and credits are left "
                        "out: try again later",
                        list);
}

static float float_from(uint64_t bits)
{
    uint32_t low = (uint32_t)bits;
    float value;
    memcpy(&value, &low, sizeof value);
    return value;
}

static void text_copy(char *out, size_t size, struct gm_bytes text)
{
    (void)snprintf(out, size, "%.*s", (int)text.size_bytes, (const char *)text.data);
}

const char *gm_job_view_unit(const struct gm_job_view *view)
{
    return view->replicas != 0 ? "round" : "step";
}

enum gm_status gm_job_view_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                               struct gm_job_view *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_JOB_ASK};
    struct gm_reply reply;
    memcpy(request.job_ask.job, id, GM_ID_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_JOB_INFO, &reply, err));
    const struct gm_msg_job_info *info = &reply.message.job_info;
    *out = (struct gm_job_view){
        .state = info->state,
        .step = info->step,
        .step_count = info->step_count,
        .loss_first = float_from(info->loss_first),
        .loss_last = float_from(info->loss_last),
        .loss_validation = float_from(info->loss_validation),
        .tokens_per_s = info->tokens_per_s,
        .real_ppm = info->real_ppm,
        .unreached = info->unreached,
        .workers = info->workers,
        .working = info->working,
        .reissued = info->reissued,
        .rejected = info->rejected,
        .rewinds = info->rewinds,
        .kept_unix_ms = info->kept_unix_ms,
        .given_nano = info->given_nano,
        .left_nano = info->left_nano,
        .cost_nano = info->cost_nano,
        .doubtful_steps = info->doubtful_steps,
        .clean_step = info->clean_step,
        .sound_steps = info->sound_steps,
        .doubt_kept = info->doubt_kept != 0,
        .lost_rounds = gm_u64_min(info->lost_rounds, info->step),
        .rechecking = info->rechecking != 0,
        .contestable = info->contestable != 0,
        .single_steps = info->single_steps,
        .vouched_steps = info->vouched_steps,
        .withheld_steps =
            gm_u64_min(info->withheld_steps, gm_u64_min(info->stored_steps, info->step)),
        .twins = info->twins != 0,
        .moved_steps = info->moved_steps,
        .stored_steps = gm_u64_min(info->stored_steps, info->step),
        .trusted_steps = info->trusted_steps,
        .confirmed_steps = info->confirmed_steps,
        .unrecorded_steps = info->unrecorded_steps,
        .disputes = info->disputes,
        .disputed_steps = info->disputed_steps,
        .second = (enum gm_second_choice)info->second,
        .replicas = info->replicas,
        .inner_steps = info->inner_steps,
        .inner_step_count = info->inner_step_count,
        .fed = (enum gm_fed)info->fed,
        .reasons = info->reasons,
    };
    memcpy(out->job, info->job, GM_ID_BYTES);
    text_copy(out->name, sizeof out->name, info->name);
    text_copy(out->text, sizeof out->text, info->text);
    text_copy(out->setback, sizeof out->setback, info->setback);
    text_copy(out->shortfall, sizeof out->shortfall, info->shortfall);
    text_copy(out->owner, sizeof out->owner, info->owner);
    text_copy(out->profile, sizeof out->profile, info->profile);
    gm_reply_fini(&reply);
    if (out->given_nano != 0)
        (void)snprintf(out->currency, sizeof out->currency, "%s", gm_market_currency(market));
    return GM_OK;
}

enum gm_status gm_job_loss_explain(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                   enum gm_status status, struct gm_error *err)
{
    struct gm_job_view view;
    struct gm_error why = {.text = ""};
    if (status == GM_NOT_FOUND && err != NULL &&
        gm_job_view_get(market, id, &view, &why) != GM_OK && why.reason == GM_REASON_JOB_LOST)
        *err = why;
    return status;
}

void gm_job_fetch_confirm(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                          uint64_t step)
{
    struct gm_message request = {.type = GM_MESSAGE_FETCHED, .fetched.step = step};
    struct gm_error ignored;
    memcpy(request.fetched.job, id, GM_ID_BYTES);
    const enum gm_status status = gm_market_send_ok(market, &request, &ignored);
    (void)status;
}

enum gm_status gm_job_points_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 uint64_t first, struct gm_buf *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_CURVE_ASK, .curve_ask.first = first};
    size_t count = 1;
    memcpy(request.curve_ask.job, id, GM_ID_BYTES);
    while (count > 0) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_CURVE, &reply, err));
        const struct gm_bytes points = reply.message.curve.points;
        gm_buf_append(out, points.data, points.size_bytes);
        count = points.size_bytes / GM_POINT_BYTES;
        request.curve_ask.first += count;
        gm_reply_fini(&reply);
    }
    return out->status == GM_OK ? GM_OK
                                : gm_error_set(err, out->status, "no memory for a job's losses");
}

float gm_job_point_loss(struct gm_bytes points, uint32_t index)
{
    if (index >= points.size_bytes / GM_POINT_BYTES)
        return NAN;
    return float_from(gm_load_u32(points.data + (size_t)index * GM_POINT_BYTES));
}

bool gm_job_view_has(const struct gm_job_view *view, enum gm_reason reason)
{
    return (view->reasons & gm_reason_bit(reason)) != 0;
}

bool gm_job_view_uploads(const struct gm_job_view *view)
{
    return view->state == GM_JOB_CANCELLED && !view->rechecking && view->working > 0 &&
           view->stored_steps < view->step;
}

bool gm_job_view_rests(const struct gm_job_view *view)
{
    return gm_job_view_has(view, GM_REASON_NAN_CLAIMED) ||
           (view->state != GM_JOB_RUNNING && !view->rechecking && !gm_job_view_uploads(view));
}

bool gm_job_view_unfunded(const struct gm_job_view *view)
{
    return gm_job_view_has(view, GM_REASON_NEEDS_CREDITS) ||
           gm_job_view_has(view, GM_REASON_PRICE_TOO_HIGH);
}

uint64_t gm_job_view_trained_steps(const struct gm_job_view *view)
{
    return view->step - view->lost_rounds;
}

const char *gm_job_state_name(uint64_t state)
{
    static const char *const names[] = {"?", "running", "done", "cancelled", "diverged", "failed"};
    return state < sizeof names / sizeof *names ? names[state] : names[0];
}

/* The status that a waiting caller ends with: GM_OK for done, GM_BUSY while it runs. */
static enum gm_status job_state_status(uint64_t state)
{
    switch (state) {
    case GM_JOB_RUNNING:
        return GM_BUSY;
    case GM_JOB_DONE:
        return GM_OK;
    case GM_JOB_CANCELLED:
        return GM_CANCELLED;
    case GM_JOB_DIVERGED:
        return GM_DIVERGED;
    default:
        return GM_PEER;
    }
}

enum gm_status gm_job_view_outcome(const struct gm_job_view *view, struct gm_error *err)
{
    enum gm_status status = job_state_status(view->state);
    if (status == GM_OK)
        return gm_job_view_usable(view, UINT64_MAX, err);
    if (gm_job_view_has(view, GM_REASON_NAN_CLAIMED))
        return gm_error_set(err, GM_DIVERGED, "the job is %s", view->text);
    const char *state = gm_job_state_name(view->state), *more = view->text;
    if (strcspn(more, ";") == strlen(state) && strncmp(more, state, strlen(state)) == 0)
        more += strlen(state);
    return gm_error_set(err, status, "the job is %s after %s %llu%s%s", state,
                        gm_job_view_unit(view), (unsigned long long)gm_job_view_trained_steps(view),
                        more[0] != '\0' && more[0] != ';' ? ": " : "", more);
}
