/* What buyers ask and are told about shares, priorities and quotas. */
#include "roles/broker/schedule/share_requests.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/schedule/quota.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

enum gm_status gm_broker_priority_ask(struct gm_broker *broker, const struct gm_msg_priority *ask)
{
    const struct gm_broker_id id = gm_broker_id_of(ask->job);
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    if (job == NULL || !gm_broker_job_visible(broker, job, &broker->event->peer))
        return gm_broker_no_job(broker);
    if (job->state != GM_JOB_RUNNING)
        return gm_broker_refuse(broker, GM_REFUSED, "the job has ended");
    if (job->priority != ask->priority)
        gm_broker_priority_set(broker, job, ask->priority);
    return gm_broker_ok(broker);
}

/* Returns the buyer's share of the weights of all buyers with a runnable job, counting itself in
   any case. */
static double buyer_weight_share(const struct gm_broker_buyers *all,
                                 const struct gm_broker_buyer *buyer)
{
    return (double)buyer->weight / (all->weight + (buyer->competes ? 0 : (double)buyer->weight));
}

static double buyer_usage_share(const struct gm_broker_buyers *all,
                                const struct gm_broker_buyer *buyer)
{
    const double flops = all->flops + (buyer->competes ? 0 : buyer->usage.flops);
    return flops <= buyer->usage.flops ? flops > 0 : buyer->usage.flops / flops;
}

static uint64_t ppm(double part)
{
    return (uint64_t)(part * GM_PPM + 0.5);
}

static uint64_t needed_bytes(const struct gm_broker *broker, const struct gm_broker_buyer *buyer)
{
    uint64_t size_bytes = buyer->staged_bytes;
    for (size_t i = 0; broker->buyers.spares && i < broker->staged_count; i++) {
        const struct gm_broker_staged *staged = broker->staged[i];
        if (staged->spare && gm_key_public_equal(&staged->key, &buyer->key))
            size_bytes -= staged->size_bytes;
    }
    return size_bytes;
}

static enum gm_status share_reply(struct gm_broker *broker, const struct gm_broker_buyer *buyer)
{
    const struct gm_broker_member *member = gm_broker_member_find(broker, &buyer->key);
    const struct gm_broker_quota quota = gm_broker_quota(broker, buyer);
    struct gm_message reply = {.type = GM_MESSAGE_SHARE};
    reply.share = (struct gm_msg_share){
        .weight = buyer->weight,
        .weight_ppm = ppm(buyer_weight_share(&broker->buyers, buyer)),
        .usage_mflops = (uint64_t)(buyer->usage.flops / 1e6 + 0.5),
        .usage_ppm = ppm(buyer_usage_share(&broker->buyers, buyer)),
        .factor_ppm = ppm(buyer->factor),
        .half_life_ms = broker->config.quotas.half_life_ms,
        .jobs = buyer->job_count,
        .jobs_max = quota.jobs,
        .staged_bytes = needed_bytes(broker, buyer),
        .staged_bytes_max = quota.bytes,
        .requests_per_s = quota.requests_per_s,
        .unfunded = quota.unfunded,
    };
    memcpy(reply.share.key, buyer->key.bytes, GM_KEY_BYTES);
    if (member != NULL)
        GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(member->name), &reply.share.name));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* Returns the next buyer after `key`, or NULL. Keys that have only sent requests are skipped. */
static const struct gm_broker_buyer *buyer_after(const struct gm_broker *broker,
                                                 const struct gm_key_public *key)
{
    for (size_t i = gm_broker_buyer_index(broker, key); i < broker->buyers.count; i++) {
        const struct gm_broker_buyer *buyer = broker->buyers.at[i];
        if (!gm_key_public_equal(&buyer->key, key) &&
            (buyer->has_jobs || buyer->staged_count > 0 || buyer->charged.unix_ms != 0))
            return buyer;
    }
    return NULL;
}

enum gm_status gm_broker_share_ask(struct gm_broker *broker, const struct gm_msg_share_ask *ask)
{
    static const struct gm_key_public first;
    const struct gm_broker_event *event = broker->event;
    const bool all = gm_key_public_equal(&event->peer, &broker->config.key->public_key);
    const struct gm_message none = {.type = GM_MESSAGE_SHARE};
    struct gm_broker_buyer *own = NULL;
    struct gm_key_public after;
    memcpy(after.bytes, ask->after, GM_KEY_BYTES);
    if (gm_key_public_equal(&after, &first)) {
        GM_TRY(gm_broker_buyer_get(broker, &event->peer, &own));
        GM_TRY(gm_broker_buyers_refresh(broker, event->now.unix_ms));
    }
    const struct gm_broker_buyer *buyer = all ? buyer_after(broker, &after) : own;
    return buyer != NULL ? share_reply(broker, buyer)
                         : gm_broker_out_reply(broker->out, event->handle, &none);
}

static void line_append(struct gm_buf *out, const char *start, const char *rest)
{
    gm_buf_append(out, start, strlen(start));
    gm_buf_append(out, rest, strlen(rest));
    gm_buf_append(out, "\n", 1);
}

void gm_broker_share_explain(const struct gm_broker *broker, const struct gm_broker_job *job,
                             struct gm_buf *out)
{
    const struct gm_broker_buyer *buyer = job->buyer;
    struct gm_broker_excess excess;
    char text[GM_WIRE_TEXT_MAX];
    size_t higher = 0, equal = 0, rivals = 0, ahead = 0;
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *other = broker->index.active[i];
        if (other == job || other->state != GM_JOB_RUNNING || other->broken ||
            other->budget.stopped_unix_ms != 0)
            continue;
        higher += other->buyer == buyer && other->priority > job->priority;
        equal += other->buyer == buyer && other->priority == job->priority;
        rivals += other->buyer != buyer;
        ahead += other->buyer != buyer && gm_broker_job_precedes(other, job);
    }
    (void)snprintf(text, sizeof text,
                   "its owner is entitled to %.0f %% of the work and has had %.0f %%; %s",
                   100 * buyer_weight_share(&broker->buyers, buyer),
                   100 * buyer_usage_share(&broker->buyers, buyer),
                   ahead > 0 ? "it waits while other buyers have their turn"
                             : "no other buyer is ahead of it");
    const bool able = job->budget.stopped_unix_ms == 0;
    if (able && rivals > 0)
        line_append(out, "fair share: ", text);
    (void)snprintf(text, sizeof text,
                   "%llu; it waits behind %zu job%s of its owner with a higher priority, and takes "
                   "turns with %zu; gradmill priority changes that",
                   (unsigned long long)job->priority, higher, gm_text_s(higher), equal);
    if (able && higher + equal > 0)
        line_append(out, "priority: ", text);
    if (gm_broker_jobs_exceed(broker, buyer, &excess))
        line_append(out, "no quota delays this job, but another would be refused: ", excess.text);
}
