/* Makes a price quote for a provider's hardware. It decides which proofs of capacity (benchmarks
   that a broker has timed and signed) in a report count, and what the devices are then worth per
   hour (hw/price.h). The functions are pure. See docs/reference/bench.md. */
#ifndef GM_PRICING_QUOTE_H
#define GM_PRICING_QUOTE_H

#include "verification/pricing/policy_file.h"
#include "verification/proof/capacity/capacity_proof.h"

/* A benchmark report is priced by these inputs: a pricing policy, trusted keys and the time. */
struct gm_price_basis {
    const struct gm_price_file *file;
    const struct gm_key_public *trusted; /* Only proofs signed by these brokers count. */
    size_t trusted_count;
    uint64_t now_s; /* Unix time */
};

struct gm_quote_device {
    struct gm_price_facts facts;
    struct gm_price price;
    /* If facts.flops_proven is set, this is what the device's newest proof shows by itself. */
    struct gm_capacity_proven proven;
    /* the proof that shows the most memory for this device, if any does */
    struct gm_capacity_proven memory;
    double claimed_flops_per_s; /* the rate that the report claims, regardless of any proof */
    /* This says why a proof in the report does not count, or is empty. */
    char note[GM_ERROR_TEXT_SIZE];
    /* This names a benchmark result that is implausibly far above the device's own roofline, or is
       empty. If there is one, none of the device's claims count. */
    char outside[GM_FIGURE_LABEL_SIZE];
};

struct gm_quote {
    struct gm_quote_device devices[GM_DEVICES_MAX]; /* in the report's order */
    double per_hour;    /* the hourly price of all devices together, in credits */
    double flops_per_s; /* the sum of the proven rates that the devices are priced by */
};

void gm_quote_make(struct gm_quote *quote, const struct gm_report *report,
                   const struct gm_price_basis *basis);

/* These divide the hourly price by the proven FLOP rate, and return 0 if no rate is proven. The
   price per TFLOPS-hour is in the unit of a broker's --price. */
double gm_quote_per_exaflop(const struct gm_quote *quote);
double gm_quote_per_tflops_hour(const struct gm_quote *quote);

/* Returns the signed tokens of one proof in a report. They point into the report, and are not
   copied. */
struct gm_capacity_proof gm_report_proof_tokens(const struct gm_report_proof *proof);

#endif
