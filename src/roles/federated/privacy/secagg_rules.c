#include "roles/federated/privacy/secagg_rules.h"

#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/federated/privacy/secagg.h"

/* ---- which sites may take part ---- */

static bool is_among(const struct gm_key_public *key, const struct gm_key_public *keys,
                     size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (gm_key_public_equal(key, &keys[i]))
            return true;
    }
    return false;
}

uint32_t gm_site_federation_size(const struct gm_site_policy *policy,
                                 const struct gm_key_public *own)
{
    uint32_t size = 1;
    for (size_t i = 0; i < policy->peer_count; i++)
        size += !is_among(&policy->peers[i], policy->peers, i) &&
                !gm_key_public_equal(&policy->peers[i], own);
    return size;
}

/* Returns the fewest sites that a job must name. The default is two thirds of the federation, so
   that the broker cannot choose a few sites of which a third collude with it. */
static uint32_t required_site_count(const struct gm_site_dataset *set)
{
    const struct gm_site_policy *policy = &set->policy;
    if (policy->min_sites > 0)
        return (uint32_t)policy->min_sites;
    const uint32_t least = gm_secagg_threshold(gm_site_federation_size(policy, &set->card.key));
    return least < GM_SECAGG_SITES_MAX ? least : GM_SECAGG_SITES_MAX;
}

static enum gm_status keys_check(const struct gm_site_dataset *set,
                                 const struct gm_task_secagg *sum, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    if (!gm_key_public_equal(&sum->keys[sum->own], &set->card.key))
        return gm_error_set(err, GM_REFUSED, "the job has another key for this site");
    for (uint32_t i = 0; i < sum->count; i++) {
        const struct gm_key_public *key = &sum->keys[i];
        if (is_among(key, sum->keys, i))
            return gm_error_set(err, GM_REFUSED, "the job names site %s twice",
                                gm_key_public_hex(hex, key));
        if (i != sum->own && !is_among(key, set->policy.peers, set->policy.peer_count))
            return gm_error_set(err, GM_REFUSED, "site %s is not among the peers of its policy",
                                gm_key_public_hex(hex, key));
    }
    return GM_OK;
}

static enum gm_status sum_check(const struct gm_site_dataset *set, const struct gm_task_secagg *sum,
                                struct gm_error *err)
{
    if (set->policy.peer_count == 0)
        return sum->part == GM_SECAGG_NONE
                   ? GM_OK
                   : gm_error_set(err, GM_REFUSED,
                                  "its policy names no peers for secure aggregation");
    if (sum->part == GM_SECAGG_NONE)
        return gm_error_set(err, GM_REFUSED,
                            "its results are for secure aggregation with the peers of its policy");
    GM_TRY(keys_check(set, sum, err));
    if (sum->count < required_site_count(set))
        return gm_error_set(err, GM_REFUSED,
                            "the job has %u sites, and its policy asks for %u (\"min_sites\")",
                            sum->count, required_site_count(set));
    return GM_OK;
}

enum gm_status gm_site_secagg_check(const struct gm_site_dataset *set,
                                    const struct gm_task_secagg *sum, struct gm_error *err)
{
    const enum gm_status status = sum_check(set, sum, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "dataset \"%s\"", set->card.name);
}

/* ---- unmasking only once in a round ---- */

/* Finds an earlier unmasking of this round. All of a site's datasets share one key, so every budget
   log is searched. */
static const struct gm_spending *unmasking_find(const struct gm_site *site,
                                                const struct gm_hash *name)
{
    const struct gm_spending *found = NULL;
    for (size_t i = 0; i < site->budget_count && found == NULL; i++)
        found = gm_budget_log_find(&site->budgets[i].ledger, name);
    for (size_t i = 0; i < site->retired_count && found == NULL; i++)
        found = gm_budget_log_find(&site->retired[i], name);
    return found;
}

/* Fails if a witness shows that any budget log was restored from a backup, since it may have lost
   the record of an unmasking for another dataset. */
static enum gm_status rollback_check(struct gm_site *site, struct gm_error *err)
{
    for (size_t i = 0; i < site->set_count; i++) {
        const struct gm_site_policy *policy = &site->sets[i].policy;
        if (policy->peer_count > 0 && policy->witness != NULL &&
            gm_budget_log_witness_check(gm_site_budget_log_find(site, policy->budget),
                                        policy->witness, policy->checkpoint, err) == GM_UNTRUSTED)
            return GM_UNTRUSTED;
    }
    return GM_OK;
}

/* Logs the unmasking, unless another task of this round was unmasked. The caller holds the lock. */
static enum gm_status unmasking_add(struct gm_site *site, const struct gm_site_dataset *set,
                                    const struct gm_spending *help, struct gm_error *err)
{
    GM_TRY(rollback_check(site, err));
    const struct gm_spending *before = unmasking_find(site, &help->step);
    if (before == NULL)
        return gm_budget_log_add(gm_site_budget_log_find(site, set->policy.budget), help, 1, err);
    if (gm_hash_equal(&before->set, &help->set))
        return GM_OK;
    return gm_error_set(
        err, GM_REFUSED,
        "dataset \"%s\": this site has helped to unmask another sum of this round in an earlier "
        "run. Change train.rounds.lr slightly to get new rounds; train.seed does not affect them",
        set->card.name);
}

enum gm_status gm_site_unmasking_record(struct gm_site *site, const struct gm_site_dataset *set,
                                        const struct gm_task *task, const struct gm_hash *round,
                                        struct gm_error *err)
{
    /* This entry costs no privacy budget. */
    struct gm_spending help = {.unix_s = gm_clock_unix_s()};
    help.step =
        gm_blake3_derive("gradmill 2026-12-26 secure aggregation help 2", round, sizeof *round);
    if (gm_task_hash(task, &help.set) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)pthread_mutex_lock(&site->lock);
    const enum gm_status status = unmasking_add(site, set, &help, err);
    (void)pthread_mutex_unlock(&site->lock);
    return status;
}
