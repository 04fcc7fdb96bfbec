/* The options of the library functions that talk to a broker, shared with the command line. */
#ifndef GM_API_MARKET_OPTIONS_H
#define GM_API_MARKET_OPTIONS_H

#include "features/buying/options.h"
#include "features/device_choice/device.h"
#include "features/lending/energy.h"
#include "features/pool/calls.h"

/* clang-format off */
#define GM_ACCOUNT_OPTIONS                                                                         \
    {"--keep", "DIR",                                                                              \
     "write every entry into DIR as the broker signed it; gradmill log verify --entries "          \
     "finds them in the transparency log",                                                         \
     NULL},                                                                                        \
    {"--from", "DATE", "make a statement from this day or month on, such as 2027-01 (UTC)", NULL}, \
    {"--to", "DATE", "make a statement up to the end of this day or month", NULL},                 \
    {"--all", NULL, "as the operator, list the balances of all keys, and what each is due", NULL}
#define GM_BOND_OPTIONS                                                                            \
    {"--back", NULL, "unstake: AMOUNT is returned after 14 days; 0 cancels the request", NULL},    \
    GM_ID_OPTION
#define GM_CREDIT_OPTIONS                                                                          \
    {"--note", "TEXT", "a note for the ledger entry, such as an invoice number (up to 63 bytes)",  \
     NULL},                                                                                        \
    GM_ID_OPTION
#define GM_DEBIT_OPTIONS                                                                           \
    {"--from", "FILE", "book each payment in this file of gradmill account --all --csv, once",     \
     NULL},                                                                                        \
    GM_CREDIT_OPTIONS
#define GM_PAYOUT_OPTIONS                                                                          \
    {"--chain", "CHAIN", "the chain id of an EVM chain (8453 is Base), or solana", NULL}
#define GM_SETTLE_OPTIONS                                                                          \
    {"--out", "DIR", "the folder for the Merkle trees and claim files, by day", "settlement"}
#define GM_TERMS_OPTIONS                                                                           \
    {"--sign", NULL, "sign the proposed terms, as one of the broker's operators", NULL}
#define GM_INVITE_OPTIONS                                                                          \
    {"--role", "ROLE", "worker, buyer or worker,buyer (default: both)", NULL},                     \
    {"--name", "NAME", "the name of the new member (default: it may choose one)", NULL},           \
    {"--group", "GROUP", "a group that it joins; may be given several times", NULL},               \
    {"--vouch", NULL, "vouch for each key that joins with it, so that no second key repeats its "  \
     "results", NULL},                                                                             \
    {"--uses", "N", "how many keys may use the invitation", "1"},                                  \
    {"--expires", "TIME", "how long it can be used", "7d"},                                        \
    {"--address", "ADDRESS", "the broker's address as the invited reach it (default: that of your "\
     "pool, or --broker)", NULL}
#define GM_JOIN_OPTIONS                                                                            \
    {"--key", "FILE", "your secret key (default: the remembered one, or a new one)", NULL},        \
    {"--name", "NAME", "the name that you ask for, if the invitation has none", NULL},             \
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL}
#define GM_PRICE_OPTIONS                                                                           \
    {"--join", "LINE",                                                                             \
     "instead of --broker and --broker-key: an invitation, which is not used up, or the "          \
     "broker's line; several are ranked by what this machine would earn", NULL},                   \
    GM_MARKET_OPTIONS, GM_DEVICES_OPTIONS, GM_ENERGY_OPTIONS
/* clang-format on */

/* Each table belongs to the library function whose name ends in the same word, such as
   gm_bond_options to gradmill_broker_bond. gm_account_options is for gradmill_broker_ledger. */
extern const struct gm_option gm_budget_options[], gm_account_options[], gm_bond_options[],
    gm_credit_options[], gm_debit_options[], gm_payout_options[], gm_settle_options[],
    gm_terms_options[], gm_invite_options[], gm_join_options[], gm_price_options[];

#endif
