#include "features/device_choice/device.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/share.h"
#include "features/device_choice/gpu_detection.h"
#include "features/device_choice/groups.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/gpu_counters.h"
#include "foundations/base/text.h"

enum { THREADS_MAX = 4096, NAME_CHARS = 80, NOTE_CHARS = 2048 };

/* The devices that the options select, before any of them is opened. */
struct choice {
    struct gm_device_notes notes;
    struct gm_device_list list; /* Every device that the backends found. */
    uint32_t count;
    const struct gm_device_info *infos[GM_DEVICES_MAX];
    bool by_backend[GM_DEVICES_MAX]; /* The user named a backend, so no other may be used. */
    bool training; /* If set, "all" skips the CPU and any GPU that does not support `profile`. */
    enum gm_profile profile;
    bool optional[GM_DEVICES_MAX]; /* The device was not named, and is skipped if it fails. */
    bool patient;                  /* A skipped device keeps its slot, to be retried. */
    bool offered;                  /* The devices will run other people's jobs. */
    uint64_t ram_bytes; /* Free RAM before any device opens, so that all get equal shares. */
    bool unnamed;       /* Errors omit the device's label, since the caller adds it. */
    bool all, gpus;     /* "all" or "gpus" was given to --device. */
    bool fallback;      /* "all" found no GPU to train on, so a named device replaces its choice. */
};

static void info_message_log(void *call, const char *text)
{
    gm_call_log(call, GM_LOG_INFO, "%s", text);
}

struct gm_device_notes gm_call_device_notes(struct gm_call *call)
{
    return (struct gm_device_notes){info_message_log, call};
}

static void notice_event_emit(void *call, const char *text)
{
    gm_call_event_emit(call, json_pack("{s:s, s:s, s:b, s:o}", "event", "log", "level", "info",
                                       "notice", 1, "text", gm_json_text(text, strlen(text))));
}

struct gm_device_notes gm_call_device_notices(struct gm_call *call)
{
    return (struct gm_device_notes){notice_event_emit, call};
}

void gm_device_message_log(struct gm_device_notes notes, const char *format, ...)
{
    char text[NOTE_CHARS];
    va_list arguments;
    if (notes.tell == NULL)
        return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    notes.tell(notes.ctx, text);
}

static struct gm_device_notes notice_logger_from(struct gm_device_notes notes)
{
    return notes.tell == info_message_log ? gm_call_device_notices(notes.ctx) : notes;
}

void gm_device_missing_gpu_warn(struct gm_device_notes notes, const struct gm_device_list *list)
{
    struct gm_error why;
    if (gm_gpu_is_missing("", list, &why))
        gm_device_message_log(notice_logger_from(notes), "%s", why.text);
}

/* ---- selecting devices ---- */

static enum gm_status choice_add_device(struct choice *choice, const struct gm_device_info *info,
                                        bool by_backend, struct gm_error *err)
{
    char label[GM_DEVICE_LABEL_CHARS];
    for (uint32_t i = 0; i < choice->count; i++) {
        if (choice->infos[i] == info)
            return gm_error_set(err, GM_USAGE, "--device: %s is named twice",
                                gm_device_label(label, &choice->list, info));
    }
    choice->by_backend[choice->count] = by_backend;
    choice->optional[choice->count] = false;
    choice->infos[choice->count++] = info;
    return GM_OK;
}

static enum gm_status choice_add_optional(struct choice *choice, const struct gm_device_info *info,
                                          struct gm_error *err)
{
    GM_TRY(choice_add_device(choice, info, false, err));
    choice->optional[choice->count - 1] = true;
    return GM_OK;
}

/* Returns whether `name` begins with a backend, as in "cuda", "cuda:1" or "opencl:GPU-8f1f...". */
static bool starts_with_backend(const char *name)
{
    char backend[NAME_CHARS];
    (void)snprintf(backend, sizeof backend, "%.*s", (int)strcspn(name, ":"), name);
    return gm_backend_find(backend) != NULL;
}

/* Selects a device by name. If the name is a backend without devices, the error says why. */
static enum gm_status choice_add_name(struct choice *choice, const char *name, struct gm_error *err)
{
    const struct gm_device_info *info;
    struct gm_device_list none = {0};
    enum gm_status status = gm_device_select(&choice->list, name, &info, err);
    if (status == GM_NOT_FOUND && gm_backend_find(name) != NULL)
        status = gm_backend_probe(name, &none, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "--device");
    if (choice->fallback)
        choice->count = 0;
    choice->fallback = false;
    return choice_add_device(choice, info, starts_with_backend(name), err);
}

static enum gm_status choice_add_all(struct choice *choice, struct gm_error *err)
{
    const struct gm_device_info *all[GM_DEVICES_MAX];
    const uint32_t count = gm_device_group_select(&choice->list, "all", choice->notes, all);
    choice->all = true;
    for (uint32_t i = 0; choice->training && i < count; i++) {
        if (!gm_device_is_processor(all[i]))
            GM_TRY(choice_add_optional(choice, all[i], err));
    }
    if (choice->training && choice->count > 0)
        return GM_OK;
    choice->fallback = choice->training;
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(choice_add_optional(choice, all[i], err));
    return GM_OK;
}

enum gm_status gm_device_no_gpu_error(struct gm_error *err)
{
    struct gm_device_list none = {0};
    struct gm_error why = {.text = "gradmill devices lists what this machine has"};
    if (gm_backend_find("cuda") != NULL)
        (void)!gm_backend_probe("cuda", &none, &why);
    return gm_error_set(err, GM_UNAVAILABLE, "no GPU was found (%.400s)", why.text);
}

static enum gm_status choice_add_gpus(struct choice *choice, struct gm_error *err)
{
    const struct gm_device_info *all[GM_DEVICES_MAX];
    const uint32_t count = gm_device_group_select(&choice->list, "gpus", choice->notes, all);
    choice->gpus = true;
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(choice_add_optional(choice, all[i], err));
    return count > 0 ? GM_OK : gm_error_at(err, gm_device_no_gpu_error(err), "--device gpus");
}

/* Selects the devices of a comma-separated list, such as "cuda:0,cuda:1". */
static enum gm_status choice_add_names(struct choice *choice, const char *names,
                                       struct gm_error *err)
{
    for (const char *at = names; at != NULL;) {
        char name[NAME_CHARS];
        size_t length = strcspn(at, ",");
        if (length == 0 || length >= sizeof name)
            return gm_error_set(err, GM_USAGE,
                                "--device \"%.200s\": expected names separated by commas", names);
        memcpy(name, at, length);
        name[length] = '\0';
        if (strcmp(name, "all") == 0)
            GM_TRY(choice_add_all(choice, err));
        else if (strcmp(name, "gpus") == 0)
            GM_TRY(choice_add_gpus(choice, err));
        else
            GM_TRY(choice_add_name(choice, name, err));
        at = at[length] == ',' ? at + length + 1 : NULL;
    }
    return GM_OK;
}

/* Selects the devices of the --device flags, in order, or else those that the environment names. */
static enum gm_status devices_select_from_args(const struct gm_args *args, struct choice *choice,
                                               struct gm_error *err)
{
    const char *backend = gm_args_value(args, "--backend");
    const char *device = gm_args_value(args, "--device");
    const bool lends = device == NULL && backend == NULL && choice->offered;
    if (lends && strcmp(gm_device_provider_default(args), "gpus") == 0)
        device = "gpus";
    else if (device == NULL && backend == NULL)
        backend = "cpu";
    if (backend != NULL)
        GM_TRY(gm_backend_probe(backend, &choice->list, err));
    else
        GM_TRY(gm_backend_probe_all(&choice->list, NULL, err));
    if (device == NULL)
        return choice_add_name(choice, backend, err);
    bool flags = false;
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--device") != 0)
            continue;
        flags = true;
        GM_TRY(choice_add_names(choice, args->repeats[i].value, err));
    }
    if (!flags)
        GM_TRY(choice_add_names(choice, device, err));
    if (backend == NULL && (choice->all || choice->gpus))
        gm_device_missing_gpu_warn(choice->notes, &choice->list);
    return GM_OK;
}

/* ---- memory and thread limits ---- */

/* Clamps a memory limit to what exists, so that a worker does not advertise more. A larger limit is
   not an error, since scripts pass one to mean "unlimited". */
static void memory_limit_clamp(const struct choice *choice, const char *option, const char *owner,
                               uint64_t has_bytes, uint64_t *limit_bytes)
{
    char limit[GM_TEXT_SIZE_CHARS], has[GM_TEXT_SIZE_CHARS];
    if (choice->training || has_bytes == 0 || *limit_bytes <= has_bytes)
        return;
    gm_device_message_log(choice->notes, "%s allows %s, but %s has only %s, so that is the limit",
                          option, gm_text_from_size(limit, *limit_bytes), owner,
                          gm_text_from_size(has, has_bytes));
    *limit_bytes = has_bytes;
}

static enum gm_status host_memory_read(const struct gm_args *args, const struct choice *choice,
                                       struct gm_room_limits *out, struct gm_error *err)
{
    struct gm_device_list host = {0};
    out->host_memory_auto = strcmp(gm_args_value(args, "--host-memory"), "auto") == 0;
    if (out->host_memory_auto)
        return GM_OK;
    GM_TRY(gm_backend_probe("cpu", &host, err));
    GM_TRY(gm_args_size(args, "--host-memory", &out->all.host_memory_bytes, err));
    memory_limit_clamp(choice, "--host-memory", "this machine", host.devices[0].memory_bytes,
                       &out->all.host_memory_bytes);
    return GM_OK;
}

static enum gm_status limits_read(const struct gm_args *args, const struct choice *choice,
                                  struct gm_room_limits *out, struct gm_error *err)
{
    uint64_t threads;
    const char *level = gm_args_value(args, "--level");
    *out = (struct gm_room_limits){.all.level = strcmp(level, "best") == 0 ? NULL : level,
                                   .offered = choice->offered};
    GM_TRY(gm_args_u64(args, "--threads", 0, THREADS_MAX, &threads, err));
    GM_TRY(gm_args_size(args, "--memory", &out->all.memory_bytes_max, err));
    GM_TRY(gm_args_size(args, "--reserve-memory", &out->reserve_bytes, err));
    GM_TRY(host_memory_read(args, choice, out, err));
    out->all.thread_count = (uint32_t)threads;
    for (uint32_t i = 0; i < choice->count; i++) {
        if (threads == 0 || gm_device_is_processor(choice->infos[i]))
            return GM_OK;
    }
    return gm_error_set(err, GM_USAGE, "--threads is for the CPU, which is not among the devices");
}

static enum gm_status no_memory_error(const struct gm_devices *devices, uint32_t index,
                                      struct gm_room_free is_free, struct gm_error *err)
{
    char has[GM_TEXT_SIZE_CHARS];
    const bool ram = gm_room_device_uses_ram(&devices->infos[index]);
    (void)gm_text_from_size(has, ram ? is_free.ram_bytes : is_free.own_bytes);
    if (devices->limits.reserve_bytes != 0)
        return gm_error_set(err, GM_NO_MEMORY,
                            "--reserve-memory %s leaves nothing of %s: %s are free",
                            devices->reserve, devices->labels[index], has);
    return gm_error_set(err, GM_NO_MEMORY, "no memory is left for %s: %s are free%s",
                        devices->labels[index], has,
                        ram && !devices->limits.host_memory_auto ? ", before --host-memory" : "");
}

/* Computes a device's limits from the memory that is free now. Whatever other programs allocate
   later must fit into what these limits leave. */
static enum gm_status device_limits_compute(struct gm_devices *devices, uint32_t index,
                                            uint64_t ram_bytes, struct gm_error *err)
{
    const struct gm_device_info *infos[GM_DEVICES_MAX];
    struct gm_device_options *options = &devices->options[index];
    const struct gm_device_cap *cap = &devices->caps[index];
    assert(index < devices->count);
    for (uint32_t i = 0; i < devices->count; i++)
        infos[i] = &devices->infos[i];
    const struct gm_room_free is_free = {
        ram_bytes, gm_room_dedicated_free_bytes(infos[index], &devices->limits),
        gm_gpu_memory_is_paged()};
    /* A GPU that did not respond reports no memory; opening it will give the real error. */
    if (!gm_room_share_compute(infos, devices->count, index, &devices->limits, is_free, options) &&
        infos[index]->memory_bytes != 0)
        return no_memory_error(devices, index, is_free, err);
    if (cap->memory_bytes <
        (options->memory_bytes_max != 0 ? options->memory_bytes_max : infos[index]->memory_bytes))
        options->memory_bytes_max = cap->memory_bytes;
    options->host_memory_bytes = gm_u64_min(options->host_memory_bytes, cap->host_memory_bytes);
    return GM_OK;
}

/* ---- opening ---- */

/* Tells the user which device was opened, unless it is the default CPU and has no restrictions, or
   is a GPU that gpu_choice.c announces. */
static void device_announce(const struct gm_args *args, const struct choice *choice,
                            const struct gm_device *device, uint32_t index)
{
    char label[GM_DEVICE_LABEL_CHARS];
    struct gm_device_info info;
    if (!choice->gpus && !gm_args_has(args, "--device") && !gm_args_has(args, "--backend") &&
        (device->reason[0] == '\0' || !gm_device_is_processor(choice->infos[index])))
        return;
    device->ops->info(device, &info);
    gm_device_label(label, &choice->list, choice->infos[index]);
    gm_device_message_log(choice->notes, "on %s, %s%s%s", label, info.name,
                          device->reason[0] != '\0' ? "; not for " : "", device->reason);
}

/* Opens a device through its preferred backend. If that fails and the user did not name the
   backend, another backend that serves the same GPU is tried. */
static enum gm_status device_open(struct choice *choice, uint32_t index,
                                  const struct gm_device_options *options, struct gm_device **out,
                                  struct gm_error *err)
{
    char label[GM_DEVICE_LABEL_CHARS];
    struct gm_error passed;
    if (choice->by_backend[index])
        return gm_device_open_info(choice->infos[index], options, out, err);
    GM_TRY(
        gm_device_open_hardware(&choice->list, &choice->infos[index], options, out, &passed, err));
    if (passed.text[0] != '\0')
        gm_device_message_log(choice->notes, "%s is used in place of another backend: %s",
                              gm_device_label(label, &choice->list, choice->infos[index]),
                              passed.text);
    return GM_OK;
}

/* A device must also support the exact profile, since optimizer updates always run under it. */
static bool supports_profile(const struct gm_device *device, enum gm_profile profile)
{
    return device->profiles[GM_PROFILE_EXACT] && device->profiles[gm_profile_offer(profile)];
}

/* Lists the devices of the choice in `out`, all of them still closed. */
static enum gm_status chosen_devices_list(const struct gm_args *args, const struct choice *choice,
                                          struct gm_devices *out, struct gm_error *err)
{
    GM_TRY(limits_read(args, choice, &out->limits, err));
    (void)snprintf(out->reserve, sizeof out->reserve, "%s",
                   gm_args_value(args, "--reserve-memory"));
    for (uint32_t i = 0; i < choice->count; i++) {
        const struct gm_device_info *info = choice->infos[i];
        out->devices[i] = NULL;
        out->failures[i][0] = '\0';
        out->infos[i] = *info;
        gm_device_label(out->labels[i], &choice->list, info);
        out->options[i] = gm_device_share(choice->infos, choice->count, i, &out->limits.all);
        memory_limit_clamp(choice, "--memory", out->labels[i], info->memory_bytes,
                           &out->options[i].memory_bytes_max);
        out->caps[i] =
            (struct gm_device_cap){choice->training ? UINT64_MAX : info->memory_bytes, UINT64_MAX};
    }
    out->count = choice->count;
    return GM_OK;
}

static enum gm_status device_start(const struct gm_args *args, struct choice *choice,
                                   uint32_t index, struct gm_devices *out, struct gm_error *err)
{
    struct gm_device *device;
    GM_TRY(device_limits_compute(out, index, choice->ram_bytes, err));
    GM_TRY(device_open(choice, index, &out->options[index], &device, err));
    if (!choice->patient && choice->optional[index] &&
        !gm_device_is_processor(choice->infos[index]) &&
        !supports_profile(device, choice->profile)) {
        (void)gm_error_set(err, GM_UNSUPPORTED, "it is not offered for %s", device->reason);
        device->ops->close(device);
        return GM_UNSUPPORTED;
    }
    out->infos[index] = *choice->infos[index];
    out->devices[index] = device;
    device_announce(args, choice, device, index);
    return GM_OK;
}

static void device_failure_record(struct gm_devices *devices, uint32_t index, const char *text)
{
    (void)snprintf(devices->failures[index], sizeof *devices->failures, "%.*s",
                   GM_DEVICE_FAILURE_CHARS - 1, text);
}

static void device_remove(struct gm_devices *devices, uint32_t index)
{
    gm_devices_release(devices, index);
    devices->count--;
    for (uint32_t i = index; i < devices->count; i++) {
        devices->devices[i] = devices->devices[i + 1];
        memcpy(devices->labels[i], devices->labels[i + 1], sizeof *devices->labels);
        memcpy(devices->failures[i], devices->failures[i + 1], sizeof *devices->failures);
        devices->infos[i] = devices->infos[i + 1];
        devices->options[i] = devices->options[i + 1];
        devices->caps[i] = devices->caps[i + 1];
    }
}

/* Returns whether a device that failed to open may be skipped. The CPU is skipped only for lack of
   memory, since any other failure there means a mistaken option. */
static bool may_be_left_out(const struct choice *choice, uint32_t index, enum gm_status status)
{
    return choice->optional[index] && (!gm_device_is_processor(choice->infos[index]) ||
                                       (status == GM_NO_MEMORY && choice->count > 1));
}

/* Opens the selected devices. `out` is empty after a failure, and may be empty after success. */
static enum gm_status chosen_devices_open(const struct gm_args *args, struct choice *choice,
                                          struct gm_devices *out, struct gm_error *err)
{
    GM_TRY(chosen_devices_list(args, choice, out, err));
    choice->ram_bytes = gm_room_ram_free_bytes();
    for (uint32_t i = 0; i < choice->count; i++) {
        struct gm_error why;
        const enum gm_status status = device_start(args, choice, i, out, &why);
        if (status == GM_OK)
            continue;
        if (!may_be_left_out(choice, i, status)) {
            const bool bare = choice->unnamed || gm_device_is_processor(choice->infos[i]);
            (void)gm_error_set(err, status, "%s%s%s", bare ? "" : out->labels[i], bare ? "" : ": ",
                               why.text);
            gm_devices_close(out);
            return status;
        }
        device_failure_record(out, i, why.text);
        gm_device_message_log(notice_logger_from(choice->notes), "%s is left out%s: %s",
                              out->labels[i], choice->patient ? " for now" : "", why.text);
    }
    for (uint32_t i = out->count; i-- > 0 && !choice->patient;) {
        if (out->devices[i] == NULL)
            device_remove(out, i);
    }
    return GM_OK;
}

/* Reports that no device opened. The count is 0, but slot 0 still describes a skipped device. */
static enum gm_status no_device_error(const struct gm_devices *devices, struct gm_error *err)
{
    return gm_error_set(err, GM_UNAVAILABLE, "--device: no device can be used; %s: %s",
                        devices->labels[0], devices->failures[0]);
}

enum gm_status gm_devices_open_for_training(const struct gm_args *args,
                                            struct gm_device_notes notes, enum gm_profile profile,
                                            struct gm_devices *out, struct gm_error *err)
{
    struct choice choice = {.notes = notes, .training = true, .profile = profile};
    out->count = 0;
    GM_TRY(devices_select_from_args(args, &choice, err));
    GM_TRY(chosen_devices_open(args, &choice, out, err));
    if (out->count > 0)
        return GM_OK;
    if (!choice.all)
        return no_device_error(out, err);
    if (gm_args_value(args, "--backend") != NULL)
        return gm_error_set(err, GM_UNSUPPORTED, "--device all: no device can run the job");
    choice.count = 0;
    GM_TRY(choice_add_name(&choice, "cpu", err));
    return chosen_devices_open(args, &choice, out, err);
}

enum gm_status gm_devices_from_args(const struct gm_args *args, struct gm_device_notes notes,
                                    struct gm_devices *out, struct gm_error *err)
{
    struct choice choice = {.notes = notes, .offered = true};
    out->count = 0;
    GM_TRY(devices_select_from_args(args, &choice, err));
    GM_TRY(chosen_devices_open(args, &choice, out, err));
    return out->count > 0 ? GM_OK : no_device_error(out, err);
}

enum gm_status gm_devices_check(const struct gm_args *args, uint32_t *count, struct gm_error *err)
{
    struct choice choice = {.notes = GM_DEVICE_NO_NOTES, .offered = true};
    struct gm_room_limits limits;
    GM_TRY(devices_select_from_args(args, &choice, err));
    *count = choice.count;
    return limits_read(args, &choice, &limits, err);
}

enum gm_status gm_devices_open_for_worker(const struct gm_args *args, struct gm_device_notes notes,
                                          struct gm_devices *out, struct gm_error *err)
{
    struct choice choice = {.notes = notes, .patient = true, .offered = true};
    out->count = 0;
    GM_TRY(devices_select_from_args(args, &choice, err));
    return chosen_devices_open(args, &choice, out, err);
}

enum gm_status gm_devices_open_one(const struct gm_args *args, struct gm_device_notes notes,
                                   const struct gm_device_list *list,
                                   const struct gm_device_info *info, struct gm_devices *out,
                                   struct gm_error *err)
{
    struct choice choice = {
        .notes = notes, .list = *list, .count = 1, .by_backend = {true}, .unnamed = true};
    choice.infos[0] = &choice.list.devices[info - list->devices];
    out->count = 0;
    return chosen_devices_open(args, &choice, out, err);
}

void gm_devices_release(struct gm_devices *devices, uint32_t index)
{
    struct gm_device *device = devices->devices[index];
    devices->devices[index] = NULL;
    if (device != NULL)
        device->ops->close(device);
}

enum gm_status gm_devices_reopen(struct gm_devices *devices, uint32_t index, struct gm_error *err)
{
    struct gm_device *device = NULL;
    struct gm_error why;
    gm_devices_release(devices, index);
    enum gm_status status = device_limits_compute(devices, index, gm_room_ram_free_bytes(), &why);
    if (status == GM_OK)
        status =
            gm_device_open_info(&devices->infos[index], &devices->options[index], &device, &why);
    device_failure_record(devices, index, status == GM_OK ? "" : why.text);
    if (status != GM_OK)
        return gm_error_set(err, status, "%s", why.text);
    devices->devices[index] = device;
    return GM_OK;
}

enum gm_status gm_devices_drop_failed(struct gm_devices *devices, struct gm_device_notes notes,
                                      struct gm_error *err)
{
    for (uint32_t i = 0; i < devices->count;) {
        const struct gm_device *device = devices->devices[i];
        if (device == NULL || device->profiles[GM_PROFILE_EXACT] ||
            device->profiles[GM_PROFILE_FAST]) {
            i++;
            continue;
        }
        gm_device_message_log(notes, "%s is left out, because it has failed its start-up test",
                              devices->labels[i]);
        device_remove(devices, i);
    }
    return devices->count > 0
               ? GM_OK
               : gm_error_set(err, GM_UNSUPPORTED,
                              "no device has passed its start-up test; gradmill selftest "
                              "--report FILE finds the kernels");
}

void gm_devices_close(struct gm_devices *devices)
{
    for (uint32_t i = 0; i < devices->count; i++)
        gm_devices_release(devices, i);
    devices->count = 0;
}

enum gm_status gm_device_from_args(const struct gm_args *args, struct gm_device_notes notes,
                                   struct gm_device **out, struct gm_error *err)
{
    struct choice choice = {.notes = notes};
    struct gm_devices one = {0};
    GM_TRY(devices_select_from_args(args, &choice, err));
    /* "gpus" is accepted as one device if only one of several GPUs opens. */
    uint32_t count = choice.count;
    if (count == 1 || choice.optional[count - 1]) {
        GM_TRY(chosen_devices_open(args, &choice, &one, err));
        count = one.count;
    }
    if (count == 0)
        return no_device_error(&one, err);
    if (count == 1) {
        *out = one.devices[0];
        return GM_OK;
    }
    gm_devices_close(&one);
    return gm_error_set(err, GM_USAGE, "--device: gradmill %s computes on one device, not %u",
                        args->text->name, count);
}
