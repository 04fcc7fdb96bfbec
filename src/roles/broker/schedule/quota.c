#include "roles/broker/schedule/quota.h"

#include <stdarg.h>
#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/anonymous.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

enum {
    /* All keys with less than the deposit together get one eighth of the broker's places for
       jobs. */
    POOL_JOBS_PART = 8,
    /* Keys with less than the deposit share a quarter of the space for uploads, and of the disk. */
    POOL_BYTES_PART = 4,
    /* The number of blobs of such keys is limited too, since even a tiny blob costs memory. */
    POOL_BLOBS = 1 << 16,
    UNFUNDED_RATE_PART = 10,
    /* A full token bucket allows a burst of this much time's worth of requests. */
    BURST_US = 10000000,
    FULL_RETRY_MS = 60000,
};

/* ---- the limits ---- */

static uint64_t pool_jobs_max(const struct gm_broker_config *config)
{
    return (config->jobs_max + (uint64_t)POOL_JOBS_PART - 1) / POOL_JOBS_PART;
}

static uint64_t pool_bytes_max(const struct gm_broker_config *config)
{
    const uint64_t disk_bytes = config->quotas.disk_bytes;
    return gm_u64_min(config->stage_bytes_total_max, disk_bytes == 0 ? UINT64_MAX : disk_bytes) /
           POOL_BYTES_PART;
}

/* Returns how many whole deposits the key's credits amount to, or UINT64_MAX if it needs no
   deposit. */
static uint64_t deposit_multiple(const struct gm_broker *broker,
                                 const struct gm_broker_buyer *buyer)
{
    const uint64_t deposit_nano = broker->config.quotas.deposit_nano;
    if (gm_broker_price(broker) == 0 || deposit_nano == 0 ||
        gm_broker_is_house(broker, &buyer->key) ||
        gm_key_public_equal(&buyer->key, &broker->config.key->public_key))
        return UINT64_MAX;
    return (gm_broker_balance(broker, gm_broker_account_free(broker, &buyer->key)) +
            buyer->given_nano) /
           deposit_nano;
}

static uint64_t quota_scaled(uint64_t each, uint64_t times, uint64_t most)
{
    if (times == 0)
        return gm_u64_min(each, most);
    return each == 0 || times > most / each ? most : each * times;
}

struct gm_broker_quota gm_broker_quota(const struct gm_broker *broker,
                                       const struct gm_broker_buyer *buyer)
{
    const struct gm_broker_config *config = &broker->config;
    const struct gm_broker_quotas *rules = &config->quotas;
    const struct gm_broker_member *member = gm_broker_member_find(broker, &buyer->key);
    const uint64_t times = deposit_multiple(broker, buyer);
    struct gm_broker_quota quota = {
        .jobs = quota_scaled(rules->unfunded_jobs, times, rules->jobs),
        .bytes = quota_scaled(gm_u64_min(rules->unfunded_bytes, pool_bytes_max(config)), times,
                              config->stage_bytes_max),
        .requests_per_s =
            times > 0 ? rules->requests_per_s
                      : (rules->requests_per_s + UNFUNDED_RATE_PART - 1) / UNFUNDED_RATE_PART,
        .unfunded = times == 0};
    if (member == NULL)
        return quota;
    quota.jobs = member->jobs_max != 0 ? member->jobs_max : quota.jobs;
    quota.bytes = member->stage_bytes_max != 0 ? member->stage_bytes_max : quota.bytes;
    quota.requests_per_s =
        member->requests_per_s != 0 ? member->requests_per_s : quota.requests_per_s;
    quota.unfunded = quota.unfunded && member->jobs_max == 0 && member->stage_bytes_max == 0;
    return quota;
}

/* ---- each key's jobs and uploads ---- */

enum gm_status gm_broker_buyers_refresh(struct gm_broker *broker, uint64_t unix_ms)
{
    struct gm_broker_buyer *buyer = NULL;
    for (size_t i = 0; i < broker->buyers.count; i++) {
        buyer = broker->buyers.at[i];
        buyer->competes = buyer->has_jobs = false;
        buyer->job_count = buyer->given_nano = buyer->staged_count = buyer->staged_bytes = 0;
    }
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        job->buyer->has_jobs = true;
        if (gm_broker_job_over(job))
            continue;
        job->buyer->job_count++;
        job->buyer->given_nano += job->budget.given_nano;
        job->buyer->competes |= !job->broken && job->budget.stopped_unix_ms == 0;
    }
    for (size_t i = 0; i < broker->staged_count; i++) {
        const struct gm_broker_staged *staged = broker->staged[i];
        if (buyer == NULL || !gm_key_public_equal(&buyer->key, &staged->key))
            GM_TRY(gm_broker_buyer_get(broker, &staged->key, &buyer));
        buyer->staged_count++;
        buyer->staged_bytes += staged->size_bytes;
    }
    for (size_t i = 0; i < broker->buyers.count; i++)
        broker->buyers.at[i]->unfunded = gm_broker_quota(broker, broker->buyers.at[i]).unfunded;
    gm_broker_shares_refresh(broker, unix_ms);
    return GM_OK;
}

enum gm_status gm_broker_buyers_tick(struct gm_broker *broker)
{
    struct gm_broker_buyers *all = &broker->buyers;
    enum gm_status status = gm_broker_buyers_refresh(broker, broker->event->now.unix_ms);
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct gm_broker_buyer *buyer = all->at[i];
        if (status != GM_OK || buyer->has_jobs || buyer->staged_count > 0 ||
            buyer->refilled_mono_us > broker->event->now.mono_ms * 1000 ||
            !gm_broker_usage_has_decayed(broker, buyer)) {
            all->at[kept++] = buyer;
            continue;
        }
        if (buyer->charged.unix_ms != 0)
            status = gm_broker_out_drop(broker->out, gm_broker_buyer_key(buyer));
        gm_broker_mark_clear(&buyer->mark);
        gm_mem_free(buyer);
    }
    all->count = kept;
    return status;
}

/* ---- refusals ---- */

static bool excess_set(struct gm_broker_excess *out, enum gm_status status, uint64_t retry_ms,
                       const char *format, ...) GM_PRINTF(4, 5);
static bool excess_set(struct gm_broker_excess *out, enum gm_status status, uint64_t retry_ms,
                       const char *format, ...)
{
    va_list arguments;
    out->status = status;
    out->retry_ms = retry_ms;
    va_start(arguments, format);
    (void)vsnprintf(out->text, sizeof out->text, format, arguments);
    va_end(arguments);
    return true;
}

static bool key_excess_set(const struct gm_broker *broker, enum gm_status status, const char *limit,
                           bool grows, struct gm_broker_excess *out)
{
    const struct gm_broker_config *config = &broker->config;
    if (!grows || gm_broker_price(broker) == 0)
        return excess_set(out, status, 0,
                          "this key's quota is %s: cancel a job, wait for one to end, or ask the "
                          "operator for a larger quota",
                          limit);
    return excess_set(out, status, 0,
                      "this key's quota is %s, and grows with every %s in its account and budgets: "
                      "cancel a job, or get credits (gradmill terms says how)",
                      limit, GM_MONEY(config->quotas.deposit_nano, config->currency));
}

static bool pool_excess_set(const struct gm_broker *broker, enum gm_status status,
                            const char *limit, struct gm_broker_excess *out)
{
    return excess_set(
        out, status, 0,
        "keys with less than %s share %s, and there is no room left: get credits first "
        "(gradmill terms says how), or try again later",
        GM_MONEY(broker->config.quotas.deposit_nano, broker->config.currency), limit);
}

/* Whether the buyer is limited to the half of the broker that anonymous keys share. Without a price
   or members, there are no other buyers to keep the rest for. */
static bool uses_anonymous_share(const struct gm_broker *broker,
                                 const struct gm_broker_buyer *buyer)
{
    return (gm_broker_price(broker) != 0 || broker->roster.member_count > 0) &&
           gm_broker_is_anonymous(broker, &buyer->key);
}

static bool anonymous_excess_set(enum gm_status status, const char *what,
                                 struct gm_broker_excess *out)
{
    return excess_set(
        out, status, FULL_RETRY_MS,
        "keys without membership or credits share half of this broker's %s, and there is "
        "no room left: try again later",
        what);
}

bool gm_broker_jobs_exceed(const struct gm_broker *broker, const struct gm_broker_buyer *buyer,
                           struct gm_broker_excess *out)
{
    const struct gm_broker_config *config = &broker->config;
    const struct gm_broker_quota quota = gm_broker_quota(broker, buyer);
    uint64_t own = 0, pooled = 0, anonymous = 0, all = 0;
    const bool halved = uses_anonymous_share(broker, buyer);
    char limit[64];
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (gm_broker_job_over(job))
            continue;
        all++;
        own += job->buyer == buyer;
        pooled += job->buyer->unfunded;
        anonymous += halved && uses_anonymous_share(broker, job->buyer);
    }
    const uint64_t most = own >= quota.jobs ? quota.jobs : pool_jobs_max(config);
    (void)snprintf(limit, sizeof limit, "%llu running job%s", (unsigned long long)most,
                   gm_text_s(most));
    if (own >= quota.jobs)
        return key_excess_set(broker, GM_REFUSED, limit, quota.jobs < config->quotas.jobs, out);
    if (quota.unfunded && pooled >= most)
        return pool_excess_set(broker, GM_REFUSED, limit, out);
    if (halved && anonymous >= gm_broker_anonymous_share(config->jobs_max))
        return anonymous_excess_set(GM_BUSY, "places for jobs", out);
    return all >= config->jobs_max &&
           excess_set(out, GM_BUSY, FULL_RETRY_MS,
                      "this broker's limit of running jobs is reached: %u; try again when one has "
                      "ended, or ask the operator to raise --max-jobs",
                      config->jobs_max);
}

static bool overflows(uint64_t used, uint64_t more, uint64_t most)
{
    return used > most || more > most - used;
}

bool gm_broker_bytes_exceed(const struct gm_broker *broker, const struct gm_broker_buyer *buyer,
                            uint64_t size_bytes, struct gm_broker_excess *out)
{
    const struct gm_broker_config *config = &broker->config;
    const struct gm_broker_quota quota = gm_broker_quota(broker, buyer);
    uint64_t pooled_bytes = 0, pooled_count = 0, anonymous_bytes = 0, all_bytes = 0;
    const bool halved = uses_anonymous_share(broker, buyer);
    char size[GM_TEXT_SIZE_CHARS], limit[128];
    for (size_t i = 0; i < broker->buyers.count; i++) {
        const struct gm_broker_buyer *other = broker->buyers.at[i];
        const bool pooled = other == buyer || other->unfunded;
        all_bytes += other->staged_bytes;
        anonymous_bytes += halved && uses_anonymous_share(broker, other) ? other->staged_bytes : 0;
        pooled_bytes += pooled ? other->staged_bytes : 0;
        pooled_count += pooled ? other->staged_count : 0;
    }
    const bool own = overflows(buyer->staged_bytes, size_bytes, quota.bytes);
    (void)snprintf(limit, sizeof limit, "%s for the last hour's uploads and for jobs that wait",
                   gm_text_from_size(size, own ? quota.bytes : pool_bytes_max(config)));
    if (own)
        return key_excess_set(broker, GM_NO_SPACE, limit, quota.bytes < config->stage_bytes_max,
                              out);
    if (quota.unfunded &&
        (overflows(pooled_bytes, size_bytes, pool_bytes_max(config)) || pooled_count >= POOL_BLOBS))
        return pool_excess_set(broker, GM_NO_SPACE, limit, out);
    if (halved && overflows(anonymous_bytes, size_bytes,
                            gm_broker_anonymous_share(config->stage_bytes_total_max)))
        return anonymous_excess_set(GM_NO_SPACE, "space for submissions", out);
    return overflows(all_bytes, size_bytes, config->stage_bytes_total_max) &&
           excess_set(out, GM_NO_SPACE, FULL_RETRY_MS,
                      "the broker's %s for submissions are in use: try again later, or ask the "
                      "operator to raise --max-staged",
                      gm_text_from_size(size, config->stage_bytes_total_max));
}

enum gm_status gm_broker_excess_reply(struct gm_broker *broker,
                                      const struct gm_broker_excess *excess)
{
    struct gm_broker_refusals *refused = &broker->buyers.refused;
    (*(excess->status == GM_NO_SPACE ? &refused->bytes : &refused->jobs))++;
    return gm_broker_out_error(broker->out, broker->event->handle, excess->status, excess->retry_ms,
                               "%s", excess->text);
}

/* ---- requests ---- */

/* Whether the request is a worker's about its leases. These are not rate-limited, since a delay
   could cost it a lease, and small tasks take many requests a second. */
static bool is_working_request(const struct gm_broker *broker)
{
    switch (broker->event->message->type) {
    case GM_MESSAGE_HELLO:
    case GM_MESSAGE_LEASE_ASK:
    case GM_MESSAGE_HEARTBEAT:
    case GM_MESSAGE_ATTEST:
    case GM_MESSAGE_RECALL:
    case GM_MESSAGE_ANSWER:
    case GM_MESSAGE_COMMIT:
    case GM_MESSAGE_EVIDENCE:
    case GM_MESSAGE_EARLY:
    case GM_MESSAGE_UPLOADED:
    case GM_MESSAGE_VERDICT_ASK:
    case GM_MESSAGE_RELEASE:
        return gm_broker_leases_of(broker, &broker->event->peer).count > 0;
    default:
        return false;
    }
}

enum gm_status gm_broker_throttle(struct gm_broker *broker, bool *refused)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_buyer *buyer;
    *refused = false;
    if (is_working_request(broker) || gm_broker_is_house(broker, &event->peer) ||
        gm_key_public_equal(&event->peer, &broker->config.key->public_key))
        return GM_OK;
    GM_TRY(gm_broker_buyer_get(broker, &event->peer, &buyer));
    const uint64_t rate = gm_broker_quota(broker, buyer).requests_per_s;
    if (rate == 0)
        return GM_OK;
    const uint64_t now_us = event->now.mono_ms * 1000;
    const uint64_t refilled_us =
        (buyer->refilled_mono_us > now_us ? buyer->refilled_mono_us : now_us) + 1000000 / rate;
    *refused = refilled_us > now_us + BURST_US;
    broker->buyers.refused.requests += *refused;
    if (*refused)
        return gm_broker_out_error(
            broker->out, event->handle, GM_BUSY, (refilled_us - now_us - BURST_US + 999) / 1000,
            "this key's quota is %llu request%s a second: ask less often, or ask the operator for "
            "a larger quota",
            (unsigned long long)rate, gm_text_s(rate));
    buyer->refilled_mono_us = refilled_us;
    return GM_OK;
}
