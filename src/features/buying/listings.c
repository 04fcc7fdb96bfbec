/* Fetches a broker's reports: the buyers' fair shares, the list of workers, and explanations of why
   something waits. */
#include <string.h>

#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/os/path.h"
#include "foundations/base/text.h"
#include "roles/client/account/members.h"
#include "roles/client/account/shares.h"

static json_int_t json_int_clamp(uint64_t number)
{
    return number > INT64_MAX ? INT64_MAX : (json_int_t)number;
}

static enum gm_status share_json_append(void *list, const struct gm_msg_share *share,
                                        uint32_t partition, struct gm_error *err)
{
    return gm_json_append(
        list,
        json_pack("{s:o, s:o, s:i, s:I, s:f, s:f, s:f, s:f, s:I, s:I, s:I, s:I, s:I, s:I, s:b}",
                  "key", gm_json_hex(share->key, GM_KEY_BYTES), "name",
                  gm_json_text((const char *)share->name.data, share->name.size_bytes), "partition",
                  (int)partition, "weight", json_int_clamp(share->weight), "weight_share",
                  (double)share->weight_ppm / 1e6, "usage_flops", (double)share->usage_mflops * 1e6,
                  "usage_share", (double)share->usage_ppm / 1e6, "factor",
                  (double)share->factor_ppm / 1e6, "half_life_ms",
                  json_int_clamp(share->half_life_ms), "jobs", json_int_clamp(share->jobs),
                  "jobs_max", json_int_clamp(share->jobs_max), "staged_bytes",
                  json_int_clamp(share->staged_bytes), "staged_bytes_max",
                  json_int_clamp(share->staged_bytes_max), "requests_per_s",
                  json_int_clamp(share->requests_per_s), "unfunded", share->unfunded != 0),
        err);
}

enum gm_status gm_buyer_shares_list(struct gm_buyer *buyer, struct gm_error *err)
{
    json_t *list = json_array();
    GM_TRY(gm_call_result(buyer->call, json_pack("{s:o}", "shares", list), err));
    return gm_market_fair_shares_visit(&buyer->market, share_json_append, list, err);
}

/* ---- workers ---- */

static json_t *attendance_json(const struct gm_msg_worker_info *info)
{
    char when[GM_TEXT_TIME_CHARS];
    json_t *share = info->connected_ms == 0
                        ? json_null()
                        : json_real((double)info->computing_ms / (double)info->connected_ms);
    const char *left =
        info->farewell.size_bytes > 0 ? gm_text_from_time(when, info->seen_unix_ms / 1000) : NULL;
    return json_pack("{s:o, s:o, s:s?, s:o, s:I}", "label",
                     gm_json_text((const char *)info->label.data, info->label.size_bytes),
                     "computing_share", share, "left", left, "left_why",
                     gm_json_text((const char *)info->farewell.data, info->farewell.size_bytes),
                     "tasks_dropped", (json_int_t)info->dropped);
}

/* Adds the worker's machines and their activity. */
static void machines_add(json_t *worker, struct gm_bytes json)
{
    static const char *const fields[] = {"activity", "activity_why", "machines"};
    enum { DECODED_BYTES_MAX = 1 << 20 };
    struct gm_error err;
    json_t *said;
    int line;
    if (json.size_bytes == 0 ||
        gm_json_decode(json, 0, DECODED_BYTES_MAX, &said, &line, &err) != GM_OK)
        return;
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        (void)json_object_set(worker, fields[i], json_object_get(said, fields[i]));
    json_decref(said);
}

static json_t *worker_json(const struct gm_msg_worker_info *info)
{
    char when[GM_TEXT_TIME_CHARS];
    json_t *banned = info->banned_unix_ms == 0
                         ? json_null()
                         : json_string(gm_text_from_time(when, info->banned_unix_ms / 1000));
    json_t *worker = json_pack(
        "{s:o, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o, s:o}", "worker",
        gm_json_hex(info->key, GM_KEY_BYTES), "house", info->house != 0, "devices",
        (json_int_t)info->slots, "memory_bytes", (json_int_t)info->memory_bytes, "flops_per_s",
        (json_int_t)info->flops_per_s, "proven_memory_bytes", (json_int_t)info->proven_memory_bytes,
        "proven_flops_per_s", (json_int_t)info->proven_flops_per_s, "verified_flops",
        (json_int_t)info->verified, "held_flops", (json_int_t)info->held, "released_flops",
        (json_int_t)info->released, "void_flops", (json_int_t)info->voided, "banned", banned, "why",
        gm_json_text((const char *)info->why.data, info->why.size_bytes), "version",
        gm_json_text((const char *)info->version.data, info->version.size_bytes), "trouble",
        gm_json_text((const char *)info->trouble.data, info->trouble.size_bytes));
    (void)json_object_update_new(worker, attendance_json(info));
    (void)json_object_set_new(worker, "name",
                              gm_json_text((const char *)info->name.data, info->name.size_bytes));
    machines_add(worker, info->machines);
    return worker;
}

/* Gets the number of workers to list. It is 0 for any key but the
   broker's own. */
static enum gm_status workers_count(struct gm_market *market, uint64_t *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BROKER_ASK};
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_BROKER_INFO, &reply, err));
    *out = reply.message.broker_info.known;
    gm_reply_fini(&reply);
    return GM_OK;
}

static enum gm_status partition_workers_list(struct gm_market *market, json_t *list,
                                             struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_WORKER_ASK};
    uint64_t count;
    GM_TRY(workers_count(market, &count, err));
    for (bool more = count > 0; more;) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_WORKER_INFO, &reply, err));
        const struct gm_msg_worker_info *info = &reply.message.worker_info;
        /* The keys must ascend, so that the loop ends whatever the broker replies. */
        more = memcmp(info->key, request.worker_ask.after, GM_KEY_BYTES) > 0;
        memcpy(request.worker_ask.after, info->key, GM_KEY_BYTES);
        const enum gm_status status = more ? gm_json_append(list, worker_json(info), err) : GM_OK;
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status workers_list(struct gm_buyer *buyer, struct gm_error *err)
{
    return gm_buyer_partitions_collect(buyer, "workers", partition_workers_list, err);
}

gradmill_status gm_broker_workers_call(gradmill_context *context, gradmill_broker *broker)
{
    return gm_buyer_run(context, broker, "status", NULL, NULL, NULL, workers_list);
}

/* ---- explanations ---- */

/* Parses what is to be explained: a job, a lease's id, or a key as 64 hex digits or a file. */
static enum gm_status subject_parse(struct gm_market *market, const char *text,
                                    uint8_t out[static GM_KEY_BYTES], struct gm_bytes *what,
                                    struct gm_error *err)
{
    struct gm_key_public key;
    *what = (struct gm_bytes){out, GM_ID_BYTES};
    if (gm_hex_decode(out, GM_ID_BYTES, text))
        return GM_OK;
    const enum gm_status status = gm_market_key_find(market, text, &key, err);
    if (status != GM_OK && gm_job_of_folder(text, out))
        return gm_market_job_find(market, text, GM_JOB_ONLY_RUNNING, out, err);
    /* A job's output folder often has the job's name. */
    const bool folder = gm_path_is_folder(text);
    if ((status == GM_NOT_FOUND || (status != GM_OK && folder)) && strchr(text, '/') == NULL &&
        strstr(text, ".pub") == NULL)
        return gm_market_job_find(market, text, GM_JOB_ONLY_RUNNING, out, err);
    GM_TRY(status);
    memcpy(out, key.bytes, GM_KEY_BYTES);
    what->size_bytes = GM_KEY_BYTES;
    return GM_OK;
}

enum gm_status gm_buyer_explanation_get(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_EXPLAIN_ASK};
    struct gm_reply reply;
    uint8_t what[GM_KEY_BYTES];
    GM_TRY(subject_parse(&buyer->market, buyer->value, what, &request.explain_ask.what, err));
    const enum gm_status status =
        gm_market_ask(&buyer->market, &request, GM_MESSAGE_EXPLAIN, &reply, err);
    if (status != GM_OK)
        return request.explain_ask.what.size_bytes == GM_ID_BYTES
                   ? gm_job_loss_explain(&buyer->market, what, status, err)
                   : status;
    const struct gm_bytes text = reply.message.explain.text;
    json_t *result =
        json_pack("{s:o}", "text", gm_json_text((const char *)text.data, text.size_bytes));
    gm_reply_fini(&reply);
    return gm_call_result(buyer->call, result, err);
}
