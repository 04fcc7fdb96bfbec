/* Defines the device options that several commands share, and opens the devices they select. */
#ifndef GM_DEVICE_CHOICE_DEVICE_H
#define GM_DEVICE_CHOICE_DEVICE_H

#include <string.h>

#include "backends/common/select.h"
#include "backends/registry.h"
#include "features/call/context.h"
#include "features/device_choice/room.h"

/* clang-format off */
#define GM_DEVICE_OPTIONS                                                                          \
    {"--device", "ID",                                                                             \
     "the device to compute on, such as cuda:1; an id, PCI address or backend as gradmill "        \
     "devices shows it (default: for eval and generate the best GPU, unless another option for "   \
     "devices, threads or memory is given; otherwise cpu)", NULL},                                 \
    GM_DEVICE_LIMIT_OPTIONS
/* The device options of a command that can use several devices. */
#define GM_DEVICES_OPTIONS                                                                         \
    {"--device", "ID,...",                                                                         \
     "the devices to compute on, such as cuda:1, gpus or all; ids, PCI addresses or backends as "  \
     "gradmill devices shows them, and several may be given (default: for worker, service and "    \
     "price gpus, unless --threads or --level is given; for init, train and the replay of a "      \
     "result the best GPU, unless another option for devices, threads or memory is given; "        \
     "otherwise cpu)", NULL},                                                                      \
    GM_DEVICE_LIMIT_OPTIONS
#define GM_DEVICE_LIMIT_OPTIONS                                                                    \
    {"--backend", "NAME", "use only this backend; without --device, its first device", NULL},      \
    {"--threads", "N",                                                                             \
     "the number of CPU threads, within the affinity mask and the cgroup's limits; 0: "            \
     "as many as these allow", "0"},                                                               \
    {"--level", "NAME", "the CPU's instruction set: scalar, neon, avx2, avx512, or best", "best"}, \
    {"--memory", "SIZE",                                                                           \
     "the memory limit for tensors, such as 512MiB or 8GiB; 0: no limit", "0"},                    \
    {"--host-memory", "SIZE",                                                                      \
     "how much RAM the GPUs may pin for a training task that does not fit their own "              \
     "memory; 0: none; auto: half of what is available", "auto"},                                  \
    {"--reserve-memory", "SIZE",                                                                   \
     "how much of the currently free memory to leave free, on each GPU and in RAM", "0"}
/* clang-format on */

/* A callback for messages to the user, such as which device is used and which is skipped. */
struct gm_device_notes {
    void (*tell)(void *ctx, const char *text);
    void *ctx;
};
#define GM_DEVICE_NO_NOTES ((struct gm_device_notes){NULL, NULL})

void gm_device_message_log(struct gm_device_notes notes, const char *format, ...) GM_PRINTF(2, 3);
/* Tells the user why a GPU of this machine is missing from `list`, if one is. `list` holds the
   devices of all backends. */
void gm_device_missing_gpu_warn(struct gm_device_notes notes, const struct gm_device_list *list);
/* Returns a callback that emits device messages as "log" events of the library call. */
struct gm_device_notes gm_call_device_notes(struct gm_call *call);
/* Like gm_call_device_notes, but marks the events as notices, for callers that hide the level
   "info". Notices say that a GPU was chosen, was skipped, or is slow. */
struct gm_device_notes gm_call_device_notices(struct gm_call *call);

/* Opens and tests the one device that GM_DEVICE_OPTIONS select, and names it in `notes` unless it
   is the default. The caller closes the device. */
enum gm_status gm_device_from_args(const struct gm_args *args, struct gm_device_notes notes,
                                   struct gm_device **out, struct gm_error *err) GM_MUST_USE;

enum { GM_DEVICE_FAILURE_CHARS = 400 };

/* The selected devices, in the order in which the user named them. */
struct gm_devices {
    uint32_t count;                            /* At least 1 after a successful open. */
    struct gm_device *devices[GM_DEVICES_MAX]; /* NULL while a device is temporarily closed. */
    char labels[GM_DEVICES_MAX][GM_DEVICE_LABEL_CHARS]; /* Names such as "cuda:1". */
    /* Why the last attempt to open each device failed, or "" if it succeeded. */
    char failures[GM_DEVICES_MAX][GM_DEVICE_FAILURE_CHARS];
    struct gm_device_info infos[GM_DEVICES_MAX];
    /* The options of the last attempt to open each device. */
    struct gm_device_options options[GM_DEVICES_MAX];
    /* The owner's limits, from which gm_devices_reopen recomputes each device's options. */
    struct gm_room_limits limits;
    char reserve[32]; /* --reserve-memory as it was written, for messages */
    struct gm_device_cap {
        uint64_t memory_bytes;
        uint64_t host_memory_bytes;
    } caps[GM_DEVICES_MAX]; /* The most memory that each device may be given. */
};

/* Opens all devices that GM_DEVICES_OPTIONS select, or else a provider's (groups.h). Each gets a
   part of --memory in proportion to its own memory, but no more than it has. Unless --threads is
   given, the CPU gives up one compute thread for each other device, to feed that device. Each
   device leaves --reserve-memory free, and without --memory uses only what is available (room.h). A
   GPU that "all" or "gpus" selected and that cannot be opened or fails its test is skipped with a
   message, unless no device remains. Nothing is left open after a failure. */
enum gm_status gm_devices_from_args(const struct gm_args *args, struct gm_device_notes notes,
                                    struct gm_devices *out, struct gm_error *err) GM_MUST_USE;
/* Validates the device options as gm_devices_from_args does, but opens nothing and emits no
   messages. Sets *count to the number of devices that the options select. */
enum gm_status gm_devices_check(const struct gm_args *args, uint32_t *count,
                                struct gm_error *err) GM_MUST_USE;
/* Like gm_devices_from_args, but a GPU that would be skipped keeps its slot, closed and with the
   reason in `failures`, so that gm_devices_reopen can retry it. Succeeds even if no GPU opens. */
enum gm_status gm_devices_open_for_worker(const struct gm_args *args, struct gm_device_notes notes,
                                          struct gm_devices *out, struct gm_error *err) GM_MUST_USE;
/* Like gm_devices_from_args, for a job with this numerics profile. Here "all" means the GPUs that
   open and support the profile, or the CPU if there is none. `notes` is told which GPUs are
   skipped. */
enum gm_status gm_devices_open_for_training(const struct gm_args *args,
                                            struct gm_device_notes notes, enum gm_profile profile,
                                            struct gm_devices *out,
                                            struct gm_error *err) GM_MUST_USE;
/* Opens only the device `info`, which must be an entry of `list`, with the limits in `args`. */
enum gm_status gm_devices_open_one(const struct gm_args *args, struct gm_device_notes notes,
                                   const struct gm_device_list *list,
                                   const struct gm_device_info *info, struct gm_devices *out,
                                   struct gm_error *err) GM_MUST_USE;
/* Closes a device temporarily, which frees its driver's context. It may be closed already. */
void gm_devices_release(struct gm_devices *devices, uint32_t index);
/* Closes a device if it is open, and reopens it with the memory that is free now. On failure its
   slot is NULL, `failures` says why, and the call may be retried. Several threads may release and
   reopen at once, if each handles a different device. */
enum gm_status gm_devices_reopen(struct gm_devices *devices, uint32_t index,
                                 struct gm_error *err) GM_MUST_USE;
/* Closes and removes the open devices that failed the start-up test for every numerics profile.
   Fails if no device is left. */
enum gm_status gm_devices_drop_failed(struct gm_devices *devices, struct gm_device_notes notes,
                                      struct gm_error *err) GM_MUST_USE;
/* Closes all devices. It is safe to call on a zeroed struct. */
void gm_devices_close(struct gm_devices *devices);

/* Returns GM_UNAVAILABLE, with the reason why this machine shows no GPU. */
enum gm_status gm_device_no_gpu_error(struct gm_error *err);

static inline bool gm_device_is_cuda(const struct gm_device_info *info)
{
    return strcmp(info->backend, "cuda") == 0;
}

#endif
