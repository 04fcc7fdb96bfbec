/* Tells why one particular device is not working, so that the machine's owner can see the reason
   beside the device's name. Reasons that apply to the whole machine, such as a pause or the
   schedule, are not included. */
#ifndef GM_PROVIDER_CONDITION_H
#define GM_PROVIDER_CONDITION_H

#include "limits/limits.h"
#include "worker/server/runner.h"

enum { GM_CONDITION_WHY_SIZE = 320 };

struct gm_condition {
    /* This is "yields" (to another program), "unreadable", "hot" or "unopened", or empty if nothing
       is wrong. */
    const char *word;
    char why[GM_CONDITION_WHY_SIZE];
};

/* `order` is what the owner's limits have decided for this device, not for the whole worker. The
   function is pure. */
struct gm_condition gm_device_condition_find(const struct gm_limits_order *order,
                                             const struct gm_runner_look *look, uint32_t device);

#endif
