/* Shows a hyperparameter sweep's progress while it runs, and its table of results. */
#ifndef GM_CLI_BUYER_SWEEP_H
#define GM_CLI_BUYER_SWEEP_H

#include "cli/buyer/broker_call.h"
#include "cli/progress.h"

struct gm_sweep_view {
    struct gm_progress progress;
    unsigned long long step; /* The step of the last progress event that was printed as JSON. */
    bool has_jobs;           /* The broker has accepted some of the sweep's jobs. */
};

/* Shows the event and returns true if it belongs to a sweep. */
bool gm_sweep_view_event_show(struct gm_sweep_view *view, const gradmill_record *event);
/* Prints a cost estimate or a sweep's table of results. */
void gm_sweep_text_print(const gradmill_record *record, bool json);

/* Submits the operand with the call's options, which include --sweep and --out. */
enum gm_status gm_cli_sweep_run(struct gm_broker_call *buyer) GM_MUST_USE;

#endif
