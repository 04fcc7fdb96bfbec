/* Describes which models a device can fine-tune and how fast, for the commands bench, price and
   offers. All of it rests on the provider's unproven claims. */
#ifndef GM_PRICING_FINE_TUNING_H
#define GM_PRICING_FINE_TUNING_H

#include <jansson.h>

#include "verification/pricing/fit.h"

struct gm_fine_tuning {
    double tokens_per_s[GM_LORA_KIND_COUNT]; /* 0 if that kind of LoRA was not measured */
    uint64_t memory_bytes;
    uint64_t host_bytes;
};

/* Takes the numbers from a benchmark report. `host_bytes` is 0, since a report does not say how
   much host memory a worker would have. */
struct gm_fine_tuning gm_fine_tuning_reported(const struct gm_report_device *device);

json_t *gm_fine_tuning_json(const struct gm_fine_tuning *tuning);

#endif
