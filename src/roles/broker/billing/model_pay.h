/* What each model of device was paid in the last 30 days, for the public page. A model's name is
   whatever a stranger's worker says, so only paid work is counted, and each day keeps only the
   names that earned most. The sums are no part of the ledger. */
#ifndef GM_BROKER_BILLING_MODEL_PAY_H
#define GM_BROKER_BILLING_MODEL_PAY_H

#include "foundations/trust/cbor/cbor.h"
#include "roles/broker/state/state.h"

enum { GM_MODEL_PAY_DAYS = 30, GM_MODEL_PAY_NAMES_PER_DAY = 64, GM_MODEL_PAY_LISTED = 40 };

struct gm_broker_model_pay {
    uint64_t day;
    char name[GM_BROKER_DEVICE_NAME_SIZE]; /* The empty name stands for all other devices. */
    uint64_t ms, nano;                     /* The pay is counted after the fee. */
};

/* Counts a lease that was paid `nano`. One that was computed before a restart is left out, since
   its time is not known. */
enum gm_status gm_broker_model_pay_add(struct gm_broker *broker,
                                       const struct gm_broker_lease *lease,
                                       uint64_t nano) GM_MUST_USE;
/* Sums up the days until `today` by name, most pay first. The last element has all the rest,
   including each name with less than a thousandth of the pay. Unused elements are zeros. */
enum gm_status gm_broker_model_pay_sum(
    const struct gm_broker *broker, uint64_t today,
    struct gm_broker_model_pay out[static GM_MODEL_PAY_LISTED + 1]) GM_MUST_USE;

enum gm_status gm_broker_model_pay_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                        struct gm_cbor_reader *r) GM_MUST_USE;
enum gm_status gm_broker_model_pay_snapshot(const struct gm_broker *broker,
                                            struct gm_broker_out *out) GM_MUST_USE;

#endif
