/* What a key has earned, as the broker's ledger has it: the sum over all partitions. */
#ifndef GM_CLIENT_ACCOUNT_EARNINGS_H
#define GM_CLIENT_ACCOUNT_EARNINGS_H

#include "foundations/base/money.h"
#include "roles/client/market.h"

struct gm_earned {
    uint64_t unix_s; /* the broker's time of this report */
    /* These are the fields of GM_MESSAGE_EARNINGS. */
    uint64_t total_nano, held_nano, fee_nano, held_fee_nano, fee_ppm;
    /* These also come from GM_MESSAGE_EARNINGS. */
    uint64_t disputes, disputed_nano, deadline_unix_s;
    uint64_t periods[GM_INCOME_PERIODS];
    char currency[GM_CURRENCY_CHARS];
};

/* Calls `ask` once at each partition, and fails unless each one answers. */
typedef enum gm_status gm_partition_ask(struct gm_market *market, void *ctx, struct gm_error *err);
enum gm_status gm_market_partitions_ask(struct gm_market *market, gm_partition_ask *ask, void *ctx,
                                        struct gm_error *err) GM_MUST_USE;

/* Sums the key's earnings over all partitions, and fails unless each one answers. The client may be
   connected to another partition afterwards. */
enum gm_status gm_market_earnings_get(struct gm_market *market, const struct gm_key_public *key,
                                      struct gm_earned *out, struct gm_error *err) GM_MUST_USE;
/* Returns the earnings in one time span, where `series` is an index into gm_income_series. */
uint64_t gm_earned_series_nano(const struct gm_earned *earned, size_t series);
/* Returns the earnings after the operator's fee, including the fee still due on pay in escrow. */
uint64_t gm_earned_net(const struct gm_earned *earned);

/* A broker's price, fee and load, from which a provider's likely pay is estimated. */
struct gm_prospect {
    uint64_t price, fee_ppm;
    char currency[GM_CURRENCY_CHARS];
    struct gm_msg_load load;
};
enum gm_status gm_market_pay_prospect_get(struct gm_market *market, struct gm_prospect *out,
                                          struct gm_error *err) GM_MUST_USE;
/* Returns the pay after the fee for an hour at full load, for a device that benchmarks at
   `flops_per_s`. It is an upper bound unless the broker has measured what share of their benchmarks
   devices achieve. */
double gm_prospect_hourly_pay_nano(const struct gm_prospect *prospect, uint64_t flops_per_s);

#endif
