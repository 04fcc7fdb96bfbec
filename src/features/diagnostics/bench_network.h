/* Measures the latency and bandwidth of the link to a broker, for gradmill bench. */
#ifndef GM_DIAGNOSTICS_BENCH_NETWORK_H
#define GM_DIAGNOSTICS_BENCH_NETWORK_H

#include "features/buying/settings.h"
#include "features/call/context.h"
#include "training/hw/bench/bench.h"

/* Connects to the broker that the call's options name; `out` points into `settings`. Connection
   problems are logged. After a failure there is nothing to free. */
enum gm_status gm_bench_dial(struct gm_call *call, struct gm_market_settings *settings,
                             struct gm_market *out, struct gm_error *err) GM_MUST_USE;

/* Appends to `out` the round-trip time to --broker and the bandwidth in both directions, using
   --broker-key and --key. Does nothing without --broker. A round trip is one small encrypted
   request (for the list of one's jobs) and its reply, over a session that is already open. */
enum gm_status gm_bench_network(struct gm_call *call, const struct gm_bench_calls *calls,
                                struct gm_report_figures *out, struct gm_error *err) GM_MUST_USE;

#endif
