#include "roles/broker/devices/base_allowance.h"

#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/anonymous.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

/* Returns the bytes left in the allowance, a leaky bucket that drains at the daily rate. */
static uint64_t allowance_left_bytes(const struct gm_broker *broker,
                                     const struct gm_broker_allowance *used, uint64_t mono_ms)
{
    const uint64_t day_bytes = broker->config.quotas.base_bytes_per_day;
    const uint64_t passed_ms = mono_ms > used->mono_ms ? mono_ms - used->mono_ms : 0;
    const double drained_bytes = (double)day_bytes * (double)passed_ms / GM_DAY_MS;
    return drained_bytes >= (double)used->bytes
               ? day_bytes
               : day_bytes - (used->bytes - (uint64_t)drained_bytes);
}

static enum gm_status allowance_spend(const struct gm_broker *broker,
                                      struct gm_broker_allowance *used, uint64_t size_bytes,
                                      uint64_t mono_ms, const char *verb, struct gm_error *err)
{
    const uint64_t day_bytes = broker->config.quotas.base_bytes_per_day;
    const uint64_t left = allowance_left_bytes(broker, used, mono_ms);
    char size[GM_TEXT_SIZE_CHARS];
    if (size_bytes > left)
        return gm_error_set(err, GM_LIMIT,
                            "it %s %s of bases a day for all new keys together, and that is used "
                            "up; members are exempt",
                            verb, gm_text_from_size(size, day_bytes));
    *used = (struct gm_broker_allowance){day_bytes - left + size_bytes, mono_ms};
    return GM_OK;
}

/* Whether the key is exempt from the allowance, because the operator knows it or it has paid a
   deposit. */
static bool is_exempt_from_allowance(const struct gm_broker *broker,
                                     const struct gm_key_public *key)
{
    const size_t at = gm_broker_buyer_index(broker, key);
    const struct gm_broker_buyer *buyer = at < broker->buyers.count ? broker->buyers.at[at] : NULL;
    return gm_broker_is_house(broker, key) || gm_broker_member_find(broker, key) != NULL ||
           gm_key_public_equal(key, &broker->config.key->public_key) ||
           (gm_broker_price(broker) != 0 && broker->config.quotas.deposit_nano != 0 &&
            buyer != NULL && gm_key_public_equal(&buyer->key, key) && !buyer->unfunded);
}

enum gm_status gm_broker_base_fetch(struct gm_broker *broker, const struct gm_key_public *key,
                                    uint64_t size_bytes, uint64_t mono_ms, struct gm_error *err)
{
    if (is_exempt_from_allowance(broker, key))
        return GM_OK;
    if (gm_broker_price(broker) != 0 && gm_broker_is_anonymous(broker, key) &&
        gm_broker_balance(broker, gm_broker_account_free(broker, key)) == 0)
        return gm_error_set(err, GM_LIMIT, "it fetches no base for a key without credits");
    return allowance_spend(broker, &broker->bases_fetched, size_bytes, mono_ms, "fetches", err);
}

static bool is_base_of(const struct gm_broker_job *job, const struct gm_hash *root)
{
    for (uint32_t i = 0; job != NULL && job->loaded && i < job->recipe.frozen_count; i++) {
        if (gm_hash_equal(&job->recipe.frozen[i], root))
            return true;
    }
    return false;
}

/* Whether `root` is part of a job's base model, and the key reads it as a worker on probation for
   that job or as the job's owner. */
static bool is_metered_base_read(const struct gm_broker *broker, const struct gm_key_public *key,
                                 const struct gm_hash *root)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_job *job = gm_broker_job_find(broker, &own.at[i]->job);
        if (gm_broker_lease_open(own.at[i]) && is_base_of(job, root))
            return !gm_broker_is_established(broker, job, key);
    }
    for (size_t i = 0; i < broker->job_count; i++) {
        if (gm_key_public_equal(&broker->jobs[i]->owner, key) && is_base_of(broker->jobs[i], root))
            return true;
    }
    return false;
}

enum gm_status gm_broker_base_send(struct gm_broker *broker, const struct gm_key_public *key,
                                   const struct gm_hash *root, uint64_t size_bytes,
                                   uint64_t mono_ms, struct gm_error *err)
{
    if (is_exempt_from_allowance(broker, key) || !is_metered_base_read(broker, key, root))
        return GM_OK;
    return allowance_spend(broker, &broker->bases_sent, size_bytes, mono_ms, "sends", err);
}

bool gm_broker_is_base_over_quota(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_parked *request)
{
    const uint64_t left =
        allowance_left_bytes(broker, &broker->bases_sent, broker->event->now.mono_ms);
    return job->sizes.frozen_bytes > left && !(request->has_hub && job->base.named) &&
           !gm_broker_has_model(gm_broker_peer_find(broker, &request->key), job) &&
           !gm_broker_is_established(broker, job, &request->key) &&
           !is_exempt_from_allowance(broker, &request->key);
}
