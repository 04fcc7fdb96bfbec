/* What a key has earned, as the broker's ledger has it: the sum over all partitions. */
#ifndef GM_CLIENT_ACCOUNT_EARNINGS_H
#define GM_CLIENT_ACCOUNT_EARNINGS_H

#include "base/money.h"
#include "client/market.h"

struct gm_earned {
    bool detailed;   /* false: an older broker, which knows neither fees nor periods */
    uint64_t unix_s; /* 0: an older broker does not say it */
    uint64_t total_nano, held_nano, fee_nano, fee_ppm; /* as in GM_MESSAGE_EARNINGS */
    uint64_t disputes, disputed_nano, deadline_unix_s; /* the same */
    uint64_t periods[GM_INCOME_PERIODS];
    char currency[GM_CURRENCY_CHARS];
};

/* Fails unless every partition answers. The client may be at another one afterwards. */
enum gm_status gm_market_earned(struct gm_market *market, const struct gm_key_public *key,
                                struct gm_earned *out, struct gm_error *err) GM_MUST_USE;
/* The sum of one of gm_income_series. */
uint64_t gm_earned_in(const struct gm_earned *earned, size_t series);
/* What is left after the fee, that on held pay included. */
uint64_t gm_earned_net(const struct gm_earned *earned);

/* What a provider can expect at a broker. */
struct gm_prospect {
    uint64_t price, fee_ppm;
    char currency[GM_CURRENCY_CHARS];
    bool has_load; /* false: an older broker */
    struct gm_msg_load load;
};
enum gm_status gm_market_prospect(struct gm_market *market, struct gm_prospect *out,
                                  struct gm_error *err) GM_MUST_USE;
/* The pay for an hour at full load after the fee, for a device with this benchmark. Without a
   measured yield it is an upper bound. */
double gm_prospect_hour_nano(const struct gm_prospect *prospect, uint64_t flops_per_s);

#endif
