/* Which leases a worker takes, by its owner's policy. The log names every deal in the words in
   which policies are written. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "worker/worker_state.h"

static void deal_read(struct gm_worker *worker, const struct gm_msg_lease *message)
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

/* "takes job ... of exact-f32/1 at 0.02 per TFLOPS-hour, owner ..." */
static void deal_write(const struct gm_worker *worker, const char *what, char out[GM_WIRE_TEXT_MAX])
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
    deal_write(worker, why, text);
    worker->unwanted = true;
    gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, text, event, out);
    out->usual = true;
}

/* Once for every job and price. */
static void deal_mention(struct gm_worker *worker, bool unpaid, struct gm_worker_actions *out)
{
    const struct gm_policy_deal *deal = &worker->deal;
    struct gm_policy_deal *taken = &worker->turn.taken;
    char text[GM_WIRE_TEXT_MAX];
    if (deal->price == taken->price && strcmp(deal->job, taken->job) == 0)
        return;
    *taken = *deal;
    const char *takes = unpaid ? "takes unpaid work (see --paid-only):" : "takes";
    deal_write(worker, worker->command != NULL ? "asks about" : takes, text);
    gm_worker_mention(worker, out, text);
}

void gm_worker_deal_judge(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    const struct gm_policy *policy = worker->config.policy;
    const struct gm_policy_line *line = NULL;
    char why[64];
    worker->command = NULL;
    deal_read(worker, &event->message->lease);
    /* An owner's policy applies neither to a trusted worker's tasks nor to proofs of capacity. */
    const bool judged = policy != NULL && worker->chain.size == 0 && !worker->turn.house;
    if (judged)
        line = gm_policy_find(policy, &worker->deal);
    if (line != NULL && line->word == GM_POLICY_LEAVE) {
        (void)snprintf(why, sizeof why, "line %u of the policy leaves", line->number);
        gm_worker_deal_leave(worker, why, event, out);
        return;
    }
    if (gm_worker_pace_declines(worker, event, out))
        return;
    if (line != NULL && line->word == GM_POLICY_ASK)
        worker->command = line->command;
    gm_worker_enter(worker, GM_WORKER_RUNNING, event, out);
    const bool unpaid = event->message->lease.unpaid != 0;
    if (judged || unpaid)
        deal_mention(worker, unpaid, out);
}
