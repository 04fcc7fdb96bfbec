/* A mock broker that puts terminal control sequences in every text: hostile_broker KEY TOKEN
   It writes a signed ledger entry with such a note to the file TOKEN, prints its loopback port, and
   serves until its standard input ends. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/trust/token/token_posting.h"
#include "networking/wire/server.h"

/* The text has ESC, LF, CR, DEL, CSI, a right-to-left override and its terminator, and then a
   harmless non-ASCII letter. */
#define HOSTILE "<\033[2J\n\r\177\302\233\342\200\256\342\200\254\303\251>"

static void money_reply(const struct gm_message *request, struct gm_bytes token,
                        struct gm_bytes text, struct gm_message *reply)
{
    switch (request->type) {
    case GM_MESSAGE_TERMS_ASK:
        reply->type = GM_MESSAGE_TERMS;
        reply->terms =
            (struct gm_msg_terms){.price = 1000000000000, .currency = text, .help = text};
        break;
    case GM_MESSAGE_SUPPLY_ASK:
        reply->type = GM_MESSAGE_SUPPLY;
        reply->supply.replica_ppm = 10000;
        break;
    case GM_MESSAGE_ACCOUNT_ASK:
        reply->type = GM_MESSAGE_ACCOUNT;
        reply->account = (struct gm_msg_account){.text = text, .postings = token};
        break;
    case GM_MESSAGE_EARNINGS_ASK:
        reply->type = GM_MESSAGE_EARNINGS;
        reply->earnings.currency = text;
        break;
    default:
        reply->type = GM_MESSAGE_ERROR;
        reply->error = (struct gm_msg_error){.status = GM_REFUSED, .text = text};
    }
}

static void reply_fill(const struct gm_message *request, struct gm_bytes token,
                       struct gm_message *reply)
{
    static const uint8_t job[GM_ID_BYTES];
    const struct gm_bytes text = gm_message_text(HOSTILE);
    switch (request->type) {
    case GM_MESSAGE_JOB_LIST:
        reply->type = GM_MESSAGE_JOB_LISTED;
        reply->job_listed.jobs = (struct gm_bytes){job, sizeof job};
        break;
    case GM_MESSAGE_JOB_ASK:
        reply->type = GM_MESSAGE_JOB_INFO;
        reply->job_info = (struct gm_msg_job_info){
            .name = text, .text = text, .profile = text, .state = GM_JOB_FAILED, .step_count = 1};
        if (request->job_ask.job[2] == 1 && request->job_ask.job[GM_ID_BYTES - 1] == 0) {
            reply->job_info.state = GM_JOB_DONE;
            reply->job_info.step = reply->job_info.step_count = 2000;
            if (request->job_ask.job[3] == 1)
                reply->job_info.stored_steps = reply->job_info.trusted_steps = 2000;
        }
        break;
    case GM_MESSAGE_JOB_AUDIT_ASK:
        reply->type = GM_MESSAGE_JOB_AUDIT;
        /* A nonzero first byte of the job id selects a report with segments, and the second byte is
           its number of shards. */
        if (request->job_audit_ask.job[0] != 0)
            reply->job_audit = (struct gm_msg_job_audit){.results = request->job_audit_ask.job[1],
                                                         .segment_steps = 1000,
                                                         .segment_audits = 40,
                                                         .segment_audit_ppm = 20000,
                                                         .segment_replayed = 250,
                                                         .segment_unreplayed = 100};
        if (request->job_audit_ask.job[0] == 2)
            reply->job_audit.segment_replayed = 1000;
        break;
    /* Claim to know every request id, so that a submission with an id uploads nothing. */
    case GM_MESSAGE_REQUEST_ASK:
        reply->type = GM_MESSAGE_OK;
        break;
    case GM_MESSAGE_SUBMIT:
        reply->type = GM_MESSAGE_SUBMITTED;
        reply->submitted.warning = text;
        break;
    case GM_MESSAGE_BROKER_ASK:
        reply->type = GM_MESSAGE_BROKER_INFO;
        reply->broker_info = (struct gm_msg_broker_info){.known = 1};
        break;
    case GM_MESSAGE_WORKER_ASK:
        reply->type = GM_MESSAGE_WORKER_INFO;
        reply->worker_info =
            (struct gm_msg_worker_info){.key = {1}, .banned_unix_ms = 1000, .why = text};
        break;
    case GM_MESSAGE_OFFER_ASK:
        reply->type = GM_MESSAGE_OFFER;
        reply->offer = (struct gm_msg_offer){
            .key = {1}, .name = text, .sites = gm_message_text(HOSTILE " " HOSTILE)};
        break;
    case GM_MESSAGE_EXPLAIN_ASK:
        reply->type = GM_MESSAGE_EXPLAIN;
        reply->explain.text = text;
        break;
    default:
        money_reply(request, token, text, reply);
    }
}

static void request_answer(void *ctx, struct gm_request *request)
{
    struct gm_message reply;
    memset(&reply, 0, sizeof reply);
    reply_fill(gm_request_message(request), gm_buf_view(ctx), &reply);
    gm_request_reply(request, &reply);
}

static enum gm_status serve(char **argv, struct gm_buf *token, struct gm_error *err)
{
    struct gm_key key;
    struct gm_server *server;
    GM_TRY(gm_key_load(&key, argv[1], err));
    const struct gm_posting_token posting = {
        .kind = GM_POSTING_CREDIT,
        .move_count = 1,
        .moves = {{.from = gm_account_make(GM_ACCOUNT_OUTSIDE, NULL),
                   .to = gm_account_make(GM_ACCOUNT_OPERATOR, NULL),
                   .nano = 1}},
        .note = HOSTILE};
    GM_TRY(gm_posting_token_sign(&posting, &key, token, err));
    GM_TRY(gm_file_write(argv[2], 0644, gm_buf_view(token), err));
    const struct gm_server_config config = {.key = &key,
                                            .address = "tcp://127.0.0.1:0",
                                            .handler = request_answer,
                                            .ctx = token,
                                            .open_bytes_max = 1 << 20};
    GM_TRY(gm_server_open(&config, &server, err));
    (void)printf("%u\n", gm_server_port(server));
    (void)fflush(stdout);
    while (getchar() != EOF)
        continue;
    gm_server_close(server);
    return GM_OK;
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = "expected KEY TOKEN"};
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    const enum gm_status status = argc == 3 ? serve(argv, &token, &err) : GM_USAGE;
    gm_buf_fini(&token);
    if (status != GM_OK)
        (void)fprintf(stderr, "hostile_broker: %s\n", err.text);
    return status == GM_OK ? 0 : 1;
}
