/* Showing a sweep while it runs, and its table. */
#ifndef GM_CLI_BUYER_SWEEP_H
#define GM_CLI_BUYER_SWEEP_H

#include "cli/buyer/broker_call.h"

/* Submits the operand with the call's options, which include --sweep and --out. */
enum gm_status gm_cli_sweep_run(struct gm_broker_call *buyer) GM_MUST_USE;

#endif
