/* The devices of `train`: opens those that the options ask for, and says which of them are used. */
#ifndef GM_CLI_LOCAL_TRAIN_DEVICES_H
#define GM_CLI_LOCAL_TRAIN_DEVICES_H

#include "api/device.h"
#include "train/placement.h"

struct gm_train_devices {
    struct gm_devices opened; /* gm_devices_close, also after a failure */
    struct gm_placement placement;
};

/* Devices that are left out are named on standard error and closed. A job that fits none is no
   failure yet: the placement's first device then stays open, for the refusal. */
enum gm_status gm_train_devices_open(struct gm_train_devices *devices, const struct gm_args *args,
                                     const struct gm_composed *composed,
                                     struct gm_error *err) GM_MUST_USE;

#endif
