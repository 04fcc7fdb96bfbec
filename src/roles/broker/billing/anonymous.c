#include "roles/broker/billing/anonymous.h"

#include "roles/broker/billing/ledger.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

/* Credits count only from the minimum deposit up, because tiny amounts could be spread over any
   number of keys. */
bool gm_broker_is_anonymous(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    if (worker != NULL && worker->verified_flops > 0 && !worker->banned)
        return false;
    if (gm_broker_is_house(broker, key) || gm_broker_member_find(broker, key) != NULL ||
        gm_key_public_equal(key, &broker->config.key->public_key))
        return false;
    const size_t at = gm_broker_buyer_index(broker, key);
    uint64_t nano = gm_broker_balance(broker, gm_broker_account_free(broker, key));
    if (at < broker->buyers.count && gm_key_public_equal(&broker->buyers.at[at]->key, key))
        nano += broker->buyers.at[at]->given_nano;
    return nano == 0 || nano < broker->config.quotas.deposit_nano;
}
