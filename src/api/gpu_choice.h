/* The GPU that a verb takes, or points to, when no option says which device to use. */
#ifndef GM_API_GPU_CHOICE_H
#define GM_API_GPU_CHOICE_H

#include "api/device.h"

/* No option of GM_DEVICE_OPTIONS has another value than its default. */
bool gm_gpu_choice_is_open(const struct gm_args *args);

/* Says why the work cannot be done on the devices' only one, or makes ready to do it there. */
typedef enum gm_status gm_gpu_trial(void *ctx, struct gm_devices *one, struct gm_error *err);

/* Opens the best GPU that gives the CPU's bits and passes the trial, and says so. Notes say why the
   better ones did not. out->count is 0 if none does. Errors are those of the work itself. */
enum gm_status gm_gpu_choose(const struct gm_args *args, struct gm_device_notes notes,
                             gm_gpu_trial *trial, void *ctx, struct gm_devices *out,
                             struct gm_error *err) GM_MUST_USE;

/* A note for each GPU, if no option names a device: "--device cuda:0 `does`". */
void gm_gpu_idle_tell(const struct gm_args *args, struct gm_device_notes notes, const char *does);

/* Tries to pin so much host memory for device `index`. If less is to be had, as under WSL2, the
   device is opened again with that as its limit, a note says so, and *lowered is set. */
enum gm_status gm_gpu_pinning_try(struct gm_devices *devices, uint32_t index, uint64_t size_bytes,
                                  struct gm_device_notes notes, bool *lowered,
                                  struct gm_error *err) GM_MUST_USE;

#endif
