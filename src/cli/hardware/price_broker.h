/* gradmill price without a report: what this machine's devices would earn at a broker. */
#ifndef GM_CLI_HARDWARE_PRICE_BROKER_H
#define GM_CLI_HARDWARE_PRICE_BROKER_H

#include "features/call/args.h"

enum gm_status gm_price_at_broker(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

#endif
