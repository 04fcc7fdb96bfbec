/* The library's functions for credits, payouts and a broker's billing terms. */
#include "api/market_options.h"
#include "features/billing/calls.h"
#include "features/buying/calls.h"

gradmill_status gradmill_broker_account(gradmill_context *context, gradmill_broker *broker)
{
    return gm_buyer_run(context, broker, "account", NULL, NULL, NULL, gm_buyer_account_report);
}

const struct gm_option gm_account_options[] = {GM_ACCOUNT_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_ledger(gradmill_context *context, gradmill_broker *broker,
                                       const char *key, gradmill_options options)
{
    return gm_buyer_run(context, broker, "account", gm_account_options, options, key,
                        gm_billing_ledger_read);
}

const struct gm_option gm_bond_options[] = {GM_BOND_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_bond(gradmill_context *context, gradmill_broker *broker,
                                     const char *credits, gradmill_options options)
{
    return gm_buyer_run_with(context, broker, "bond", gm_bond_options, options, NULL, credits,
                             gm_billing_stake_change);
}

const struct gm_option gm_credit_options[] = {GM_CREDIT_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_credit(gradmill_context *context, gradmill_broker *broker,
                                       const char *key, const char *credits,
                                       gradmill_options options)
{
    return gm_buyer_run_with(context, broker, "credit", gm_credit_options, options, key, credits,
                             gm_billing_credits_move);
}

const struct gm_option gm_debit_options[] = {GM_DEBIT_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_debit(gradmill_context *context, gradmill_broker *broker,
                                      const char *key, const char *credits,
                                      gradmill_options options)
{
    if (key == NULL && credits == NULL)
        return gm_buyer_run(context, broker, "debit", gm_debit_options, options, NULL,
                            gm_billing_credits_move);
    return gm_buyer_run_with(context, broker, "debit", gm_debit_options, options, key, credits,
                             gm_billing_credits_move);
}

const struct gm_option gm_payout_options[] = {GM_PAYOUT_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_payout(gradmill_context *context, gradmill_broker *broker,
                                       const char *address, gradmill_options options)
{
    return gm_buyer_run_with(context, broker, "payout", gm_payout_options, options, NULL, address,
                             gm_billing_payout_set);
}

const struct gm_option gm_settle_options[] = {GM_SETTLE_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_settle(gradmill_context *context, gradmill_broker *broker,
                                       gradmill_options options)
{
    return gm_buyer_run(context, broker, "settle", gm_settle_options, options, NULL,
                        gm_billing_payouts_settle);
}

const struct gm_option gm_terms_options[] = {GM_TERMS_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_terms(gradmill_context *context, gradmill_broker *broker,
                                      gradmill_options options)
{
    return gm_buyer_run(context, broker, "terms", gm_terms_options, options, NULL,
                        gm_billing_terms_get);
}
