/* The summary of a worker's account that `gradmill service uninstall` prints. */
#ifndef GM_CLI_BILLING_ACCOUNT_H
#define GM_CLI_BILLING_ACCOUNT_H

#include "features/call/args.h"

/* Prints the balance, the escrow and the open disputes of the worker in `folder`. */
enum gm_status gm_account_worker_balance_print(const struct gm_args *args, const char *folder,
                                               struct gm_error *err) GM_MUST_USE;

#endif
