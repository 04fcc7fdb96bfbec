/* Showing a sweep while it runs, and its table. */
#ifndef GM_CLI_BUYER_SWEEP_H
#define GM_CLI_BUYER_SWEEP_H

#include "cli/buyer/broker_call.h"
#include "cli/progress.h"

struct gm_sweep_view {
    struct gm_progress progress;
    unsigned long long step; /* of the last progress in JSON */
    bool has_jobs;           /* the broker has taken some */
};

/* Shows the event if it is a sweep's, and returns whether it is. */
bool gm_sweep_view_take(struct gm_sweep_view *view, const gradmill_record *event);
/* Prints a quote or a sweep's table. */
void gm_sweep_text_print(const gradmill_record *record, bool json);

/* Submits the operand with the call's options, which include --sweep and --out. */
enum gm_status gm_cli_sweep_run(struct gm_broker_call *buyer) GM_MUST_USE;

#endif
