#include "api/gpu_choice.h"

#include <glob.h>
#include <string.h>

#include "backend/share.h"
#include "base/mem.h"
#include "base/text.h"

enum { PIECE_BYTES = 64 << 20, PIECES_MAX = 4096 };

bool gm_gpu_choice_is_open(const struct gm_args *args)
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

/* Loading OpenCL's drivers takes a moment, which a machine without any GPU is spared. */
static bool has_gpu_node(void)
{
    static const char *const patterns[] = {"/dev/dri/renderD*", "/dev/nvidia0", "/dev/dxg"};
    bool found = false;
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns && !found; i++) {
        glob_t nodes;
        found = glob(patterns[i], GLOB_NOSORT, NULL, &nodes) == 0;
        globfree(&nodes);
    }
    return found;
}

/* The best first: CUDA lists the fastest first. An integrated GPU behind OpenCL is seldom faster
   than the CPU beside it, and is left out. */
static uint32_t gpus_find(struct gm_device_notes notes, struct gm_device_list *list,
                          const struct gm_device_info *out[static GM_DEVICES_MAX])
{
    uint32_t count = 0;
    struct gm_error why;
    if (gm_backend_probe("cuda", list, &why) == GM_UNSUPPORTED) /* there is a driver */
        gm_device_note(notes, "%s", why.text);
    if (has_gpu_node())
        (void)!gm_backend_probe("opencl", list, NULL);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct gm_device_info *info = &list->devices[i];
        const bool cuda = strcmp(info->backend, "cuda") == 0;
        if (gm_device_is_processor(info) || !(cuda || info->discrete))
            continue;
        uint32_t at = count++;
        for (; !cuda && at > 0 && strcmp(out[at - 1]->backend, info->backend) == 0 &&
               out[at - 1]->memory_bytes < info->memory_bytes;
             at--)
            out[at] = out[at - 1];
        out[at] = info;
    }
    return count;
}

/* Otherwise the job or the model is at fault, and would fail on the CPU, too. */
static bool is_the_devices(enum gm_status status)
{
    return status == GM_NO_MEMORY || status == GM_LIMIT || status == GM_UNAVAILABLE ||
           status == GM_UNSUPPORTED || status == GM_INTERNAL;
}

static enum gm_status gpu_try(const struct gm_args *args, struct gm_device_notes notes,
                              const struct gm_device_list *list, const struct gm_device_info *info,
                              struct gm_devices *out, struct gm_error *err)
{
    GM_TRY(gm_devices_one(args, notes, list, info, out, err));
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
    const uint32_t count = gpus_find(notes, &list, gpus);
    out->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        char label[GM_DEVICE_LABEL_CHARS];
        struct gm_error why;
        enum gm_status status = gpu_try(args, notes, &list, gpus[i], out, &why);
        const bool tried = status == GM_OK;
        if (tried)
            status = trial(ctx, out, &why);
        gm_device_label(label, &list, gpus[i]);
        if (status == GM_OK) {
            const struct gm_device *gpu = out->devices[0];
            const char *reason = gpu->native != gpu->cores ? gpu->reason : "";
            gm_device_note(notes, "on %s, %s (--device cpu takes the CPU instead)%s%s", label,
                           gpus[i]->name, reason[0] != '\0' ? "; not for " : "", reason);
            return GM_OK;
        }
        gm_devices_close(out);
        if (status == GM_CANCELLED || (tried && !is_the_devices(status)))
            return gm_error_set(err, status, "%s", why.text);
        gm_device_note(notes, "%s, %s, is not used: %s%s", label, gpus[i]->name, why.text,
                       i + 1 == count ? "; the CPU takes its place" : "");
    }
    return GM_OK;
}

void gm_gpu_idle_tell(const struct gm_args *args, struct gm_device_notes notes, const char *does)
{
    struct gm_device_list list = {0};
    const struct gm_device_info *gpus[GM_DEVICES_MAX];
    const uint32_t count = gm_args_has(args, "--device") || gm_args_has(args, "--backend")
                               ? 0
                               : gpus_find(notes, &list, gpus);
    for (uint32_t i = 0; i < count; i++) {
        char label[GM_DEVICE_LABEL_CHARS];
        uint32_t first = 0;
        while (first < i && !gm_device_same(gpus[first], gpus[i]))
            first++;
        gm_device_label(label, &list, gpus[i]);
        if (first == i)
            gm_device_note(notes, "%s, %s, stays idle: --device %s %s", label, gpus[i]->name, label,
                           does);
    }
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

enum gm_status gm_gpu_pinning_try(struct gm_devices *devices, uint32_t index, uint64_t size_bytes,
                                  struct gm_device_notes notes, bool *lowered, struct gm_error *err)
{
    char text[GM_TEXT_SIZE_CHARS];
    uint64_t *limit_bytes = &devices->options[index].host_memory_bytes;
    size_bytes = devices->infos[index].discrete ? gm_u64_min(size_bytes, *limit_bytes) : 0;
    const uint64_t pinned_bytes = pinnable_bytes(devices->devices[index], size_bytes);
    if (pinned_bytes == size_bytes)
        return GM_OK;
    gm_device_note(notes, "%s can pin only %s of host memory", devices->labels[index],
                   gm_text_from_size(text, pinned_bytes));
    *limit_bytes = pinned_bytes;
    *lowered = true;
    return gm_devices_reopen(devices, index, err);
}
