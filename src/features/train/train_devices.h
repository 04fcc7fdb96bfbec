/* The devices of `train`: opens those that the options ask for, and says which of them are used. */
#ifndef GM_TRAIN_TRAIN_DEVICES_H
#define GM_TRAIN_TRAIN_DEVICES_H

#include "features/device_choice/device.h"
#include "training/trainer/local/placement.h"

struct gm_train_devices {
    struct gm_devices opened; /* Close these with gm_devices_close, even after a failure. */
    struct gm_placement placement;
};

/* Opens the devices and assigns their roles. Unused ones are named in "log" events and closed. It
   does not fail if the job fits none: the placement's first device then stays open for the error
   report. */
enum gm_status gm_train_devices_open(struct gm_train_devices *devices, struct gm_call *call,
                                     const struct gm_composed *composed,
                                     struct gm_error *err) GM_MUST_USE;
/* Like gm_train_devices_open, for devices that are open already. */
enum gm_status gm_train_devices_place(struct gm_train_devices *devices, struct gm_call *call,
                                      const struct gm_composed *composed,
                                      struct gm_error *err) GM_MUST_USE;
/* Refuses a large job if one of its GPUs would emulate its profile. */
enum gm_status gm_train_devices_emulation_check(const struct gm_train_devices *devices,
                                                const struct gm_composed *composed,
                                                struct gm_error *err) GM_MUST_USE;

#endif
