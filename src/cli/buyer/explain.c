/* gradmill explain: why a job waits, a lease was not paid, or a worker is idle. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/plain_text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/members.h"

/* A job, a lease's id, or a key: 64 hex digits or a file. */
static enum gm_status what_read(struct gm_market *market, const char *text,
                                uint8_t out[static GM_KEY_BYTES], struct gm_bytes *what,
                                struct gm_error *err)
{
    struct gm_key_public key;
    *what = (struct gm_bytes){out, GM_ID_BYTES};
    if (gm_hex_decode(out, GM_ID_BYTES, text))
        return GM_OK;
    const enum gm_status status = gm_market_key_find(market, text, &key, err);
    struct stat file; /* a fed job's folder often has its name */
    const bool folder = stat(text, &file) == 0 && S_ISDIR(file.st_mode);
    if ((status == GM_NOT_FOUND || (status != GM_OK && folder)) && strchr(text, '/') == NULL &&
        strstr(text, ".pub") == NULL)
        return gm_market_job_find(market, text, GM_JOB_ONLY_RUNNING, out, err);
    GM_TRY(status);
    memcpy(out, key.bytes, GM_KEY_BYTES);
    what->size_bytes = GM_KEY_BYTES;
    return GM_OK;
}

static enum gm_status explain_ask(const struct gm_args *args, struct gm_market *market,
                                  struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_EXPLAIN_ASK};
    struct gm_reply reply;
    uint8_t what[GM_KEY_BYTES];
    GM_TRY(what_read(market, args->operands[0], what, &request.explain_ask.what, err));
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_EXPLAIN, &reply, err));
    const struct gm_bytes text = reply.message.explain.text;
    enum gm_status status = GM_OK;
    if (gm_args_has(args, "--json"))
        status = gm_json_print(json_pack("{s:s, s:o}", "event", "explained", "text",
                                         gm_json_text((const char *)text.data, text.size_bytes)),
                               err);
    else
        gm_plain_print_lines(stdout, text);
    gm_reply_fini(&reply);
    return status;
}

static enum gm_status explain_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = explain_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option explain_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_explain = {
    .text =
        {.name = "explain",
         .usage = "JOB|LEASE|KEY [options]",
         .summary = "explain why a job waits, a lease is unpaid or a worker is idle",
         .details =
             "Buyers may ask about their own jobs and those jobs' leases, workers about themselves "
             "and their leases, and the operator (the broker's own key) about everything.",
         .options = explain_options,
         .operands_min = 1,
         .operands_max = 1},
    .run = explain_run,
};
