/* The options of gradmill_devices and gradmill_bench, shared with the command line. */
#ifndef GM_API_HARDWARE_OPTIONS_H
#define GM_API_HARDWARE_OPTIONS_H

#include "features/device_choice/device.h"

/* clang-format off */
#define GM_DEVICES_LIST_OPTIONS                                                                    \
    {"--no-test", NULL, "list the devices without opening and testing them", NULL}
#define GM_BENCH_REPORT_OPTIONS                                                                    \
    {"--quick", NULL, "small sizes and short samples: a few seconds on a CPU", NULL},              \
    {"--out", "FILE", "write a signed report; needs --key", NULL},                                 \
    {"--key", "FILE", "the worker's secret key, which signs the report", NULL},                    \
    {"--svg", "FILE", "draw a roofline plot", NULL},                                               \
    {"--compare", "FILE", "compare with an older report, and print the speedups", NULL},           \
    {"--show", "FILE", "measure nothing: show this report", NULL}
#define GM_BENCH_MEASURE_OPTIONS                                                                   \
    {"--sustain", "DURATION",                                                                      \
     "the duration of the sustained-load run on each device; 0: none (default: 10s, or 2s "        \
     "with --quick)",                                                                              \
     NULL},                                                                                        \
    {"--dir", "DIR", "the folder whose disk is measured", "."},                                    \
    {"--broker", "ADDRESS",                                                                        \
     "also measure latency and bandwidth to this broker, such as tcp://host:7700", NULL},          \
    {"--broker-key", "KEY", "the broker's public key, pinned: a file or 64 hex digits", NULL},     \
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL},            \
    {"--prove", NULL,                                                                              \
     "have the broker challenge each device's throughput and memory, and put the proofs in the "   \
     "report; needs a broker and a key, from the options or from gradmill join",                   \
     NULL},                                                                                        \
    {"--device", "ID,...",                                                                         \
     "the devices to measure: ids, PCI addresses or backends as gradmill devices shows them, "     \
     "or cuda:1; may be given several times",                                                      \
     "all"},                                                                                       \
    GM_DEVICE_LIMIT_OPTIONS
/* clang-format on */

extern const struct gm_option gm_devices_options[], gm_bench_options[];

#endif
