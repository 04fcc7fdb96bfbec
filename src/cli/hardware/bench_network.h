/* The way to a broker, as gradmill bench measures it. */
#ifndef GM_CLI_HARDWARE_BENCH_NETWORK_H
#define GM_CLI_HARDWARE_BENCH_NETWORK_H

#include "api/args.h"
#include "hw/bench.h"

/* Appends the round trip to --broker and the bandwidth there and back, with --broker-key and --key;
   nothing without --broker. A question is one small message and its answer (the list of one's
   jobs), both sealed, over a session that is open already. */
enum gm_status gm_bench_network(const struct gm_args *args, const struct gm_bench_calls *calls,
                                struct gm_report_figures *out, struct gm_error *err) GM_MUST_USE;

#endif
