/* Implements the library's functions for credits, payouts and a broker's billing terms. */
#ifndef GM_BILLING_CALLS_H
#define GM_BILLING_CALLS_H

#include "features/buying/buyer.h"

enum gm_status gm_billing_ledger_read(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_stake_change(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_credits_move(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_balances_list(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_payments_book(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_payout_set(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_payouts_settle(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_billing_terms_get(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;

#endif
