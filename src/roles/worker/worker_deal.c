/* Decides whether a worker accepts a lease under its owner's policy. A "deal" is a lease's terms:
   job, buyer, profile, price and duration. The log describes them in the words that policy files
   use. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/worker/worker_state.h"

enum {
    /* A refusal is shown a little longer than the 30 s for which a broker withholds a declined job
       from the slot. */
    REFUSAL_SHOWN_MS = 35000,
    TROUBLE_SHOWN_MS = 600000,
    /* After this many failures in a row, the policy's external command is reported as broken. */
    COMMAND_FAILURES_MIN = 3,
};

static void lease_terms_read(struct gm_worker *worker, const struct gm_msg_lease *message)
{
    static const uint8_t nobody[GM_KEY_BYTES];
    struct gm_policy_deal *deal = &worker->deal;
    *deal = (struct gm_policy_deal){.price = worker->lease.price,
                                    .minutes = message->deadline_ms / 60000};
    (void)snprintf(deal->profile, sizeof deal->profile, "%s", worker->lease.profile);
    gm_hex_encode(deal->job, worker->lease.job, GM_TOKEN_ID_BYTES);
    if (memcmp(message->owner, nobody, GM_KEY_BYTES) != 0)
        gm_hex_encode(deal->owner, message->owner, GM_KEY_BYTES);
}

/* Formats a log line like "takes job ... of exact-f32/1 at 0.02 per TFLOPS-hour, owner ...". */
static void lease_terms_format(const struct gm_worker *worker, const char *what,
                               char out[GM_WIRE_TEXT_MAX])
{
    const struct gm_policy_deal *deal = &worker->deal;
    char price[GM_TEXT_CREDITS_CHARS];
    (void)snprintf(out, GM_WIRE_TEXT_MAX, "%.240s job %s of %s at %s per TFLOPS-hour%s%s", what,
                   deal->job, deal->profile, gm_text_from_credits(price, deal->price),
                   deal->owner[0] != '\0' ? ", owner " : "", deal->owner);
}

void gm_worker_deal_leave(struct gm_worker *worker, const char *why,
                          const struct gm_worker_event *event, struct gm_worker_actions *out)
{
    char text[GM_WIRE_TEXT_MAX];
    lease_terms_format(worker, why, text);
    gm_plain_copy(worker->turn.refusal, sizeof worker->turn.refusal, gm_message_text(text));
    worker->turn.refused_ms = worker->now_ms;
    worker->unwanted = true;
    gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, text, event, out);
    out->usual = true;
}

const char *gm_worker_refusal(const struct gm_worker *worker)
{
    return worker->now_ms - worker->turn.refused_ms < REFUSAL_SHOWN_MS ? worker->turn.refusal : "";
}

void gm_worker_deal_failed(struct gm_worker *worker, const struct gm_worker_event *event,
                           struct gm_worker_actions *out)
{
    struct gm_worker_turn *turn = &worker->turn;
    char why[GM_WORKER_HINDRANCE_SIZE];
    if (event->status == GM_REFUSED) {
        if (worker->command != NULL)
            turn->command_failures = 0;
        gm_worker_deal_leave(worker, event->text, event, out);
        return;
    }
    turn->command_failures += event->status == GM_NOT_FOUND ? COMMAND_FAILURES_MIN : 1;
    turn->command_failed_ms = worker->now_ms;
    gm_plain_copy(turn->command_failure, sizeof turn->command_failure,
                  gm_message_text(event->text));
    (void)snprintf(why, sizeof why, "%.200s, so the policy leaves", event->text);
    gm_worker_deal_leave(worker, why, event, out);
    out->usual = false;
}

const char *gm_worker_policy_trouble(const struct gm_worker *worker)
{
    const struct gm_worker_turn *turn = &worker->turn;
    return turn->command_failures >= COMMAND_FAILURES_MIN &&
                   worker->now_ms - turn->command_failed_ms < TROUBLE_SHOWN_MS
               ? turn->command_failure
               : "";
}

/* The worker's minimum price may have risen while its request for work waited. Disputes are exempt,
   because missing one would cost more than the low price. */
static bool pays_too_little(const struct gm_worker *worker)
{
    return worker->lease.price < worker->price_min && worker->chain.size == 0 &&
           !worker->turn.house && worker->segment.terms.purpose != GM_SEGMENT_DISPUTE;
}

/* Logs the lease's terms, unless the job and price are the same as last time. */
static void lease_terms_log(struct gm_worker *worker, bool unpaid, struct gm_worker_actions *out)
{
    const struct gm_policy_deal *deal = &worker->deal;
    struct gm_policy_deal *taken = &worker->turn.taken;
    char text[GM_WIRE_TEXT_MAX];
    if (deal->price == taken->price && strcmp(deal->job, taken->job) == 0)
        return;
    *taken = *deal;
    const char *takes = unpaid ? "takes unpaid work (--no-paid-only):" : "takes";
    lease_terms_format(worker, worker->command != NULL ? "asks about" : takes, text);
    gm_worker_mention(worker, out, text);
}

void gm_worker_deal_judge(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    const struct gm_policy *policy = worker->config.policy;
    const struct gm_policy_line *line = NULL;
    char why[64];
    worker->command = NULL;
    lease_terms_read(worker, &event->message->lease);
    /* An owner's policy applies neither to a trusted worker's tasks nor to proofs of capacity. */
    const bool judged = policy != NULL && worker->chain.size == 0 && !worker->turn.house;
    if (judged)
        line = gm_policy_find(policy, &worker->deal);
    if (line != NULL && line->word == GM_POLICY_LEAVE) {
        (void)snprintf(why, sizeof why, "line %u of the policy leaves", line->number);
        gm_worker_deal_leave(worker, why, event, out);
        return;
    }
    if (pays_too_little(worker)) {
        gm_worker_deal_leave(worker, "its minimum price has risen, so it declines", event, out);
        return;
    }
    if (gm_worker_pace_declines(worker, event, out))
        return;
    if (line != NULL && line->word == GM_POLICY_ASK)
        worker->command = line->command;
    gm_worker_enter(worker, GM_WORKER_RUNNING, event, out);
    const bool unpaid = event->message->lease.unpaid != 0;
    if (judged || unpaid)
        lease_terms_log(worker, unpaid, out);
}
