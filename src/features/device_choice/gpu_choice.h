/* Chooses the GPU that a command uses, or suggests, when no option names a device. */
#ifndef GM_DEVICE_CHOICE_GPU_CHOICE_H
#define GM_DEVICE_CHOICE_GPU_CHOICE_H

#include "features/device_choice/device.h"

/* A callback that prepares the work on the single device in `one`, or returns the reason why the
   work cannot run there. */
typedef enum gm_status gm_gpu_trial(void *ctx, struct gm_devices *one, struct gm_error *err);

/* Opens the fastest GPU that is bit-exact with the CPU and passes `trial`. `notes` is told which
   one, and why the others are not used. out->count is 0 if none passes, or if an option of
   GM_DEVICE_OPTIONS differs from its default. An error means that the work itself is at fault, not
   a GPU. */
enum gm_status gm_gpu_choose(const struct gm_args *args, struct gm_device_notes notes,
                             gm_gpu_trial *trial, void *ctx, struct gm_devices *out,
                             struct gm_error *err) GM_MUST_USE;

struct gm_gpu_idle {
    const char *why;
    /* The command to suggest with --device, ending in a space. NULL means the running command. */
    const char *command;
    bool lends; /* True if the suggested command runs a worker. */
};
#define GM_GPU_IDLE_BY_DEFAULT ((struct gm_gpu_idle){.why = "this command's default is the CPU"})

/* Tells the user about each GPU that stays unused, unless an option names a device. `args` is NULL
   for a command without --device. */
void gm_gpu_idle_tell(const struct gm_args *args, struct gm_device_notes notes,
                      struct gm_gpu_idle idle);

/* Does the same for a provider whose default has chosen the CPU. */
void gm_gpu_unlent_tell(const struct gm_args *args, struct gm_device_notes notes,
                        const struct gm_devices *lent);

/* Expands a group name, for commands that open devices themselves. If `name` is "all" or "gpus",
   appends those devices of `list` to `out` and returns true. A GPU that cannot be opened is skipped
   with a message. */
bool gm_gpu_group_add(const struct gm_device_list *list, const char *name,
                      struct gm_device_notes notes,
                      const struct gm_device_info *out[static GM_DEVICES_MAX], uint32_t *count);

/* Tests whether device `index` can pin `size_bytes` of host memory. If it can pin only less, as
   under WSL2, it is reopened with that amount as its limit, `notes` is told, and *lowered is
   set. */
enum gm_status gm_gpu_pinned_memory_probe(struct gm_devices *devices, uint32_t index,
                                          uint64_t size_bytes, struct gm_device_notes notes,
                                          bool *lowered, struct gm_error *err) GM_MUST_USE;

#endif
