#include "features/device_choice/gpu_choice.h"

#include <string.h>

#include "backends/common/share.h"
#include "features/device_choice/gpu_detection.h"
#include "features/device_choice/groups.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"

enum { PIECE_BYTES = 64 << 20, PIECES_MAX = 4096 };

static bool device_options_are_default(const struct gm_args *args)
{
    static const struct gm_option options[] = {GM_DEVICE_OPTIONS};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const char *value = gm_args_value(args, options[i].name);
        if (value != NULL &&
            (options[i].standard == NULL || strcmp(value, options[i].standard) != 0))
            return false;
    }
    return true;
}

/* A CUDA device always ranks first, because only that backend uses tensor cores. */
static bool is_faster(const struct gm_device_info *a, const struct gm_device_info *b)
{
    return gm_device_is_cuda(a) != gm_device_is_cuda(b) ? gm_device_is_cuda(a)
                                                        : a->speed_rank > b->speed_rank;
}

/* Lists the GPUs with the fastest first, and says why one that no backend offers is missing. */
static uint32_t gpus_find(struct gm_device_notes notes, struct gm_device_list *list,
                          const struct gm_device_info *out[static GM_DEVICES_MAX])
{
    uint32_t count = 0;
    (void)!gm_backend_probe("cuda", list, NULL);
    /* Loading OpenCL's drivers takes a moment, which a machine without any GPU is spared. */
    if (gm_gpu_node_exists(""))
        (void)!gm_backend_probe("opencl", list, NULL);
    gm_device_missing_gpu_warn(notes, list);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct gm_device_info *info = &list->devices[i];
        if (gm_device_is_processor(info) || gm_device_ruled_out_tell(list, info, notes))
            continue;
        uint32_t at = count++;
        for (; at > 0 && is_faster(info, out[at - 1]); at--)
            out[at] = out[at - 1];
        out[at] = info;
    }
    return count;
}

/* Tells the user that a GPU stays unused. A GPU that two backends offer is mentioned only once. */
static void unused_gpu_report(struct gm_device_notes notes, const struct gm_device_list *list,
                              const struct gm_device_info *const *gpus, uint32_t index,
                              struct gm_gpu_idle idle)
{
    char label[GM_DEVICE_LABEL_CHARS];
    for (uint32_t i = 0; i < index; i++) {
        if (gm_device_same(gpus[i], gpus[index]))
            return;
    }
    gm_device_label(label, list, gpus[index]);
    gm_device_message_log(notes, "%s, %s, stays idle: %s--device %s %s it (%s)", label,
                          gpus[index]->name, idle.command != NULL ? idle.command : "", label,
                          idle.lends ? "lends" : "uses", idle.why);
}

/* Returns whether a failure may be the GPU's fault. Other failures are caused by the job or the
   model, and would occur on the CPU too. */
static bool is_device_failure(enum gm_status status)
{
    return status == GM_NO_MEMORY || status == GM_LIMIT || status == GM_UNAVAILABLE ||
           status == GM_UNSUPPORTED || status == GM_INTERNAL;
}

static enum gm_status gpu_open_if_suitable(const struct gm_args *args, struct gm_device_notes notes,
                                           const struct gm_device_list *list,
                                           const struct gm_device_info *info,
                                           struct gm_devices *out, struct gm_error *err)
{
    if (gm_device_is_integrated(info))
        return gm_error_set(err, GM_UNSUPPORTED, "an integrated GPU is seldom faster than the CPU");
    GM_TRY(gm_devices_open_one(args, notes, list, info, out, err));
    if (out->devices[0]->profiles[GM_PROFILE_EXACT])
        return GM_OK;
    const char *reason = out->devices[0]->reason;
    const char *exact = strstr(reason, gm_profile_name(GM_PROFILE_EXACT));
    return gm_error_set(err, GM_UNSUPPORTED, "it is not offered for %s",
                        exact != NULL ? exact : reason);
}

enum gm_status gm_gpu_choose(const struct gm_args *args, struct gm_device_notes notes,
                             gm_gpu_trial *trial, void *ctx, struct gm_devices *out,
                             struct gm_error *err)
{
    struct gm_device_list list = {0};
    const struct gm_device_info *gpus[GM_DEVICES_MAX];
    out->count = 0;
    if (!device_options_are_default(args)) {
        const char *why = "options for threads or memory make the CPU the default";
        gm_gpu_idle_tell(args, notes, (struct gm_gpu_idle){.why = why});
        return GM_OK;
    }
    const uint32_t count = gpus_find(notes, &list, gpus);
    for (uint32_t i = 0; i < count; i++) {
        char label[GM_DEVICE_LABEL_CHARS];
        struct gm_error why;
        enum gm_status status = gpu_open_if_suitable(args, notes, &list, gpus[i], out, &why);
        const bool tried = status == GM_OK;
        if (tried)
            status = trial(ctx, out, &why);
        gm_device_label(label, &list, gpus[i]);
        if (status == GM_OK) {
            const struct gm_device *gpu = out->devices[0];
            const bool slowed = gpu->native != gpu->cores ||
                                strstr(gpu->reason, gm_profile_name(GM_PROFILE_INT8)) != NULL;
            const char *reason = slowed ? gpu->reason : "";
            gm_device_message_log(notes, "on %s, %s (--device cpu takes the CPU instead)%s%s",
                                  label, gpus[i]->name, reason[0] != '\0' ? "; not for " : "",
                                  reason);
            for (uint32_t other = i + 1; other < count; other++)
                unused_gpu_report(
                    notes, &list, gpus, other,
                    (struct gm_gpu_idle){
                        .why = "the default is one GPU; train --device gpus uses all"});
            return GM_OK;
        }
        gm_devices_close(out);
        if (status == GM_CANCELLED || (tried && !is_device_failure(status)))
            return gm_error_set(err, status, "%s", why.text);
        gm_device_message_log(notes, "%s, %s, is not used: %s%s", label, gpus[i]->name, why.text,
                              i + 1 == count ? "; the CPU takes its place" : "");
    }
    return GM_OK;
}

void gm_gpu_idle_tell(const struct gm_args *args, struct gm_device_notes notes,
                      struct gm_gpu_idle idle)
{
    struct gm_device_list list = {0};
    const struct gm_device_info *gpus[GM_DEVICES_MAX];
    if (args != NULL && (gm_args_has(args, "--device") || gm_args_has(args, "--backend")))
        return;
    const uint32_t count = gpus_find(notes, &list, gpus);
    for (uint32_t i = 0; i < count; i++)
        unused_gpu_report(notes, &list, gpus, i, idle);
}

void gm_gpu_unlent_tell(const struct gm_args *args, struct gm_device_notes notes,
                        const struct gm_devices *lent)
{
    const struct gm_gpu_idle idle = {"--threads and --level choose the CPU", .lends = true};
    if (gm_device_is_processor(&lent->infos[0]))
        gm_gpu_idle_tell(args, notes, idle);
}

static bool device_can_open(const struct gm_device_list *list, const struct gm_device_info *info,
                            struct gm_device_notes notes)
{
    char label[GM_DEVICE_LABEL_CHARS];
    struct gm_device *device;
    struct gm_error why;
    if (gm_device_open_untested(info, &(struct gm_device_options){0}, &device, &why) != GM_OK) {
        gm_device_message_log(notes, "%s is left out: %s", gm_device_label(label, list, info),
                              why.text);
        return false;
    }
    device->ops->close(device);
    return true;
}

bool gm_gpu_group_add(const struct gm_device_list *list, const char *name,
                      struct gm_device_notes notes,
                      const struct gm_device_info *out[static GM_DEVICES_MAX], uint32_t *count)
{
    const struct gm_device_info *all[GM_DEVICES_MAX];
    if (strcmp(name, "all") != 0 && strcmp(name, "gpus") != 0)
        return false;
    const uint32_t all_count = gm_device_group_select(list, name, notes, all);
    for (uint32_t i = 0; i < all_count && *count < GM_DEVICES_MAX; i++) {
        if (gm_device_is_processor(all[i]) || device_can_open(list, all[i], notes))
            out[(*count)++] = all[i];
    }
    return true;
}

static uint64_t pinnable_bytes(struct gm_device *device, uint64_t size_bytes)
{
    struct gm_buffer *pieces[PIECES_MAX];
    const uint64_t piece_bytes = gm_u64_max(PIECE_BYTES, size_bytes / PIECES_MAX + 1);
    uint64_t sum = 0;
    size_t count = 0;
    while (sum < size_bytes &&
           device->ops->host_buffer_new(device, gm_u64_min(piece_bytes, size_bytes - sum),
                                        &pieces[count], NULL) == GM_OK)
        sum += pieces[count++]->size_bytes;
    while (count > 0)
        device->ops->buffer_free(pieces[--count]);
    return sum;
}

enum gm_status gm_gpu_pinned_memory_probe(struct gm_devices *devices, uint32_t index,
                                          uint64_t size_bytes, struct gm_device_notes notes,
                                          bool *lowered, struct gm_error *err)
{
    char text[GM_TEXT_SIZE_CHARS];
    if (devices->devices[index] == NULL)
        return GM_OK;
    const uint64_t limit_bytes = devices->options[index].host_memory_bytes;
    size_bytes = devices->infos[index].discrete ? gm_u64_min(size_bytes, limit_bytes) : 0;
    const uint64_t pinned_bytes = pinnable_bytes(devices->devices[index], size_bytes);
    if (pinned_bytes == size_bytes)
        return GM_OK;
    gm_device_message_log(notes, "%s can pin only %s of host memory", devices->labels[index],
                          gm_text_from_size(text, pinned_bytes));
    devices->caps[index].host_memory_bytes = pinned_bytes;
    *lowered = true;
    return gm_devices_reopen(devices, index, err);
}
