/* gradmill status: jobs on a broker, or one of them. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/buyer/watch.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/provider/control_client.h"
#include "cli/verb.h"
#include "hw/figure.h"

static enum gm_status one_show(struct gm_market *market, const uint8_t *id, bool json,
                               struct gm_error *err)
{
    struct gm_job_view view;
    GM_TRY(gm_job_view_get(market, id, &view, err));
    gm_job_view_print(&view, json);
    return GM_OK;
}

struct listing {
    bool json;
    size_t count;
};

static enum gm_status listed_show(void *ctx, const struct gm_job_view *job, struct gm_error *err)
{
    struct listing *listing = ctx;
    (void)err;
    listing->count++;
    gm_job_view_print(job, listing->json);
    return GM_OK;
}

static enum gm_status all_show(struct gm_market *market, bool json, struct gm_error *err)
{
    struct listing listing = {.json = json};
    GM_TRY(gm_market_jobs(market, &(struct gm_jobs_filter){0}, listed_show, &listing, err));
    if (listing.count == 0 && !json)
        (void)printf("no jobs\n");
    return GM_OK;
}

/* ---- the workers, for who holds the broker's own key ---- */

/* "2 devices, 47.0 GiB, 120 GFLOP/s", of which the last two may be unknown. */
static void devices_print(uint64_t memory_bytes, uint64_t flops_per_s)
{
    char memory[GM_TEXT_SIZE_CHARS];
    char rate[GM_FIGURE_TEXT_SIZE];
    (void)printf("%s, %s", gm_text_from_size(memory, memory_bytes),
                 gm_figure_text(rate, GM_FIGURE_MATMUL, (double)flops_per_s));
}

static void worker_print(const struct gm_msg_worker_info *info)
{
    char hex[GM_KEY_HEX_SIZE];
    char count[GM_TEXT_SIZE_CHARS];
    char when[GM_TEXT_TIME_CHARS];
    struct gm_key_public key;
    memcpy(key.bytes, info->key, GM_KEY_BYTES);
    (void)printf("%s  %-7s  ", gm_key_public_hex(hex, &key),
                 info->house != 0 ? "trusted" : "worker");
    if (info->slots == 0)
        (void)printf("offline");
    else
        (void)printf("%llu device%s: ", (unsigned long long)info->slots, gm_text_s(info->slots));
    if (info->slots != 0)
        devices_print(info->memory_bytes, info->flops_per_s);
    if (info->proven_flops_per_s != 0) {
        (void)printf("; proven ");
        devices_print(info->proven_memory_bytes, info->proven_flops_per_s);
    }
    if (info->house == 0) {
        (void)printf("; %s operations verified", gm_text_from_count(count, info->verified));
        (void)printf("; pay released for %s operations", gm_text_from_count(count, info->released));
        (void)printf(", in escrow %s", gm_text_from_count(count, info->held));
        (void)printf(", void %s", gm_text_from_count(count, info->voided));
    }
    if (info->banned_unix_ms != 0)
        gm_plain_print(stdout, "; BANNED %s: %.*s",
                       gm_text_from_time(when, info->banned_unix_ms / 1000),
                       (int)info->why.size_bytes, (const char *)info->why.data);
    (void)putchar('\n');
}

static enum gm_status worker_json(const struct gm_msg_worker_info *info, struct gm_error *err)
{
    char when[GM_TEXT_TIME_CHARS];
    json_t *banned = info->banned_unix_ms == 0
                         ? json_null()
                         : json_string(gm_text_from_time(when, info->banned_unix_ms / 1000));
    return gm_json_print(
        json_pack("{s:o, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "worker",
                  gm_json_hex(info->key, GM_KEY_BYTES), "house", info->house != 0, "devices",
                  (json_int_t)info->slots, "memory_bytes", (json_int_t)info->memory_bytes,
                  "flops_per_s", (json_int_t)info->flops_per_s, "proven_memory_bytes",
                  (json_int_t)info->proven_memory_bytes, "proven_flops_per_s",
                  (json_int_t)info->proven_flops_per_s, "verified_flops",
                  (json_int_t)info->verified, "held_flops", (json_int_t)info->held,
                  "released_flops", (json_int_t)info->released, "void_flops",
                  (json_int_t)info->voided, "banned", banned, "why",
                  gm_json_text((const char *)info->why.data, info->why.size_bytes)),
        err);
}

/* How many there are to ask about: none by an older broker, or for another key than its own. */
static enum gm_status workers_count(struct gm_market *market, uint64_t *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BROKER_ASK};
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_BROKER_INFO, &reply, err));
    *out = reply.message.broker_info.known;
    gm_reply_fini(&reply);
    return GM_OK;
}

static enum gm_status workers_show(struct gm_market *market, bool json, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_WORKER_ASK};
    uint64_t count;
    GM_TRY(workers_count(market, &count, err));
    for (bool more = count > 0; more;) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_WORKER_INFO, &reply, err));
        const struct gm_msg_worker_info *info = &reply.message.worker_info;
        enum gm_status status = GM_OK;
        /* In order, so that it ends whatever the broker says. */
        more = memcmp(info->key, request.worker_ask.after, GM_KEY_BYTES) > 0;
        memcpy(request.worker_ask.after, info->key, GM_KEY_BYTES);
        if (more && json)
            status = worker_json(info, err);
        else if (more)
            worker_print(info);
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status status_show(const struct gm_args *args, struct gm_market *market,
                                  struct gm_error *err)
{
    bool json = gm_args_has(args, "--json");
    uint8_t id[GM_ID_BYTES];
    if (args->operand_count == 0) {
        GM_TRY(all_show(market, json, err));
        if (!gm_key_public_equal(&market->key.public_key, &market->broker))
            return GM_OK;
        for (struct gm_market_tour tour = {0}; gm_market_tour_next(market, &tour);)
            GM_TRY(workers_show(market, json, err));
        return GM_OK;
    }
    GM_TRY(gm_market_job_find(market, args->operands[0], GM_JOB_ONLY, id, err));
    if (!gm_args_has(args, "--wait"))
        return one_show(market, id, json, err);
    struct gm_job_view view;
    GM_TRY(gm_watch(market, id, json, &view, err));
    gm_job_view_print(&view, json);
    return gm_watch_result(&view, err);
}

static enum gm_status status_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    if (gm_args_has(args, "--worker"))
        return gm_owner_show(args, err);
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = status_show(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option status_options[] = {
    GM_MARKET_OPTIONS,
    {"--wait", NULL, "show progress until the job ends", NULL},
    {"--worker", NULL, "show the worker on this machine instead, as gradmill top does", NULL},
    {"--dir", "DIR", "the folder of that worker", NULL},
    {"--json", NULL, "print one JSON object per job and per worker", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_status = {
    .text = {.name = "status",
             .usage = "[ID] --broker ADDRESS --broker-key KEY --key FILE [options]",
             .summary = "show the progress of your jobs on a broker",
             .details = "The operator (the broker's own key) sees all jobs, and what every worker "
                        "offers, has proven and has earned.",
             .options = status_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = status_run,
};
