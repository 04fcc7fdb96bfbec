/* gradmill status: jobs on a broker, or one of them. */
#include <stdio.h>
#include <string.h>

#include "api/market/buyer.h"
#include "base/mem.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/buyer/watch.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/provider/control_client.h"
#include "cli/verb.h"
#include "hw/figure.h"

static enum gm_status jobs_show(struct gm_broker_call *buyer)
{
    const gradmill_status status = gradmill_broker_jobs(buyer->call.context, buyer->broker);
    const json_t *jobs =
        json_object_get(gradmill_context_result(buyer->call.context)->object, "jobs");
    for (size_t i = 0; i < json_array_size(jobs); i++)
        gm_job_print(&(gradmill_record){.object = json_array_get(jobs, i)}, buyer->json);
    if (status == GRADMILL_OK && json_array_size(jobs) == 0 && !buyer->json)
        (void)printf("no jobs\n");
    return gm_cli_status(&buyer->call, status);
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
        (void)printf("%s", info->trouble.size_bytes > 0 ? "takes no work" : "offline");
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
    if (info->version.size_bytes > 0)
        gm_plain_print(stdout, "; version %.*s", (int)info->version.size_bytes,
                       (const char *)info->version.data);
    if (info->trouble.size_bytes > 0)
        gm_plain_print(stdout, "; TROUBLE: %.*s", (int)info->trouble.size_bytes,
                       (const char *)info->trouble.data);
    (void)putchar('\n');
}

static enum gm_status worker_json(const struct gm_msg_worker_info *info, struct gm_error *err)
{
    char when[GM_TEXT_TIME_CHARS];
    json_t *banned = info->banned_unix_ms == 0
                         ? json_null()
                         : json_string(gm_text_from_time(when, info->banned_unix_ms / 1000));
    return gm_json_print(
        json_pack(
            "{s:o, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o, s:o}", "worker",
            gm_json_hex(info->key, GM_KEY_BYTES), "house", info->house != 0, "devices",
            (json_int_t)info->slots, "memory_bytes", (json_int_t)info->memory_bytes, "flops_per_s",
            (json_int_t)info->flops_per_s, "proven_memory_bytes",
            (json_int_t)info->proven_memory_bytes, "proven_flops_per_s",
            (json_int_t)info->proven_flops_per_s, "verified_flops", (json_int_t)info->verified,
            "held_flops", (json_int_t)info->held, "released_flops", (json_int_t)info->released,
            "void_flops", (json_int_t)info->voided, "banned", banned, "why",
            gm_json_text((const char *)info->why.data, info->why.size_bytes), "version",
            gm_json_text((const char *)info->version.data, info->version.size_bytes), "trouble",
            gm_json_text((const char *)info->trouble.data, info->trouble.size_bytes)),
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

static enum gm_status all_workers_show(const struct gm_broker_call *buyer, struct gm_error *err)
{
    struct gm_market market = gm_market_of(gm_broker_settings(buyer->broker));
    enum gm_status status = GM_OK;
    GM_TRY(gm_market_dial_telling(buyer->call.args, &market, err));
    struct gm_market_tour tour = {0};
    while (status == GM_OK && gm_market_tour_next(&market, &tour))
        status = workers_show(&market, buyer->json, err);
    if (status == GM_OK)
        status = gm_market_tour_end(&tour, err);
    gm_market_close(&market);
    return status;
}

static enum gm_status status_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    if (buyer->operand == NULL) {
        GM_TRY(jobs_show(buyer));
        return buyer->is_operator ? all_workers_show(buyer, call->err) : GM_OK;
    }
    if (gm_args_has(call->args, "--wait"))
        return gm_watch(buyer, buyer->operand, false);
    GM_TRY(gm_cli_status(call, gradmill_job_status(call->context, buyer->broker, buyer->operand)));
    gm_job_print(gradmill_context_result(call->context), buyer->json);
    return GM_OK;
}

static enum gm_status status_run(const struct gm_args *args, struct gm_error *err)
{
    if (gm_args_has(args, "--worker"))
        return gm_owner_show(args, err);
    return gm_broker_call_run(args, NULL, status_show, err);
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
             .usage = "[JOB] [options]",
             .summary = "show the progress of your jobs on a broker",
             .details = "The operator (the broker's own key) sees all jobs, and what every worker "
                        "offers, has proven and has earned.",
             .options = status_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = status_run,
};
