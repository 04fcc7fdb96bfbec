/* The options of the functions that talk to a broker, which the command line's verbs share. */
#ifndef GM_API_MARKET_OPTIONS_H
#define GM_API_MARKET_OPTIONS_H

#include "api/device.h"
#include "api/job_options.h"
#include "api/market/budget.h"
#include "api/market/settings.h"

/* clang-format off */
#define GM_SUBMIT_OPTIONS                                                                          \
    {"--state", "DIR",                                                                             \
     "instead of a job file: resume a job from another broker's checkpoint (gradmill fetch "       \
     "--state)",                                                                                   \
     NULL},                                                                                        \
    {"--budget", "CREDITS",                                                                        \
     "the most that the job or sweep may spend, replays included; the rest is refunded", NULL},    \
    GM_BUDGET_OPTIONS,                                                                             \
    GM_WORKERS_OPTION,                                                                             \
    {"--second", "KEY",                                                                            \
     "with \"replicate\": 1, the worker that computes every step again, such as your own card; "   \
     "otherwise the broker draws one",                           \
     NULL},                                                                                        \
    {"--pay", "KEY",                                                                               \
     "a worker that may be paid for work under fast/1, which cannot be verified; may be given "    \
     "several times",                                                                              \
     NULL},                                                                                        \
    {"--priority", "N", "from 0 to 1000: among your own jobs, the highest goes first", "0"},       \
    {"--out", "DIR",                                                                               \
     "wait, fetch the weights into DIR and verify them; for GRPO or generation, the folder for "   \
     "the answers. After an interruption, the same command goes on",                               \
     NULL},                                                                                        \
    GM_SET_OPTION,                                                                                 \
    GM_SWEEP_OPTION,                                                                               \
    GM_ID_OPTION,                                                                                  \
    {"--dry-run", NULL, "quote cost and time, without uploading or submitting anything", NULL}
#define GM_FETCH_OPTIONS                                                                           \
    {"--out", "DIR", "the folder for model.safetensors and config.json", NULL},                    \
    {"--best", NULL, "download the weights with the lowest validation loss", NULL},                \
    {"--step", "N", "download the weights after this step, if the broker keeps them", NULL},       \
    {"--job", "FILE", "for provenance.json: the job file, if it was submitted elsewhere", NULL},   \
    GM_SET_OPTION,                                                                                 \
    {"--rewards", "DIR", "of GRPO: the --out of its submit, if that is another folder", NULL},     \
    {"--merge", NULL, "merge a LoRA adapter into its base model and write the full model", NULL},  \
    {"--state", NULL,                                                                              \
     "download a full checkpoint, from which another broker can resume, instead of the weights",   \
     NULL},                                                                                        \
    {"--half", NULL, "write the weights as bfloat16: half the size, but that can undo training",   \
     NULL}
#define GM_RECHECK_OPTIONS                                                                         \
    {"--budget", "CREDITS",                                                                        \
     "add this much to the job's budget, instead of as much as the recheck can need", NULL},       \
    {"--keep", NULL, "recompute nothing: keep the weights, marked as doubtful, and go on", NULL},  \
    {"--wait", NULL, "wait for the end; the exit code is 7 if the weights are still doubtful",     \
     NULL},                                                                                        \
    GM_ID_OPTION
#define GM_ACCOUNT_OPTIONS                                                                         \
    {"--keep", "DIR",                                                                              \
     "write every entry into DIR as the broker signed it; gradmill log verify --entries "          \
     "finds them in the transparency log",                                                         \
     NULL}
#define GM_BOND_OPTIONS                                                                            \
    {"--back", NULL, "unstake: AMOUNT is returned after 14 days; 0 cancels the request", NULL},    \
    GM_ID_OPTION
#define GM_CREDIT_OPTIONS                                                                          \
    {"--note", "TEXT", "a note for the ledger entry, such as an invoice number (up to 63 bytes)",  \
     NULL},                                                                                        \
    GM_ID_OPTION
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
    {"--uses", "N", "how many keys may use the invitation", "1"},                                  \
    {"--expires", "TIME", "how long it can be used", "7d"},                                        \
    {"--address", "ADDRESS", "the broker's address as the invited reach it (default: that of your "\
     "pool, or --broker)", NULL}
#define GM_MEMBERS_OPTIONS                                                                         \
    {"--name", "NAME", "the member's name; none removes it", NULL},                                \
    {"--role", "ROLE", "worker, buyer or worker,buyer (default for a new member: both)", NULL},    \
    {"--group", "GROUP",                                                                           \
     "its groups, which replace the previous ones; may be given several times; none removes all",  \
     NULL},                                                                                        \
    {"--weight", "N", "its weight in fair share; 0: the default", NULL},                           \
    {"--max-jobs", "N", "how many jobs it may run at once; 0: the broker's default", NULL},        \
    {"--max-staged", "SIZE",                                                                       \
     "how much it may upload for jobs that it has not submitted yet; 0: the broker's default",     \
     NULL},                                                                                        \
    {"--max-requests", "N", "how many requests it may send per second; 0: the broker's default",   \
     NULL},                                                                                        \
    {"--all", NULL, "also list removed keys, and invitations that can no longer be used", NULL}
#define GM_MEMBERS_USAGE                                                                           \
    "[list] | add KEY | set WHO | ban WHO | unban WHO | remove WHO | invitations | revoke ID"
#define GM_JOIN_OPTIONS                                                                            \
    {"--key", "FILE", "your secret key (default: the remembered one, or a new one)", NULL},        \
    {"--name", "NAME", "the name that you ask for, if the invitation has none", NULL},             \
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL}
#define GM_PRICE_OPTIONS                                                                           \
    {"--join", "LINE",                                                                             \
     "instead of --broker and --broker-key: an invitation, which is not used up, or the "          \
     "broker's line", NULL},                                                                       \
    GM_MARKET_OPTIONS, GM_DEVICES_OPTIONS
/* clang-format on */

/* Of gradmill_broker_open, and of the functions with the same last word. */
extern const struct gm_option gm_market_options[], gm_submit_options[], gm_fetch_options[],
    gm_budget_options[], gm_recheck_options[], gm_account_options[], gm_bond_options[],
    gm_credit_options[], gm_payout_options[], gm_settle_options[], gm_terms_options[],
    gm_invite_options[], gm_members_options[], gm_join_options[], gm_price_options[];

#endif
